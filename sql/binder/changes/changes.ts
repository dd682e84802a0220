/** Binds UPDATE and DELETE, and the parts that they share with INSERT (insert.ts): SET and view checks. */
import { must } from '../../../base/assert.ts';
import type { Assignment, DeleteChange, PolicyCheck, UpdateChange } from '../../algebra/change.ts';
import type { LockRel, Rel } from '../../algebra/rel.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isPlainIndex } from '../../catalog/descriptors.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Delete, SetItem, TargetColumn, Update } from '../../parser/ast/ast-change.ts';
import { withPartWritten } from './written-parts.ts';
import { withDomainChecks } from '../expressions/domain-values.ts';
import { implicit } from '../access/column-reads.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import type { ChangeTarget } from './change-targets.ts';
import { bindChangeTarget } from './change-targets.ts';
import type { Placed } from '../expressions/coerce.ts';
import { isCurrentRow } from './current-rows.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import type { BoundFrom } from '../queries/from.ts';
import { bindFrom } from '../queries/from.ts';
import { expandedFields } from '../expressions/rows.ts';
import { Scope } from '../scope.ts';
import { bindWith, withQueries } from '../queries/with-queries.ts';
import { bindRowSubquery } from '../expressions/predicates.ts';
import { bindWriteTarget, placedValue, targetValue } from './write-targets.ts';
import { generatedDetail, generatedFrom } from '../../catalog/tables/generated.ts';
import { bindDefault } from './defaults.ts';
import { isTableOfView } from '../../catalog/tables/triggered-views.ts';
import { withSyntheticKeys } from './instead-targets.ts';
import type { ViewCheck } from '../../algebra/change.ts';
import { hasSubquery, seesOwnWrites } from '../../algebra/walk.ts';
import { returningWritten } from '../revision-column.ts';
import { bindReturning, type BoundReturning } from './returning.ts';

export interface Bound<T> {
  readonly change: T;
  readonly returning: BoundReturning | undefined;
}

/** Binds an UPDATE. `around` is the scope of the enclosing WITH clause, if the statement is a CTE. */
export function bindUpdate(
  ctx: BindContext,
  statement: Update,
  around = new Scope(),
): Bound<UpdateChange> {
  const target = bindChanged(ctx, statement);
  const outer = bindWith(ctx, statement.with, around);
  const from = bindFrom(ctx, statement.from, outer, statement, target);
  const scope = scopeOf(from, outer);
  const binder = new ExpressionBinder(ctx, scope.in('UPDATE'));
  // Bind in PostgreSQL's order, so that a statement with several errors reports the same one.
  const source = lockMatchingRows(ctx, { from, scope, target }, statement);
  const returning = bindReturning(ctx, scope, target, statement);
  const set = bindSet(ctx, binder, target, statement.set);
  const { table, tree } = target.scan;
  // Use the stronger lock for a table with children: they have their own keys, and a row may move to another partition.
  const strength = tree !== undefined || changesKey(table, set) ? 'update' : 'no key update';
  const targets = source.targets.map((each) => ({ ...each, strength }) as const);
  const change: UpdateChange = {
    kind: 'update',
    scan: target.scan,
    set,
    viewChecks: writersChecks(target),
    policyChecks: planChecks(target),
    source: withQueries(statement.with, outer, lockedRows(target, { ...source, targets })),
    returning: returningWritten(returning?.items, target.scan),
    outcome: returning?.outcome,
  };
  return { change, returning };
}

function bindChanged(
  ctx: BindContext,
  { kind, table, whereCurrentOf }: Update | Delete,
): ChangeTarget {
  const target = bindChangeTarget(ctx, table.name, kind, {
    alias: table.alias?.name,
    only: table.only,
  });
  if (!target.isView || whereCurrentOf === undefined) return target;
  throw notSupported('WHERE CURRENT OF on a view is not implemented');
}

/** Binds a DELETE. `around` is the scope of the enclosing WITH clause, if the statement is a CTE. */
export function bindDelete(
  ctx: BindContext,
  statement: Delete,
  around = new Scope(),
): Bound<DeleteChange> {
  const target = bindChanged(ctx, statement);
  const outer = bindWith(ctx, statement.with, around);
  const from = bindFrom(ctx, statement.using, outer, statement, target);
  const scope = scopeOf(from, outer);
  const source = lockMatchingRows(ctx, { from, scope, target }, statement);
  const returning = bindReturning(ctx, scope, target, statement);
  const change: DeleteChange = {
    kind: 'delete',
    scan: target.scan,
    source: withQueries(statement.with, outer, lockedRows(target, source)),
    returning: returning?.items,
  };
  return { change, returning };
}

function lockedRows({ scan }: ChangeTarget, lock: LockRel): Rel {
  return isTableOfView(scan.table) ? withSyntheticKeys(lock.input, scan.keyColumn) : lock;
}

export function scopeOf(from: BoundFrom, outer: Scope): Scope {
  const { tables, columns } = from;
  return new Scope({ parent: outer, tables, columns });
}

/** Returns the view check options that the table writer cannot evaluate. They are enforced like policy checks. */
export function planChecks(target: ChangeTarget): readonly PolicyCheck[] {
  return canWriterCheck(target) ? [] : checksOfViews(target.checks, 'new row');
}

export function checksOfViews(
  checks: readonly ViewCheck[],
  subject: PolicyCheck['subject'],
): readonly PolicyCheck[] {
  return checks.map(({ view, condition }) => {
    return { table: view, policy: undefined, subject, condition, isOfView: true };
  });
}

