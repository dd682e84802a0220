/**
 * Physical planning: turns relational algebra into plan nodes. There is one builder per query level. A subquery or the
 * lateral side of a join gets its own builder, which collects the outer columns that it references.
 */
import { must, unreachable } from '../../base/assert.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import type {
  FilterRel,
  FunctionRel,
  JoinRel,
  LimitRel,
  LockRel,
  ProjectRel,
  Rel,
  ScanRel,
  ValuesRel,
} from '../algebra/rel.ts';
import { outputColumns, outputIds } from '../algebra/rel.ts';
import {
  columnsIn,
  hasSideEffects,
  isVolatile,
  isVolatileRel,
  mayBeObserved,
  mayWait,
  relsIn,
  scalarsOf,
  seesOwnWrites,
} from '../algebra/walk.ts';
import { and } from '../binder/expressions/predicates.ts';
import {
  FilterOperator,
  IterableOperator,
  OneByOneOperator,
  ProjectOperator,
  RowsOperator,
  SlowStartOperator,
} from '../exec/operators/row-operators.ts';
import { pushFilterBelowProjection } from '../exec/vectors/row-tests.ts';
import { conjunctsOf } from '../optimize/conditions.ts';
import { orderBelow } from '../optimize/order-preservation.ts';
import { filtered, isOneTime, split, isOuterGuard } from '../optimize/push-filters.ts';
import { Search, passingFraction } from '../optimize/plan-search.ts';
import { withSubqueryKey } from '../optimize/subquery-join-keys.ts';
import { isSingle } from '../optimize/index-conditions.ts';
import type { RequestedOrder } from '../optimize/access-path.ts';
import { buildAggregate } from './build/build-aggregate.ts';
import { buildJoin } from './build/build-join.ts';
import { buildChangeNode } from './changes/change-plan.ts';
import {
  addLockColumns,
  buildLock,
  keepingLocks,
  candidatesGoal,
  isSkipping,
  skipsTakenRows,
} from './build/build-lock.ts';
import { isSelfContained, withErrorFallback } from './build/error-fallback.ts';
import { hasEarlyErrors } from '../optimize/defer-errors.ts';
import { isRewriteOn } from '../optimize/rewrites.ts';
import { oneTimeFilter } from './build/one-time-filter.ts';
import { buildProjectSet } from './build/build-project-set.ts';
import { buildKeyed } from './build/build-keyed.ts';
import { withAdaptiveCache } from './build/adaptive-cache.ts';
import { buildRevisionScan, needsRevision } from './build/build-revision.ts';
import type { ScanNeeds } from './scans/compile-scan.ts';
import type { ScanNode } from './build/build-scan.ts';
import { buildPartialIndexScans } from './build/partial-index-scans.ts';
import type { SharedPlan } from './build/build-shared.ts';
import { buildRecursion, buildWorking } from './build/build-recursion.ts';
import { buildShared, buildWith } from './build/build-shared.ts';
import { buildWindow } from './build/build-window.ts';
import { buildScan } from './build/build-scan.ts';
import type { Subplan } from './build/build-subquery.ts';
import { compileSubquery, planSubquery } from './build/build-subquery.ts';
import type { Compiled } from '../compile/frame.ts';
import type { Frame } from './frame.ts';
import { limitCost, widthOf } from './explain/explain-costs.ts';
import type { ExplainedSubplan } from './explain/explained.ts';
import type { Instruments } from './explain/measured-node.ts';
import { measured } from './explain/measured-node.ts';
import type { PlanNode } from './plan-node.ts';
import { OuterColumns, RowEnv, evaluateIn, predicateIn } from '../compile/row-env.ts';
import {
  compileRows,
  LateLimitOperator,
  constantCount,
  FunctionRows,
  rowCounts,
  ValueRows,
  compileSetCalls,
} from './build/row-sources.ts';
import { formatScalar } from './explain/format-scalar.ts';
import { compileSortKeys } from './build/sort-keys.ts';
import type { InheritanceBuilder } from './build/build-inheritance.ts';
import { buildInheritanceScan } from './build/build-inheritance.ts';
import { mayOffload } from '../compile/costly-calls.ts';
import type { CutoffRequest } from './filters/cutoff.ts';
import { cutoffBelow, requestCutoff, withCutoff } from './filters/cutoff.ts';
import { narrowedScan, subqueryComparisons } from './filters/narrowed-scan.ts';
import { planNarrowing } from './filters/narrowing.ts';
import type { RowGoal } from './row-goal.ts';
import { goalBelow, goalOfLimit } from './row-goal.ts';
import { rowsOf } from '../optimize/cardinality.ts';
import { isPartitioned } from '../catalog/partitions/inheritance-tree.ts';
import type { Advisors } from './build/note-scan-uses.ts';
import { IndexAdvisor } from './scans/index-advisor.ts';
import { buildSort, exactLimitOf } from './build/build-sort.ts';
import { buildDistinct, buildSetOperation } from './build/build-set-operation.ts';
import { cannotFail } from './build/outer-keys.ts';
import { hasCorrelatedSubquery, subqueryRunahead } from './speculative-frames.ts';
import { canBatch } from './lookups/batch.ts';
import { filterLookUps, lookUpPage, projectLookUps } from './lookups/row-look-ups.ts';
import { preparing, subqueriesOf } from './lookups/subquery-look-ups.ts';
import { type IsUnread, READS_ALL } from './unread-columns.ts';
import { compileCopy } from '../compile/compile-scalar.ts';
import { threshold } from '../../base/thresholds.ts';

