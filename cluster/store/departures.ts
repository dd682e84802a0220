/**
 * How replicas leave a node: one that the range does not have any more is discarded with its rows; one that is merged into its
 * left neighbour leaves them to that one.
 *
 * RANGE-4: with a replica goes what it has acknowledged, so it must never come back as it was. A tombstone keeps the descriptor
 * by which it has left, and no snapshot of those keys is taken that is older.
 */
import type { RangeId } from '../../src/base/ids.ts';
import { isBroken } from '../../src/base/mutant.ts';
import { reached } from '../../src/base/probe.ts';
import type { Span } from '../../src/base/span.ts';
import { spanOutside, spansOverlap } from '../../src/base/span.ts';
import type { Env } from '../../src/env/env.ts';
import type { LocalWrite } from '../../storage/mvcc/mvcc-types.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { RaftLogStore } from '../../storage/raftlog/raft-log-store.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { isNewer } from '../protocol/range-descriptor.ts';
import { clearFence } from '../replica/apply.ts';
import type { RangeState } from '../replica/range-state.ts';
import { installingBlob, stateBlob, tombstoneBlob } from './local-blobs.ts';
import type { RaftGroup } from './raft-group.ts';

export interface DeparturePorts {
  readonly env: Env;
  readonly mvcc: Mvcc;
  readonly log: RaftLogStore;
  readonly group: (range: RangeId) => RaftGroup | undefined;
  /** Of the replicas here that have keys of the span. */
  readonly descriptorsIn: (span: Span) => readonly Span[];
  readonly remove: (range: RangeId) => void;
  /** Every split and merge here is in a checkpoint. */
  readonly isAllRecorded: () => boolean;
  /** Resolves when a checkpoint is durable that has begun after the call. */
  readonly checkpoint: () => Promise<void>;
}

const APPLIED_LOOK_MS = 2;

export class Departures {
  readonly #ports: DeparturePorts;
  readonly #tombstones = new Map<RangeId, RangeDescriptor>();
  /** Merged away, and still in the last checkpoint or in the log. */
  readonly #unrecorded = new Map<RangeId, RangeDescriptor>();
  readonly #cleared = new WeakSet<RaftGroup>();

  constructor(ports: DeparturePorts) {
    this.#ports = ports;
  }

  get hasUnrecorded(): boolean {
    return this.#unrecorded.size > 0;
  }

  /** It is being discarded, and its rows are gone: its state must not be written again. */
  isCleared(group: RaftGroup): boolean {
    return this.#cleared.has(group);
  }

  /** At the start. */
  restore(tombstones: ReadonlyMap<RangeId, RangeDescriptor>): void {
    for (const [range, descriptor] of tombstones) this.#tombstones.set(range, descriptor);
  }

  /** Whether this node has left some of these keys since the range was so. */
  isOutdated(descriptor: RangeDescriptor): boolean {
    if (isBroken('RANGE-4')) return false;
    for (const left of this.#tombstones.values()) {
      if (spansOverlap(left, descriptor) && isNewer(left, descriptor)) return true;
    }
    return false;
  }

  /** Of a range that is not here, and may have been before this node lost its disk. */
  async noteAbsent(descriptor: RangeDescriptor): Promise<void> {
    this.#tombstones.set(descriptor.rangeId, descriptor);
    await this.#ports.mvcc.writeLocal([tombstoneBlob(descriptor.rangeId, descriptor)]);
  }

  /** Nothing is being applied there, and no split or merge is in memory only. A start that finds it half done begins again. */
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
    env.log.info({ range }, 'range: its replica has left this node');
  }

  /**
   * Of a snapshot that has broken off, while no other is received: its staged parts, and its rows outside of all replicas here.
   * Those within its own go with the next snapshot, or with the replica.
   */
  async dropReceived(snapshot: RangeDescriptor): Promise<void> {
    const { mvcc, descriptorsIn } = this.#ports;
    let gaps: readonly Span[] = [snapshot];
    for (const own of descriptorsIn(snapshot)) gaps = gaps.flatMap((gap) => spanOutside(gap, own));
    // All in one step: before whatever is installed there next.
    const cleared = gaps.map((gap) => mvcc.clear(gap, [], []));
    await Promise.all([...cleared, mvcc.clearStaged(snapshot.rangeId)]);
  }

  /** As `GroupPorts.takeOver`. The entry that has frozen the range is committed, and was in this node's log before the merge. */
  async takeOver(frozen: RangeState): Promise<boolean> {
    const { env, mvcc, isAllRecorded, checkpoint } = this.#ports;
    const { appliedIndex: index, appliedTerm: term, descriptor } = frozen;
    const right = this.#ports.group(frozen.rangeId);
    if (right === undefined) return false;
    right.learnCommitted({ index, term });
    while (right.state.appliedIndex < index || right.isApplying) {
      if (!right.hasData || right.data.needsSnapshot || right.raft.commitIndex < index)
        return false;
      await env.scheduler.sleep(APPLIED_LOOK_MS);
    }
    // A split of its own could not be applied again after a restart: that reads the fence.
    if (!isAllRecorded()) await checkpoint();
    if (!right.hasData) return false;
    right.retire();
    await clearFence(mvcc, descriptor);
    return true;
  }

  /** In the step that has applied the merge. */
  onMerged(range: RangeId, into: RangeDescriptor): void {
    reached('merge: applied');
    this.#ports.remove(range);
    this.#tombstones.set(range, into);
    this.#unrecorded.set(range, into);
  }

  /** For the checkpoint that holds the merges applied so far: the ranges that are gone by them, and what it writes of these. */
  toRecord(): { readonly ranges: readonly RangeId[]; readonly writes: LocalWrite[] } {
    const writes = [...this.#unrecorded].flatMap(([range, by]) => [
      stateBlob(range, null),
      tombstoneBlob(range, by),
    ]);
    return { ranges: [...this.#unrecorded.keys()], writes };
  }

  /** That checkpoint is durable. */
  onRecorded(range: RangeId): Promise<void> {
    this.#unrecorded.delete(range);
    return this.#dropLog(range);
  }

  /** Behind what is still on its way there. */
  async #dropLog(range: RangeId): Promise<void> {
    await this.#ports.log.append({ ranges: [] });
    this.#ports.log.removeRange(range);
  }
}
