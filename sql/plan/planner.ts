/**
 * The planner binds a statement's syntax tree, optimizes it and builds a plan that sessions can share. It never waits
 * for I/O. When it needs a catalog entry that is not cached, it throws `CatalogMiss`.
 */
import { must } from '../../base/assert.ts';
import type { Key } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import type { Work } from '../../base/work.ts';
import { wait } from '../../base/steps.ts';
import { ROW_END, indexPrefix } from '../../base/kv/keyspace.ts';
import type { Change } from '../algebra/change.ts';
import type { ChangeRel, Rel, RelColumn, ScanRel } from '../algebra/rel.ts';
import type { ColumnId } from '../algebra/scalar.ts';
import {
  mayChangeSetting,
  looksUpObjectNames,
  mayWait,
  relsIn,
  someInRel,
  writesState,
} from '../algebra/walk.ts';
import { withAccessControl } from '../binder/access/access-control.ts';
import { bindChange } from '../binder/changes/any-change.ts';
import { BindContext } from '../binder/bind-context.ts';
import type { Bound } from '../binder/changes/changes.ts';
import type { BoundReturning } from '../binder/changes/returning.ts';
import type { UnderlyingRow } from '../binder/changes/current-rows.ts';
import { withRowKeys } from '../binder/changes/current-rows.ts';
import { ParameterTypes } from '../binder/parameters.ts';
import { bindQuery, bindTopQuery } from '../binder/queries/query.ts';
import type { ScopeColumn } from '../binder/scope.ts';
import { ANY_TABLE } from '../../base/kv/kv-txn.ts';
import type { TableDescriptor, ViewDescriptor } from '../catalog/descriptors.ts';
import { storageIdOf } from '../catalog/descriptors.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import type { Operator } from '../exec/operator.ts';
import { ProjectOperator, ResumedOperator } from '../exec/operators/row-operators.ts';
import { NeedsSnapshot } from '../exec/operators/latest-source.ts';
import { isBounded } from '../optimize/access-path.ts';
import { withParameters } from '../optimize/known-parameters.ts';
import { STAGE_ROWS, optimize } from '../optimize/optimizer.ts';
import { isRewriteOn } from '../optimize/rewrites.ts';
import type { ResultColumn } from '../types/result-column.ts';
import { noWaitTableIdsOf } from './build/build-lock.ts';
import type { ChangeNode } from './changes/change-plan.ts';
import type { ScanNode } from './build/build-scan.ts';
import { buildChange, returnedRows, scansIn, tableOf } from './changes/change-plan.ts';
import { checksOf } from '../compile/table-checks.ts';
import type { Changed } from './changes/change-rows.ts';
import type { SharedPlan } from './build/build-shared.ts';
import {
  closeCachedRows,
  withCacheCleanup,
  materializeRows,
  runWithModifyingCtes,
} from './build/build-shared.ts';
import { ConstantPlanner } from './constant-planner.ts';
import type { Frame } from './frame.ts';
import { rootFrame } from './frame.ts';
import type { PlanNode } from './plan-node.ts';
import { evaluateIn } from '../compile/row-env.ts';
import { locksBesideWrites, viewedTablesOf } from './statement-view.ts';
import { PlanOutline, explained } from './explain/explained.ts';
import { PlanBuilder } from './plan-builder.ts';
import { commandTagPrefix } from './programs/change-program.ts';
import { counterPlanOf } from './programs/counter-program.ts';
import { INELIGIBLE, rowProgramOf, type PlannedRel } from './programs/eligibility.ts';
import type {
  CursorKey,
  HistoricalRelation,
  Plan,
  PlanRequest,
  Running,
  StatementPlanner,
} from './statement-planner.ts';
import type { Execution } from './execution.ts';
import { withNamedReturning } from '../binder/named-oids.ts';
import { checkerOf } from '../compile/row-expressions.ts';
import { tablesOf } from '../catalog/partitions/inheritance-tree.ts';
import { treeOfChange } from './changes/inheritance-writing.ts';
import { isTemporary } from '../catalog/temporary/temporary-ids.ts';
import { materializedOf, requirePopulated } from '../catalog/tables/table-kinds.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { isTableOfView } from '../catalog/tables/triggered-views.ts';
import { runStoredRoutinesIn } from '../compile/stored-context.ts';
import { checkSchemaOfRejection } from './changes/rejected-rows.ts';
import { ValueUses } from './plan-variants.ts';
import { withSample } from '../optimize/expected-values.ts';
import { StoredCalls } from './stored-calls.ts';
import { checkStoredCalls } from './changes/write-calls.ts';
import { bindInsert } from '../binder/changes/insert.ts';
import { LongListFound } from '../binder/expressions/long-lists.ts';
import { mentionsCtid } from '../algebra/ctid.ts';
import { columnUsesOf } from './column-uses.ts';
import { mayPresumeChecks } from './changes/presuming-changes.ts';
import { onPartitions, partitionChoiceOf } from './partition-choice.ts';
import { hasParentLock } from '../catalog/partitions/partition-groups.ts';
import { withVirtualColumns } from './virtual-columns.ts';
import { mentionsVersion } from '../algebra/row-version.ts';
import { checkXminUses } from '../binder/xmin-uses.ts';
import { rehearsalOf } from './rehearsal.ts';
import { settingsUpdateOf } from '../binder/changes/settings-update.ts';
import { asSettingsUpdate } from './changes/settings-plan.ts';
import { mayClaimKeys } from './changes/change-writing.ts';
import { goalOfCaller } from './row-goal.ts';
import { markExposed } from '../algebra/exposure.ts';
import { inlineLookups } from './inline-lookups.ts';
import { confinementOf } from './confinement.ts';
import { drawUsesOf } from './draw-uses.ts';
import { largeValuesOf } from '../exec/operator.ts';
import { FetchOperator } from '../exec/operators/fetch-operator.ts';
import { type LargeSlot, slotsOf } from '../exec/tables/unfetched-values.ts';
import { mayBeLarge } from '../rowcodec/row-value-read.ts';
import { unreadColumns } from './unread-columns.ts';
import { noteBuilt } from '../parser/statement-size.ts';
import { threshold } from '../../base/thresholds.ts';

