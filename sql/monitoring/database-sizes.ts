/** Implements `pg_database_size`: the size of each database's catalog, rows and index entries. */
import type { Span } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import { run, wait } from '../../base/steps.ts';
import { databasesOf } from '../catalog/roles/databases.ts';
import { ownedObject, privilegesOfRole } from '../catalog/roles/role-privileges.ts';
import { READ_ALL_STATS } from '../catalog/roles/roles-descriptor.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import type { TxnCatalog } from '../catalog/store/txn-catalog.ts';
import { withCatalog } from '../session/catalog/table-lookup.ts';
import { indexSpansOf, liveBytesOf } from '../statistics/span-sizes.ts';
import type {
  CatalogContext,
  PrivilegeContext,
  SessionWith,
} from '../session/state/session-context.ts';

/**
 * Returns one row per database. `bytes` is NULL unless the user has CONNECT on the database or the privileges of
 * `pg_read_all_stats`.
 */
export async function databaseSizeRows(ctx: CatalogContext): Promise<Iterable<SystemRow>> {
  return run(withCatalog(ctx, (catalog) => catalog.withoutReadSet(sizes(ctx, catalog))));
}

function* sizes(
  ctx: PrivilegeContext & SessionWith<'signal' | 'shared.kv'>,
  own: TxnCatalog,
): Steps<SystemRow[]> {
  const { roles, settings, shared } = ctx;
  const privileges = privilegesOfRole(roles, settings.config.user.oid);
  const rows: SystemRow[] = [];
  for (const { oid, name } of databasesOf(roles)) {
    const mayConnect = privileges.privileges('d', ownedObject(roles, 'd', oid)).includes('c');
    let bytes: bigint | null = null;
    if (mayConnect || privileges.hasPrivilegesOf(READ_ALL_STATS)) {
      const spans = yield* spansOf(own.ofDatabase(oid));
      const found = yield* wait(liveBytesOf(shared.kv, spans, ctx.signal));
      bytes = BigInt(found.reduce((sum, each) => sum + each, 0));
    }
    rows.push({ datid: oid, datname: name, bytes });
  }
  return rows;
}

function* spansOf(catalog: TxnCatalog): Steps<readonly Span[]> {
  const tables = (yield* catalog.scans.all({ withHidden: true })).filter(
    (each) => each.kind === 'table',
  );
  return [catalog.keys.span('descriptors'), ...tables.flatMap(indexSpansOf)];
}
