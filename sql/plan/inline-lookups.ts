/**
 * Replaces a query's calls of lookup functions (lookup-functions.ts) by correlated subqueries. Those need no statement
 * for each row, and can be prefetched or decorrelated.
 *
 * The result is the same, because a STABLE function reads the snapshot of its caller. Neither the query nor the body
 * may be volatile, so the user and the settings stay the same too. The pass runs after the query's access control,
 * which has therefore seen all arguments. A body that is invalid or lacks a privilege remains a call, and fails only if
 * it runs.
 */
import { mayFail, mayFailOnRows } from '../algebra/partial-operations.ts';
import type { FilterRel, Rel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { CallScalar, ColumnId, Scalar } from '../algebra/scalar.ts';
import {
  canRepeat,
  columnsIn,
  hasSubquery,
  inputsOf,
  mapInputs,
  mapScalars,
  mayBeObserved,
  operandsOf,
  rewriteScalar,
  scalarsOf,
  someInRel,
  someScalar,
} from '../algebra/walk.ts';
import { withAccessControl } from '../binder/access/access-control.ts';
import type { BindContext } from '../binder/bind-context.ts';
import { ROW, callOf } from '../binder/calls/call-of.ts';
import { canCopyArgument } from '../binder/calls/inlining.ts';
import { bindLookup } from '../binder/calls/lookup-functions.ts';
import { constant } from '../binder/expressions/coerce.ts';
import { and } from '../binder/expressions/predicates.ts';
import { checkXminUses } from '../binder/xmin-uses.ts';
import { SqlError } from '../errors/sql-error.ts';
import { conjunctsOf } from '../optimize/conditions.ts';
import { isRewriteOn } from '../optimize/rewrites.ts';
import { BOOL } from '../types/sql-type.ts';
import { withVirtualColumns } from './virtual-columns.ts';

export function inlineLookups(ctx: BindContext, rel: Rel): Rel {
  const applies = ctx.lookups.size > 0 && isRewriteOn('inline lookup functions') && canRepeat(rel);
  return applies ? inRel(ctx, rel) : rel;
}

const PER_ROW: readonly Rel['kind'][] = ['project', 'aggregate', 'sort', 'values'];

function inRel(ctx: BindContext, given: Rel): Rel {
  const rel = mapInputs(given, (input) => inRel(ctx, input));
  if (PER_ROW.includes(rel.kind)) return mapScalars(rel, (each) => inScalar(ctx, each));
  if (rel.kind !== 'filter') return rel;
  const conjuncts = conjunctsOf(rel.condition);
  const inlined = conjuncts.map((each) => (isOnOneInput(each, rel) ? inScalar(ctx, each) : each));
  return inlined.length === 0 ? rel : { ...rel, condition: and(inlined) };
}

/** Any other condition may be a join key or a search key, for which the planner has more choices with a call. */
function isOnOneInput(condition: Scalar, filter: FilterRel): boolean {
  const used = [...columnsIn(condition)];
  const hasAll = (rel: Rel): boolean => {
    if (rel.kind === 'join') return inputsOf(rel).some(hasAll);
    const own = outputIds(rel);
    return used.every((id) => own.has(id));
  };
  return hasAll(filter.input);
}

function inScalar(ctx: BindContext, scalar: Scalar): Scalar {
  return rewriteScalar(
    scalar,
    (part) => (part.kind === 'call' ? tryInlineCall(ctx, part) : undefined),
    (query) => inRel(ctx, query),
  );
}

function tryInlineCall(ctx: BindContext, scalar: CallScalar): Scalar | undefined {
  const lookup = ctx.lookups.get(scalar.fn);
  if (lookup === undefined || !scalar.args.every(isCopyable)) return undefined;
  const outer = columnsIn(scalar);
  if (outer.size === 0) return undefined;
  try {
    const body = bindLookup(lookup.ctx, lookup.call, scalar.args, (each) =>
      secured(ctx, each, outer),
    );
    return body && asCall(scalar, body);
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

function isCopyable(arg: Scalar): boolean {
  const isRow = arg.kind === 'call' && arg.fn.name === ROW;
  return canCopyArgument(arg) || (isRow && arg.args.every(({ kind }) => kind === 'column'));
}

function secured(ctx: BindContext, body: Scalar, outer: ReadonlySet<ColumnId>): Scalar | undefined {
  const row: Rel = { kind: 'values', columns: [ctx.newColumn('', body.type)], rows: [[body]] };
  if (!hasSubquery(body) || hasOptionalFilter(body, outer)) return undefined;
  const rel = inRel(ctx, withVirtualColumns(ctx, checkXminUses(withAccessControl(ctx, row))));
  const [value] = scalarsOf(rel);
  return value === undefined || mayBeObserved(value) || !canRepeat(rel) ? undefined : value;
}

/** Finds a test of arguments alone, as in `a IS NULL OR x = a`. Only a call gets a plan for each of its outcomes. */
function hasOptionalFilter(body: Scalar, outer: ReadonlySet<ColumnId>): boolean {
  const isOfArguments = (part: Scalar): boolean => {
    const used = [...columnsIn(part)];
    return used.length > 0 && used.every((id) => outer.has(id));
  };
  const isChoice = (part: Scalar): boolean =>
    ['or', 'case', 'coalesce'].includes(part.kind) && operandsOf(part).some(isOfArguments);
  return someScalar(
    body,
    (part) =>
      part.kind === 'subquery' && someInRel(part.query, (each) => someScalar(each, isChoice)),
  );
}

/** Adds what a call does before it runs the body: it evaluates all arguments, and a STRICT one tests them for NULL. */
function asCall({ fn, args, type }: CallScalar, body: Scalar): Scalar {
  const branches = args.map((operand) => ({
    when: { kind: 'is null', type: BOOL, operand, negated: false } as const,
    then: constant(type, null),
  }));
  const value: Scalar = fn.isStrict
    ? { kind: 'case', type, operand: undefined, branches, otherwise: body }
    : { ...body, type };
  const fallible = args.filter(mayFail);
  // The wrapper also prevents a semi-join, which would evaluate the body for rows that no call asks for.
  const mayJoin =
    value.kind === 'subquery' && value.mode === 'exists' && !mayFailOnRows(value.query);
  if (fallible.length === 0 && (mayJoin || type.name !== 'bool')) return value;
  return callOf('function result', type, [...fallible, value], (all) => all.at(-1) ?? null, false);
}
