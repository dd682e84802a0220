/** Binds one SELECT, from FROM through DISTINCT and ORDER BY. LIMIT and set operations are bound in query.ts. */
import { must } from '../../../base/assert.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import type { LockTarget, ProjectItem, Rel, RelColumn, SortKeyRel } from '../../algebra/rel.ts';
import { outputColumns, outputIds } from '../../algebra/rel.ts';
import { writtenKey } from '../../algebra/scalar-key.ts';
import { columnsIn, isVolatile, mayWait } from '../../algebra/walk.ts';
import { notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Expr, LockingClause, Select, SelectStar, SortItem } from '../../parser/ast/ast.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { columnType, isImplicitCollate, sortedBy, comparedBy } from '../expressions/collations.ts';
import { resolveUnknownAsText } from '../expressions/coerce.ts';
import { bindSortItem, requireComparable } from '../expressions/expr-binder.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import { bindFrom } from './from.ts';
import { groupRows } from './grouping.ts';
import type { GroupingSet } from './grouping-sets.ts';
import { groupingSets, hasGroupingSets, separateGroups } from './grouping-sets.ts';
import type { LockableFrom } from './locking.ts';
import { lockTargets, lockedBelowLimits, withRowKeys } from './locking.ts';
import type { SelectPosition } from './select-positions.ts';
import { missingItem, selectPositionOf } from './select-positions.ts';
import { outputName } from './output-name.ts';
import { bindFields, fieldAt } from '../expressions/rows.ts';
import type { ScopeColumn } from '../scope.ts';
import { AggregateCollector, Scope, isNamed } from '../scope.ts';
import { isPopulateRecord } from '../../functions/json/json-records.ts';
import { type Copies, copiesAmong, copiesIn, valueKey } from '../value-keys.ts';
import { SetCallCollector } from '../calls/set-calls.ts';
import { startOf } from '../start-of.ts';
import { WINDOW_DEFINITION, WindowCollector } from './windows.ts';
import { rowVariable } from '../variables.ts';
import { fieldsOf, sameType } from '../../types/sql-type.ts';

export interface SelectClauses {
  readonly orderBy: readonly SortItem[];
  readonly locking: readonly LockingClause[];
  /** If true, bare literals and parameters stay untyped, so that an enclosing INSERT or UNION can type them. */
  readonly keepsUnknown: boolean;
  /** If true, the sort keys are output as extra columns, so that FETCH ... WITH TIES can compare them. */
  readonly withTies: boolean;
}

/** A select list item with its text position. `source` is set if the item is a plain column reference. */
interface Item {
  readonly name: string;
  readonly expr: Scalar;
  readonly position: number;
  readonly source: ScopeColumn | undefined;
}

export interface BoundSelect {
  readonly rel: Rel;
  readonly columns: readonly RelColumn[];
  /** For each of `columns`, the source column if it is a plain column reference. */
  readonly sources: readonly (ScopeColumn | undefined)[];
  /** For each of `columns`, the text position of its expression. */
  readonly positions: readonly number[];
  /** The sort keys in terms of the output columns of `rel`. Used for WITH TIES. */
  readonly ties?: readonly SortKeyRel[] | undefined;
  /** The scope of the FROM clause. LIMIT is bound in it, in order to reject references to its columns. */
  readonly scope?: Scope | undefined;
}

export function bindSelect(
  ctx: BindContext,
  select: Select,
  outer: Scope,
  clauses: SelectClauses,
): BoundSelect {
  const binder = new SelectBinder(ctx, select, outer, clauses);
  const { isInGroupingSets } = ctx;
  ctx.isInGroupingSets ||= hasGroupingSets(select.groupBy);
  try {
    return binder.bind();
  } finally {
    ctx.isInGroupingSets = isInGroupingSets;
  }
}

