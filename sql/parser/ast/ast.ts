/**
 * The abstract syntax tree: immutable tagged values, one for each construct. The tree records what was written. Names
 * are not resolved, types are not checked, and `*` is not expanded.
 *
 * Conventions:
 * - `position` is the node's 0-based offset, in UTF-16 code units, in the text given to `parseStatements`. It is where
 *   PostgreSQL would put its error cursor: at the operator for an operation, at `::` or `CAST` for a cast, and
 *   otherwise at the first token. `errorPosition` (sql/errors) converts it to the position that is sent to the client.
 * - Unquoted identifiers are already folded to lower case.
 * - An omitted part is present as `undefined` or as an empty list, so that nodes of one kind have the same object
 *   shape.
 * - Special call syntax is rewritten to the same function call as in PostgreSQL (see `FunctionCall`).
 */
import type { RowStatement } from './ast-change.ts';

/** `[catalog.][schema.]name` */
export interface QualifiedName {
  readonly catalog: string | undefined;
  readonly schema: string | undefined;
  readonly name: string;
  readonly position: number;
}

export interface Identifier {
  readonly name: string;
  readonly position: number;
}

/**
 * A type as written. Types with their own keyword syntax get their catalog name and the schema 'pg_catalog': int2,
 * int4, int8, float4, float8, numeric, bool, bpchar, varchar, bit, varbit, time, timetz, timestamp, timestamptz and
 * interval. `char` without a length is bpchar with modifiers [1], and `float(n)` is resolved to float4 or float8. All
 * other types keep the name as written, such as 'text' or 'serial'. The quoted `"char"` is 'char' without a schema.
 */
export interface TypeName {
  readonly schema: string | undefined;
  readonly name: string;
  /**
   * Type modifiers, as in `varchar(n)` or `numeric(p, s)`. The grammar accepts any expression, although they are
   * constants in practice.
   */
  readonly modifiers: readonly Expr[];
  /** The field qualifier of an interval, such as `year to month`, as lower-case words separated by spaces. */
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
  | IsJson
  | JsonFormatted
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

/**
 * An unsigned number. `text` holds the digits, decimal point and exponent as written. As in PostgreSQL, an integer too
 * large for int8 has type numeric.
 */
export interface NumberLiteral {
  readonly kind: 'number';
  readonly text: string;
  /**
   * True if the literal has only digits. Its type is then int4, int8 or numeric, depending on its size. Other literals
   * are numeric.
   */
  readonly isInteger: boolean;
  readonly position: number;
}
/**
 * A string literal, whose type is unknown until its context determines one. Escapes and dollar quoting are already
 * resolved.
 */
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
/** `(expression).name`, or `(expression).*` if `name` is undefined. */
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
  /** All consecutive subscripts: `a[1][2]` is one node with two. */
  readonly subscripts: readonly Subscript[];
  readonly position: number;
}
/** `[upper]`, or a slice `[lower:upper]`. Either bound of a slice may be omitted. */
export interface Subscript {
  readonly isSlice: boolean;
  readonly lower: Expr | undefined;
  readonly upper: Expr | undefined;
}

/**
 * A prefix operation. `operator` is the symbol, with `!=` normalized to `<>`. `schema` is set only for
 * `OPERATOR(schema.op)`.
 */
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
/** AND or OR with at least two operands. Chains are flattened: `a AND b AND c` is one node with three operands. */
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
/** `IS [NOT] TRUE | FALSE | UNKNOWN`. `value` is undefined for UNKNOWN. */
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
/**
 * `left operator ANY|ALL (array or subquery)`. SOME is stored as 'any'. LIKE and ILIKE are stored as the operator `~~`,
 * `!~~`, `~~*` or `!~~*`.
 */
export interface Quantified {
  readonly kind: 'quantified';
  readonly operator: string;
  readonly schema: string | undefined;
  readonly left: Expr;
  readonly quantifier: 'any' | 'all';
  readonly right: Expr | Query;
  readonly position: number;
}

