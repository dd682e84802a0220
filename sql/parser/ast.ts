/**
 * The syntax tree: immutable tagged values, one per construct, made by the grammar and never changed afterwards. It
 * says what was written, not what it means: names are not resolved, types not checked, `*` not expanded.
 *
 * Conventions
 * - `position` is the 0-based offset (UTF-16 units) of the node in the text given to `parseStatements`, at the place
 *   where Postgres would put its error cursor: an operator's node points at the operator, a cast's at `::` or `CAST`,
 *   everything else at its first token. `errorPosition` (sql/errors) makes the wire's position of it.
 * - Identifiers are already folded to lower case unless quoted. Optional parts are present and `undefined`, lists
 *   are present and empty, so that nodes of one kind share a shape.
 * - Special call syntax becomes the function call that Postgres makes of it (see `FunctionCall`).
 */
import type { RowStatement } from './ast-change.ts';

/** `[catalog.][schema.]name` */
export interface QualifiedName {
  readonly catalog: string | undefined;
  readonly schema: string | undefined;
  readonly name: string;
  readonly position: number;
}

/** A plain identifier with its place. */
export interface Identifier {
  readonly name: string;
  readonly position: number;
}

/**
 * A type as written. The types that have words of their own arrive under their catalog name with schema
 * 'pg_catalog': int2 int4 int8 float4 float8 numeric bool bpchar varchar bit varbit time timetz timestamp timestamptz
 * interval (`char` without length is bpchar with modifiers [1]; `float(n)` is resolved to float4 or float8).
 * All others keep the name written ('text', 'serial', '"char"' as 'char' without schema, ...).
 */
export interface TypeName {
  readonly schema: string | undefined;
  readonly name: string;
  /** Of varchar(n), numeric(p, s), timestamp(p): constants in practice, anything in the grammar. */
  readonly modifiers: readonly Expr[];
  /** `year to month` and the like of interval, as words in lower case joined by a space. */
  readonly intervalFields: string | undefined;
  /** Number of `[]`; 0 is a scalar type. */
  readonly arrayDimensions: number;
  readonly position: number;
}

// ---------------------------------------------------------------------------------------------------------------
// Expressions
export type Expr =
  | NumberLiteral
  | StringLiteral
  | BitStringLiteral
  | BooleanLiteral
  | NullLiteral
  | Parameter
  | ColumnRef
  | StarRef
  | FieldAccess
  | Subscripted
  | UnaryOperation
  | BinaryOperation
  | Not
  | LogicalOperation
  | IsNull
  | IsBoolean
  | IsDistinct
  | Between
  | InList
  | InSubquery
  | Like
  | Quantified
  | Cast
  | Collate
  | Case
  | Coalesce
  | NullIf
  | MinMax
  | FunctionCall
  | SqlValueFunction
  | Exists
  | ScalarSubquery
  | ArraySubquery
  | ArrayConstructor
  | Grouping
  | RowConstructor
  | DefaultMarker;

/** Without sign. `text` as written: digits, point, exponent. An integer beyond int8 is numeric, as in Postgres. */
export interface NumberLiteral {
  readonly kind: 'number';
  readonly text: string;
  /** Digits only: int4, int8 or numeric by size; otherwise numeric. */
  readonly isInteger: boolean;
  readonly position: number;
}
/** Of type unknown until its context says more. Escapes and dollar quoting are already resolved. */
export interface StringLiteral {
  readonly kind: 'string';
  readonly value: string;
  readonly position: number;
}
/** `b'01'` or `x'1f'`. */
export interface BitStringLiteral {
  readonly kind: 'bit string';
  readonly base: 'b' | 'x';
  readonly digits: string;
  readonly position: number;
}
export interface BooleanLiteral {
  readonly kind: 'boolean';
  readonly value: boolean;
  readonly position: number;
}
export interface NullLiteral {
  readonly kind: 'null';
  readonly position: number;
}
/** `$1` has index 1. */
export interface Parameter {
  readonly kind: 'parameter';
  readonly index: number;
  readonly position: number;
}

