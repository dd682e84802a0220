/**
 * Mutation testing of the protocol. The simulator can break each of these rules on purpose to verify that its checkers
 * notice. A rule whose mutant survives is not tested. The code that enforces a rule calls `isBroken` and skips the
 * enforcement if it returns true.
 *
 * Call `isBroken` in the condition itself, not through a wrapper. The build replaces each call with `false` in the
 * scripts of the node and `quorate/testing`, and removes the branch (build-scripts.mjs).
 */
import { mutantState } from './mutant-state.ts';

export const RULES = [
  'BACKUP-1',
  'CLOCK-1',
  'CLOCK-2',
  'CLOCK-3',
  'CLOCK-4',
  'CLOCK-5',
  'COORD-1',
  'COORD-2',
  'COORD-3',
  'ENGINE-5',
  'ETCD-1',
  'FEED-1',
  'FEED-2',
  'FEED-3',
  'FEED-4',
  'FEED-5',
  'FEED-6',
  'FEED-7',
  'FEED-8',
  'LEASE-1',
  'SLOT-1',
  'LEASE-2',
  'LEASE-3',
  'LEASE-4',
  'LEASE-5',
  'LEASE-6',
  'NODE-1',
  'RAFT-6',
  'RANGE-1',
  'RANGE-2',
  'RANGE-3',
  'RANGE-4',
  'RANGE-5',
  'RANGE-6',
  'SUB-1',
  'TXN-1',
  'TXN-2',
  'TXN-3',
  'TXN-4',
  'TXN-5',
  'TXN-6',
  'TXN-7',
  'TXN-8',
  'TXN-9',
  'TXN-10',
  'TXN-11',
  'TXN-12',
  'TXN-13',
  'TXN-14',
  'TXN-15',
  'TXN-16',
  'TXN-17',
  'TXN-18',
  'TXN-19',
  'TXN-20 old row',
  'TXN-20 in flight',
  'TXN-20 used column',
  'TXN-21',
  'TXN-21 nextval',
  'TXN-22',
  'TXN-23',
  'TXN-24',
  'TXN-27',
  'TXN-41',
  'TXN-41 late commit',
  'TXN-38',
  'TXN-39',
  'TXN-40',
  'TXN-40 expiry',
  'TXN-40 write',
] as const;
export type Rule = (typeof RULES)[number];

export function isBroken(rule: Rule): boolean {
  return mutantState.broken === rule;
}
