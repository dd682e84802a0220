/**
 * Binds and compiles expressions outside of queries: defaults, check constraints, values of EXECUTE and SPLIT AT, and
 * conditions of COPY. It also produces the text that schema statements store for their expressions.
 */
import { ProcessCache } from '../../base/cache/process-cache.ts';
import type { Scalar } from '../algebra/scalar.ts';
import {
  columnsIn,
  hasSubquery,
  isVolatile,
  mayWait,
  routinesCalledBy,
  someScalar,
  isImmutable,
} from '../algebra/walk.ts';
import type { BindContext } from '../binder/bind-context.ts';
import { bindTarget } from '../binder/queries/from.ts';
import { bindTime } from '../binder/queries/as-of.ts';
import { coerceToColumn, tryCoerce } from '../binder/expressions/coerce.ts';
import { ExpressionBinder } from '../binder/expressions/expression-binder.ts';
import { bindTopQuery } from '../binder/queries/query.ts';
import { QueryNotes } from '../binder/queries/query-notes.ts';
import { Scope } from '../binder/scope.ts';
import type {
  CheckDescriptor,
  ColumnDescriptor,
  IndexColumn,
  IndexExpression,
  PolicyCondition,
  TableDescriptor,
} from '../catalog/descriptors.ts';
import type { SchemaExpressions, ValueUse } from './schema-expressions.ts';
import { SqlError, datatypeMismatch, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Predicate } from '../compile/row-env.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import { requireImmutable, textInIndex } from '../catalog/tables/index-parts.ts';
import { withOwnReferences } from '../catalog/tables/own-references.ts';
import {
  bindRow,
  bindValue,
  checkerOf,
  compileIn,
  compileRow,
  contextIn,
  contextOf,
} from '../compile/row-expressions.ts';
import type { BoundOverRow, SqlSource } from '../compile/row-expressions.ts';
import { frameOf, NO_ROW } from '../compile/frame.ts';
import type { AsOf, Expr } from '../parser/ast/ast.ts';
import { hasQuery, plainCall } from '../parser/ast/nodes.ts';
import { columnNames, isSystemUser } from '../parser/ast/column-names.ts';
import { withOperatorSchemas } from './stored-expression-notes.ts';
import { evaluating } from '../exec/evaluation-wait.ts';
import { parseExpression } from '../parser/parse.ts';
import { printExpression } from '../parser/print/print.ts';
import type { Datum } from '../types/datum.ts';
import { hasTypeDefinition } from '../types/sql-type.ts';
import { displayName, formatType } from '../types/type-registry.ts';
import type { Embedded, SqlType } from '../types/sql-type.ts';
import { checkOf } from '../compile/table-checks.ts';
import type { Computed, TimeInputs } from './statement-planner.ts';
import { withTypeSchemas, withUserCalls } from '../binder/type-schemas.ts';
import { mapChildren, withTypeRenamed } from './renamed-types.ts';
import { isSimpleBuiltIn, typesEmbeddedIn } from '../catalog/types/embedded-types.ts';
import { mapEmbedded, migrateValue } from '../types/user-types.ts';
import { domainCheckSql, typesAfter } from './domain-expressions.ts';
import { bindGenerated } from '../compile/generated-values.ts';
import { bindTriggerCondition } from '../binder/trigger-conditions.ts';
import { requireRunnableWithoutSession } from './stored-rules.ts';
import {
  storedForm,
  withBuiltInOids,
  withFixedLiterals,
  withQualifiedObjects,
  withoutLiteralCasts,
} from './fixed-literals.ts';
import { resolveBody } from './standard-body.ts';
import { storedRowFilter } from './publication-filter.ts';
import type { Collation } from '../types/text/collation.ts';
import { columnType } from '../binder/expressions/collations.ts';
import { threshold } from '../../base/thresholds.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import { isAnyType, isPolymorphic } from '../catalog/routines/routines.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import { RELATIVE_TIME } from '../binder/expressions/stored-literals.ts';

