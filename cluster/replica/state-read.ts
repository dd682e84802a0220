/**
 * Reads a replica's applied state at a timestamp. The caller must have ensured that the state is final at that
 * timestamp. Used by the leader (`eval-read.ts`) and by follower reads (`closed-read.ts`).
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../base/maybe-promise.ts';
import type { Key, Span } from '../../base/span.ts';
import { KEY_MIN, intersectSpans, keyAfter, prefixSpan, spanContains } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TABLES_SPAN, indexPrefixOf } from '../../base/kv/keyspace.ts';
import { moved } from '../leader/replies.ts';
import type { GetRequest, ScanRequest, Unrouted } from '../protocol/requests.ts';
import type { LogPosition, PackedReply, RangeReply } from '../protocol/replies.ts';
import { encodeVersioned } from '../protocol/versioned-values.ts';
import { run, wait, type Steps } from '../../base/steps.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { Replica } from './replica.ts';
import { threshold } from '../../base/thresholds.ts';

/** With at least this many keys, a single scan first checks whether all of them are absent. */
const MANY_KEYS = threshold('state-read.MANY_KEYS', 32, 2);
/** A batch of this size does not wait behind long reads. */
const BACKLOG_ROWS = 24;

export interface ReadAt {
  readonly ts: Timestamp;
  /** The log position to return in the reply for follower reads (TXN-16). */
  readonly closedBehind: LogPosition | undefined;
}

export function keysAt(
  replica: Replica,
  { keys, fences, isVersioned }: Unrouted<GetRequest>,
  at: ReadAt,
): MaybePromise<RangeReply> {
  const mismatch = replica.fences.mismatch(fences, at.ts);
  if (mismatch === undefined && isVersioned !== true)
    return ifStillReadable(replica, at.ts, valuesOf(replica, keys, at));
  const reply = thenMaybe(mismatch, (other): MaybePromise<RangeReply> => {
    if (other !== undefined) return { kind: 'schemaMismatch', ...other };
    if (isVersioned === true) return run(versionsOf(replica.host.mvcc, keys, at));
    return valuesOf(replica, keys, at);
  });
  return ifStillReadable(replica, at.ts, reply);
}

export function rowsAt(
  replica: Replica,
  request: Unrouted<ScanRequest>,
  at: ReadAt,
): MaybePromise<RangeReply> {
  const mismatch = replica.fences.mismatch(request.fences, at.ts);
  if (mismatch === undefined) return ifStillReadable(replica, at.ts, rowsOf(replica, request, at));
  const reply = thenMaybe(mismatch, (other): MaybePromise<RangeReply> =>
    other === undefined ? rowsOf(replica, request, at) : { kind: 'schemaMismatch', ...other },
  );
  return ifStillReadable(replica, at.ts, reply);
}

function rowsOf(
  { host: { mvcc }, state }: Replica,
  request: Unrouted<ScanRequest>,
  { ts, closedBehind }: ReadAt,
): MaybePromise<RangeReply> {
  const { limitBytes, reverse } = request;
  let { limitRows } = request;
  // A read that timed out in the queue would be sent again, and lengthen it. A short scan still gets all its rows.
  if (mvcc.hasReadBacklog) {
    if (request.isPacked === true)
      return {
        kind: 'unavailable',
        reason: 'too many scans are waiting for the disk',
        isBusy: true,
      };
    limitRows = Math.min(limitRows, BACKLOG_ROWS);
  }
  const span = withoutFence(request.span, state.descriptor.start);
  if (request.isPacked === true) {
    return thenMaybe(
      mvcc.scanPacked(span, ts, limitBytes, request.decodedOf),
      ({ parts, resume }): PackedReply => ({ kind: 'packed', parts, resume, closedBehind }),
    );
  }
  const batch = mvcc.scan(span, ts, { limitRows, limitBytes, reverse });
  if (!isPromise(batch))
    return { kind: 'rows', rows: batch.rows, resume: batch.resume, closedBehind };
  return batch.then(({ rows, resume }) => ({ kind: 'rows', rows, resume, closedBehind }));
}

/**
 * Rejects the result of an asynchronous read if the replica changed while the disk was being read:
 *
 * - The GC threshold rose above the read timestamp, so versions may be missing.
 * - A snapshot started to replace the replica's data.
 * - RANGE-2: the range was split. That puts a schema fence among the rows, and the other half may have left this node.
 */