/**
 * `x::type`, `CAST(x AS type)`, and typed literals: `date '2024-01-01'` is a cast of a string literal, as in Postgres.
 */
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
 * A function or aggregate call. Special syntax is rewritten as in PostgreSQL, to a call in schema 'pg_catalog':
 * - `EXTRACT(f FROM x)` becomes `extract('f', x)`.
 * - `SUBSTRING(x FROM a FOR b)` becomes `substring(x, a, b)`. Without FROM, `a` is 1.
 * - `POSITION(a IN b)` becomes `position(b, a)`.
 * - `OVERLAY(x PLACING y FROM a FOR b)` becomes `overlay(x, y, a, b)`.
 * - `TRIM([BOTH|LEADING|TRAILING] [c FROM] x)` becomes `btrim`, `ltrim` or `rtrim` of `(x[, c])`.
 * - `x AT TIME ZONE z` becomes `timezone(z, x)`.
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
  /** Set if the call uses syntax that only an SQL/JSON function has. The keys and values of an object alternate in `args`. */
  readonly json?: JsonClauses;
  readonly position: number;
}
export type Window = WindowName | WindowSpec;
/** `OVER name`, which uses the named window unchanged. */
export interface WindowName {
  readonly kind: 'window name';
  readonly name: string;
  readonly position: number;
}
export interface WindowSpec {
  readonly kind: 'window';
  /** The name of the window that this definition extends. */
  readonly base: string | undefined;
  readonly partitionBy: readonly Expr[];
  readonly orderBy: readonly SortItem[];
  readonly frame: WindowFrame | undefined;
  readonly position: number;
}
/** One definition in the WINDOW clause. */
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
    | 'unbounded preceding'
    | 'preceding'
    | 'current row'
    | 'following'
    | 'unbounded following';
  /** Set only for the kinds 'preceding' and 'following'. */
  readonly offset: Expr | undefined;
  readonly position: number;
}

export interface IsJson {
  readonly kind: 'is json';
  readonly operand: Expr;
  readonly itemType: 'value' | 'scalar' | 'array' | 'object';
  readonly isUnique: boolean;
  readonly negated: boolean;
  readonly position: number;
}
/** `FORMAT JSON [ENCODING name]` */
export interface JsonFormat {
  readonly encoding: string | undefined;
  readonly position: number;
}
/** An argument of an SQL/JSON function that is followed by FORMAT JSON. */
export interface JsonFormatted extends JsonFormat {
  readonly kind: 'json format';
  readonly operand: Expr;
}
/** The clauses of an SQL/JSON function, or of a column of JSON_TABLE. */
export interface JsonClauses {
  /** The query of `JSON_ARRAY(SELECT ...)`. */
  readonly source?: { readonly query: Query; readonly format: JsonFormat | undefined };
  readonly pathName?: Identifier | undefined;
  readonly passing?: readonly { readonly name: string; readonly value: Expr }[];
  readonly onNull?: 'null' | 'absent' | undefined;
  readonly isUnique?: boolean | undefined;
  readonly returning?: TypeName;
  /** The format of the result. */
  readonly format?: JsonFormat | undefined;
  readonly columns?: readonly JsonColumn[];
  readonly wrapper?: 'without' | 'conditional' | 'unconditional' | undefined;
  readonly quotes?: 'keep' | 'omit' | undefined;
  readonly onEmpty?: JsonBehavior;
  readonly onError?: JsonBehavior;
}
export interface JsonBehavior {
  readonly action:
    | 'error'
    | 'null'
    | `${boolean}`
    | 'unknown'
    | `empty ${'array' | 'object'}`
    | 'default';
  /** The expression after DEFAULT. */
  readonly value?: Expr | undefined;
  readonly position: number;
}
export type JsonColumn =
  | (Identifier & {
      readonly role: 'ordinality' | 'value' | 'exists';
      readonly path: StringLiteral | undefined;
      readonly clauses: JsonClauses;
    })
  | {
      readonly role: 'nested';
      readonly path: StringLiteral;
      readonly pathName: Identifier | undefined;
      readonly columns: readonly JsonColumn[];
    };

/** A function that is called without parentheses, such as CURRENT_DATE. USER is stored as 'current_user'. */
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
/** `GROUPING(a, b)`: a bit mask of the arguments that are not in the current row's grouping set. */
export interface Grouping {
  readonly kind: 'grouping';
  readonly args: readonly Expr[];
  readonly position: number;
}
/**
 * `DEFAULT` as a value. The parser accepts it as any expression, but it is valid only in INSERT's VALUES and UPDATE's
 * SET.
 */
export interface DefaultMarker {
  readonly kind: 'default';
  readonly position: number;
}

// ---------------------------------------------------------------------------------------------------------------
// Queries
/**
 * `[WITH ...] body [ORDER BY] [LIMIT] [OFFSET] [FOR ...]`, as a statement or a subquery. `TABLE t` is stored as `SELECT
 * * FROM t`, and FETCH FIRST n is stored in `limit`.
 */
