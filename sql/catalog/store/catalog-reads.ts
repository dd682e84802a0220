/** Reads of the catalog that need no `TxnCatalog`, and the key that finds a descriptor's database from its id. */
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { KvRow, KvTxn } from '../../../base/kv/kv-txn.ts';
import type { Span } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { FIRST_DATABASE } from '../../functions/system/databases.ts';
import { isFixedOid } from '../../types/enumeration.ts';
import type { Descriptor } from '../descriptors.ts';
import { storageIdOf } from '../descriptors.ts';
import { ROLES_ID } from '../roles/roles-descriptor.ts';
import { type CatalogCache, seenFrom } from './catalog-cache.ts';
import { DatabaseKeys, FIRST_KEYS, owningDatabaseKey, movedTableKey } from './catalog-keys.ts';
import { decodeDescriptor } from './descriptor-codec.ts';
import { decodeComment } from './catalog-entries.ts';
import type { CatalogComment } from './catalog-entries.ts';
import { isGroupId } from '../../../base/kv/keyspace.ts';

export interface PlacedDescriptor {
  /** The OID of the database that contains the descriptor. */
  readonly database: number;
  readonly descriptor: Descriptor;
}

export const READ_BYTES = 1 << 20;

/** Reads the newest descriptor with this id from the database of `cache`, bypassing the cache's contents. */
export function* newestIn(
  kv: KvClient,
  cache: CatalogCache,
  id: number,
  signal: AbortSignal,
): Steps<Descriptor | undefined> {
  const reader = kv.begin({ txnMaxBytes: READ_BYTES, signal });
  try {
    return yield* readDescriptor(reader, cache, id);
  } finally {
    reader.rollback();
  }
}

/** Reads the newest descriptor with this id from whichever database contains it. */
export function* newestById(
  kv: KvClient,
  id: number,
  signal: AbortSignal,
): Steps<Descriptor | undefined> {
  return (yield* newestAnywhere(kv, id, signal))?.descriptor;
}

export function* newestAnywhere(
  kv: KvClient,
  id: number,
  signal: AbortSignal,
): Steps<PlacedDescriptor | undefined> {
  const reader = kv.begin({ txnMaxBytes: READ_BYTES, signal });
  try {
    return yield* readAnywhere(reader, id);
  } finally {
    reader.rollback();
  }
}

/** `id` is an OID, or a current or earlier storage id. */
export function* readAnywhere(txn: KvTxn, id: number): Steps<PlacedDescriptor | undefined> {
  const found = yield* readByOid(txn, id);
  if (found !== undefined || !isGroupId(id)) return found;
  const [oid] = yield* earlierIdsOf(txn, id);
  return oid === undefined ? undefined : yield* readByOid(txn, oid);
}

/** Returns the storage ids that a table had before this one, starting with its OID. */
function* earlierIdsOf(txn: KvTxn, storageId: number): Steps<number[]> {
  const value = yield* wait(txn.get(movedTableKey(storageId), undefined));
  return value === undefined ? [] : Buffer.from(value).toString('latin1').split(',').map(Number);
}

/** Returns the storage ids that moves have given to a table. */
function* movedIdsOf(txn: KvTxn, descriptor: Descriptor): Steps<number[]> {
  const storageId = storageIdOf(descriptor);
  if (storageId === descriptor.id) return [];
  return [...(yield* earlierIdsOf(txn, storageId)).slice(1), storageId];
}

/**
 * Lets `readAnywhere` find a table by a new storage id. The earlier ids stay valid until the table is dropped, because
 * the journal of a subscription's initial copy may contain them.
 */
export function* addStorageId(txn: KvTxn, before: Descriptor, storageId: number): Steps<void> {
  const earlier = [before.id, ...(yield* movedIdsOf(txn, before))];
  yield* wait(txn.put(movedTableKey(storageId), Buffer.from(earlier.join(), 'latin1'), undefined));
}

export function* removeStorageIds(txn: KvTxn, descriptor: Descriptor): Steps<void> {
  for (const id of yield* movedIdsOf(txn, descriptor))
    yield* wait(txn.delete(movedTableKey(id), undefined));
}

function* readByOid(txn: KvTxn, id: number): Steps<PlacedDescriptor | undefined> {
  const ofFirst = yield* wait(txn.get(FIRST_KEYS.descriptor(id), undefined));
  if (ofFirst !== undefined) {
    return { database: FIRST_DATABASE, descriptor: decodeDescriptor(ofFirst) };
  }
  const home = id === ROLES_ID ? undefined : yield* wait(txn.get(owningDatabaseKey(id), undefined));
  if (home === undefined) return undefined;
  const database = Number(Buffer.from(home).toString('latin1'));
  const value = yield* wait(txn.get(new DatabaseKeys(database).descriptor(id), undefined));
  return value && { database, descriptor: decodeDescriptor(value) };
}

/** Records which database contains a descriptor, so that it can be found by its id alone. */
export function* writeOwningDatabase(txn: KvTxn, id: number, database: number): Steps<void> {
  if (database === FIRST_DATABASE || isFixedOid(id)) return;
  yield* wait(txn.put(owningDatabaseKey(id), Buffer.from(String(database), 'latin1'), undefined));
}

export function* rowsIn(txn: KvTxn, span: Span): Steps<KvRow[]> {
  const found: KvRow[] = [];
  const cursor = txn.scan(span, undefined);
  for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
    for (const row of rows) found.push(row);
  }
  return found;
}

/** Unlike `rowsIn`, keeps only one batch in memory. */
export function* visitRowsIn(
  txn: KvTxn,
  span: Span,
  visit: (row: KvRow) => Steps<void>,
): Steps<void> {
  const cursor = txn.scan(span, undefined);
  try {
    for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
      for (const row of rows) yield* visit(row);
    }
  } finally {
    cursor.close();
  }
}

export function* commentsIn(txn: KvTxn, keys: DatabaseKeys): Steps<CatalogComment[]> {
  return (yield* rowsIn(txn, keys.span('comments'))).map(decodeComment);
}

export function* readDescriptor(
  txn: KvTxn,
  { database, keys, decoded }: CatalogCache,
  id: number,
): Steps<Descriptor | undefined> {
  const key = (id === ROLES_ID ? FIRST_KEYS : keys).descriptor(id);
  const value = yield* wait(txn.get(key, undefined));
  return value && seenFrom(database, decoded.of({ key, value }));
}
