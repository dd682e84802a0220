/**
 * Deparses expressions and queries to SQL text, for storage in the catalog and for display. Parsing the output gives
 * the same tree, apart from positions. To ensure that, every compound operand is parenthesized and every ambiguous name
 * is quoted. Data-modifying statements in WITH are rejected.
 */
import { notSupported } from '../../errors/sql-error.ts';
import { unreachable } from '../../../base/assert.ts';
import type {
  Case,
  CommonTableExpr,
  Expr,
  FrameBound,
  FromItem,
  FunctionCall,
  FunctionTable,
  GroupingItem,
  Join,
  Like,
  LockingClause,
  QualifiedName,
  Query,
  QueryBody,
  RowsFrom,
  Select,
  SelectItem,
  SetOperation,
  SortItem,
  Subscript,
  Subscripted,
  TableAlias,
  TableRef,
  TypeName,
  Window,
  WithClause,
} from '../ast/ast.ts';
import { printJsonCall, printJsonFormat } from './print-json.ts';
import { KEYWORD_CLASSES } from '../lexer/keywords.ts';
import type { Keyword } from '../lexer/keywords.ts';

/** The SQL spelling of built-in types, by catalog name. */
const TYPE_WORDS: ReadonlyMap<string, string> = new Map([
  ['int2', 'smallint'],
  ['int4', 'integer'],
  ['int8', 'bigint'],
  ['float4', 'real'],
  ['float8', 'double precision'],
  ['numeric', 'numeric'],
  ['bool', 'boolean'],
  ['bpchar', 'character'],
  ['varchar', 'character varying'],
  ['bit', 'bit'],
  ['varbit', 'bit varying'],
  ['time', 'time'],
  ['timestamp', 'timestamp'],
  ['interval', 'interval'],
]);

/**
 * Quotes an identifier if necessary. A lower-case name needs no quotes unless it is a keyword outside the unreserved
 * class.
 */
export function quoteIdentifier(name: string): string {
  const wordClass = KEYWORD_CLASSES.get(name as Keyword);
  const isPlain = /^[a-z_][a-z0-9_]*$/u.test(name);
  if (isPlain && (wordClass === undefined || wordClass === 'unreserved')) return name;
  return `"${name.replaceAll('"', '""')}"`;
}

/**
 * Quotes every name, and joins them with dots. Use it in statements for other servers and in replication commands,
 * whose keywords differ.
 */
export function quoteAlways(...names: readonly string[]): string {
  return names.map((name) => `"${name.replaceAll('"', '""')}"`).join('.');
}

export function quoteLiteral(value: string): string {
  return `'${value.replaceAll("'", "''")}'`;
}

export function printQualifiedName(name: QualifiedName): string {
  const parts = [name.catalog, name.schema, name.name];
  return parts.flatMap((part) => (part === undefined ? [] : [quoteIdentifier(part)])).join('.');
}

export function printType(type: TypeName): string {
  return printScalarType(type) + '[]'.repeat(type.arrayDimensions);
}

function printScalarType(type: TypeName): string {
  const modifiers =
    type.modifiers.length === 0 ? '' : `(${type.modifiers.map(printExpression).join(', ')})`;
  if (type.schema === 'pg_catalog') {
    const zoned = /^(time|timestamp)tz$/u.exec(type.name)?.[1];
    if (zoned !== undefined) return `${zoned}${modifiers} with time zone`;
    const words = TYPE_WORDS.get(type.name);
    // The keywords `character` and `bit` without a length mean length 1, so they cannot stand for the unconstrained
    // catalog types.
    const needsLength = type.name === 'bpchar' || type.name === 'bit';
    if (words !== undefined && (modifiers !== '' || !needsLength)) {
      const fields = type.intervalFields === undefined ? '' : ` ${type.intervalFields}`;
      return words + modifiers + fields;
    }
  }
  const schema = type.schema === undefined ? '' : `${quoteIdentifier(type.schema)}.`;
  return schema + quoteIdentifier(type.name) + modifiers;
}

