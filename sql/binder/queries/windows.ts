/**
 * Binds the window functions of one query level. Each call is replaced by a column in the surrounding expression. As in
 * PostgreSQL, window definitions are bound after the rest of the SELECT, and windows are computed after grouping and
 * HAVING.
 */
import type { WindowCallParts, WindowCalls } from '../scope.ts';
import { must } from '../../../base/assert.ts';
import type {
  FrameBoundRel,
  FrameRel,
  ProjectItem,
  Rel,
  RelColumn,
  SortKeyRel,
} from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import { writtenKey, windowCallDetail } from '../../algebra/scalar-key.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import {
  columnsIn,
  isVolatile,
  mapWindowCall,
  mayWait,
  scalarsOfWindowCall,
  someScalar,
} from '../../algebra/walk.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { rangeSupport } from '../../functions/windows/in-range.ts';
import type {
  Expr,
  FrameBound,
  FunctionCall,
  NamedWindow,
  Window,
  WindowFrame,
  WindowSpec,
} from '../../parser/ast/ast.ts';
import { canCoerce } from '../../types/casts/casts.ts';
import { INT8 } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { resolveUnknownAsText, tryCoerce } from '../expressions/coerce.ts';
import { type Copies, type Place, copiesAmong, operandsKey, valueKey } from '../value-keys.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { bindSortItem, requireComparable } from '../expressions/expr-binder.ts';
import { onlyWhere } from '../expressions/predicates.ts';
import { AGGREGATE_ARGUMENT } from '../calls/set-calls.ts';
import { startOf } from '../start-of.ts';
import { withCollationOf, sortedBy } from '../expressions/collations.ts';

/** The clause name for a window's PARTITION BY and ORDER BY expressions. */
export const WINDOW_DEFINITION = 'window definitions';

/** An unbound window definition and its calls. The first of identical unnamed definitions has all their calls. */
interface UnboundWindow {
  readonly name: string | undefined;
  readonly spec: WindowSpec;
  readonly calls: (WindowCallParts & { readonly column: RelColumn })[];
}

interface Definition {
  readonly partitionBy: readonly SortKeyRel[];
  readonly orderBy: readonly SortKeyRel[];
  readonly frame: FrameRel;
}

const DEFAULT_FRAME: FrameRel = {
  mode: 'range',
  start: { kind: 'unbounded preceding', offset: undefined, range: undefined },
  end: { kind: 'current row', offset: undefined, range: undefined },
  exclusion: undefined,
};

export class WindowCollector implements WindowCalls {
  readonly #written: UnboundWindow[];
  /** The unnamed windows, keyed by `textOf`. */
  readonly #unnamed = new Map<string, UnboundWindow>();
  readonly #columns = new Map<string, RelColumn>();
  /** The result column and text position of each call. */
  readonly #places: { readonly id: ColumnId; readonly position: number }[] = [];
  #isSelectListBound = false;

  constructor(named: readonly NamedWindow[]) {
    this.#written = named.map(({ name, spec }) => ({ name, spec, calls: [] }));
  }

  get hasCalls(): boolean {
    return this.#places.length > 0;
  }

  positionOf(columns: ReadonlySet<ColumnId>): number | undefined {
    return this.#places.find(({ id }) => columns.has(id))?.position;
  }

  /**
   * Marks the end of the select list. Within the list, each call with volatile arguments is computed separately. An
   * identical call in ORDER BY or DISTINCT ON reuses the first of them.
   */
  endSelectList(): void {
    this.#isSelectListBound = true;
  }

