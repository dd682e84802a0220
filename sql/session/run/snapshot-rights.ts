/**
 * Decides when a statement at an old snapshot needs the privileges of that time (ACCESS-2). A cached plan has checked
 * only the current ones. That is enough while the schema fences match and the roles have not changed since the
 * snapshot. Otherwise the statement is planned with the catalog at its snapshot, whose descriptors check both.
 */
import { SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import { hasLostRights } from '../../catalog/roles/lost-rights.ts';
import {
  deniedThen,
  hasChangedInquiry,
  hasInquiry,
  mayCallRoutine,
  redefinedSince,
} from '../../catalog/roles/past-privileges.ts';
import { privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import { isSameRoutine } from '../../catalog/roles/snapshot-privileges.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import { conditionsIn, readByPolicies } from '../../catalog/tables/row-security.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import { ANONYMOUS_ID } from '../../routines/anonymous.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { canAdvance, tryNewerSnapshot } from './newer-snapshot.ts';

type RightsContext = Pick<SessionContext, 'block' | 'clientPrivileges' | 'roles' | 'settings'>;

/** Returns whether a plan for a historical read has left out a check, and must be made again at the snapshot. */
export function lacksPastChecks(ctx: RightsContext, catalog: TxnCatalog, plan: Plan): boolean {
  if (catalog.isAtSnapshot || ctx.clientPrivileges === undefined) return false;
  if (catalog.hasOlderRoles || plan.tables.some(hasReadingPolicy)) return true;
  // No fence shows that a view's function has been replaced.
  return (
    plan.views.some(mayCallRoutine) ||
    plan.past.some(({ view }) => view !== undefined && mayCallRoutine(view))
  );
}

/** Such a policy may have had another result at the snapshot. */
function hasReadingPolicy(table: TableDescriptor): boolean {
  if (table.rowSecurity?.isEnabled !== true) return false;
  const conditions = table.rowSecurity.policies.flatMap(conditionsIn);
  return readByPolicies(table).length > 0 || conditions.some(({ sql }) => hasInquiry(sql));
}

/** Restarts a statement of a historical transaction if `lacksPastChecks`. */
export function requirePastChecks(ctx: RightsContext, catalog: TxnCatalog, plan: Plan): void {
  const [table] = plan.tables;
  // A version below the cached one makes the restart use the catalog at the snapshot.
  if (table !== undefined && lacksPastChecks(ctx, catalog, plan))
    throw new SchemaMismatch(storageIdOf(table), 0);
}

/** Call this before a statement of a block whose catalog `hasOlderRoles`. */
export function* useRolesOfSnapshot(ctx: RightsContext, block: TransactionBlock): Steps<void> {
  const { catalog } = block;
  if (!catalog.isHistorical) {
    const { roles: then } = yield* catalog.pastRoles();
    const { user, sessionUser } = ctx.settings.config;
    const hasGained = [user, sessionUser].some(({ oid }) => hasLostRights(ctx.roles, then, oid));
    if (!hasGained) return;
    if (canAdvance(block) && (yield* tryNewerSnapshot(block)) === undefined) return;
  }
  catalog.useSnapshot();
}

/**
 * A SECURITY DEFINER routine lends its owner's privileges. So in a historical transaction, its caller must have been
 * able to call the same code at that time. The routines that it calls must be the same too, and so must those that a
 * view or a policy calls.
 */
export function* requirePastExecute(
  ctx: RightsContext,
  catalog: TxnCatalog,
  routine: RoutineDescriptor,
): Steps<void> {
  const { user } = ctx.settings.config;
  const client = ctx.clientPrivileges;
  if (client === undefined) return;
  if (!routine.isSecurityDefiner && user.oid === client.oid && ctx.block?.filtersPast !== true)
    return;
  const past = yield* catalog.pastRoles();
  const then = yield* catalog.descriptorInTxn(routine.id);
  const denial = permissionDenied(routine.word, routine.name);
  if (then?.kind === 'routine' && !isSameRoutine(then, routine)) throw redefinedSince(past, denial);
  if (hasChangedInquiry(routine.body, past, client)) throw redefinedSince(past, denial);
  // A function that was dropped and created again is a new one.
  const isStored = routine.id !== ANONYMOUS_ID && routine.extensionOid === undefined;
  if (then === undefined && isStored) throw deniedThen(past, denial);
  if (!routine.isSecurityDefiner || user.isSuperuser) return;
  const privileges = privilegesOfRole(past.roles, user.oid);
  if (then?.kind !== 'routine' || !past.isAdmitted) throw deniedThen(past, denial);
  if (!privileges.has('f', then, 'X')) throw deniedThen(past, denial);
  // A call through a view needs no USAGE on the schema.
  if (
    privilegesOfRole(ctx.roles, user.oid).canUse(routine.schema) &&
    !privileges.canUse(then.schema)
  )
    throw deniedThen(past, permissionDenied('schema', then.schema));
}
