/**
 * Subquery pull-up. A view, a subquery in FROM and an inlined function all end in a projection, which hides their
 * tables from the join search. This pass moves the projection above the filters, joins and sorts that read it, and
 * into the next projection or aggregation. For example, `a JOIN (SELECT x + 1 AS y FROM b, c) s ON s.y = a.z` becomes
 * a join of three tables on `x + 1 = a.z`.
 *
 * A projection stays in place if it is a security barrier or volatile, or if moving it would repeat a costly expression.
 * It also stays if it protects a join condition from errors (guarding-subqueries.ts).
 */
import { withoutLosslessCasts } from '../algebra/lossless-casts.ts';
import type {
  AggregateRel,
  FilterRel,
  JoinRel,
  LockRel,
  ProjectItem,
  ProjectRel,
  Rel,
  SortRel,
} from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { isStrictIn } from '../algebra/strictness.ts';
import {
  canRepeat,
  columnsIn,
  freeColumns,
  isLeakproof,
  isVolatile,
  mapInputs,
  mapScalars,
  mayWait,
  operandsOf,
  scalarsOf,
  someScalar,
  termCount,
  usesAny,
} from '../algebra/walk.ts';
import { and, onlyWhere } from '../binder/expressions/predicates.ts';
import { conjunctsOf, isEquality } from './conditions.ts';
import { BOOL } from '../types/sql-type.ts';
import { isNeverNull } from './nullability.ts';
import { pullConditions } from './pull-conditions.ts';
import { filtered } from './push-filters.ts';
import { isRewriteOn } from './rewrites.ts';
import {
  isPassedThrough,
  passedThrough,
  staysSmall,
  substituteOuter,
  substitution,
} from './substitution.ts';
import { mayFailOnRows } from '../algebra/partial-operations.ts';
import { threshold } from '../../base/thresholds.ts';

/** Maximum size, in terms, of an expression that becomes part of another. It also bounds the depth of the result. */
const NESTED_TERMS_MAX = threshold('merge-subqueries.NESTED_TERMS_MAX', 100, 1);
/** Maximum number of stacked projections that move above an operator. Each one is copied at every join that it passes. */
const STACKED_MAX = threshold('merge-subqueries.STACKED_MAX', 8, 1);

interface Merging {
  /** The columns that the join conditions at or above a relation read. */
  readonly joinedBy: Set<ColumnId>;
  /** An expression gets a NULL test only above a join that stays an outer join, because no index serves the result. */
  readonly mayAddNullTests: boolean;
}

export function mergeSubqueries(rel: Rel, outerJoins: 'as written' | 'reduced'): Rel {
  if (!isRewriteOn('merge subqueries')) return rel;
  const mayAddNullTests = outerJoins === 'reduced' && isRewriteOn('merge nullable expressions');
  return merge(rel, { joinedBy: new Set(), mayAddNullTests });
}

function merge(given: Rel, merging: Merging): Rel {
  const { joinedBy } = merging;
  if (given.kind === 'project') addSources(given, joinedBy);
  if (given.kind === 'filter' || given.kind === 'join')
    for (const each of conjunctsOf(given.condition))
      if (columnsIn(each).size > 1) columnsIn(each, joinedBy);
  const rel = mapInputs(given, (input) => merge(input, merging));
  switch (rel.kind) {
    case 'project':
    case 'aggregate':
      return absorbProjection(rel);
    case 'filter':
    case 'sort':
      return belowProjection(rel);
    case 'lock':
      return rel.targets.some(({ isImplicit }) => isImplicit === true) ? rel : belowProjection(rel);
    case 'join':
      return mergeSides(rel, merging);
    default:
      return rel;
  }
}

function addSources({ items }: ProjectRel, ids: Set<ColumnId>): void {
  for (const { column, expr } of items) if (ids.has(column.id)) columnsIn(expr, ids);
}

function isPure(rel: ProjectRel): boolean {
  return (
    rel.isBarrier !== true &&
    rel.guarded === undefined &&
    !rel.items.some(({ expr }) => isVolatile(expr))
  );
}

/** Returns the relation if it is a projection that hides tables, constants or a lateral condition, and may move. */
function movable(rel: Rel, depth = 1): ProjectRel | undefined {
  if (rel.kind !== 'project' || depth > STACKED_MAX.value || !isPure(rel)) return undefined;
  if (isEmptyRow(rel.input)) return scalarsOf(rel).some(mayWait) ? undefined : rel;
  let source = rel.input;
  while (source.kind === 'filter') source = source.input;
  const isLateral = source !== rel.input && freeColumns(rel.input).size > freeColumns(source).size;
  const uncovers = isLateral || ['scan', 'join', 'set operation'].includes(source.kind);
  return uncovers || movable(source, depth + 1) !== undefined ? rel : undefined;
}