  add(binder: Place, parts: WindowCallParts, over: Window, position: number): Scalar {
    const { ctx } = binder;
    const written = this.#find(ctx, over);
    const detail = windowCallDetail({ ...parts, frame: DEFAULT_FRAME });
    const operands = scalarsOfWindowCall({ ...parts, frame: DEFAULT_FRAME });
    const key = `${this.#written.indexOf(written)} ${detail} ${operandsKey(binder, operands)}`;
    const isShared = this.#isSelectListBound || !operands.some(isVolatile);
    let column = isShared ? this.#columns.get(key) : undefined;
    if (column === undefined) {
      column = ctx.newColumn(parts.fn.name, withCollationOf(ctx, parts.fn.resultType, parts.args));
      this.#columns.getOrInsert(key, column);
      written.calls.push({ ...parts, column });
    }
    this.#places.push({ id: column.id, position });
    return columnScalar(column);
  }

  #find(ctx: BindContext, over: Window): UnboundWindow {
    if (over.kind === 'window name') {
      const found = this.#written.find(({ name }) => name === over.name);
      return found ?? missingWindow(ctx, over.name, over.position);
    }
    const key = textOf(over);
    // A repeated definition gets no calls, but is still bound, so that a stored query records what its names refer to.
    const written: UnboundWindow = { name: undefined, spec: over, calls: [] };
    this.#written.push(written);
    const first = this.#unnamed.get(key);
    if (first === undefined) this.#unnamed.set(key, written);
    return first ?? written;
  }

  /** Binds the window definitions. Windows without calls are checked and then dropped. */
  define(binder: ExprBinder): BoundWindows {
    const named = new Map<string, { readonly definition: Definition; readonly spec: WindowSpec }>();
    const windows = this.#written.map(({ name, spec, calls }) => {
      const { ctx } = binder;
      if (name !== undefined && named.has(name)) {
        const message = `window "${name}" is already defined`;
        throw ctx.error(SQLSTATE.WINDOWING_ERROR, message, spec.position);
      }
      const base = spec.base === undefined ? undefined : named.get(spec.base);
      if (spec.base !== undefined && base === undefined) {
        return missingWindow(ctx, spec.base, spec.position);
      }
      const definition = bindDefinition(binder, spec, base, name !== undefined);
      if (name !== undefined) named.set(name, { definition, spec });
      return { ...definition, calls };
    });
    return new BoundWindows(windows);
  }
}

function missingWindow(ctx: BindContext, name: string, position: number): never {
  throw ctx.error(SQLSTATE.UNDEFINED_OBJECT, `window "${name}" does not exist`, position);
}

/** Returns a key that is equal for identical window definitions, ignoring text positions. */
function textOf(spec: WindowSpec): string {
  return JSON.stringify(spec, (key, value: unknown) => (key === 'position' ? undefined : value));
}

function bindDefinition(
  binder: ExprBinder,
  spec: WindowSpec,
  base: { readonly definition: Definition; readonly spec: WindowSpec } | undefined,
  isNamed: boolean,
): Definition {
  const { ctx } = binder;
  const { position } = spec;
  const fail = (message: string, hint?: string): Error =>
    ctx.error(SQLSTATE.WINDOWING_ERROR, message, position, hint === undefined ? {} : { hint });
  const orders = spec.orderBy.map((item) => bindSortItem(binder, item));
  const partitions = spec.partitionBy.map((expr) => bindPartition(binder, expr, orders));
  const name = spec.base ?? '';
  if (base !== undefined && partitions.length > 0) {
    throw fail(`cannot override PARTITION BY clause of window "${name}"`);
  }
  const orderBefore = base?.definition.orderBy ?? [];
  if (orders.length > 0 && orderBefore.length > 0) {
    throw fail(`cannot override ORDER BY clause of window "${name}"`);
  }
  if (base?.spec.frame !== undefined) {
    const isAlone = !isNamed && orders.length === 0 && spec.frame === undefined;
    throw fail(
      `cannot copy window "${name}" because it has a frame clause`,
      isAlone ? 'Omit the parentheses in this OVER clause.' : undefined,
    );
  }
  const orderBy = orders.length > 0 ? orders : orderBefore;
  const partitionBy = base?.definition.partitionBy ?? partitions;
  const { frame } = spec;
  if (frame === undefined) return { partitionBy, orderBy, frame: DEFAULT_FRAME };
  const hasOffset = frame.start.offset !== undefined || frame.end.offset !== undefined;
  if (frame.mode === 'range' && hasOffset && orderBy.length !== 1) {
    throw fail('RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column');
  }
  if (frame.mode === 'groups' && orderBy.length === 0) {
    throw fail('GROUPS mode requires an ORDER BY clause');
  }
  return { partitionBy, orderBy, frame: bindFrame(binder, frame, orderBy) };
}

