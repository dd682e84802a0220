/** Binds INSERT: target columns, source rows, defaults and ON CONFLICT. */
import { must } from '../../../base/assert.ts';
import { implies } from '../../algebra/implication.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { ConflictRule, InsertChange } from '../../algebra/change.ts';
import type { Rel, RelColumn } from '../../algebra/rel.ts';
import type {
  ColumnDescriptor,
  IndexDescriptor,
  TableDescriptor,
  IndexColumn,
} from '../../catalog/descriptors.ts';
import { SqlError, undefinedColumn } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { IndexElement, Insert, OnConflict } from '../../parser/ast/ast-change.ts';
import type { Expr, Query, Values } from '../../parser/ast/ast.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { withPartWritten } from './written-parts.ts';
import { withDomainChecks } from '../expressions/domain-values.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import type { ChangeTarget } from './change-targets.ts';
import { bindChangeTarget, writtenColumn, writtenOrdinal } from './change-targets.ts';
import type { Bound } from './changes.ts';
import { bindSet, checksOfViews, planChecks, writersChecks } from './changes.ts';
import { constant, wrongValueType } from '../expressions/coerce.ts';
import { bindReturning } from './returning.ts';
import { bindDefault } from './defaults.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import { bindQuery, withTypes } from '../queries/query.ts';
import { Scope } from '../scope.ts';
import { SetCallCollector } from '../calls/set-calls.ts';
import { bindWith, withQueries } from '../queries/with-queries.ts';
import { bindWriteTarget, placedValue, targetValue } from './write-targets.ts';
import {
  conditionsOf,
  keyOfColumn,
  keyOfElement,
  nameOfElement,
  withCollateOutside,
  textInIndex,
} from '../../catalog/tables/index-parts.ts';
import { parseExpression } from '../../parser/parse.ts';
import type { WriteTarget } from './write-targets.ts';
import { generatedDetail } from '../../catalog/tables/generated.ts';
import { isExclusion } from '../../catalog/tables/exclusion.ts';
import type { Placed } from '../expressions/coerce.ts';
import { expandedFields } from '../expressions/rows.ts';
import { typesOfIndex } from '../../catalog/types/embedded-types.ts';
import { withTypeSchemas } from '../type-schemas.ts';
import type { Work } from '../../../base/work.ts';
import { samplesOf } from '../expressions/long-lists.ts';
import { unevenRow } from '../queries/values.ts';
import { rejectCtid } from '../ctid-column.ts';
import {
  rejectRevision,
  returningWritten,
  usesRevision,
  withNullRevision,
} from '../revision-column.ts';
import { equalityName } from '../../types/text/collation.ts';
import { comparableSql } from '../../catalog/tables/comparable-sql.ts';
import { withExplicitCasts } from '../expressions/explicit-casts.ts';

/** Binds an INSERT. `around` is the scope of the enclosing WITH clause, if the statement is a CTE. */
export function* bindInsert(
  ctx: BindContext,
  statement: Insert,
  around = new Scope(),
): Work<Bound<InsertChange>> {
  const target = bindChangeTarget(ctx, statement.table, 'insert', { alias: statement.alias });
  const { table } = target.scan;
  const outer = bindWith(ctx, statement.with, around);
  const targets = targetsOf(ctx, target, statement);
  // The source cannot reference the target's columns. They are included as hidden, for error hints.
  const hidden = [{ alias: target.name, schema: undefined, columns: target.columns }];
  const inner = new Scope({ parent: outer, hidden });
  const { rel, columns } = yield* bindSource(ctx, {
    statement,
    inner,
    outer,
    changed: target,
    targets,
  });
  const written = targets.slice(0, columns.length).map(({ ordinal }) => ordinal);
  const binder = new ExpressionBinder(ctx, inner.in('INSERT'));
  const source = { changed: target, statement, targets };
  const values = wholeRow(binder, source, columns.map(columnScalar));
  const scope = new Scope({ parent: outer, tables: target.tables, columns: target.columns });
  const returning = bindReturning(ctx, scope, target, statement);
  const onConflict =
    statement.onConflict === undefined ? undefined : bindConflict(ctx, target, outer, statement);
  const change: InsertChange = {
    kind: 'insert',
    table,
    tree: target.scan.tree,
    values,
    listed: written,
    columns: target.scan.columns,
    keyColumn: target.scan.keyColumn,
    onConflict,
    outcome: returning?.outcome,
    // The writer would also check a proposed row that ON CONFLICT then discards.
    viewChecks: onConflict === undefined ? writersChecks(target) : [],
    policyChecks:
      onConflict === undefined ? planChecks(target) : checksOfViews(target.checks, 'new row'),
    source: withQueries(statement.with, outer, rel),
    returning: returningWritten(returning?.items, target.scan),
  };
  return { change, returning };
}

