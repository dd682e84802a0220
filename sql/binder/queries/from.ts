/** Binds the FROM clause: tables, subqueries, functions and joins, and the names that they bring into scope. */
import { must, unreachable } from '../../../base/assert.ts';
import type { ColumnScalar, Scalar } from '../../algebra/scalar.ts';
import type { JoinRel, ProjectItem, Rel, RelColumn, ScanRel } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import { relsIn } from '../../algebra/walk.ts';
import type {
  RelationDescriptor,
  SequenceDescriptor,
  TableDescriptor,
} from '../../catalog/descriptors.ts';
import { columnsByName } from '../../catalog/descriptors.ts';
import { attributeNumber } from '../../catalog/tables/attribute-numbers.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type {
  DerivedTable,
  FromItem,
  FunctionTable,
  Join,
  RowsFrom,
  TableAlias,
  TableRef,
} from '../../parser/ast/ast.ts';
import { BYTEA, OID } from '../../types/sql-type.ts';
import type { RelationAccess } from '../access/access-log.ts';
import type { BindContext, BoundQuery } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { catalogXminOf } from '../catalog-xmin.ts';
import { coerceTo, commonTypeOf } from '../expressions/coerce.ts';
import { bindOperator } from '../expressions/expr-binder.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import { bindFunctions } from './from-functions.ts';
import { and } from '../expressions/predicates.ts';
import { bindPolicyProbe } from '../access/policy-probe.ts';
import { rowAccessOf } from '../../catalog/roles/row-access.ts';
import { NOT_YET_CHECKED, policiesOn } from '../access/row-security.ts';
import type { ScopeColumn, ScopeTable } from '../scope.ts';
import { unmerged } from './grouping.ts';
import { Scope } from '../scope.ts';
import { cannotSampleError, withSample } from './table-sample.ts';
import { bindView } from './views.ts';
import { readCte } from './with-queries.ts';
import { Mentions, withMatchMarker } from './outer-join-markers.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { tableOidOf, withTree } from './inheritance.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { definitionOf } from '../../catalog/tables/table-kinds.ts';
import { transitionTable } from '../variables.ts';
import { sequenceColumns } from '../calls/sequence-calls.ts';
import { ctidColumns } from '../ctid-column.ts';
import { newRevisionColumn, revisionColumns } from '../revision-column.ts';
import { withCollationOf } from '../expressions/collations.ts';

/** A bound FROM item or clause, with the table and column names that it brings into scope. */
export interface BoundFrom {
  readonly rel: Rel;
  readonly tables: readonly ScopeTable[];
  readonly columns: readonly ScopeColumn[];
}

/**
 * Binds comma-separated FROM items from left to right. An empty list produces one empty row. `clauses` is the syntax
 * that can refer to the items. `first`, if given, is joined before all of them.
 */
export function bindFrom(
  ctx: BindContext,
  items: readonly FromItem[],
  outer: Scope,
  clauses: unknown,
  first?: BoundFrom,
): BoundFrom {
  const mentions = new Mentions(clauses);
  let bound = first;
  for (const item of items) {
    const right = bindItem(ctx, item, outer, bound, mentions);
    bound = bound === undefined ? right : combine(bound, right);
  }
  return bound ?? { rel: { kind: 'values', columns: [], rows: [[]] }, tables: [], columns: [] };
}

/** Binds the target table of a change under its alias. `only` excludes its descendant tables. */
export function bindTarget(
  ctx: BindContext,
  table: TableDescriptor,
  alias?: string,
  only = true,
): Target {
  const shown = alias ?? table.name;
  const access = ctx.noteAccess(table, true);
  const scan = scanOf(ctx, table, { alias: shown, only }, access);
  const columns = tableColumns(scan);
  access.columns = columns;
  const schema = alias === undefined ? table.schema : undefined;
  return {
    rel: scan,
    scan,
    columns,
    access,
    tables: [{ alias: shown, schema, relation: table, columns }],
  };
}

export interface Target extends BoundFrom {
  readonly scan: ScanRel;
  readonly access: RelationAccess;
}

