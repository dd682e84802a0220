/**
 * Binds GROUP BY and aggregation. It determines the grouping expressions, and checks that expressions evaluated after
 * grouping use only those and aggregates (error 42803).
 */
import { must } from '../../../base/assert.ts';
import type { ColumnId, ColumnScalar, Scalar } from '../../algebra/scalar.ts';
import type {
  AggregateCallRel,
  AggregateRel,
  ProjectItem,
  Rel,
  RelColumn,
  SetMark,
} from '../../algebra/rel.ts';
import { writtenKey } from '../../algebra/scalar-key.ts';
import {
  columnsIn,
  freeColumns,
  isVolatile,
  rewriteScalar,
  someInRel,
  someScalar,
} from '../../algebra/walk.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { INT4 } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import type { GroupingSet } from './grouping-sets.ts';
import type { AggregateCollector, GroupingCall, Scope, ScopeColumn, ScopeTable } from '../scope.ts';
import { outputIds } from '../../algebra/rel.ts';
import type { ResolvedAggregate } from '../../functions/function-types.ts';
import type { Datum } from '../../types/datum.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { comparedBy, columnType, isImplicitCollate } from '../expressions/collations.ts';
import { immediatePrimaryKey } from '../../catalog/tables/exclusion.ts';
import {
  isSubstituted,
  isWrittenConstant,
  rewriteWritten,
  withoutForm,
  withoutRelabel,
} from '../written-forms.ts';
import { type Copies, copiesAmong, copiesIn, valueKey } from '../value-keys.ts';

const DIRECT = 'Direct arguments of an ordered-set aggregate must use only grouped columns.';

/** The aggregation of one query level, with a way to rewrite the expressions that are evaluated after it. */
export interface Grouped {
  /**
   * Builds the aggregate relation. Call it last, because `above` may add columns that depend on a grouped primary key.
   */
  rel(): AggregateRel;
  /** Rewrites an expression in terms of grouping columns and aggregates. `position` is used for errors. */
  above(scalar: Scalar, position: number): Scalar;
  /**
   * Like `above`, for a whole select item or sort key. Only such an expression can be a constant key: as in PostgreSQL,
   * the second 2 in `SELECT 2, round(x, 2) ... GROUP BY ROLLUP (1)` never becomes NULL.
   */
  whole(scalar: Scalar, position: number): Scalar;
  /** Returns the grouping columns that are equal to another one in every set. */
  copies(): Copies;
}