/** Prints an expression as an operand. Adds parentheses unless the expression is atomic. */
function operand(expr: Expr): string {
  switch (expr.kind) {
    case 'number':
    case 'string':
    case 'bit string':
    case 'boolean':
    case 'null':
    case 'parameter':
    case 'column ref':
    case 'function call':
    case 'coalesce':
    case 'nullif':
    case 'greatest':
    case 'least':
    case 'grouping':
    case 'array':
    case 'row':
    case 'scalar subquery':
    case 'array subquery':
    case 'sql value function':
      return printExpression(expr);
    default:
      return `(${printExpression(expr)})`;
  }
}

function list(exprs: readonly Expr[]): string {
  return exprs.map(printExpression).join(', ');
}

function not(negated: boolean): string {
  return negated ? 'NOT ' : '';
}

export function operatorSymbol(symbol: string, schema: string | undefined): string {
  return schema === undefined ? symbol : `OPERATOR(${quoteIdentifier(schema)}.${symbol})`;
}

export function printExpression(expr: Expr): string {
  switch (expr.kind) {
    case 'number':
      return expr.text;
    case 'string':
      return quoteLiteral(expr.value);
    case 'bit string':
      return `${expr.base}'${expr.digits}'`;
    case 'boolean':
      return expr.value ? 'true' : 'false';
    case 'null':
      return 'NULL';
    case 'default':
      return 'DEFAULT';
    case 'parameter':
      return `$${expr.index}`;
    case 'column ref':
      return expr.parts.map(quoteIdentifier).join('.');
    case 'star ref':
      return `${expr.qualifier.map(quoteIdentifier).join('.')}.*`;
    case 'sql value function': {
      const precision = expr.precision === undefined ? '' : `(${expr.precision})`;
      return expr.name.toUpperCase() + precision;
    }
    case 'exists':
      return `EXISTS (${printQuery(expr.query)})`;
    case 'scalar subquery':
      return `(${printQuery(expr.query)})`;
    case 'array subquery':
      return `ARRAY(${printQuery(expr.query)})`;
    case 'in subquery':
      return `${operand(expr.operand)} ${not(expr.negated)}IN (${printQuery(expr.query)})`;
    case 'case':
      return printCase(expr);
    case 'function call':
      return printCall(expr);
    default:
      return printOperation(expr);
  }
}

type Operation = Exclude<
  Expr,
  {
    kind:
      | 'number'
      | 'string'
      | 'bit string'
      | 'boolean'
      | 'null'
      | 'default'
      | 'parameter'
      | 'column ref'
      | 'star ref'
      | 'sql value function'
      | 'exists'
      | 'scalar subquery'
      | 'array subquery'
      | 'in subquery'
      | 'case'
      | 'function call';
  }
>;

function printOperation(expr: Operation): string {
  switch (expr.kind) {
    case 'unary':
      return `${operatorSymbol(expr.operator, expr.schema)} ${operand(expr.operand)}`;
    case 'binary': {
      const symbol = operatorSymbol(expr.operator, expr.schema);
      return `${operand(expr.left)} ${symbol} ${operand(expr.right)}`;
    }
    case 'not':
      return `NOT ${operand(expr.operand)}`;
    case 'and':
      return expr.operands.map(operand).join(' AND ');
    case 'or':
      return expr.operands.map(operand).join(' OR ');
    case 'cast':
      return `${castOperand(expr.operand)}::${printType(expr.type)}`;
    case 'collate':
      return `${operand(expr.operand)} COLLATE ${printQualifiedName(expr.collation)}`;
    case 'coalesce':
    case 'greatest':
    case 'least':
      return `${expr.kind.toUpperCase()}(${list(expr.operands)})`;
    case 'json format':
      return `${operand(expr.operand)} ${printJsonFormat(expr)}`;
    case 'is json': {
      const itemType = expr.itemType === 'value' ? '' : ` ${expr.itemType.toUpperCase()}`;
      return `${operand(expr.operand)} IS ${not(expr.negated)}JSON${itemType}${expr.isUnique ? ' WITH UNIQUE KEYS' : ''}`;
    }
    case 'nullif':
      return `NULLIF(${list([expr.left, expr.right])})`;
    case 'grouping':
      return `GROUPING(${list(expr.args)})`;
    case 'array':
      return `ARRAY[${list(expr.elements)}]`;
    case 'row':
      return `ROW(${list(expr.fields)})`;
    case 'field':
      return `(${printExpression(expr.operand)}).${expr.name === undefined ? '*' : quoteIdentifier(expr.name)}`;
    case 'subscript':
      return printSubscripted(expr);
    default:
      return printTest(expr);
  }
}