interface BoundExpression {
  readonly ctx: BindContext;
  readonly expr: Expr;
  readonly scalar: Scalar;
}

export class ConstantPlanner {
  readonly #defaults = new Map<string, Computed>();

  constant(expr: Expr, type: SqlType, text: SqlSource): Computed {
    return computedInSession(text, [type], (ctx) => {
      const binder = new ExpressionBinder(ctx, new Scope().in('this expression'));
      return coerceToColumn(ctx, binder.placed(expr), { name: 'value', type });
    });
  }

  argument(expr: Expr, number: number, type: SqlType, text: string): Computed {
    return computedInSession(text, [type], (ctx) => {
      const given = new ExpressionBinder(ctx, new Scope().in('this expression')).placed(expr);
      const value = tryCoerce(ctx, given, type, 'assignment');
      if (value !== undefined) return value;
      const message =
        `parameter $${number} of type ${displayName(given.scalar.type)} ` +
        `cannot be coerced to the expected type ${displayName(type)}`;
      const hint = 'You will need to rewrite or cast the expression.';
      throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, given.position, { hint });
    });
  }

  time(
    clause: AsOf,
    text: string,
    { parameters, parameterTypes, evalContext }: TimeInputs,
  ): { readonly type: SqlType; readonly value: Datum } {
    const ctx = contextOf(text, [], parameterTypes);
    const scalar = bindTime(ctx, clause);
    const value = compileIn(scalar, [])(NO_ROW, { ...frameOf(evalContext), parameters });
    return { type: scalar.type, value };
  }

  columnDefault(sql: string, type: SqlType, named?: readonly Embedded[]): Computed {
    const source = { text: sql, isStored: true } as const;
    if (hasTypeDefinition(type) || named !== undefined) {
      return computedInSession(source, [type, ...(named ?? [])], (ctx) =>
        bindDefaultIn(ctx, parseExpression(sql), { name: 'value', type }),
      );
    }
    const key = `${type.oid} ${type.modifier} ${sql}`;
    let known = this.#defaults.get(key);
    if (known === undefined) {
      known = this.constant(parseExpression(sql), type, source);
      if (this.#defaults.size >= DEFAULTS_MAX.value) this.#defaults.clear();
      this.#defaults.set(key, known);
    }
    return known;
  }

  check(table: TableDescriptor, check: CheckDescriptor, evalContext: EvalContext): Predicate {
    const found = checkOf(table, check);
    const frame = frameOf(evalContext);
    return (row) => found.condition(row, frame) !== false;
  }

  condition(
    table: TableDescriptor,
    expr: Expr,
    text: string,
    evalContext: EvalContext,
  ): { readonly holds: Predicate; readonly ordinals: readonly number[] } {
    const bound = bindRow(table, expr, text, 'WHERE');
    const compiled = compileRow(bound);
    const frame = frameOf(evalContext);
    const read = columnsIn(bound.scalar);
    const ordinals = bound.target.scan.columns.flatMap(({ id }, i) => (read.has(id) ? [i] : []));
    return { holds: (row) => compiled(row, frame) === true, ordinals };
  }

  schemaExpressions(
    text: string,
    evalContext: EvalContext,
    keepsLiterals = false,
  ): SchemaExpressions {
    const writer = keepsLiterals ? undefined : evalContext;
    const source = { text, dateOrder: (writer ?? FOLD_CONTEXT).dateOrder };
    const bindFixed = (
      given: Expr,
      table: TableDescriptor,
      bind: (expr: Expr) => BoundOverRow,
    ): BoundExpression => {
      const written = withUserCalls(given, typesEmbeddedIn(table));
      const { ctx, scalar } = bind(written);
      if (isImmutable(scalar)) return { ctx, expr: written, scalar };
      const expr = withBuiltInOids(withFixedLiterals(written, ctx, evalContext), ctx, evalContext);
      return { ctx, expr, scalar: bind(expr).scalar };
    };
    const storedExpression = (
      expr: Expr,
      catalog: CatalogNames,
      bind: (ctx: BindContext) => unknown,
    ): PolicyCondition => {
      const notes = new QueryNotes();
      const ctx = contextIn(source, catalog, notes);
      bind(ctx);
      return { sql: printExpression(storedForm(expr, ctx, writer)), uses: notes.uses() };
    };
    return {
      defaultSql: (expr, column, type, named = [], use = 'DEFAULT expressions') =>
        defaultSql(
          expr,
          { name: column, type },
          { text, evalContext, writer },
          [type, ...named],
          use,
        ),
      checkSql: (expr, table, isNew = false) => {
        const { ctx } = bindRow(
          table,
          withUserCalls(expr, typesEmbeddedIn(table)),
          source,
          'check constraints',
        );
        const fixed = isNew
          ? withFixedLiterals(
              withQualifiedObjects(expr, ctx, writer),
              ctx,
              evalContext,
              RELATIVE_TIME,
            )
          : expr;
        return withOwnReferences(printExpression(toStore(fixed, table)), table);
      },
      generatedSql: (written, table, column) => {
        const { expr, scalar } = bindFixed(written, table, (each) =>
          bindGenerated(table, column, each, source),
        );
        if (!checkImmutable(scalar, table)) {
          throw new SqlError(
            SQLSTATE.INVALID_OBJECT_DEFINITION,
            'generation expression is not immutable',
          );
        }
        return textInIndex(toStore(expr, table));
      },
      indexExpression: (written, table, use = 'index') => {
        const { ctx, expr, scalar } = bindFixed(written, table, (each) =>
          bindValue(table, each, source, 'index expressions'),
        );
        requireImmutable(checkImmutable(scalar, table), `${use} expression`);
        return {
          sql: textInIndex(toStore(expr, table)),
          type: columnType(ctx, scalar),
        };
      },
      indexCondition: (written, table) => {
        const { expr, scalar } = bindFixed(written, table, (each) =>
          bindRow(table, each, source, 'index predicates'),
        );
        requireImmutable(checkImmutable(scalar, table), 'index predicate');
        return textInIndex(toStore(expr, table));
      },
      withType,
      columnsOf: (expr) => columnNames(expr),
      constantOf: (sql, type, named) => {
        const scalar = boundDefault(parseExpression(sql), { name: 'value', type }, sql, named);
        const isFixed = !isVolatile(scalar) && !mayWait(scalar);
        const value = isFixed ? this.columnDefault(sql, type, named) : undefined;
        return evaluating(() => value?.(evalContext));
      },
      valueOf: (sql, type, named) => {
        const value = this.columnDefault(sql, type, named);
        return () => value(evalContext);
      },
      valueCheck: (type) => {
        const check = checkerOf(type);
        return (value) => check?.run(value, evalContext);
      },
      keepingLiterals: () => this.schemaExpressions(text, evalContext, true),
      view: (query, catalog) => {
        const notes = new QueryNotes();
        const ctx = contextIn(source, catalog, notes);
        const { columns } = bindTopQuery(ctx, query);
        return { columns, query: storedForm(query, ctx, writer), uses: notes.uses() };
      },
      standardBody: (routine, catalog) => {
        try {
          return resolveBody(routine, catalog, writer);
        } catch (error) {
          const isPlaced = error instanceof SqlError && error.position !== undefined;
          throw isPlaced ? error.within(text, text.lastIndexOf(routine.body)) : error;
        }
      },
      triggerCondition: (expr, table, trigger, catalog) =>
        storedExpression(expr, catalog, (ctx) => bindTriggerCondition(ctx, table, trigger, expr)),
      policyCondition: (expr, table, catalog) =>
        storedExpression(expr, catalog, (ctx) => bindPolicyCondition(ctx, table, expr)),
      parameterDefault: (expr, type, catalog) =>
        storedExpression(expr, catalog, (ctx) => bindParameterDefault(ctx, expr, type)),
      domainCheckSql: (expr, base, types = []) => domainCheckSql(expr, base, types, evalContext),
      rowFilter: (expr, table, names) => storedRowFilter(expr, table, { text, names, evalContext }),
      conversion: (table, column, type, using) =>
        conversion(table, { column, type, using }, text, evalContext),
    };
  }
}

