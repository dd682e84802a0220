/**
 * Name resolution. A scope holds the names that are visible at one place in a statement: FROM items by alias, columns
 * and CTEs. It also records which calls are allowed there, such as aggregates. A subquery's scope has the outer scope
 * as `parent`, which is how correlated references are resolved. Scopes are immutable, except for `Cte.readers`.
 */
import type {
  WindowCallRel,
  SetCallRel,
  AggregateCallRel,
  RelColumn,
  SharedQuery,
  WorkingRel,
} from '../algebra/rel.ts';
import type { ColumnScalar, ColumnId, Scalar } from '../algebra/scalar.ts';
import { usesAny } from '../algebra/walk.ts';
import type { RelationDescriptor } from '../catalog/descriptors.ts';
import { ambiguousColumn } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Window, ColumnRef, CommonTableExpr } from '../parser/ast/ast.ts';
import type { BindContext, BoundQuery } from './bind-context.ts';
import { resolveFunction } from '../functions/scalar-functions.ts';
import { must } from '../../base/assert.ts';
import { isSystemUser } from '../parser/ast/column-names.ts';
import { columnScalar } from './bind-context.ts';
import type { Place } from './value-keys.ts';
import type { KnownTables } from './missing-name.ts';
import { missingColumn, missingTable } from './missing-name.ts';
import type { QueryNotes } from './queries/query-notes.ts';
import { variableColumn } from './variables.ts';

export interface ScopeColumn {
  readonly name: string;
  readonly column: RelColumn;
  /** The table or view that the column comes from, for RowDescription and `pg_rewrite`. 0 if it is computed. */
  readonly tableId: number;
  readonly columnNumber: number;
  /**
   * The expression to use if the name is not a real column, such as a computed column of an updated view or a routine's
   * variable.
   */
  readonly value?: Scalar | undefined;
  /** For a column that JOIN USING computes, its expression over the columns of the joined tables. */
  readonly mergedFrom?: Scalar;
  /** True for a hidden column that a name refers to only if the name has no other meaning. */
  readonly isFallback?: boolean;
  /** For a column of the old or new row in RETURNING, that row's name. `column` is then the target's own column. */
  readonly version?: string;
}

export function valueOf({ column, value }: ScopeColumn): Scalar {
  return value ?? columnScalar(column);
}

/** Returns whether the column has the name, and takes precedence over the name's other meanings. */
export function isNamed(column: ScopeColumn, name: string): boolean {
  return column.name === name && column.isFallback !== true;
}

export interface ScopeTable {
  readonly alias: string;
  /** The table's schema. Undefined if the table has an explicit alias. */
  readonly schema: string | undefined;
  /** The table or view that the alias refers to. */
  readonly relation?: RelationDescriptor | undefined;
  /**
   * The columns of a whole-row reference: all current columns of the relation, of which a stored view may know only
   * some. Defaults to `columns`.
   */
  readonly wholeRow?: readonly ScopeColumn[] | undefined;
  /** The kind of FROM item, if it has no table rows that FOR UPDATE could lock. */
  readonly unlocked?: 'a function' | 'a join' | 'a WITH query' | 'VALUES' | undefined;
  /** On the nullable side of an outer join, a column that is NULL exactly when no row matched. See outer-join-markers.ts. */
  readonly presence?: RelColumn;
  /** For the old or new row in RETURNING, an expression that is NULL if the row does not exist. */
  readonly exists?: Scalar | undefined;
  /**
   * True if the table is on the left side of the enclosing RIGHT or FULL join, so a LATERAL reference to it is an
   * error.
   */
  readonly isBarred?: boolean;
  /** The tables that the alias of a join hides. Used only for error messages. */
  readonly covers?: readonly ScopeTable[];
  /** True for a function that returns a scalar type. Its alias then refers to the value instead of a row. */
  readonly isScalar?: boolean;
  /** The visible columns, excluding `hidden`. */
  readonly columns: readonly ScopeColumn[];
  /** Columns that can be referenced by name but are not included in `*`. */
  readonly hidden?: readonly ScopeColumn[] | undefined;
}

export interface Cte {
  readonly definition: CommonTableExpr;
  /** The scope in which the CTE's query is bound. */
  readonly scope: Scope;
  /**
   * The bound query. Inside a recursive CTE's own definition, this is `not yet` in the non-recursive term and the
   * working table in the recursive term.
   */
  readonly query: SharedQuery | WorkingRel | { readonly kind: 'not yet' };
  readonly sources?: BoundQuery['sources'];
  /** The AS OF SYSTEM TIME clause that applies to the CTE. */
  readonly asOf: number | undefined;
  /** True if the CTE is inlined into each query that reads it, instead of being materialized. */
  readonly isPart: boolean;
  readers: number;
}

