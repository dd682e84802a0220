/**
 * Evaluates reads at the leader of a range.
 *
 * A latest read (TXN-3, `ts` is 0) returns the newest applied state. It waits for a confirmation (READ-1), and for
 * overlapping writes that are prepared, in flight or gathering. The read takes effect in the step in which these checks
 * pass. Rows that must come from disk are read at that step's HLC value, and every later write gets a higher timestamp.
 *
 * A snapshot read (TXN-2, TXN-4) forwards the HLC to its timestamp, and waits for writes that are prepared or in flight
 * at or below it. It needs no confirmation, but the read ceiling or an opening round must cover its timestamp. The reply says
 * whether the whole range is closed at that timestamp, which allows follower reads.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import { isExistenceCheck, spanCovers, spanHasAll } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import type { Mvcc } from '../../../storage/mvcc/mvcc.ts';
import type { GetRequest, RevalidateRequest, ScanRequest } from '../../protocol/requests.ts';
import type { LogPosition, RangeReply } from '../../protocol/replies.ts';
import { unsettledReads } from '../commit/filtered-reads.ts';
import { moved, notLeader, LOG_REFUSED } from '../replies.ts';
import type { LeaderState } from '../leader-state.ts';
import type { PendingCommit } from '../commit/pending-writes.ts';
import type { Replica } from '../../replica/replica.ts';
import type { ReadAt } from '../../replica/state-read.ts';
import { ifStillReadable, keysAt, rowsAt } from '../../replica/state-read.ts';
import type { RangeRequest } from '../../protocol/requests.ts';
import { leaderWait } from '../leader-waits.ts';
import { threshold } from '../../../base/thresholds.ts';

type Read = GetRequest | ScanRequest;

export function readRows(
  replica: Replica,
  leader: LeaderState,
  request: Read,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  const { ts } = request;
  const { descriptor } = replica.state;
  const isOwned =
    request.kind === 'get'
      ? spanHasAll(descriptor, request.keys)
      : spanCovers(descriptor, request.span);
  if (!isOwned) return moved(replica);
  if (ts === 0 && request.isConfirmed !== true) {
    const confirmed = confirmRead(replica, leader, request);
    if (isPromise(confirmed)) return afterConfirmation(replica, request, cancellation, confirmed);
    if (!confirmed) return notLeader(replica);
  }
  const blocked =
    ts === 0
      ? admitLatest(replica, leader, request)
      : (admitAt(replica, leader, ts, request) ??
        waitFor(replica, writerOf(replica, leader, request, ts), request));
  if (isPromise(blocked)) return blocked.then(() => replica.handle(request, cancellation));
  if (blocked !== undefined) return blocked;

  const at: ReadAt =
    ts === 0
      ? { ts: replica.host.hlc.read(), closedBehind: undefined }
      : { ts, closedBehind: closedPositionFor(replica, leader, ts) };
  return request.kind === 'get' ? keysAt(replica, request, at) : rowsAt(replica, request, at);
}

/**
 * Returns the applied log position if the range is closed at `ts`, or undefined if a write at or below `ts` is still
 * pending (TXN-16). The caller must have ruled out new writes at or below `ts`, for example by admitting a snapshot
 * read at it.
 */
export function closedPositionFor(
  replica: Replica,
  leader: LeaderState,
  ts: Timestamp,
): LogPosition | undefined {
  if (leader.pending.hasAtOrBelow(ts)) return undefined;
  const { appliedIndex: index, appliedTerm: term } = replica.state;
  return { index, term };
}

/**
 * Checks whether anything in the spans has changed in (`fromTs`, `toTs`]. The request is admitted like a snapshot read
 * at `toTs`.
 */