/** Binds the row of a MERGE's INSERT action, whose values can reference the columns in `scope`. */
export function bindMergedRow(
  ctx: BindContext,
  changed: ChangeTarget,
  statement: InsertRowsSyntax,
  scope: Scope,
): Pick<InsertChange, 'values' | 'listed'> {
  const targets = targetsOf(ctx, changed, statement);
  const source = { changed, statement, targets };
  const { body } = statement.source ?? {};
  const [row = []] = body?.kind === 'values' ? body.rows : [];
  const binder = new ExpressionBinder(ctx, scope.in('VALUES'));
  const placed = placedRow(binder, row);
  if (body !== undefined) checkCount(ctx, source, placed.length, body.position, row);
  const values = rowValues(ctx, source, placed);
  const written = targets.slice(0, placed.length).map(({ ordinal }) => ordinal);
  return { values: wholeRow(binder, source, values), listed: written };
}

/** Returns an expression for every table column: its given value, or else its default. */
function wholeRow(
  binder: ExpressionBinder,
  { changed, statement, targets }: Source,
  values: readonly Scalar[],
): InsertChange['values'] {
  const given = new Map<number, Scalar>();
  values.forEach((value, i) => {
    const { ordinal, column, isPart, written } = must(targets[i]);
    const whole = given.get(ordinal) ?? constant(column.type, null);
    given.set(ordinal, isPart ? withPartWritten(binder, whole, written, value) : value);
  });
  for (const [ordinal, value] of given) {
    const part = targets.find((target) => target.isPart && target.ordinal === ordinal);
    if (part !== undefined)
      given.set(ordinal, withDomainChecks(binder.ctx, value, part.column.type));
  }
  return changed.scan.table.columns.map((column, ordinal): Scalar | undefined => {
    const value = given.get(ordinal);
    if (value !== undefined && !isOverridden(statement, column)) return value;
    return column.isHidden ? undefined : bindDefault(binder.ctx, writtenColumn(changed, ordinal));
  });
}

/** The parts of an INSERT that describe the new rows. MERGE's INSERT action has them too. */
type InsertRowsSyntax = Pick<Insert, 'columns' | 'overriding' | 'source' | 'position'>;

/** Returns true for an identity column under OVERRIDING USER VALUE, whose default replaces any given value. */
function isOverridden({ overriding }: InsertRowsSyntax, { identity }: ColumnDescriptor): boolean {
  return overriding === 'user' && identity !== undefined;
}

function targetsOf(
  ctx: BindContext,
  changed: ChangeTarget,
  statement: InsertRowsSyntax,
): WriteTarget[] {
  const { columns, position } = statement;
  // The implicit column list of a view stops at its first computed column. Such a column is an error only if it gets a
  // value.
  const computed = changed.columns.findIndex(({ value }) => value !== undefined);
  const plain = computed < 0 ? changed.columns : changed.columns.slice(0, computed);
  const all = plain.map(({ name }) => ({ name, position, subscripts: [] }));
  const targets: WriteTarget[] = [];
  for (const written of columns.length === 0 ? all : columns) {
    const target = bindWriteTarget(ctx, changed, written);
    const { ordinal, isPart, name } = target;
    if (targets.some((other) => other.ordinal === ordinal && !(isPart && other.isPart))) {
      const message = `column "${name}" specified more than once`;
      throw ctx.error(SQLSTATE.DUPLICATE_COLUMN, message, written.position);
    }
    targets.push(target);
  }
  return targets;
}

interface Source {
  readonly changed: ChangeTarget;
  readonly statement: InsertRowsSyntax;
  readonly targets: readonly WriteTarget[];
}

interface ScopedSource extends Source {
  readonly outer: Scope;
  readonly inner: Scope;
}

/**
 * Binds the source rows, coerced to the target columns. Without a column list, the source may supply only the leading
 * columns.
 */
function* bindSource(
  ctx: BindContext,
  parts: ScopedSource,
): Work<{ readonly rel: Rel; readonly columns: readonly RelColumn[] }> {
  const { source } = parts.statement;
  if (source === undefined) {
    return { rel: { kind: 'values', columns: [], rows: [[]] }, columns: [] };
  }
  const { body } = source;
  if (body.kind === 'values' && isBare(source)) return yield* bindRows(ctx, parts, body);
  const query = bindQuery(ctx, source, parts.outer, true);
  checkCount(ctx, parts, query.columns.length, source.position);
  const targets = parts.targets.slice(0, query.columns.length);
  targets.forEach(({ column }) => checkIdentity(parts, column));
  const types = targets.map((target) => target.type);
  const fail = (i: number, type: SqlType): Error => {
    const position = query.positions[i] ?? source.position;
    return wrongValueType(ctx, must(targets[i]), { type, position });
  };
  return withTypes(ctx, query, types, 'assignment', 'INSERT', fail);
}