/** The cost, for each table of a statement, above which planning takes a small part of the time. */
const CUSTOM_PLAN_COST = threshold('planner.CUSTOM_PLAN_COST', 20_000, 1);
/** Exact values pay off in a scan of this many rows. The cost of many short lookups does not depend on them. */
const CUSTOM_PLAN_ROWS = threshold('planner.CUSTOM_PLAN_ROWS', 10_000, 1);
/** The estimated memory of one node of an algebra tree, apart from what the operators keep too. */
const REL_BYTES = 128;

interface Planning extends PlanRequest {
  readonly uses: ValueUses;
}

export class Planner extends ConstantPlanner implements StatementPlanner {
  constructor() {
    super();
    runStoredRoutinesIn(
      (table) => new StoredCalls(table, (request) => this.plan(request)).evalContext,
    );
  }

  *plan(request: PlanRequest): Work<Plan> {
    const longLists = new Map<object, unknown>();
    for (;;) {
      try {
        const uses = new ValueUses();
        return yield* withSample(
          request.sample,
          uses.probes,
          this.#attempt({ ...request, uses }, longLists),
        );
      } catch (error) {
        if (!(error instanceof LongListFound)) throw error;
        yield STAGE_ROWS;
        longLists.set(error.list, yield* error.work);
      }
    }
  }

