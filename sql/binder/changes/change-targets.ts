/**
 * Binds the target of an INSERT, UPDATE, DELETE or MERGE: a table or an updatable view. As in PostgreSQL, a
 * change to such a view is rewritten as a change to its base table. The view's columns become expressions over the
 * table, and rows that the view filters out cannot be changed.
 */
import type { ViewCheck } from '../../algebra/change.ts';
import type { Rel } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { columnsIn } from '../../algebra/walk.ts';
import type {
  RelationDescriptor,
  TableDescriptor,
  ViewDescriptor,
} from '../../catalog/descriptors.ts';
import { hasOption } from '../../catalog/tables/view-options.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TargetColumn } from '../../parser/ast/ast-change.ts';
import type { QualifiedName, Select } from '../../parser/ast/ast.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { constant, resolveUnknownAsText } from '../expressions/coerce.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import type { Target } from '../queries/from.ts';
import { nativeRoutine } from '../../extensions/all-extensions.ts';
import { bindTarget, namedColumns } from '../queries/from.ts';
import { outputName } from '../queries/output-name.ts';
import type { ScopeColumn } from '../scope.ts';
import { writtenAsName } from '../written-forms.ts';
import { Scope, valueOf } from '../scope.ts';
import type { ChangeKind } from './view-writes.ts';
import { queryToChange } from './view-writes.ts';
import { inView } from '../queries/views.ts';
import { isPartitioned, tablesOf } from '../../catalog/partitions/inheritance-tree.ts';
import { hiddenTargetColumns } from '../queries/inheritance.ts';
import { must } from '../../../base/assert.ts';
import type { ColumnDescriptor } from '../../catalog/descriptors.ts';
import { insteadTarget } from './instead-targets.ts';
import { routinesAmong } from '../../catalog/routines/called-routines.ts';
import { TRANSITION_TABLE_PREFIX } from '../variables.ts';
import { ctidColumns, rejectCtid } from '../ctid-column.ts';
import { rejectRevision, revisionColumns } from '../revision-column.ts';

/** The kind of statement or, for MERGE, the kinds of its actions. */
type TargetUse = ChangeKind | readonly ChangeKind[];

export interface ChangeTarget extends Target {
  /** Name of the table or view that the statement targets. */
  readonly name: string;
  readonly kind: TargetUse;
  readonly isView: boolean;
  /** The WHERE conditions of all views, innermost first. `rel` produces only the rows that meet them. */
  readonly conditions: readonly ViewCheck[];
  readonly checks: readonly ViewCheck[];
  /** The chain of relations from the statement's target down to the base table. */
  readonly levels: readonly Level[];
}

/** One view or table in the chain from the statement's target to its base table. */
interface Level {
  readonly relation: RelationDescriptor;
  readonly columns: readonly ScopeColumn[];
}

export function bindChangeTarget(
  ctx: BindContext,
  name: QualifiedName,
  kind: TargetUse,
  { alias, only = false }: { readonly alias: string | undefined; readonly only?: boolean },
): ChangeTarget {
  if (
    name.schema === undefined &&
    ctx.variables?.named([TRANSITION_TABLE_PREFIX + name.name]) !== undefined
  ) {
    throw notSupported(`relation "${name.name}" cannot be the target of a modifying statement`);
  }
  const relation = ctx.relation(name);
  const then = ctx.catalog.columnsAtDefinition?.(relation);
  // If the relation was renamed after this text was stored, its old name serves as the alias.
  const how = { kind, alias: alias ?? (relation.name === name.name ? undefined : name.name), only };
  const target =
    relation.kind === 'view' && !isSystemRelation(relation)
      ? viewTarget(ctx, relation, { ...how, isCascaded: false })
      : tableTarget(ctx, ctx.table(name), how);
  ctx.notes?.target(
    name,
    relation,
    target.columns.map(({ column }) => column),
  );
  if (then === undefined) return target;
  const columns = namedColumns(ctx, { name, alias: undefined }, relation, target.columns);
  const tables = target.tables.map((table) => ({ ...table, columns, wholeRow: target.columns }));
  return { ...target, columns, tables };
}