function isBare(query: Query): boolean {
  return (
    query.with === undefined &&
    query.orderBy.length === 0 &&
    query.limit === undefined &&
    query.offset === undefined
  );
}

function* bindRows(
  ctx: BindContext,
  parts: ScopedSource,
  values: Values,
): Work<{ readonly rel: Rel; readonly columns: readonly RelColumn[] }> {
  // A single row allows set-returning functions, as a select list does.
  const setCalls = values.rows.length === 1 ? new SetCallCollector() : undefined;
  const binder = new ExpressionBinder(ctx, parts.inner.in('VALUES', { setCalls }));
  const [written = []] = values.rows;
  const rows: Scalar[][] = [];
  let width = 0;
  let uneven: number | undefined;
  for (const row of values.rows) {
    const placed = placedRow(binder, row);
    if (rows.length === 0) {
      width = placed.length;
      checkCount(ctx, parts, width, values.position, written);
    }
    if (placed.length !== width) uneven ??= rows.length;
    rows.push(placed.length === width ? rowValues(ctx, parts, placed) : []);
    yield 1;
  }
  if (uneven !== undefined) throw unevenRow(ctx, values, uneven);
  const targets = parts.targets.slice(0, width);
  const columns = targets.map(({ name, type }) => ctx.newColumn(name, type));
  const [only = []] = rows;
  if (setCalls === undefined || setCalls.calls.length === 0) {
    return { rel: { kind: 'values', columns, rows, samples: yield* samplesOf(rows) }, columns };
  }
  const input = setCalls.expand({ kind: 'values', columns: [], rows: [[]] }, only);
  const items = columns.map((column, i) => ({ column, expr: must(only[i]) }));
  return { rel: { kind: 'project', input, items }, columns };
}

/**
 * Binds the values of a row without coercing them. Coercion comes afterwards, so that conflicting types for one
 * parameter are reported as an error.
 */
function placedRow(binder: ExpressionBinder, row: readonly Expr[]): (Placed | undefined)[] {
  const placed: (Placed | undefined)[] = [];
  for (const value of row) {
    const fields = expandedFields(binder, value);
    if (fields === undefined) placed.push(placedValue(binder, value));
    else placed.push(...fields);
  }
  return placed;
}

function rowValues(
  ctx: BindContext,
  parts: Source,
  placed: readonly (Placed | undefined)[],
): Scalar[] {
  return placed.map((value, i) => {
    const target = must(parts.targets[i]);
    const { column } = target;
    if (value !== undefined) checkIdentity(parts, column);
    // `wholeRow` supplies the default of an overridden column. Use NULL here, so that the sequence advances only once.
    else if (isOverridden(parts.statement, column)) return constant(column.type, null);
    return targetValue(ctx, target, value);
  });
}

function checkCount(
  ctx: BindContext,
  { statement, changed, targets }: Source,
  count: number,
  position: number,
  row: readonly Expr[] = [],
): void {
  if (count > targets.length) {
    const next = statement.columns.length > 0 ? undefined : changed.columns[targets.length];
    if (next !== undefined) writtenOrdinal(ctx, changed, { name: next.name, position });
    throw ctx.error(
      SQLSTATE.SYNTAX_ERROR,
      'INSERT has more expressions than target columns',
      row[targets.length]?.position ?? position,
    );
  }
  if (statement.columns.length > count) {
    throw ctx.error(
      SQLSTATE.SYNTAX_ERROR,
      'INSERT has more target columns than expressions',
      statement.columns[count]?.position ?? position,
    );
  }
}

function checkIdentity({ statement }: Source, column: ColumnDescriptor): void {
  if (column.generatedSql !== undefined) {
    const message = `cannot insert a non-DEFAULT value into column "${column.name}"`;
    throw new SqlError(SQLSTATE.GENERATED_ALWAYS, message, generatedDetail(column));
  }
  if (column.identity !== 'always' || statement.overriding !== undefined) return;
  throw new SqlError(
    SQLSTATE.GENERATED_ALWAYS,
    `cannot insert a non-DEFAULT value into column "${column.name}"`,
    {
      detail: `Column "${column.name}" is an identity column defined as GENERATED ALWAYS.`,
      hint: 'Use OVERRIDING SYSTEM VALUE to override.',
    },
  );
}

