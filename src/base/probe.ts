/**
 * Rare places in the code that a simulation should come to: one that no seed reaches is one that nothing tests. Each is
 * marked by a line that says `reached`, which does nothing but in the simulator.
 */
import { probeState } from './probe-state.ts';

export const PROBES = [
  'bulk: a block was written anew',
  'bulk: a part was kept beside entries',
  'bulk: a part was taken apart',
  'bulk: an extent was written',
  'bulk: an extent was written beside heads',
  'bulk: blocks were scanned',
  'bulk: writes went to a scratch file',
  'clock: a round met other acceptors',
  'clock: a round was spared',
  'clock: a round was widened',
  'commit: a part had overtaken another',
  'commit: a range was only guessed at',
  'commit: the outcome was not known',
  'commit: regrouped after a split',
  'deadlock: a victim was chosen',
  'hold: its node was cut off',
  'hold: its node was taken for dead',
  'hold: met the record of one that had lost its place',
  'index: a sorted batch was tried again',
  'index: an entry was left to its writer',
  'index: entries went to a scratch file',
  'index: the rest was filled row by row',
  'latest reads: a write gathered first',
  'lease: a latest read was refused',
  'lock: a grant was lost',
  'lock: a free row had changed',
  'lock: adopted by the next leader',
  'lock: its answer was the gather',
  'lock: waited for a schema change',
  'lock: the snapshot was moved',
  'merge: a replica had not the other range',
  'merge: applied',
  'merge: given up',
  'move: done',
  'move: its leader handed over',
  'outcome: forgotten',
  'prepare: below the horizon',
  'prepare: met an outcome',
  'prepare: waited for a schema change',
  'quiet: a session has ended',
  'quiet: the leader fell silent',
  'read: closed, and answered by a follower',
  'read: its answer was the gather',
  'read: the ceiling was in the way',
  'recovery: aborted',
  'recovery: committed',
  'recovery: the anchor had forgotten',
  'row program: the one before it was not proposed',
  'row program: waited for a lock',
  'row program: waited for a record',
  'replica: discarded',
  'snapshot: a chunk was sent again',
  'snapshot: installed',
  'snapshot: older than a tombstone',
  'vote: a marker was made',
] as const;
export type Probe = (typeof PROBES)[number];

export function reached(probe: Probe): void {
  probeState.reached?.add(probe);
}