export function ifStillReadable(
  replica: Replica,
  ts: Timestamp,
  reply: MaybePromise<RangeReply>,
): MaybePromise<RangeReply> {
  return reply instanceof Promise ? checkedAfterRead(replica, ts, reply) : reply;
}

function checkedAfterRead(
  replica: Replica,
  ts: Timestamp,
  reply: Promise<RangeReply>,
): Promise<RangeReply> {
  const { installs } = replica;
  const { generation } = replica.state.descriptor;
  return reply.then((found) => {
    if (replica.installs !== installs)
      return { kind: 'unavailable', reason: 'a Raft snapshot replaced its data during the read' };
    if (replica.state.descriptor.generation !== generation) return moved(replica);
    return ts < replica.state.threshold ? { kind: 'tooOld' } : found;
  });
}

/**
 * Excludes the range's start key from a scan. If the range starts inside a table, that key holds the schema fence, not
 * a row (see `fenceKey`).
 */
function withoutFence(span: Span, rangeStart: Key): Span {
  const isWithin = span.start <= rangeStart && rangeStart < span.end;
  if (!isWithin || !spanContains(TABLES_SPAN, rangeStart)) return span;
  return { start: keyAfter(rangeStart), end: span.end };
}

/** Returns the range's part of the index that contains `key`, or undefined if the key cannot be a row or an entry. */
export function rowsAround(key: Key, range: Span): Span | undefined {
  const index = indexPrefixOf(key);
  const part = index ? intersectSpans(prefixSpan(index), range) : undefined;
  const rows = part && withoutFence(part, range.start);
  return rows !== undefined && spanContains(rows, key) ? rows : undefined;
}

function* versionsOf(
  mvcc: Mvcc,
  keys: readonly Key[],
  { ts, closedBehind }: ReadAt,
): Steps<RangeReply> {
  const values: (Uint8Array | undefined)[] = [];
  for (const key of keys) {
    const version = yield* wait(mvcc.versionAt(key, ts));
    values.push(version?.value && encodeVersioned(version.value, version.ts));
  }
  return { kind: 'values', values, closedBehind };
}

function valuesOf(replica: Replica, keys: readonly Key[], at: ReadAt): MaybePromise<RangeReply> {
  if (keys.length < MANY_KEYS.value) return readEachKey(replica, keys, at);
  return thenMaybe(
    areAbsent(replica.host.mvcc, keys, at.ts),
    (areNew): MaybePromise<RangeReply> => {
      if (!areNew) return readEachKey(replica, keys, at);
      return { kind: 'values', values: keys.map(() => undefined), closedBehind: at.closedBehind };
    },
  );
}

/**
 * Returns true if no row exists between the lowest and the highest of `keys`. This is common for inserts, whose keys
 * often follow all existing rows.
 */
function areAbsent(mvcc: Mvcc, keys: readonly Key[], ts: Timestamp): MaybePromise<boolean> {
  const [first = KEY_MIN] = keys;
  return thenMaybe(mvcc.get(first, ts), (value): MaybePromise<boolean> => {
    // Skip the scan if the first key exists, so that reads of existing rows do not pay for this optimization.
    if (value !== undefined) return false;
    let low = first;
    let high = first;
    for (const key of keys) {
      if (key < low) low = key;
      else if (key > high) high = key;
    }
    const found = mvcc.scan({ start: low, end: keyAfter(high) }, ts, { limitRows: 1 });
    return thenMaybe(found, ({ rows, resume }) => rows.length === 0 && resume === undefined);
  });
}

function readEachKey(
  replica: Replica,
  keys: readonly Key[],
  { ts, closedBehind }: ReadAt,
): MaybePromise<RangeReply> {
  const { mvcc } = replica.host;
  const found = keys.length === 1 ? mvcc.get(keys[0] as Key, ts) : mvcc.getMany(keys, ts);
  if (found instanceof Promise) return found.then(valuesReply.bind(undefined, closedBehind));
  return valuesReply(closedBehind, found);
}

function valuesReply(
  closedBehind: ReadAt['closedBehind'],
  found: Uint8Array | undefined | (Uint8Array | undefined)[],
): RangeReply {
  return { kind: 'values', values: Array.isArray(found) ? found : [found], closedBehind };
}