/** Returns the view check options that the table writer evaluates together with the table's constraints. */
export function writersChecks(target: ChangeTarget): readonly ViewCheck[] {
  return canWriterCheck(target) ? target.checks : [];
}

/**
 * Returns true if the table writer can evaluate the check options. It cannot wait for a subquery, it checks a row
 * before a volatile function could see it, and an INSTEAD OF trigger uses no writer.
 */
function canWriterCheck({ checks, scan }: ChangeTarget): boolean {
  return (
    !isTableOfView(scan.table) &&
    !checks.some(({ condition }) => hasSubquery(condition) || seesOwnWrites(condition))
  );
}

/** Returns true if `set` assigns a column of a primary or unique key, which a foreign key could reference. */
function changesKey(
  { primary, indexes, columns }: TableDescriptor,
  set: readonly Assignment[],
): boolean {
  const ids = new Set(set.map(({ ordinal }) => must(columns[ordinal]).id));
  const keys = [primary, ...indexes.filter((index) => index.isUnique && isPlainIndex(index))];
  return keys.some((index) => index.columns.some(({ columnId }) => ids.has(columnId)));
}

/** Builds the relation that selects and locks the rows to change. */
function lockMatchingRows(
  ctx: BindContext,
  parts: { readonly from: BoundFrom; readonly scope: Scope; readonly target: ChangeTarget },
  { where, whereCurrentOf: cursor }: Update | Delete,
): LockRel {
  const { from, scope, target } = parts;
  const { table, tree, keyColumn } = target.scan;
  let input = from.rel;
  if (where !== undefined) {
    const condition = new ExpressionBinder(ctx, scope.in('WHERE')).condition(where, 'WHERE');
    input = { kind: 'filter', input, condition };
  }
  if (cursor !== undefined) {
    input = { kind: 'filter', input, condition: isCurrentRow(target.scan, cursor) };
  }
  const lock = { strength: 'update', wait: 'block', isSkipping: false, isImplicit: true } as const;
  return { kind: 'lock', input, targets: [{ table, tree, keyColumn, ...lock }] };
}

/** Binds the SET list of an UPDATE, of ON CONFLICT DO UPDATE or of MERGE. */
export function bindSet(
  ctx: BindContext,
  binder: ExpressionBinder,
  changed: ChangeTarget,
  items: readonly SetItem[],
): Assignment[] {
  const { columns } = changed.scan;
  const assignments = new Map<number, Assignment & { readonly isPart: boolean }>();
  // Bind all values before coercing any, so that conflicting types for one parameter are reported as an error.
  const placed = items.flatMap((item) => valuesOf(binder, item));
  for (const { written, value } of placed) {
    const target = bindWriteTarget(ctx, changed, written);
    const { ordinal, column, name, isPart } = target;
    const before = assignments.get(ordinal);
    if (before !== undefined && !(isPart && before.isPart)) {
      const message = `multiple assignments to same column "${name}"`;
      throw new SqlError(SQLSTATE.SYNTAX_ERROR, message);
    }
    if (column.generatedSql !== undefined && value !== undefined) {
      const message = `column "${name}" can only be updated to DEFAULT`;
      throw new SqlError(SQLSTATE.GENERATED_ALWAYS, message, generatedDetail(column));
    }
    if (column.identity === 'always' && value !== undefined) {
      const message = `column "${name}" can only be updated to DEFAULT`;
      throw new SqlError(SQLSTATE.GENERATED_ALWAYS, message, {
        detail: `Column "${name}" is an identity column defined as GENERATED ALWAYS.`,
      });
    }
    const given = targetValue(ctx, target, value);
    const whole = before?.expr ?? implicit(columnScalar(must(columns[ordinal])));
    const expr = isPart ? withPartWritten(binder, whole, written, given) : given;
    assignments.set(ordinal, { ordinal, expr, isPart });
  }
  const set = [...assignments.values()].map(({ ordinal, expr, isPart }): Assignment => {
    if (!isPart) return { ordinal, expr };
    return {
      ordinal,
      expr: withDomainChecks(ctx, expr, must(columns[ordinal]).type),
      origin: 'part',
    };
  });
  return [...set, ...generatedAssignments(ctx, changed.scan.table, set)];
}

/**
 * Returns assignments for the generated columns that depend on assigned columns. Their new values may also change keys
 * and index entries.
 */
function generatedAssignments(
  ctx: BindContext,
  { columns }: TableDescriptor,
  set: readonly Assignment[],
): Assignment[] {
  const generated = new Set(
    set.flatMap(({ ordinal }) => generatedFrom(columns, must(columns[ordinal]))),
  );
  return [...generated].map((column) => ({
    ordinal: columns.indexOf(column),
    expr: bindDefault(ctx, column),
    origin: 'generated',
  }));
}

function valuesOf(
  binder: ExpressionBinder,
  item: SetItem,
): { readonly written: TargetColumn; readonly value: Placed | undefined }[] {
  const { ctx } = binder;
  if (item.kind === 'set column') {
    return [{ written: item.column, value: placedValue(binder, item.value) }];
  }
  const { columns, value } = item;
  if (value.kind === 'scalar subquery') {
    const values = bindRowSubquery(binder, value, columns.length);
    return columns.map((written, i) => ({ written, value: values[i] }));
  }
  if (value.kind !== 'row') {
    const message =
      'source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression';
    throw ctx.refused(message, value.position);
  }
  const fields = value.fields.flatMap(
    (field) => expandedFields(binder, field) ?? placedValue(binder, field),
  );
  if (fields.length !== columns.length) {
    const message = 'number of columns does not match number of values';
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, value.position);
  }
  return columns.map((written, i) => ({
    written,
    value: fields[i],
  }));
}
