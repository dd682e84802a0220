/**
 * Replaces the references to virtual generated columns with their expressions. This runs after access control, so a
 * reader needs no privilege on the columns that an expression uses. It runs before the optimizer, which can then match
 * expression indexes, and keeps an expression that may fail away from the rows that row security hides.
 */
import { must } from '../../base/assert.ts';
import type { Change } from '../algebra/change.ts';
import type { JoinRel, ProjectItem, ProjectRel, Rel, RelColumn, ScanRel } from '../algebra/rel.ts';
import { outputColumns, outputIds } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { mapInputs, mapScalars, rewriteScalar } from '../algebra/walk.ts';
import type { BindContext } from '../binder/bind-context.ts';
import { columnScalar } from '../binder/bind-context.ts';
import { constant } from '../binder/expressions/coerce.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { hasVirtualColumns } from '../catalog/tables/generated.ts';
import { virtualValues } from '../compile/row-expressions.ts';
import { BOOL } from '../types/sql-type.ts';

export function withVirtualColumns(ctx: BindContext, rel: Rel): Rel {
  const hasAny = ctx.accesses.some(
    ({ scan }) => scan !== undefined && hasVirtualColumns(scan.table),
  );
  return hasAny ? new Expansion(ctx).expand(rel) : rel;
}

/** A virtual column that no projection or aggregation has computed yet. */
interface Pending {
  readonly value: Scalar;
  /** Absent for the rows that a change supplies to its own expressions. */
  readonly scan?: ScanRel;
}

/** Visits the inputs of a relation before its expressions, so `#pending` always describes the columns in scope. */
class Expansion {
  readonly #ctx: BindContext;
  readonly #pending = new Map<ColumnId, Pending>();

  constructor(ctx: BindContext) {
    this.#ctx = ctx;
  }

  readonly expand = (given: Rel): Rel => {
    const rel = mapInputs(given, this.expand);
    if (rel.kind === 'scan') return this.#scan(rel);
    if (rel.kind === 'project') return this.#project(rel);
    const expanded = mapScalars(
      rel.kind === 'change' ? { ...rel, change: this.#change(rel.change) } : rel,
      this.#scalar,
    );
    if (rel.kind === 'join') this.#afterJoin(rel);
    if (rel.kind === 'aggregate' || rel.kind === 'change')
      for (const { id } of outputColumns(rel)) this.#pending.delete(id);
    return expanded;
  };

  readonly #scalar = (scalar: Scalar): Scalar =>
    rewriteScalar(
      scalar,
      (part) => (part.kind === 'column' ? this.#pending.get(part.id)?.value : undefined),
      this.expand,
    );

  #scan(scan: ScanRel): Rel {
    const values = valuesOver(scan.table, scan.columns);
    for (const [id, value] of values) this.#pending.set(id, { value, scan });
    const isTarget = this.#ctx.accesses.some(
      (access) => access.isTarget && access.scan?.keyColumn === scan.keyColumn,
    );
    // A select list may define the column's id, so the stored NULL needs another. No select list reads a change's target.
    const columns = scan.columns.map((column) =>
      values.has(column.id) && !isTarget ? { ...column, id: this.#ctx.newId() } : column,
    );
    return mapScalars({ ...scan, columns }, this.#scalar);
  }

  /** A projection that passes on a whole scan, such as the one that adds `tableoid`, leaves its columns pending. */
  #project(rel: ProjectRel): Rel {
    const [input, output] = [outputIds(rel.input), outputIds(rel)];
    const staysPending = ({ column }: ProjectItem): boolean => {
      const scan = this.#pending.get(column.id)?.scan;
      return (
        scan !== undefined && [scan.keyColumn, ...scan.columns].every(({ id }) => output.has(id))
      );
    };
    const items = rel.items.flatMap((item) => {
      if (staysPending(item)) return input.has(item.column.id) ? item : [];
      return { ...item, expr: this.#scalar(item.expr) };
    });
    for (const item of items) if (!staysPending(item)) this.#pending.delete(item.column.id);
    return { ...rel, items };
  }

  /** An expression such as `coalesce(a, 0)` must be NULL where an outer join has found no row. */
  #afterJoin({ joinKind, left, right }: JoinRel): void {
    const sides =
      joinKind === 'full'
        ? [left, right]
        : joinKind === 'left'
          ? [right]
          : joinKind === 'right'
            ? [left]
            : [];
    for (const nullable of sides.map(outputIds)) {
      for (const [id, { value, scan }] of this.#pending) {
        if (scan !== undefined && nullable.has(scan.keyColumn.id))
          this.#pending.set(id, { scan, value: ifPresent(scan.keyColumn, value) });
      }
    }
  }

  #change(change: Change): Change {
    const { table, columns, keyColumn } = change.kind === 'insert' ? change : change.scan;
    const excluded = change.kind === 'insert' ? change.onConflict?.update?.excluded : undefined;
    for (const row of excluded === undefined ? [columns] : [columns, excluded]) {
      for (const [id, value] of valuesOver(table, row)) this.#pending.set(id, { value });
    }
    const old = new Map(change.outcome?.old.map(({ column, of }) => [of.id, column]));
    const oldOf = ({ id }: RelColumn): RelColumn => must(old.get(id));
    for (const [id, value] of old.size === 0 ? [] : valuesOver(table, columns.map(oldOf)))
      this.#pending.set(id, { value: ifPresent(oldOf(keyColumn), value) });
    if (!('viewChecks' in change)) return change;
    const viewChecks = change.viewChecks.map(({ view, condition }) => ({
      view,
      condition: this.#scalar(condition),
    }));
    return { ...change, viewChecks };
  }
}

function valuesOver(
  table: TableDescriptor,
  columns: readonly RelColumn[],
): ReadonlyMap<ColumnId, Scalar> {
  const ids = columns.map(({ id }) => id);
  return virtualValues(table, ids);
}

function ifPresent(key: RelColumn, then: Scalar): Scalar {
  const { type } = then;
  const when: Scalar = { kind: 'is null', type: BOOL, operand: columnScalar(key), negated: true };
  return {
    kind: 'case',
    type,
    operand: undefined,
    branches: [{ when, then }],
    otherwise: constant(type, null),
  };
}