/** Checks that an expression is immutable. Throws if it calls a routine that cannot run without a session. */
function checkImmutable(scalar: Scalar, table: TableDescriptor): boolean {
  if (!isImmutable(withoutLiteralCasts(scalar))) return false;
  requireRunnableWithoutSession(routinesCalledBy(scalar), table);
  return true;
}

export function bindPolicyCondition(ctx: BindContext, table: TableDescriptor, expr: Expr): void {
  const { tables, columns } = bindTarget(ctx, table);
  ctx.notes?.reads(
    table,
    columns.map(({ column }) => column),
  );
  const scope = new Scope({ tables, columns }).in('policy expressions');
  try {
    new ExpressionBinder(ctx, scope).condition(expr, 'POLICY');
  } catch (error) {
    // PostgreSQL reports these errors without a position.
    throw error instanceof SqlError ? error.withoutPosition() : error;
  }
}

function bindParameterDefault(ctx: BindContext, expr: Expr, type: SqlType): void {
  const value = new ExpressionBinder(ctx, new Scope().in('DEFAULT expressions')).placed(expr);
  if (isPolymorphic(type) || isAnyType(type) || tryCoerce(ctx, value, type, 'assignment')) return;
  const [wanted, given] = [type, value.scalar.type].map(displayName);
  throw datatypeMismatch(`argument of DEFAULT must be type ${wanted}, not type ${given}`);
}

