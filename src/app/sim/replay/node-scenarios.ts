/** Teaching scenarios that run complete nodes with SQL clients (see node-stage.ts). */
import { NodeStage } from './node-stage.ts';
import type { Scenario } from './scenario.ts';

const REAL =
  'This scenario runs three complete nodes in virtual time, and a message takes 10 ms. Rows are stored in ' +
  'ranges, and each range has its own Raft log and leader. Log entries that the text does not mention are ' +
  'background work of the nodes.';

/** Range ids. */
const [FIRST, SECOND] = [1, 2];

/** A pause long enough for every replica to learn the commit index. */
const REST_MS = 250;

const ACCOUNTS = [
  'CREATE TABLE accounts (name text PRIMARY KEY, balance int)',
  "INSERT INTO accounts VALUES ('alice', 100), ('zoe', 100)",
];
const BALANCE = "SELECT balance FROM accounts WHERE name = 'alice'";
const setTo = (balance: number): string =>
  `UPDATE accounts SET balance = ${balance} WHERE name = 'alice'`;

export const minority: Scenario = {
  about: [
    'A network partition leaves the leader in the minority, and the leader does not know it yet. What do its ' +
      'clients see?',
    'A leader needs a majority for every write, and also for every read. Before it answers a read, a follower ' +
      'must confirm that it is still the leader.',
    REAL,
  ],
  async play() {
    const stage = await NodeStage.start(ACCOUNTS, [{ name: 'accounts', leader: 1 }]);
    const [ann, ben] = [await stage.client('Ann', 1), await stage.client('Ben', 2)];
    await ann.ask(BALANCE);
    await stage.pass(REST_MS);
    stage.narrate(
      'Node 1 is the leader of the range that stores the accounts. Ann is connected to node 1, and reads a ' +
        'balance of 100.',
    );
    stage.cut(1, 2);
    stage.cut(1, 3);
    stage.fault(
      'Node 1 is partitioned from the other two nodes. It has not noticed yet, and Ann can still reach it.',
    );
    ann.send(setTo(1));
    await stage.until(() => stage.entry(1, FIRST, 'commit') === 'written');
    const { lastIndex } = stage.replica(1, FIRST);
    await stage.pass(100);
    stage.narrate(
      `Ann updates the balance. Node 1 appends the write as entry ${lastIndex}, but cannot commit it without a ` +
        'majority, so she has to wait.',
    );
    await stage.until(() => stage.entry(2, FIRST, 'new leader') === 'committed');
    stage.narrate(
      `Nodes 2 and 3 form a majority. They have elected node ${stage.replica(2, FIRST).leader} as the leader of ` +
        'a new term.',
    );
    await ben.ask(setTo(200));
    stage.narrate(
      'Ben writes 200 on the majority side. Two of the three replicas store the entry, so it is committed.',
    );
    await ann.answered();
    stage.narrate(
      'Node 1 has stepped down. Ann receives error 40003, which means that the outcome of her write is unknown. ' +
        'Node 1 cannot tell whether its entry reached another node.',
    );
    await ann.ask(BALANCE);
    stage.narrate(
      'Ann tries to read, and gets an error. Node 1 still stores the old balance of 100, but returning it would ' +
        'be a stale read.',
    );
    stage.heal();
    stage.fault(
      `The partition heals. Node 1 still has Ann’s entry ${lastIndex}. At that index, the other nodes have an ` +
        'entry from a later term.',
    );
    await stage.until(
      () => stage.replica(1, FIRST).commitIndex === stage.replica(2, FIRST).lastIndex,
    );
    stage.narrate(
      'Node 1 becomes a follower of the new leader. Ann’s entry was never committed, and is overwritten.',
    );
    await ann.ask(BALANCE);
    stage.narrate(
      'Ann reads 200. The database was unavailable to her during the partition, but it never returned a wrong ' +
        'result.',
    );
    return stage.steps;
  },
};

const TWO_PHASES =
  'A transaction that writes to two ranges uses two-phase commit, in which each range is a participant and ' +
  'must vote. In the classic protocol, only the coordinator knows the outcome, so prepared participants ' +
  'block if it crashes. In Quorate, each vote is a Raft log entry, and a transaction is committed if and ' +
  'only if all participants voted yes. Any node can therefore determine the outcome.';
