/**
 * Lets a transaction that has changed the schema use the node's plan cache for queries that name only built-in objects.
 * Migrations repeat such catalog queries after every step, and planning them costs more than running them.
 */
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import type { Plan } from '../../plan/statement-planner.ts';

/** The plans that were made without looking up any user-defined object. */
export const BUILT_IN_PLANS = new WeakSet<Plan>();

/**
 * Returns true if built-in names mean the same in the transaction as in the newest catalog. The roles descriptor has
 * the privileges on built-in objects, and lists the built-in names that user-defined routines overload.
 */
export function sharesBuiltInPlans(catalog: TxnCatalog): boolean {
  return !catalog.isAtSnapshot && catalog.uncommittedRoles === undefined;
}