/** Recognizes the input of a SELECT without FROM. */
export function isEmptyRow(rel: Rel): boolean {
  return rel.kind === 'values' && rel.rows.length === 1 && rel.columns.length === 0;
}

function isTrivial(expr: Scalar): boolean {
  return ['column', 'constant', 'parameter'].includes(withoutLosslessCasts(expr).kind);
}

function isSmall(expr: Scalar): boolean {
  return termCount(expr, NESTED_TERMS_MAX.value) <= NESTED_TERMS_MAX.value;
}

/** Counts how often each column is read. A subquery may read an outer column any number of times. */
function readCounts(scalars: readonly Scalar[]): Map<ColumnId, number> {
  const counts = new Map<ColumnId, number>();
  const visit = (part: Scalar): void => {
    if (part.kind === 'column') counts.set(part.id, (counts.get(part.id) ?? 0) + 1);
    if (part.kind === 'subquery')
      for (const id of freeColumns(part.query)) counts.set(id, Infinity);
    operandsOf(part).forEach(visit);
  };
  scalars.forEach(visit);
  return counts;
}

/** Merges the projection below `rel` into it, if each expression is then still computed only once. */
function absorbProjection(rel: ProjectRel | AggregateRel): Rel {
  const { input } = rel;
  if (input.kind !== 'project' || !isPure(input)) return rel;
  const scalars = scalarsOf(rel);
  if (scalars.some(isVolatile)) return rel;
  if (rel.kind === 'aggregate') {
    // Direct arguments read the grouping columns, which can have the ids of input columns.
    const hasDirect = rel.calls.some(({ direct }) => direct !== undefined);
    if (hasDirect || movable(input) === undefined || scalarsOf(input).some(mayWait)) return rel;
  }
  const counts = readCounts(scalars);
  const nested = readCounts(scalars.filter(({ kind }) => kind !== 'column'));
  const fits = input.items.every(
    ({ column: { id }, expr }) =>
      ((counts.get(id) ?? 0) <= 1 || isTrivial(expr)) && (!nested.has(id) || isSmall(expr)),
  );
  return fits ? mapScalars({ ...rel, input: input.input }, substitution(input.items)) : rel;
}

/** Checks whether a filter, sort or join can compute the projected values that it reads by itself. */
function canRecompute(reader: Rel, { items }: ProjectRel): boolean {
  const scalars = scalarsOf(reader);
  if (scalars.some(isVolatile)) return false;
  const counts = readCounts(scalars);
  if (reader.kind === 'join') for (const id of freeColumns(reader.right)) counts.set(id, Infinity);
  const read = items.filter(({ column, expr }) => counts.has(column.id) && !isTrivial(expr));
  const areCheap = read.every(
    ({ column, expr }) => counts.get(column.id) !== Infinity && !mayWait(expr) && isSmall(expr),
  );
  const substitute = substitution(read);
  return areCheap && scalars.every((scalar) => staysSmall(scalar, substitute(scalar), read));
}

function belowProjection(rel: FilterRel | SortRel | LockRel): Rel {
  const project = movable(rel.input);
  if (project === undefined || !canRecompute(rel, project)) return rel;
  const moved = mapScalars({ ...rel, input: project.input }, substitution(project.items));
  return { ...project, input: belowProjection(moved as typeof rel) };
}

function mergeSides(join: JoinRel, merging: Merging): Rel {
  const merged = mergeSide(join, 'left', merging) ?? mergeSide(join, 'right', merging);
  if (merged !== undefined) return merged;
  const { joinKind, left, right, condition } = join;
  if (joinKind === 'inner' && (isEmptyRow(left) || isEmptyRow(right)))
    return filtered(isEmptyRow(left) ? right : left, conjunctsOf(condition));
  return withoutLateral(join);
}

function mergeSide(join: JoinRel, side: 'left' | 'right', merging: Merging): Rel | undefined {
  const project = movable(join[side]);
  if (project === undefined || !canRecompute(join, project)) return undefined;
  const { joinKind, left, right, condition } = join;
  const { items, input } = project;
  // A volatile lateral side runs once for each left row only as long as it refers to that row.
  const losesReference = items.some(
    ({ column, expr }) => freeColumns(right).has(column.id) && !usesAny(expr, outputIds(input)),
  );
  if (losesReference && !canRepeat(right)) return undefined;
  const isNullable = joinKind === 'full' || joinKind === (side === 'left' ? 'right' : 'left');
  const above = isNullable ? nullExtended(project, join, merging) : items;
  if (above === undefined || wouldRunPerPair(project, join, merging.joinedBy)) return undefined;
  const below = mergeSides(
    {
      ...join,
      left: side === 'left' ? input : left,
      right: side === 'left' ? substituteOuter(right, items) : input,
      condition: condition && substitution(items)(condition),
    },
    merging,
  );
  const isTest = joinKind === 'semi' || joinKind === 'anti';
  // No operator reads the columns of a join by position, so further columns do no harm.
  if (items.every(isPassedThrough) || (isTest && side === 'right')) return below;
  const others = isTest ? [] : passedThrough(side === 'left' ? right : left);
  return absorbProjection({ kind: 'project', input: below, items: [...above, ...others] });
}