function tableTarget(
  ctx: BindContext,
  table: TableDescriptor,
  { kind, alias, only }: TargetOptions,
): ChangeTarget {
  // INSERT routes rows to partitions, but never to inheritance children.
  const target = bindTarget(ctx, table, alias, kind === 'insert' ? !isPartitioned(table) : only);
  const levels = [{ relation: table, columns: target.columns }];
  for (const { triggers, checks } of tablesOf(target.scan)) {
    if (triggers !== undefined) ctx.noteTriggers();
    const called = routinesAmong(checks.flatMap(({ types = [] }) => types));
    for (const each of called) if (!nativeRoutine(each)) ctx.noteRoutineCall(each.volatility);
  }
  const hidden = [
    ...hiddenTargetColumns(ctx, target),
    ...ctidColumns(ctx, target.scan),
    ...revisionColumns(target.scan),
  ];
  target.access.columns = [...target.columns, ...hidden];
  const tables = target.tables.map((each) => ({ ...each, hidden }));
  return {
    ...target,
    tables,
    kind,
    name: table.name,
    isView: false,
    conditions: [],
    checks: [],
    levels,
  };
}

interface TargetOptions {
  readonly kind: TargetUse;
  readonly alias: string | undefined;
  readonly only: boolean;
}

/** Binds a view as the target of a change. `isCascaded` is set if an enclosing view has WITH CASCADED CHECK OPTION. */
function viewTarget(
  ctx: BindContext,
  view: ViewDescriptor,
  how: TargetOptions & { readonly isCascaded: boolean },
): ChangeTarget {
  const { kind, alias } = how;
  const query = queryToChange(view, kind);
  if (query === undefined) {
    ctx.noteRoutineCall('volatile');
    const target = insteadTarget(ctx, view, alias);
    const levels = [{ relation: view, columns: target.columns }];
    return { ...target, kind, name: view.name, isView: true, conditions: [], checks: [], levels };
  }
  const access = ctx.noteAccess(view, true);
  const { select, from } = query;
  const own = inView(ctx, view, access);
  const isCascaded = how.isCascaded || view.checkOption === 'cascaded';
  const relation = own.relation(from.name);
  const shown = from.alias?.name ?? from.name.name;
  const inner = { kind, alias: shown, only: from.only, isCascaded };
  const base =
    relation.kind === 'view' && !isSystemRelation(relation)
      ? viewTarget(own, relation, inner)
      : tableTarget(own, own.table(from.name), inner);
  const given = namedColumns(own, from, relation, base.columns);
  const { hidden = [] } = must(base.tables[0]);
  const tables = [{ alias: inner.alias, schema: undefined, columns: given, hidden }];
  const scope = new Scope({ tables, columns: given });
  const conditions = [...base.conditions];
  const checks = [...base.checks];
  let { rel } = base;
  if (select.where !== undefined) {
    const binder = new ExpressionBinder(own, scope.in('WHERE'));
    const condition = own.asPartOfView(binder.condition(select.where, 'WHERE'));
    rel = { kind: 'filter', input: rel, condition };
    conditions.push({ view: view.name, condition });
    if (isCascaded || view.checkOption !== undefined) checks.push({ view: view.name, condition });
  }
  if (kind !== 'delete') {
    const checked = checks.map(({ condition }) => condition);
    rejectCtid(checked, base.scan, 'the check option of a view');
    rejectRevision(checked, base.scan, 'the check option of a view');
  }
  // In an inheritance tree `tableoid` comes from the stored key, which the check of a new row cannot read.
  if (
    kind !== 'insert' &&
    kind !== 'delete' &&
    checks.some(({ condition }) => columnsIn(condition).has(base.scan.keyColumn.id))
  ) {
    throw notSupported(
      `cannot update view "${view.name}" because its check option uses tableoid of a table with children`,
      'Update the table instead.',
    );
  }
  const columns = columnsOf(own, view, select, scope);
  access.columns = columns;
  const schema = alias === undefined ? view.schema : undefined;
  return {
    kind,
    name: view.name,
    isView: true,
    conditions,
    checks,
    columns,
    rel: hasOption(view, 'security_barrier') ? withSecurityBarrier(rel) : rel,
    scan: base.scan,
    access: base.access,
    levels: [{ relation: view, columns }, ...base.levels],
    tables: [{ alias: alias ?? view.name, schema, relation: view, columns }],
  };
}