  *#attempt(
    request: Planning,
    longLists: ReadonlyMap<object, unknown>,
    inlinesQueries = isRewriteOn('inline set functions'),
  ): Work<Plan> {
    const { statement } = request;
    const parameters = new ParameterTypes(request.parameterTypes);
    const ctx = new BindContext({
      text: request.text,
      catalog: request.catalog,
      parameters,
      evalContext: request.evalContext,
      bindQuery,
      checkerOf,
      privileges: request.privileges,
      variables: request.variables,
      top: { clause: statement.with, bindChange },
      longLists,
      inlinesQueries,
      inlinesScalars: isRewriteOn('inline scalar functions'),
    });
    const builder = new PlanBuilder({ instruments: request.instruments });
    try {
      if (statement.kind === 'query') {
        return yield* planQuery(ctx, builder, bindTopQuery(ctx, statement), request);
      }
      const query = statement.kind === 'update' ? settingsUpdateOf(ctx, statement) : undefined;
      if (query !== undefined)
        return asSettingsUpdate(yield* planQuery(ctx, builder, bindTopQuery(ctx, query), request));
      const bound =
        statement.kind === 'insert'
          ? yield* bindInsert(ctx, statement)
          : bindChange(ctx, statement);
      return yield* planChange(ctx, builder, withNamedReturning(bound), request);
    } catch (error) {
      if (!ctx.hasInlinedQuery || !(error instanceof SqlError)) throw error;
      // An error in a function's body, such as a missing privilege, is raised only if the function runs.
      return yield* this.#attempt(request, longLists, false);
    }
  }
}

function secure(ctx: BindContext, rel: Rel): Rel {
  markExposed(rel, 'byStatement');
  const secured = withAccessControl(ctx, rel);
  checkStoredCalls(ctx, rel);
  ctx.variables?.noteStatement?.(rel);
  const mayUseXmin = mentionsVersion(ctx.text) || /\bage\b/i.test(ctx.text) || ctx.views.length > 0;
  return withVirtualColumns(ctx, mayUseXmin ? checkXminUses(secured) : secured);
}

// -- queries ----------------------------------------------------------------------------------------------------------

