/** Subscriptions as catalog objects. Nothing depends on one, and one depends only on its owner (role-uses.ts). */
import type { Subscription } from '../../catalog/roles/subscriptions.ts';
import { subscriptionWithOid, subscriptionsOf } from '../../catalog/roles/subscriptions.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { ObjectKind } from '../../ddl/object-kind.ts';
import { SubscriptionRows } from '../../catalog/replication/subscription-rows.ts';
import { noDependencies } from '../common-operations.ts';

export const SUBSCRIPTION_KIND: ObjectKind<Subscription> = {
  *find({ catalog }, { id }) {
    return subscriptionWithOid(yield* catalog.roles(), id);
  },
  catalogAddress: ({ id }) => [CLASS.subscription, id],
  describe: (_editor, { name }) => `subscription ${name}`,
  impliedDependencies: noDependencies,
  setComment: ({ catalog }, { oid }, text) =>
    catalog.entries.writeComment({ catalog: CLASS.subscription, object: oid, text }),

  *drop(editor, subscription) {
    const { txn, catalog } = editor.ports;
    const roles = yield* editor.rolesInTxn();
    const subscriptions = subscriptionsOf(roles).filter(({ oid }) => oid !== subscription.oid);
    yield* editor.writeRoles({ ...roles, subscriptions });
    yield* SUBSCRIPTION_KIND.setComment(editor, subscription, undefined);
    yield* catalog.withoutReadSet(new SubscriptionRows(subscription.oid).removeAll(txn));
  },
};