const BALANCES = 'SELECT * FROM accounts';

/** Plays a transfer between two ranges up to, but not including, its COMMIT. The gateway leads neither range. */
async function beginTransfer() {
  const split = "ALTER TABLE accounts SPLIT AT VALUES ('m')";
  const stage = await NodeStage.start(
    [...ACCOUNTS, split],
    [
      { name: 'accounts before M', leader: 1 },
      { name: 'accounts from M onward', leader: 2 },
    ],
  );
  const [ann, ben] = [await stage.client('Ann', 3), await stage.client('Ben', 1)];
  await ben.ask(BALANCES);
  await stage.pass(REST_MS);
  stage.narrate(
    `Alice’s account is in range ${FIRST}, whose leader is node 1. Zoe’s account is in range ${SECOND}, whose ` +
      'leader is node 2.',
  );
  await ann.ask('BEGIN');
  await ann.ask("UPDATE accounts SET balance = balance - 30 WHERE name = 'alice'");
  await ann.ask("UPDATE accounts SET balance = balance + 30 WHERE name = 'zoe'");
  stage.narrate(
    'Ann transfers 30 from Alice to Zoe. Both rows are locked, but the writes are not in any log yet. Ann is ' +
      'connected to node 3, which will be the coordinator.',
  );
  return { stage, ann, ben };
}

export const deadCoordinator: Scenario = {
  about: [TWO_PHASES, REAL],
  async play() {
    const { stage, ann, ben } = await beginTransfer();
    const votes = () => [stage.entry(1, FIRST, 'vote'), stage.entry(2, SECOND, 'vote')];
    ann.send('COMMIT');
    await stage.until(() => votes().every((vote) => vote === 'written'));
    await stage.pass(1);
    stage.narrate(
      'Ann commits. Node 3 sends a prepare request to both leaders, and each appends a yes vote to its Raft ' +
        'log.',
    );
    await stage.until(() => votes().every((vote) => vote === 'committed'));
    await stage.pass(1);
    stage.narrate(
      'Both votes are replicated to a majority. The transaction is now committed, although no node knows that ' +
        'yet.',
    );
    stage.kill(3);
    stage.fault('The coordinator crashes before it receives the votes. Ann loses her connection.');
    ben.send(BALANCES);
    await stage.pass(500);
    stage.narrate(
      'Ben tries to read the balances, and has to wait. The transaction is in doubt: neither participant may ' +
        'decide the outcome alone.',
    );
    await stage.until(() => stage.entry(1, FIRST, 'decision') === 'committed');
    stage.narrate(
      `No decision arrives, so recovery asks range ${SECOND} for the status of the transaction. That range also ` +
        `voted yes, so the only possible outcome is commit. Range ${FIRST} records this decision in its log.`,
    );
    await stage.until(() => stage.entry(2, SECOND, 'decision') === 'committed');
    stage.narrate(`Range ${SECOND} is notified, and records the same decision.`);
    await ben.answered();
    stage.narrate(
      'Ben reads 70 and 130. The transfer committed atomically, although the coordinator is still down.',
    );
    return stage.steps;
  },
};

export const deadCoordinatorEarly: Scenario = {
  about: [TWO_PHASES, REAL],
  async play() {
    const { stage, ann, ben } = await beginTransfer();
    stage.cut(2, 3);
    ann.send('COMMIT');
    await stage.until(() => stage.entry(1, FIRST, 'vote') === 'committed');
    await stage.pass(1);
    stage.fault(
      `Ann commits just as a network link fails. Range ${FIRST} votes yes, but range ${SECOND} never receives ` +
        'the prepare request.',
    );
    stage.kill(3);
    stage.fault('The coordinator crashes. Ann loses her connection.');
    ben.send(BALANCES);
    await stage.pass(500);
    stage.narrate(
      `Ben tries to read the balances, and has to wait. Range ${FIRST} cannot withdraw its vote, because the ` +
        'other range may also have voted yes.',
    );
    await stage.until(() => stage.entry(2, SECOND, 'decision') === 'committed');
    stage.narrate(
      `Recovery asks range ${SECOND} for the status of the transaction. That range has not voted. Before it ` +
        'replies, it records an abort in its log, so that a delayed prepare request can no longer commit the ' +
        'transaction.',
    );
    await stage.until(() => stage.entry(1, FIRST, 'decision') === 'committed');
    stage.narrate(
      `One participant will never vote yes, so the outcome is abort. Range ${FIRST} records this decision too.`,
    );
    await ben.answered();
    stage.narrate(
      'Ben reads 100 and 100. The transfer was rolled back completely, although the coordinator is still down.',
    );
    return stage.steps;
  },
};