function* planQuery(
  ctx: BindContext,
  builder: PlanBuilder,
  query: {
    readonly rel: Rel;
    readonly columns: readonly RelColumn[];
    readonly sources: readonly (ScopeColumn | undefined)[];
  },
  {
    isCursor = false,
    isLoop = false,
    isSuspending = isCursor,
    variables,
    firstRows,
    values,
    statisticsOf,
    partitions,
    sample,
    uses,
  }: Planning,
): Work<Plan> {
  const checked = secure(ctx, query.rel);
  // Functions run with the role and the settings of each fetch. A routine may open any query as a cursor.
  const secured = isSuspending || variables !== undefined ? checked : inlineLookups(ctx, checked);
  const bound = onPartitions(ctx, secured, partitions);
  const parameterTypes = ctx.parameters.finish();
  const counter = isCursor || query.columns.length !== 1 ? undefined : counterPlanOf(ctx, bound);
  const hasKeys = isCursor || (isLoop && onlyLocks(bound));
  const { rel: whole, behind } = hasKeys ? withRowKeys(ctx, bound) : { rel: bound, behind: [] };
  const known = values && withParameters(whole, { types: parameterTypes, values });
  yield STAGE_ROWS;
  const rel = yield* optimize(
    known ?? uses.simplified(whole, sample),
    ctx.evalContext,
    ctx.unreadTables,
    statisticsOf,
  );
  yield STAGE_ROWS;
  const changes = relsIn(rel).some((part) => part.kind === 'change');
  if (changes && isCursor) {
    throw notSupported('DECLARE CURSOR must not contain data-modifying statements in WITH');
  }
  const ids = [...query.columns, ...behind.flatMap(({ columns }) => columns)].map(({ id }) => id);
  builder.found.hasChangesWithin = changes;
  const late = hasKeys || changes ? [] : lateResults(rel, query.columns);
  builder.found.isUnread = unreadColumns(rel, late.length === 0 ? ids : []);
  const goal = goalOfCaller(rel, isCursor ? 'cursor' : firstRows);
  const node = builder.build(rel, new Set(ids), undefined, Infinity, goal);
  yield STAGE_ROWS;
  const project = projection(builder, node, ids);
  const { scans, subplans, shared, keyed } = builder.found;
  const read = scansIn(bound);
  const opened = shared.size + keyed === 0 ? node : withCacheCleanup(node);
  const locks = relsIn(rel).some((part) => part.kind === 'lock');
  const isWaiting = someInRel(rel, mayWait);
  const needsNames = someInRel(rel, looksUpObjectNames);
  const { views, viewsOfPolicies, unreadTables } = ctx;
  const unread = { views, viewsOfPolicies, unreadTables };
  const tables = tablesIn(bound);
  const changesSettings = someInRel(rel, mayChangeSetting);
  const isPlain =
    !needsNames &&
    !changesSettings &&
    !mentionsCtid(ctx.text) &&
    ctx.isWithoutRoutines &&
    views.length + unreadTables.size === 0 &&
    !tables.some(isTemporary);
  const { program, ineligibility } = isCursor
    ? ({ program: undefined, ineligibility: 'notOneRow' } as const)
    : programOf({ ctx, rel, columns: query.columns, scans }, uses);
  const isSingle =
    scans.length === 0 ||
    (scans.length === 1 && scans.every((scan) => scan.isSingleRequest) && !readsLate(rel));
  const outline = new PlanOutline(node, partitions !== undefined);
  return {
    columns: query.columns.map((column, i) => resultColumn(column, query.sources[i])),
    parameterTypes,
    tables,
    changesOnlyTemporary: changesOnlyTemporaryTables(rel),
    past: historicalRelationsOf(ctx, read),
    views,
    isReadOnly: !changes && !locks && !someInRel(rel, writesState),
    parents: parentsIn(secured),
    hasChangesWithin: changes,
    viewedTables: viewedTablesOf(rel),
    isBareInsert: false,
    confinedTo: ctx.isWithoutRoutines && !changes && !needsNames ? confinementOf(rel) : undefined,
    mayPresume: false,
    calls: ctx.routineCalls,
    usesUnfenced: ctx.catalog.usesUnfenced?.(tables) === true,
    inlined: ctx.inlinedRoutines,
    hasInlinedLookups: secured !== checked,
    command: changes ? 'SELECT' : locks ? 'SELECT FOR UPDATE' : 'nextval()',
    isLatestRead:
      isSingle &&
      read.every(({ tree }) => tree === undefined) &&
      subplans === 0 &&
      !builder.found.readsRevisions &&
      !locks &&
      !isWaiting &&
      isPlain,
    isReversible: isReversible(rel),
    cursorKeys: cursorKeys(behind, query.columns.length),
    asksForNames: needsNames,
    changesSettings,
    lockingRel: changes || locks ? retained(rel) : undefined,
    columnUses: columnUsesOf(rel, ids, program !== undefined),
    drawUses: drawUsesOf(rel, tables, ctx.routineCalls),
    noWaitTableIds: noWaitTableIdsOf(rel),
    wholeRowIds: wholeRowIdsOf(ctx),
    materializedIds: materializedIdsOf(rel),
    prefersCustomPlan: benefitsFromCustomPlan(scans, outline, read.length),
    classify: program || sample?.parameters ? undefined : uses.classifier(whole, rel, scans),
    isVariant: sample?.parameters !== undefined,
    admits: uses.admits,
    program,
    ineligibility,
    partitions,
    rehearsal: isCursor || tables.some(isTemporary) ? undefined : rehearsalOf(rel, node, false),
    choosePartition: isCursor ? undefined : partitionChoiceOf(ctx, rel),
    ...counter,
    open: (execution) =>
      checkingViews(unread, execution, () =>
        changes
          ? openWithChanges(node, project, shared.values(), execution)
          : openQuery(opened, project, late, execution),
      ),
    explain: (how) => {
      // Most queries read many rows, and need no reason for that.
      const isShown = counter === undefined && ineligibility !== 'notOneRow';
      return explained(node, how, isShown ? ineligibility && INELIGIBLE[ineligibility] : undefined);
    },
    outline,
  };
}

/** Whether a query locks rows and changes none. */
function onlyLocks(rel: Rel): boolean {
  const parts = relsIn(rel);
  return parts.some(({ kind }) => kind === 'lock') && !parts.some(({ kind }) => kind === 'change');
}