/** `a`, `t.a`, `s.t.a`, `c.s.t.a`: at least one part. */
export interface ColumnRef {
  readonly kind: 'column ref';
  readonly parts: readonly string[];
  readonly position: number;
}
/** `t.*` inside an expression (`count(t.*)`, `row(t.*)`); in a select list it is a `SelectStar`. */
export interface StarRef {
  readonly kind: 'star ref';
  readonly qualifier: readonly string[];
  readonly position: number;
}
/** `(expression).name`; `name` undefined is `(expression).*`. */
export interface FieldAccess {
  readonly kind: 'field';
  readonly operand: Expr;
  readonly name: string | undefined;
  readonly position: number;
}
/** `a[upper]`, or `a[lower:upper]` with `isSlice`. */
export interface Subscripted {
  readonly kind: 'subscript';
  readonly operand: Expr;
  /** All that stand behind each other. */
  readonly subscripts: readonly Subscript[];
  readonly position: number;
}
/** `[upper]`, or a slice `[lower:upper]`, either of which may be missing. */
export interface Subscript {
  readonly isSlice: boolean;
  readonly lower: Expr | undefined;
  readonly upper: Expr | undefined;
}

/** `operator` is the symbol, `<>` for `!=`. `schema` only with OPERATOR(schema.op). */
export interface UnaryOperation {
  readonly kind: 'unary';
  readonly operator: string;
  readonly schema: string | undefined;
  readonly operand: Expr;
  readonly position: number;
}
/** Comparison, arithmetic, `||`, `~`, and every other operator symbol. */
export interface BinaryOperation {
  readonly kind: 'binary';
  readonly operator: string;
  readonly schema: string | undefined;
  readonly left: Expr;
  readonly right: Expr;
  readonly position: number;
}
export interface Not {
  readonly kind: 'not';
  readonly operand: Expr;
  readonly position: number;
}
/** Flattened: `a AND b AND c` is one node of three operands. At least two. */
export interface LogicalOperation {
  readonly kind: 'and' | 'or';
  readonly operands: readonly Expr[];
  readonly position: number;
}

/** `IS [NOT] NULL`, `ISNULL`, `NOTNULL` */
export interface IsNull {
  readonly kind: 'is null';
  readonly operand: Expr;
  readonly negated: boolean;
  readonly position: number;
}
/** `IS [NOT] TRUE | FALSE | UNKNOWN`; unknown is value undefined. */
export interface IsBoolean {
  readonly kind: 'is boolean';
  readonly operand: Expr;
  readonly value: boolean | undefined;
  readonly negated: boolean;
  readonly position: number;
}
export interface IsDistinct {
  readonly kind: 'is distinct';
  readonly left: Expr;
  readonly right: Expr;
  readonly negated: boolean;
  readonly position: number;
}
export interface Between {
  readonly kind: 'between';
  readonly operand: Expr;
  readonly low: Expr;
  readonly high: Expr;
  readonly symmetric: boolean;
  readonly negated: boolean;
  readonly position: number;
}
export interface InList {
  readonly kind: 'in list';
  readonly operand: Expr;
  readonly items: readonly Expr[];
  readonly negated: boolean;
  readonly position: number;
}
export interface InSubquery {
  readonly kind: 'in subquery';
  readonly operand: Expr;
  readonly query: Query;
  readonly negated: boolean;
  readonly position: number;
}
export interface Like {
  readonly kind: 'like';
  readonly operand: Expr;
  readonly pattern: Expr;
  readonly escape: Expr | undefined;
  readonly caseInsensitive: boolean;
  readonly negated: boolean;
  readonly position: number;
}
/** `left operator ANY|ALL (array or subquery)`; SOME is any. `LIKE ANY` has operator `~~`, `!~~`, `~~*`, `!~~*`. */
export interface Quantified {
  readonly kind: 'quantified';
  readonly operator: string;
  readonly schema: string | undefined;
  readonly left: Expr;
  readonly quantifier: 'any' | 'all';
  readonly right: Expr | Query;
  readonly position: number;
}