/** Joins two FROM items without a condition. Throws if they have a table alias in common. */
function combine(
  left: BoundFrom,
  right: BoundFrom,
  joinKind: JoinRel['joinKind'] = 'inner',
): BoundFrom & { readonly rel: JoinRel } {
  for (const table of right.tables) {
    if (left.tables.some((other) => isSameTable(table, other))) {
      throw duplicateAlias(table.alias);
    }
  }
  return joinUnchecked(left, right, joinKind);
}

function duplicateAlias(alias: string): SqlError {
  return new SqlError(SQLSTATE.DUPLICATE_ALIAS, `table name "${alias}" specified more than once`);
}

/** Joins two FROM items without a condition, and without checking for duplicate aliases. */
function joinUnchecked(
  left: BoundFrom,
  right: BoundFrom,
  joinKind: JoinRel['joinKind'] = 'inner',
): BoundFrom & { readonly rel: JoinRel } {
  return {
    rel: {
      kind: 'join',
      joinKind,
      left: left.rel,
      right: right.rel,
      condition: undefined,
    },
    tables: [...left.tables, ...right.tables],
    columns: [...left.columns, ...right.columns],
  };
}

function barred(table: ScopeTable): ScopeTable {
  return { ...table, isBarred: true };
}

function isSameTable(a: ScopeTable, b: ScopeTable): boolean {
  if (a.alias === '' || a.alias !== b.alias) return false;
  return a.schema === undefined || b.schema === undefined || a.schema === b.schema;
}

function bindItem(
  ctx: BindContext,
  item: FromItem,
  outer: Scope,
  before: BoundFrom | undefined,
  mentions: Mentions,
): BoundFrom {
  ctx.countRelation(item.position);
  switch (item.kind) {
    case 'table ref':
      return bindTableRef(ctx, item, outer, nonLateralScope(outer, before));
    case 'derived table':
      return bindDerived(
        ctx,
        item,
        item.lateral ? lateral(outer, before) : nonLateralScope(outer, before),
      );
    case 'function table':
    case 'rows from':
      return bindFunctionTable(ctx, item, lateral(outer, before));
    case 'join':
      return bindJoin(ctx, item, outer, before, mentions);
    default:
      return unreachable(item);
  }
}

/**
 * Returns the scope of a non-lateral item, which sees only the outer query. Earlier items are included as hidden, for
 * error hints.
 */
function nonLateralScope(outer: Scope, before: BoundFrom | undefined): Scope {
  return before === undefined ? outer : new Scope({ parent: outer, hidden: before.tables });
}

/** Returns the scope of a lateral item, which sees the earlier items and then the outer query. */
function lateral(outer: Scope, before: BoundFrom | undefined): Scope {
  if (before === undefined) return outer;
  const { tables, columns } = before;
  const clause = 'FROM clause of their own query level';
  return new Scope({ parent: outer, tables, columns, clause });
}

/** Binds a reference to a relation, CTE or transition table. `around` is the scope for the arguments of TABLESAMPLE. */
function bindTableRef(ctx: BindContext, item: TableRef, outer: Scope, around: Scope): BoundFrom {
  const { name, alias, probedCommand } = item;
  if (probedCommand !== undefined)
    return { rel: bindPolicyProbe(ctx, ctx.table(name), probedCommand), tables: [], columns: [] };
  const cte = name.schema === undefined ? outer.ctes.get(name.name) : undefined;
  const transition = cte === undefined ? transitionTable(ctx, item) : undefined;
  if (transition !== undefined) return bindFunctionTable(ctx, transition, outer);
  if (cte === undefined) {
    const found = ctx.relation(name);
    const table = (item.isDefinition === true ? definitionOf(found) : undefined) ?? found;
    const shown = alias?.name ?? name.name;
    const schema = alias === undefined ? table.schema : undefined;
    const names = { alias: shown, schema, relation: table };
    const access = ctx.noteAccess(table);
    const {
      rel,
      hidden,
      columns: own,
    } = bindRelation(ctx, table, { alias: shown, only: item.only }, access);
    access.columns = [...own, ...(hidden ?? [])];
    ctx.notes?.relation(
      item,
      table,
      own.map(({ column }) => column),
    );
    const columns = namedColumns(ctx, item, table, own);
    const tables = [{ ...names, columns, hidden, wholeRow: own }];
    const within = new Scope({ parent: around, hidden: tables });
    return { rel: withSample(ctx, rel, item, within), tables, columns };
  }
  if (item.sample !== undefined) throw cannotSampleError(ctx, item);
  const bound = readCte(ctx, cte, item.position);
  const { columns: names, position } = cte.definition;
  const own = { name: name.name, columns: names, position };
  const columns = renamed(
    ctx,
    queryColumns(bound.columns, cte.sources),
    own,
    name.name,
    'WITH query',
  );
  const shown = alias?.name ?? name.name;
  const again = renamed(ctx, columns, alias, shown);
  return {
    rel: bound.rel,
    tables: [{ alias: shown, schema: undefined, unlocked: 'a WITH query', columns: again }],
    columns: again,
  };
}

