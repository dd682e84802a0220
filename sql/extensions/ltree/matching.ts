/** Matches paths against `lquery` and `ltxtquery` values, without backtracking. */
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { withRecentResults } from '../../types/recent-values.ts';
import { lowerCase } from '../../types/text/characters.ts';
import { isSatisfied } from '../boolean-query.ts';
import type { LabelPattern, QueryItem } from './syntax.ts';
import { parseLquery, parseLtxtquery } from './syntax.ts';
import { labelsOf } from './types.ts';
import { spend } from '../../../base/work-budget.ts';

/** A step is about one compared character. A call cannot yield, so this keeps it below a second. */
const STEPS_MAX = 20_000_000;
const STEPS_PER_BUDGET_STEP = 4;
/** The fixed costs of parsing a query, trying it on a path, and applying the modifiers of a label. */
const PARSING_STEPS = 100;
const PAIR_STEPS = 20;
const MODIFIER_STEPS = 60;

const itemsOf = withRecentResults(parseLquery, 0);
const wordQueryOf = withRecentResults(parseLtxtquery, 0);

/** Counts the work of one call, which may match many paths against many queries. */
export class Matcher {
  #steps = 0;

  /** The parsed queries of an array, each of which is matched against many paths. */
  #parsed: Map<string, readonly QueryItem[]> | undefined;

  lquery(path: string, query: string): boolean {
    this.#spend(path.length + 4 * query.length);
    return this.#matches(labelsOf(path), itemsOf(query));
  }

  anyLquery(path: string, queries: readonly string[]): boolean {
    this.#spend(path.length);
    const labels = labelsOf(path);
    const parsed = (this.#parsed ??= new Map<string, readonly QueryItem[]>());
    return queries.some((query) => {
      let items = parsed.get(query);
      this.#spend(items === undefined ? PARSING_STEPS + 4 * query.length : PAIR_STEPS);
      if (items === undefined) parsed.set(query, (items = itemsOf(query)));
      return this.#matches(labels, items);
    });
  }

  #matches(labels: readonly string[], items: readonly QueryItem[]): boolean {
    let ends = [0];
    for (const item of items) {
      ends = this.#advance(labels, ends, item);
      if (ends.length === 0) return false;
    }
    return ends.at(-1) === labels.length;
  }

  ltxtquery(path: string, query: string): boolean {
    this.#spend(path.length + 4 * query.length);
    const labels = labelsOf(path);
    return isSatisfied(wordQueryOf(query), (pattern) =>
      labels.some((label) => this.#label(label, pattern)),
    );
  }

  /** Returns the positions at which `item` can end if it begins at one of `starts`. Both lists are ascending. */
  #advance(
    labels: readonly string[],
    starts: readonly number[],
    { variants, isNegated, low, high }: QueryItem,
  ): number[] {
    const accepts = (label: string): boolean =>
      variants.some((each) => this.#label(label, each)) !== isNegated;
    const ends: number[] = [];
    // The item accepts all labels from `start` up to `reach`.
    let reach = 0;
    for (const start of starts) {
      const limit = Math.min(labels.length, start + high);
      reach = variants.length === 0 ? limit : Math.max(reach, start);
      while (reach < limit && accepts(must(labels[reach]))) reach++;
      for (let end = Math.max(start + low, (ends.at(-1) ?? -1) + 1); end <= reach; end++)
        ends.push(end);
    }
    this.#spend(2 * (starts.length + ends.length));
    return ends;
  }

  #label(label: string, { label: written, modifiers }: LabelPattern): boolean {
    this.#spend(label.length + written.length);
    if (modifiers === '') return label === written;
    this.#spend(MODIFIER_STEPS);
    const [given, wanted] = modifiers.includes('@')
      ? [lowerCase(label), lowerCase(written)]
      : [label, written];
    const fits = (word: string, pattern: string): boolean => {
      this.#spend(8);
      return modifiers.includes('*') ? word.startsWith(pattern) : word === pattern;
    };
    if (!modifiers.includes('%')) return fits(given, wanted);
    const words = given.split('_');
    return wanted.split('_').every((each) => each === '' || words.some((word) => fits(word, each)));
  }

  #spend(steps: number): void {
    spend(steps / STEPS_PER_BUDGET_STEP);
    this.#steps += steps;
    if (this.#steps <= STEPS_MAX) return;
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, 'ltree query is too expensive to match', {
      hint: 'Use a shorter query or shorter paths.',
    });
  }
}