/** `x::type`, `CAST(x AS type)`, and typed literals: `date '2024-01-01'` is a cast of a string literal, as in Postgres. */
export interface Cast {
  readonly kind: 'cast';
  readonly operand: Expr;
  readonly type: TypeName;
  readonly position: number;
}
export interface Collate {
  readonly kind: 'collate';
  readonly operand: Expr;
  readonly collation: QualifiedName;
  readonly position: number;
}
export interface CaseBranch {
  readonly when: Expr;
  readonly then: Expr;
}
export interface Case {
  readonly kind: 'case';
  readonly operand: Expr | undefined;
  readonly branches: readonly CaseBranch[];
  readonly otherwise: Expr | undefined;
  readonly position: number;
}
export interface Coalesce {
  readonly kind: 'coalesce';
  readonly operands: readonly Expr[];
  readonly position: number;
}
export interface NullIf {
  readonly kind: 'nullif';
  readonly left: Expr;
  readonly right: Expr;
  readonly position: number;
}
export interface MinMax {
  readonly kind: 'greatest' | 'least';
  readonly operands: readonly Expr[];
  readonly position: number;
}

/**
 * A function or aggregate call. Special syntax arrives as Postgres rewrites it, with schema 'pg_catalog':
 * `EXTRACT(f FROM x)` extract('f', x); `SUBSTRING(x FROM a FOR b)` substring(x, a, b) (`FOR b` alone: a is 1);
 * `POSITION(a IN b)` position(b, a); `OVERLAY(x PLACING y FROM a FOR b)` overlay(x, y, a, b);
 * `TRIM([BOTH|LEADING|TRAILING] [c FROM] x)` btrim|ltrim|rtrim(x[, c]); `x AT TIME ZONE z` timezone(z, x).
 */
export interface FunctionCall {
  readonly kind: 'function call';
  readonly schema: string | undefined;
  readonly name: string;
  readonly args: readonly Expr[];
  /** Same length as `args` when any argument is named (`name => value`); else empty. */
  readonly argNames: readonly (string | undefined)[];
  /** `count(*)` */
  readonly isStar: boolean;
  readonly isDistinct: boolean;
  /** The last argument is preceded by VARIADIC. */
  readonly isVariadic: boolean;
  readonly orderBy: readonly SortItem[];
  readonly withinGroup: readonly SortItem[];
  readonly filter: Expr | undefined;
  readonly over: Window | undefined;
  readonly position: number;
}
export type Window = WindowName | WindowSpec;
/** `OVER name`: the very window of that name. */
export interface WindowName {
  readonly kind: 'window name';
  readonly name: string;
  readonly position: number;
}
export interface WindowSpec {
  readonly kind: 'window';
  /** The window that it extends. */
  readonly base: string | undefined;
  readonly partitionBy: readonly Expr[];
  readonly orderBy: readonly SortItem[];
  readonly frame: WindowFrame | undefined;
  readonly position: number;
}
/** Of the WINDOW clause. */
export interface NamedWindow {
  readonly name: string;
  readonly spec: WindowSpec;
}
export interface WindowFrame {
  readonly mode: 'rows' | 'range' | 'groups';
  readonly start: FrameBound;
  readonly end: FrameBound;
  readonly exclusion: 'current row' | 'group' | 'ties' | undefined;
  readonly position: number;
}
export interface FrameBound {
  readonly kind:
    'unbounded preceding' | 'preceding' | 'current row' | 'following' | 'unbounded following';
  /** Of 'preceding' and 'following'. */
  readonly offset: Expr | undefined;
  readonly position: number;
}

/** Called without parentheses. `user` is current_user. */
export interface SqlValueFunction {
  readonly kind: 'sql value function';
  readonly name:
    | 'current_date'
    | 'current_time'
    | 'current_timestamp'
    | 'localtime'
    | 'localtimestamp'
    | 'current_user'
    | 'session_user'
    | 'current_role'
    | 'current_catalog'
    | 'current_schema';
  /** Fractional digits: `CURRENT_TIMESTAMP(3)`. */
  readonly precision: number | undefined;
  readonly position: number;
}

