/**
 * Reads at a leader.
 *
 * Latest (TXN-3, `ts` 0): under the lease, when no write prepared, in flight or gathering overlaps what is
 * read, the newest applied state is the answer. The step in which all that was checked is the read; rows that have to
 * come from disk are then read at the HLC of that step, above which every later write lies.
 *
 * Snapshot (TXN-2, TXN-4): forwards the HLC, stays below the ceiling (which stands in for the lease), and waits for
 * writes prepared or in flight at or below its timestamp. Its answer says whether the whole range is closed there.
 *
 * The first read of a transaction that has no snapshot yet gets it here (TXN-1): this clock, forwarded to the gateway's,
 * if the two are a majority.
 */
import type { Cancellation } from '../../src/base/cancellation.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../src/base/maybe-promise.ts';
import { isBroken } from '../../src/base/mutant.ts';
import { reached } from '../../src/base/probe.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { isPresence, spanCovers } from '../../src/base/span.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { TS_MAX } from '../../src/base/timestamp.ts';
import type { TableFence } from '../../src/kv/kv-client.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type {
  GetRequest,
  LogPosition,
  RangeReply,
  RevalidateRequest,
  ScanRequest,
} from '../protocol/requests.ts';
import { isRead } from '../protocol/requests.ts';
import { moved } from './replies.ts';
import type { LeaderState } from './leader-state.ts';
import type { Holder } from './pending-writes.ts';
import type { Replica } from '../replica/replica.ts';
import type { ReadAt } from '../replica/state-read.ts';
import { ifStillReadable, keysAt, rowsAt } from '../replica/state-read.ts';

/** NB: once it has its snapshot it is a snapshot read like any other, and keeps it however long it waits. */
export function openAndRead(
  replica: Replica,
  { openedBy, ...request }: GetRequest | ScanRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  const { clock, hlc } = replica.host;
  hlc.forward(request.ts);
  const isGather = openedBy !== undefined && clock.isMajorityWith(openedBy);
  const openedAt = isGather ? clock.reading() : undefined;
  const ts = openedAt ?? request.ts;
  return thenMaybe(replica.handle({ ...request, ts }, cancellation), (reply) => {
    return isRead(reply) ? { ...reply, openedAt } : reply;
  });
}

export function readKeys(
  replica: Replica,
  leader: LeaderState,
  request: GetRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  const { keys, fences } = request;
  for (const key of keys) if (!replica.owns(key)) return moved(replica);
  const again = (): MaybePromise<RangeReply> => replica.handle(request, cancellation);
  const blocked = admitRead(replica, leader, request.ts, fences, {
    pending: (upTo) => firstWriter(leader, keys, upTo),
    isGuarded: () => keys.some((key) => leader.guard.blocksKey(key)),
  });
  if (blocked !== undefined) return isPromise(blocked) ? blocked.then(again) : blocked;
  return keysAt(replica, request, readAt(replica, leader, request.ts));
}

export function readSpan(
  replica: Replica,
  leader: LeaderState,
  request: ScanRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  const { span, fences } = request;
  if (!spanCovers(replica.state.descriptor, span)) return moved(replica);
  const again = (): MaybePromise<RangeReply> => replica.handle(request, cancellation);
  const blocked = admitRead(replica, leader, request.ts, fences, {
    pending: (upTo) => leader.pending.writerOfSpan(span, upTo),
    isGuarded: () => leader.guard.blocksSpan(span),
  });
  if (blocked !== undefined) return isPromise(blocked) ? blocked.then(again) : blocked;
  return rowsAt(replica, request, readAt(replica, leader, request.ts));
}

/** Where the request is read, in the step that admits it. */
function readAt(replica: Replica, leader: LeaderState, ts: Timestamp): ReadAt {
  if (ts === 0) return { ts: replica.host.hlc.read(), closedBehind: undefined };
  return { ts, closedBehind: closedBehind(replica, leader, ts) };
}

/**
 * TXN-16: admitted at `ts`, so that the clock is beyond it and the ceiling covers it, and nobody holds anything at or
 * below it: all that it could ever see in the whole range has been applied here.
 */
