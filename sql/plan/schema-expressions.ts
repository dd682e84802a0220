/** The interface through which DDL statements use the binder. */
import type { Steps } from '../../base/steps.ts';
import type { Expr, Query } from '../parser/ast/ast.ts';
import type { Datum } from '../types/datum.ts';
import type { Embedded, SqlType } from '../types/sql-type.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import type {
  ColumnDescriptor,
  IndexExpression,
  PolicyCondition,
  TableDescriptor,
  ViewColumn,
  ViewUse,
} from '../catalog/descriptors.ts';
import type { ResolvedBody, RoutineDescriptor } from '../catalog/routines/routines.ts';
import type { CreateTrigger } from '../parser/ast/ast-routine.ts';
import type { TableWithConfigurations } from '../catalog/types/search-objects.ts';
import type { RowFilter } from '../catalog/publications.ts';

/** What an expression is part of, as its errors name it. */
export type KeyUse = 'index' | 'partition key';
export type ValueUse = 'DEFAULT expressions' | 'partition bound';

/** Binds and checks the expressions of DDL statements, and converts them to the form that the catalog stores. */
export interface SchemaExpressions {
  /**
   * Checks that a default expression can be assigned to the column, and returns its SQL text. `named` lists the
   * user-defined types that the expression names.
   */
  defaultSql(
    expr: Expr,
    column: string,
    type: SqlType,
    named?: readonly Embedded[],
    use?: ValueUse,
  ): string;
  /** The literals of a new check get the values that they have in this session. */
  checkSql(expr: Expr, table: TableDescriptor, isNew?: boolean): string;
  /** Like the next two methods, throws `EvaluationWait` if a new expression has a literal such as `'int4'::regtype`. */
  generatedSql(expr: Expr, table: TableDescriptor, column: ColumnDescriptor): string;
  /** Binds an index expression. Fails with 42P17 if the expression is not immutable. */
  indexExpression(expr: Expr, table: TableWithConfigurations, use?: KeyUse): IndexExpression;
  indexCondition(expr: Expr, table: TableDescriptor): string;
  /**
   * Returns the table's columns, checks and indexes with the embedded type `before` replaced by `after`. Stored
   * expressions are rewritten so that they keep their meaning.
   */
  withType(
    table: TableDescriptor,
    before: SqlType,
    after: SqlType,
  ): Pick<TableDescriptor, 'columns' | 'checks' | 'indexes' | 'family'>;
  /** Returns the names of the columns that the expression references. */
  columnsOf(expr: Expr): readonly string[];
  /**
   * Evaluates a default expression once. It may wait for the catalog, as a `regclass` literal does. Returns undefined
   * if the expression is volatile, or calls a sequence or a routine.
   */
  constantOf(sql: string, type: SqlType, named?: readonly Embedded[]): Steps<Datum | undefined>;
  /** Returns a function that evaluates a default expression for one row. The function may throw `EvaluationWait`. */
  valueOf(sql: string, type: SqlType, named?: readonly Embedded[]): () => Datum;
  /** Returns a function that throws if a value violates the constraints of a domain within `type`. */
  valueCheck(type: SqlType): (value: Datum) => void;
  /** Returns a variant for text that an earlier release has stored. It resolves names, but keeps the literals. */
  keepingLiterals(): SchemaExpressions;
  /** Binds the query of a view. Throws `CatalogMiss` for a name that `names` has not loaded yet. */
  view(query: Query, names: CatalogNames): BoundView;
  /** Resolves the names in a SQL-standard routine body. May throw `CatalogMiss`. */
  standardBody(routine: RoutineDescriptor, names: CatalogNames): ResolvedBody;
  /** Binds the WHEN condition of a trigger. May throw `CatalogMiss`. */
  triggerCondition(
    expr: Expr,
    table: TableDescriptor,
    trigger: CreateTrigger,
    names: CatalogNames,
  ): PolicyCondition;
  /** Binds the condition of a row security policy. May throw `CatalogMiss`. */
  policyCondition(expr: Expr, table: TableDescriptor, names: CatalogNames): PolicyCondition;
  /** Binds the default of a routine's parameter. May throw `CatalogMiss`. */
  parameterDefault(expr: Expr, type: SqlType, names: CatalogNames): PolicyCondition;
  /** Validates a domain's CHECK expression, and returns its SQL text. `types` are the types that it names. */
  domainCheckSql(expr: Expr, base: SqlType, types?: readonly Embedded[]): string;
  /** Binds the WHERE clause of a published table. May throw `CatalogMiss`. */
  rowFilter(expr: Expr, table: TableDescriptor, names: CatalogNames): RowFilter;
  /**
   * Returns a function that computes a column's value in its new type, with the `USING` expression or else the
   * assignment cast.
   */
  conversion(
    table: TableDescriptor,
    column: ColumnDescriptor,
    type: SqlType,
    using: Expr | undefined,
  ): (row: readonly Datum[]) => Datum;
}

/** The query of a view, with all its names resolved. */
export interface BoundView {
  readonly columns: readonly ViewColumn[];
  readonly query: Query;
  readonly uses: readonly ViewUse[];
}
