/** Tells the `IndexAdvisor` of a scan how the sorts, aggregates and joins above it use its rows. */
import type { AggregateRel, JoinRel, Rel, ScanRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { mapInputs, usesAny } from '../../algebra/walk.ts';
import type { Operator } from '../../exec/operator.ts';
import type { JoinShape } from '../../exec/operators/join-operators.ts';
import { CountedOperator } from '../../exec/operators/counted-operator.ts';
import { SCAN_ROWS_MIN } from '../../exec/scan-tally.ts';
import type { RequestedOrder } from '../../optimize/access-path.ts';
import { rowsOf } from '../../optimize/cardinality.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { tableRows } from '../../optimize/estimate.ts';
import { costUntil } from '../../optimize/cost.ts';
import { Search } from '../../optimize/plan-search.ts';
import { planLookUp, scanOf } from '../../optimize/join-look-ups.ts';
import { orderBelow } from '../../optimize/order-preservation.ts';
import type { Frame } from '../frame.ts';
import type { IndexAdvisor } from '../scans/index-advisor.ts';
import { chooseExtremes } from '../../optimize/order/extremes.ts';

/** The advisor of each table reference that has been planned, by the id of its key column. */
export type Advisors = Map<number, IndexAdvisor>;

/** Notes that the rows of `input` are sorted, because no index supplies the order. */
export function noteSort(advisors: Advisors, input: Rel, order: RequestedOrder): void {
  const found = sortedScan(input, order, false);
  const advisor = found && advisors.get(found.scan.keyColumn.id);
  if (found === undefined || advisor === undefined) return;
  const accepts = (indexed: ScanRel): boolean =>
    !found.isJoined || stopsEarly(withScan(input, indexed), order);
  advisor.sort = { order: found.order, accepts };
}

function stopsEarly(rel: Rel, { keys, limit: goal = Infinity }: RequestedOrder): boolean {
  const [search, columns] = [new Search(), outputIds(rel)];
  const ordered = goal === Infinity ? undefined : search.ordered(rel, keys, { columns, goal });
  return (
    ordered !== undefined &&
    costUntil(ordered, goal) < search.best(rel, { columns, goal: Infinity }).total
  );
}

/** Finds the scan whose columns are the sort keys. */
function sortedScan(
  rel: Rel,
  order: RequestedOrder | undefined,
  isJoined: boolean,
): { scan: ScanRel; order: RequestedOrder; isJoined: boolean } | undefined {
  const [first] = order?.keys ?? [];
  if (order === undefined || first === undefined) return undefined;
  switch (rel.kind) {
    case 'scan':
      return { scan: rel, order, isJoined };
    case 'filter':
    case 'lock':
      return sortedScan(rel.input, order, isJoined);
    case 'project':
      return sortedScan(rel.input, orderBelow(rel, order), isJoined);
    case 'join':
      return sortedScan(
        usesAny(first.expr, outputIds(rel.left)) ? rel.left : rel.right,
        order,
        true,
      );
    default:
      return undefined;
  }
}

/** Notes a `min` or `max` that reads all rows of a table, although an index would find the one that matters. */
export function noteExtremes(advisors: Advisors, rel: AggregateRel): void {
  const [call] = rel.calls;
  const expr = call?.args[0];
  if (expr === undefined || rel.groupBy.length > 0) return;
  if (call?.aggregate.name !== 'min' && call?.aggregate.name !== 'max') return;
  const scan = scanOf(rel.input)?.scan;
  const advisor = scan && advisors.get(scan.keyColumn.id);
  if (advisor === undefined) return;
  advisor.sort = {
    order: { keys: [{ expr, isDescending: false, isNullsFirst: false }], limit: 1 },
    accepts: (indexed) =>
      chooseExtremes(new Search(), { ...rel, input: withScan(rel.input, indexed) }) !== undefined,
  };
}

/** Wraps an operator, so that its rows count as joined with the rows of a scan. */
export type CountJoined = (operator: Operator, frame: Frame) => Operator;

/** Notes that a correlated subquery searches a cache of the table's rows. Each wrapped operator is one search. */
export function noteKeyedScan(
  advisors: Advisors,
  scan: ScanRel,
  ties: readonly Scalar[],
): CountJoined | undefined {
  const advisor = advisors.get(scan.keyColumn.id);
  if (advisor === undefined || tableRows(scan) < SCAN_ROWS_MIN) return undefined;
  advisor.join = { ties };
  return joinCounter([advisor], 1);
}

/** For each side of a hash join, the kinds of join in which lookups could replace its scan. */
const LOOKED_UP: Record<'left' | 'right', readonly JoinShape['kind'][]> = {
  left: ['inner', 'right', 'semi', 'right semi', 'right anti'],
  right: ['inner', 'left', 'semi', 'right semi', 'anti'],
};

/**
 * Notes the sides of a hash join that scan a table for the keys of a much smaller side. Returns the wrappers for the
 * operators of the two sides and of the join.
 */
export function noteHashJoin(
  advisors: Advisors,
  rel: JoinRel,
  kind: JoinShape['kind'],
): Record<'left' | 'right' | 'output', CountJoined> {
  const advisorsOf = (side: 'left' | 'right', other: Rel): readonly IndexAdvisor[] => {
    const scan = LOOKED_UP[side].includes(kind) ? scanOf(rel[side])?.scan : undefined;
    const advisor = scan && advisors.get(scan.keyColumn.id);
    if (scan === undefined || advisor === undefined) return [];
    const otherRows = rowsOf(other);
    if (tableRows(scan) < Math.max(SCAN_ROWS_MIN, otherRows * SIZE_RATIO_MIN)) return [];
    const accepts = (indexed: ScanRel): boolean => {
      const right = withScan(rel[side], indexed);
      const request = { columns: outputIds(right), goal: Infinity };
      const lookUp = planLookUp(new Search(), right, conjunctsOf(rel.condition), request);
      return lookUp !== undefined && otherRows * lookUp.each <= tableRows(scan);
    };
    advisor.join = { ties: conjunctsOf(rel.condition), accepts };
    return [advisor];
  };
  const [left, right] = [advisorsOf('left', rel.right), advisorsOf('right', rel.left)];
  return {
    left: joinCounter(right, 0),
    right: joinCounter(left, 0),
    output: joinCounter([...left, ...right], 0),
  };
}

/** Lookups never pay off unless the table has this many times more rows than the other side. */
const SIZE_RATIO_MIN = 10;

function joinCounter(advisors: readonly IndexAdvisor[], searches: number): CountJoined {
  return (operator, { execution: { tally } }) => {
    if (tally === undefined || advisors.length === 0) return operator;
    const count = (rows: number): void => {
      for (const advisor of advisors) tally.of(advisor).joined += rows;
    };
    count(searches);
    return new CountedOperator(operator, count);
  };
}

/** Returns `rel` with `scan` in place of the scan of the same table reference. */
function withScan(rel: Rel, scan: ScanRel): Rel {
  if (rel.kind === 'scan') return rel.keyColumn.id === scan.keyColumn.id ? scan : rel;
  return mapInputs(rel, (input) => withScan(input, scan));
}