export function closedBehind(
  replica: Replica,
  leader: LeaderState,
  ts: Timestamp,
): LogPosition | undefined {
  if (leader.pending.hasAtOrBelow(ts)) return undefined;
  const { appliedIndex: index, appliedTerm: term } = replica.state;
  return { index, term };
}

/** Has anything in the spans changed in (`fromTs`, `toTs`]? A snapshot read at `toTs` in all other respects. */
export function revalidate(
  replica: Replica,
  leader: LeaderState,
  request: RevalidateRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  const { fromTs, toTs } = request;
  for (const span of request.spans) {
    if (!spanCovers(replica.state.descriptor, span)) return moved(replica);
  }
  // Rows of a table whose schema has changed may lie elsewhere now.
  const fences = replica.fences.tablesOf(request.spans);
  const spans = [...request.spans, ...replica.fences.spansOf(fences)];
  const again = (): MaybePromise<RangeReply> => replica.handle(request, cancellation);
  const blocked = admitRead(replica, leader, toTs, [], {
    pending: (upTo) => firstSpanWriter(leader, spans, upTo),
    isGuarded: () => false,
  });
  if (blocked !== undefined) return isPromise(blocked) ? blocked.then(again) : blocked;
  if (fromTs < replica.state.threshold) return { kind: 'tooOld' };
  const same = areUnchanged(replica, { reads: request.spans, fences }, fromTs);
  const reply = thenMaybe(same, (isSame) => {
    const holds = isSame && arePresent(replica.host.mvcc, request.spans, toTs);
    return thenMaybe(holds, (isUnchanged): RangeReply => ({ kind: 'revalidated', isUnchanged }));
  });
  return ifStillReadable(replica, fromTs, reply);
}

/** The rows whose presence was read are there at `ts` too; that they are there now has been seen. */
function arePresent(mvcc: Mvcc, spans: readonly Span[], ts: Timestamp): MaybePromise<boolean> {
  const changed = spans.filter((span) => {
    return isPresence(span) && (mvcc.newest(span.start)?.ts ?? TS_MAX) > ts;
  });
  if (changed.length === 0) return true;
  const values = changed.map(async ({ start }) => mvcc.get(start, ts));
  return Promise.all(values).then((rows) => rows.every((row) => row !== undefined));
}

/** Rows, and the tables whose schemas they were read by. */
interface ReadSet {
  readonly reads: readonly Span[];
  readonly fences: readonly number[];
}

/** Neither the rows read at `fromTs` have changed, nor the tables' schemas so that others would be read now. */
export function areUnchanged(
  replica: Replica,
  { reads, fences }: ReadSet,
  fromTs: Timestamp,
): MaybePromise<boolean> {
  if (!replica.fences.keepReads(fences, fromTs)) return false;
  return thenMaybe(isUnchanged(replica, replica.fences.rowsIn(reads), fromTs), (same) => {
    return same && replica.fences.keepReads(fences, fromTs);
  });
}

/** No version of the spans lies above `fromTs`. One above the caller's new snapshot counts as a change too: it is rare. */
function isUnchanged(
  replica: Replica,
  spans: readonly Span[],
  fromTs: Timestamp,
): MaybePromise<boolean> {
  const { mvcc } = replica.host;
  for (let i = 0; i < spans.length; i++) {
    const span = spans[i];
    if (span === undefined) break;
    if (isPresence(span)) {
      if (!isThere(mvcc, span)) return false;
      continue;
    }
    const newer = mvcc.hasNewer(span, fromTs);
    if (isPromise(newer)) return isUnchangedSlow(replica, spans.slice(i), fromTs, newer);
    if (newer) return false;
  }
  return true;
}

/** `first`: whether the first of the spans has something newer. */
async function isUnchangedSlow(
  replica: Replica,
  spans: readonly Span[],
  fromTs: Timestamp,
  first: Promise<boolean>,
): Promise<boolean> {
  const { mvcc } = replica.host;
  const freezes = mvcc.freezeCount();
  if (await first) return false;
  for (const span of spans.slice(1)) {
    if (!isPresence(span) && (await mvcc.hasNewer(span, fromTs))) return false;
  }
  return hasAllSince(mvcc, freezes) && spans.every((span) => isStill(mvcc, span, fromTs));
}

