/** A story is a random schema, a series of statements on it, and queries that show what the statements have left. */
import type { Random } from '../../../src/env/env.ts';

/** All statements run in one session, with the empty schema `f` as the search path. Each may fail. */
export interface Story {
  /** Creates and fills the schema. */
  readonly setup: readonly string[];
  readonly statements: readonly string[];
  /** Queries for the final contents. They run after any open transaction is committed. */
  readonly contents: readonly string[];
}

/** The same random numbers must give the same story. */
export type StoryGenerator = (dice: Dice) => Story;

/** Random choices for a generator. */
export class Dice {
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Both bounds are included. */
  int(min: number, max: number): number {
    return this.#random.int(min, max);
  }

  chance(probability: number): boolean {
    return this.#random.next() < probability;
  }

  pick<T>(items: readonly T[]): T {
    const item = items[this.int(0, items.length - 1)];
    if (item === undefined) throw new Error('nothing to choose from');
    return item;
  }

  /** Calls `make` between `min` and `max` times. */
  several<T>(min: number, max: number, make: (index: number) => T): T[] {
    return Array.from({ length: this.int(min, max) }, (_, index) => make(index));
  }
}

/** The statements of a story in the order in which they run. */
export function stepsOf({ setup, statements, contents }: Story): string[] {
  return [...setup, ...statements, 'commit', ...contents];
}
