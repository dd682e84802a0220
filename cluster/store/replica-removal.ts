/**
 * Removes replicas from a node. A replica that no longer belongs to its range is discarded with its rows. A replica
 * that is merged into its left neighbor leaves its rows to that neighbor.
 *
 * RANGE-4: a discarded replica forgets the entries that it acknowledged, so it must never be recreated in its old
 * configuration. A replica tombstone stores the descriptor that removed it, and older snapshots of those keys are
 * rejected.
 */
import type { RangeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Span } from '../../base/span.ts';
import { spanOutside, spansOverlap } from '../../base/span.ts';
import type { Env } from '../../base/env/env.ts';
import type { LocalWrite } from '../../storage/mvcc/mvcc-types.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { RaftLogStore } from '../../storage/raftlog/raft-log-store.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { isNewer } from '../protocol/range-descriptor.ts';
import { clearFence } from '../replica/apply.ts';
import type { RangeState } from '../replica/range-state.ts';
import { installingBlob, stateBlob, tombstoneBlob } from './local-blobs.ts';
import type { RaftGroup } from './raft-group.ts';

export interface ReplicaRemoverPorts {
  readonly env: Env;
  readonly mvcc: Mvcc;
  readonly log: RaftLogStore;
  readonly group: (range: RangeId) => RaftGroup | undefined;
  /** Returns the spans of the local replicas that overlap `span`. */
  readonly descriptorsIn: (span: Span) => readonly Span[];
  readonly remove: (range: RangeId) => void;
  /** Returns true if every split and merge applied on this node is in a checkpoint. */
  readonly isAllRecorded: () => boolean;
  /** Resolves when a checkpoint that started after the call is durable. */
  readonly checkpoint: () => Promise<void>;
}

const APPLIED_POLL_MS = 2;

export class ReplicaRemover {
  readonly #ports: ReplicaRemoverPorts;
  readonly #tombstones = new Map<RangeId, RangeDescriptor>();
  /** Ranges that were merged away, but are still in the last checkpoint or in the log. */
  readonly #unrecorded = new Map<RangeId, RangeDescriptor>();
  readonly #cleared = new WeakSet<RaftGroup>();

  constructor(ports: ReplicaRemoverPorts) {
    this.#ports = ports;
  }

  get hasUnrecorded(): boolean {
    return this.#unrecorded.size > 0;
  }

  /**
   * Returns true if the replica is being discarded and its rows are already deleted. A checkpoint must not write its
   * state again.
   */
  isCleared(group: RaftGroup): boolean {
    return this.#cleared.has(group);
  }

  /** Loads the replica tombstones at startup. */
  restore(tombstones: ReadonlyMap<RangeId, RangeDescriptor>): void {
    for (const [range, descriptor] of tombstones) this.#tombstones.set(range, descriptor);
  }

  /** Returns true if a replica tombstone for some of these keys is newer than `descriptor`. */
  isOutdated(descriptor: RangeDescriptor): boolean {
    if (isBroken('RANGE-4')) return false;
    for (const left of this.#tombstones.values()) {
      if (spansOverlap(left, descriptor) && isNewer(left, descriptor)) return true;
    }
    return false;
  }

  /** Writes a tombstone for a range that has no replica here, but may have had one before this node lost its disk. */
  async noteAbsent(descriptor: RangeDescriptor): Promise<void> {
    this.#tombstones.set(descriptor.rangeId, descriptor);
    await this.#ports.mvcc.writeLocal([tombstoneBlob(descriptor.rangeId, descriptor)]);
  }

  /**
   * Deletes a replica and leaves a tombstone with the descriptor `by`. The replica must not be applying an entry, and
   * all splits and merges must be in a checkpoint. If a restart interrupts the deletion, it is done again.
   */
  async discard(group: RaftGroup, by: RangeDescriptor): Promise<void> {
    const { env, mvcc, remove } = this.#ports;
    const { rangeId: range, state } = group;
    reached('replica: discarded');
    group.retire();
    this.#tombstones.set(range, by);
    const marks = [tombstoneBlob(range, by), installingBlob(range, state.descriptor)];
    await mvcc.clear(state.descriptor, marks, []);
    this.#cleared.add(group);
    await mvcc.clearStaged(range);
    await mvcc.writeLocal([stateBlob(range, null), installingBlob(range, null)]);
    await this.#dropLog(range);
    remove(range);
    env.log.info({ range }, 'range: removed the replica from this node');
  }

  /**
   * Cleans up after an interrupted snapshot, and must not run while another one is being received. Deletes its staged
   * parts, and its rows that lie outside all local replicas. Rows inside its own replica are deleted by the next
   * snapshot or together with the replica.
   */
  async dropReceived(snapshot: RangeDescriptor): Promise<void> {
    const { mvcc, descriptorsIn } = this.#ports;
    let gaps: readonly Span[] = [snapshot];
    for (const own of descriptorsIn(snapshot)) gaps = gaps.flatMap((gap) => spanOutside(gap, own));
    // Start all deletions in one synchronous step, so that they are ordered before the next snapshot install.
    const cleared = gaps.map((gap) => mvcc.clear(gap, [], []));
    await Promise.all([...cleared, mvcc.clearStaged(snapshot.rangeId)]);
  }

  /**
   * Prepares the right range's local replica for a merge: lets it apply up to the freeze, then retires it. Returns
   * false if its data is not available. The freeze entry is known to be committed, and reached all replicas before the
   * merge was proposed.
   */
  async takeOver(frozen: RangeState): Promise<boolean> {
    const { env, mvcc, isAllRecorded, checkpoint } = this.#ports;
    const { appliedIndex: index, appliedTerm: term, descriptor } = frozen;
    const right = this.#ports.group(frozen.rangeId);
    if (right === undefined) return false;
    right.learnCommitted({ index, term });
    while (right.state.appliedIndex < index || right.applier.isApplying) {
      if (!right.hasData || right.data.needsSnapshot || right.raft.commitIndex < index)
        return false;
      await env.scheduler.sleep(APPLIED_POLL_MS);
    }
    // Checkpoint any recent splits first. Replaying a split of this range after a restart would need the schema fence
    // that is deleted below.
    if (!isAllRecorded()) await checkpoint();
    if (!right.hasData) return false;
    right.retire();
    await clearFence(mvcc, descriptor);
    return true;
  }

  /** Removes the right range's replica. Must be called in the same synchronous step that applied the merge. */
  onMerged(range: RangeId, into: RangeDescriptor): void {
    reached('merge: applied');
    this.#ports.remove(range);
    this.#tombstones.set(range, into);
    this.#unrecorded.set(range, into);
  }

  /**
   * Returns the ranges that were merged away, and the writes that record their removal. The checkpoint that contains
   * the merges must include those writes.
   */
  toRecord(): { readonly ranges: readonly RangeId[]; readonly writes: LocalWrite[] } {
    const writes = [...this.#unrecorded].flatMap(([range, by]) => [
      stateBlob(range, null),
      tombstoneBlob(range, by),
    ]);
    return { ranges: [...this.#unrecorded.keys()], writes };
  }

  /** Drops a merged range's log. Called once the checkpoint that records the merge is durable. */
  onRecorded(range: RangeId): Promise<void> {
    this.#unrecorded.delete(range);
    return this.#dropLog(range);
  }

  /** Removes the range's log, after waiting for any appends that are still in progress. */
  async #dropLog(range: RangeId): Promise<void> {
    await this.#ports.log.append({ ranges: [] });
    this.#ports.log.removeRange(range);
  }
}
