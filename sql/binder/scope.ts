/**
 * What names mean at one place of a statement: tables of FROM by alias, columns, common table expressions; and what is
 * allowed there (aggregates). Immutable, but for `Cte.readers`; an inner query's scope has the outer one as `parent`,
 * which is how correlated names are found.
 */
import { ambiguousColumn } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { ColumnScalar, ColumnId, Scalar } from '../algebra/scalar.ts';
import type { AggregateCallRel, RelColumn, SharedQuery, WorkingRel } from '../algebra/rel.ts';
import type { ColumnRef, CommonTableExpr } from '../parser/ast.ts';
import type { BindContext } from './bind-context.ts';
import { columnScalar } from './bind-context.ts';
import type { SetCallCollector } from './set-calls.ts';
import type { WindowCollector } from './windows.ts';
import { missingColumn, missingTable } from './missing-name.ts';
import type { KnownTables } from './missing-name.ts';
import type { RelationDescriptor } from '../catalog/descriptors.ts';
import { variableColumn } from './variables.ts';

export interface ScopeColumn {
  readonly name: string;
  readonly column: RelColumn;
  /** For RowDescription; 0 when it is no plain column of a table. */
  readonly tableId: number;
  readonly columnNumber: number;
  /** Of a view whose rows are changed: what is meant, where it is no column. */
  readonly value?: Scalar | undefined;
}

export function valueOf({ column, value }: ScopeColumn): Scalar {
  return value ?? columnScalar(column);
}

export interface ScopeTable {
  readonly alias: string;
  /** Of a table that has no alias of its own. */
  readonly schema: string | undefined;
  /** The table's own name, where an alias stands for it. */
  readonly relation?: RelationDescriptor | undefined;
  /** All that the relation has now, of which a view may know only some. Missing: `columns`. */
  readonly wholeRow?: readonly ScopeColumn[] | undefined;
  /** What it is, if there are no rows of tables in it that could be locked. */
  readonly unlocked?: 'a function' | 'a join' | 'a WITH query' | 'VALUES' | undefined;
  /** Of an outer join, on the side of which there may be no row: NULL there, and nowhere else. See presence.ts. */
  readonly presence?: RelColumn;
  /** It stands before this place in FROM, but in a join that nothing here may depend on. */
  readonly isBarred?: boolean;
  /** What a join that has an alias is made of: only errors know it. */
  readonly covers?: readonly ScopeTable[];
  /** A function that gives plain values: its name stands for them. */
  readonly isScalar?: boolean;
  /** Without hidden ones. */
  readonly columns: readonly ScopeColumn[];
  /** Found by name, but no part of `*`. */
  readonly hidden?: readonly ScopeColumn[] | undefined;
}

export interface Cte {
  readonly definition: CommonTableExpr;
  /** Where its query is bound. */
  readonly scope: Scope;
  /** Within a recursion, its own name: nothing yet in its first query, the rows that came last in the second. */
  readonly query: SharedQuery | WorkingRel | { readonly kind: 'not yet' };
  /** The clause AS OF SYSTEM TIME that holds for it. */
  readonly asOf: number | undefined;
  /** It becomes part of each query that reads it. */
  readonly isPart: boolean;
  readers: number;
}

/** A call of GROUPING, and where it and its arguments were written. */
export interface GroupingCall {
  readonly column: RelColumn;
  readonly args: readonly { readonly scalar: Scalar; readonly position: number }[];
  readonly position: number;
}

/** Gathers the aggregates of one query level. */
export class AggregateCollector {
  readonly calls: AggregateCallRel[] = [];
  /** Position of the first, for messages. */
  readonly positions: number[] = [];
  readonly groupings: GroupingCall[] = [];
  readonly #byKey = new Map<string, ColumnScalar>();

  /** The column of a call that was seen before. */
  find(key: string): ColumnScalar | undefined {
    return this.#byKey.get(key);
  }

  /** Where an aggregate, or a GROUPING, whose result is among the columns was written. */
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
  /** What unqualified names and `*` see; joined columns of USING once. */
  readonly columns?: readonly ScopeColumn[];
  /** Tables of the statement that cannot be named here; only errors know them. */
  readonly hidden?: readonly ScopeTable[] | undefined;
  readonly ctes?: ReadonlyMap<string, Cte>;
  /** For messages: `WHERE`, `JOIN conditions`. */
  readonly clause?: string;
  readonly aggregates?: AggregateCollector | undefined;
  readonly setCalls?: SetCallCollector | undefined;
  readonly windows?: WindowCollector | undefined;
}

