/**
 * A workload of transactions that read by predicate: filters, limits, joins, aggregates and subqueries over rows that
 * other transactions insert, delete and change. Clients record every response. At the end, a serial order of the
 * transactions must explain all responses and the final tables (history.ts). A transaction that did not commit
 * must also have read a state of that order.
 *
 * Each unknown outcome doubles the orders to search. After a few of them, every transaction that writes therefore also
 * inserts a receipt, which shows at the end whether it committed. Receipts have distinct keys and cause no conflicts.
 */
import { replayFailureOf } from '../../../../../sql/session/conflicts/replay-failure.ts';
import type { Random } from '../../../../../base/env/env.ts';
import type { SimClient } from '../../client.ts';
import { outcomeOf } from '../../client.ts';
import type { Workload, WorkloadContext } from '../../workload.ts';
import { PATTERNS, READ_TASKS, READ_TEAMS } from './blocks.ts';
import { drawRead, drawWrite, randomBlock, readEverything } from './blocks.ts';
import { oneOf } from './conditions.ts';
import { MODELED_ERRORS, ObservedSession } from './observed-session.ts';
import type { Observation, ObservedTxn } from './history.ts';
import { findViolation } from './history.ts';
import { SCHEMA, TASK_IDS, TEAMS } from './tables.ts';

/** The number of unknown outcomes without a receipt after which receipts become mandatory. */
const UNKNOWN_MAX = 2;
/** Some clients are idle before COMMIT for up to this long, which is longer than other transactions wait for them. */
const IDLE_MAX_MS = 2000;
/** Clients wait up to this long to start together, so that their transactions overlap even in a run with few of them. */
const BURST_WAIT_MS = 600;
/** Most clients also commit together, so that validation meets writes that are in flight. */
const COMMIT_WAIT_MS = 60;
/** The statements whose responses depend only on the value drawn from the sequence. */
const RETURNS_SERIAL = /^SELECT currval|^INSERT .* RETURNING id$/;

export function predicates(): Workload {
  return new Predicates();
}

class Predicates implements Workload {
  readonly name = 'predicates';
  readonly clients = 6;
  readonly #history: ObservedTxn[] = [];
  /** The transactions with an unknown outcome that inserted a receipt. A receipt's id is the transaction's `begin`. */
  readonly #withReceipt: ObservedTxn[] = [];
  #burst: Promise<undefined> | undefined;
  #commits: Promise<undefined> | undefined;
  #unknown = 0;
  #time = 0;
  /** The fraction of blocks that follow an application pattern. It differs between runs. */
  #patternShare = 0;

  async setUp(client: SimClient, { random }: WorkloadContext): Promise<void> {
    for (const text of SCHEMA) await client.query(text);
    for (const text of this.splits(random)) if (random.next() < 0.4) await client.query(text);
    this.#patternShare = oneOf(random, [0.2, 0.4, 0.8]);
  }

  splits(random: Random): string[] {
    return [
      `ALTER TABLE teams SPLIT AT VALUES (${random.int(0, TEAMS)})`,
      `ALTER TABLE tasks SPLIT AT VALUES (${random.int(0, TASK_IDS)})`,
    ];
  }

