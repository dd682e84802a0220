/** Subscriptions in the system catalogs. `pg_subscription_rel` changes without DDL, so the session supplies it. */
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { describedDatabase } from '../../catalog/roles/databases.ts';
import { subscriptionsIn, subscriptionsOf } from '../../catalog/roles/subscriptions.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import type { Introspection } from '../../pg-catalog/introspection.ts';
import { globalNaming } from '../../pg-catalog/object-naming.ts';
import { ofRoles } from '../../pg-catalog/row-sources.ts';
import { LSN_BIAS } from '../../types/modules/positions.ts';

export const SUBSCRIPTION_INTROSPECTION: Introspection = {
  rows: {
    pg_subscription: [ofRoles(subscriptionRows)],
  },
  ...globalNaming('subscription', CLASS.subscription, ({ roles }) =>
    subscriptionsIn(roles, describedDatabase(roles)),
  ),
};

function subscriptionRows(roles: RolesDescriptor): Iterable<SystemRow> {
  return subscriptionsOf(roles).map((each) => ({
    oid: each.oid,
    subdbid: each.database,
    subskiplsn: (each.skipLsn ?? 0n) - LSN_BIAS,
    subname: each.name,
    subowner: each.owner,
    subenabled: each.isEnabled,
    subbinary: each.isBinary,
    substream: each.isStreaming,
    subtwophasestate: 'd',
    subpasswordrequired: true,
    suborigin: each.origin,
    subdisableonerr: each.disablesOnError,
    subconninfo: each.connection,
    subslotname: each.slotName,
    subsynccommit: each.synchronousCommit,
    subpublications: each.publications,
  }));
}