const DEFAULTS_MAX = threshold('constant-planner.DEFAULTS_MAX', 1000, 1);

function computed(scalar: Scalar): Computed {
  const compiled = compileIn(scalar, []);
  return (evalContext) => compiled(NO_ROW, frameOf(evalContext));
}

/**
 * Returns the table's columns, checks, indexes and partition key after the type `before` has become `after`. Stored
 * expressions are rewritten so that they keep their meaning.
 */
function withType(
  table: TableDescriptor,
  before: SqlType,
  after: SqlType,
): Pick<TableDescriptor, 'columns' | 'checks' | 'indexes' | 'family'> {
  const typeAfter = typesAfter(before, after);
  const columns = table.columns.map((column) => {
    const { defaultSql: sql, defaultTypes: named, generatedSql } = column;
    const type = typeAfter(column.type);
    const missing = migrateValue(column.missing, column.type, type);
    const changed = { ...column, type, missing, defaultTypes: mapEmbedded(named, typeAfter) };
    if (generatedSql !== undefined) {
      const { ctx } = bindGenerated(table, column, parseExpression(generatedSql), generatedSql);
      return { ...changed, generatedSql: withTypeRenamed(generatedSql, ctx, before, after) };
    }
    if (sql === undefined || (type === column.type && named === undefined)) return changed;
    const ctx = contextOf(sql, [column.type, ...(named ?? [])]);
    bindDefaultIn(ctx, parseExpression(sql), column);
    return { ...changed, defaultSql: withTypeRenamed(sql, ctx, before, after) };
  });
  const checks = table.checks.map((check) => {
    const { ctx } = bindRow(table, parseExpression(check.sql), check.sql, 'check constraints');
    const sql = withTypeRenamed(check.sql, ctx, before, after);
    return { ...check, sql, types: mapEmbedded(check.types, typeAfter) };
  });
  const expressionAfter = (expression: IndexExpression): IndexExpression => {
    const { sql, type, types } = expression;
    const { ctx } = bindValue(table, parseExpression(sql), sql, 'index expressions');
    const now = withTypeRenamed(sql, ctx, before, after);
    return { ...expression, sql: now, type: typeAfter(type), types: mapEmbedded(types, typeAfter) };
  };
  const conditionAfter = (sql: string): string => {
    const { ctx } = bindRow(table, parseExpression(sql), sql, 'index predicates');
    return withTypeRenamed(sql, ctx, before, after);
  };
  const keyAfter = (key: readonly IndexColumn[]): IndexColumn[] =>
    key.map((column) => {
      const { expression } = column;
      return expression === undefined
        ? column
        : { ...column, expression: expressionAfter(expression) };
    });
  const indexes = table.indexes.map((index) => ({
    ...index,
    where: index.where === undefined ? undefined : conditionAfter(index.where),
    whereTypes: mapEmbedded(index.whereTypes, typeAfter),
    columns: keyAfter(index.columns),
  }));
  // The partitions get their copies of the key from the parent at the end of the statement.
  const key = table.family?.key;
  const family = table.family && {
    ...table.family,
    key: key && { ...key, columns: keyAfter(key.columns) },
  };
  return { columns, checks, indexes, family };
}

