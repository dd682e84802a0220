/** Serves the rows of system tables to a session, from the version of the catalog that it sees. */
import { must } from '../../../base/assert.ts';
import type { Span } from '../../../base/span.ts';
import { run } from '../../../base/steps.ts';
import type { Steps } from '../../../base/steps.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { KvCursor, TableFence } from '../../../base/kv/kv-txn.ts';
import type { ServerVersion } from '../../catalog/system/server-version.ts';
import { SortedRows, type TableRows } from '../../pg-catalog/sorted-rows.ts';
import type { PinnedTables, SystemCatalog } from '../../pg-catalog/system-catalog.ts';
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import type { RowSource } from '../../exec/operators/scan-operators.ts';
import { withCatalog, withNewestCatalog } from './table-lookup.ts';
import type { CatalogContext, SessionWith } from '../state/session-context.ts';
import { withLargeObjects, type SystemRows } from '../large-objects/catalog-rows.ts';
import { guardMembershipDump, guardPublicationDump } from './dump-guards.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { hasStableCatalog } from '../run/newer-snapshot.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import { deniedThen, privilegesThen } from '../../catalog/roles/past-privileges.ts';
import { privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import { READ_ALL_DATA } from '../../catalog/roles/roles-descriptor.ts';

const PG_AUTHID = 1260;
const PG_AUTH_MEMBERS = 1261;
const PG_PUBLICATION = 6104;
const PG_LARGEOBJECT = 2613;
const PG_STATISTIC = 2619;
const PG_SUBSCRIPTION_REL = 6102;
const NO_ROWS = new SortedRows([]);

export function* systemCatalog(
  ctx: CatalogContext & SessionWith<'shared.systemCatalogs'>,
  version = ctx.settings.config.serverVersion,
): Steps<SystemCatalog> {
  const { block, settings } = ctx;
  const found = yield* withCatalog(ctx, (catalog) =>
    ctx.shared.systemCatalogs[version].seenBy(catalog),
  );
  if (block !== undefined && hasStableCatalog(block, settings) && !isBroken('TXN-13 catalog'))
    block.txn.guardSnapshot(block.catalog.versionKeys);
  return found;
}

/** Returns the current system catalog, even in a historical transaction. */
export function newestSystemCatalog(
  ctx: CatalogContext & SessionWith<'shared.systemCatalogs'>,
): Steps<SystemCatalog> {
  return withNewestCatalog(ctx, (catalog) =>
    ctx.shared.systemCatalogs[ctx.settings.config.serverVersion].seenBy(catalog),
  );
}

/**
 * Returns a source of system table rows for one statement. The catalog is read when the first row is requested. `then`
 * selects a historical catalog. `reads` is what the statement reads its other tables from.
 */
export function openSystemRows(
  ctx: CatalogContext & SessionWith<'query' | 'shared.features' | 'shared.systemCatalogs'>,
  reads: RowSource | undefined,
  then?: TxnCatalog,
): RowSource {
  const find = (version: ServerVersion): MaybePromise<SystemCatalog> =>
    run(
      then === undefined
        ? systemCatalog(ctx, version)
        : ctx.shared.systemCatalogs[version].seenBy(then),
    );
  let catalog: MaybePromise<SystemCatalog> | undefined;
  let subscribed: MaybePromise<SortedRows> | undefined;
  const pinned: PinnedTables = new Map();
  const rowsOf = (found: SystemCatalog, tableId: number, span?: Span): MaybePromise<TableRows> => {
    if (tableId === PG_AUTH_MEMBERS) guardMembershipDump(ctx.query, found.schema);
    if (tableId === PG_PUBLICATION) guardPublicationDump(ctx.settings, found.schema);
    return tableId === PG_SUBSCRIPTION_REL
      ? (subscribed ??= run(subscribedTables(ctx, found)))
      : found.rows(tableId, span, pinned);
  };
  const use = <T>(
    table: TableFence | undefined,
    read: (rows: SystemRows) => MaybePromise<T>,
    span?: Span,
  ): MaybePromise<T> => {
    const { tableId, version } = must(table, 'the system table does not exist');
    // Historical statistics contain column values that current privileges cannot protect, so only superusers see them.
    const isPast = then !== undefined || ctx.block?.asOf !== undefined;
    if (isPast && tableId === PG_STATISTIC && ctx.clientPrivileges !== undefined)
      return read(NO_ROWS);
    // The rows must have the layout that the plan expects, even if the session has changed its version since.
    catalog ??= find(version === 18 ? 18 : 15);
    const snapshot = then ?? ctx.block?.catalog;
    if ((tableId === PG_AUTHID || tableId === PG_LARGEOBJECT) && snapshot?.hasOlderRoles === true)
      catalog = thenMaybe(catalog, (found) =>
        thenMaybe(run(requireReadAllThen(ctx, snapshot)), () => found),
      );
    const rows = thenMaybe(catalog, (found) =>
      thenMaybe(rowsOf(found, tableId, span), (own) =>
        withLargeObjects(found, tableId, own, { reads, block: ctx.block }),
      ),
    );
    return thenMaybe(rows, read);
  };
  return {
    get: (key, table) => use(table, (rows) => rows.get(key)),
    getMany: (keys, table) => use(table, (rows) => rows.getMany(keys)),
    scan: (span, table, options) => {
      let cursor: KvCursor | undefined;
      return {
        next: () => use(table, (rows) => (cursor ??= rows.scan(span, options)).next(), span),
        close: () => cursor?.close(),
      };
    },
    prefetcher: () => undefined,
  };
}

/** ACCESS-2: `pg_read_all_data` does not expose the password hashes and large objects from before its GRANT. */
function* requireReadAllThen(ctx: CatalogContext, catalog: TxnCatalog): Steps<void> {
  const now = privilegesOfRole(ctx.roles, ctx.settings.config.user.oid);
  if (now.isSuperuser || !now.hasPrivilegesOf(READ_ALL_DATA)) return;
  const past = yield* catalog.pastRoles();
  if (!past.isAdmitted || !privilegesThen(past, now).hasPrivilegesOf(READ_ALL_DATA))
    throw deniedThen(past, permissionDenied('schema', 'pg_catalog'));
}

function* subscribedTables(
  ctx: CatalogContext & SessionWith<'shared.features'>,
  catalog: SystemCatalog,
): Steps<SortedRows> {
  const rows = yield* ctx.shared.features.subscribedTableRows(ctx, catalog.schema);
  return yield* catalog.withRows(PG_SUBSCRIPTION_REL, rows);
}