export interface Exists {
  readonly kind: 'exists';
  readonly query: Query;
  readonly position: number;
}
export interface ScalarSubquery {
  readonly kind: 'scalar subquery';
  readonly query: Query;
  readonly position: number;
}
/** `ARRAY(SELECT ...)` */
export interface ArraySubquery {
  readonly kind: 'array subquery';
  readonly query: Query;
  readonly position: number;
}
/** `ARRAY[1, 2]`; nested lists are nested nodes. */
export interface ArrayConstructor {
  readonly kind: 'array';
  readonly elements: readonly Expr[];
  readonly position: number;
}
/** `ROW(...)`, or `(a, b)` with two fields or more. */
export interface RowConstructor {
  readonly kind: 'row';
  readonly fields: readonly Expr[];
  readonly position: number;
}
/** Which of its arguments the set of a row is not grouped by, as bits. */
export interface Grouping {
  readonly kind: 'grouping';
  readonly args: readonly Expr[];
  readonly position: number;
}
/** `DEFAULT`, only in VALUES of INSERT and in SET of UPDATE; refused by the parser's callers elsewhere. */
export interface DefaultMarker {
  readonly kind: 'default';
  readonly position: number;
}

// ---------------------------------------------------------------------------------------------------------------
// Queries
/**
 * `[WITH ...] body [ORDER BY] [LIMIT] [OFFSET] [FOR ...]`: both a statement and what stands in parentheses elsewhere.
 * `TABLE t` is `SELECT * FROM t`. FETCH FIRST n is limit.
 */
export interface Query {
  readonly kind: 'query';
  readonly with: WithClause | undefined;
  readonly body: QueryBody;
  readonly orderBy: readonly SortItem[];
  /** Undefined also for LIMIT ALL. */
  readonly limit: Expr | undefined;
  readonly offset: Expr | undefined;
  /** FETCH FIRST n ROWS WITH TIES */
  readonly withTies: boolean;
  readonly locking: readonly LockingClause[];
  readonly position: number;
}

/** A `Query` as a body is an operand in parentheses of a set operation, with clauses of its own. */
export type QueryBody = Select | Values | SetOperation | Query;

export interface Select {
  readonly kind: 'select';
  /** DISTINCT is 'all'; DISTINCT ON (...) the expressions. */
  readonly distinct: 'all' | readonly Expr[] | undefined;
  readonly items: readonly SelectItem[];
  /** Of the first SELECT of a statement, which is then a CREATE TABLE AS. */
  readonly into?: IntoTable;
  readonly from: readonly FromItem[];
  readonly asOf: AsOf | undefined;
  readonly where: Expr | undefined;
  readonly groupBy: GroupBy | undefined;
  readonly having: Expr | undefined;
  readonly windows: readonly NamedWindow[];
  readonly position: number;
}
export interface GroupBy {
  /** GROUP BY DISTINCT: sets that are alike count once. */
  readonly isDistinct: boolean;
  readonly items: readonly GroupingItem[];
}
export type GroupingItem = Expr | GroupingList;
/** 'all': what is grouped by together, `(a, b)` or `()`. The others make several sets of their items. */
export interface GroupingList {
  readonly kind: 'all' | 'grouping sets' | 'rollup' | 'cube';
  readonly items: readonly GroupingItem[];
  readonly position: number;
}
export interface IntoTable {
  readonly name: QualifiedName;
  readonly persistence: 'permanent' | 'temporary' | 'unlogged';
}
/** AS OF SYSTEM TIME: when the tables are read. */
export interface AsOf {
  readonly time: Expr;
  /** Which of the statement's clauses it is, from 0. */
  readonly index: number;
  readonly position: number;
}
export type SelectItem = SelectExpr | SelectStar;
export interface SelectExpr {
  readonly kind: 'select expr';
  readonly expr: Expr;
  readonly alias: string | undefined;
  readonly position: number;
}
/** `*` (empty qualifier) or `t.*`, `s.t.*` */
export interface SelectStar {
  readonly kind: 'select star';
  readonly qualifier: readonly string[];
  readonly position: number;
}

/** Rows may be of unequal length here: the binder says 42601 `VALUES lists must all be the same length`. */
export interface Values {
  readonly kind: 'values';
  readonly rows: readonly (readonly Expr[])[];
  readonly position: number;
}
/** Left-deep; INTERSECT binds tighter. */
export interface SetOperation {
  readonly kind: 'set operation';
  readonly operator: 'union' | 'intersect' | 'except';
  readonly all: boolean;
  readonly left: QueryBody;
  readonly right: QueryBody;
  readonly position: number;
}