/** Binds a PARTITION BY expression. If it also appears in ORDER BY, it uses the sort order given there. */
function bindPartition(binder: ExprBinder, expr: Expr, orderBy: readonly SortKeyRel[]): SortKeyRel {
  const value = sortedBy(binder.ctx, resolveUnknownAsText(binder.ctx, binder.placed(expr)));
  requireComparable(binder.ctx, value.type, startOf(expr));
  const key = writtenKey(value);
  const ordered = orderBy.find((each) => writtenKey(each.expr) === key);
  return ordered ?? { expr: value, isDescending: false, isNullsFirst: false };
}

function bindFrame(
  binder: ExprBinder,
  { mode, start, end, exclusion }: WindowFrame,
  orderBy: readonly SortKeyRel[],
): FrameRel {
  const { scope } = binder;
  const inner = binder.within(scope.in(`window ${mode.toUpperCase()}`));
  const bound = ({ kind, offset }: FrameBound): FrameBoundRel => {
    if (offset === undefined) return { kind, offset, range: undefined };
    return { kind, ...bindOffset(inner, offset, mode, orderBy) };
  };
  return { mode, start: bound(start), end: bound(end), exclusion };
}

function bindOffset(
  binder: ExprBinder,
  expr: Expr,
  mode: FrameRel['mode'],
  orderBy: readonly SortKeyRel[],
): Pick<FrameBoundRel, 'offset' | 'range'> {
  const { ctx, scope } = binder;
  const placed = binder.placed(expr);
  const { type } = placed.scalar;
  const range =
    mode !== 'range'
      ? undefined
      : ctx.at(placed.position, () => {
          const column = must(orderBy[0]).expr.type;
          return rangeSupport(column, type, (to) => canCoerce(type, to, 'implicit'));
        });
  const wanted = range?.offsetType ?? INT8;
  const what = `argument of ${mode.toUpperCase()}`;
  const offset = tryCoerce(ctx, placed, wanted, 'assignment');
  if (offset === undefined) {
    const message = `${what} must be type ${displayName(wanted)}, not type ${displayName(type)}`;
    throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, placed.position);
  }
  if (scope.ownerOf(columnsIn(offset)) === scope) {
    let { position } = placed;
    someScalar(offset, (part) => {
      if (part.kind !== 'column' || scope.ownerOf(new Set([part.id])) !== scope) return false;
      position = part.position;
      return true;
    });
    const message = `${what} must not contain variables`;
    throw ctx.error(SQLSTATE.INVALID_COLUMN_REFERENCE, message, position);
  }
  return { offset, range };
}

type BoundWindow = Definition & { readonly calls: UnboundWindow['calls'] };

/** The windows of a query level that have calls. */
export class BoundWindows {
  #windows: readonly BoundWindow[];

  constructor(windows: readonly BoundWindow[]) {
    this.#windows = windows.filter(({ calls }) => calls.length > 0);
  }

  /** The PARTITION BY and ORDER BY expressions of all windows. */
  get keys(): readonly Scalar[] {
    return this.#windows.flatMap((window) => keysOf(window).map((key) => key.expr));
  }