type Test = Extract<
  Expr,
  {
    kind: 'is null' | 'is boolean' | 'is distinct' | 'between' | 'in list' | 'like' | 'quantified';
  }
>;

function printTest(expr: Test): string {
  switch (expr.kind) {
    case 'is null':
      return `${operand(expr.operand)} IS ${not(expr.negated)}NULL`;
    case 'is boolean': {
      const value = expr.value === undefined ? 'UNKNOWN' : expr.value ? 'TRUE' : 'FALSE';
      return `${operand(expr.operand)} IS ${not(expr.negated)}${value}`;
    }
    case 'is distinct':
      return `${operand(expr.left)} IS ${not(expr.negated)}DISTINCT FROM ${operand(expr.right)}`;
    case 'between': {
      const word = expr.symmetric ? 'BETWEEN SYMMETRIC' : 'BETWEEN';
      const bounds = `${operand(expr.low)} AND ${operand(expr.high)}`;
      return `${operand(expr.operand)} ${not(expr.negated)}${word} ${bounds}`;
    }
    case 'in list':
      return `${operand(expr.operand)} ${not(expr.negated)}IN (${list(expr.items)})`;
    case 'like':
      return printLike(expr);
    case 'quantified': {
      const { left, operator, schema, quantifier, right } = expr;
      const values = right.kind === 'query' ? printQuery(right) : printExpression(right);
      const symbol = operatorSymbol(operator, schema);
      return `${operand(left)} ${symbol} ${quantifier.toUpperCase()} (${values})`;
    }
    default:
      return unreachable(expr);
  }
}

/** Prints the operand of a cast. A nested cast needs no parentheses, as in `a::int::text`. */
function castOperand(expr: Expr): string {
  return expr.kind === 'cast' ? printExpression(expr) : operand(expr);
}

function printLike(expr: Like): string {
  const word = expr.caseInsensitive ? 'ILIKE' : 'LIKE';
  const escape = expr.escape === undefined ? '' : ` ESCAPE ${operand(expr.escape)}`;
  return `${operand(expr.operand)} ${not(expr.negated)}${word} ${operand(expr.pattern)}${escape}`;
}

function printSubscripted({ operand, subscripts }: Subscripted): string {
  const isBare = operand.kind === 'column ref' || operand.kind === 'parameter';
  const array = isBare ? printExpression(operand) : `(${printExpression(operand)})`;
  return array + subscripts.map(printSubscript).join('');
}

export function printSubscript({ isSlice, lower, upper }: Subscript): string {
  const [first, last] = [lower, upper].map((e) => (e === undefined ? '' : printExpression(e)));
  return isSlice ? `[${first}:${last}]` : `[${last}]`;
}

export function printCase(expr: Case, print = printExpression): string {
  const parts = ['CASE'];
  if (expr.operand !== undefined) parts.push(operand(expr.operand));
  for (const { when, then } of expr.branches) {
    parts.push(`WHEN ${print(when)} THEN ${print(then)}`);
  }
  if (expr.otherwise !== undefined) parts.push(`ELSE ${print(expr.otherwise)}`);
  parts.push('END');
  return parts.join(' ');
}

const JSON_PRINTERS = {
  // Without parentheses, IS JSON would take the UNIQUE KEYS clause of the call for its own.
  expr: (expr: Expr): string => (expr.kind === 'is json' ? operand(expr) : printExpression(expr)),
  type: printType,
  query: printQuery,
  name: quoteIdentifier,
};