/**
 * A join without an equality pairs each row with many others, so a call is cheaper below it. The exception is a join
 * that selects rows by the other columns. The call then runs only for the selected rows, and may fail for the rest.
 */
function wouldRunPerPair(
  { items, input }: ProjectRel,
  { right, condition }: JoinRel,
  joinedBy: ReadonlySet<ColumnId>,
): boolean {
  if (conjunctsOf(condition).some(isEquality) || freeColumns(right).size > 0) return false;
  const isCall = ({ kind }: Scalar): boolean => kind === 'call' || kind === 'subquery';
  if (isEmptyRow(input) || !items.some(({ expr }) => someScalar(expr, isCall))) return false;
  const tested = items.filter(({ column }) => joinedBy.has(column.id));
  return tested.length === 0 || tested.some(({ expr }) => someScalar(expr, isCall));
}

/**
 * Returns the items of the nullable side in a form that is NULL for a row without a match. For example, `coalesce(x, 0)`
 * becomes `CASE WHEN id IS NOT NULL THEN coalesce(x, 0) END`, where `id` is never NULL in a match.
 */
function nullExtended(
  { items, input }: ProjectRel,
  { joinKind, condition }: JoinRel,
  { mayAddNullTests }: Merging,
): readonly ProjectItem[] | undefined {
  const ids = outputIds(input);
  const tested = items.filter(({ expr }) => !keepsNullRow(expr, ids));
  if (tested.length === 0) return items;
  if (!mayAddNullTests || joinKind === 'full') return undefined;
  const keys = readCounts(conjunctsOf(condition));
  // A subquery would run for each pair, and a constant would be lost as a hash key.
  const mustStay = ({ column, expr }: ProjectItem): boolean =>
    mayWait(expr) || !isSmall(expr) || (keys.has(column.id) && !usesAny(expr, ids));
  if (tested.some(mustStay)) return undefined;
  const matched = filtered(input, conjunctsOf(condition).map(substitution(items)));
  // A column that is read anyway keeps an index-only scan possible.
  const read = readCounts([...scalarsOf(matched), ...items.map(({ expr }) => expr)]);
  const present = passedThrough(input).filter(({ expr }) => isNeverNull(expr, matched));
  const operand = (present.find(({ column }) => read.has(column.id)) ?? present[0])?.expr;
  if (operand === undefined) return undefined;
  const hasMatch: Scalar = { kind: 'is null', type: BOOL, operand, negated: true };
  return items.map((item) =>
    tested.includes(item) ? { ...item, expr: onlyWhere(hasMatch, item.expr) } : item,
  );
}

/**
 * Checks that an expression is NULL for a null-extended row. That must hold for each operation in it, because
 * `a + 1 / coalesce(b, 0)` could fail on such a row.
 */
function keepsNullRow(expr: Scalar, ids: ReadonlySet<ColumnId>): boolean {
  const isComputed = (part: Scalar): boolean => !isTrivial(part) && !isStrictIn(part, ids);
  return isSmall(expr) && isStrictIn(expr, ids) && !someScalar(expr, isComputed);
}

/** Turns a lateral join into a plain one, if only conditions of its right side refer to the left side. */
function withoutLateral(join: JoinRel): JoinRel {
  const { joinKind, left, right, condition } = join;
  if (joinKind !== 'inner' && joinKind !== 'left') return join;
  if (freeColumns(right).size === 0 || !isRewriteOn('merge laterals')) return join;
  // A plain join may compute its right side for rows that no left row asks for.
  if (mayFailOnRows(right)) return join;
  const pulled = pullConditions(right, outputIds(left), 'rows');
  if (pulled === undefined || pulled.conditions.length === 0 || !canRepeat(right)) return join;
  const { rel, conditions } = pulled;
  // A left join computes its keys for all left rows, also where another condition would have prevented an error.
  if (conditions.some(mayWait) || (joinKind === 'left' && !conditions.every(isLeakproof)))
    return join;
  return { ...join, right: rel, condition: and([...conditions, ...conjunctsOf(condition)]) };
}
