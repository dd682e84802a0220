/**
 * The fourth step of the tour: when a partition heals, the old leader discards the entry that it had written but not
 * committed.
 */
import type { QueryDone } from '../../../api.ts';
import type { EntryDetail } from '../../../cluster-snapshot.ts';
import type { Bank } from '../bank.ts';
import { expectMoney, readMoney, refusalOf, setMoney, whenSettled, write } from '../bank.ts';
import type { Guide } from '../guide.ts';
import { leaderAfter, replicaAt, writeAfter } from '../observations.ts';

const TRIES = 3;

export async function discardedWrite(guide: Guide, bank: Bank): Promise<void> {
  guide.narrate(
    'A leader does not notice a network partition immediately. This step isolates the leader and sends it a COMMIT before it steps down.',
  );
  await guide.waitForUser();
  const { leader, entry, answer } = await strandWrite(guide, bank);
  const { term } = entry;
  guide.narrate(
    `Node ${leader} appended entry ${entry.index}, but cannot replicate it. The entry stays uncommitted (yellow).`,
    'seen',
  );
  const next = await guide.until('a leader election', (each) => leaderAfter(each, bank.ada, term));
  const { index } = await write(guide, bank, next, 140, [leader]);
  guide.narrate(
    `Node ${next.node} is the new leader and has committed up to entry ${index}. The logs have diverged.`,
    'seen',
  );
  guide.narrate(
    `The first COMMIT returned ${refusalOf(await answer)}. Next, the partition heals.`,
    'seen',
  );
  await guide.waitForUser();
  await guide.injectFault({ kind: 'heal' });
  await guide.until(`node ${leader} to discard its conflicting entry`, (snapshot) => {
    const replica = replicaAt(snapshot, bank.ada, leader);
    const isKept = replica?.log.some((each) => each.index === entry.index && each.term === term);
    return isKept === false;
  });
  await whenSettled(guide, bank.ada);
  expectMoney(await readMoney(guide, leader, bank), 140);
  guide.narrate(
    `Node ${leader} discarded entry ${entry.index} of term ${term}, and its log now matches the leader’s. ` +
      'The uncommitted balance of 999 was never visible to other transactions.',
    'seen',
  );
}

interface Stranded {
  readonly leader: number;
  readonly entry: EntryDetail;
  /** The response to the stranded write's `COMMIT`. */
  readonly answer: Promise<QueryDone>;
}

/**
 * Makes a partitioned leader append a write that it cannot commit. Retries, because on a busy machine the leader may
 * notice the partition before the `COMMIT` arrives.
 */
async function strandWrite(guide: Guide, bank: Bank): Promise<Stranded> {
  for (let i = 0; i < TRIES; i++) {
    const { leader, lastIndex } = await whenSettled(guide, bank.ada);
    await guide.prepare(leader, 'BEGIN');
    await guide.run(leader, setMoney(bank, 999));
    await guide.injectFault({ kind: 'cutOff', nodes: [leader] });
    const answer = guide.attempt(leader, 'COMMIT');
    answer.catch(() => undefined);
    const entry = await guide.until(`node ${leader} to append the write to its log`, (snapshot) => {
      const replica = replicaAt(snapshot, bank.ada, leader);
      return writeAfter(replica, lastIndex) ?? (replica?.role !== 'leader' && 'none');
    });
    if (entry !== 'none') return { leader, entry, answer };
    await answer;
    guide.narrate(`Node ${leader} stepped down before it appended the write. Trying again.`);
    await guide.injectFault({ kind: 'heal' });
  }
  throw new Error('In every try, the isolated leader stepped down before it appended the write.');
}