  map(change: (scalar: Scalar) => Scalar, changeKey: (scalar: Scalar) => Scalar): void {
    const mapKeys = (keys: readonly SortKeyRel[]): SortKeyRel[] =>
      keys.map((key) => ({ ...key, expr: changeKey(key.expr) }));
    this.#windows = this.#windows.map(({ partitionBy, orderBy, frame, calls }) => ({
      partitionBy: mapKeys(partitionBy),
      orderBy: mapKeys(orderBy),
      frame,
      calls: calls.map((call) => mapWindowCall({ ...call, frame }, change)),
    }));
  }

  /** Returns the calls that have the same result as another one, given the equal columns of their input. */
  copies(input: Copies): Copies {
    return copiesAmong(
      this.#windows.flatMap(({ calls, frame }, i) =>
        calls.flatMap((call) => {
          const operands = scalarsOfWindowCall({ ...call, frame });
          if (operands.some(isVolatile)) return [];
          const keys = operands.map((operand) => valueKey(operand, input));
          return [[call.column.id, `${i} ${windowCallDetail({ ...call, frame })} ${keys.join()}`]];
        }),
      ),
    );
  }

  /**
   * Adds the window nodes on top of `rel`. `ranked` holds the query's ORDER BY, GROUP BY and DISTINCT keys. Windows
   * that share those keys are computed last.
   */
  over(ctx: BindContext, rel: Rel, ranked: readonly SortKeyRel[]): Rel {
    if (this.#windows.length === 0) return rel;
    const input = this.#precompute(ctx, rel);
    return inEvaluationOrder(this.#windows, ranked).reduce<Rel>((below, windows) => {
      const { partitionBy, orderBy } = must(windows[0]);
      const calls = windows.flatMap(({ calls: own, frame }) => {
        return own.map((call) => ({ ...call, frame }));
      });
      return { kind: 'window', input: below, partitionBy, orderBy, calls };
    }, input);
  }

  /** Moves expressions that must be evaluated only once, or that may wait, into a projection below the windows. */
  #precompute(ctx: BindContext, input: Rel): Rel {
    const made = new Map<string | number, ProjectItem>();
    // Windows share their keys, but each volatile argument is evaluated on its own.
    const below = (expr: Scalar, isKey = false): Scalar => {
      const key = isKey || !isVolatile(expr) ? writtenKey(expr) : made.size;
      const item = made.getOrInsertComputed(key, () => ({
        column: ctx.newColumn('value', expr.type),
        expr,
      }));
      return columnScalar(item.column);
    };
    const keys = (list: readonly SortKeyRel[]): SortKeyRel[] =>
      list.map((key) => {
        const isVolatileOrWaits = isVolatile(key.expr) || mayWait(key.expr);
        return isVolatileOrWaits ? { ...key, expr: below(key.expr, true) } : key;
      });
    this.#windows = this.#windows.map(({ partitionBy, orderBy, frame, calls }) => ({
      partitionBy: keys(partitionBy),
      orderBy: keys(orderBy),
      frame,
      calls: calls.map((call) => {
        const { args, filter } = call;
        const value = (arg: Scalar): Scalar => {
          if (!mayWait(arg)) return arg;
          return below(filter === undefined ? arg : onlyWhere(filter, arg));
        };
        const isLate = filter !== undefined && mayWait(filter);
        return { ...call, args: args.map(value), filter: isLate ? below(filter) : filter };
      }),
    }));
    if (made.size === 0) return input;
    const passed = outputColumns(input).map((column) => ({ column, expr: columnScalar(column) }));
    return { kind: 'project', input, items: [...passed, ...made.values()] };
  }
}

/** Returns the sort keys of a window without duplicates: first the PARTITION BY keys, then the ORDER BY keys. */
function keysOf({ partitionBy, orderBy }: Omit<Definition, 'frame'>): readonly SortKeyRel[] {
  const seen = new Set<string>();
  return [...partitionBy, ...orderBy].filter(({ expr }) => {
    const key = writtenKey(expr);
    return !seen.has(key) && seen.add(key);
  });
}

