/**
 * The columns that a statement scans and assigns. A transaction uses them to find out whether it could notice that one
 * of its own sequence numbers or clock readings is out of order (TXN-27).
 */
import { stepsOfChange } from '../algebra/change-parts.ts';
import type { Rel, ScanRel } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { relsIn } from '../algebra/walk.ts';
import type { ColumnDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { storageIdOf } from '../catalog/descriptors.ts';
import type { Member } from '../catalog/partitions/inheritance-tree.ts';
import { tablesOf } from '../catalog/partitions/inheritance-tree.ts';
import { ColumnLineage, type Origin, type Usage } from './column-lineage.ts';

/** Equal uses have the same `key`. */
export type ColumnUse = ColumnReads | ColumnWrites;

export interface ColumnReads {
  readonly key: string;
  readonly how: 'read';
  /** The storage ids of the table, and of its partitions or children if the statement includes them. */
  readonly tableIds: ReadonlySet<number>;
  /** By name, because the tables of an inheritance tree number their columns differently. */
  readonly columns: ReadonlyMap<string, Usage>;
}

export interface ColumnWrites {
  readonly key: string;
  readonly how: 'insert' | 'update';
  readonly table: TableDescriptor;
  /** All tables in which the rows can lie. */
  readonly tables: readonly TableDescriptor[];
  readonly columns: readonly WrittenColumn[];
}

export interface WrittenColumn {
  readonly column: ColumnDescriptor;
  readonly origins: ReadonlySet<Origin>;
}

type Target = { readonly table: TableDescriptor; readonly tree?: Member | undefined };

const NO_ORIGINS: ReadonlySet<Origin> = new Set();
const BY_TRIGGER: ReadonlySet<Origin> = new Set(['trigger']);

/**
 * `rel` is the optimized statement, and `outputs` are the columns that it returns. The reads of a statement on a single
 * row (`isByKey`) do not count, because it scans nothing.
 */
export function columnUsesOf(
  rel: Rel,
  outputs: readonly ColumnId[],
  isByKey: boolean,
): ColumnUse[] {
  if (isByKey && outputs.length > 0) return [];
  const parts = relsIn(rel);
  const lineage = new ColumnLineage(parts, outputs);
  return parts.flatMap((part): ColumnUse[] => {
    if (part.kind === 'scan')
      return part.asOf === undefined && !isByKey ? readsOf(part, lineage) : [];
    if (part.kind !== 'change') return [];
    const { change } = part;
    const target = change.kind === 'insert' ? change : change.scan;
    return stepsOfChange(change).flatMap((step) => {
      if (step.kind === 'insert')
        return writesOf('insert', target, (i) => lineage.originsOf(step.values[i]));
      if (step.kind !== 'update') return [];
      const set = new Map(step.set.map(({ ordinal, expr }) => [ordinal, expr]));
      const others = tablesOf(target).some(hasBeforeUpdateTrigger) ? BY_TRIGGER : undefined;
      return writesOf('update', target, (i) => {
        const expr = set.get(i);
        if (expr === undefined) return others;
        const origins = lineage.originsOf(expr);
        return origins.size === 0 && isIncrement(expr, target.columns[i]?.id) ? others : origins;
      });
    });
  });
}

function hasBeforeUpdateTrigger({ triggers = [] }: TableDescriptor): boolean {
  return triggers.some(({ timing, events }) => timing === 'before' && events.includes('update'));
}

/** An assignment such as `stock = stock - $1` copies no drawn value, although its result may equal one. */
function isIncrement(expr: Scalar, column: ColumnId | undefined): boolean {
  const sum = withoutCasts(expr);
  if (sum.kind !== 'binary' || !['+', '-'].includes(sum.operator.symbol)) return false;
  const left = withoutCasts(sum.left);
  return left.kind === 'column' && left.id === column;
}

export function withoutCasts(expr: Scalar): Scalar {
  return expr.kind === 'cast' ? withoutCasts(expr.operand) : expr;
}

export function insertUsesOf(target: Target): ColumnUse[] {
  return [writesOf('insert', target, () => NO_ORIGINS)];
}

function readsOf(scan: ScanRel, lineage: ColumnLineage): ColumnReads[] {
  const columns = new Map<string, Usage>();
  scan.columns.forEach(({ id }, ordinal) => {
    const usage = lineage.usageOf(id);
    const column = scan.table.columns[ordinal];
    if (usage !== undefined && column?.isHidden === false) columns.set(column.name, usage);
  });
  if (columns.size === 0) return [];
  const tableIds = new Set(tablesOf(scan).map(storageIdOf));
  const key = `${scan.table.id} ${tableIds.size} ${[...columns].join()}`;
  return [{ key, how: 'read', tableIds, columns }];
}

/** `originsAt` returns undefined for a column that is not written. */
function writesOf(
  how: ColumnWrites['how'],
  target: Target,
  originsAt: (ordinal: number) => ReadonlySet<Origin> | undefined,
): ColumnWrites {
  const { table } = target;
  const columns = table.columns
    .flatMap((column, ordinal) => {
      const origins = column.isHidden ? undefined : originsAt(ordinal);
      return origins === undefined
        ? []
        : { column, origins: origins.size > 0 ? origins : NO_ORIGINS };
    })
    .map((each, _, all) => withGeneratedOrigins(each, all));
  const tables = tablesOf(target);
  const listed = columns.map(({ column, origins }) => [column.id, ...origins]);
  return {
    key: `${how} ${table.id} ${tables.length} ${listed.join()}`,
    how,
    table,
    tables,
    columns,
  };
}

/** A generated column derives from the columns that its expression names. */
function withGeneratedOrigins(
  written: WrittenColumn,
  all: readonly WrittenColumn[],
): WrittenColumn {
  const { generatedSql } = written.column;
  if (generatedSql === undefined || written.origins === BY_TRIGGER) return written;
  const wordsOf = (text: string): string => ` ${text} `.toLowerCase().replaceAll(/\W+/g, ' ');
  const words = wordsOf(generatedSql);
  const named = all.filter(
    ({ column, origins }) => origins !== BY_TRIGGER && words.includes(wordsOf(column.name)),
  );
  return { column: written.column, origins: new Set(named.flatMap(({ origins }) => [...origins])) };
}
