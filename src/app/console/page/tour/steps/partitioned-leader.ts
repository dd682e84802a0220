/** The second step of the tour: a write succeeds after the leader is partitioned from the cluster. */
import { nodesInWords } from '../../parts/format.ts';
import type { Bank } from '../bank.ts';
import { whenSettled, write } from '../bank.ts';
import type { Guide } from '../guide.ts';
import { leaderAfter } from '../observations.ts';

export async function partitionedLeader(guide: Guide, bank: Bank): Promise<void> {
  guide.narrate(
    'A network partition will isolate the leader. When the followers stop receiving its heartbeats, their election timeout expires and they elect a new leader.',
  );
  await guide.waitForUser();
  const { leader, term } = await whenSettled(guide, bank.ada);
  await guide.injectFault({ kind: 'cutOff', nodes: [leader] });
  const next = await guide.until('a leader election', (each) => leaderAfter(each, bank.ada, term));
  guide.narrate(
    `Node ${leader} is isolated. The other nodes elected node ${next.node} as the leader for term ${next.term}.`,
    'seen',
  );
  const { index, nodes } = await write(guide, bank, next, 120, [leader]);
  guide.narrate(
    `Entry ${index} is committed on ${nodesInWords(nodes)}, which form a quorum. Node ${leader} has not received it. ` +
      'Next, the partition heals.',
    'seen',
  );
  await guide.waitForUser();
  await guide.injectFault({ kind: 'heal' });
  await whenSettled(guide, bank.ada);
  guide.narrate(
    `Node ${leader} has learned of the new term and received the log entries that it missed.`,
    'seen',
  );
}