/** The columns, order and row count that a parent node requires of a relation. */
export interface Needs {
  readonly columns: ReadonlySet<ColumnId>;
  readonly order?: RequestedOrder | undefined;
  /** Number of rows that the parent will read, or Infinity for all rows. */
  readonly limit: number;
  /** Computes the row limit at run time, for example for `LIMIT $1`. */
  readonly limitOf?: ((frame: Frame) => number) | undefined;
  readonly goal?: RowGoal | undefined;
  readonly cutoff?: CutoffRequest | undefined;
  /** For a sort below SKIP LOCKED, its cutoff. The lock records it, because only the rows that it takes count. */
  readonly lockCutoff?: CutoffRequest | undefined;
  /** For a sort, true if it must not rely on an order of its input. It then passes `cutoff` on to that input. */
  readonly isFullSort?: boolean;
}

/** Limit on the fallbacks of one plan. A fallback may contain further ones, so they could multiply its size. */
const FALLBACKS_MAX = threshold('plan-builder.FALLBACKS_MAX', 64, 0);

interface PlanSummary {
  readonly search: Search;
  /** Number of relations that are being built, one inside the other. */
  depth: number;
  fallbacks: number;
  readonly scans: ScanNode[];
  readonly advisors: Advisors;
  /** Plans of the CTEs that are not inlined, by CTE id. */
  readonly shared: Map<number, SharedPlan>;
  readonly working: Map<number, object>;
  subplans: number;
  /** Number of relations whose rows are cached during an execution (see build-keyed.ts). */
  keyed: number;
  /** Number of columns that the planner has generated. Their ids are negative. */
  made: number;
  /** Number of joins and caches whose values narrow a read (see filters/narrowing.ts). */
  narrowings: number;
  /** True if a scan reads `row_revision`, which needs a transaction. */
  readsRevisions: boolean;
  /** True if a locking read may have to skip rows, because another part of the statement has written them. */
  hasChangesWithin: boolean;
  isUnread: IsUnread;
  /** False below a relation that has an error fallback or needs none, and in such a fallback. */
  needsErrorFallback: boolean;
  isFallback: boolean;
}

/** Dependencies shared by all builders of one plan. */
interface PlanParts {
  /** Set for EXPLAIN. Plan nodes then carry extra details and record execution statistics. */
  readonly instruments?: Instruments | undefined;
}

export class PlanBuilder {
  readonly #outer: OuterColumns | undefined;
  /** True for a subplan that has outer values but runs at most once, so that no cache of rows would pay. */
  #runsOnce = false;
  readonly #parts: PlanParts;
  /** Information collected about the whole plan so far, including its subplans. */
  readonly found: PlanSummary;
  /** Subqueries of the nodes that are being built, collected for EXPLAIN. */
  readonly subqueries: ExplainedSubplan[] = [];
  /** True if this builder plans the source of a change that calls a volatile routine (changes/row-by-row.ts). */
  isRowByRow = false;