/** Binds a table, view or sequence. Returns its rows and the columns that it brings into scope. */
function bindRelation(
  ctx: BindContext,
  relation: RelationDescriptor,
  { alias, only }: { readonly alias: string; readonly only: boolean },
  access: RelationAccess,
): {
  readonly rel: Rel;
  readonly columns: readonly ScopeColumn[];
  readonly hidden?: readonly ScopeColumn[];
} {
  if (ctx.asOf !== undefined && isTemporary(relation)) {
    throw notSupported(
      `AS OF SYSTEM TIME is not supported for temporary ${relation.kind} "${relation.name}"`,
    );
  }
  switch (relation.kind) {
    case 'sequence': {
      if (ctx.asOf !== undefined)
        throw notSupported(`AS OF SYSTEM TIME is not supported for sequence "${relation.name}"`);
      // No scan lists the sequence, but a cached plan has checked its privileges.
      ctx.catalog.dependOn?.(relation);
      const rel = sequenceState(ctx, relation);
      return { rel, columns: outputColumns(rel).map(plainColumn) };
    }
    case 'view': {
      const { rel, columns } = bindView(ctx, relation, access);
      const tableId = relation.id;
      return {
        rel,
        columns: columns.map((column, i) => {
          return { name: column.name, column, tableId, columnNumber: i + 1 };
        }),
      };
    }
    case 'table': {
      const scan = scanOf(ctx, relation, { alias, only }, access);
      const { rel, hidden } = withComputedColumns(ctx, scan);
      const all = [...hidden, ...ctidColumns(ctx, scan), ...revisionColumns(scan)];
      return { rel, hidden: all, columns: tableColumns(scan) };
    }
  }
}

/**
 * Returns a relation's columns with the item's column aliases applied. Inside a view, only the columns that existed
 * when the view was created are visible, under their names from that time.
 */
export function namedColumns(
  ctx: BindContext,
  { name, alias }: Pick<TableRef, 'name' | 'alias'>,
  relation: RelationDescriptor,
  columns: readonly ScopeColumn[],
): ScopeColumn[] {
  const shown = alias?.name ?? name.name;
  const then = ctx.catalog.columnsAtDefinition?.(relation);
  if (then === undefined || relation.kind === 'sequence') {
    return renamed(ctx, columns, alias, shown);
  }
  const ids = columnsByName(relation).map(({ id }) => id);
  const gone = plainColumn(ctx.newColumn('', BYTEA));
  const had = then.map((column) => {
    return { ...(columns[ids.indexOf(column.id)] ?? gone), name: column.name };
  });
  return renamed(ctx, had, alias, shown).filter(({ column }) => column !== gone.column);
}

