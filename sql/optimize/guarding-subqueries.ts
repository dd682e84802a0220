/**
 * Marks the subqueries whose filtering protects a condition from an error. In `v JOIN o ON o.id = v.ref::int`, a join
 * inside the view `v` may remove the rows whose `ref` is not a number. If `v` were merged, the join search could
 * evaluate the cast first. Other conditions and index lookups still enter a marked subquery.
 */
import { fallibleColumns, mayFail, mayFailOnRows } from '../algebra/partial-operations.ts';
import type { ProjectItem, ProjectRel, Rel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { BinaryScalar, ColumnId } from '../algebra/scalar.ts';
import { columnsIn, freeColumns, mapInputs, mayWait, relsIn, usesAny } from '../algebra/walk.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { COMPARISONS } from '../types/comparisons.ts';
import { conjunctsOf } from './conditions.ts';
import { isOneTime } from './push-filters.ts';
import { isRewriteOn } from './rewrites.ts';
import { branchItems } from './substitution.ts';

/** A condition or a lateral relation above the current relation, in terms of the current columns. */
interface Reader {
  readonly columns: ReadonlySet<ColumnId>;
  readonly fallible: ReadonlySet<ColumnId>;
  /** True if filter pushdown moves it into a view that supplies all its columns, merged or not. */
  readonly isPushed: boolean;
  /** Set for a comparison. Its operands keep their original columns. */
  readonly comparison?: BinaryScalar | undefined;
}

export function markGuardingSubqueries(root: Rel): Rel {
  return marked(root, []);
}

function marked(rel: Rel, above: readonly Reader[]): Rel {
  if (rel.kind === 'filter' && rel.input.kind === 'scan') return rel;
  if (rel.kind === 'project') return markedProjection(rel, above);
  if (rel.kind === 'aggregate' || rel.kind === 'set operation')
    return mapInputs(rel, (input) => {
      const items = rel.kind === 'aggregate' ? rel.groupBy : branchItems(rel, input);
      return marked(
        input,
        above.map((reader) => readerBelow(items, reader)),
      );
    });
  const readers = [...above.map((reader) => belowOuterJoin(rel, reader)), ...readersIn(rel)];
  return mapInputs(rel, (input) => marked(input, readers));
}

/** A condition on the nullable side of a join runs above that join, unless the join is reduced. */
function belowOuterJoin(rel: Rel, reader: Reader): Reader {
  if (rel.kind !== 'join' || rel.joinKind === 'inner' || !reader.isPushed) return reader;
  const nullable = outputIds(
    rel.joinKind === 'full' ? rel : rel.joinKind === 'right' ? rel.left : rel.right,
  );
  return { ...reader, isPushed: reader.columns.isDisjointFrom(nullable) };
}

function readersIn(rel: Rel): Reader[] {
  if (rel.kind !== 'filter' && rel.kind !== 'join') return [];
  const readers = conjunctsOf(rel.condition).map((each): Reader => ({
    columns: columnsIn(each),
    fallible: fallibleColumns(each),
    isPushed: !mayWait(each) && (rel.kind === 'filter' || rel.joinKind === 'inner'),
    comparison: each.kind === 'binary' && COMPARISONS.has(each.operator.symbol) ? each : undefined,
  }));
  if (rel.kind === 'filter') return readers;
  const columns = freeColumns(rel.right);
  if (columns.size === 0) return readers;
  const fallible = mayFailOnRows(rel.right) ? columns : new Set<ColumnId>();
  return [...readers, { columns, fallible, isPushed: false }];
}

function markedProjection(rel: ProjectRel, above: readonly Reader[]): Rel {
  const own = outputIds(rel);
  // A function or a lateral subquery protects all conditions, because it is defined to run before them.
  const protectsAll = rel.isFunctionResult === true || freeColumns(rel).size > 0;
  const guarded = new Set<ColumnId>();
  const readers: Reader[] = [];
  for (const reader of above) {
    const columns = [...reader.columns];
    if (!columns.some((id) => own.has(id))) continue;
    const below = readerBelow(rel.items, reader);
    readers.push(protectsAll ? { ...below, isPushed: false } : below);
    if (below.fallible.size === 0) continue;
    if (!protectsAll && reader.isPushed && columns.every((id) => own.has(id))) continue;
    const unprotected = protectsAll ? [] : searchKeyColumns(reader, above, own);
    for (const id of below.fallible) if (!unprotected.includes(id)) guarded.add(id);
  }
  const isGuarding =
    (guarded.size > 0 && removesRowsLate(rel)) ||
    (rel.isFunctionResult === true && mayFailUncalled(rel));
  return mapInputs(isGuarding ? { ...rel, guarded } : rel, (input) => marked(input, readers));
}

/**
 * Returns the columns of a search key such as `o.ref::int` in `v.id = o.ref::int`, where `own` are the columns of `v`.
 * The view does not protect the key, which is computed for every row of `o`, unless another condition pairs the rows
 * first. The other bound of a range does not count.
 */
function searchKeyColumns(
  reader: Reader,
  all: readonly Reader[],
  own: ReadonlySet<ColumnId>,
): ColumnId[] {
  const foreignIn = ({ columns }: Reader): ColumnId[] => [...columns].filter((id) => !own.has(id));
  const { comparison } = reader;
  if (comparison === undefined || !isRewriteOn('unguard search keys')) return [];
  const foreign = new Set(foreignIn(reader));
  const [key, second] = [comparison.left, comparison.right].filter((side) =>
    usesAny(side, foreign),
  );
  const used = key === undefined || second !== undefined ? [] : [...columnsIn(key)];
  const pairsRows = (other: Reader): boolean =>
    other !== reader &&
    ![0, other.columns.size].includes(foreignIn(other).length) &&
    !(isBound(reader) && isBound(other));
  return used.every((id) => foreign.has(id)) && !all.some(pairsRows) ? used : [];
}

function isBound({ comparison }: Reader): boolean {
  return comparison !== undefined && !['=', '<>'].includes(comparison.operator.symbol);
}

function readerBelow(items: readonly ProjectItem[], reader: Reader): Reader {
  const read = items.filter(({ column }) => reader.columns.has(column.id));
  if (read.length === 0) return reader;
  const [columns, fallible] = [new Set(reader.columns), new Set(reader.fallible)];
  for (const { column } of read) {
    columns.delete(column.id);
    fallible.delete(column.id);
  }
  for (const { column, expr } of read) {
    columnsIn(expr, columns);
    (reader.fallible.has(column.id) ? columnsIn : fallibleColumns)(expr, fallible);
  }
  return { ...reader, columns, fallible };
}

/** Returns false if the scans apply all filters, which they do before they evaluate any other condition. */
function removesRowsLate({ input, isFunctionResult }: ProjectRel): boolean {
  const rels = relsIn(input);
  const scans = rels.filter((rel) => rel.kind === 'scan');
  // The views of the system catalogs cast most columns to domains, and clients need them merged to find one object.
  const isCatalog = scans.length > 0 && scans.every(({ table }) => isSystemRelation(table));
  if (isCatalog && isFunctionResult !== true) return false;
  return rels.some((rel) => {
    if (rel.kind !== 'filter') return rel.kind === 'join';
    return rel.input.kind !== 'scan' || mayWait(rel.condition) || freeColumns(rel).size > 0;
  });
}

/** Once merged, a one-time filter or the scan of a lateral body may run even if the function is never called. */
function mayFailUncalled(body: Rel): boolean {
  const isLateral = freeColumns(body).size > 0;
  return relsIn(body)
    .flatMap((rel) =>
      rel.kind === 'filter' || rel.kind === 'join' ? conjunctsOf(rel.condition) : [],
    )
    .some((each) => (isLateral || isOneTime(each)) && mayFail(each));
}