  constructor(
    parts: PlanParts,
    outer?: OuterColumns,
    found: PlanSummary = {
      search: new Search(),
      depth: 0,
      fallbacks: 0,
      scans: [],
      advisors: new Map(),
      shared: new Map(),
      working: new Map(),
      subplans: 0,
      keyed: 0,
      made: 0,
      narrowings: 0,
      readsRevisions: false,
      hasChangesWithin: false,
      isUnread: READS_ALL,
      needsErrorFallback: isRewriteOn('defer errors'),
      isFallback: false,
    },
  ) {
    this.#parts = parts;
    this.#outer = outer;
    this.found = found;
  }

  /** True if a statement may open this builder's nodes more than once, as in a subquery or a recursive CTE. */
  get mayRepeat(): boolean {
    return this.#outer !== undefined || this.found.working.size > 0;
  }

  get search(): Search {
    return this.found.search;
  }

  /**
   * Builds a plan that runs only if an estimate proves wrong. Its scans do not count as scans of the statement. Returns
   * undefined if the plan has too many fallbacks.
   */
  fallback<T>(build: () => T): T | undefined {
    if (this.found.fallbacks++ >= FALLBACKS_MAX.value) return undefined;
    const { scans, advisors } = this.found;
    const [count, known] = [scans.length, [...advisors]];
    const built = build();
    scans.length = count;
    for (const [id, advisor] of known) advisors.set(id, advisor);
    return built;
  }

  readonly newId = (): ColumnId => -++this.found.made;

  /** Builds a plan node that outputs at least `columns`. */
  build(
    rel: Rel,
    columns: ReadonlySet<ColumnId> = outputIds(rel),
    order?: RequestedOrder,
    limit = Infinity,
    goal?: RowGoal,
  ): PlanNode {
    return this.buildFor(rel, { columns, order, limit, goal });
  }

