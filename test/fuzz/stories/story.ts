/**
 * A story is a generated test scenario: a random schema, a series of statements on it, and queries that show the final
 * state.
 */
import type { Random } from '../../../base/env/env.ts';
import type { Grammar } from '../grammar/grammar.ts';

/** All statements of a story run in one session, with the empty schema `f` as the search path. Any of them may fail. */
export interface Story {
  readonly setup: readonly string[];
  readonly statements: readonly string[];
  /** Queries for the final contents. They run after any open transaction is committed. */
  readonly contents: readonly string[];
}

/** A generator must be deterministic: the same random numbers must produce the same story. */
export type StoryGenerator = (dice: Dice) => Story;

/** Matches the places in a template that name a rule. */
export const HOLE = /#(?:\w+|\{\w+\})/g;

export function ruleOf(hole: string): string {
  return hole.replace(/\W/g, '');
}

/** Random choices for a generator. */
export class Dice {
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Returns a random integer from `min` to `max`, inclusive. */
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

  /** Replaces each `#name` or `#{name}` in a template by a random expansion of that rule. Any other `#` stays. */
  expand(grammar: Grammar, template: string): string {
    return template.replace(HOLE, (hole) => {
      const rule = grammar[ruleOf(hole)];
      return rule === undefined ? hole : this.expand(grammar, this.pick(rule));
    });
  }

  /** Calls `make` between `min` and `max` times. */
  several<T>(min: number, max: number, make: (index: number) => T): T[] {
    return Array.from({ length: this.int(min, max) }, (_, index) => make(index));
  }
}

export function stepsOf({ setup, statements, contents }: Story): string[] {
  return [...setup, ...statements, 'commit', ...contents];
}