// -- ON CONFLICT ------------------------------------------------------------------------------------------------

function bindConflict(
  ctx: BindContext,
  target: ChangeTarget,
  outer: Scope,
  { table: name, onConflict }: Insert,
): ConflictRule {
  const clause = withTableNames(ctx, target, must(onConflict));
  const findArbiters = arbitersOf(ctx, target, clause);
  if (clause.action === 'nothing') {
    const looksFirst = target.scan.restriction !== undefined;
    return { arbiters: findArbiters(), looksFirst, update: undefined };
  }
  if (clause.target === undefined) {
    throw ctx.error(
      SQLSTATE.SYNTAX_ERROR,
      'ON CONFLICT DO UPDATE requires inference specification or constraint name',
      clause.position,
      { hint: 'For example, ON CONFLICT (column_name).' },
    );
  }
  const excluded = bindChangeTarget(ctx, name, 'insert', { alias: 'excluded' });
  // The proposed row has no revision, so an unqualified `row_revision` is that of the existing row.
  const proposed = excluded.tables.map((table) => {
    return { ...table, hidden: table.hidden?.filter(({ isFallback }) => isFallback !== true) };
  });
  const scope = new Scope({
    parent: outer,
    tables: [...target.tables, ...proposed],
    // Include the columns of `excluded`, so that an unqualified name is ambiguous, as it is in PostgreSQL.
    columns: [...target.columns, ...excluded.columns],
  });
  const binder = new ExpressionBinder(ctx, scope.in('ON CONFLICT DO UPDATE'));
  const set = bindSet(ctx, binder, target, clause.set).map((item) => {
    return { ...item, expr: withNullRevision(item.expr, excluded.scan) };
  });
  const where =
    clause.where && withNullRevision(binder.condition(clause.where, 'WHERE'), excluded.scan);
  const policyChecks = [
    ...checksOfViews(target.conditions, 'row in conflict'),
    ...checksOfViews(target.checks, 'new row'),
  ];
  const own = [...set.map(({ expr }) => expr), ...(where === undefined ? [] : [where])];
  const checked = policyChecks.map(({ condition }) => condition);
  for (const { scan } of [target, excluded])
    rejectCtid([...own, ...checked], scan, 'ON CONFLICT DO UPDATE');
  rejectRevision(checked, target.scan, 'the condition of a view with ON CONFLICT DO UPDATE');
  const isRevisionUsed = own.some((scalar) => usesRevision(scalar, target.scan));
  const revision = isRevisionUsed ? target.scan.revisionColumn : undefined;
  const update = { set, where, excluded: excluded.scan.columns, revision, policyChecks };
  return { arbiters: findArbiters(), update };
}

/** Translates the column names of the conflict target to the base table's current names. */
function withTableNames(ctx: BindContext, changed: ChangeTarget, clause: OnConflict): OnConflict {
  const { target } = clause;
  // Stored text uses the column names from the time when it was stored.
  const isStored = ctx.catalog.columnsAtDefinition !== undefined;
  if (!(changed.isView || isStored) || target?.kind !== 'conflict columns') return clause;
  const columns = target.columns.map((element): IndexElement => {
    const name = nameOfElement(element);
    if (name === undefined && !changed.isView) return element;
    if (name === undefined || (changed.isView && target.where !== undefined)) {
      throw ctx.refused(
        'ON CONFLICT on a view supports only a list of column names',
        element.position,
      );
    }
    const ordinal = writtenOrdinal(ctx, changed, { name, position: element.position });
    return { ...element, column: must(changed.scan.table.columns[ordinal]).name, expr: undefined };
  });
  return { ...clause, target: { ...target, columns } };
}

/**
 * Resolves the conflict target, and returns a function that infers the arbiter indexes. As in PostgreSQL, unknown names
 * are reported immediately, but a missing index only if there is no other error.
 */