export class Scope {
  readonly parent: Scope | undefined;
  readonly tables: readonly ScopeTable[];
  readonly columns: readonly ScopeColumn[];
  readonly hidden: readonly ScopeTable[];
  readonly ctes: ReadonlyMap<string, Cte>;
  readonly clause: string;
  /** Undefined: aggregates are not allowed in this clause. */
  readonly aggregates: AggregateCollector | undefined;
  /** Undefined: set-returning functions are not. */
  readonly setCalls: SetCallCollector | undefined;
  /** Undefined: window functions are not. */
  readonly windows: WindowCollector | undefined;

  constructor(parts: ScopeParts = {}) {
    this.parent = parts.parent;
    this.tables = parts.tables ?? [];
    this.columns = parts.columns ?? [];
    this.hidden = parts.hidden ?? [];
    this.ctes = parts.ctes ?? parts.parent?.ctes ?? new Map<string, Cte>();
    this.clause = parts.clause ?? 'this clause';
    this.aggregates = parts.aggregates;
    this.setCalls = parts.setCalls;
    this.windows = parts.windows;
  }

  /** The same names in another clause. */
  in(clause: string, allowed: Pick<ScopeParts, 'aggregates' | 'setCalls' | 'windows'> = {}): Scope {
    const { parent, tables, columns, hidden, ctes } = this;
    return new Scope({ parent, tables, columns, hidden, ctes, clause, ...allowed });
  }

  /** The innermost level, from here outwards, that one of the columns belongs to. */
  ownerOf(columns: ReadonlySet<ColumnId>): Scope | undefined {
    const isUsed = ({ column }: ScopeColumn): boolean => columns.has(column.id);
    const isOwn =
      this.aggregates?.positionOf(columns) !== undefined ||
      this.columns.some(isUsed) ||
      this.tables.some((table) => table.columns.some(isUsed) || table.hidden?.some(isUsed));
    return isOwn ? this : this.parent?.ownerOf(columns);
  }

  /** Undefined where it is about the whole row of a table: its name, or that before what is no column. */
  find(ctx: BindContext, ref: ColumnRef): ScopeColumn | undefined {
    const { variables } = ctx;
    const variable = variables && variableColumn(ctx, variables, ref, () => this.#column(ctx, ref));
    if (variable === undefined) return this.#column(ctx, ref);
    ctx.notes?.parameter(ref);
    return variable;
  }

  #column(ctx: BindContext, ref: ColumnRef): ScopeColumn | undefined {
    const { parts, position } = ref;
    const name = parts.at(-1) ?? '';
    const found =
      parts.length === 1
        ? this.#unqualified(ctx, name, position)
        : this.#qualified(ctx, parts, position);
    if (found !== undefined) {
      this.#mustReach(ctx, found, position);
      ctx.uses(found.column);
      ctx.notes?.column(ref, this.qualified(found));
      return found;
    }
    if (parts.length > 1 || this.hasTable(name)) return undefined;
    throw this.missingColumn(ctx, { name }, position);
  }

  missingColumn(
    ctx: BindContext,
    wanted: { readonly table?: ScopeTable; readonly name: string },
    position: number,
  ): Error {
    return missingColumn(ctx, wanted, this.#known(), position);
  }

  /** Within a right or full join nothing may depend on the side that may be missing. */
  #mustReach(ctx: BindContext, { column }: ScopeColumn, position: number): void {
    for (const { tables } of this.#levels()) {
      const table = tables.find(({ isBarred, columns }) => {
        return isBarred === true && columns.some((each) => each.column.id === column.id);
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

  /** A column with the alias of its table; undefined where that would mean something else. */
  qualified({ column }: ScopeColumn): readonly string[] | undefined {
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

  /** From here outwards. */
  #levels(): readonly Scope[] {
    return this.parent === undefined ? [this] : [this, ...this.parent.#levels()];
  }

  hasTable(alias: string): boolean {
    if (this.tables.some((table) => table.alias === alias)) return true;
    return this.parent?.hasTable(alias) ?? false;
  }

  /** The table that `qualifier.*` or `qualifier.column` means; 42P01 if there is none. */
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
    if (found !== undefined) return found;
    throw missingTable(ctx, { alias, schema }, this.#known(), position);
  }

  /** From here outwards. */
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
    return found[0] ?? table.hidden?.find((hidden) => hidden.name === name);
  }

  #unqualified(ctx: BindContext, name: string, position: number): ScopeColumn | undefined {
    const found = this.columns.filter((column) => column.name === name);
    if (found.length > 1) throw ambiguousColumn(name).at(ctx.text, position);
    if (found[0] !== undefined) return found[0];
    const hidden = this.tables
      .flatMap((table) => table.hidden ?? [])
      .filter((column) => column.name === name);
    if (hidden.length > 1) throw ambiguousColumn(name).at(ctx.text, position);
    if (hidden[0] !== undefined || this.parent === undefined) return hidden[0];
    return this.parent.#unqualified(ctx, name, position);
  }
}