export function printCall(call: FunctionCall, printArgument = printExpression): string {
  const order = call.orderBy.length === 0 ? '' : ` ORDER BY ${printSort(call.orderBy)}`;
  const filter = call.filter === undefined ? '' : ` FILTER (WHERE ${printExpression(call.filter)})`;
  const over = call.over === undefined ? '' : ` OVER ${printWindow(call.over)}`;
  if (call.json !== undefined) return printJsonCall(JSON_PRINTERS, call, order) + filter + over;
  const schema = call.schema === undefined ? '' : `${quoteIdentifier(call.schema)}.`;
  const args = call.args.map((arg, i) => {
    const name = call.argNames[i];
    const variadic = call.isVariadic && i === call.args.length - 1 ? 'VARIADIC ' : '';
    const prefix = name === undefined ? '' : `${quoteIdentifier(name)} => `;
    return variadic + prefix + printArgument(arg);
  });
  const distinct = call.isDistinct ? 'DISTINCT ' : '';
  const within =
    call.withinGroup.length === 0 ? '' : ` WITHIN GROUP (ORDER BY ${printSort(call.withinGroup)})`;
  const content = call.isStar ? '*' : distinct + args.join(', ') + order;
  return `${schema}${quoteIdentifier(call.name)}(${content})${within}${filter}${over}`;
}

function printWindow(window: Window): string {
  if (window.kind === 'window name') return quoteIdentifier(window.name);
  const { base, partitionBy, orderBy, frame } = window;
  const parts: string[] = [];
  if (base !== undefined) parts.push(quoteIdentifier(base));
  if (partitionBy.length > 0) parts.push(`PARTITION BY ${list(partitionBy)}`);
  if (orderBy.length > 0) parts.push(`ORDER BY ${printSort(orderBy)}`);
  if (frame !== undefined) {
    const { mode, start, end, exclusion } = frame;
    parts.push(`${mode.toUpperCase()} BETWEEN ${printBound(start)} AND ${printBound(end)}`);
    if (exclusion !== undefined) parts.push(`EXCLUDE ${exclusion.toUpperCase()}`);
  }
  return `(${parts.join(' ')})`;
}

function printBound({ kind, offset }: FrameBound): string {
  return (offset === undefined ? '' : `${operand(offset)} `) + kind.toUpperCase();
}

function printSort(items: readonly SortItem[]): string {
  const printed = items.map((item) => {
    const direction = item.descending ? ' DESC' : '';
    const using = item.usingOperator === undefined ? '' : ` USING ${item.usingOperator}`;
    const nulls =
      item.nullsFirst === undefined ? '' : item.nullsFirst ? ' NULLS FIRST' : ' NULLS LAST';
    return printExpression(item.expr) + direction + using + nulls;
  });
  return printed.join(', ');
}

// -- queries ----------------------------------------------------------------------------------------------------

export function printQuery(query: Query): string {
  const { body, orderBy, limit, offset, withTies, locking } = query;
  const parts: string[] = [];
  if (query.with !== undefined) parts.push(printWith(query.with, printOnlyQuery));
  parts.push(printBody(body));
  if (orderBy.length > 0) parts.push(`ORDER BY ${printSort(orderBy)}`);
  if (offset !== undefined) parts.push(`OFFSET ${operand(offset)}`);
  if (limit !== undefined) {
    parts.push(
      withTies ? `FETCH FIRST ${operand(limit)} ROWS WITH TIES` : `LIMIT ${operand(limit)}`,
    );
  }
  return [...parts, ...locking.map(printLocking)].join(' ');
}

type PrintStatement = (statement: CommonTableExpr['statement']) => string;

function printOnlyQuery(statement: CommonTableExpr['statement']): string {
  if (statement.kind !== 'query')
    throw notSupported('data-modifying statements in WITH are not supported in stored definitions');
  return printQuery(statement);
}

export function printWith({ recursive, ctes }: WithClause, print: PrintStatement): string {
  return `WITH ${recursive ? 'RECURSIVE ' : ''}${ctes.map((cte) => printCte(cte, print)).join(', ')}`;
}