/**
 * Returns true if the query may return rows before it reads its table, or may read the table twice. It would then be
 * too late to fall back from a latest read to a snapshot read.
 */
function readsLate(rel: Rel): boolean {
  return relsIn(rel).some(({ kind }) => ['set operation', 'recursion', 'join'].includes(kind));
}

/**
 * Returns true if planning with the actual parameter values may give a better plan. The values matter little if the
 * only table is read through an index anyway, or if a scan stops after a few rows.
 */
function benefitsFromCustomPlan(
  scans: readonly ScanNode[],
  outline: PlanOutline,
  tables: number,
): boolean {
  const readsMuch = scans.some(
    ({ readsMany, stopsEarly, path }) =>
      readsMany &&
      path.rows > CUSTOM_PLAN_ROWS.value &&
      !stopsEarly &&
      (scans.length > 1 || !isBounded(path)),
  );
  return readsMuch && outline.cost() > CUSTOM_PLAN_COST.value * tables;
}

/**
 * Assigns slots to the hidden key columns of a cursor. They follow the query's `width` output columns, table by table.
 */
function cursorKeys(behind: readonly UnderlyingRow[], width: number): readonly CursorKey[] {
  let next = width;
  return behind.map(({ tableId, columns, isLocked, isInTree }) => {
    return { tableId, isLocked, isInTree, slots: columns.map(() => next++) };
  });
}

/**
 * Returns true if a cursor without SCROLL may move backward in the query. As in PostgreSQL, joins and aggregates cannot
 * run backward, but any sorted result can.
 */
function isReversible(rel: Rel): boolean {
  switch (rel.kind) {
    case 'scan':
    case 'values':
    case 'function':
    case 'shared':
    case 'sort':
      return true;
    case 'filter':
    case 'project':
    case 'limit':
    case 'with':
      return isReversible(rel.input);
    case 'set operation':
      return rel.operator === 'union' && rel.isAll && rel.inputs.every(isReversible);
    default:
      return false;
  }
}

type UnreadRelations = Pick<BindContext, 'views' | 'viewsOfPolicies' | 'unreadTables'>;

/**
 * Checks that the plan's views are unchanged, then calls `open`. A view has no rows, but it has a schema fence like a
 * table. Reading a dummy key with that fence in the statement's transaction fails if the view has changed since
 * planning. The tables of removed joins are checked in the same way.
 */
function checkingViews(
  used: UnreadRelations,
  execution: Execution,
  open: () => Steps<Running | undefined>,
): Steps<Running | undefined> {
  return used.views.length + used.unreadTables.size === 0
    ? open()
    : openAfterViews(used, execution, open);
}

function* openAfterViews(
  { views, viewsOfPolicies, unreadTables }: UnreadRelations,
  { txn, present }: Execution,
  open: () => Steps<Running | undefined>,
): Steps<Running | undefined> {
  for (const view of views) {
    const { key, fence } = fenceProbeOf(view);
    const reads = viewsOfPolicies.includes(view) ? present?.().reads : undefined;
    yield* wait((reads ?? txn)?.get(key, fence));
  }
  for (const table of unreadTables) {
    const { key, fence } = fenceProbeOf(table);
    yield* wait(txn?.get(key, fence));
  }
  return yield* open();
}

function programOf(planned: PlannedRel, uses: ValueUses): Pick<Plan, 'program' | 'ineligibility'> {
  // A row program must be valid for all values.
  const found = uses.admits === undefined ? rowProgramOf(planned) : 'notOneRow';
  return typeof found === 'string'
    ? { program: undefined, ineligibility: found }
    : { program: found, ineligibility: undefined };
}

/** Returns the slot of each result column in the node's rows, or undefined if the rows already have that layout. */
function projection(
  builder: PlanBuilder,
  node: PlanNode,
  ids: readonly ColumnId[],
): readonly number[] | undefined {
  const isSame = ids.length === node.columns.length && ids.every((id, i) => node.columns[i] === id);
  if (isSame) return undefined;
  const env = builder.env(node.columns);
  return ids.map((id) => must(env.slotOf(id), 'the plan does not produce a result column'));
}