interface NamedType {
  readonly name: string;
  readonly type: SqlType;
}

/**
 * Returns the form in which an expression over the table's row is stored. Types and functions get their schemas, and
 * `(t).a` becomes `a`, so that every column that the expression reads appears as a column reference.
 */
function toStore(expr: Expr, table: TableDescriptor): Expr {
  const isColumn = (name: string | undefined): boolean =>
    table.columns.some((column) => column.name === name);
  const isOwnRow = (row: Expr): boolean =>
    row.kind === 'star ref' || (row.kind === 'column ref' && !isColumn(row.parts.at(-1)));
  const change = (node: unknown): unknown => {
    if (typeof node !== 'object' || node === null) return node;
    const part = node as Expr;
    if (
      part.kind === 'column ref' &&
      isSystemUser(part) &&
      !isColumn('system_user') &&
      table.name !== 'system_user'
    ) {
      return plainCall('pg_catalog', 'system_user', [], part.position);
    }
    return part.kind === 'field' && isColumn(part.name) && isOwnRow(part.operand)
      ? { kind: 'column ref', parts: [part.name], position: part.position }
      : mapChildren(node, change);
  };
  const types = typesEmbeddedIn(table);
  return withOperatorSchemas(withTypeSchemas(change(expr) as Expr, types), types, table.columns);
}

/** Compiles an expression now, and again if it is evaluated in a database with a locale. */
function computedInSession(
  text: SqlSource,
  types: readonly Embedded[],
  bind: (ctx: BindContext) => Scalar,
): Computed {
  let collation: Collation | undefined;
  let compute = computed(bind(contextOf(text, types)));
  return (evalContext) => {
    const { defaultCollation } = evalContext;
    if (defaultCollation !== collation)
      compute = computed(bind(contextOf(text, types, [], undefined, defaultCollation)));
    collation = defaultCollation;
    return compute(evalContext);
  };
}

function boundDefault(
  expr: Expr,
  column: NamedType,
  text: string,
  named: readonly Embedded[] = [],
): Scalar {
  return bindDefaultIn(contextOf(text, [column.type, ...named]), expr, column);
}

function bindDefaultIn(
  ctx: BindContext,
  expr: Expr,
  column: NamedType,
  use: ValueUse = 'DEFAULT expressions',
): Scalar {
  const binder = new ExpressionBinder(ctx, new Scope().in(use));
  const placed = binder.placed(expr);
  if (hasSubquery(placed.scalar)) {
    throw ctx.refused(
      `cannot use subquery in ${use === 'partition bound' ? use : 'DEFAULT expression'}`,
      expr.position,
    );
  }
  return defaultFor(ctx, placed, column);
}

