/** Chooses how to get rows in an order: from an ordered input, by an incremental sort, or by a full sort. */
import type { Rel, SortKeyRel, SortRel } from '../../algebra/rel.ts';
import type { Costed, PlanRequest, PlanSearch } from '../cost.ts';
import { PAIR_COST, cheapest, costUntil, sorting, streaming, withColumnsOf } from '../cost.ts';
import { scanOf } from '../join-look-ups.ts';
import { isRewriteOn } from '../rewrites.ts';
import {
  LEADING_KEYS_MAX,
  essentialKeys,
  isRepeatable,
  rowsPerValue,
  startsWith,
} from './sort-orders.ts';
import type { MergedScans } from './merged-scans.ts';
import { chooseMergedScans } from './merged-scans.ts';
import { projectsSideEffects } from './side-effects.ts';

/** Materializing a row for an operator that would otherwise process the vectors of a scan. */
export const ROW_WISE_COST = 1;
/** Costs up to this ratio are within the error of the model. */
const SIMILAR_COST = 1.1;

/** The order and the row goal with which an operator reads its input. */
export interface InputRequest {
  readonly presorted: readonly SortKeyRel[];
  readonly inputGoal: number;
}

export interface SortChoice extends Costed, InputRequest {
  readonly method: 'none' | 'incremental' | 'full';
  /** Set if the order of `presorted` comes from a merge of index scans. */
  readonly merged: MergedScans | undefined;
}

export function chooseSort(
  search: PlanSearch,
  rel: SortRel,
  keys: readonly SortKeyRel[],
  request: PlanRequest,
): SortChoice | undefined {
  return satisfies(rel.input, rel.keys, keys)
    ? chooseOrder(search, rel.input, rel.keys, request)
    : undefined;
}

/** Returns true if the rows of `rel`, when sorted by `given`, are in the order of `wanted`. */
export function satisfies(
  rel: Rel,
  given: readonly SortKeyRel[],
  wanted: readonly SortKeyRel[],
): boolean {
  return startsWith(given, wanted) || startsWith(essentialKeys(rel, given), wanted);
}

export function chooseOrder(
  search: PlanSearch,
  rel: Rel,
  written: readonly SortKeyRel[],
  { columns: wanted, goal }: PlanRequest,
): SortChoice {
  const columns = withColumnsOf(wanted, exprsOf(written));
  const keys = essentialKeys(rel, written);
  const input = withoutSort(search, rel, keys, { columns, goal });
  const unsorted = input && choice(input, 'none', keys, goal);
  // The choice of a table's access path has already compared this order with the others.
  const isByPath = scanOf(rel) !== undefined && input?.merged === undefined;
  const isSettled = keys.length === 0 || search.isExhausted || isByPath;
  if (unsorted !== undefined && isSettled) return unsorted;
  const all = search.best(rel, { columns, goal: Infinity });
  const full = choice(sorting(all, goal), 'full', [], Infinity);
  // An ordered plan cannot lose much then, and gains a lot if there are more rows than expected.
  if (unsorted !== undefined && goal < Infinity && unsorted.total <= full.total * SIMILAR_COST)
    return unsorted;
  const alternatives = [unsorted, full];
  if (goal < all.rows && isRewriteOn('incremental sort') && !projectsSideEffects(rel)) {
    for (
      let n = Math.min(keys.length - 1, LEADING_KEYS_MAX.value);
      n > 0 && !search.isExhausted;
      n--
    )
      alternatives.push(incremental(search, rel, keys.slice(0, n), { columns, goal }));
  }
  return cheapest(alternatives, goal) ?? full;
}

type OrderedInput = Costed & Partial<Pick<SortChoice, 'merged'>>;

function withoutSort(
  search: PlanSearch,
  rel: Rel,
  keys: readonly SortKeyRel[],
  request: PlanRequest,
): OrderedInput | undefined {
  const plain = search.ordered(rel, keys, request);
  const merged = keys.length > 0 ? chooseMergedScans(search, rel, keys, request) : undefined;
  const best = cheapest([plain, merged], request.goal);
  if (best === undefined) return undefined;
  const { rows, startup, total } = best;
  return { rows, startup, total, merged: best === merged ? merged : undefined };
}

function incremental(
  search: PlanSearch,
  rel: Rel,
  presorted: readonly SortKeyRel[],
  { columns, goal }: PlanRequest,
): SortChoice | undefined {
  if (!presorted.every(isRepeatable)) return undefined;
  const groupRows = rowsPerValue(rel, exprsOf(presorted));
  const inputGoal = Math.ceil(goal + groupRows);
  const input = withoutSort(search, rel, presorted, { columns, goal: inputGoal });
  if (input === undefined) return undefined;
  const perRow = ROW_WISE_COST + Math.log2(goal + 1) * PAIR_COST;
  return choice(
    { ...input, ...inGroups(input, groupRows, perRow) },
    'incremental',
    presorted,
    inputGoal,
  );
}

/** Costs an operator that spends `perRow` on each input row, and reads `groupRows` of them before its first row. */
export function inGroups(
  input: Costed,
  groupRows: number,
  perRow: number,
  rows = input.rows,
): Costed {
  const read = streaming(input, perRow);
  return { rows, startup: costUntil(read, groupRows), total: read.total };
}

export function exprsOf<T>(items: readonly { readonly expr: T }[]): T[] {
  return items.map(({ expr }) => expr);
}

function choice(
  { rows, startup, total, merged }: OrderedInput,
  method: SortChoice['method'],
  presorted: readonly SortKeyRel[],
  inputGoal: number,
): SortChoice {
  return { rows, startup, total, method, merged, presorted, inputGoal };
}