export function revalidate(
  replica: Replica,
  leader: LeaderState,
  request: RevalidateRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  const { fromTs, toTs } = request;
  for (let i = 0; i < request.spans.length; i++) {
    const span = request.spans[i] as Span;
    if (!spanCovers(replica.state.descriptor, span)) return moved(replica);
  }
  // Check the schema fences too. After a schema change such as TRUNCATE, the table's rows may be under different keys.
  const fences = replica.fences.tablesOf(request.spans);
  const indexedRows = request.looksBack === true ? new Set<Key>() : undefined;
  const asked = { request, reads: request.spans, fromTs };
  const reads = unsettledReads(replica, leader, asked, indexedRows);
  if (reads instanceof Promise) return reads.then(() => replica.handle(request, cancellation));
  const spans = [...reads, ...replica.fences.spansOf(fences)];
  const blocked =
    admitAt(replica, leader, toTs, request) ??
    waitFor(replica, firstSpanWriter(leader, spans, toTs), request);
  if (isPromise(blocked)) return blocked.then(() => replica.handle(request, cancellation));
  if (blocked !== undefined) return blocked;
  if (fromTs < replica.state.threshold) return { kind: 'tooOld' };
  const isWidened = replica.fences.firstWidened(request.wholeRows, fences, fromTs) !== undefined;
  const same = !isWidened && areUnchanged(replica, { reads, fences }, fromTs);
  const reply = thenMaybe(same, (isSame) => {
    const holds = isSame && rowsExistAt(replica.host.mvcc, request.spans, toTs);
    return thenMaybe(holds, (isValid): RangeReply => {
      const changedKey = isValid ? undefined : changedKeyOf(replica, reads, fromTs);
      return { kind: 'revalidated', isUnchanged: isValid, changedKey };
    });
  });
  return ifStillReadable(replica, fromTs, reply);
}

/**
 * Returns whether the rows under an existence check exist at `ts`. The caller has already verified that they exist in
 * the newest state.
 */
function rowsExistAt(mvcc: Mvcc, spans: readonly Span[], ts: Timestamp): MaybePromise<boolean> {
  const changed = spans.filter((span) => {
    return isExistenceCheck(span) && (mvcc.newest(span.start)?.ts ?? TS_MAX) > ts;
  });
  if (changed.length === 0) return true;
  const values = changed.map(async ({ start }) => mvcc.get(start, ts));
  return Promise.all(values).then((rows) => rows.every((row) => row !== undefined));
}

/** The spans that a transaction has read, and the ids of the tables whose schema it relied on. */
interface ReadSet {
  readonly reads: readonly Span[];
  readonly fences: readonly number[];
}

/**
 * Returns whether reads made at `fromTs` are still valid: no row has changed, and no schema change has invalidated
 * them.
 */
export function areUnchanged(
  replica: Replica,
  { reads, fences }: ReadSet,
  fromTs: Timestamp,
): MaybePromise<boolean> {
  if (!replica.fences.areReadsValid(fences, fromTs)) return false;
  const same = isUnchanged(replica, replica.fences.rowsIn(reads), fromTs);
  return same instanceof Promise ? withValidFences(same, replica, fences, fromTs) : same;
}

/** A schema change may have been applied during a validation on disk. */
function withValidFences(
  validating: Promise<boolean>,
  replica: Replica,
  fences: ReadSet['fences'],
  fromTs: Timestamp,
): Promise<boolean> {
  return validating.then((same) => same && replica.fences.areReadsValid(fences, fromTs));
}

/**
 * Returns whether no key in the spans has a version above `fromTs`. A version above the caller's new snapshot also
 * counts as a change. That is conservative, but rare.
 */
function isUnchanged(
  replica: Replica,
  spans: readonly Span[],
  fromTs: Timestamp,
): MaybePromise<boolean> {
  const { mvcc } = replica.host;
  for (let i = 0; i < spans.length; i++) {
    const span = spans[i] as Span;
    if (isExistenceCheck(span)) {
      if (!rowExists(mvcc, span)) return false;
      continue;
    }
    const newer = mvcc.hasNewer(span, fromTs);
    if (newer instanceof Promise) return isUnchangedSlow(replica, spans.slice(i), fromTs, newer);
    if (newer) return false;
  }
  return true;
}