/** Adds the hidden `tableoid` column, and the `xmin` of a system catalog, if the statement text mentions them. */
function withComputedColumns(
  ctx: BindContext,
  scan: ScanRel,
): { readonly rel: Rel; readonly hidden: readonly ScopeColumn[] } {
  const added: ProjectItem[] = [];
  if (/tableoid/i.test(ctx.text))
    added.push({ column: ctx.newColumn('tableoid', OID), expr: tableOidOf(scan) });
  const xmin = catalogXminOf(ctx, scan);
  if (xmin !== undefined) {
    const column = ctx.newColumn('xmin', xmin.type);
    added.push({ column, expr: xmin });
  }
  if (added.length === 0) return { rel: scan, hidden: [] };
  const items = outputColumns(scan).map((each) => ({ column: each, expr: columnScalar(each) }));
  return {
    rel: { kind: 'project', input: scan, items: [...items, ...added] },
    hidden: added.map(({ column, expr }) => ({
      ...plainColumn(column),
      isFallback: expr === xmin,
    })),
  };
}

/** Presents a sequence as a relation with one row, which holds its state. */
function sequenceState(ctx: BindContext, sequence: SequenceDescriptor): Rel {
  const items = sequenceColumns(sequence).map(([name, expr]): ProjectItem => {
    return { column: ctx.newColumn(name, expr.type), expr };
  });
  return {
    kind: 'values',
    columns: items.map((item) => item.column),
    rows: [items.map((item) => item.expr)],
  };
}

/** Creates a table scan and enters it in the access log. Every scan of a table must be created here. */
function scanOf(
  ctx: BindContext,
  table: TableDescriptor,
  { alias, only }: { readonly alias: string; readonly only: boolean },
  access: RelationAccess,
): ScanRel {
  const own: ScanRel = {
    kind: 'scan',
    table,
    alias,
    asOf: ctx.asOf,
    isInPolicy: ctx.isInPolicy,
    columns: table.columns.map((column) => ctx.newColumn(column.name, column.type)),
    keyColumn: ctx.newColumn('(key)', BYTEA),
    revisionColumn: newRevisionColumn(ctx, table),
    exposure: { byView: false, byStatement: false },
  };
  const scan = only ? own : withTree(ctx, own);
  access.scan = scan;
  access.policies = policiesOn(ctx, scan);
  const policyRole = access.policies && ctx.privileges?.oid;
  if (policyRole === undefined && rowAccessOf(table, ctx.caller) === 'all') return scan;
  const restriction = { policyRole, isInView: access.through !== undefined };
  return { ...scan, restriction, guard: access.policies && NOT_YET_CHECKED };
}

/** Returns the visible columns of a scanned table. */
function tableColumns(scan: ScanRel): ScopeColumn[] {
  const columns: ScopeColumn[] = [];
  scan.table.columns.forEach(({ name, isHidden }, ordinal) => {
    if (isHidden) return;
    const column = must(scan.columns[ordinal]);
    const columnNumber = attributeNumber(scan.table, columns.length);
    columns.push({ name, column, tableId: scan.table.id, columnNumber });
  });
  return columns;
}

function plainColumn(column: RelColumn): ScopeColumn {
  return { name: column.name, column, tableId: 0, columnNumber: 0 };
}

/** Returns the columns of a subquery or CTE. One that is a plain reference keeps the origin of its source. */
function queryColumns(
  columns: readonly RelColumn[],
  sources: BoundQuery['sources'],
): ScopeColumn[] {
  return columns.map((column, i) => {
    const { tableId = 0, columnNumber = 0 } = sources?.[i] ?? {};
    return { name: column.name, column, tableId, columnNumber };
  });
}

function renamed(
  ctx: BindContext,
  columns: readonly ScopeColumn[],
  alias: TableAlias | undefined,
  shown: string,
  what: 'table' | 'join expression' | 'WITH query' = 'table',
): ScopeColumn[] {
  const names = alias?.columns ?? [];
  if (names.length > columns.length) {
    const error = new SqlError(
      SQLSTATE.INVALID_COLUMN_REFERENCE,
      `${what} "${shown}" has ${columns.length} columns available but ` +
        `${names.length} columns specified`,
    );
    throw what === 'WITH query' ? error.at(ctx.text, alias?.position ?? 0) : error;
  }
  return columns.map((column, i) => {
    const name = names[i];
    return name === undefined ? column : { ...column, name };
  });
}

