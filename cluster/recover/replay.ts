/**
 * Replays the whole log of each replica of a stopped node, including uncommitted entries. The result is the state that
 * the replicas would reach if this node led every range. This is used only for disaster recovery after the loss of a
 * majority, and only on a copy of the node's data.
 */
import type { RangeId } from '../../base/ids.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import { applyCommand, clearFence } from '../replica/apply.ts';
import { decodeCommand } from '../replica/command.ts';
import { RangeState } from '../replica/range-state.ts';
import type { LocalRanges } from '../store/local-blobs.ts';
import type { GroupLog } from '../store/raft-group.ts';
import { hasPatches, withoutPatches } from '../replica/row-patches.ts';

export interface Replayed {
  readonly state: RangeState;
  /** The range's generation, not counting splits that may be uncommitted. */
  sureGeneration: number;
  /** If a possibly uncommitted split created this replica, the id of the range that was split. */
  readonly madeBy: RangeId | undefined;
}

export async function replayAll(
  mvcc: Mvcc,
  { states, installing }: LocalRanges,
  logs: ReadonlyMap<RangeId, GroupLog>,
): Promise<readonly Replayed[]> {
  const replay = new Replay(mvcc, logs);
  for (const state of states) {
    // Skip replicas with an interrupted snapshot install. Their rows are a mix of old and new data.
    if (installing.has(state.rangeId)) continue;
    const sureGeneration = state.descriptor.generation;
    replay.replicas.set(state.rangeId, { state, sureGeneration, madeBy: undefined });
  }
  // The iteration also visits the replicas that splits add to the map.
  for (const replica of replay.replicas.values()) await replay.replayToEnd(replica);
  // Drop the untouched initial range that every empty data directory starts with. Its descriptor may be long outdated.
  return [...replay.replicas.values()].filter(
    ({ state }) => state.appliedIndex > 0 || state.descriptor.generation > 0,
  );
}

class Replay {
  readonly replicas = new Map<RangeId, Replayed>();
  readonly #mvcc: Mvcc;
  readonly #logs: ReadonlyMap<RangeId, GroupLog>;

  constructor(mvcc: Mvcc, logs: ReadonlyMap<RangeId, GroupLog>) {
    this.#mvcc = mvcc;
    this.#logs = logs;
  }

  async replayToEnd(replica: Replayed): Promise<void> {
    const { state } = replica;
    for (const { index, term, data } of this.#entriesAfter(state)) {
      const logged = decodeCommand(data);
      const command = hasPatches(logged)
        ? await withoutPatches(logged, this.#mvcc, state.threshold)
        : logged;
      const isMerge = command.kind === 'merge';
      if (isMerge && !(await this.#absorbRightRange(RangeState.decode(command.right)))) return;
      if (this.#mvcc.isFull()) await this.#mvcc.whenNotFull();
      const { right } = await applyCommand(state, this.#mvcc, command);
      state.appliedIndex = index;
      state.appliedTerm = term;
      // If the right half has its own log, this node has applied the split before, so the split is committed.
      const isCertain = isMerge || (right !== undefined && this.#logs.has(right.rangeId));
      if (isCertain) replica.sureGeneration = state.descriptor.generation;
      if (right === undefined) continue;
      const { sureGeneration } = replica;
      const madeBy = isCertain ? undefined : state.rangeId;
      this.replicas.set(right.rangeId, { state: right, sureGeneration, madeBy });
    }
  }

  /**
   * Returns the log entries after the applied index. Returns none if the log does not continue from the state, which
   * happens when a snapshot has replaced that history.
   */
  #entriesAfter({ rangeId, appliedIndex, appliedTerm }: RangeState): GroupLog['entries'] {
    const entries = this.#logs.get(rangeId)?.entries ?? [];
    const first = entries[0]?.index ?? 0;
    if (first === appliedIndex + 1) return entries;
    const isJoined = entries[appliedIndex - first]?.term === appliedTerm;
    return isJoined ? entries.slice(appliedIndex - first + 1) : [];
  }

  /**
   * Removes the right range's replica before a merge is applied (RANGE-3). Returns false if this node does not have
   * that range's rows as of the freeze.
   */
  async #absorbRightRange(frozen: RangeState): Promise<boolean> {
    const right = this.replicas.get(frozen.rangeId);
    if (right === undefined) return false;
    await this.replayToEnd(right);
    if (right.state.merges.frozenBy !== frozen.merges.frozenBy) return false;
    this.replicas.delete(frozen.rangeId);
    await clearFence(this.#mvcc, frozen.descriptor);
    return true;
  }
}