function printCte(definition: CommonTableExpr, print: PrintStatement): string {
  const { name, columns, materialized, statement, search, cycle } = definition;
  const kind = materialized === undefined ? '' : `${not(!materialized)}MATERIALIZED `;
  const parts = [`${quoteIdentifier(name)}${names(columns)} AS ${kind}(${print(statement)})`];
  if (search !== undefined) {
    const how = search.isDepthFirst ? 'DEPTH' : 'BREADTH';
    const by = search.columns.map(quoteIdentifier).join(', ');
    parts.push(`SEARCH ${how} FIRST BY ${by} SET ${quoteIdentifier(search.sequence)}`);
  }
  if (cycle !== undefined) {
    const { values } = cycle;
    parts.push(`CYCLE ${cycle.columns.map(quoteIdentifier).join(', ')}`);
    parts.push(`SET ${quoteIdentifier(cycle.mark)}`);
    if (values !== undefined) {
      parts.push(`TO ${operand(values.to)} DEFAULT ${operand(values.otherwise)}`);
    }
    parts.push(`USING ${quoteIdentifier(cycle.path)}`);
  }
  return parts.join(' ');
}

/** Prints a parenthesized list of names, or nothing if the list is empty. */
function names(list: readonly string[]): string {
  return list.length === 0 ? '' : `(${list.map(quoteIdentifier).join(', ')})`;
}

function printBody(body: QueryBody): string {
  switch (body.kind) {
    case 'select':
      return printSelect(body);
    case 'values':
      return `VALUES ${body.rows.map((row) => `(${list(row)})`).join(', ')}`;
    case 'set operation':
      return printSetOperation(body);
    case 'query':
      return `(${printQuery(body)})`;
  }
}

/** Uses a loop instead of recursion, because a chain can have thousands of operands. */
function printSetOperation(operation: SetOperation): string {
  const parts: string[] = [];
  let first: QueryBody = operation;
  for (; first.kind === 'set operation'; first = first.left) {
    parts.push(
      `${first.operator.toUpperCase()}${first.all ? ' ALL' : ''} ${printBody(first.right)}`,
    );
  }
  return [printBody(first), ...parts.reverse()].join(' ');
}

function printSelect(select: Select): string {
  const { distinct, items, from, where, groupBy, having, windows } = select;
  const parts = ['SELECT'];
  if (distinct !== undefined) {
    parts.push(distinct === 'all' ? 'DISTINCT' : `DISTINCT ON (${list(distinct)})`);
  }
  if (items.length > 0) parts.push(items.map(printItem).join(', '));
  if (from.length > 0) parts.push(`FROM ${from.map(printFrom).join(', ')}`);
  if (where !== undefined) parts.push(`WHERE ${printExpression(where)}`);
  if (groupBy !== undefined) {
    const distinct = groupBy.isDistinct ? 'DISTINCT ' : '';
    parts.push(`GROUP BY ${distinct}${groupBy.items.map(printGroupingItem).join(', ')}`);
  }
  if (having !== undefined) parts.push(`HAVING ${printExpression(having)}`);
  if (windows.length > 0) {
    const defined = windows.map(
      ({ name, spec }) => `${quoteIdentifier(name)} AS ${printWindow(spec)}`,
    );
    parts.push(`WINDOW ${defined.join(', ')}`);
  }
  return parts.join(' ');
}

function printGroupingItem(item: GroupingItem): string {
  switch (item.kind) {
    case 'all':
    case 'rollup':
    case 'cube':
    case 'grouping sets': {
      const word = item.kind === 'all' ? '' : `${item.kind.toUpperCase()} `;
      return `${word}(${item.items.map(printGroupingItem).join(', ')})`;
    }
    case 'function call':
      // Without parentheses, a call to a function named `cube` or `rollup` would be parsed as grouping sets.
      return ['cube', 'rollup'].includes(item.name) ? `(${printCall(item)})` : printCall(item);
    default:
      return printExpression(item);
  }
}

export function printItem(item: SelectItem): string {
  if (item.kind === 'select star') return [...item.qualifier.map(quoteIdentifier), '*'].join('.');
  const alias = item.alias === undefined ? '' : ` AS ${quoteIdentifier(item.alias)}`;
  return printExpression(item.expr) + alias;
}

