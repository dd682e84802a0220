/**
 * Protects the rows of a split that is in a replica's log but is not applied yet (RANGE-6).
 *
 * Until the right half of a split has a log of its own, its only copies are the replicas of the left half that have the
 * split entry. Such a replica may not know that the split is committed when it is removed from its range or receives a
 * snapshot. Before it deletes its rows, it therefore asks the other nodes what became of the split. It then either
 * applies the split or learns that its copy is no longer needed.
 */
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key } from '../../base/span.ts';
import type { LocatedReplica } from '../protocol/bodies/placement.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import type { LogPosition } from '../protocol/replies.ts';
import type { Entry } from '../raft/messages.ts';
import { splitIn, stateMergedBy } from '../replica/command.ts';
import { RangeState } from '../replica/range-state.ts';
import type { RaftGroup } from './raft-group.ts';

/** Asks all nodes for the newest range that they know at each key (see `RangeLocator.locate`). */
export type Locate = (keys: readonly Key[]) => Promise<readonly (LocatedReplica | undefined)[]>;

interface Split {
  readonly entry: Entry;
  readonly at: Key;
  readonly rightId: number;
  /** The generation that both halves have after the split. */
  readonly generation: number;
}

export class UnappliedSplits {
  readonly #locate: Locate;
  readonly #pendingLookups = new WeakSet<RaftGroup>();
  /**
   * Split entries that no longer need protection: another split has replaced them, or their right half has committed an
   * entry.
   */
  readonly #superseded = new WeakSet<Entry>();

  constructor(locate: Locate) {
    this.#locate = locate;
  }

  /**
   * Commits the splits that are implied by a log position that some replica has applied. Entries of the same term at or
   * before that position are committed too.
   */
  learnFrom(group: RaftGroup, { index, term }: LogPosition): void {
    if (isBroken('RANGE-6')) return;
    for (const { entry } of splitsIn(group)) {
      if (entry.term === term && entry.index <= index) group.learnCommitted(entry);
    }
  }

  /**
   * Returns whether the replica may be deleted or replaced by a snapshot, given the range's newer descriptor `by`.
   * Returns false while the outcome of an unapplied split is unknown, and starts a lookup in the background.
   */
  mayDiscardRows(group: RaftGroup, by: RangeDescriptor): boolean {
    if (!group.hasData || group.data.needsSnapshot || isBroken('RANGE-6')) return true;
    const open = splitsIn(group).filter(
      ({ entry, at }) => at >= by.end && !this.#superseded.has(entry),
    );
    if (open.length > 0 && !this.#pendingLookups.has(group)) void this.#lookUpOutcomes(group, open);
    return open.length === 0;
  }

  async #lookUpOutcomes(group: RaftGroup, splits: readonly Split[]): Promise<void> {
    this.#pendingLookups.add(group);
    const sightings = await this.#locate(splits.map(({ at }) => at));
    this.#pendingLookups.delete(group);
    for (const [i, split] of splits.entries()) {
      const sighting = sightings[i];
      if (sighting === undefined || sighting.descriptor.generation < split.generation) continue;
      if (isMadeBy(sighting, split)) group.learnCommitted(split.entry);
      else this.#superseded.add(split.entry);
    }
  }
}

function splitsIn({ raft, state }: RaftGroup): Split[] {
  const splits: Split[] = [];
  let { generation } = state.descriptor;
  for (const entry of raft.entriesAfter(state.appliedIndex)) {
    const merged = stateMergedBy(entry.data);
    if (merged !== undefined) {
      generation = Math.max(generation, RangeState.decode(merged).descriptor.generation) + 1;
    }
    const split = splitIn(entry.data);
    if (split === undefined) continue;
    splits.push({ entry, at: split.at, rightId: split.rightId, generation: ++generation });
  }
  return splits;
}

/**
 * Returns whether this split entry created the sighted range. The range id is not enough, because a split that was lost
 * with its leader is proposed again with the same id.
 */
function isMadeBy({ descriptor, origin }: LocatedReplica, { entry, rightId }: Split): boolean {
  const isSameEntry = origin?.index === entry.index && origin.term === entry.term;
  return isSameEntry && descriptor.rangeId === rightId;
}