/**
 * Groups windows with equal keys and orders the groups for evaluation. A window follows one whose sort order also
 * satisfies its own. The order matches PostgreSQL's `select_active_windows`, because the last window determines the
 * order of the output rows.
 */
function inEvaluationOrder(
  windows: readonly BoundWindow[],
  ranked: readonly SortKeyRel[],
): readonly (readonly BoundWindow[])[] {
  const ranks = new Map<string, { readonly rank: number; readonly first: SortKeyRel }>();
  const inOrder = windows.flatMap(({ partitionBy, orderBy }) => [...orderBy, ...partitionBy]);
  for (const first of [...ranked, ...inOrder]) {
    const key = writtenKey(first.expr);
    ranks.getOrInsert(key, { rank: ranks.size, first });
  }
  const sorted = windows.map((window) => ({
    window,
    keys: keysOf(window).map(({ expr, isDescending, isNullsFirst }) => {
      const { rank, first } = must(ranks.get(writtenKey(expr)));
      const isTurned = isDescending !== first.isDescending;
      return rank * 4 + (isTurned ? 2 : 0) + (isNullsFirst === first.isNullsFirst ? 0 : 1);
    }),
    split: window.partitionBy.length,
  }));
  sorted.sort((a, b) => {
    const at = a.keys.findIndex((key, i) => key !== b.keys[i]);
    if (at < 0 || at >= b.keys.length) return b.keys.length - a.keys.length || b.split - a.split;
    return must(b.keys[at]) - must(a.keys[at]);
  });
  const groups = new Map<string, BoundWindow[]>();
  for (const { window, keys, split } of sorted) {
    const key = `${split} ${keys.join()} ${window.orderBy.length}`;
    groups.getOrInsert(key, []).push(window);
  }
  return [...groups.values()];
}

/**
 * Binds a window function call. `bind` binds its arguments, which must not contain window functions or set-returning
 * functions.
 */
export function bindWindowCall(
  { ctx, scope }: ExprBinder,
  call: FunctionCall,
  over: Window,
  bind: () => WindowCallParts,
): Scalar {
  const { position } = call;
  const sets = scope.setCalls?.positions.length ?? 0;
  const { fn, args, filter } = bind();
  const isAggregate = 'init' in fn;
  if (call.isDistinct) {
    throw ctx.refused('DISTINCT is not implemented for window functions', position);
  }
  if (call.orderBy.length > 0) {
    throw ctx.refused('aggregate ORDER BY is not implemented for window functions', position);
  }
  if (!isAggregate && filter !== undefined) {
    const message = 'FILTER is not implemented for non-aggregate window functions';
    throw ctx.refused(message, position);
  }
  const set = scope.setCalls?.positions[sets];
  if (set !== undefined) {
    throw ctx.refused(
      'window function calls cannot contain set-returning function calls',
      set,
      'You might be able to move the set-returning function into a LATERAL FROM item.',
    );
  }
  const used = new Set<ColumnId>();
  for (const arg of args) columnsIn(arg, used);
  const nested = scope.windows?.positionOf(used);
  if (nested !== undefined) {
    const message = 'window function calls cannot be nested';
    throw ctx.error(SQLSTATE.WINDOWING_ERROR, message, nested);
  }
  if (scope.windows === undefined) throw misplaced(ctx, scope.clause, position);
  return scope.windows.add({ ctx, scope }, { fn, args, filter }, over, position);
}

function misplaced(ctx: BindContext, clause: string, position: number): Error {
  if (clause === AGGREGATE_ARGUMENT) {
    const message = 'aggregate function calls cannot contain window function calls';
    return ctx.error(SQLSTATE.GROUPING_ERROR, message, position);
  }
  const place = clause.startsWith('window ') ? WINDOW_DEFINITION : clause;
  const message = `window functions are not allowed in ${place}`;
  return ctx.error(SQLSTATE.WINDOWING_ERROR, message, position);
}
