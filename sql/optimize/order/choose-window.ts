/** Costs window functions. They return rows in the order of the window, as soon as they have read far enough ahead. */
import type { SortKeyRel, WindowCallRel, WindowRel } from '../../algebra/rel.ts';
import { scalarKey } from '../../algebra/scalar-key.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { scalarsOf } from '../../algebra/walk.ts';
import type { Lookahead } from '../../functions/windows/window-functions.ts';
import type { Costed, PlanRequest, PlanSearch } from '../cost.ts';
import { withColumnsOf } from '../cost.ts';
import { isRewriteOn } from '../rewrites.ts';
import { ROW_WISE_COST, chooseOrder, exprsOf, inGroups, satisfies } from './choose-sort.ts';
import { projectsSideEffects } from './side-effects.ts';
import { rowsPerValue } from './sort-orders.ts';

interface WindowChoice extends Costed {
  readonly inputGoal: number;
}

export function chooseWindow(
  search: PlanSearch,
  rel: WindowRel,
  keys: readonly SortKeyRel[],
  { columns: wanted, goal }: PlanRequest,
): WindowChoice | undefined {
  const own = windowOrder(rel);
  if (!satisfies(rel.input, own, keys)) return undefined;
  const { until, rows } = lookaheadOf(rel);
  const peers = until === 'group' ? own : rel.partitionBy;
  const readsAll = (until !== 'row' && peers.length === 0) || !isRewriteOn('stream windows');
  const rowsAhead = readsAll
    ? Infinity
    : rows + (until === 'row' ? 0 : rowsPerValue(rel.input, exprsOf(peers)));
  const inputGoal = Math.ceil(goal + rowsAhead);
  const columns = withColumnsOf(wanted, scalarsOf(rel));
  const input = chooseOrder(search, rel.input, own, { columns, goal: inputGoal });
  return { ...inGroups(input, rowsAhead, ROW_WISE_COST * rel.calls.length), inputGoal };
}

/** Returns the sort keys for the window's input: the PARTITION BY keys, then the ORDER BY keys. */
export function windowOrder({ partitionBy, orderBy }: WindowRel): readonly SortKeyRel[] {
  const seen = new Set<string>();
  return [...partitionBy, ...orderBy].filter(({ expr }) => {
    const key = scalarKey(expr);
    return expr.kind !== 'constant' && !seen.has(key) && seen.add(key);
  });
}

export function lookaheadOf({ calls, input }: WindowRel): Lookahead {
  const all = calls
    .map(aheadOf)
    .map((each) => (typeof each === 'number' && projectsSideEffects(input) ? 'partition' : each));
  return {
    until: (['partition', 'group'] as const).find((each) => all.includes(each)) ?? 'row',
    rows: Math.max(0, ...all.filter((each) => typeof each === 'number')),
  };
}

/** Returns how far one call reads ahead. A number counts rows. */
function aheadOf({ fn, args, frame }: WindowCallRel): Lookahead['until'] | number {
  if (!('init' in fn) && fn.reach !== 'frame') {
    if (fn.reach === 'row' || (fn.name !== 'lead' && fn.name !== 'lag')) return fn.reach;
    return rowsAheadBy(args[1], fn.name === 'lead' ? 1 : -1);
  }
  const { mode, start, end, exclusion } = frame;
  const isByRows = mode === 'rows' && (exclusion === undefined || exclusion === 'current row');
  if (end.kind === 'following')
    return isByRows && start.kind !== 'following' ? rowsAheadBy(end.offset, 1) : 'partition';
  if (end.kind === 'unbounded following') return 'partition';
  return isByRows ? 'row' : 'group';
}

/** A missing offset is 1. */
function rowsAheadBy(offset: Scalar | undefined, sign: number): 'partition' | number {
  if (!isRewriteOn('stream windows')) return 'partition';
  if (offset === undefined) return sign;
  return offset.kind === 'constant' ? sign * Number(offset.value) : 'partition';
}