export function groupRows(
  binder: ExprBinder,
  input: Rel,
  parts: {
    readonly scope: Scope;
    readonly sets: readonly GroupingSet[];
    readonly collector: AggregateCollector;
    /**
     * Columns of this query level that may be used only if they are grouped. Results of set-returning functions are not
     * included.
     */
    readonly local: ReadonlySet<ColumnId>;
  },
): Grouped {
  const { ctx } = binder;
  const { scope, collector, local } = parts;
  const merged = scope.columns.filter(({ mergedFrom }) => mergedFrom !== undefined);
  const keyOf = (scalar: Scalar): string => writtenKey(unmerged(scalar, merged));
  const keysOfSets = parts.sets.map((set) => new Set(set.map(keyOf)));
  const groups = new Map<string, ProjectItem>();
  /** The keys that a part of an expression can match. */
  const asPart = new Map<string, ProjectItem>();
  const isGrouped = new Set<ColumnId>();
  const given = outputIds(input);
  const group = (expr: Scalar): void => {
    const key = keyOf(expr);
    if (groups.has(key)) return;
    // A column of an outer query gets a new id, so that it still counts as an outer reference.
    const column =
      isWrittenColumn(expr) && given.has(expr.id)
        ? { id: expr.id, name: expr.name, type: expr.type }
        : ctx.newColumn('group', expr.kind === 'collate' ? expr.type : columnType(ctx, expr));
    const item = { column, expr: comparedBy(ctx, expr) };
    groups.set(key, item);
    const implicitKey = keyOf(withoutRelabel(expr));
    if (!isWrittenConstant(expr)) asPart.set(key, item);
    if (implicitKey !== key && !asPart.has(implicitKey)) asPart.set(implicitKey, item);
    isGrouped.add(column.id);
  };
  parts.sets.flat().forEach(group);
  const copies = copiesIn({ ctx, scope });
  const originalOf = (id: ColumnId): ColumnId => copies.get(id) ?? id;
  const written = [...new Set(parts.sets.flat())];
  const equalKeys = (scalar: Scalar): Scalar[] => {
    const key = valueKey(scalar, copies);
    return written.filter((expr) => valueKey(expr, copies) === key);
  };
  const keysOfColumn = (id: ColumnId): Scalar[] =>
    written.filter((expr) => expr.kind === 'column' && originalOf(expr.id) === originalOf(id));
  const setsWith = (keys: readonly Scalar[]): Set<string>[] =>
    keysOfSets.filter((set) => keys.some((expr) => set.has(keyOf(expr))));
  const inAll = written.flatMap((expr) => {
    const isInAll =
      expr.kind === 'column' && setsWith(keysOfColumn(expr.id)).length === keysOfSets.length;
    return isInAll ? [expr.id] : [];
  });
  // Some columns that depend on the primary key cannot simply be added to the groups. Equal keys do not imply equal
  // values in an inheritance tree, and the values may have no equality operator. Such a column takes its value from the
  // first row of the group.
  const carried = new Map<ColumnId, ColumnScalar>();
  for (const { column, isUnique } of dependentColumns(input, scope, new Set(inAll))) {
    const key = writtenKey(column);
    if (groups.has(key)) continue;
    if (isUnique && keysOfSets.length === 1) {
      group(column);
      for (const set of keysOfSets) set.add(key);
    } else carried.set(column.id, column);
  }
  const firstValues = new Map<ColumnId, AggregateCallRel>();
  const carry = (id: ColumnId): boolean => {
    const column = carried.get(id);
    if (column !== undefined) firstValues.set(id, firstValueOf(column));
    return column !== undefined;
  };
  const marks = collector.groupings.map((call): SetMark => {
    const keysOf = (arg: Scalar): string[] =>
      (groups.has(keyOf(arg)) ? [arg] : equalKeys(arg)).map(keyOf);
    return { column: call.column, values: groupingValues(ctx, call, keysOf, keysOfSets) };
  });
  const setNumber = { column: ctx.newColumn('set', INT4), values: [...keysOfSets.keys()] };
  const aggregates = new Set([...collector.calls, ...marks].map((call) => call.column.id));

  const asWritten = (scalar: Scalar, position: number, detail?: string): Scalar =>
    rewriteScalar(
      scalar,
      (part) => {
        const known = asPart.get(keyOf(part));
        if (known !== undefined) return columnScalar(known.column);
        const rebound = rewriteWritten(binder, part, (operand) =>
          asWritten(operand, position, detail),
        );
        if (rebound !== undefined) return rebound;
        if (part.kind !== 'column') return undefined;
        const value = unmerged(part, merged);
        if (value !== part) return asWritten(value, part.position, detail);
        if (aggregates.has(part.id) || !local.has(part.id) || carry(part.id)) {
          return undefined;
        }
        throw ungrouped(ctx, scope, part, position, detail);
      },
      (query) => {
        for (const id of freeColumns(query)) {
          if (!local.has(id) || isGrouped.has(id) || carry(id)) continue;
          throw ungroupedInside(ctx, scope, id, positionIn(query, id) ?? position);
        }
        return query;
      },
    );
  /** Adds a key to each set that has one of these equal keys. The groups stay the same. */
  const repeated = (keys: readonly Scalar[], column: RelColumn): Scalar => {
    const key = `repeated ${column.id}`;
    groups.set(key, { column, expr: comparedBy(ctx, must(keys[0])) });
    for (const set of setsWith(keys)) set.add(key);
    isGrouped.add(column.id);
    return columnScalar(column);
  };
  /** A part that is not grouped as written can only mean a key with the same value, and is NULL where that key is. */
  const above = (scalar: Scalar, position: number, detail?: string): Scalar =>
    rewriteScalar(
      scalar,
      (part) => {
        try {
          return asWritten(part, position, detail);
        } catch (error) {
          if (!(error instanceof SqlError) || error.code !== SQLSTATE.GROUPING_ERROR) throw error;
          const keys = columnsIn(part).size === 0 ? [] : equalKeys(part);
          if (keys.length > 0) {
            const { column } = must(groups.get(keyOf(must(keys[0]))));
            if (keys.length === 1 || isVolatile(part)) return columnScalar(column);
            return repeated(keys, ctx.newColumn('group', column.type));
          }
          if (isSubstituted(part)) return above(withoutForm(part), position, detail);
          if (part.kind === 'column') throw error;
          return undefined;
        }
      },
      (query) => {
        for (const id of freeColumns(query)) {
          if (!local.has(id) || isGrouped.has(id) || carry(id)) continue;
          const keys = keysOfColumn(id);
          if (keys.length === 0)
            throw ungroupedInside(ctx, scope, id, positionIn(query, id) ?? position);
          repeated(keys, { id, name: 'group', type: must(keys[0]).type });
        }
        return query;
      },
    );
  const whole = (scalar: Scalar, position: number): Scalar => {
    const known = groups.get(keyOf(scalar));
    if (known !== undefined) return columnScalar(known.column);
    return isImplicitCollate(scalar) && !isSubstituted(scalar)
      ? { ...scalar, operand: whole(scalar.operand, position) }
      : above(scalar, position);
  };
  const calls = collector.calls.map((call, i) => {
    const position = must(collector.positions[i]);
    return call.direct === undefined
      ? call
      : { ...call, direct: call.direct.map((arg) => above(arg, position, DIRECT)) };
  });
  const rel = (): AggregateRel => ({
    kind: 'aggregate',
    input,
    calls: [...calls, ...firstValues.values()],
    groupBy: [...groups.values()],
    sets:
      keysOfSets.length > 1 || marks.length > 0
        ? {
            members: keysOfSets.map((set) => [...groups.keys()].map((key) => set.has(key))),
            marks: [setNumber, ...marks],
          }
        : undefined,
  });
  const equalColumns = (): Copies =>
    copiesAmong(
      [...groups]
        .filter(([, { expr }]) => !isVolatile(expr))
        .map(([key, { column, expr }]) => {
          const isMember = keysOfSets.map((set) => set.has(key));
          return [column.id, `${valueKey(expr, copies)} ${isMember.join()}`];
        }),
    );
  return { rel, above, whole, copies: equalColumns };
}

