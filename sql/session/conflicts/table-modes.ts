/**
 * Applies the concurrency modes that users have set, before a statement uses its tables.
 *
 * Every commit calls `takeCommitTurn`, so no write of a row can invalidate the reads of a turn's holder, whichever path
 * made it. Statements take the turn earlier, so that their own reads stay valid and their locks follow the same order.
 */
import type { Mode } from '../../../base/contention/contention-policy.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import {
  CONCURRENCY_MODE,
  databaseMode,
  modeSetting,
} from '../../catalog/tables/concurrency-mode.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import { canAdvance, tryNewerSnapshot } from '../run/newer-snapshot.ts';
import type { SessionWith } from '../state/session-context.ts';
import { renewTime } from './newer-rows.ts';
import { turnKey, usersOf } from './turn-keys.ts';

export type TurnContext = SessionWith<
  'block' | 'recorder' | 'related' | 'roles' | 'settings' | 'time' | 'turn' | 'shared.catalogCache'
>;

type Block = NonNullable<TurnContext['block']>;

interface PlanModes {
  readonly roles: RolesDescriptor;
  readonly settings: readonly (readonly [tableId: number, mode: Mode])[];
  readonly isSerial: boolean;
}

const planModes = new WeakMap<Plan, PlanModes>();

/** Tells the node's contention tracker the modes of the plan's tables. Returns whether the statement needs a turn. */
export function applyModes(
  { block, roles, shared }: SessionWith<'block' | 'roles' | 'shared.kv'>,
  plan: Plan,
): boolean {
  const { contention } = shared.kv;
  let modes = planModes.get(plan);
  if (modes?.roles !== roles) {
    const settings: [number, Mode][] = [];
    for (const table of plan.tables) {
      const mode = modeSetting(table, roles);
      if (mode === undefined) contention.noteSetting(storageIdOf(table), undefined);
      else settings.push([storageIdOf(table), mode]);
    }
    // A query without tables can take an advisory lock or a sequence number, which must follow the order of the turns.
    const isSerial =
      plan.tables.length + plan.views.length === 0
        ? databaseMode(roles) === 'serial' && !plan.drawUses.isMonitoring
        : settings.some(([, mode]) => mode === 'serial');
    planModes.set(plan, (modes = { roles, settings, isSerial }));
  }
  // A mode that is uncommitted or historical must not reach other sessions.
  if (modes.settings.length > 0 && block?.catalog.isPrivate !== true && plan.past.length === 0)
    for (const [tableId, mode] of modes.settings) contention.noteSetting(tableId, mode);
  return (
    modes.isSerial && (block?.isExplicit === true || (!plan.isReadOnly && plan.tables.length > 0))
  );
}

/** Takes the turn for a plan for which `applyModes` has returned true. */
export function takePlanTurn(ctx: TurnContext, plan: Plan): Steps<void> {
  const mayDelete = plan.command === 'DELETE' || plan.hasChangesWithin;
  return takeTurn(ctx, plan.tables, mayDelete);
}

/**
 * Waits for the transaction's turn at the serial ones of `tables`. With `mayDelete`, that includes the tables that
 * reference them. Without tables, it waits only for the transactions of its own role.
 */
export function* takeTurn(
  ctx: TurnContext,
  tables: readonly TableDescriptor[],
  mayDelete = false,
): Steps<void> {
  const { block } = ctx;
  if (block === undefined || !(yield* waitForTurn(ctx, tables, mayDelete))) return;
  if (canAdvance(block)) yield* tryNewerSnapshot(block);
  renewTime(ctx, block);
}

/** Like `takeTurn`, but leaves the snapshot to the table lock that follows. */
export function* takeTurnBeforeLock(
  ctx: TurnContext,
  tables: readonly TableDescriptor[],
): Steps<void> {
  const { block } = ctx;
  if (block !== undefined && (yield* waitForTurn(ctx, tables))) renewTime(ctx, block);
}

/** Returns false if `takeCommitTurn` has nothing to do. Every commit asks, so this must be cheap. */
export function mayNeedCommitTurn(ctx: TurnContext, { txn, changes }: Block): boolean {
  if (!txn.hasWrites) return false;
  const { roles, related, turn } = ctx;
  if (turn.isWanted || databaseMode(roles) === 'serial') return true;
  for (const id of changes.byTable.keys())
    if (related.cached(id)?.parameters?.[CONCURRENCY_MODE] !== undefined) return true;
  return false;
}

/** Takes the turn for all tables in which the transaction has written rows, and any turn that it has lost. */
export function* takeCommitTurn(ctx: TurnContext, { txn }: Block): Steps<void> {
  const written: TableDescriptor[] = [];
  for (const { tableId, how } of txn.tableUses()) {
    if (how !== 'written') continue;
    const table = yield* ctx.related.byId(ctx.shared.catalogCache.oidOf(tableId));
    if (table !== undefined) written.push(table);
  }
  if (written.length > 0) yield* waitForTurn(ctx, written);
  if (ctx.turn.isWanted) yield* wait(ctx.turn.take([]));
}

/** Returns false if the transaction needs no turn, or had it already. */
function* waitForTurn(
  ctx: TurnContext,
  tables: readonly TableDescriptor[],
  mayDelete = false,
): Steps<boolean> {
  const { block, roles, related, turn } = ctx;
  const { role } = turn;
  if (block === undefined || role === undefined) return false;
  const rivals = new Set<number>(tables.length === 0 ? [role] : []);
  // The loop also visits the tables that it adds.
  const reached = new Map(tables.map((table) => [table.id, table]));
  for (const table of reached.values()) {
    if (modeSetting(table, roles) !== 'serial') continue;
    const users = yield* inheritedUsersOf(ctx, table);
    // A role that reaches the table only through a view or a function must not delay the table's users.
    for (const user of users.includes(role) ? users : [role]) rivals.add(user);
    for (const { tableId } of (mayDelete ? table.referencedBy : undefined) ?? []) {
      const referrer = reached.get(tableId) ?? (yield* related.byId(tableId));
      if (referrer !== undefined) reached.set(tableId, referrer);
    }
  }
  if (rivals.size === 0) return false;
  const { database } = ctx.shared.catalogCache;
  const waiting = turn.take(Array.from(rivals, (rival) => turnKey(database, role, rival)));
  if (waiting === undefined) return false;
  yield* wait(waiting);
  return true;
}

/** A privilege on a parent gives access to the rows of its children. */
function* inheritedUsersOf(ctx: TurnContext, table: TableDescriptor): Steps<readonly number[]> {
  let users = usersOf(table, ctx.roles);
  for (const id of table.family?.parentIds ?? []) {
    const parent = yield* ctx.related.byId(id);
    if (parent !== undefined) users = users.concat(yield* inheritedUsersOf(ctx, parent));
  }
  return users;
}
