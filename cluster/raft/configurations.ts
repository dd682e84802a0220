/**
 * Tracks the membership configurations in a Raft log. A configuration takes effect as soon as its entry is appended,
 * even before it is committed. If the entry is overwritten, the previous configuration applies again (Ongaro's thesis,
 * chapter 4).
 */
import { must } from '../../base/assert.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Configuration } from './quorum.ts';

interface Change {
  readonly index: number;
  readonly configuration: Configuration;
}

export class Configurations {
  /** Configuration changes in log order. The first one is always committed. */
  readonly #changes: Change[];

  /** `first` must be the configuration as of a committed entry. */
  constructor(first: Configuration) {
    this.#changes = [{ index: 0, configuration: first }];
  }

  get current(): Configuration {
    return must(this.#changes.at(-1)).configuration;
  }

  /** Log index of the current configuration's entry, or 0 if it is the initial configuration. */
  get index(): number {
    return must(this.#changes.at(-1)).index;
  }

  add(index: number, configuration: Configuration, commitIndex: number): void {
    while ((this.#changes[1]?.index ?? Infinity) <= commitIndex) this.#changes.shift();
    this.#changes.push({ index, configuration });
  }

  /** Drops the configurations whose entries were truncated, from `index` onward. */
  truncateFrom(index: number): void {
    while (this.index >= index) this.#changes.pop();
  }
}

/**
 * RAFT-6: returns true if `next` may directly follow `before`. Voters change only through a joint configuration that
 * contains both the old and the new set.
 */
export function mayFollow(next: Configuration, before: Configuration): boolean {
  if (next.outgoing.length === 0) return areSame(next.voters, before.voters);
  return before.outgoing.length === 0 && areSame(next.outgoing, before.voters);
}

function areSame(one: readonly NodeId[], other: readonly NodeId[]): boolean {
  return one.length === other.length && one.every((node) => other.includes(node));
}
