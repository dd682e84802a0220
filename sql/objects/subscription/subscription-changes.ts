/** Writes the definition of a subscription and the list of its tables. */
import type { Steps } from '../../../base/steps.ts';
import { ownerOf } from '../../catalog/roles/role-privileges.ts';
import type { Role, RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import type { Subscription } from '../../catalog/roles/subscriptions.ts';
import { subscriptionsOf, withSubscription } from '../../catalog/roles/subscriptions.ts';
import { kindOf } from '../../catalog/tables/table-kinds.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { SqlError, undefinedTable } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { SubscriptionRows } from '../../catalog/replication/subscription-rows.ts';
import { ownerMustBeSuperuser } from './subscription-plans.ts';

const MISSING_SHOWN_MAX = 100;

export interface RelationName {
  readonly schema: string;
  readonly name: string;
}

/** Stores a definition and returns its OID. The commit fences the running worker, and ends a stop after an error. */
export function* writeSubscription(editor: SchemaEditor, given: Subscription): Steps<number> {
  const oid = given.oid === 0 ? yield* editor.newObjectId() : given.oid;
  yield* editor.writeRoles(withSubscription(yield* editor.rolesInTxn(), { ...given, oid }));
  yield* new SubscriptionRows(oid).writeClaim(editor.ports.txn, undefined);
  return oid;
}

/** Returns the ids of the local tables that have the names of the publisher's. */
export function* targetTables(
  editor: SchemaEditor,
  names: readonly RelationName[],
): Steps<number[]> {
  const ids: number[] = [];
  const missing: string[] = [];
  for (const { schema, name } of names) {
    const entry = yield* editor.catalog.nameInTxn(schema, name);
    const found = entry && (yield* editor.descriptor(entry.id));
    const kind = entry?.kind === 'index' ? 'index' : found && kindOf(found);
    if (found === undefined) missing.push(`${schema}.${name}`);
    else if (kind === 'table') ids.push(found.id);
    else {
      const message = `cannot use relation "${schema}.${name}" as logical replication target`;
      throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message, {
        detail: `This operation is not supported for ${kind === 'index' ? 'indexes' : `${kind}s`}.`,
      });
    }
  }
  const [first, ...others] = missing;
  if (first === undefined) return ids;
  const shown = others.slice(0, MISSING_SHOWN_MAX).join(', ');
  const rest =
    others.length > MISSING_SHOWN_MAX ? ` and ${others.length - MISSING_SHOWN_MAX} more` : '';
  throw undefinedTable(first).with({
    detail:
      others.length === 0 ? undefined : `These published tables are missing too: ${shown}${rest}.`,
    hint: 'A subscription does not copy the schema. Create the tables first.',
  });
}

/**
 * Makes a subscription replicate exactly these tables. It must follow `writeSubscription`, whose lock excludes every
 * other transaction that adds or removes such rows. So the read need not conflict with a worker that updates them.
 */
export function* writeSubscribedTables(
  { ports: { txn, catalog } }: SchemaEditor,
  oid: number,
  { tableIds, copiesData }: { readonly tableIds: readonly number[]; readonly copiesData: boolean },
): Steps<void> {
  const rows = new SubscriptionRows(oid);
  const added = new Set(tableIds);
  for (const { tableId } of yield* catalog.withoutReadSet(rows.tables(txn)))
    if (!added.delete(tableId)) yield* rows.removeTable(txn, tableId);
  const state = copiesData ? 'i' : 'r';
  for (const tableId of added)
    yield* rows.writeTable(txn, { tableId, state, lsn: undefined, rowsCopied: 0 });
}

/** For REASSIGN OWNED, which includes the subscriptions of all databases. The caller must write the result. */
export function* reassignSubscriptions(
  editor: SchemaEditor,
  before: RolesDescriptor,
  { from, to }: { readonly from: Role; readonly to: Role },
): Steps<RolesDescriptor> {
  let roles = before;
  for (const subscription of subscriptionsOf(before)) {
    if (ownerOf(subscription) !== from.oid) continue;
    if (!to.isSuperuser) throw ownerMustBeSuperuser(subscription);
    roles = withSubscription(roles, { ...subscription, owner: to.oid });
    yield* new SubscriptionRows(subscription.oid).writeClaim(editor.ports.txn, undefined);
  }
  return roles;
}