function defaultFor(
  ctx: BindContext,
  placed: { readonly scalar: Scalar; readonly position: number },
  column: NamedType,
): Scalar {
  try {
    return coerceToColumn(ctx, placed, column);
  } catch (error) {
    if (!(error instanceof SqlError) || error.sqlState !== SQLSTATE.DATATYPE_MISMATCH) throw error;
    throw new SqlError(
      SQLSTATE.DATATYPE_MISMATCH,
      `column "${column.name}" is of type ${displayName(column.type)}` +
        ` but default expression is of type ${displayName(placed.scalar.type)}`,
      { hint: 'You will need to rewrite or cast the expression.' },
    );
  }
}

/**
 * The stored texts of valid defaults that use only built-in types and functions, and no literal that depends on the
 * session. Most columns of a schema share a few of them, such as `now()`.
 */
const builtInDefaults = new ProcessCache<string>();

function defaultSql(
  expr: Expr,
  column: NamedType,
  {
    text,
    evalContext,
    writer,
  }: {
    readonly text: string;
    readonly evalContext: EvalContext;
    readonly writer: EvalContext | undefined;
  },
  types: readonly Embedded[],
  use: ValueUse,
): string {
  const { dateOrder } = evalContext;
  const { type } = column;
  const isShared = types.length === 1 && isSimpleBuiltIn(type) && !hasQuery(expr);
  const key =
    isShared && `${use} ${dateOrder} ${type.oid} ${type.modifier} ${printExpression(expr)}`;
  const known = key === false ? undefined : builtInDefaults.get(key);
  if (known !== undefined) return known;
  const ctx = contextOf({ text, dateOrder }, types);
  if (expr.kind === 'column ref' && !isSystemUser(expr)) {
    const place = use === 'partition bound' ? use : 'DEFAULT';
    throw ctx.refused(`cannot use column reference in ${place} expression`, expr.position);
  }
  bindDefaultIn(ctx, withUserCalls(expr, types), column, use);
  // A partition bound is evaluated at once.
  const qualified = use === 'partition bound' ? expr : withQualifiedObjects(expr, ctx, writer);
  const fixed = withFixedLiterals(qualified, ctx, evalContext, RELATIVE_TIME);
  const sql = printExpression(withOperatorSchemas(withTypeSchemas(fixed, types), types));
  if (key !== false && ctx.sessionLiterals === undefined) builtInDefaults.set(key, sql);
  return sql;
}

/** Compiles the conversion for ALTER COLUMN ... TYPE: a function from an old row to the column's new value. */
function conversion(
  table: TableDescriptor,
  change: {
    readonly column: ColumnDescriptor;
    readonly type: SqlType;
    readonly using: Expr | undefined;
  },
  text: string,
  evalContext: EvalContext,
): (row: readonly Datum[]) => Datum {
  const { column, type, using } = change;
  const ctx = contextOf(text, [type, ...typesEmbeddedIn(table)], [], undefined, table.collation);
  const target = bindTarget(ctx, table);
  const { tables, columns } = target;
  const binder = new ExpressionBinder(
    ctx,
    new Scope({ tables, columns }).in('transform expressions'),
  );
  const expr: Expr = using ?? { kind: 'column ref', parts: [column.name], position: 0 };
  const placed = binder.placed(expr);
  let scalar: Scalar;
  try {
    scalar = coerceToColumn(ctx, placed, { name: column.name, type });
  } catch (error) {
    const isMismatch = error instanceof SqlError && error.sqlState === SQLSTATE.DATATYPE_MISMATCH;
    if (!isMismatch) throw error;
    const what = using === undefined ? 'column' : 'result of USING clause for column';
    throw new SqlError(
      SQLSTATE.DATATYPE_MISMATCH,
      `${what} "${column.name}" cannot be cast automatically to type ${displayName(type)}`,
      {
        hint:
          using === undefined
            ? `You might need to specify "USING ${column.name}::${formatType(type)}".`
            : 'You might need to add an explicit cast.',
      },
    );
  }
  if (someScalar(scalar, (part) => part.kind === 'subquery')) {
    throw notSupported('cannot use subquery in transform expression');
  }
  const compiled = compileRow({ scalar, target });
  const frame = frameOf(evalContext);
  return (row) => compiled(row, frame);
}