/** Replaces the given columns of JOIN USING by their expressions, for which they stand in GROUP BY. */
export function unmerged(scalar: Scalar, columns: readonly ScopeColumn[]): Scalar {
  if (columns.length === 0) return scalar;
  return rewriteScalar(scalar, (part) => {
    if (isSubstituted(part)) return part;
    if (part.kind !== 'column') return undefined;
    return columns.find(({ column }) => column.id === part.id)?.mergedFrom;
  });
}

function isWrittenColumn(scalar: Scalar): scalar is ColumnScalar {
  return scalar.kind === 'column' && !isSubstituted(scalar);
}

/**
 * Returns an aggregate call that yields the column's value in the first row of each group, under the column's own id.
 */
function firstValueOf(scalar: ColumnScalar): AggregateCallRel {
  const { id, name, type } = scalar;
  const aggregate: ResolvedAggregate = {
    name: 'first value',
    argTypes: [type],
    resultType: type,
    isStrict: false,
    keepsRows: false,
    stepFloats: undefined,
    init: () => undefined,
    step: (state, [value = null]) => (state === undefined ? value : state),
    merge: (state, other) => (state === undefined ? other : state),
    final: (state) => (state ?? null) as Datum,
  };
  const column = { id, name, type };
  return { column, aggregate, args: [scalar], filter: undefined, isDistinct: false, orderBy: [] };
}

/**
 * Returns the result of a GROUPING call for each set. It has one bit for each argument, the last being the lowest. A
 * bit is 1 if the set does not include that argument.
 */