function arbitersOf(
  ctx: BindContext,
  changed: ChangeTarget,
  { target, action }: OnConflict,
): () => ReadonlySet<number> | undefined {
  const { table } = changed.scan;
  const deferrable = table.indexes.filter(({ timing }) => timing !== undefined);
  if (target === undefined) {
    return () => {
      if (deferrable[0] !== undefined) throw noArbiter(table, deferrable[0]);
      return undefined;
    };
  }
  const indexes = uniqueIndexes(table);
  if (target.kind === 'conflict constraint') {
    const late = deferrable.find((index) => index.name === target.name);
    if (late !== undefined) throw noArbiter(table, late);
    const named = [...indexes, ...table.indexes.filter(isExclusion)];
    const found = named.find((index) => index.name === target.name);
    if (found !== undefined) {
      if (isExclusion(found) && action !== 'nothing') {
        const message = 'ON CONFLICT DO UPDATE not supported with exclusion constraints';
        throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message);
      }
      return () => new Set([found.id]);
    }
    const message = `constraint "${target.name}" for table "${table.name}" does not exist`;
    throw ctx.error(SQLSTATE.UNDEFINED_OBJECT, message, target.position);
  }
  const types = table.indexes.flatMap(typesOfIndex);
  const asKept = (expr: Expr): Expr => withTypeSchemas(expr, types);
  const elements = target.columns
    .map(withCollateOutside)
    .map((element) => ({ ...element, expr: element.expr && asKept(element.expr) }));
  const scope = new Scope({ tables: changed.tables, columns: changed.columns }).in(
    'index expressions',
  );
  const explicit = (expr: Expr): Expr => withExplicitCasts({ ctx, scope }, expr);
  /** Maps the key of an index expression to that of an element which differs only in casts or the form of literals. */
  const asWanted = (key: string): string => {
    const textOf = (expr: Expr): string => comparableSql(textInIndex(explicit(expr)), types);
    const same = elements.find(
      ({ expr }) => expr !== undefined && textOf(expr) === textOf(parseExpression(key)),
    );
    return same === undefined ? key : keyOfElement(same);
  };
  // A COLLATE clause selects the indexes that treat the same strings as equal.
  const wanted = new Map(
    elements.map((element) => [
      comparableSql(conflictKey(ctx, table, element), types),
      element.collation &&
        equalityName(ctx.catalog.collation(element.collation.schema, element.collation.name)),
    ]),
  );
  const isWantedKey = (column: IndexColumn): boolean => {
    const stored = keyOfColumn(table, column);
    const key = comparableSql(
      column.expression === undefined || wanted.has(stored) ? stored : asWanted(stored),
      types,
    );
    return wanted.has(key) && [undefined, equalityName(column.collation)].includes(wanted.get(key));
  };
  const given = new Set(target.where === undefined ? [] : conditionsOf(asKept(target.where)));
  return () => {
    const isWanted = ({ columns, where }: IndexDescriptor): boolean => {
      const needed = where === undefined ? [] : conditionsOf(parseExpression(where));
      const isSame = columns.length === wanted.size && columns.every(isWantedKey);
      if (!isSame || needed.every((condition) => given.has(condition))) return isSame;
      if (target.where === undefined) return false;
      const binder = new ExpressionBinder(ctx, scope.in('index predicates'));
      const predicate = parseExpression(must(where));
      return (
        isImplied(binder, target.where, predicate) ||
        isImplied(binder, explicit(target.where), explicit(predicate))
      );
    };
    const late = deferrable.find((index) => !isExclusion(index) && isWanted(index));
    if (late !== undefined) throw noArbiter(table, late);
    const matching = indexes.filter(isWanted);
    if (matching.length > 0) return new Set(matching.map((index) => index.id));
    throw new SqlError(
      SQLSTATE.INVALID_COLUMN_REFERENCE,
      'there is no unique or exclusion constraint matching the ON CONFLICT specification',
    );
  };
}

/** Checks whether the condition of a conflict target implies the stored predicate of an index. */
function isImplied(binder: ExpressionBinder, given: Expr, predicate: Expr): boolean {
  const condition = binder.condition(given, 'WHERE');
  try {
    return implies([condition], binder.condition(predicate, 'WHERE'));
  } catch (error) {
    // The predicate may name objects that this statement cannot see.
    if (error instanceof SqlError) return false;
    throw error;
  }
}

function noArbiter({ schema, name: table }: TableDescriptor, { name }: IndexDescriptor): SqlError {
  return new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    'ON CONFLICT does not support deferrable unique constraints/exclusion constraints as arbiters',
    { schema, table, constraint: name },
  );
}

function conflictKey(ctx: BindContext, table: TableDescriptor, element: IndexElement): string {
  const name = nameOfElement(element);
  const exists = table.columns.some((column) => column.name === name && !column.isHidden);
  if (name === undefined || exists) return keyOfElement(element);
  throw undefinedColumn(name).at(ctx.text, element.position);
}

function uniqueIndexes(table: TableDescriptor): IndexDescriptor[] {
  const secondary = table.indexes.filter((index) => index.isUnique && index.isBuilding !== true);
  return table.hasPrimaryKey ? [table.primary, ...secondary] : secondary;
}
