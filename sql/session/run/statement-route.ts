/**
 * How a statement on rows runs. It is chosen here and nowhere else, by what its plan allows, where the session stands and
 * what the message says; EXPLAIN shows it, and `GET /status` counts it. docs/architecture.md has the ways side by side.
 *
 * A statement on one row whose key it says (`Plan.pointRead`, `Plan.rowProgram`) has quick ways of its own. Each of them may
 * find that it cannot do it; nothing has happened then, and the statement runs by its plan's operators instead.
 */
import type { Counters } from '../../../src/base/counters.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { SessionContext } from '../session-context.ts';

/** Of a statement on one row. */
export type RowRoute =
  /** The newest row, asked of its leader (TXN-3). */
  | 'latest row'
  /** A row program that the row's leader runs and commits in one request (TXN-14). */
  | 'row at its leader'
  /** A row program in a transaction of its own. */
  | 'row in its own transaction'
  /** A read or row program in the block's transaction. */
  | 'row in the block'
  /** A row program that the row's leader runs with the block's commit (TXN-17). */
  | 'row with the commit';

/** By the plan's operators. */
export type PlanRoute =
  /** One request to one leader, without a transaction (TXN-3). */
  | 'latest read'
  /** In a transaction of its own, or that of its message. */
  | 'implicit transaction'
  | 'block';

export type Route = RowRoute | PlanRoute;

/** What the message says of the statement. */
export interface Surroundings {
  /** Nothing comes before it or after it in its message: outside a block it is a transaction. */
  readonly isAlone: boolean;
  /** Its rows may be taken a few at a time, with other statements in between. */
  readonly isSuspending: boolean;
  /** It was tried as a latest read, and is none. */
  readonly needsSnapshot?: boolean;
}

export const ALONE: Surroundings = { isAlone: true, isSuspending: false };

export function routeOf(ctx: SessionContext, plan: Plan, surroundings: Surroundings): Route {
  return rowRouteOf(ctx, plan, surroundings) ?? planRouteOf(ctx, plan, surroundings);
}

/** Undefined: by the plan's operators. */
export function rowRouteOf(
  { block, settings, shared }: SessionContext,
  plan: Plan,
  { isAlone, isSuspending }: Surroundings,
): RowRoute | undefined {
  const { pointRead, rowProgram, isLatestRead, isReadOnly } = plan;
  if (pointRead === undefined && rowProgram === undefined) return undefined;
  const { statementTimeoutMs, isDefaultReadOnly } = settings.config;
  if (isSuspending || statementTimeoutMs !== 0) return undefined;
  if (block === undefined) {
    if (!isAlone) return undefined;
    if (rowProgram === undefined) return isLatestRead ? 'latest row' : undefined;
    if (isDefaultReadOnly) return undefined;
    const isTried = shared.leaderRuns.isWorthTrying(rowProgram);
    return isTried ? 'row at its leader' : 'row in its own transaction';
  }
  if (!block.isExplicit || block.isFailed || block.catalog.isPrivate) return undefined;
  if ((block.isReadOnly && !isReadOnly) || isPartOfLoad(block, plan)) return undefined;
  const isDeferred = rowProgram !== undefined && block.txn.mayDefer(rowProgram.table);
  return isDeferred ? 'row with the commit' : 'row in the block';
}

/** Rows that a block has changed before it counts as a load: far fewer than it may lock. */
const LOAD_ROWS = 10_000;

/**
 * An INSERT of a block that fills its tables statement by statement. Its rows are not locked, as those of a batch are not:
 * that their keys are free is a read, which the commit checks.
 */
export function isPartOfLoad(block: SessionContext['block'], { command, tables }: Plan): boolean {
  if (block === undefined || block.changes.total < LOAD_ROWS || command !== 'INSERT') return false;
  return tables.every(({ id }) => block.changes.byTable.has(id));
}

export function planRouteOf(
  { block }: SessionContext,
  { isLatestRead }: Plan,
  { isAlone, isSuspending, needsSnapshot = false }: Surroundings,
): PlanRoute {
  if (block?.isExplicit === true) return 'block';
  const isLatest = isLatestRead && block === undefined && isAlone && !isSuspending;
  return isLatest && !needsSnapshot ? 'latest read' : 'implicit transaction';
}

const COUNTERS = {
  'latest row': 'routeLatestRow',
  'row at its leader': 'routeRowAtLeader',
  'row in its own transaction': 'routeRowInOwnTxn',
  'row in the block': 'routeRowInBlock',
  'row with the commit': 'routeRowWithCommit',
  'latest read': 'routeLatestRead',
  'implicit transaction': 'routeImplicitTxn',
  block: 'routeBlock',
} as const satisfies Record<Route, keyof Counters>;

/** Those that have run this way. */
export function countRoute({ shared }: SessionContext, route: Route, count = 1): void {
  shared.env.counters[COUNTERS[route]] += count;
}
