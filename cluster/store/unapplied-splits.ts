/**
 * RANGE-6: until the right half of a split has a log of its own, its copies are the replicas of the left one that have the entry.
 * One of these may not know that it is committed, when its range has gone on without it or sends it a snapshot. So before it
 * gives up its rows it finds out what has become of them: it applies the split, or sees that they need it no more.
 */
import { isBroken } from '../../src/base/mutant.ts';
import type { Key } from '../../src/base/span.ts';
import type { Sighting } from '../membership/range-locator.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import type { LogPosition } from '../protocol/requests.ts';
import type { Entry } from '../raft/messages.ts';
import { splitIn, stateMergedBy } from '../replica/command.ts';
import { RangeState } from '../replica/range-state.ts';
import type { RaftGroup } from './raft-group.ts';

/** As `RangeLocator.locate`. */
export type Locate = (keys: readonly Key[]) => Promise<readonly (Sighting | undefined)[]>;

interface Split {
  readonly entry: Entry;
  readonly at: Key;
  readonly rightId: number;
  /** Of both halves. */
  readonly generation: number;
}

export class UnappliedSplits {
  readonly #locate: Locate;
  readonly #asking = new WeakSet<RaftGroup>();
  /** Another split has come in their stead, or their right half has committed an entry. */
  readonly #outlived = new WeakSet<Entry>();

  constructor(locate: Locate) {
    this.#locate = locate;
  }

  /** Some replica has applied that entry. Those before it that are of its term are committed, too. */
  learnFrom(group: RaftGroup, { index, term }: LogPosition): void {
    if (isBroken('RANGE-6')) return;
    for (const { entry } of splitsIn(group)) {
      if (entry.term === term && entry.index <= index) group.learnCommitted(entry);
    }
  }

  /** Whether the replica may go, or be replaced, now that its range is `by`. False: not yet; it is being found out. */
  mayGiveUp(group: RaftGroup, by: RangeDescriptor): boolean {
    if (!group.hasData || group.data.needsSnapshot || isBroken('RANGE-6')) return true;
    const open = splitsIn(group).filter(
      ({ entry, at }) => at >= by.end && !this.#outlived.has(entry),
    );
    if (open.length > 0 && !this.#asking.has(group)) void this.#ask(group, open);
    return open.length === 0;
  }

  async #ask(group: RaftGroup, splits: readonly Split[]): Promise<void> {
    this.#asking.add(group);
    const sightings = await this.#locate(splits.map(({ at }) => at));
    this.#asking.delete(group);
    for (const [i, split] of splits.entries()) {
      const sighting = sightings[i];
      if (sighting === undefined || sighting.descriptor.generation < split.generation) continue;
      if (isMadeBy(sighting, split)) group.learnCommitted(split.entry);
      else this.#outlived.add(split.entry);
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

/** The id alone does not say it: a split that was lost with its leader is proposed again with the same. */
function isMadeBy({ descriptor, origin }: Sighting, { entry, rightId }: Split): boolean {
  const isSameEntry = origin?.index === entry.index && origin.term === entry.term;
  return isSameEntry && descriptor.rangeId === rightId;
}