function withSecurityBarrier(input: Rel): Rel {
  const items = outputColumns(input).map((column) => ({ column, expr: columnScalar(column) }));
  return { kind: 'project', input, items, isBarrier: true };
}

/**
 * Maps a view's columns to its base relation. A plain column keeps its id, and a computed column is replaced by its
 * expression wherever it is used.
 */
function columnsOf(
  ctx: BindContext,
  view: ViewDescriptor,
  { items }: Select,
  scope: Scope,
): readonly ScopeColumn[] {
  const binder = new ExpressionBinder(ctx, scope.in('SELECT'));
  const values = new Map<string, Scalar>();
  for (const item of items) {
    if (item.kind === 'select star') {
      for (const column of scope.columns) values.set(column.name, valueOf(column));
    } else {
      values.set(
        item.alias ?? outputName(item.expr),
        resolveUnknownAsText(ctx, binder.placed(item.expr)),
      );
    }
  }
  return view.columns.map(({ name, type }, i): ScopeColumn => {
    const place = { name, tableId: view.id, columnNumber: i + 1 };
    const value = values.get(name) ?? constant(type, null);
    const column = value.kind === 'column' ? { ...value, name } : ctx.newColumn(name, value.type);
    const computed = writtenAsName(ctx.asPartOfView(value, column), `view column ${i + 1}`);
    return value.kind === 'column' ? { ...place, column } : { ...place, column, value: computed };
  });
}

/** Returns a column of the base table, with its default replaced by that of the outermost view that defines one. */
export function writtenColumn({ levels, scan }: ChangeTarget, ordinal: number): ColumnDescriptor {
  const own = must(scan.table.columns[ordinal]);
  if (own.generatedSql !== undefined) return own;
  for (const { relation, columns } of levels) {
    if (relation.kind !== 'view') continue;
    const at = columns.findIndex(({ column }) => column.id === scan.columns[ordinal]?.id);
    const defaultSql = relation.columns[at]?.defaultSql;
    if (defaultSql !== undefined) return { ...own, defaultSql, defaultTypes: undefined };
  }
  return own;
}

/**
 * Returns the base table ordinal of a target column. Throws if the column does not exist or is a computed view column.
 */
export function writtenOrdinal(
  ctx: BindContext,
  { name: relation, kind, isView, scan, columns }: ChangeTarget,
  { name, position }: Pick<TargetColumn, 'name' | 'position'>,
): number {
  const column = columns.find((each) => each.name === name)?.column;
  if (column === undefined) {
    const message = `column "${name}" of relation "${relation}" does not exist`;
    throw ctx.error(SQLSTATE.UNDEFINED_COLUMN, message, position);
  }
  const ordinal = scan.columns.findIndex(({ id }) => id === column.id);
  if (ordinal >= 0 || !isView) return ordinal;
  const what = kind === 'insert' ? 'insert into' : kind === 'update' ? kind : 'merge into';
  throw new SqlError(
    SQLSTATE.FEATURE_NOT_SUPPORTED,
    `cannot ${what} column "${name}" of view "${relation}"`,
    { detail: 'View columns that are not columns of their base relation are not updatable.' },
  );
}
