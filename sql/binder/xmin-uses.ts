/**
 * Refuses the uses of `xmin` that would give wrong results. Its values are in no order, so `xmin::text::bigint >= $1`
 * would silently miss changed rows. The check follows the value through casts, subqueries, views and WITH queries.
 *
 * `xmin` is no transaction id either. Where it is tested for equality with the transaction's own id, the `xmin` of the
 * transaction's own rows replaces that id.
 */
import {
  outputColumns,
  type Rel,
  type RelColumn,
  type ProjectItem,
  type SortKeyRel,
} from '../algebra/rel.ts';
import { isXmin } from '../algebra/row-version.ts';
import type { BinaryScalar, ColumnId, Scalar } from '../algebra/scalar.ts';
import { sessionCall } from '../algebra/session-call.ts';
import {
  mapInputs,
  mapScalars,
  operandsOf,
  relsIn,
  rewriteScalar,
  someInRel,
  someScalar,
  inputsOf,
} from '../algebra/walk.ts';
import { notSupported } from '../errors/sql-error.ts';
import { xid8Of } from '../types/modules/xid8.ts';
import { BOOL, XID8 } from '../types/sql-type.ts';
import { categoryOf } from '../types/type-registry.ts';
import { FIRST_XMIN } from '../rowcodec/row-stamp.ts';
import { rewriteWithSubqueries } from './revision-column.ts';

const ORDERINGS = /^[<>]=?$/;
const ID_FUNCTIONS = /^(pg_xact_status|txid_status|(pg|txid)_visible_in_snapshot)$/;
const OWN_ID_FUNCTIONS = /^(pg_current_xact_id|txid_current)(_if_assigned)?$/;

type Carries = (scalar: Scalar) => boolean;

export function checkXminUses(statement: Rel): Rel {
  if (!someInRel(statement, (scalar) => someScalar(scalar, isXmin))) return statement;
  const carries = traceXmin(relsIn(statement));
  const inScalar = (scalar: Scalar): Scalar =>
    rewriteScalar(
      scalar,
      (part) => {
        if (part.kind === 'binary')
          return checkedBinary(
            { ...part, left: inScalar(part.left), right: inScalar(part.right) },
            carries,
          );
        if (orderedOperands(part).some(carries)) refuse();
        if (!equatedOperands(part).some(carries)) return undefined;
        const checked = rewriteScalar(part, (each) => (each === part ? undefined : inScalar(each)));
        return withOwnXmin(checked);
      },
      inRel,
    );
  const inRel = (rel: Rel): Rel => {
    if (orderedBy(rel).some(carries)) refuse();
    return mapScalars(mapInputs(rel, inRel), inScalar);
  };
  return inRel(statement);
}

/** Returns a test for the expressions whose value is an `xmin`. */
function traceXmin(rels: readonly Rel[]): Carries {
  const ids = new Set<ColumnId>();
  const carries: Carries = (scalar) => {
    if (scalar.kind === 'column') return ids.has(scalar.id);
    if (scalar.kind === 'subquery') return scalar.column !== undefined && carries(scalar.column);
    if (scalar.kind === 'call' && categoryOf(scalar.type) !== 'N') return isXmin(scalar);
    return (
      scalar.kind !== 'binary' && scalar.type.oid !== BOOL.oid && operandsOf(scalar).some(carries)
    );
  };
  const copy = (from: readonly RelColumn[] | undefined, to: readonly RelColumn[]): void => {
    for (const [i, { id }] of to.entries()) if (ids.has(from?.[i]?.id ?? NaN)) ids.add(id);
  };
  const shared = new Map(
    rels
      .flatMap((rel) => (rel.kind === 'with' ? rel.queries : []))
      .map(({ id, columns }) => [id, columns]),
  );
  for (let known = -1; known < ids.size;) {
    known = ids.size;
    for (const rel of rels.toReversed()) {
      if (rel.kind === 'shared') copy(shared.get(rel.id), rel.columns);
      if (rel.kind === 'set operation' || rel.kind === 'recursion')
        for (const input of inputsOf(rel)) copy(outputColumns(input), rel.columns);
      for (const { column, expr } of computedBy(rel)) if (carries(expr)) ids.add(column.id);
    }
  }
  return carries;
}

function computedBy(rel: Rel): readonly ProjectItem[] {
  if (rel.kind === 'change') return rel.change.returning ?? [];
  if (rel.kind === 'aggregate') return rel.groupBy;
  return rel.kind === 'project' ? rel.items : [];
}

function orderedBy(rel: Rel): readonly Scalar[] {
  const isExtreme = ({ name }: { readonly name: string }): boolean =>
    name === 'min' || name === 'max';
  const exprOf = ({ expr }: SortKeyRel): Scalar => expr;
  if (rel.kind === 'aggregate')
    return rel.calls.flatMap(({ aggregate, args, orderBy }) =>
      isExtreme(aggregate) ? args : orderBy.map(exprOf),
    );
  if (rel.kind === 'window')
    return [
      ...rel.orderBy.map(exprOf),
      ...rel.calls.flatMap(({ fn, args }) => (isExtreme(fn) ? args : [])),
    ];
  return rel.kind === 'sort' ? rel.keys.map(exprOf) : [];
}

function equatedOperands(scalar: Scalar): readonly Scalar[] {
  const { kind } = scalar;
  return kind === 'is distinct' || kind === 'in' || kind === 'quantified' ? operandsOf(scalar) : [];
}

function orderedOperands(scalar: Scalar): readonly Scalar[] {
  if (scalar.kind === 'greatest' || scalar.kind === 'least') return scalar.operands;
  if (scalar.kind === 'subquery') return scalar.comparisons.flatMap(orderedOperands);
  if (scalar.kind === 'call') return ID_FUNCTIONS.test(scalar.fn.name) ? scalar.args : [];
  const isComparison = scalar.kind === 'binary' || scalar.kind === 'quantified';
  return isComparison && ORDERINGS.test(scalar.operator.symbol) ? operandsOf(scalar) : [];
}

function checkedBinary(scalar: BinaryScalar, carries: Carries): Scalar {
  const { left, right, operator, type } = scalar;
  if (!carries(left) && !carries(right)) return scalar;
  if (categoryOf(type) === 'N') refuse();
  if (type.oid !== BOOL.oid) return scalar;
  const other = ORDERINGS.test(operator.symbol) ? belowAllValues : withOwnXmin;
  return carries(left) ? { ...scalar, right: other(right) } : { ...scalar, left: other(left) };
}

/** Allows `xmin::text::bigint > 0`. The bound is checked at run time, because literals become parameters. */
function belowAllValues(bound: Scalar): Scalar {
  return sessionCall('bound of xmin', bound.type, bound, ([value]) => {
    const isNumber = typeof value === 'number' || typeof value === 'bigint';
    return isNumber && value < FIRST_XMIN ? value : refuse();
  });
}

function withOwnXmin(scalar: Scalar): Scalar {
  const replace = (part: Scalar): Scalar | undefined => {
    if (
      part.kind !== 'call' ||
      part.fn.routine !== undefined ||
      !OWN_ID_FUNCTIONS.test(part.fn.name)
    )
      return undefined;
    return sessionCall(`own xmin for ${part.fn.name}`, part.type, [], (_args, { versions }) => {
      const xmin = BigInt(versions.ownXmin([]));
      return part.type.oid === XID8.oid ? xid8Of(xmin) : xmin;
    });
  };
  return rewriteWithSubqueries(scalar, replace);
}

function refuse(): never {
  throw notSupported(
    'system column "xmin" can only be compared for equality',
    'To find changed rows, use the column row_revision or logical replication.',
  );
}
