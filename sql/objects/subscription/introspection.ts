/** Subscriptions in the system catalogs. `pg_subscription_rel` changes without DDL, so the session supplies it. */
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { describedDatabase } from '../../catalog/roles/databases.ts';
import { subscriptionsIn, subscriptionsOf } from '../../catalog/roles/subscriptions.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import { aclTexts } from '../../catalog/system/owned-columns.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import type { Introspection } from '../../pg-catalog/introspection.ts';
import { globalNaming } from '../../pg-catalog/object-naming.ts';
import { ofNonRelations, ofRoles } from '../../pg-catalog/row-sources.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import { LSN_BIAS } from '../../types/modules/positions.ts';

export const SUBSCRIPTION_INTROSPECTION: Introspection = {
  rows: {
    pg_subscription: [ofRoles(subscriptionRows)],
    pg_init_privs: [ofNonRelations(columnPrivilegeRows)],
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
    subdisableonerr: each.disablesOnError,
    subconninfo: each.connection,
    subslotname: each.slotName,
    subsynccommit: each.synchronousCommit,
    subpublications: each.publications,
  }));
}

/** Marks the privileges on the public columns of `pg_subscription` as built in, so that dumps leave them out. */
function columnPrivilegeRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  const table = schema.relation(CLASS.subscription);
  return (table?.kind === 'table' ? table.columns : []).flatMap(({ acl }, i) => {
    if (acl === undefined) return [];
    const place = { objoid: CLASS.subscription, classoid: CLASS.relation, objsubid: i + 1 };
    return { ...place, privtype: 'i', initprivs: aclTexts(schema.roles, acl) };
  });
}