const FILES = [
  'CREATE TABLE tokens (last bigint)',
  'INSERT INTO tokens VALUES (0)',
  'CREATE TABLE files (name text PRIMARY KEY, author text, token bigint)',
  "INSERT INTO files VALUES ('fenced', 'nobody', 0), ('unfenced', 'nobody', 0)",
];
const LOCK = 'SELECT pg_advisory_lock(42); UPDATE tokens SET last = last + 1 RETURNING last';

export const fencing: Scenario = {
  about: [
    'Ann and Ben write files to a storage service, and use a lock so that only one of them writes at a time. ' +
      'The database must release the lock of a holder that appears to have crashed. But a holder that was only ' +
      'paused resumes later, and still believes that it has the lock.',
    'The solution is a fencing token: a number that increases with each new lock holder, and that the storage ' +
      'service checks on every write. The example follows "How to do distributed locking" (2016) by Martin ' +
      'Kleppmann.',
    'A client of node 3 acts as the storage service, and does not know about the lock. It checks tokens for ' +
      'the file "fenced", but not for the file "unfenced".',
    REAL,
  ],
  async play() {
    const stage = await NodeStage.start(FILES, [
      { name: 'the lock, the counter and the files', leader: 2 },
    ]);
    const [ann, ben] = [await stage.client('Ann', 1), await stage.client('Ben', 2)];
    const storage = await stage.client('Storage', 3);
    const showFiles = () =>
      stage.show(
        'Storage service',
        'SELECT name AS "File", author AS "Written by", token AS "Token" FROM files',
      );
    const write = async (author: string, token: string, where: string): Promise<void> => {
      await storage.ask(`UPDATE files SET author = '${author}', token = ${token} WHERE ${where}`);
      await showFiles();
    };
    const writeUnfenced = (author: string, token: string) =>
      write(author, token, "name = 'unfenced'");
    const writeFenced = (author: string, token: string) =>
      write(author, token, `name = 'fenced' AND token <= ${token}`);

    await showFiles();
    const annToken = await ann.ask(LOCK);
    stage.narrate(
      `Ann acquires the lock and increments a counter. The new value, ${annToken}, is her fencing token.`,
    );
    ben.send(LOCK);
    await stage.pass(300);
    stage.narrate('Ben also requests the lock, and waits.');
    stage.pause(1);
    const pausedAtMs = stage.nowMs;
    stage.fault(
      'Just before Ann writes, her machine pauses. Node 1 runs on the same machine. The other nodes cannot ' +
        'distinguish the pause from a crash.',
    );
    const benToken = await ben.answered();
    const seconds = Math.round((stage.nowMs - pausedAtMs) / 1000);
    stage.narrate(
      `Node 1 has not responded for ${seconds} seconds, so the lock is granted to Ben. His token is ` +
        `${benToken}.`,
    );
    await writeUnfenced('Ben', benToken);
    await writeFenced('Ben', benToken);
    stage.narrate('Ben writes both files. The storage service records his token.');
    stage.resume(1);
    stage.fault(
      'Ann’s machine resumes. Her program did not notice the pause, and continues by writing the files.',
    );
    await writeUnfenced('Ann', annToken);
    stage.narrate(
      'The storage service does not check tokens for the unfenced file. Ann overwrites Ben’s data, although Ben ' +
        'holds the lock.',
    );
    await writeFenced('Ann', annToken);
    stage.narrate(
      `For the fenced file, the storage service compares the tokens. Ann’s token ${annToken} is lower than the ` +
        `recorded token ${benToken}, so her write changes no row.`,
    );
    await stage.pass(1000);
    await ann.ask('SELECT 1');
    stage.narrate(
      'Ann learns that her session was terminated only when she sends her next statement to the database. That ' +
        'is too late for the unfenced file, but the token protected the fenced file.',
    );
    return stage.steps;
  },
};