function bindDerived(ctx: BindContext, item: DerivedTable, outer: Scope): BoundFrom {
  const bound = ctx.bindQuery(item.query, outer);
  const alias = item.alias?.name ?? ctx.notes?.nameSubquery(item, ctx.text) ?? '';
  const columns = renamed(ctx, queryColumns(bound.columns, bound.sources), item.alias, alias);
  const hasRows = relsIn(bound.rel).some(({ kind }) => kind === 'scan' || kind === 'shared');
  const unlocked = hasRows ? undefined : 'VALUES';
  return { rel: bound.rel, tables: [{ alias, schema: undefined, unlocked, columns }], columns };
}

function bindFunctionTable(
  ctx: BindContext,
  item: FunctionTable | RowsFrom,
  scope: Scope,
): BoundFrom {
  const { rel, alias, isScalar } = bindFunctions(ctx, item, scope);
  const columns = renamed(ctx, outputColumns(rel).map(plainColumn), item.alias, alias);
  return {
    rel,
    tables: [{ alias, schema: undefined, unlocked: 'a function', isScalar, columns }],
    columns,
  };
}

function bindJoin(
  ctx: BindContext,
  join: Join,
  outer: Scope,
  before: BoundFrom | undefined,
  mentions: Mentions,
): BoundFrom {
  const bindSide = (side: 'left' | 'right', seen: BoundFrom | undefined): BoundFrom => {
    const bound = bindItem(ctx, join[side], outer, seen, mentions);
    const isKept = ['inner', 'cross', side].includes(join.joinType);
    return isKept ? bound : withMatchMarker(ctx, bound, mentions);
  };
  const left = bindSide('left', before);
  // Aliases are not checked against `before` here, because an alias on the whole join may hide them. The caller checks
  // the names that stay visible.
  const joinKind = join.joinType === 'cross' ? 'inner' : join.joinType;
  const isBarred = joinKind === 'right' || joinKind === 'full';
  const given = isBarred ? { ...left, tables: left.tables.map(barred) } : left;
  const seen = before === undefined ? given : joinUnchecked(before, given);
  const right = bindSide('right', seen);
  const both = combine(left, right, joinKind);
  const names = join.natural ? commonNames(left, right) : join.using;
  if (join.natural) {
    ctx.usesAllColumns(both.tables);
    ctx.notes?.naturalJoin(
      join,
      names.map(({ name }) => name),
    );
  }
  if (join.natural || join.using.length > 0) {
    const joined = joinUsing(ctx, { join, left, right, both }, names);
    return aliased(ctx, withUsingAlias(join, joined), join.alias);
  }
  if (join.on === undefined) return aliased(ctx, both, join.alias);
  const { tables, columns } = both;
  const scope = new Scope({
    parent: outer,
    tables,
    columns,
    clause: 'JOIN conditions',
    hidden: before?.tables,
  });
  const condition = new ExpressionBinder(ctx, scope).condition(join.on, 'JOIN/ON');
  return aliased(ctx, { ...both, rel: { ...both.rel, condition } }, join.alias);
}

/** Adds the alias of `USING (...) AS alias`. It covers only the join columns, which come first in `from.columns`. */
function withUsingAlias({ using, usingAlias }: Join, from: BoundFrom): BoundFrom {
  if (usingAlias === undefined) return from;
  const { name } = usingAlias;
  if (from.tables.some(({ alias }) => alias === name)) throw duplicateAlias(name);
  const columns = from.columns.slice(0, using.length);
  const table: ScopeTable = { alias: name, schema: undefined, unlocked: 'a join', columns };
  return { ...from, tables: [...from.tables, table] };
}

function aliased(ctx: BindContext, from: BoundFrom, alias: TableAlias | undefined): BoundFrom {
  if (alias === undefined) return from;
  const columns = renamed(ctx, from.columns, alias, alias.name, 'join expression');
  const table: ScopeTable = {
    alias: alias.name,
    schema: undefined,
    unlocked: 'a join',
    columns,
    covers: from.tables,
  };
  return { rel: from.rel, columns, tables: [table] };
}

