/**
 * Deparses defaults and domain checks in PostgreSQL's format. The format matters because clients infer a default's type
 * from its text.
 */
import type { Expr, FunctionCall } from '../../parser/ast/ast.ts';
import { columnNames } from '../../parser/ast/column-names.ts';
import { parseExpression } from '../../parser/parse.ts';
import { printExpression, quoteLiteral } from '../../parser/print/print.ts';
import type { SqlType, DomainCheck } from '../../types/sql-type.ts';
import type { ColumnDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { writtenType } from '../../catalog/types/type-names.ts';
import { deparseExpression } from '../../parser/print/print-pretty.ts';
import { withoutDomain } from '../../types/sql-type.ts';
import { formatType } from '../../types/type-registry.ts';
import type { RoutineParameter } from '../../catalog/routines/routines.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';
import { withCurrentNames } from './deparse-view.ts';
import { explicitForm } from '../../compile/explicit-form.ts';
import { withExplicitCasts } from '../../binder/expressions/explicit-casts.ts';
import type { DeparseStyle } from '../../functions/catalog-lookups.ts';
import { contextOf, domainBinder } from '../../compile/row-expressions.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { ProcessCache } from '../../../base/cache/process-cache.ts';

const columns = new ProcessCache<ReadonlySet<string>>();

/** Returns the names of the columns that a CHECK expression references. */
export function columnsOfSql(sql: string): ReadonlySet<string> {
  let found = columns.get(sql);
  if (found === undefined) {
    found = new Set(columnNames(parseExpression(sql)));
    columns.set(sql, found);
  }
  return found;
}

type Defaulted = Pick<ColumnDescriptor, 'type'> &
  Partial<Pick<ColumnDescriptor, 'defaultSql' | 'generatedSql'>>;

const defaults = new WeakMap<Defaulted, string>();

/**
 * Deparses a column default as PostgreSQL does, for example `'x'::text`, `nextval('public.t_a_seq'::regclass)` or
 * `'-1'::integer`.
 */
export function deparseDefault(column: Defaulted): string {
  return defaults.getOrInsertComputed(column, () =>
    deparseDefaultSql(column.defaultSql ?? column.generatedSql ?? 'NULL', column.type),
  );
}

export function deparseDefaultSql(sql: string, type: SqlType): string {
  return deparse(parseExpression(sql), withoutDomain(type));
}

/** Deparses a routine parameter's default, or returns undefined if the parameter has none. */
export function deparseParameterDefault(
  schema: SchemaSnapshot,
  { defaultSql, defaultUses = [], type: then }: RoutineParameter,
): string | undefined {
  const type = schema.currentType(then);
  if (defaultSql === 'NULL') return `NULL::${writtenType(type)}`;
  if (defaultSql === undefined) return undefined;
  const expr = withCurrentNames(parseExpression(defaultSql), defaultUses, (id) =>
    schema.descriptor(id),
  );
  return deparseDefaultSql(printExpression(expr), type);
}

/** Deparses a stored expression, or a comma-separated list of them, such as index expressions or parameter defaults. */
export function deparseList(
  sql: string,
  table: TableDescriptor | undefined,
  { isPretty, format }: DeparseStyle,
): string {
  if (sql.startsWith('({QUERY ')) {
    const message = 'input is a query, not an expression';
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
  }
  const { args } = parseExpression(`list(${sql})`) as FunctionCall;
  const shown = table === undefined ? args : args.map((each) => explicitForm(table, each, format));
  return shown.map((each) => deparseExpression(each, isPretty)).join(', ');
}

/** Matches a string literal, a quoted identifier, or the keyword VALUE in a domain constraint. */
const QUOTED_OR_VALUE = /'(?:[^']|'')*'|"(?:[^"]|"")*"|(?<![.:\w])value(?![\w(])/g;

export function deparseDomainCheck(
  base: SqlType,
  { sql, types = [], isNotValidated }: DomainCheck,
  { isPretty, format }: DeparseStyle,
): string {
  const { binder } = domainBinder(contextOf(sql, [base, ...types]), base);
  const expr = withExplicitCasts(binder, parseExpression(sql), format);
  const condition = deparseExpression(expr, isPretty).replaceAll(QUOTED_OR_VALUE, (word) =>
    word === 'value' ? 'VALUE' : word,
  );
  return `CHECK (${condition})${isNotValidated === true ? ' NOT VALID' : ''}`;
}

function deparse(expr: Expr, type: SqlType): string {
  switch (expr.kind) {
    case 'string':
      // The fields of an interval type decide what its literals mean: '1' can be a year or a second.
      return `${quoteLiteral(expr.value)}::${type.name === 'interval' ? formatType(type) : writtenType(type)}`;
    case 'unary':
      return expr.operator === '-' && expr.operand.kind === 'number'
        ? `'-${expr.operand.text}'::${expr.operand.isInteger ? 'integer' : 'numeric'}`
        : printExpression(expr);
    case 'function call': {
      const [sequence] = expr.args;
      return expr.name === 'nextval' && sequence?.kind === 'string'
        ? `nextval(${quoteLiteral(sequence.value)}::regclass)`
        : printExpression(expr);
    }
    default:
      return printExpression(expr);
  }
}
