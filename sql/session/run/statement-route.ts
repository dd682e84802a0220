/**
 * Chooses the execution route of a query or DML statement. This is the only place where it is chosen, from the plan,
 * the session's state and the client's message. EXPLAIN shows the route, and `GET /status` counts how often each is
 * taken.
 *
 * A plan with a row program takes one of the row routes if it can. Any other runs its operators.
 */
import type { Counters } from '../../../base/counters.ts';
import { privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import { UTF8 } from '../../types/text/encoding.ts';
import type { SessionContext, PrivilegeContext, SessionWith } from '../state/session-context.ts';
import { wantsNewerSnapshot } from './newer-snapshot.ts';
import { WRITE_BYTES_MAX } from '../../programs/row-effects.ts';
import { needsTableTurn } from '../conflicts/hot-tables.ts';
import { applyModes } from '../conflicts/table-modes.ts';
import { threshold } from '../../../base/thresholds.ts';

export type RouteContext = SessionWith<
  | 'block'
  | 'recorder'
  | 'reruns'
  | 'roles'
  | 'routines'
  | 'settings'
  | 'statement'
  | 'temporary'
  | 'shared.kv'
  | 'shared.leaderRuns'
  | 'shared.observer'
>;

/** The routes of a row program. */
export type RowRoute =
  /** Reads the newest version of the row from its leader (TXN-3). */
  | 'latest row'
  /** A row program that the row's leader runs and commits in one request (TXN-14). */
  | 'row at its leader'
  /** A row program in its own transaction. */
  | 'row in its own transaction'
  /** A read or row program in the session's open transaction block. */
  | 'row in the block'
  /** A row program that is deferred, and that the row's leader runs when the transaction block commits (TXN-34). */
  | 'row with the commit';

/** The routes that run the plan's operators. */
export type PlanRoute =
  /** One request to one leader, without a transaction (TXN-3). */
  | 'latest read'
  /** An implicit transaction, which covers this statement or its whole message. */
  | 'implicit transaction'
  | 'block';

export type Route = RowRoute | PlanRoute;

/** Facts about a statement's place in the client's message that affect its route. */
export interface MessageContext {
  /** True if this is the only statement in its message. Outside a transaction block, it is then a whole transaction. */
  readonly isAlone: boolean;
  /** True if its rows may be fetched in parts, with other statements running in between. */
  readonly isSuspending: boolean;
  /** True if the statement was tried as a latest read and turned out to need a snapshot. */
  readonly needsSnapshot?: boolean;
}

export const ONLY_STATEMENT: MessageContext = { isAlone: true, isSuspending: false };

export function routeOf(ctx: RouteContext, plan: Plan, messageContext: MessageContext): Route {
  return rowRouteOf(ctx, plan, messageContext) ?? planRouteOf(ctx, plan, messageContext);
}

/** Returns the route of the plan's row program, or undefined if it must run through the plan's operators. */
export function rowRouteOf(
  ctx: RouteContext,
  plan: Plan,
  { isAlone }: Pick<MessageContext, 'isAlone'>,
): RowRoute | undefined {
  const { program, isLatestRead, isReadOnly, columns } = plan;
  const { block, settings, shared } = ctx;
  const { isDefaultReadOnly, encoding, rowPrograms, txnMaxBytes } = settings.parsed;
  if (program === undefined || rowPrograms === 'off' || shared.observer?.isOn === true)
    return undefined;
  // Only the operators wait for a turn, and protect a rerun.
  if (applyModes(ctx, plan) || needsTableTurn(ctx, plan)) return undefined;
  if (ctx.reruns.isDue) return undefined;
  const write = program.kind === 'change' ? program : undefined;
  // Only the operators confirm a definition before they return a row (SCHEMA-2).
  if (write === undefined && plan.usesUnfenced && block?.txn.snapshotTs === undefined)
    return undefined;
  if (write?.hasTriggers === true && !mayFireAtLeader(ctx)) return undefined;
  if (block === undefined) {
    if (!isAlone) return undefined;
    if (write === undefined) return isLatestRead ? 'latest row' : undefined;
    if (isDefaultReadOnly) return undefined;
    // The leader commits before the row is sent, so converting it to the client's encoding must not fail.
    if (columns !== undefined && encoding !== UTF8) return undefined;
    // The leader applies its own limit to the size of the writes.
    if (txnMaxBytes < WRITE_BYTES_MAX.value) return 'row in its own transaction';
    const isTried = rowPrograms === 'always' || shared.leaderRuns.isWorthTrying(write);
    return isTried ? 'row at its leader' : 'row in its own transaction';
  }
  if (!block.isExplicit || block.isFailed || block.catalog.isPrivate) return undefined;
  if (wantsNewerSnapshot(ctx)) return undefined;
  if ((block.isReadOnly && !isReadOnly) || isPartOfLoad(block, plan)) return undefined;
  // A rollback to a savepoint would drop a deferred statement, and its predicted row count would never be checked.
  const isDeferred =
    write?.isDeferrable === true &&
    !plan.drawUses.followsLocks &&
    !block.hasSavepoints &&
    !ctx.recorder.isReplaying &&
    block.txn.mayDefer(write.table);
  return isDeferred ? 'row with the commit' : 'row in the block';
}

/**
 * Whether triggers behave at the leader as they would in this session. The leader runs them in autocommit mode, with
 * default settings and without checking EXECUTE on built-in functions (program-triggers.ts).
 */
function mayFireAtLeader(
  ctx: PrivilegeContext & Pick<SessionContext, 'block' | 'routines' | 'temporary'>,
): boolean {
  const { isReplica, user } = ctx.settings.config;
  if (ctx.block !== undefined || isReplica || ctx.temporary.isInUse) return false;
  if (ctx.routines.options.extraChecks.size > 0) return false;
  return user.isSuperuser || !privilegesOfRole(ctx.roles, user.oid).lacksPublicFunction;
}

/**
 * Number of changed rows after which a transaction counts as a bulk load. This is far below the number of rows that it
 * may lock.
 */
const LOAD_ROWS = threshold('statement-route.LOAD_ROWS', 10_000, 1);

/**
 * Returns true for an INSERT in a transaction that is bulk loading tables one statement at a time. As in a batch
 * insert, the rows are not locked. The check that their keys are free is a read, which is validated at commit.
 */
export function isPartOfLoad(block: SessionContext['block'], { command, tables }: Plan): boolean {
  if (block === undefined || block.changes.total < LOAD_ROWS.value || command !== 'INSERT')
    return false;
  for (const { id } of tables) if (!block.changes.byTable.has(id)) return false;
  return true;
}

export function planRouteOf(
  { block }: Pick<SessionContext, 'block'>,
  { isLatestRead }: Plan,
  { isAlone, isSuspending, needsSnapshot = false }: MessageContext,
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

export function countRoute({ shared }: SessionWith<'shared.env'>, route: Route): void {
  shared.env.counters[COUNTERS[route]]++;
}
