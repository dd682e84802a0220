/**
 * Reads the catalog as a transaction sees it, by updating a state that was read earlier. Usually only the descriptors
 * that have changed are read. If those are not known, all are read and compared with the earlier ones.
 *
 * A state shares no descriptors with the catalog cache. It would keep their codecs and compiled code alive.
 */
import { sha256 } from '../../functions/crypto/digests.ts';
import type { Counters } from '../../../base/counters.ts';
import type { LongWork } from '../../../base/long-work.ts';
import type { Steps } from '../../../base/steps.ts';
import type { CatalogCache } from '../../catalog/store/catalog-cache.ts';
import { seenFrom } from '../../catalog/store/catalog-cache.ts';
import type { CatalogView } from '../../catalog/store/catalog-changes.ts';
import { idOfDescriptorKey } from '../../catalog/store/catalog-keys.ts';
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
import { BulkDecoder, type SizedDescriptor } from '../../catalog/store/bulk-decoder.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import { threshold } from '../../../base/thresholds.ts';

export const initialSnapshot = lazy(() => SchemaSnapshot.initial(KINDS));
const initialSnapshotOf18 = lazy(() => SchemaSnapshot.initial(KINDS, 18));

/** Number of descriptors that are applied to a snapshot in one step, without yielding. */
const APPLIED_AT_ONCE = threshold('catalog-state.APPLIED_AT_ONCE', 500, 1);
/** Estimated size of a snapshot's lookup structures for one object or index. */
const INDEXED_BYTES = 400;

interface StoredDescriptor extends SizedDescriptor {
  /** A hash of the stored form, which is several times larger than the descriptor. */
  readonly digest: string;
}

export interface CatalogState {
  readonly bytes: number;
  /** The number of columns in all stored relations. */
  readonly columnCount: number;
  readonly view: CatalogView;
  /** The stored descriptors by id, without automatic statistics. */
  readonly stored: LayeredMap<number, StoredDescriptor>;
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
  /** Reports the size of a descriptor that the new state no longer contains. */
  readonly onReplaced: (bytes: number) => void;
}

/** The descriptors that differ from an earlier state, by id. A dropped one is undefined. */
type Changed = Map<number, StoredDescriptor | undefined>;

/** Reads the state that `catalog` sees. `from` may be any state of the same database. */
export function* readState(
  ports: StatePorts,
  catalog: TxnCatalog,
  from: CatalogState | undefined,
): Steps<CatalogState> {
  const { cache } = ports;
  const { view } = catalog;
  const before = from?.stored ?? new LayeredMap<number, StoredDescriptor>();
  const { decoded, lists } = yield* catalog.withoutReadSet(readChanges(ports, catalog, from));
  const stored = before.with(decoded);
  let { bytes = 0, columnCount = 0 } = from ?? {};
  for (const [id, now] of decoded) {
    const known = before.get(id);
    bytes += bytesOf(now) - bytesOf(known);
    columnCount += columnCountOf(now) - columnCountOf(known);
    if (known !== undefined) ports.onReplaced(bytesOf(known));
  }

  const statisticsVersion = cache.statistics.version;
  let schema =
    from?.schema ?? (ports.serverVersion === 18 ? initialSnapshotOf18() : initialSnapshot());
  const changes = new Map<number, Descriptor | undefined>();
  for (const id of statisticsVersion === from?.statisticsVersion ? [] : before.keys()) {
    const shown = schema.descriptor(id);
    const table = stored.get(id)?.descriptor;
    if (shown?.kind !== 'table' || table?.kind !== 'table') continue;
    if (cache.statistics.of(table) !== shown.statistics) changes.set(id, asShown(cache, table));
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
  for (let at = 0; at === 0 || at < all.length; at += APPLIED_AT_ONCE.value) {
    const some = all.slice(at, at + APPLIED_AT_ONCE.value);
    requireHeap(some.length * INDEXED_BYTES);
    schema = schema.with(new Map(some), shownLists);
    yield* ports.work.yieldNow();
  }
  return { bytes, columnCount, view, stored, lists, temporary, hidden, statisticsVersion, schema };
}

/** Decodes the descriptors that differ from `from`. The others keep their identity, and all that is cached for them. */
function* readChanges(
  { counters, work }: StatePorts,
  catalog: TxnCatalog,
  from: CatalogState | undefined,
): Steps<{ readonly decoded: Changed; readonly lists: CatalogLists }> {
  const decoded: Changed = new Map();
  const bulk = new BulkDecoder();
  const compare = (id: number, found: Uint8Array | undefined): Steps<void> => {
    counters.catalogDescriptorsRead++;
    // The roles descriptor is stored only once it has been changed.
    const value = found ?? (id === ROLES_ID ? encodeDescriptor(INITIAL_ROLES) : undefined);
    const known = from?.stored.get(id);
    if (value !== undefined) {
      const digest = sha256(value).toString('latin1');
      if (digest !== known?.digest) decoded.set(id, { digest, ...bulk.decode(value) });
    } else if (known !== undefined) decoded.set(id, undefined);
    return work.yieldNow();
  };
  const ids = from && (yield* catalog.idsChangedSince(from.view));
  if (from !== undefined && ids !== undefined) {
    const found = yield* catalog.scans.rowsOf(ids);
    for (const [i, id] of ids.entries()) yield* compare(id, found[i]?.value);
    return { decoded, lists: from.lists };
  }
  const missing = new Set([ROLES_ID, ...(from?.stored.keys() ?? [])]);
  yield* catalog.scans.visitRows(({ key, value }) => {
    const id = idOfDescriptorKey(key);
    missing.delete(id);
    return compare(id, value);
  });
  for (const id of missing) yield* compare(id, undefined);
  const schemas = yield* catalog.entries.schemas();
  const extensions = yield* catalog.entries.extensions();
  return { decoded, lists: { schemas, extensions, comments: yield* catalog.entries.comments() } };
}

function bytesOf(stored: StoredDescriptor | undefined): number {
  if (stored === undefined) return 0;
  const { descriptor, bytes } = stored;
  return bytes + INDEXED_BYTES * (descriptor.kind === 'table' ? 2 + descriptor.indexes.length : 1);
}

function columnCountOf(stored: StoredDescriptor | undefined): number {
  const descriptor = stored?.descriptor;
  return descriptor?.kind === 'table' || descriptor?.kind === 'view'
    ? descriptor.columns.length
    : 0;
}

/** Returns a descriptor as the system tables show it: for this database, and with the newest statistics. */
function asShown(cache: CatalogCache, stored: Descriptor): Descriptor {
  if (stored.kind !== 'table') return seenFrom(cache.database, stored);
  const statistics = cache.statistics.of(stored);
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