/** Returns the result columns whose large values are best fetched last, because many scanned rows may not get there. */
function lateResults(rel: Rel, columns: readonly RelColumn[]): readonly LargeSlot[] {
  const mayDrop = relsIn(rel).some(({ kind }) =>
    ['join', 'sort', 'window', 'limit'].includes(kind),
  );
  return mayDrop ? slotsOf(columns).filter(({ type }) => mayBeLarge(type)) : [];
}

function* openQuery(
  node: PlanNode,
  project: readonly number[] | undefined,
  late: readonly LargeSlot[],
  execution: Execution,
): Steps<Running | undefined> {
  const tag = selectTag;
  let rows: Operator | undefined;
  const kept = execution.txn === undefined ? execution.kv.keepVersions() : undefined;
  try {
    rows = openRows(node, project, rootFrame(execution));
    if (late.length > 0) rows = new FetchOperator(rows, late, largeValuesOf(execution));
    if (kept === undefined) return { rows, tag };
    const first = yield* rows.next();
    return { rows: new ResumedOperator(first, rows, kept), tag };
  } catch (error) {
    kept?.close();
    rows?.close();
    if (error instanceof NeedsSnapshot) return undefined;
    throw error;
  }
}

function openRows(node: PlanNode, project: readonly number[] | undefined, frame: Frame): Operator {
  const rows = node.open(frame);
  if (project === undefined) return rows;
  const slots = project.map((slot) => evaluateIn((row) => row[slot] ?? null, frame));
  return new ProjectOperator(rows, slots, 'never');
}

function selectTag(count: number): string {
  return `SELECT ${count}`;
}

/** Opens a query with data-modifying CTEs. All changes complete before the first row is returned. */
function* openWithChanges(
  node: PlanNode,
  project: readonly number[] | undefined,
  shared: Iterable<SharedPlan>,
  execution: Execution,
): Steps<Running | undefined> {
  if (execution.txn === undefined) return undefined;
  const frame = rootFrame(execution);
  try {
    const open = (): Operator => openRows(node, project, frame);
    const rows = yield* runWithModifyingCtes(shared, frame, () => materializeRows(open, execution));
    return { rows, tag: selectTag };
  } finally {
    closeCachedRows(frame);
  }
}

function resultColumn(column: RelColumn, source: ScopeColumn | undefined): ResultColumn {
  return {
    name: column.name,
    type: column.type,
    tableId: source?.tableId ?? 0,
    columnNumber: source?.columnNumber ?? 0,
  };
}

// -- changes ----------------------------------------------------------------------------------------------------------