/** A call of GROUPING, with the text positions of the call and its arguments. */
export interface GroupingCall {
  readonly column: RelColumn;
  readonly args: readonly { readonly scalar: Scalar; readonly position: number }[];
  readonly position: number;
}

/** Collects the set-returning calls of a query level (calls/set-calls.ts). */
export interface SetCalls {
  /** The text position of every call, including duplicates. */
  readonly positions: readonly number[];
  add(binder: Place, call: SetCallRel, position: number): Scalar;
  isIn(scalar: Scalar): boolean;
}

export type WindowCallParts = Pick<WindowCallRel, 'fn' | 'args' | 'filter'>;

/** Collects the window function calls of a query level (queries/windows.ts). */
export interface WindowCalls {
  add(binder: Place, parts: WindowCallParts, over: Window, position: number): Scalar;
  /** Returns the text position of a call whose result is one of `columns`. */
  positionOf(columns: ReadonlySet<ColumnId>): number | undefined;
}

/** Collects the aggregate calls of one query level. */
export class AggregateCollector {
  readonly calls: AggregateCallRel[] = [];
  /** The text position of the first occurrence of each call, for error messages. */
  readonly positions: number[] = [];
  readonly groupings: GroupingCall[] = [];
  readonly #byKey = new Map<string, ColumnScalar>();

  /** Returns the result column of an identical aggregate call that was already collected. */
  find(key: string): ColumnScalar | undefined {
    return this.#byKey.get(key);
  }

  /** Returns the text position of an aggregate or GROUPING call whose result is one of `columns`. */
  positionOf(columns: ReadonlySet<ColumnId>): number | undefined {
    return (
      this.positions[this.calls.findIndex((call) => columns.has(call.column.id))] ??
      this.groupings.find((call) => columns.has(call.column.id))?.position
    );
  }

  add(key: string, call: AggregateCallRel, position: number): ColumnScalar {
    this.calls.push(call);
    this.positions.push(position);
    const column = columnScalar(call.column);
    this.#byKey.set(key, column);
    return column;
  }
}

interface ScopeParts {
  readonly parent?: Scope | undefined;
  readonly tables?: readonly ScopeTable[];
  /** The columns that unqualified names and `*` refer to. A USING column of a join appears only once. */
  readonly columns?: readonly ScopeColumn[];
  /** Tables of the statement that cannot be referenced here. Used only for error messages. */
  readonly hidden?: readonly ScopeTable[] | undefined;
  readonly ctes?: ReadonlyMap<string, Cte>;
  readonly mergeAction?: Scalar | undefined;
  /** The name of the clause in error messages, such as `WHERE` or `JOIN conditions`. */
  readonly clause?: string;
  readonly aggregates?: AggregateCollector | undefined;
  readonly setCalls?: SetCalls | undefined;
  readonly windows?: WindowCalls | undefined;
}

export class Scope {
  readonly parent: Scope | undefined;
  readonly tables: readonly ScopeTable[];
  readonly columns: readonly ScopeColumn[];
  readonly hidden: readonly ScopeTable[];
  readonly ctes: ReadonlyMap<string, Cte>;
  /** The value of `merge_action()`. Defined only within the RETURNING list of a MERGE. */
  readonly mergeAction: Scalar | undefined;
  readonly clause: string;
  /** Undefined if aggregates are not allowed in this clause. */
  readonly aggregates: AggregateCollector | undefined;
  /** Undefined if set-returning functions are not allowed in this clause. */
  readonly setCalls: SetCalls | undefined;
  /** Undefined if window functions are not allowed in this clause. */
  readonly windows: WindowCalls | undefined;

  constructor(parts: ScopeParts = {}) {
    this.parent = parts.parent;
    this.tables = parts.tables ?? [];
    this.columns = parts.columns ?? [];
    this.hidden = parts.hidden ?? [];
    this.ctes = parts.ctes ?? parts.parent?.ctes ?? new Map<string, Cte>();
    this.mergeAction = parts.mergeAction ?? parts.parent?.mergeAction;
    this.clause = parts.clause ?? 'this clause';
    this.aggregates = parts.aggregates;
    this.setCalls = parts.setCalls;
    this.windows = parts.windows;
  }

  /**
   * Returns a scope with the same names for another clause. `allowed` lists the kinds of calls that the clause may
   * contain.
   */
  in(clause: string, allowed: Pick<ScopeParts, 'aggregates' | 'setCalls' | 'windows'> = {}): Scope {
    const { parent, tables, columns, hidden, ctes } = this;
    return new Scope({ parent, tables, columns, hidden, ctes, clause, ...allowed });
  }