export interface SortItem {
  readonly expr: Expr;
  readonly descending: boolean;
  /** Undefined: Postgres' default, last when ascending, first when descending. */
  readonly nullsFirst: boolean | undefined;
  /** `USING <operator>` instead of ASC or DESC. */
  readonly usingOperator: string | undefined;
  readonly position: number;
}
export interface LockingClause {
  readonly strength: 'update' | 'no key update' | 'share' | 'key share';
  /** OF: aliases; empty is all tables. */
  readonly of: readonly QualifiedName[];
  readonly wait: 'block' | 'nowait' | 'skip locked';
  readonly position: number;
}
export interface WithClause {
  readonly recursive: boolean;
  readonly ctes: readonly CommonTableExpr[];
  readonly position: number;
}
export interface CommonTableExpr {
  readonly name: string;
  readonly columns: readonly string[];
  /** MATERIALIZED true, NOT MATERIALIZED false. */
  readonly materialized: boolean | undefined;
  readonly statement: Query | RowStatement;
  readonly search?: SearchClause;
  readonly cycle?: CycleClause;
  readonly position: number;
}
/** `SEARCH DEPTH FIRST BY a, b SET o` */
export interface SearchClause {
  readonly isDepthFirst: boolean;
  readonly columns: readonly string[];
  readonly sequence: string;
  readonly position: number;
}
/** `CYCLE a, b SET c [TO x DEFAULT y] USING p` */
export interface CycleClause {
  readonly columns: readonly string[];
  readonly mark: string;
  /** Undefined: true and false. */
  readonly values: { readonly to: Expr; readonly otherwise: Expr } | undefined;
  readonly path: string;
  readonly position: number;
}

export type FromItem = TableRef | DerivedTable | FunctionTable | RowsFrom | Join;
export interface TableAlias {
  readonly name: string;
  readonly columns: readonly string[];
  readonly position: number;
}
export interface TableRef {
  readonly kind: 'table ref';
  readonly name: QualifiedName;
  readonly only: boolean;
  readonly alias: TableAlias | undefined;
  readonly sample?: TableSample;
  /** Of REFRESH, never of a text: a materialized view stands for its query. */
  readonly isDefinition?: boolean;
  readonly position: number;
}
/** `TABLESAMPLE method (args) REPEATABLE (seed)` */
export interface TableSample {
  readonly method: QualifiedName;
  readonly args: readonly Expr[];
  readonly seed: Expr | undefined;
}
/** A subquery in FROM. Postgres 15 insists on an alias: the parser does too. */
export interface DerivedTable {
  readonly kind: 'derived table';
  readonly query: Query;
  readonly lateral: boolean;
  readonly alias: TableAlias | undefined;
  readonly position: number;
}
export interface FunctionTable {
  readonly kind: 'function table';
  readonly call: FunctionCall | SqlValueFunction | Coalesce | NullIf | MinMax | Cast;
  readonly lateral: boolean;
  readonly withOrdinality: boolean;
  readonly alias: TableAlias | undefined;
  /** `AS t(a int, b text)`: the columns with types; then `alias.columns` is empty. */
  readonly columnDefinitions: readonly ColumnDefinition[];
  readonly position: number;
}
/** `ROWS FROM (f(...) [AS (a int)], g(...))`: the functions run in step. */
export interface RowsFrom extends Omit<FunctionTable, 'kind' | 'call'> {
  readonly kind: 'rows from';
  readonly functions: readonly TableFunction[];
}
export type TableFunction = Pick<FunctionTable, 'call' | 'columnDefinitions'>;
/** `name type`, where a function's columns are defined. */
export interface ColumnDefinition {
  readonly name: string;
  readonly type: TypeName;
  readonly position: number;
}
export interface Join {
  readonly kind: 'join';
  readonly joinType: 'inner' | 'left' | 'right' | 'full' | 'cross';
  readonly natural: boolean;
  readonly left: FromItem;
  readonly right: FromItem;
  readonly on: Expr | undefined;
  /** Empty without USING. */
  readonly using: readonly Identifier[];
  /** `a JOIN b USING (x) AS j`: for `j.x` only. */
  readonly usingAlias?: Identifier;
  /** `(a JOIN b ON ...) AS x` */
  readonly alias: TableAlias | undefined;
  readonly position: number;
}