  async step(client: SimClient, context: WorkloadContext): Promise<void> {
    const { random, pause } = context;
    await (this.#burst ??= pause(BURST_WAIT_MS).then(() => (this.#burst = undefined)));
    for (let left = random.int(1, 3); left > 0 && !client.isLost; left--) {
      await pause(random.int(0, 10));
      if (random.next() < 0.25) await this.#runStatement(client, context);
      else await this.#runBlock(client, context);
    }
  }

  async check(client: SimClient, context: WorkloadContext): Promise<void> {
    const receipts = new Set((await client.query('SELECT id FROM receipts')).map(Number));
    const session = new ObservedSession(client, context, 0);
    await session.run(READ_TASKS);
    await session.run(READ_TEAMS);
    const now = ++this.#time;
    const committed = this.#withReceipt.filter(({ begin }) => receipts.has(begin));
    const { observations } = session;
    const violation = await findViolation([
      ...this.#history,
      ...committed.map((txn) => ({ ...txn, end: now })),
      { begin: now + 1, commit: now + 1, end: now + 1, hasEffect: false, observations },
    ]);
    if (violation !== undefined) context.fail(`predicates: ${violation}`);
  }

  /** Runs one statement in autocommit mode. */
  async #runStatement(client: SimClient, context: WorkloadContext): Promise<void> {
    const { random } = context;
    const isWrite = this.#unknown < UNKNOWN_MAX && random.next() < 0.8;
    const statement = isWrite ? drawWrite(random) : drawRead(random);
    const session = new ObservedSession(client, context, 0);
    const begin = ++this.#time;
    const { kind } = await session.run(statement).then(
      () => ({ kind: 'ok' }) as const,
      (error: unknown) => outcomeOf(error, true, []),
    );
    if (kind === 'ok') {
      const { observations } = session;
      const end = ++this.#time;
      this.#history.push({ begin, commit: begin, end, hasEffect: isWrite, observations });
    } else if (kind === 'unknown' && isWrite) {
      const observations = [{ statement, response: undefined, drawn: 0 }];
      this.#history.push({ begin, commit: begin, end: Infinity, hasEffect: true, observations });
      this.#unknown++;
    }
  }

  async #runBlock(client: SimClient, context: WorkloadContext): Promise<void> {
    const { random, pause } = context;
    const other = random.next() < 0.15 ? readEverything : randomBlock;
    const block = random.next() < this.#patternShare ? oneOf(random, PATTERNS) : other;
    const session = new ObservedSession(client, context, oneOf(random, [0, 10, 40]));
    const { observations } = session;
    const hasWrites = (): boolean => observations.some(({ statement }) => statement.isWrite);
    const hasReceipt = this.#unknown >= UNKNOWN_MAX || random.next() < 0.2;
    const begin = ++this.#time;
    let commit = begin;
    const outcome = await client.transaction(async () => {
      const drawn = random.next();
      // Reservations prevent most conflicts. Validation gets its work from blocks that take none or soon lose them.
      if (drawn < 0.3) await client.query('SET LOCAL read_reservations = off');
      else if (drawn < 0.7) await client.query('SET LOCAL reservation_timeout = 5');
      await block(session, random);
      if (hasReceipt && hasWrites()) await client.query(`INSERT INTO receipts VALUES (${begin})`);
      if (random.next() < 0.01) await pause(random.int(0, IDLE_MAX_MS));
      if (random.next() < 0.7)
        await (this.#commits ??= pause(COMMIT_WAIT_MS).then(() => (this.#commits = undefined)));
      commit = ++this.#time;
    }, MODELED_ERRORS);
    const { kind } = outcome;
    if (kind === 'fail') checkReplay(outcome.cause, context);
    const end = ++this.#time;
    if (kind === 'ok') {
      this.#history.push({ begin, commit, end, hasEffect: hasWrites(), observations });
      return;
    }
    const reads = observations.map(withoutPrediction);
    // The checker identifies a transaction by its `begin`, and an unknown outcome adds a second one below.
    this.#history.push({ begin: begin + 0.5, commit, end, hasEffect: false, observations: reads });
    if (kind === 'fail' || !hasWrites()) return;
    const unknown = { begin, commit, end: Infinity, hasEffect: true, observations };
    (hasReceipt ? this.#withReceipt : this.#history).push(unknown);
    if (!hasReceipt) this.#unknown++;
  }
}

/** A replay that draws new sequence values is safe, but it aborts a transaction that could have committed. */
function checkReplay(conflict: unknown, { fail }: WorkloadContext): void {
  const failure = replayFailureOf(conflict);
  if (failure?.kind === 'differed' && RETURNS_SERIAL.test(failure.statement.text))
    fail('predicates: the replay of a transaction drew a different value from a sequence');
}

/** The response of a deferred update is a prediction, which need not be true unless its transaction commits. */
function withoutPrediction(observation: Observation): Observation {
  const { statement, response, drawn } = observation;
  const mayBeDeferred = response === 'UPDATE 1' && statement.isByKey === true;
  return mayBeDeferred ? { statement, response: undefined, drawn } : observation;
}