  /**
   * Returns an environment for compiling expressions over rows with `columns`. `planned` caches subqueries that
   * reference none of these columns, so that environments sharing the map plan each subquery only once.
   */
  env(columns: readonly ColumnId[], planned?: Map<Scalar, Compiled>): RowEnv {
    const rowEnv = new RowEnv(columns, this.#outer, (scalar, env) => {
      const known = planned?.get(scalar);
      if (known !== undefined) return known;
      const { subplan, hashed } = planSubquery(this, scalar, env);
      // An expression with a subquery is only evaluated within its plan, so its frame is a `Frame`.
      const compiled = compileSubquery(scalar, { subplan, hashed }, env) as Compiled;
      const isRepeated = subplan.outer.columns.length > 0;
      this.subqueries.push({ plan: subplan.node, isRepeated, hashed: hashed?.node });
      planned?.set(scalar, compiled);
      return compiled;
    });
    rowEnv.reusesTimeBounds = isRewriteOn('reuse time bounds');
    return rowEnv;
  }

  subplan(rel: Rel, columns: ReadonlySet<ColumnId>, goal?: RowGoal): Subplan {
    return this.subplanWith(rel, (builder) =>
      builder.build(rel, columns, undefined, Infinity, goal),
    );
  }

  /** `build` receives the builder of the new query level, and returns the node for `rel`. */
  subplanWith(rel: Rel, build: (builder: PlanBuilder) => PlanNode, runsOnce = false): Subplan {
    this.found.subplans++;
    const outer = new OuterColumns();
    const builder = new PlanBuilder(this.#parts, outer, this.found);
    builder.#runsOnce = runsOnce;
    const built = build(builder);
    const isOn = built.isPointRead === true || isRewriteOn('batched subplans');
    const node =
      built.lookUps && !(isOn && canBatch(rel)) ? { ...built, lookUps: undefined } : built;
    const env = builder.env(node.columns);
    return { node, outer, env, isVolatile: isVolatileRel(rel) };
  }

  buildFor(rel: Rel, needs: Needs): PlanNode {
    const { found } = this;
    if (!found.needsErrorFallback) return this.#build(rel, needs);
    const mayFail = hasEarlyErrors(rel);
    if (mayFail && (needs.order !== undefined || !isSelfContained(rel)))
      return this.#build(rel, needs);
    found.needsErrorFallback = false;
    const node = this.#build(rel, needs);
    found.needsErrorFallback = true;
    return mayFail ? withErrorFallback(node, rel, needs, () => this.#fallbackBuilder()) : node;
  }

  #fallbackBuilder(): PlanBuilder {
    const builder = new PlanBuilder(this.#parts);
    builder.found.needsErrorFallback = false;
    builder.found.isFallback = true;
    builder.found.made = this.found.made;
    builder.found.isUnread = this.found.isUnread;
    return builder;
  }

  #build(rel: Rel, needs: Needs): PlanNode {
    const first = this.subqueries.length;
    this.found.depth++;
    const node = this.#nodeOf(rel, needs);
    if (--this.found.depth === 0) this.search.forget();
    return this.#explainable(rel, node, first);
  }

  /**
   * Adds EXPLAIN details and instrumentation to a node. `first` is the index in `subqueries` of the node's first
   * subquery.
   */
  #explainable(rel: Rel, node: PlanNode, first: number): PlanNode {
    const { instruments } = this.#parts;
    if (instruments === undefined && this.subqueries.length <= first) return node;
    const subplans = [...(node.subplans ?? []), ...this.subqueries.splice(first)];
    if (instruments === undefined) return { ...node, subplans };
    const given = outputColumns(rel).filter(({ id }) => node.columns.includes(id));
    const width = widthOf(given.map(({ type }) => type));
    return measured({ ...node, width, subplans }, instruments);
  }

  #nodeOf(rel: Rel, needs: Needs): PlanNode {
    switch (rel.kind) {
      case 'scan':
        return this.#scan(rel, [], needs);
      case 'filter':
        return this.#filter(rel, needs);
      case 'project':
        return this.#project(rel, needs);
      case 'project set':
        return buildProjectSet(this, rel, needs);
      case 'values':
        return this.#values(rel, needs);
      case 'function':
        return this.#function(rel);
      case 'join':
        return this.#join(rel, needs);
      case 'aggregate':
        return buildAggregate(this, rel, needs);
      case 'window':
        return buildWindow(this, rel, needs);
      case 'sort':
        return buildSort(this, rel, needs);
      case 'limit':
        return this.#limit(rel, needs);
      case 'distinct':
        return buildDistinct(this, rel, needs);
      case 'set operation':
        return buildSetOperation(this, rel, needs);
      case 'lock':
        return this.#lock(rel, needs);
      case 'with':
        return buildWith(this, rel, needs.goal, (input) => this.buildFor(input, needs));
      case 'shared':
        return buildShared(this, rel, needs.order);
      case 'recursion':
        return buildRecursion(this, rel);
      case 'working':
        return buildWorking(this, rel);
      case 'change':
        return buildChangeNode(this, rel);
      default:
        return unreachable(rel);
    }
  }

  #scan(
    rel: ScanRel,
    conjuncts: readonly Scalar[],
    needs: Needs,
    lock?: LockRel['targets'][number],
  ): PlanNode {
    if (needsRevision(rel, conjuncts, needs)) {
      this.found.readsRevisions = true;
      return buildRevisionScan(rel, conjuncts, needs, {
        makeEnv: (ids) => this.env(ids),
        scanOf: (scan, conditions, wanted) => this.#scan(scan, conditions, wanted, lock),
      });
    }
    // Parts of the scan's row security guard that do not depend on the row are evaluated before anything is read.
    const { yes: oneTime, no: guard } = split(conjunctsOf(rel.guard), isOneTime);
    if (oneTime.length > 0) {
      const rest = { ...rel, guard: guard.length === 0 ? undefined : and(guard) };
      const input = this.#scan(rest, conjuncts, needs, lock);
      return oneTimeFilter(input, and(oneTime), this.env([]));
    }
    const { columns, limit, order, goal } = needs;
    const compared = subqueryComparisons(rel, conjuncts);
    const isShared = rel.tree !== undefined || compared.length > 0;
    const planned = isShared ? new Map<Scalar, Compiled>() : undefined;
    const makeEnv = (ids: readonly ColumnId[]): RowEnv => this.env(ids, planned);
    const first = this.subqueries.length;
    const watched = (part: PlanNode): PlanNode => this.#explainable(rel, part, Infinity);
    const advisor = new IndexAdvisor(rel, conjuncts);
    this.found.advisors.set(rel.keyColumn.id, advisor);
    const scanOne: InheritanceBuilder['scanOne'] = (scan, conditions, wanted) => {
      // An index of a partitioned table covers its partitions, but that of an inheritance parent covers no child.
      const isCovered = scan.table === rel.table || isPartitioned(rel.table);
      const site = isCovered ? advisor : new IndexAdvisor(scan, conditions);
      site.tables++;
      const isMeasured = this.#parts.instruments !== undefined;
      const { isUnread } = this.found;
      const isInSubplan = this.#outer !== undefined;
      const build = (each: ScanRel, its: ScanNeeds): ScanNode =>
        buildScan(each, conditions, its, {
          makeEnv,
          watched,
          site,
          isMeasured,
          isInSubplan,
          isUnread,
        });
      const node =
        buildPartialIndexScans(scan, conditions, wanted, { build, makeEnv, watched }) ??
        build(scan, wanted);
      this.found.scans.push(node);
      return node;
    };
    const isPure = ![...guard, ...conjuncts].some(mayBeObserved);
    const wanted = { columns, limit, order, goal, lock, cutoff: isPure ? needs.cutoff : undefined };
    const node =
      rel.tree === undefined
        ? scanOne(rel, conjuncts, wanted)
        : buildInheritanceScan(rel, conjuncts, wanted, {
            makeEnv,
            watched,
            scanOne,
            newId: this.newId,
          });
    if (compared.length === 0) return this.#explainable(rel, node, first);
    const covered = rel.tree === undefined ? this.found.scans.at(-1)?.path.covered : undefined;
    const rest = isPure ? compared.filter((each) => covered?.has(each) !== true) : [];
    const narrowing = planNarrowing(rel, rest, makeEnv([]), this.found, true);
    return this.#explainable(rel, narrowedScan(node, narrowing), first);
  }

  #filter(rel: FilterRel, needs: Needs): PlanNode {
    const conjuncts = conjunctsOf(rel.condition);
    // A scan whose conditions cannot fail needs no guard, and is easier to batch and to cache without one.
    const needsGuard =
      this.#outer !== undefined && (rel.input.kind !== 'scan' || !conjuncts.every(cannotFail));
    const { yes: oneTime, no: others } = split(
      conjuncts,
      (c) => isOneTime(c) || (needsGuard && isOuterGuard(c, rel.input)),
    );
    if (oneTime.length > 0) {
      const input = this.buildFor(filtered(rel.input, others), needs);
      return oneTimeFilter(input, and(oneTime), this.env([]));
    }
    const { input: scan } = rel;
    // An approximate order may depend on the outer row, so its rows cannot be cached.
    const mayCache =
      this.mayRepeat && !this.#runsOnce && needs.order?.keys[0]?.isApproximate !== true;
    const keyed = mayCache ? buildKeyed(this, scan, others, needs) : undefined;
    if (keyed !== undefined) return keyed;
    if (scan.kind === 'scan') {
      const node = this.#scan(scan, others, needs);
      return mayCache ? withAdaptiveCache(this, node, { scan, conjuncts: others }, needs) : node;
    }
    const tied = withSubqueryKey(rel, this.newId, !this.found.isFallback);
    if (tied !== undefined) return this.buildFor(tied, needs);
    const columns = columnsIn(rel.condition, new Set(needs.columns));
    const { order } = needs;
    const fraction = passingFraction(rel);
    const input = this.buildFor(rel.input, {
      ...needs,
      columns,
      order: order && { ...order, limit: order.limit && order.limit / fraction },
      limit: Infinity,
      limitOf: undefined,
      cutoff: undefined,
      goal: goalBelow(needs.goal, fraction),
    });
    const env = this.env(input.columns);
    const compiled = env.compileOffloading(rel.condition);
    const subqueries = subqueriesOf([rel.condition], env);
    const how = { mayWait: mayWait(rel.condition), withSideEffects: hasSideEffects(rel.condition) };
    const correlated = hasCorrelatedSubquery(rel.condition) ? [compiled] : [];
    return {
      columns: input.columns,
      isOrdered: input.isOrdered,
      children: [input],
      rows: rowsOf(rel),
      title: 'Filter',
      details: [`Filter: ${formatScalar(rel.condition)}`],
      lookUps: filterLookUps(input.lookUps, compiled, subqueries),
      open: (frame) => {
        const predicate = predicateIn(compiled, frame);
        const ahead = subqueryRunahead(correlated, frame);
        const rows = preparing(input.open(frame), subqueries, frame);
        return new FilterOperator(rows, predicate, frame.execution, how, ahead);
      },
    };
  }

  #join(rel: JoinRel, needs: Needs): PlanNode {
    const tied = withSubqueryKey(rel, this.newId, !this.found.isFallback);
    if (tied !== undefined) return this.buildFor(tied, needs);
    return buildJoin(this, rel, needs);
  }

  #project(rel: ProjectRel, needs: Needs): PlanNode {
    // A volatile expression is kept for its side effects even if its value is unused.
    const items = rel.items.filter(({ column, expr }) => {
      return needs.columns.has(column.id) || isVolatile(expr);
    });
    const columns = new Set<ColumnId>();
    for (const { expr } of items) columnsIn(expr, columns);
    const order = orderBelow(rel, needs.order);
    const { limit, limitOf, goal } = needs;
    const cutoff = cutoffBelow(items, needs.cutoff);
    const input = this.buildFor(rel.input, { columns, order, limit, limitOf, goal, cutoff });
    const ids = items.map((item) => item.column.id);
    const env = this.env(input.columns);
    const facts = {
      columns: ids,
      rows: input.rows,
      isOrdered: input.isOrdered && order !== undefined,
    };
    const isSame =
      items.length === input.columns.length &&
      items.every(({ expr }, i) => expr.kind === 'column' && env.slotOf(expr.id) === i);
    if (isSame) return { ...input, ...facts };
    const exprs = items.map((item) => item.expr);
    const offloads = mayOffload(exprs);
    const compiled = items.map(({ expr }) =>
      expr.kind === 'column' ? compileCopy(expr, env) : env.compileOffloading(expr, offloads),
    );
    const waits = items.some((item) => mayWait(item.expr));
    const correlated = compiled.filter(
      (_, i) => waits && hasCorrelatedSubquery(must(items[i]).expr),
    );
    const subqueries = subqueriesOf(exprs, env);
    const when = waits ? 'often' : offloads ? 'for offloaded calls' : 'never';
    const picked = items.map(({ expr }) =>
      expr.kind === 'column' ? env.slotOf(expr.id) : undefined,
    );
    const isPure = !items.some(({ expr }) => isVolatile(expr));
    const seesChanged = items.some(({ expr }) => this.#seesChanged(expr));
    // A consumer with a goal may stop at any row, and later rows must have no effect.
    const isOneByOne = seesChanged || (goal !== undefined && exprs.some(hasSideEffects));
    const certain = !seesChanged && goal?.isReadInFull === true ? goal : undefined;
    return {
      ...facts,
      title: 'Project',
      details: items.some(({ expr }) => expr.kind !== 'column')
        ? [`Output: ${items.map((item) => formatScalar(item.expr)).join(', ')}`]
        : [],
      children: [input],
      lookUps: projectLookUps(input.lookUps, compiled, subqueries),
      open: (frame, sieve) => {
        const expressions = compiled.map((c) => evaluateIn(c, frame));
        const rows = input.open(
          frame,
          sieve && isPure ? pushFilterBelowProjection(sieve, picked) : undefined,
        );
        const gradual =
          waits && goal !== undefined ? new SlowStartOperator(rows, goal.at(frame)) : rows;
        const paced = isOneByOne
          ? new OneByOneOperator(rows, certain?.at(frame))
          : preparing(gradual, subqueries, frame);
        const ahead = subqueryRunahead(correlated, frame);
        return new ProjectOperator(paced, expressions, when, frame.execution, ahead);
      },
    };
  }

  /**
   * Returns true if the expression calls a volatile routine in the source of a change. Such a routine must see the
   * rows that the statement has already written, so rows are produced one at a time.
   */
  #seesChanged(expr: Scalar): boolean {
    return this.isRowByRow && seesOwnWrites(expr);
  }

  #values(rel: ValuesRel, { goal }: Needs): PlanNode {
    const env = this.env([]);
    const rows = compileRows(rel, env);
    const values = scalarsOf(rel);
    const isOneByOne = (expr: Scalar): boolean =>
      this.#seesChanged(expr) || (goal !== undefined && hasSideEffects(expr));
    const batchRows = values.some(isOneByOne) ? 1 : undefined;
    // Every SELECT without FROM reads one empty row, which needs no evaluation.
    const emptyRows = rel.rows.every((row) => row.length === 0)
      ? rel.rows.map(() => [])
      : undefined;
    return {
      columns: rel.columns.map((column) => column.id),
      rows: rel.rows.length,
      isOrdered: false,
      children: [],
      title: rel.columns.length === 0 ? 'Result' : 'Values Scan',
      details: [],
      open: (frame) =>
        emptyRows === undefined
          ? new IterableOperator(new ValueRows(rows, frame), frame.execution, batchRows)
          : new RowsOperator(emptyRows),
    };
  }

  #function(rel: FunctionRel): PlanNode {
    const env = this.env([]);
    const calls = compileSetCalls(rel.calls, env);
    const names = new Set(rel.calls.map(({ fn }) => fn.name));
    return {
      columns: outputColumns(rel).map((column) => column.id),
      rows: rowsOf(rel),
      isOrdered: false,
      details: [],
      children: [],
      title: `Function Scan on ${[...names].join(', ')}`,
      open: (frame) => {
        const rows = new FunctionRows(calls, rel.ordinality !== undefined, frame);
        return new IterableOperator(rows, frame.execution);
      },
    };
  }

  #limit(rel: LimitRel, needs: Needs): PlanNode {
    const limit = constantCount(rel.limit, Infinity);
    const offset = constantCount(rel.offset, 0);
    const isKnown = limit !== undefined && offset !== undefined && rel.ties === undefined;
    const columns = new Set(needs.columns);
    for (const key of rel.ties ?? []) columnsIn(key.expr, columns);
    const env = this.env([]);
    const counts = {
      limit: rel.limit === undefined ? undefined : env.compile(rel.limit),
      offset: rel.offset === undefined ? undefined : env.compile(rel.offset),
    };
    const limitOf = (frame: Frame): number => {
      const found = rowCounts(counts, frame, undefined);
      return found.limit + found.offset;
    };
    const goal = goalOfLimit(
      rel,
      needs.goal,
      limitOf,
      (frame) => rowCounts(counts, frame, undefined).offset,
    );
    // A lock below must not take rows that an outer LIMIT discards.
    const { limitOf: outerLimitOf } = needs;
    const consumedOf = (frame: Frame): number => {
      const found = rowCounts(counts, frame, undefined);
      return Math.min(found.limit, outerLimitOf?.(frame) ?? Infinity) + found.offset;
    };
    const isLocking = relsIn(rel.input).some(({ kind }) => kind === 'lock');
    const input = this.buildFor(rel.input, {
      columns,
      order: needs.order && { ...needs.order, limit: goal?.rows },
      limit: isKnown ? limit + offset : Infinity,
      limitOf: rel.ties === undefined ? (isLocking ? consumedOf : limitOf) : undefined,
      goal,
    });
    const ties = rel.ties && compileSortKeys(rel.ties, this.env(input.columns));
    const lookUps = ties === undefined && !scalarsOf(rel).some(mayWait) ? input.lookUps : undefined;
    const countsOf = (frame: Frame): ReturnType<typeof rowCounts> =>
      rowCounts(counts, frame, undefined);
    const maySkip = goal?.skipped !== undefined;
    const shown = [
      ...(rel.limit === undefined ? [] : [formatScalar(rel.limit)]),
      ...(rel.offset === undefined ? [] : [`offset ${formatScalar(rel.offset)}`]),
      ...(rel.ties === undefined ? [] : [rel.isDense === true ? 'distinct keys' : 'with ties']),
    ];
    return {
      columns: input.columns,
      isOrdered: input.isOrdered,
      children: [input],
      details: [`Count: ${shown.join(' ')}`],
      rows: Math.min(input.rows, limit ?? goal?.rows ?? Infinity),
      title: 'Limit',
      cost: limitCost(offset),
      lookUps: lookUps && ((frames, batch) => lookUpPage(countsOf, lookUps, frames, batch)),
      open: (frame) => {
        const order = ties?.map((key) => key(frame));
        return new LateLimitOperator(
          input.open(frame),
          () => {
            const found = rowCounts(counts, frame, order);
            return { limit: found.limit, offset: found.offset, isDense: rel.isDense, maySkip };
          },
          order,
        );
      },
    };
  }

  #lock(rel: LockRel, needs: Needs): PlanNode {
    const columns = new Set(needs.columns);
    addLockColumns(rel, columns);
    const dropsRows = isSkipping(rel) || this.found.hasChangesWithin;
    const limit = dropsRows ? Infinity : needs.limit;
    const contention = { skipped: 0 };
    const goal = dropsRows ? candidatesGoal(needs.goal, contention) : needs.goal;
    const locked = this.#lockedPoints(rel, { ...needs, columns, limit, goal, cutoff: undefined });
    if (locked !== undefined) return locked;
    const most = exactLimitOf(needs);
    const hasFirstRows = isSkipping(rel) && rel.input.kind === 'sort' && most !== undefined;
    const lockCutoff = hasFirstRows ? requestCutoff(rel.input.keys, true) : undefined;
    const below = { ...needs, columns, limit, goal, cutoff: undefined, lockCutoff };
    const input = this.buildFor(
      rel.input,
      skipsTakenRows(rel) ? { ...below, limitOf: undefined } : below,
    );
    const { limitOf = () => needs.limit } = needs;
    const env = this.env(input.columns);
    const hasCutoff = lockCutoff?.sort.isUsed === true;
    const node = buildLock(rel, input, env, limitOf, {
      contention,
      hasCutoff,
      isUnread: this.found.isUnread,
    });
    return hasCutoff ? withCutoff(node, lockCutoff, env, must(most)) : node;
  }

  /**
   * Plans a locking read of rows given by primary key, which locks the rows before reading them. Returns undefined for
   * any other locking read.
   */
  #lockedPoints(rel: LockRel, needs: Needs): PlanNode | undefined {
    const { input, targets } = rel;
    const [target] = targets;
    const scan = input.kind === 'filter' ? input.input : input;
    if (target === undefined || targets.length > 1 || scan.kind !== 'scan') return undefined;
    if (target.isSkipping) return undefined;
    if (scan.keyColumn.id !== target.keyColumn.id) return undefined;
    const conjuncts = input.kind === 'filter' ? conjunctsOf(input.condition) : [];
    const kept = this.found.scans.length;
    const node = this.#scan(scan, conjuncts, needs, target);
    const isKnown = ({ path }: ScanNode): boolean => {
      // A lookup of several keys under a LIMIT could lock more rows than the statement returns.
      const isOne = path.equal.every(isSingle);
      // The keys must imply the conditions that hide rows. Otherwise a user could block other transactions by locking
      // rows that the user cannot see.
      const hiding = [...conjunctsOf(scan.guard), ...(scan.restriction?.isInView ? conjuncts : [])];
      const impliesVisibility = hiding.every((c) => isOneTime(c) || path.covered.has(c));
      return (
        path.isPoint &&
        path.isPrimary &&
        impliesVisibility &&
        (isOne || needs.limitOf === undefined)
      );
    };
    if (this.found.scans.slice(scan.tree === undefined ? -1 : kept).every(isKnown))
      return keepingLocks(node, target);
    this.found.scans.length = kept;
    return undefined;
  }
}