/** A validation on disk fails if checkpoints overtake it this often. */
const DISK_PASSES_MAX = threshold('eval-read.DISK_PASSES_MAX', 3, 1);

/**
 * Continues a validation that has to read the disk, and then rechecks the memtables for writes applied meanwhile.
 * `first` resolves to whether the first span has a newer version.
 */
async function isUnchangedSlow(
  replica: Replica,
  spans: readonly Span[],
  fromTs: Timestamp,
  first: Promise<boolean>,
): Promise<boolean> {
  const { mvcc } = replica.host;
  const ranges = spans.filter((span) => !isExistenceCheck(span));
  let freezes = mvcc.freezeCount();
  if ((await first) || (await mvcc.hasNewerInAny(ranges.slice(1), fromTs))) return false;
  // Heavy writes to other keys can replace both memtables meanwhile, which is no reason to report a conflict.
  for (let passes = 1; !memtablesHaveAllSince(mvcc, freezes); passes++) {
    freezes = mvcc.freezeCount();
    if (passes === DISK_PASSES_MAX.value || (await mvcc.hasNewerInAny(ranges, fromTs)))
      return false;
  }
  return spans.every((span) => isUnchangedInMemory(mvcc, span, fromTs));
}

/**
 * Returns whether the memtables still hold every write applied since the freeze count was `freezes`. Such a write can
 * leave memory only with the second freeze after that.
 */
export function memtablesHaveAllSince(mvcc: Mvcc, freezes: number): boolean {
  return mvcc.freezeCount() <= freezes + 1;
}

/**
 * Rechecks reads that have already been validated on disk, against the memtables and the schema fences. The caller must
 * have checked `memtablesHaveAllSince`.
 */
export function areStillUnchanged(
  { host: { mvcc }, fences: cache }: Replica,
  { reads, fences }: ReadSet,
  fromTs: Timestamp,
): boolean {
  const isSame = cache.rowsIn(reads).every((span) => isUnchangedInMemory(mvcc, span, fromTs));
  return isSame && cache.areReadsValid(fences, fromTs);
}

/**
 * Returns a changed key of the first read that a write since `fromTs` has invalidated, to explain a failed validation.
 * Only the memtables are searched, so an old change gives undefined.
 */
export function changedKeyOf(
  { host: { mvcc } }: Replica,
  reads: readonly Span[],
  fromTs: Timestamp,
): Key | undefined {
  const read = reads.find((span) => !isUnchangedInMemory(mvcc, span, fromTs));
  if (read === undefined || isExistenceCheck(read)) return read?.start;
  return mvcc.firstNewerInMemory(read, fromTs);
}

/** Rechecks one span after its validation on disk. Any write applied since then is in a memtable. */
function isUnchangedInMemory(mvcc: Mvcc, span: Span, fromTs: Timestamp): boolean {
  return isExistenceCheck(span) ? rowExists(mvcc, span) : !mvcc.newerInMemory(span, fromTs);
}

/**
 * Validates an existence check, which requires only that the key's newest version is not a deletion (TXN-18). A row
 * that was deleted and recreated passes: the check counts as a read at the commit timestamp, so history is irrelevant.
 */
function rowExists(mvcc: Mvcc, { start }: Span): boolean {
  return isBroken('TXN-18') || mvcc.newest(start)?.value !== undefined;
}

/**
 * Undefined if a read may proceed, and it must then start in the same synchronous step. A promise if the caller must
 * wait and start over, or a reply if the read is refused.
 */
type Blocked = Promise<void> | RangeReply | undefined;

function admitAt(
  replica: Replica,
  leader: LeaderState,
  ts: Timestamp,
  request: RangeRequest,
): Blocked {
  replica.host.hlc.forward(ts);
  if (ts < replica.state.threshold) return { kind: 'tooOld' };
  if (replica.admitSnapshot(leader, ts)) return undefined;
  const raised = raiseCeiling(replica, leader, ts);
  return leaderWait(leader, request, 'ceiling wait', raised);
}

