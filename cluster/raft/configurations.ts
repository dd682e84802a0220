/**
 * The configurations in a log. The last one is in force, from when its entry is appended, committed or not; if the entry is
 * replaced, the one before it is again (Ongaro's thesis, chapter 4).
 */
import { must } from '../../src/base/assert.ts';
import type { NodeId } from '../../src/base/ids.ts';
import type { Configuration } from './quorum.ts';

interface Change {
  readonly index: number;
  readonly configuration: Configuration;
}

export class Configurations {
  /** In the order of the log; the first is committed. */
  readonly #changes: Change[];

  /** `first` is in force at a committed entry. */
  constructor(first: Configuration) {
    this.#changes = [{ index: 0, configuration: first }];
  }

  get current(): Configuration {
    return must(this.#changes.at(-1)).configuration;
  }

  /** Of the entry that has brought the current one; 0: it is older than the log. */
  get index(): number {
    return must(this.#changes.at(-1)).index;
  }

  add(index: number, configuration: Configuration, commitIndex: number): void {
    while ((this.#changes[1]?.index ?? Infinity) <= commitIndex) this.#changes.shift();
    this.#changes.push({ index, configuration });
  }

  /** Entries from `index` on are gone. */
  truncateFrom(index: number): void {
    while (this.index >= index) this.#changes.pop();
  }
}

/** RAFT-6: voters change only by way of a joint configuration, which has the old ones and the new. */
export function mayFollow(next: Configuration, before: Configuration): boolean {
  if (next.outgoing.length === 0) return areSame(next.voters, before.voters);
  return before.outgoing.length === 0 && areSame(next.outgoing, before.voters);
}

function areSame(one: readonly NodeId[], other: readonly NodeId[]): boolean {
  return one.length === other.length && one.every((node) => other.includes(node));
}
