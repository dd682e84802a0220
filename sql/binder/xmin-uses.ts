/**
 * Refuses the uses of `xmin` that would give wrong results. Its values are in no order, so `xmin::text::bigint >= $1`
 * would silently miss changed rows. The check follows the value through casts, subqueries, views and WITH queries.
 *
 * `xmin` is no transaction id either. Where it is tested for equality with the transaction's own id, the `xmin` of the
 * transaction's own rows replaces that id. The rows of system catalogs have no such value, so that test is refused there.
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
import { BOOL, INT4, XID, XID8 } from '../types/sql-type.ts';
import { categoryOf } from '../types/type-registry.ts';
import { FIRST_XMIN } from '../rowcodec/row-stamp.ts';
import { isCatalogXmin } from './catalog-xmin.ts';
import { rewriteWithSubqueries } from './revision-column.ts';

const ORDERINGS = /^[<>]=?$/;
const ID_FUNCTIONS = /^(pg_xact_status|txid_status|(pg|txid)_visible_in_snapshot)$/;
const OWN_ID_FUNCTIONS = /^(pg_current_xact_id|txid_current)(_if_assigned)?$/;

const CATALOG_AGE = 'age in the catalog';

type Carries = (scalar: Scalar) => boolean;

export function checkXminUses(given: Rel): Rel {
  const statement = withCatalogAges(given);
  if (!someInRel(statement, (scalar) => someScalar(scalar, isXmin))) return statement;
  const carries = trace(relsIn(statement), isXmin);
  const isOfCatalog = trace(relsIn(statement), isCatalogXmin);
  const withOwn = (compared: readonly Scalar[], scalar: Scalar): Scalar =>
    withOwnXmin(scalar, compared.some(isOfCatalog));
  const inScalar = (scalar: Scalar): Scalar =>
    rewriteScalar(
      scalar,
      (part) => {
        if (part.kind === 'binary')
          return checkedBinary(
            { ...part, left: inScalar(part.left), right: inScalar(part.right) },
            carries,
            (other) => withOwn(operandsOf(part), other),
          );
        if (orderedOperands(part).some(carries)) refuse();
        if (!equatedOperands(part).some(carries)) return undefined;
        const checked = rewriteScalar(part, (each) => (each === part ? undefined : inScalar(each)));
        return withOwn(operandsOf(part), checked);
      },
      inRel,
    );
  const inRel = (rel: Rel): Rel => {
    if (orderedBy(rel).some(carries)) refuse();
    return mapScalars(mapInputs(rel, inRel), inScalar);
  };
  return inRel(statement);
}

/**
 * Lets a schema browser ask for the catalog rows that have changed since an earlier visit, with a condition such as
 * `age(xmin) <= age($1)`. The time of a row's last change is unknown, so every row counts as new: its age is 0, and any
 * other id in the statement has the age 1. The condition then returns too many rows, but never too few.
 *
 * The browser takes its `$1` from the oldest id in `pg_locks`. These ids have no order either, and also count as new.
 */
function withCatalogAges(statement: Rel): Rel {
  const someAge = (test: Carries): boolean =>
    someInRel(statement, (scalar) =>
      someScalar(scalar, (part) => isAge(part) && operandsOf(part).some(test)),
    );
  if (!someAge(() => true)) return statement;
  const rels = relsIn(statement);
  const isOfCatalog = trace(rels, isCatalogXmin);
  const isOfTable = trace(rels, (scalar) => isXmin(scalar) && !isCatalogXmin(scalar));
  const locks = rels
    .flatMap((rel) => (rel.kind === 'function' ? rel.calls : []))
    .filter(({ fn }) => fn.name === 'pg_lock_status' && fn.routine === undefined)
    .map(({ column }) => column.id);
  const isOfLock = trace(rels, (scalar) =>
    operandsOf(scalar).some((row) => row.kind === 'column' && locks.includes(row.id)),
  );
  const asksForChanges = someAge(isOfCatalog);
  const replace = (part: Scalar): Scalar | undefined => {
    const id = isAge(part) ? operandsOf(part)[0] : undefined;
    if (id === undefined || isOfTable(id)) return undefined;
    const isNew = isOfCatalog(id) || isOfLock(id);
    if (!isNew && !asksForChanges) return undefined;
    const operand = rewriteWithSubqueries(id, replace);
    // As in `age` itself, the id 0 of `relfrozenxid` never grows old.
    return sessionCall(CATALOG_AGE, INT4, operand, ([xid]) => (isNew || xid === '0' ? 0 : 1));
  };
  const inRel = (rel: Rel): Rel =>
    mapScalars(mapInputs(rel, inRel), (scalar) => rewriteWithSubqueries(scalar, replace));
  return inRel(statement);
}

function isAge(scalar: Scalar): boolean {
  return isBuiltIn(scalar, 'age') && operandsOf(scalar)[0]?.type.oid === XID.oid;
}

function isBuiltIn(scalar: Scalar, name: string): boolean {
  return scalar.kind === 'call' && scalar.fn.name === name && scalar.fn.routine === undefined;
}

/** Returns a test for the expressions whose value comes from a call that `isSource` accepts. */
function trace(rels: readonly Rel[], isSource: Carries): Carries {
  const ids = new Set<ColumnId>();
  const carries: Carries = (scalar) => {
    if (isBuiltIn(scalar, CATALOG_AGE)) return false;
    if (scalar.kind === 'column') return ids.has(scalar.id);
    if (scalar.kind === 'subquery') return scalar.column !== undefined && carries(scalar.column);
    if (scalar.kind === 'call' && categoryOf(scalar.type) !== 'N') return isSource(scalar);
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

function checkedBinary(
  scalar: BinaryScalar,
  carries: Carries,
  withOwn: (other: Scalar) => Scalar,
): Scalar {
  const { left, right, operator, type } = scalar;
  if (!carries(left) && !carries(right)) return scalar;
  if (categoryOf(type) === 'N') refuse();
  if (type.oid !== BOOL.oid) return scalar;
  const other = ORDERINGS.test(operator.symbol) ? belowAllValues : withOwn;
  return carries(left) ? { ...scalar, right: other(right) } : { ...scalar, left: other(left) };
}

/** Allows `xmin::text::bigint > 0`. The bound is checked at run time, because literals become parameters. */
function belowAllValues(bound: Scalar): Scalar {
  return sessionCall('bound of xmin', bound.type, bound, ([value]) => {
    const isNumber = typeof value === 'number' || typeof value === 'bigint';
    return isNumber && value < FIRST_XMIN ? value : refuse();
  });
}

function withOwnXmin(scalar: Scalar, isOfCatalog: boolean): Scalar {
  const replace = (part: Scalar): Scalar | undefined => {
    if (
      part.kind !== 'call' ||
      part.fn.routine !== undefined ||
      !OWN_ID_FUNCTIONS.test(part.fn.name)
    )
      return undefined;
    if (isOfCatalog)
      throw notSupported('the "xmin" of a system catalog cannot be compared with a transaction id');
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