function waitFor(
  replica: Replica,
  writer: PendingCommit | undefined,
  request: RangeRequest,
): Blocked {
  if (writer !== undefined && !isBroken('TXN-4')) return replica.waitForHolder(writer, request);
  return undefined;
}

/**
 * Raises the read ceiling to cover `ts`. Returns a promise after which the caller starts over, or an `unavailable`
 * reply if the entry cannot be proposed.
 */
export function raiseCeiling(
  replica: Replica,
  leader: LeaderState,
  ts: Timestamp,
): Promise<void> | RangeReply {
  reached('read: waited for the read ceiling to rise');
  if (replica.extendCeilingTo(leader, ts)) return leader.whenChanged();
  return LOG_REFUSED;
}

function confirmRead(replica: Replica, leader: LeaderState, read: Read): MaybePromise<boolean> {
  const result = replica.confirm(leader, read.voter);
  if (!isPromise(result)) return result;
  const onPending = read.kind === 'get' ? read.nonTransactional?.onPending : undefined;
  if (onPending === undefined) return result;
  onPending({ rangeId: replica.rangeId, term: leader.term, result });
  return true;
}

function afterConfirmation(
  replica: Replica,
  read: Read,
  cancellation: Cancellation | undefined,
  confirmed: Promise<boolean>,
): Promise<RangeReply> {
  read.observer?.watch({ name: 'confirmation' }, confirmed);
  return confirmed.then((isConfirmed) =>
    isConfirmed
      ? replica.handle(Object.assign({}, read, { isConfirmed }), cancellation)
      : notLeader(replica),
  );
}

function admitLatest(replica: Replica, leader: LeaderState, read: Read): Blocked {
  const { guard } = leader;
  if (guard.blocks(read)) return leaderWait(leader, read, 'commit wait', guard.whenUnguarded());
  const writer = writerOf(replica, leader, read, TS_MAX);
  if (writer !== undefined && !isBroken('TXN-3')) return replica.waitForHolder(writer, read);
  if (read.kind === 'scan' || read.nonTransactional === undefined)
    guard.noteRead(read, replica.host.clock, read.origin);
  return undefined;
}

/** Returns a commit that is pending at or below `upTo`, and writes the read's rows or their schema. */
function writerOf(
  replica: Replica,
  leader: LeaderState,
  read: Read,
  upTo: Timestamp,
): PendingCommit | undefined {
  if (leader.pending.size === 0) return undefined;
  const ofRows =
    read.kind === 'get'
      ? firstWriter(leader, read.keys, upTo)
      : leader.pending.writerOfSpan(read.span, upTo);
  return ofRows ?? fenceWriter(replica, leader, read.fences, upTo);
}

export function fenceWriter(
  replica: Replica,
  leader: LeaderState,
  fences: readonly TableFence[],
  upTo: Timestamp,
): PendingCommit | undefined {
  for (let i = 0; i < fences.length; i++) {
    const { tableId } = fences[i] as TableFence;
    const holder = leader.pending.writerOfKey(replica.fences.keyOf(tableId), upTo);
    if (holder !== undefined) return holder;
  }
  return undefined;
}

export function firstWriter(
  leader: LeaderState,
  keys: readonly Key[],
  upTo: Timestamp,
): PendingCommit | undefined {
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i] as Key;
    const holder = leader.pending.writerOfKey(key, upTo);
    if (holder !== undefined) return holder;
  }
  return undefined;
}

export function firstSpanWriter(
  leader: LeaderState,
  spans: readonly Span[],
  upTo: Timestamp,
): PendingCommit | undefined {
  for (let i = 0; i < spans.length; i++) {
    const span = spans[i] as Span;
    const holder = leader.pending.invalidatorOf(span, upTo);
    if (holder !== undefined) return holder;
  }
  return undefined;
}