/** Whether memory has all that was applied since it had been frozen so often: that leaves with the second freeze. */
export function hasAllSince(mvcc: Mvcc, freezes: number): boolean {
  return mvcc.freezeCount() <= freezes + 1;
}

/** The disk has said that the reads hold, and they do if nothing has come since. */
export function areStillUnchanged(
  { host: { mvcc }, fences: cache }: Replica,
  { reads, fences }: ReadSet,
  fromTs: Timestamp,
): boolean {
  const isSame = cache.rowsIn(reads).every((span) => isStill(mvcc, span, fromTs));
  return isSame && cache.keepReads(fences, fromTs);
}

/** After the disk was asked about it: what was applied meanwhile is in memory. */
function isStill(mvcc: Mvcc, span: Span, fromTs: Timestamp): boolean {
  return isPresence(span) ? isThere(mvcc, span) : !mvcc.newerInMemory(span, fromTs);
}

/** TXN-18: of a presence counts only whether the newest version is a row. */
function isThere(mvcc: Mvcc, { start }: Span): boolean {
  return isBroken('TXN-18') || mvcc.newest(start)?.value !== undefined;
}

interface ReadTarget {
  readonly pending: (upTo: Timestamp) => Holder | undefined;
  readonly isGuarded: () => boolean;
}

/**
 * The checks that a read shares with no disk access between them and the read: undefined admits it in this step; a
 * promise asks to start again when it resolves; a reply refuses.
 */
function admitRead(
  replica: Replica,
  leader: LeaderState,
  ts: Timestamp,
  fences: readonly TableFence[],
  target: ReadTarget,
): Promise<void> | RangeReply | undefined {
  if (ts === 0) return admitLatest(replica, leader, fences, target);
  replica.host.hlc.forward(ts);
  if (ts < replica.state.threshold) return { kind: 'tooOld' };
  if (!replica.admitSnapshot(leader, ts)) {
    return raiseCeiling(replica, leader, ts);
  }
  const holder = target.pending(ts) ?? fenceWriter(replica, leader, fences, ts);
  if (isBroken('TXN-4')) return undefined;
  return holder === undefined ? undefined : replica.waitForHolder(holder);
}

/** Extends the ceiling over `ts`: a promise to start again, or a reply when it cannot be done now. */
export function raiseCeiling(
  replica: Replica,
  leader: LeaderState,
  ts: Timestamp,
): Promise<void> | RangeReply {
  reached('read: the ceiling was in the way');
  if (replica.extendCeilingTo(leader, ts)) return leader.whenChanged();
  return { kind: 'unavailable', reason: 'the log takes no entries now' };
}

function admitLatest(
  replica: Replica,
  leader: LeaderState,
  fences: readonly TableFence[],
  target: ReadTarget,
): Promise<void> | RangeReply | undefined {
  if (!replica.hasLease(leader)) {
    reached('lease: a latest read was refused');
    return { kind: 'unavailable', reason: 'no lease' };
  }
  if (target.isGuarded()) return leader.guard.whenLeft();
  const holder = target.pending(TS_MAX) ?? fenceWriter(replica, leader, fences, TS_MAX);
  if (holder !== undefined && !isBroken('TXN-3')) return replica.waitForHolder(holder);
  leader.guard.noteRead();
  return undefined;
}

function fenceWriter(
  replica: Replica,
  leader: LeaderState,
  fences: readonly TableFence[],
  upTo: Timestamp,
): Holder | undefined {
  if (leader.pending.size === 0) return undefined;
  for (const { tableId } of fences) {
    const holder = leader.pending.writerOfKey(replica.fences.keyOf(tableId), upTo);
    if (holder !== undefined) return holder;
  }
  return undefined;
}

function firstWriter(
  leader: LeaderState,
  keys: readonly Key[],
  upTo: Timestamp,
): Holder | undefined {
  for (const key of keys) {
    const holder = leader.pending.writerOfKey(key, upTo);
    if (holder !== undefined) return holder;
  }
  return undefined;
}

function firstSpanWriter(
  leader: LeaderState,
  spans: readonly Span[],
  upTo: Timestamp,
): Holder | undefined {
  for (const span of spans) {
    const holder = leader.pending.breakerOf(span, upTo);
    if (holder !== undefined) return holder;
  }
  return undefined;
}