  /** Returns the innermost scope, starting at this one, that owns any of `columns`. */
  ownerOf(columns: ReadonlySet<ColumnId>): Scope | undefined {
    const isUsed = (each: ScopeColumn): boolean =>
      each.version === undefined ? columns.has(each.column.id) : usesAny(valueOf(each), columns);
    const isOwn =
      this.aggregates?.positionOf(columns) !== undefined ||
      this.columns.some(isUsed) ||
      this.tables.some((table) => table.columns.some(isUsed) || table.hidden?.some(isUsed));
    return isOwn ? this : this.parent?.ownerOf(columns);
  }

  /**
   * Resolves a column reference. Returns undefined if the name is that of a table (a whole-row reference), or if it is
   * `t.x` and `t` has no column `x`.
   */
  find(ctx: BindContext, ref: ColumnRef): ScopeColumn | undefined {
    const { variables } = ctx;
    const variable = variables && variableColumn(ctx, variables, ref, () => this.#column(ctx, ref));
    if (variable === undefined) return this.#column(ctx, ref, true);
    if (ctx.notes !== undefined) noteParameter(ctx, ctx.notes, ref);
    return variable;
  }

  #column(ctx: BindContext, ref: ColumnRef, mayFallBack = false): ScopeColumn | undefined {
    const { parts, position } = ref;
    const name = parts.at(-1) ?? '';
    const found =
      parts.length === 1
        ? this.#unqualified(ctx, name, position)
        : this.#qualified(ctx, parts, position);
    if (found !== undefined) return this.#use(ctx, ref, found);
    if (parts.length > 1 || this.hasTable(name)) return undefined;
    for (const { tables } of mayFallBack ? this.#levels() : []) {
      const fallback = this.fallbackIn(ctx, tables, ref);
      if (fallback !== undefined) return fallback;
    }
    if (mayFallBack && isSystemUser(ref)) return functionAsColumn(ctx, name);
    throw this.missingColumn(ctx, { name }, position);
  }

  /** Resolves a reference that has no other meaning to a fallback column of one of the tables. */
  fallbackIn(
    ctx: BindContext,
    tables: readonly ScopeTable[],
    ref: ColumnRef,
  ): ScopeColumn | undefined {
    const [found, other] = tables
      .flatMap(({ hidden = [] }) => hidden)
      .filter(({ name, isFallback }) => isFallback === true && name === ref.parts.at(-1));
    if (other !== undefined) throw ambiguousColumn(other.name).at(ctx.text, ref.position);
    return found && this.#use(ctx, ref, found);
  }

