/** The third step of the tour: a network partition splits five nodes into a majority of three and a minority of two. */
import { nodesInWords } from '../../parts/format.ts';
import type { Bank } from '../bank.ts';
import {
  expectMoney,
  readMoney,
  refusalOf,
  setMoney,
  warmUp,
  whenSettled,
  write,
} from '../bank.ts';
import type { Guide } from '../guide.ts';
import { leaderAfter, replicaAt, settledOf } from '../observations.ts';

export async function threeToTwo(guide: Guide, bank: Bank): Promise<void> {
  await guide.injectFault({ kind: 'fiveNodes' });
  // The write also needs range 1, which has the catalog and whose voters are the clock's acceptors.
  await guide.until(
    'all ranges to have five replicas',
    (snapshot) =>
      snapshot.ranges.every(({ voters }) => voters.length === 5) && settledOf(snapshot, bank.ada),
  );
  guide.narrate(
    'The range has five replicas, so a quorum is three. A network partition will separate the leader and one follower from the other three nodes. Then each side receives a write.',
  );
  await guide.waitForUser();
  const { leader, followers, term } = await warmUp(guide, bank);
  const two = [leader, followers[0]].sort((a, b) => a - b);
  await guide.injectFault({ kind: 'cutOff', nodes: two });
  const next = await guide.until(
    'the majority to elect a leader, and the old leader to step down',
    (snapshot) =>
      replicaAt(snapshot, bank.ada, leader)?.role !== 'leader' &&
      leaderAfter(snapshot, bank.ada, term),
  );
  const { index, nodes } = await write(guide, bank, next, 130, two);
  guide.narrate(
    `The majority has a quorum: ${nodesInWords(nodes)} elected a leader and committed entry ${index}.`,
    'seen',
  );
  const refusal = refusalOf(await guide.attempt(leader, setMoney(bank, 0)));
  guide.narrate(
    `The minority has no quorum: ${nodesInWords(two)} cannot elect a leader, so the write failed with ${refusal}.`,
    'seen',
  );
  await guide.waitForUser();
  await guide.injectFault({ kind: 'heal' });
  await whenSettled(guide, bank.ada);
  expectMoney(await readMoney(guide, leader, bank), 130);
  guide.narrate('The partition has healed, and all five replicas have the majority’s log.', 'seen');
}
