/**
 * Reads everything that a full backup contains: the catalog span and the table span at one timestamp. It finds the
 * indexes by their keys and not through the catalog, because a running RESTORE loads rows before their descriptors
 * exist. It leaves out schema fences and dropped indexes.
 */
import { GARBAGE_SPAN } from '../../../sql/catalog/store/catalog-keys.ts';
import { must } from '../../../base/assert.ts';
import { CATALOG_SPAN, TABLES_SPAN, indexPrefixOf, isFenceKey } from '../../../base/kv/keyspace.ts';
import type { KvCursor, SessionTxn } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { PackedPart } from '../../../base/packed-rows.ts';
import { allOf, packRows } from '../../../base/packed-rows.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MIN, keyAfter, prefixEnd, spanContains } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { BackupHost } from './backup-host.ts';
import { sleep } from './backup-host.ts';

export const BACKED_UP_SPANS: readonly Span[] = [CATALOG_SPAN, TABLES_SPAN];

/** The scan resumes this many times in a row at a range that is unavailable. */
const TRIES_MAX = 10;
const RETRY_MS = 500;

/** Returns the prefix of the index whose drop record has this key, if it is such a key. */
export function droppedIndexOf(key: Key): Key | undefined {
  if (!spanContains(GARBAGE_SPAN, key)) return undefined;
  return (TABLES_SPAN.start + key.slice(GARBAGE_SPAN.start.length)) as Key;
}

function dropRecordKey(index: Key): Key {
  return (GARBAGE_SPAN.start + index.slice(TABLES_SPAN.start.length)) as Key;
}

/** The caller must protect `ts` from garbage collection. */
export async function* scanAll(
  { kv, env }: BackupHost,
  ts: Timestamp,
  signal: AbortSignal,
): AsyncGenerator<PackedPart> {
  let start = CATALOG_SPAN.start;
  for (let tries = 1; ; tries++) {
    const txn = kv.begin({ txnMaxBytes: 1, signal, asOf: ts });
    try {
      for await (const part of scanFrom(txn, start)) {
        if (part.from === part.to) continue;
        start = keyAfter(part.rows.key(part.to - 1));
        tries = 1;
        txn.forgetReads({ readCount: 0 });
        yield part;
      }
      return;
    } catch (error) {
      const isPassing = error instanceof KvError && error.code === 'unavailable';
      if (!isPassing || tries >= TRIES_MAX) throw error;
    } finally {
      txn.rollback();
    }
    await sleep(env, RETRY_MS, signal);
  }
}

async function* scanFrom(txn: SessionTxn, from: Key): AsyncGenerator<PackedPart> {
  if (from < CATALOG_SPAN.end)
    yield* partsOf(txn.scan({ start: from, end: CATALOG_SPAN.end }, undefined), false);
  for (let start = from > TABLES_SPAN.start ? from : TABLES_SPAN.start; ;) {
    const cursor = txn.scan({ start, end: TABLES_SPAN.end }, undefined, { limit: 1 });
    const key = (await cursor.next())?.[0]?.key;
    cursor.close();
    if (key === undefined) return;
    if (isFenceKey(key, KEY_MIN)) {
      start = keyAfter(key);
      continue;
    }
    // A packed scan stays within one index, because its pages must not contain fences.
    const index = must(indexPrefixOf(key));
    start = prefixEnd(index);
    if ((await txn.get(dropRecordKey(index), undefined)) !== undefined) continue;
    yield* partsOf(txn.scan({ start: key, end: start }, undefined), true);
  }
}

async function* partsOf(cursor: KvCursor, isPacked: boolean): AsyncGenerator<PackedPart> {
  const next = async (): Promise<readonly PackedPart[] | undefined> => {
    if (isPacked && cursor.nextPacked !== undefined) return cursor.nextPacked();
    const rows = await cursor.next();
    return rows && [allOf(packRows(rows))];
  };
  try {
    for (let parts = await next(); parts !== undefined; parts = await next()) yield* parts;
  } finally {
    cursor.close();
  }
}