  #use(ctx: BindContext, ref: ColumnRef, found: ScopeColumn): ScopeColumn {
    this.#checkLateralReference(ctx, found, ref.position);
    ctx.uses(found.column);
    ctx.notes?.column(ref, this.qualified(found));
    return found;
  }

  missingColumn(
    ctx: BindContext,
    wanted: { readonly table?: ScopeTable; readonly name: string },
    position: number,
  ): Error {
    return missingColumn(ctx, wanted, this.#known(), position);
  }

  /** Rejects a LATERAL reference to the left side of a RIGHT or FULL join. */
  #checkLateralReference(ctx: BindContext, { column }: ScopeColumn, position: number): void {
    for (const { tables } of this.#levels()) {
      const table = tables.find(({ isBarred, columns, hidden = [] }) => {
        return (
          isBarred === true && [...columns, ...hidden].some((each) => each.column.id === column.id)
        );
      });
      if (table === undefined) continue;
      throw ctx.error(
        SQLSTATE.INVALID_COLUMN_REFERENCE,
        `invalid reference to FROM-clause entry for table "${table.alias}"`,
        position,
        { detail: 'The combining JOIN type must be INNER or LEFT for a LATERAL reference.' },
      );
    }
  }

  /**
   * Returns `[alias, name]` for a column, or undefined if that qualified name would be ambiguous or resolve to
   * something else.
   */
  qualified({ column, version, name: own }: ScopeColumn): readonly string[] | undefined {
    if (version !== undefined) return [version, own];
    const isSame = (other: ScopeColumn): boolean => other.column.id === column.id;
    const levels = this.#levels();
    const owner = levels.flatMap(({ tables }) => tables).find((t) => t.columns.some(isSame));
    const name = owner?.columns.find(isSame)?.name;
    if (owner === undefined || name === undefined || owner.alias === '') return undefined;
    const level = levels.find(({ tables }) => tables.some((t) => t.alias === owner.alias));
    const [found, other] = level?.tables.filter((table) => table.alias === owner.alias) ?? [];
    const isPlain = owner.columns.filter((each) => each.name === name).length === 1;
    return found === owner && other === undefined && isPlain ? [owner.alias, name] : undefined;
  }

  /** Returns this scope and its ancestors, innermost first. */
  #levels(): readonly Scope[] {
    return this.parent === undefined ? [this] : [this, ...this.parent.#levels()];
  }

  hasTable(alias: string): boolean {
    if (this.tables.some((table) => table.alias === alias)) return true;
    return this.parent?.hasTable(alias) ?? false;
  }

  /** Like `hasTable`, but ignores `old` and `new` in RETURNING, which do not hide a routine's variables. */
  hidesVariable(alias: string): boolean {
    return this.#levels().some(({ tables }) =>
      tables.some((table) => table.alias === alias && table.columns[0]?.version === undefined),
    );
  }

  /** Returns the columns that `*` or `qualifier.*` stands for. */
  starColumns(
    ctx: BindContext,
    { qualifier, position }: { readonly qualifier: readonly string[]; readonly position: number },
  ): readonly ScopeColumn[] {
    const table = qualifier.length === 0 ? undefined : this.table(ctx, qualifier, position);
    ctx.usesAllColumns(table === undefined ? this.tables : [table]);
    return (table ?? this).columns;
  }

  /** Resolves the table in `qualifier.*` or `qualifier.column`. Fails with 42P01 if there is none. */
  table(
    ctx: BindContext,
    qualifier: readonly string[],
    position: number,
    shown = qualifier.join('.'),
  ): ScopeTable {
    const [alias = '', schema, database, ...more] = [...qualifier].reverse();
    if (more.length > 0) {
      const message = `improper qualified name (too many dotted names): ${shown}`;
      throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
    }
    ctx.checkDatabase(database, shown, position);
    const found = this.#findTable(ctx, { alias, schema }, position);
    if (found === undefined) throw missingTable(ctx, { alias, schema }, this.#known(), position);
    return found;
  }

  /** Returns the visible and hidden tables of this scope and its ancestors, innermost first, for error hints. */
  #known(): KnownTables {
    const { parent } = this;
    const outer = parent === undefined ? { visible: [], hidden: [] } : parent.#known();
    return {
      visible: [...this.tables, ...outer.visible],
      hidden: [
        ...this.hidden,
        ...this.tables.flatMap(({ covers = [] }) => covers),
        ...outer.hidden,
      ],
    };
  }

  #findTable(
    ctx: BindContext,
    wanted: Pick<ScopeTable, 'alias' | 'schema'>,
    position: number,
  ): ScopeTable | undefined {
    const { alias, schema } = wanted;
    const [found, other] = this.tables.filter(
      (table) => table.alias === alias && (schema === undefined || table.schema === schema),
    );
    if (other !== undefined) {
      const message = `table reference "${alias}" is ambiguous`;
      throw ctx.error(SQLSTATE.AMBIGUOUS_ALIAS, message, position);
    }
    if (found !== undefined || this.parent === undefined) return found;
    return this.parent.#findTable(ctx, wanted, position);
  }

  #qualified(
    ctx: BindContext,
    parts: readonly string[],
    position: number,
  ): ScopeColumn | undefined {
    const name = parts.at(-1) ?? '';
    const table = this.table(ctx, parts.slice(0, -1), position, parts.join('.'));
    const found = table.columns.filter((column) => column.name === name);
    if (found.length > 1) throw ambiguousColumn(name).at(ctx.text, position);
    return found[0] ?? table.hidden?.find((hidden) => isNamed(hidden, name));
  }

  #unqualified(ctx: BindContext, name: string, position: number): ScopeColumn | undefined {
    const found = this.columns.filter((column) => column.name === name);
    if (found.length > 1) throw ambiguousColumn(name).at(ctx.text, position);
    if (found[0] !== undefined) return found[0];
    const hidden = this.tables
      .flatMap((table) => table.hidden ?? [])
      .filter((column) => isNamed(column, name));
    if (hidden.length > 1) throw ambiguousColumn(name).at(ctx.text, position);
    if (hidden[0] !== undefined || this.parent === undefined) return hidden[0];
    const outer = this.parent.#unqualified(ctx, name, position);
    // A new column of this level would capture the name.
    if (outer !== undefined) ctx.usesAllColumns(this.tables);
    return outer;
  }
}

/** Records a reference to a routine's parameter, and the fields of it that the reference selects. */
function noteParameter(ctx: BindContext, notes: QueryNotes, ref: ColumnRef): void {
  notes.parameter(ref);
  const { parts, position } = ref;
  for (const [i, name] of parts.entries()) {
    const row = i === 0 ? undefined : ctx.variables?.named(parts.slice(0, i));
    if (row !== undefined) ctx.usesField(row.type, name, { kind: 'column ref', position, part: i });
  }
}

function functionAsColumn(ctx: BindContext, name: string): ScopeColumn {
  const fn = must(resolveFunction(name, []));
  ctx.calls(fn);
  const value = { kind: 'call', type: fn.resultType, fn, args: [] } as const;
  return { name, column: ctx.newColumn(name, value.type), tableId: 0, columnNumber: 0, value };
}