function* planChange(
  ctx: BindContext,
  builder: PlanBuilder,
  { change: bound, returning }: Bound<Change>,
  { statisticsOf, partitions, sample, uses }: Planning,
): Work<Plan> {
  const whole = secure(ctx, { kind: 'change', change: bound });
  const secured = onPartitions(ctx, whole, partitions);
  yield STAGE_ROWS;
  const rel = yield* optimize(
    uses.simplified(secured, sample),
    ctx.evalContext,
    ctx.unreadTables,
    statisticsOf,
  );
  yield STAGE_ROWS;
  const { change } = rel as ChangeRel;
  const table = tableOf(change);
  const isAlone = relsIn(rel).filter((part) => part.kind === 'change').length === 1;
  const changes = !isAlone || change.kind === 'merge';
  const tracksWrites = changes || locksBesideWrites(change);
  builder.found.hasChangesWithin = tracksWrites;
  builder.found.isUnread = unreadColumns(rel, []);
  const node = buildChange(builder, change);
  yield STAGE_ROWS;
  const needsNames = someInRel(rel, looksUpObjectNames);
  const tables = tablesIn(secured);
  const isPlain =
    !needsNames &&
    !mentionsCtid(ctx.text) &&
    ctx.isWithoutRoutines &&
    ctx.views.length + ctx.unreadTables.size === 0 &&
    (change.kind === 'delete' || !checksOf(table).some((check) => check.needsSession)) &&
    !ctx.hasPolicies &&
    !tables.some(isTemporary);
  const { shared } = builder.found;
  const { subqueries: subplans } = builder;
  const isBareInsert =
    isPlain &&
    change.kind === 'insert' &&
    (change.onConflict ?? change.tree ?? returning) === undefined &&
    node.queuesNoEvents === true &&
    isAlone &&
    scansIn(rel).length === 0;
  const { program, ineligibility } = programOf(
    {
      ctx,
      rel,
      columns: [],
      scans: builder.found.scans,
    },
    uses,
  );
  const changesSettings = someInRel(rel, mayChangeSetting);
  const rows = returning === undefined ? 0 : node.source.rows;
  const root = { ...node, rows, subplans, children: [node.source] };
  const outline = new PlanOutline(root, partitions !== undefined);
  const { views, viewsOfPolicies, unreadTables } = ctx;
  const unread = { views, viewsOfPolicies, unreadTables };
  return {
    columns: returning === undefined ? undefined : returningColumns(returning),
    parameterTypes: ctx.parameters.finish(),
    tables,
    changesOnlyTemporary: changesOnlyTemporaryTables(rel),
    past: historicalRelationsOf(ctx, scansIn(rel)),
    views,
    isReadOnly: false,
    parents: parentsIn(whole),
    hasChangesWithin: changes,
    viewedTables: viewedTablesOf(rel),
    isLatestRead: false,
    isBareInsert,
    confinedTo:
      isPlain && !changes && node.queuesNoEvents === true ? confinementOf(rel) : undefined,
    mayPresume:
      isAlone && ctx.routineCalls === 'nothing' && mayPresumeChecks(rel as ChangeRel, tables),
    calls:
      isAlone && node.queuesNoEvents === true && ctx.isWithoutRoutines
        ? 'nothing'
        : ctx.routineCalls,
    usesUnfenced: ctx.catalog.usesUnfenced?.(tables) === true,
    inlined: ctx.inlinedRoutines,
    command: change.kind.toUpperCase(),
    isReversible: false,
    cursorKeys: [],
    asksForNames: needsNames,
    changesSettings,
    lockingRel: retained(rel),
    columnUses: columnUsesOf(rel, [], program !== undefined && change.kind !== 'insert'),
    drawUses: drawUsesOf(rel, tables, ctx.routineCalls),
    noWaitTableIds: noWaitTableIdsOf(rel),
    wholeRowIds: wholeRowIdsOf(ctx),
    materializedIds: materializedIdsOf(rel),
    prefersCustomPlan: benefitsFromCustomPlan(builder.found.scans, outline, tables.length),
    classify:
      program || sample?.parameters
        ? undefined
        : uses.classifier(secured, rel, builder.found.scans),
    isVariant: sample?.parameters !== undefined,
    admits: uses.admits,
    program,
    ineligibility,
    partitions,
    rehearsal: tables.some(isTemporary)
      ? undefined
      : rehearsalOf(rel, node.source, node.queuesNoEvents !== true || mayClaimKeys(change)),
    choosePartition: partitionChoiceOf(ctx, rel),
    open: (execution) =>
      checkingViews(unread, execution, () =>
        openChange(node, change, execution, tracksWrites ? shared.values() : undefined),
      ),
    explain: (how) => explained(root, how, ineligibility && INELIGIBLE[ineligibility]),
    outline,
  };
}

/** Counts the memory of a tree that the plan keeps. Its expressions were counted when they were compiled. */
function retained(rel: Rel): Rel {
  noteBuilt(relsIn(rel).length * REL_BYTES);
  return rel;
}

function historicalRelationsOf(
  { pastViews }: BindContext,
  scans: readonly ScanRel[],
): Plan['past'] {
  return [
    ...pastViews.map(({ asOf, view }) => ({ asOf, view, ...fenceProbeOf(view) })),
    ...scans.flatMap((scan) => {
      const { asOf } = scan;
      return asOf === undefined
        ? []
        : tablesOf(scan).map((table) => ({ asOf, ...fenceProbeOf(table) }));
    }),
  ];
}

