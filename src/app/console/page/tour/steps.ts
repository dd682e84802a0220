/**
 * The six steps of the tour. Each starts with a healthy cluster and reset accounts. A step reports only what it has
 * observed in a snapshot or a query result. If the cluster behaves differently, the step fails and reports that.
 */
import type { Bank } from './bank.ts';
import type { Guide } from './guide.ts';
import { partitionedLeader } from './steps/partitioned-leader.ts';
import { lostLeader } from './steps/lost-leader.ts';
import { oneWrite } from './steps/one-write.ts';
import { pausedHolder } from './steps/paused-holder.ts';
import { threeToTwo } from './steps/three-to-two.ts';
import { discardedWrite } from './steps/discarded-write.ts';

export interface Step {
  readonly title: string;
  readonly nodesMin: number;
  readonly play: (guide: Guide, bank: Bank) => Promise<void>;
}

export const STEPS: readonly Step[] = [
  { title: 'Replication', nodesMin: 3, play: oneWrite },
  { title: 'Leader election', nodesMin: 3, play: partitionedLeader },
  { title: 'Quorum', nodesMin: 5, play: threeToTwo },
  { title: 'Log conflict', nodesMin: 3, play: discardedWrite },
  { title: 'Two-phase commit', nodesMin: 3, play: lostLeader },
  { title: 'Fencing', nodesMin: 3, play: pausedHolder },
];