export interface Query {
  readonly kind: 'query';
  readonly with: WithClause | undefined;
  readonly body: QueryBody;
  readonly orderBy: readonly SortItem[];
  /** Undefined if there is no limit, which includes LIMIT ALL. */
  readonly limit: Expr | undefined;
  readonly offset: Expr | undefined;
  /** FETCH FIRST n ROWS WITH TIES */
  readonly withTies: boolean;
  readonly locking: readonly LockingClause[];
  readonly position: number;
}

/** A `Query` appears as a body where it was written in parentheses, mainly as an operand of a set operation. */
export type QueryBody = Select | Values | SetOperation | Query;

export interface Select {
  readonly kind: 'select';
  /** 'all' for plain DISTINCT, or the expressions of DISTINCT ON (...). */
  readonly distinct: 'all' | readonly Expr[] | undefined;
  readonly items: readonly SelectItem[];
  /**
   * The target of SELECT INTO. It is valid only in the first SELECT of a statement, and turns the statement into CREATE
   * TABLE AS.
   */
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
  /** True for GROUP BY DISTINCT, which removes duplicate grouping sets. */
  readonly isDistinct: boolean;
  readonly items: readonly GroupingItem[];
}
export type GroupingItem = Expr | GroupingList;
/**
 * A list in GROUP BY. The kind 'all' is a single grouping set, such as `(a, b)` or `()`. The other kinds expand their
 * items to several sets.
 */
export interface GroupingList {
  readonly kind: 'all' | 'grouping sets' | 'rollup' | 'cube';
  readonly items: readonly GroupingItem[];
  readonly position: number;
}
export interface IntoTable {
  readonly name: QualifiedName;
  readonly persistence: 'permanent' | 'temporary' | 'unlogged';
}
/** AS OF SYSTEM TIME, which gives the timestamp of a historical read. */
export interface AsOf {
  readonly time: Expr;
  /** The 0-based number of this clause among the statement's distinct AS OF clauses. */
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

/** A VALUES list. The parser accepts rows of different lengths, and the binder rejects them with 42601. */
export interface Values {
  readonly kind: 'values';
  readonly rows: readonly (readonly Expr[])[];
  readonly position: number;
}
/** UNION, INTERSECT or EXCEPT. Chains are left-deep, and INTERSECT binds more tightly than the other two. */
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
  /** Undefined selects PostgreSQL's default: nulls last in ascending order, and first in descending order. */
  readonly nullsFirst: boolean | undefined;
  /** `USING <operator>` instead of ASC or DESC. */
  readonly usingOperator: string | undefined;
  readonly position: number;
}
export interface LockingClause {
  readonly strength: 'update' | 'no key update' | 'share' | 'key share';
  /** The table names or aliases after OF. An empty list means all tables. */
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
  /** True for MATERIALIZED, false for NOT MATERIALIZED, and undefined if neither was written. */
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
  /** The values of TO and DEFAULT. If omitted, they are true and false. */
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
  /** Makes a materialized view expand to its defining query. Set by REFRESH, never by the parser. */
  readonly isDefinition?: boolean;
  /** Makes the reference test one row against the table's policies (policy-probe.ts). Never set by the parser. */
  readonly probedCommand?: 'select' | 'insert' | 'update' | 'delete';
  readonly position: number;
}
/** `TABLESAMPLE method (args) REPEATABLE (seed)` */
export interface TableSample {
  readonly method: QualifiedName;
  readonly args: readonly Expr[];
  readonly seed: Expr | undefined;
}
/** A subquery in FROM. Like PostgreSQL 15, the parser requires an alias. */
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
  /** The typed columns of `AS t(a int, b text)`. If there are any, `alias.columns` is empty. */
  readonly columnDefinitions: readonly ColumnDefinition[];
  readonly position: number;
}
/** `ROWS FROM (f(...) [AS (a int)], g(...))`, which returns the results of the functions side by side. */
export interface RowsFrom extends Omit<FunctionTable, 'kind' | 'call'> {
  readonly kind: 'rows from';
  readonly functions: readonly TableFunction[];
}
export type TableFunction = Pick<FunctionTable, 'call' | 'columnDefinitions'>;
/** `name type` in the column definition list of a table function. */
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
  /** The USING columns. Empty if the join has no USING clause. */
  readonly using: readonly Identifier[];
  /** The alias in `a JOIN b USING (x) AS j`. It qualifies only the USING columns, as in `j.x`. */
  readonly usingAlias?: Identifier;
  /** `(a JOIN b ON ...) AS x` */
  readonly alias: TableAlias | undefined;
  readonly position: number;
}