/**
 * Returns a key that no row can have, with the relation's schema fence. Reading the key checks that the relation still
 * has this version.
 */
function fenceProbeOf(
  relation: TableDescriptor | ViewDescriptor,
): Omit<HistoricalRelation, 'asOf'> {
  const [id, version] = [storageIdOf(relation), relation.version];
  return { key: (indexPrefix(id, 1) + ROW_END) as Key, fence: { tableId: id, version } };
}

function* openChange(
  node: ChangeNode,
  change: Change,
  execution: Execution,
  shared: Iterable<SharedPlan> | undefined,
): Steps<Running | undefined> {
  if (execution.txn === undefined) return undefined;
  const frame = rootFrame(execution);
  try {
    const changed = yield* shared === undefined
      ? node.run(frame)
      : runWithModifyingCtes(shared, frame, node.run.bind(node, frame));
    return runningChange(change, changed);
  } catch (error) {
    if (change.kind === 'insert')
      yield* checkSchemaOfRejection(error, fenceProbeOf(change.table).fence, execution);
    throw error;
  } finally {
    closeCachedRows(frame);
  }
}

function runningChange({ kind }: Change, changed: Changed): Running {
  // With RETURNING, the command tag counts the rows that the client has fetched.
  const tag = (fetched: number): string =>
    `${commandTagPrefix(kind)} ${changed.rows === undefined ? changed.count : fetched}`;
  return { rows: returnedRows(changed), tag, changed: changed.count };
}

function returningColumns({ items, sources }: BoundReturning): ResultColumn[] {
  return items.map((item, i) => resultColumn(item.column, sources[i]));
}

function changesOnlyTemporaryTables(rel: Rel): boolean {
  return relsIn(rel).every((part) => {
    if (part.kind === 'lock') return part.targets.every(({ table }) => isTemporary(table));
    return part.kind !== 'change' || isTemporary(tableOf(part.change));
  });
}

function parentsIn(rel: Rel): readonly number[] {
  const tables = relsIn(rel).flatMap((part) => {
    if (part.kind === 'lock') return part.targets.map(({ table }) => table);
    return part.kind === 'change' ? tableOf(part.change) : [];
  });
  return [...new Set(tables.filter(hasParentLock).map(storageIdOf))];
}

function requireLockable(table: TableDescriptor): void {
  if (materializedOf(table) === undefined) return;
  throw new SqlError(
    SQLSTATE.WRONG_OBJECT_TYPE,
    `cannot lock rows in materialized view "${table.name}"`,
  );
}

/**
 * Returns the tables that the statement reads or writes. Throws if it reads an unpopulated materialized view or locks
 * rows of a materialized view.
 */
function tablesIn(rel: Rel): TableDescriptor[] {
  for (const { table } of scansIn(rel)) requirePopulated(table);
  const changed = relsIn(rel).flatMap((part) => {
    for (const { table } of part.kind === 'lock' ? part.targets : []) requireLockable(table);
    return part.kind === 'change'
      ? tablesOf({ table: tableOf(part.change), tree: treeOfChange(part.change) })
      : [];
  });
  const all = new Set([...changed, ...scansIn(rel).flatMap(tablesOf)]);
  return [...all].filter((table) => !isTableOfView(table));
}

/** The partitions and children of a table are not all known before the statement runs. */
function wholeRowIdsOf({ wholeRowTables }: BindContext): readonly number[] | undefined {
  const ids = wholeRowTables
    .filter((table) => !isTemporary(table))
    .map((table) => ((table.family?.children.length ?? 0) > 0 ? ANY_TABLE : storageIdOf(table)));
  return ids.length === 0 ? undefined : [...new Set(ids)];
}

function materializedIdsOf(rel: Rel): readonly number[] | undefined {
  const ids = scansIn(rel)
    .filter(({ table, asOf }) => asOf === undefined && materializedOf(table) !== undefined)
    .map(({ table }) => storageIdOf(table));
  return ids.length === 0 ? undefined : ids;
}
