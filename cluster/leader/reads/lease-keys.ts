/** Decides whether a leader can grant a key lease (TXN-37), and for how long. */
import type { KeyLease } from '../../../base/kv/key-lease.ts';
import { KEY_MIN, type Key } from '../../../base/span.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { Replica } from '../../replica/replica.ts';

export function leaseKeys(
  replica: Replica,
  keys: readonly Key[],
  onWanted: () => void,
): KeyLease | undefined {
  const { leaderState: leader, host, raft } = replica;
  const { start, replicas } = replica.state.descriptor;
  // The first range is never merged away. With three voters, the lease rests on the promise of a follower, which
  // outlasts a restart of this node.
  if (start !== KEY_MIN || replicas.length < 3) return undefined;
  if (leader?.isOpen !== true || !replica.hasLease(leader)) return undefined;
  const isSettled = (key: Key): boolean =>
    replica.owns(key) && leader.pending.writerOfKey(key, TS_MAX) === undefined;
  if (!keys.every(isSettled)) return undefined;
  const durationMs =
    raft.leaseQuorumSentAt() + host.settings.leaseMs - host.env.clock.monotonicMs();
  return leader.keyLeases.grant(keys, durationMs, onWanted);
}