function printAlias(alias: TableAlias | undefined): string {
  return alias === undefined ? '' : ` AS ${quoteIdentifier(alias.name)}${names(alias.columns)}`;
}

export function printFrom(item: FromItem): string {
  switch (item.kind) {
    case 'table ref':
      return printTableRef(item);
    case 'derived table':
      return `${item.lateral ? 'LATERAL ' : ''}(${printQuery(item.query)})${printAlias(item.alias)}`;
    case 'function table':
      return printFunctionTable(item, printTableCall(item.call));
    case 'rows from': {
      const functions = item.functions.map(({ call, columnDefinitions }) => {
        return printTableCall(call) + printDefinitions(undefined, columnDefinitions);
      });
      return printFunctionTable(item, `ROWS FROM (${functions.join(', ')})`);
    }
    case 'join':
      return printJoin(item);
  }
}

function printTableRef({ only, name, alias, sample }: TableRef): string {
  const table = `${only ? 'ONLY ' : ''}${printQualifiedName(name)}${printAlias(alias)}`;
  if (sample === undefined) return table;
  const { method, args, seed } = sample;
  const repeatable = seed === undefined ? '' : ` REPEATABLE (${printExpression(seed)})`;
  return `${table} TABLESAMPLE ${printQualifiedName(method)} (${list(args)})${repeatable}`;
}

function printTableCall(call: FunctionTable['call']): string {
  return call.kind === 'cast'
    ? `CAST(${printExpression(call.operand)} AS ${printType(call.type)})`
    : printExpression(call);
}

function printFunctionTable(item: FunctionTable | RowsFrom, shown: string): string {
  const { lateral, withOrdinality, alias, columnDefinitions } = item;
  const ordinality = withOrdinality ? ' WITH ORDINALITY' : '';
  const as = printDefinitions(alias, columnDefinitions);
  return `${lateral ? 'LATERAL ' : ''}${shown}${ordinality}${as}`;
}

function printDefinitions(
  alias: TableAlias | undefined,
  columns: FunctionTable['columnDefinitions'],
): string {
  if (columns.length === 0) return printAlias(alias);
  const definitions = columns.map(
    ({ name, type }) => `${quoteIdentifier(name)} ${printType(type)}`,
  );
  return ` AS ${alias === undefined ? '' : quoteIdentifier(alias.name)}(${definitions.join(', ')})`;
}

function printJoin(join: Join): string {
  const { joinType, natural, left, right, on, using, usingAlias, alias } = join;
  const word = joinType === 'inner' ? 'JOIN' : `${joinType.toUpperCase()} JOIN`;
  const inner = right.kind === 'join' && right.alias === undefined;
  const sides = [printFrom(left), inner ? `(${printFrom(right)})` : printFrom(right)];
  const joined = sides.join(` ${natural ? 'NATURAL ' : ''}${word} `);
  let condition = on === undefined ? '' : ` ON ${operand(on)}`;
  if (using.length > 0) condition = ` USING ${names(using.map(({ name }) => name))}`;
  if (usingAlias !== undefined) condition += ` AS ${quoteIdentifier(usingAlias.name)}`;
  return alias === undefined ? joined + condition : `(${joined}${condition})${printAlias(alias)}`;
}

function printLocking({ strength, of, wait }: LockingClause): string {
  const tables = of.length === 0 ? '' : ` OF ${of.map(printQualifiedName).join(', ')}`;
  return `FOR ${strength.toUpperCase()}${tables}${wait === 'block' ? '' : ` ${wait.toUpperCase()}`}`;
}

const QUOTED_OR_OPERATOR = /'(?:[^']|'')*'|"[^"]*"|OPERATOR\(((?:"[^"]*")+|[^".]+)\.([^)]+)\)/g;

/** Removes the schemas of operators from printed SQL: all of them, or only those in `path`. */
export function withPlainOperators(sql: string, path?: readonly string[]): string {
  return sql.replaceAll(QUOTED_OR_OPERATOR, (whole, schema?: string, symbol?: string) =>
    path?.some((each) => quoteIdentifier(each) === schema) === false ? whole : (symbol ?? whole),
  );
}