class SelectBinder {
  readonly #ctx: BindContext;
  readonly #select: Select;
  readonly #clauses: SelectClauses;
  readonly #from: LockableFrom;
  readonly #scope: Scope;
  readonly #collector = new AggregateCollector();
  readonly #setCalls = new SetCallCollector();
  readonly #windowCalls: WindowCollector;
  /** The equal columns of `#rel`. */
  #copies: Copies;
  #rel: Rel;

  constructor(ctx: BindContext, select: Select, outer: Scope, clauses: SelectClauses) {
    if (select.into !== undefined) {
      if (ctx.notes !== undefined) throw notSupported('views must not contain SELECT INTO');
      const message = 'SELECT ... INTO is not allowed here';
      throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, select.into.name.position);
    }
    this.#ctx = ctx;
    this.#select = select;
    this.#clauses = clauses;
    this.#windowCalls = new WindowCollector(select.windows);
    const from = bindFrom(ctx, select.from, outer, [select, clauses.orderBy]);
    this.#from = clauses.locking.length === 0 ? { ...from, found: [] } : withRowKeys(from);
    const { tables, columns } = this.#from;
    this.#scope = new Scope({ parent: outer, tables, columns });
    this.#rel = this.#from.rel;
    this.#copies = copiesIn({ ctx, scope: this.#scope });
  }

  bind(): BoundSelect {
    const { where, having, distinct } = this.#select;
    // Bind the select list first, so that a statement with several errors reports the same one as in PostgreSQL.
    let items = this.#items();
    this.#windowCalls.endSelectList();
    if (where !== undefined) {
      const condition = this.#binder('WHERE').condition(where, 'WHERE');
      this.#rel = { kind: 'filter', input: this.#rel, condition };
    }
    const sets = this.#groupBy(items);
    const groupBy = sets.flat();
    let filter =
      having === undefined
        ? undefined
        : {
            position: having.position,
            scalar: this.#aggregateBinder('HAVING').condition(having, 'HAVING'),
          };
    let keys = this.#sortKeys(items);
    let distinctOn = distinct === undefined || distinct === 'all' ? [] : this.#distinctOn(items);
    const windows = this.#windowCalls.define(this.#windowDefinitionBinder(WINDOW_DEFINITION));
    const hasCalls = this.#collector.calls.length + this.#collector.groupings.length > 0;
    if (hasCalls && readsWorkingTable(this.#from.rel)) {
      const message = "aggregate functions are not allowed in a recursive query's recursive term";
      throw this.#ctx.error(
        SQLSTATE.INVALID_RECURSION,
        message,
        this.#collector.positions[0] ?? must(this.#collector.groupings[0]).position,
      );
    }
    const isGrouped = this.#select.groupBy !== undefined || having !== undefined || hasCalls;
    const targets = lockTargets(this.#ctx, this.#clauses.locking, this.#from, {
      gathers: [
        ...(distinct === undefined ? [] : ['DISTINCT clause']),
        ...(this.#select.groupBy === undefined ? [] : ['GROUP BY clause']),
        ...(having === undefined ? [] : ['HAVING clause']),
        ...(hasCalls ? ['aggregate functions'] : []),
        ...(this.#windowCalls.hasCalls ? ['window functions'] : []),
        ...(this.#setCalls.calls.length > 0 ? ['set-returning functions in the target list'] : []),
      ],
    });
    if (targets.length > 0) this.#rel = lockedBelowLimits(this.#rel, targets);
    if (isGrouped) {
      const parts = { scope: this.#scope, sets, collector: this.#collector };
      const local = outputIds(this.#rel);
      const input = this.#setCalls.expand(this.#rel, groupBy);
      const grouped = groupRows(this.#binder('SELECT'), input, { ...parts, local });
      const above = (expr: Scalar, position: number): Scalar => grouped.above(expr, position);
      this.#setCalls.moveAboveGrouping({ ctx: this.#ctx, scope: this.#scope }, input, (arg) =>
        above(arg, this.#select.position),
      );
      items = items.map((item) => ({ ...item, expr: grouped.whole(item.expr, item.position) }));
      const asKey = (expr: Scalar): Scalar => grouped.whole(expr, this.#select.position);
      keys = keys.map((key) => ({ ...key, expr: asKey(key.expr) }));
      distinctOn = distinctOn.map(asKey);
      windows.map((scalar) => above(scalar, this.#select.position), asKey);
      if (filter !== undefined)
        filter = { ...filter, scalar: above(filter.scalar, filter.position) };
      // HAVING without GROUP BY or aggregates filters a single empty row, so the input is not read.
      const isAlone = this.#select.groupBy === undefined && !hasCalls;
      this.#rel = isAlone ? { kind: 'values', columns: [], rows: [[]] } : grouped.rel();
      const equal = grouped.copies();
      this.#copies = new Map([
        ...equal,
        ...windows.copies(equal),
        ...this.#setCalls.copies(input, equal),
      ]);
    }
    if (filter !== undefined) {
      this.#rel = { kind: 'filter', input: this.#rel, condition: filter.scalar };
    }
    this.#rel = this.#setCalls.expand(this.#rel, windows.keys);
    const distinctKeys = distinct === 'all' ? items.map((item) => item.expr) : distinctOn;
    const ranked = [...groupBy, ...distinctKeys].map((expr): SortKeyRel => {
      return { expr, isDescending: false, isNullsFirst: false };
    });
    this.#rel = windows.over(this.#ctx, this.#rel, [...keys, ...ranked]);
    return this.#finish(items, { keys, distinctOn, targets });
  }

  #binder(clause: string): ExpressionBinder {
    return new ExpressionBinder(this.#ctx, this.#scope.in(clause));
  }

  #aggregateBinder(clause: string): ExpressionBinder {
    return new ExpressionBinder(this.#ctx, this.#scope.in(clause, { aggregates: this.#collector }));
  }

  /** Returns a binder that allows aggregates and set-returning functions, but not window functions. */
  #windowDefinitionBinder(clause: string): ExpressionBinder {
    const [aggregates, setCalls] = [this.#collector, this.#setCalls];
    return new ExpressionBinder(this.#ctx, this.#scope.in(clause, { aggregates, setCalls }));
  }

  /**
   * Returns a binder that allows aggregates, set-returning functions and window functions. Used for the select list,
   * ORDER BY and DISTINCT ON.
   */
  #selectListBinder(clause: string): ExpressionBinder {
    const windows = this.#windowCalls;
    const [aggregates, setCalls] = [this.#collector, this.#setCalls];
    const scope = this.#scope.in(clause, { aggregates, setCalls, windows });
    return new ExpressionBinder(this.#ctx, scope);
  }

  // -- the select list ----------------------------------------------------------------------------------------

  #items(): Item[] {
    const binder = this.#selectListBinder('SELECT');
    return this.#select.items.flatMap((item): Item[] => {
      const { position } = item;
      if (item.kind === 'select star') return this.#star(item);
      const { expr } = item;
      if (expr.kind === 'field' && expr.name === undefined) {
        return bindFields(binder, expr, this.#expandedRow(binder, expr.operand)).map(
          ({ name, value }) => {
            return { name, expr: value, position, source: undefined };
          },
        );
      }
      const name = item.alias ?? outputName(expr);
      const placed = binder.placed(expr);
      const value = this.#clauses.keepsUnknown
        ? placed.scalar
        : resolveUnknownAsText(this.#ctx, placed);
      return [
        { name, expr: value, position: placed.position, source: this.#sourceOf(expr, value) },
      ];
    });
  }

  /** Returns the column if the item is a column reference. As in PostgreSQL, a cast to the same type is ignored. */
  #sourceOf(expr: Expr, value: Scalar): ScopeColumn | undefined {
    if (expr.kind === 'column ref') return this.#scope.find(this.#ctx, expr);
    if (expr.kind !== 'cast' || value.kind !== 'column') return undefined;
    const source = this.#sourceOf(expr.operand, value);
    return source && sameType(source.column.type, value.type) ? source : undefined;
  }

  /**
   * Binds the operand of `(operand).*`. A call such as `json_populate_record(...)` is shared, so that it converts its
   * document once instead of once per column.
   */
  #expandedRow(binder: ExpressionBinder, operand: Expr): Scalar {
    const row = binder.bind(operand);
    // DISTINCT and GROUP BY compare select items with other expressions, so there the call cannot be replaced by a
    // shared column.
    const isPlain = this.#select.distinct === undefined && this.#select.groupBy === undefined;
    const isShared = isPlain && operand.kind === 'function call' && isPopulateRecord(operand.name);
    return isShared ? this.#setCalls.shared(this.#ctx, operand.name, row) : row;
  }

  #star(star: SelectStar): Item[] {
    const { qualifier, position } = star;
    const ctx = this.#ctx;
    const row = rowVariable(ctx, this.#scope, qualifier);
    if (row !== undefined) {
      return fieldsOf(row.type).map(({ name }, i) => {
        return { name, expr: fieldAt(row, i), position, source: undefined };
      });
    }
    if (qualifier.length === 0 && this.#select.from.length === 0) {
      const message = 'SELECT * with no tables specified is not valid';
      throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
    }
    const columns = this.#scope.starColumns(ctx, star);
    for (const { column } of columns) ctx.uses(column);
    ctx.notes?.star(star, columns, this.#scope);
    return columns.map((source) => ({
      name: source.name,
      position,
      source,
      expr: source.value ?? { ...columnScalar(source.column), position },
    }));
  }

  // -- clauses that may refer to a select list item ------------------------------------------------------------

  /** Binds GROUP BY. It may replace elements of `items` (see `separateGroups`). */
  #groupBy(items: Item[]): readonly GroupingSet[] {
    const scope = this.#scope.in('GROUP BY', { setCalls: this.#setCalls });
    const binder = new ExpressionBinder(this.#ctx, scope);
    const { groupBy = { isDistinct: false, items: [] } } = this.#select;
    const separate = separateGroups(groupBy, items);
    return groupingSets(this.#ctx, groupBy, (expr) => {
      const item = this.#groupedItem(items, expr);
      const group =
        item === undefined
          ? resolveUnknownAsText(this.#ctx, binder.placed(expr))
          : this.#refuseAggregate(item);
      requireComparable(this.#ctx, group.type, startOf(expr));
      return separate(group, item);
    });
  }

  /**
   * Returns the select list item that a GROUP BY element refers to by position or output name. An input column of that
   * name takes precedence.
   */
  #groupedItem(items: readonly Item[], expr: Expr): Item | undefined {
    const place = selectPositionOf(this.#ctx, expr, 'GROUP BY');
    if (place !== undefined) return this.#item(items, place, 'GROUP BY');
    if (expr.kind !== 'column ref' || expr.parts.length !== 1) return undefined;
    const [name = ''] = expr.parts;
    const { columns, tables } = this.#scope;
    const hasName = (column: ScopeColumn): boolean => isNamed(column, name);
    const isInput = columns.some(hasName) || tables.some(({ hidden }) => hidden?.some(hasName));
    if (isInput) return undefined;
    this.#ctx.usesAllColumns(tables);
    return this.#named(items, name, 'GROUP BY', expr.position);
  }

  #refuseAggregate({ expr }: Item): Scalar {
    const used = columnsIn(expr);
    const aggregate = this.#collector.positionOf(used);
    if (aggregate !== undefined) {
      const message = 'aggregate functions are not allowed in GROUP BY';
      throw this.#ctx.error(SQLSTATE.GROUPING_ERROR, message, aggregate);
    }
    const window = this.#windowCalls.positionOf(used);
    if (window === undefined) return expr;
    const message = 'window functions are not allowed in GROUP BY';
    throw this.#ctx.error(SQLSTATE.WINDOWING_ERROR, message, window);
  }

  #sortKeys(items: readonly Item[]): SortKeyRel[] {
    const binder = this.#selectListBinder('ORDER BY');
    return this.#clauses.orderBy.map((item) => {
      const value = this.#outputOf(items, item.expr, 'ORDER BY');
      return bindSortItem(binder, item, value?.expr);
    });
  }

  #distinctOn(items: readonly Item[]): Scalar[] {
    const { distinct } = this.#select;
    if (distinct === undefined || distinct === 'all') return [];
    const binder = this.#selectListBinder('DISTINCT ON');
    return distinct.map((expr) => {
      const item = this.#outputOf(items, expr, 'DISTINCT ON');
      const value = item?.expr ?? resolveUnknownAsText(this.#ctx, binder.placed(expr));
      requireComparable(this.#ctx, value.type, startOf(expr));
      return value;
    });
  }

  /** Returns the select list item that `expr` refers to by position or output name, if any. */
  #outputOf(items: readonly Item[], expr: Expr, clause: string): Item | undefined {
    const place = selectPositionOf(this.#ctx, expr, clause);
    if (place !== undefined) return this.#item(items, place, clause);
    if (expr.kind !== 'column ref' || expr.parts.length !== 1) return undefined;
    return this.#named(items, expr.parts[0] ?? '', clause, expr.position);
  }

  #item(items: readonly Item[], place: SelectPosition, clause: string): Item {
    return items[place.number - 1] ?? missingItem(this.#ctx, place, clause);
  }

  #named(items: readonly Item[], name: string, clause: string, position: number): Item | undefined {
    const found = items.filter((item) => item.name === name);
    const [first] = found;
    if (first === undefined) return undefined;
    const keys = new Set(found.map(({ expr }) => valueKey(expr, this.#copies)));
    if (keys.size === 1) return first;
    const message = `${clause} "${name}" is ambiguous`;
    throw this.#ctx.error(SQLSTATE.AMBIGUOUS_COLUMN, message, position);
  }

  // -- sorting, DISTINCT, locking and the final projection -----------------------------------------------------

  #finish(
    listed: readonly Item[],
    top: {
      readonly keys: readonly SortKeyRel[];
      readonly distinctOn: readonly Scalar[];
      readonly targets: readonly LockTarget[];
    },
  ): BoundSelect {
    const { distinct } = this.#select;
    const ordering = [...top.keys.map((key) => key.expr), ...top.distinctOn];
    // Items with side effects normally run in lockstep with the set-returning calls. That is skipped if a sort key is
    // volatile, because such a key must be computed for the sort.
    const isFree = !ordering.some(isVolatile);
    const items = isFree ? this.#setCalls.inLockstep(this.#ctx, this.#rel, listed) : listed;
    const exprs = items.map((item) => item.expr);
    // Set-returning functions that are not part of the sort keys are evaluated after the sort.
    const isLate =
      top.keys.length > 0 &&
      distinct !== 'all' &&
      !ordering.some((expr) => this.#setCalls.isIn(expr));
    if (!isLate) this.#rel = this.#setCalls.expand(this.#rel, [...ordering, ...exprs]);
    const unused = new Set(outputIds(this.#rel));
    const projected = this.#withCopies(items.map((item) => this.#projected(item, unused)));
    const columns = projected.map(({ column }) => column);
    const sources = items.map((item) => item.source);
    const positions = items.map((item) => item.position);
    const scope = this.#scope;
    if (distinct === 'all') {
      for (const item of items) requireComparable(this.#ctx, item.expr.type, item.position);
      const rel: Rel = {
        kind: 'distinct',
        on: undefined,
        input: { kind: 'project', input: this.#rel, items: projected },
      };
      const keys = this.#keysOfOutput(projected, top.keys);
      return { rel: sorted(rel, keys), columns, sources, positions, ties: keys, scope };
    }
    const isUnordered = distinct !== undefined && top.keys.length === 0;
    const {
      input,
      items: outputs,
      keys,
      distinctOn,
    } = this.#precomputed(projected, top, isUnordered);
    let rel = sorted(input, keys);
    if (distinct !== undefined) {
      this.#checkDistinctOn(top.distinctOn, top.keys);
      rel = {
        kind: 'distinct',
        input: rel,
        on: distinctOn.map((expr) => comparedBy(this.#ctx, expr)),
      };
    }
    if (top.targets.length > 0) {
      rel = { kind: 'lock', input: rel, targets: top.targets };
    }
    if (isLate) rel = this.#setCalls.expand(rel, exprs);
    if (!this.#clauses.withTies) {
      rel = { kind: 'project', input: rel, items: outputs };
      return { rel, columns, sources, positions, scope };
    }
    const tied = keys.map((key) => {
      return { key, item: { column: this.#ctx.newColumn('tie', key.expr.type), expr: key.expr } };
    });
    rel = { kind: 'project', input: rel, items: [...outputs, ...tied.map(({ item }) => item)] };
    const ties = tied.map(({ key, item }) => ({ ...key, expr: columnScalar(item.column) }));
    return { rel, columns, sources, positions, ties, scope };
  }

  /**
   * Builds the projection item for a select list item. Only the first item that selects a column of the input keeps its
   * id, so that an outer query can tell the items apart. A column of an outer query gets a new id too, because both
   * columns may end up in the same row.
   */
  #projected({ name, expr }: Item, unused: Set<ColumnId>): ProjectItem {
    const type = columnType(this.#ctx, expr);
    const column =
      expr.kind === 'column' && unused.delete(expr.id)
        ? { id: expr.id, name, type }
        : this.#ctx.newColumn(name, type);
    return { column, expr };
  }

  /** Sets `copyOf` for each item that selects the same column as an earlier one. */
  #withCopies(items: readonly ProjectItem[]): ProjectItem[] {
    const copies = copiesAmong(
      items.flatMap(({ column, expr }) =>
        expr.kind === 'column' ? [[column.id, `${this.#copies.get(expr.id) ?? expr.id}`]] : [],
      ),
    );
    return items.map((item) => {
      const copyOf = copies.get(item.column.id);
      return copyOf === undefined ? item : { ...item, column: { ...item.column, copyOf } };
    });
  }

  /**
   * Adds a projection below the sort. It computes the ORDER BY and DISTINCT ON keys that are volatile or whose
   * evaluation may have to wait (`mayWait`).
   */
  #precomputed(
    items: readonly ProjectItem[],
    {
      keys,
      distinctOn,
    }: { readonly keys: readonly SortKeyRel[]; readonly distinctOn: readonly Scalar[] },
    isUnordered: boolean,
  ): {
    readonly input: Rel;
    readonly items: readonly ProjectItem[];
    readonly keys: readonly SortKeyRel[];
    readonly distinctOn: readonly Scalar[];
  } {
    const isVolatileOrWaits = (expr: Scalar): boolean => isVolatile(expr) || mayWait(expr);
    // PostgreSQL evaluates the select list before DISTINCT ON, unless the rows must be sorted first.
    const isFirst = isUnordered && items.some((item) => isVolatile(item.expr));
    if (
      !isFirst &&
      !keys.some((key) => isVolatileOrWaits(key.expr)) &&
      !distinctOn.some(isVolatileOrWaits)
    ) {
      return { input: this.#rel, items, keys, distinctOn };
    }
    const made: ProjectItem[] = [];
    const computed = (expr: Scalar): Scalar => {
      const column = this.#ctx.newColumn(
        'sort',
        expr.kind === 'collate' ? expr.type : columnType(this.#ctx, expr),
      );
      made.push({ column, expr });
      return columnScalar(column);
    };
    const ofKeys = new Map<string, Scalar>();
    const asKey = (expr: Scalar): Scalar => {
      if (!isVolatileOrWaits(expr)) return expr;
      if (isImplicitCollate(expr)) return { ...expr, operand: asKey(expr.operand) };
      return ofKeys.getOrInsertComputed(writtenKey(expr), () => computed(expr));
    };
    const sortKeys = keys.map((key) => ({ ...key, expr: asKey(key.expr) }));
    const on = distinctOn.map(asKey);
    // An item shares the value of an equal sort key, but not that of another item.
    const outputs = items.map((item) => {
      const { expr } = item;
      return isVolatileOrWaits(expr)
        ? { ...item, expr: ofKeys.get(writtenKey(expr)) ?? computed(expr) }
        : item;
    });
    return {
      input: withExtraColumns(this.#rel, made),
      items: outputs,
      keys: sortKeys,
      distinctOn: on,
    };
  }

  /**
   * Rewrites sort keys in terms of the output columns. SELECT DISTINCT sorts its output, so each key must be in the
   * select list.
   */
  #keysOfOutput(items: readonly ProjectItem[], keys: readonly SortKeyRel[]): SortKeyRel[] {
    const byKey = new Map(items.map((item) => [writtenKey(item.expr), item.column]));
    return keys.map((key, i) => {
      const { expr } = key;
      const value = isImplicitCollate(expr) ? expr.operand : expr;
      const isEqual = (item: ProjectItem): boolean =>
        valueKey(item.expr, this.#copies) === valueKey(value, this.#copies);
      const column = byKey.get(writtenKey(value)) ?? items.find(isEqual)?.column;
      if (column !== undefined) return { ...key, expr: sortedBy(this.#ctx, columnScalar(column)) };
      throw this.#ctx.error(
        SQLSTATE.INVALID_COLUMN_REFERENCE,
        'for SELECT DISTINCT, ORDER BY expressions must appear in select list',
        startOf(must(this.#clauses.orderBy[i]).expr),
      );
    });
  }

  #checkDistinctOn(on: readonly Scalar[], keys: readonly SortKeyRel[]): void {
    const wanted = new Set(on.map((expr) => valueKey(expr, this.#copies)));
    // At the limit of inlining, only one of two equal calls may have been inlined.
    const written = new Set(on.map((expr) => writtenKey(expr)));
    const leading = keys.slice(0, Math.min(wanted.size, written.size));
    const at = leading.findIndex(({ expr }) => {
      const key = isImplicitCollate(expr) ? expr.operand : expr;
      return !written.has(writtenKey(key)) && !wanted.has(valueKey(key, this.#copies));
    });
    if (at < 0) return;
    const { distinct } = this.#select;
    const [first] = distinct === undefined || distinct === 'all' ? [] : distinct;
    throw this.#ctx.error(
      SQLSTATE.INVALID_COLUMN_REFERENCE,
      'SELECT DISTINCT ON expressions must match initial ORDER BY expressions',
      first?.position ?? 0,
    );
  }
}

/** Checks whether a FROM clause reads the working table of a recursive CTE directly, and not through a subquery. */
function readsWorkingTable(from: Rel): boolean {
  if (from.kind === 'join') return readsWorkingTable(from.left) || readsWorkingTable(from.right);
  return from.kind === 'working';
}

function sorted(input: Rel, keys: readonly SortKeyRel[]): Rel {
  return keys.length === 0 ? input : { kind: 'sort', input, keys };
}

/** Returns a projection that passes on all columns of `input` and appends `more`. */
function withExtraColumns(input: Rel, more: readonly ProjectItem[]): Rel {
  return {
    kind: 'project',
    input,
    items: [
      ...outputColumns(input).map((column) => ({ column, expr: columnScalar(column) })),
      ...more,
    ],
  };
}
