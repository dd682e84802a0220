/**
 * Reads the catalog as a transaction sees it, by updating a state that was read earlier. Usually only the descriptors
 * that have changed are read. If those are not known, all are read and compared with the earlier ones.
 */
import type { Counters } from '../../../base/counters.ts';
import type { LongWork } from '../../../base/long-work.ts';
import type { Steps } from '../../../base/steps.ts';
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import type { CatalogCache } from '../../catalog/store/catalog-cache.ts';
import { seenFrom } from '../../catalog/store/catalog-cache.ts';
import type { CatalogView } from '../../catalog/store/catalog-changes.ts';
import { FIRST_KEYS, idOfDescriptorKey } from '../../catalog/store/catalog-keys.ts';
import type { DecodedDescriptor } from '../../catalog/store/decoded-descriptors.ts';
import { encodeDescriptor } from '../../catalog/store/descriptor-codec.ts';
import type { Descriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { INITIAL_ROLES, ROLES_ID } from '../../catalog/roles/roles-descriptor.ts';
import type { ServerVersion } from '../../catalog/system/server-version.ts';
import {
  TEMPORARY_IDS,
  TEMPORARY_SCHEMA_DISPLAY_NAME,
} from '../../catalog/temporary/temporary-ids.ts';
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import { KINDS } from '../../objects/all-kinds.ts';
import { LayeredMap } from '../../pg-catalog/layered-map.ts';
import type { CatalogLists } from '../../pg-catalog/schema-snapshot.ts';
import { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import { lazy } from '../../../base/lazy.ts';
import { isLargeObjectTable } from '../../catalog/tables/large-object-tables.ts';

export const initialSnapshot = lazy(() => SchemaSnapshot.initial(KINDS));
const initialSnapshotOf18 = lazy(() => SchemaSnapshot.initial(KINDS, 18));

/** Number of descriptors that are applied to a snapshot in one step, without yielding. */
const APPLIED_AT_ONCE = 500;

export interface CatalogState {
  readonly view: CatalogView;
  /** The stored descriptors by id, without automatic statistics. */
  readonly stored: LayeredMap<number, DecodedDescriptor>;
  /** The stored lists, without the temporary schema. */
  readonly lists: CatalogLists;
  readonly temporary: readonly Descriptor[];
  /** The tables of large objects, which `schema` does not show. */
  readonly hidden: readonly TableDescriptor[];
  readonly statisticsVersion: number;
  readonly schema: SchemaSnapshot;
}

export interface StatePorts {
  readonly serverVersion: ServerVersion;
  readonly work: LongWork;
  readonly cache: CatalogCache;
  readonly counters: Counters;
  /** Reports the encoded size of a descriptor that the new state no longer contains. */
  readonly onReplaced: (bytes: number) => void;
}

/** The stored rows of descriptors by id. The row of a missing descriptor is undefined. */
type Rows = Map<number, KvRow | undefined>;

/** Reads the state that `catalog` sees. `from` may be any state of the same database. */
export function* readState(
  ports: StatePorts,
  catalog: TxnCatalog,
  from: CatalogState | undefined,
): Steps<CatalogState> {
  const { cache } = ports;
  const { view } = catalog;
  const before = from?.stored ?? new LayeredMap<number, DecodedDescriptor>();
  const { rows, lists } = yield* catalog.withoutReadSet(readChanges(catalog, from));
  ports.counters.catalogDescriptorsRead += rows.size;
  const decoded = yield* decodeChanged(ports, before, rows);
  const stored = before.with(decoded);

  const { statisticsVersion } = cache;
  let schema =
    from?.schema ?? (ports.serverVersion === 18 ? initialSnapshotOf18() : initialSnapshot());
  const changes = new Map<number, Descriptor | undefined>();
  for (const id of statisticsVersion === from?.statisticsVersion ? [] : before.keys()) {
    const shown = schema.descriptor(id);
    const table = stored.get(id)?.descriptor;
    if (shown?.kind !== 'table' || table?.kind !== 'table') continue;
    if (cache.statisticsOf(table) !== shown.statistics) changes.set(id, asShown(cache, table));
  }
  const hidden = from?.hidden.filter(({ id }) => !decoded.has(id)) ?? [];
  for (const [id, each] of decoded) {
    const found = each?.descriptor;
    if (found?.kind === 'table' && isLargeObjectTable(found)) hidden.push(found);
    else changes.set(id, found && asShown(cache, found));
  }
  const temporary = catalog.temporary?.all() ?? [];
  for (const { id } of from?.temporary ?? []) changes.set(id, undefined);
  for (const each of temporary) {
    if (schema.descriptor(each.id) === each) changes.delete(each.id);
    else changes.set(each.id, each);
  }

  const shownLists = sameOrNew(schema.nonRelations.lists, withTemporarySchema(lists, catalog));
  const all = [...changes];
  for (let at = 0; at === 0 || at < all.length; at += APPLIED_AT_ONCE) {
    schema = schema.with(new Map(all.slice(at, at + APPLIED_AT_ONCE)), shownLists);
    yield* ports.work.yieldNow();
  }
  return { view, stored, lists, temporary, hidden, statisticsVersion, schema };
}

function* readChanges(
  catalog: TxnCatalog,
  from: CatalogState | undefined,
): Steps<{ readonly rows: Rows; readonly lists: CatalogLists }> {
  const ids = from && (yield* catalog.idsChangedSince(from.view));
  if (from !== undefined && ids !== undefined) {
    const found = yield* catalog.rowsOf(ids);
    return { rows: new Map(ids.map((id, i) => [id, found[i]])), lists: from.lists };
  }
  const rows: Rows = new Map(
    [ROLES_ID, ...(from?.stored.keys() ?? [])].map((id) => [id, undefined]),
  );
  for (const row of yield* catalog.rows()) rows.set(idOfDescriptorKey(row.key), row);
  const schemas = yield* catalog.entries.schemas();
  const extensions = yield* catalog.entries.extensions();
  return { rows, lists: { schemas, extensions, comments: yield* catalog.entries.comments() } };
}

/** Decodes the rows that differ from `before`. The others keep their descriptors, and all that is cached for them. */
function* decodeChanged(
  { cache, work, onReplaced }: StatePorts,
  before: CatalogState['stored'],
  rows: Rows,
): Steps<Map<number, DecodedDescriptor | undefined>> {
  const decoded = new Map<number, DecodedDescriptor | undefined>();
  for (const [id, found] of rows) {
    const row = found ?? (id === ROLES_ID ? initialRolesRow() : undefined);
    const known = before.get(id);
    if (row && known ? Buffer.compare(known.value, row.value) === 0 : row === known) continue;
    decoded.set(id, row && cache.decoded.of(row));
    if (known !== undefined) onReplaced(known.value.length);
    yield* work.yieldNow();
  }
  return decoded;
}

/** The roles descriptor is stored only once it has been changed. */
function initialRolesRow(): KvRow {
  return { key: FIRST_KEYS.descriptor(ROLES_ID), value: encodeDescriptor(INITIAL_ROLES) };
}

/** Returns a descriptor as the system tables show it: for this database, and with the newest statistics. */
function asShown(cache: CatalogCache, stored: Descriptor): Descriptor {
  if (stored.kind !== 'table') return seenFrom(cache.database, stored);
  const statistics = cache.statisticsOf(stored);
  return statistics === stored.statistics ? stored : { ...stored, statistics };
}

function withTemporarySchema(lists: CatalogLists, { temporary }: TxnCatalog): CatalogLists {
  if (temporary?.isInUse !== true) return lists;
  const own = { name: TEMPORARY_SCHEMA_DISPLAY_NAME, oid: TEMPORARY_IDS.first };
  return { ...lists, schemas: [...lists.schemas, own] };
}

/** Keeps the identity of unchanged lists, because a change of the schemas affects the rows of every object. */
function sameOrNew(before: CatalogLists, now: CatalogLists): CatalogLists {
  return before === now || JSON.stringify(before) === JSON.stringify(now) ? before : now;
}