function groupingValues(
  ctx: BindContext,
  { args }: GroupingCall,
  keysOf: (scalar: Scalar) => readonly string[],
  sets: readonly ReadonlySet<string>[],
): number[] {
  const members = args.map(({ scalar, position }) => {
    const keys = keysOf(scalar);
    const isMember = sets.map((set) => keys.some((key) => set.has(key)));
    if (isMember.includes(true)) return isMember;
    const message =
      'arguments to GROUPING must be grouping expressions of the associated query level';
    throw ctx.error(SQLSTATE.GROUPING_ERROR, message, position);
  });
  return sets.map((_, i) =>
    members.reduce((bits, isMember) => bits * 2 + (isMember[i] ? 0 : 1), 0),
  );
}

/** Yields the columns that are functionally dependent on a grouped primary key (PostgreSQL manual, section 7.2.3). */
function* dependentColumns(
  rel: Rel,
  scope: Scope,
  isGrouped: ReadonlySet<ColumnId>,
): Iterable<{ readonly column: ColumnScalar; readonly isUnique: boolean }> {
  // Look through the projections that FROM adds for JOIN USING and `tableoid`. The projection of a subquery or view
  // hides its tables' keys.
  const isWithinFrom =
    rel.kind === 'project' &&
    rel.items.some(({ column }) => baseTableOf(scope, column.id) !== undefined);
  if (rel.kind === 'filter' || rel.kind === 'project set' || isWithinFrom) {
    yield* dependentColumns(rel.input, scope, isGrouped);
  }
  if (rel.kind === 'join') {
    yield* dependentColumns(rel.left, scope, isGrouped);
    if (rel.joinKind !== 'semi' && rel.joinKind !== 'anti') {
      yield* dependentColumns(rel.right, scope, isGrouped);
    }
  }
  if (rel.kind !== 'scan') return;
  const key = immediatePrimaryKey(rel.table);
  if (key === undefined) return;
  const keyIds = key.columns.map(({ columnId }) => {
    const ordinal = rel.table.columns.findIndex((column) => column.id === columnId);
    return rel.columns[ordinal]?.id ?? -1;
  });
  if (!keyIds.every((id) => isGrouped.has(id))) return;
  for (const column of rel.columns) {
    if (!isGrouped.has(column.id))
      yield { column: columnScalar(column), isUnique: rel.tree === undefined };
  }
  for (const { column } of baseTableOf(scope, must(keyIds[0]))?.hidden ?? []) {
    yield { column: columnScalar(column), isUnique: false };
  }
}

/** Returns the table that has this column, if FROM names that table directly. */
function baseTableOf({ tables }: Scope, id: ColumnId): ScopeTable | undefined {
  return tables.find(({ relation, columns }) => {
    return relation?.kind === 'table' && columns.some(({ column }) => column.id === id);
  });
}

function ungrouped(
  ctx: BindContext,
  scope: Scope,
  column: ColumnScalar,
  position: number,
  detail: string | undefined,
): Error {
  const name = qualifiedColumnName(scope.tables, column.id) ?? column.name;
  const message =
    `column "${name}" must appear in the GROUP BY clause ` + 'or be used in an aggregate function';
  const at = column.position >= 0 ? column.position : position;
  return ctx.error(SQLSTATE.GROUPING_ERROR, message, at, detail === undefined ? {} : { detail });
}

function ungroupedInside(ctx: BindContext, scope: Scope, id: ColumnId, position: number): Error {
  return ctx.error(
    SQLSTATE.GROUPING_ERROR,
    `subquery uses ungrouped column "${qualifiedColumnName(scope.tables, id) ?? ''}" from outer query`,
    position,
  );
}

/** Returns the text position of the first reference to a column in a query. */
function positionIn(query: Rel, id: ColumnId): number | undefined {
  let position: number | undefined;
  const isColumn = (scalar: Scalar): boolean => {
    if (scalar.kind === 'column' && scalar.id === id && scalar.position >= 0) {
      position = scalar.position;
    }
    return position !== undefined;
  };
  someInRel(query, (scalar) => someScalar(scalar, isColumn));
  return position;
}

function qualifiedColumnName(tables: readonly ScopeTable[], id: ColumnId): string | undefined {
  for (const table of tables) {
    const found = [...table.columns, ...(table.hidden ?? [])].find(
      (column) => column.column.id === id,
    );
    if (found !== undefined)
      return `${table.alias === '' ? 'unnamed_subquery' : table.alias}.${found.name}`;
  }
  return undefined;
}