interface Name {
  readonly name: string;
  readonly position: number;
}

function commonNames(left: BoundFrom, right: BoundFrom): Name[] {
  const inRight = new Set(right.columns.map((column) => column.name));
  const names = new Set(left.columns.map((column) => column.name));
  return [...names].filter((name) => inRight.has(name)).map((name) => ({ name, position: 0 }));
}

interface Sides {
  readonly join: Join;
  readonly left: BoundFrom;
  readonly right: BoundFrom;
  readonly both: BoundFrom & { readonly rel: JoinRel };
}

function joinUsing(
  ctx: BindContext,
  { join, left, right, both }: Sides,
  names: readonly Name[],
): BoundFrom {
  const conditions: Scalar[] = [];
  const merged: ScopeColumn[] = [];
  const made: ProjectItem[] = [];
  const used = new Set<ScopeColumn>();
  const seen = new Set<string>();
  for (const { name, position } of names) {
    if (seen.has(name)) {
      const message = `column name "${name}" appears more than once in USING clause`;
      throw new SqlError(SQLSTATE.DUPLICATE_COLUMN, message);
    }
    seen.add(name);
    const l = onlyColumn(ctx, left, name, 'left');
    const r = onlyColumn(ctx, right, name, 'right');
    used.add(l).add(r);
    const placed = {
      left: { scalar: columnScalar(l.column), position },
      right: { scalar: columnScalar(r.column), position },
    };
    const type = commonTypeOf(ctx, [placed.left, placed.right], 'JOIN/USING');
    conditions.push(bindOperator(ctx, '=', placed, position));
    const values = [placed.left, placed.right].map((p) => coerceTo(ctx, p, type, 'JOIN/USING'));
    const value = mergedValue(join.joinType, type, must(values[0]), must(values[1]));
    if (isColumnOf(type, value)) {
      merged.push({ ...(value.id === l.column.id ? l : r), name });
      continue;
    }
    const column = ctx.newColumn(name, withCollationOf(ctx, type, values));
    made.push({ column, expr: value });
    merged.push({ name, column, tableId: 0, columnNumber: 0, mergedFrom: unmerged(value, [l, r]) });
  }
  const condition = conditions.length === 0 ? undefined : and(conditions);
  let rel: Rel = { ...both.rel, condition };
  if (made.length > 0) {
    const kept = outputColumns(rel).map((column) => ({ column, expr: columnScalar(column) }));
    rel = { kind: 'project', input: rel, items: [...kept, ...made] };
  }
  return {
    rel,
    tables: both.tables,
    columns: [...merged, ...both.columns.filter((column) => !used.has(column))],
  };
}

function isColumnOf(type: SqlType, value: Scalar): value is ColumnScalar {
  return value.kind === 'column' && value.type.modifier === type.modifier;
}

function mergedValue(
  joinType: Join['joinType'],
  type: SqlType,
  left: Scalar,
  right: Scalar,
): Scalar {
  switch (joinType) {
    case 'right':
      return right;
    case 'full':
      return { kind: 'coalesce', type: left.type, operands: [left, right] };
    case 'left':
      return left;
    default:
      // Equal values can differ in representation. Prefer the side that already has the common type.
      return !isColumnOf(type, left) && isColumnOf(type, right) ? right : left;
  }
}

function onlyColumn(
  ctx: BindContext,
  from: BoundFrom,
  name: string,
  side: 'left' | 'right',
): ScopeColumn {
  const found = from.columns.filter((column) => column.name === name);
  const [only] = found;
  if (only !== undefined && found.length === 1) {
    ctx.uses(only.column);
    return only;
  }
  throw only === undefined
    ? new SqlError(
        SQLSTATE.UNDEFINED_COLUMN,
        `column "${name}" specified in USING clause does not exist in ${side} table`,
      )
    : new SqlError(
        SQLSTATE.AMBIGUOUS_COLUMN,
        `common column name "${name}" appears more than once in ${side} table`,
      );
}
