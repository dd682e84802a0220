/**
 * Evaluates locking reads at the leader (TXN-6, TXN-13), in three steps. Steps 2 and 3 start over after every wait.
 *
 * 1. Take the locks in the order requested, waiting in each key's queue.
 * 2. Wait until no write to those keys is prepared, in flight or unpublished. The newest version is then the one that
 *    every later writer must follow, and returning it reveals no unpublished commit (TXN-9).
 * 3. Read the newest values in one synchronous step. If one is newer than the transaction's snapshot, or there is no
 *    snapshot yet, the reply's HLC value becomes the new snapshot. The read ceiling must cover it. The reply also says
 *    whether the transaction's earlier reads in this range are still valid at that timestamp.
 *
 * TXN-1: the leader's HLC is forwarded to the gateway's clock reading. If the two nodes are a majority of the
 * acceptors, the HLC value in the reply counts as the transaction's gather.
 *
 * A transaction that locks rows holds a shared lock on the table's schema fence. A schema change needs that lock
 * exclusively (lock-table.ts).
 *
 * The reply's grant names the transaction's lock epoch. If a request times out or is cancelled, the locks that it
 * already took stay with the transaction.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import { isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { TxnId } from '../../../base/ids.ts';
import { txnNode } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import { coveringSpan, pointSpan, spanHasAll } from '../../../base/span.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { excludes } from '../../../base/kv/lock-strength.ts';
import { TS_MAX, TS_ZERO, maxTimestamp } from '../../../base/timestamp.ts';
import type {
  BlockersRequest,
  CheckGrantRequest,
  LockGrant,
  LockRequest,
  RangeRequest,
  ReleaseRequest,
  UnlockRequest,
} from '../../protocol/requests.ts';
import type { LockedValue, RangeReply } from '../../protocol/replies.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { tableSpan } from '../../../base/kv/keyspace.ts';
import { appended } from '../../../base/short-list.ts';
import {
  areStillUnchanged,
  areUnchanged,
  changedKeyOf,
  memtablesHaveAllSince,
  raiseCeiling,
  firstWriter,
  fenceWriter,
  firstSpanWriter,
} from '../reads/eval-read.ts';
import { unsettledReads } from '../commit/filtered-reads.ts';
import { lockAfterReservations } from '../reservations/reservation-waits.ts';
import { moved, notLeader } from '../replies.ts';
import type { LeaderState } from '../leader-state.ts';
import { whenReleased } from '../leader-state.ts';
import type { PendingCommit } from '../commit/pending-writes.ts';
import type { Replica } from '../../replica/replica.ts';
import { leaderWait, queueWait } from '../leader-waits.ts';
import { waitsOf } from './lock-reports.ts';
import { threshold } from '../../../base/thresholds.ts';
import { isIncremented, lockAfterIncrements } from '../seals/seal-waits.ts';

/**
 * The reply to a request that was cancelled, or whose gateway has been silent for a while. If that gateway is back and
 * still waiting, this reply makes it retry.
 */
const GIVEN_UP: RangeReply = { kind: 'unavailable', reason: 'the lock request was canceled' };
/** The reply for each outcome of `waitInQueue`. */
const REFUSALS = {
  granted: undefined,
  timeout: { kind: 'lockRefused', reason: 'timeout' },
  cancelled: GIVEN_UP,
} as const;

/**
 * The limit on one transaction's row locks in a range. Gateways switch to span locks well below it. It is reached only
 * by a transaction whose keys interleave with those of another large transaction.
 */
const LOCKS_PER_TXN_MAX = 200_000;
/** A look-ahead request is refused if its rows are larger than this. Its gateway could not keep them. */
const AHEAD_BYTES_MAX = threshold('eval-lock.AHEAD_BYTES_MAX', 960 << 10, 50);

export function lockRows(
  replica: Replica,
  leader: LeaderState,
  request: LockRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  const reply = lockOrWait(replica, leader, request, cancellation);
  return reply instanceof Promise ? asLockJob(leader, request.txnId, reply) : reply;
}

/** Records a request that may wait without a limit, so that its gateway can tell whether the leader still has it. */
export function asLockJob(
  { lockJobs }: LeaderState,
  txnId: TxnId,
  reply: Promise<RangeReply>,
): Promise<RangeReply> {
  lockJobs.set(txnId, reply);
  return reply.finally(() => {
    if (lockJobs.get(txnId) === reply) lockJobs.delete(txnId);
  });
}

function lockOrWait(
  replica: Replica,
  leader: LeaderState,
  request: LockRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  // The request may have been cancelled while it waited for the leader to start serving.
  if (cancellation?.isCancelled === true) return GIVEN_UP;
  const { descriptor } = replica.state;
  if (!spanHasAll(descriptor, request.keys) || !spanHasAll(descriptor, request.alsoRead))
    return moved(replica);
  for (let i = 0; i < request.revalidate.length; i++) {
    const { start, end } = request.revalidate[i] as Span;
    if (start < descriptor.start || end > descriptor.end) return moved(replica);
  }
  if (request.isRestoring === true)
    for (let i = 0; i < request.keys.length; i++) {
      const key = request.keys[i] as Key;
      leader.locks.restore(key, request.txnId, request.strength);
    }
  const answered = leader.earlyReplies.awaitedBy(request);
  if (answered !== undefined)
    return lockAfterCommits(replica, leader, request, cancellation, answered);
  const blocked = leader.locks.hasClaims
    ? shareFences(replica, leader, request, cancellation)
    : undefined;
  if (blocked !== undefined) return blocked;
  const queued =
    lockAfterReservations(replica, leader, request, cancellation) ??
    lockAfterIncrements(replica, leader, request, cancellation);
  if (queued !== undefined) return queued;
  const keys =
    request.fenceLocks.length === 0 ? request.keys : keysWithFences(replica, leader, request);
  const added = request.inSpans === true ? 0 : keys.length;
  if (leader.locks.heldCount(request.txnId) + added > LOCKS_PER_TXN_MAX) {
    return { kind: 'lockRefused', reason: 'tooMany' };
  }
  const job: LockJob = {
    replica,
    leader,
    request,
    cancellation,
    keys,
    skipped: undefined,
    changed: undefined,
    taken: [],
    hasWaited: false,
    hasCollided: false,
  };
  if (request.wait === 'skip') return lockSkippingLocked(job);
  if (request.inSpans === true && takeAsOneSpan(job)) return readLocked(job);
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i];
    if (key === undefined || takeNow(job, key)) continue;
    if (request.wait === 'block') return lockSlow(job, i);
    const { pending } = leader;
    const holder = pending.writerOfKey(key, TS_MAX) ?? pending.readerOfKey(key);
    const refusal = refuseNowait(job);
    return retryWhenDecided(job, holder) ?? refusal;
  }
  return readLocked(job);
}

function lockAfterCommits(
  replica: Replica,
  leader: LeaderState,
  request: LockRequest,
  cancellation: Cancellation | undefined,
  commits: readonly PendingCommit[],
): Promise<RangeReply> {
  const released = Promise.all(commits.map(whenReleased));
  const committing = (): TxnId[] => commits.flatMap(({ txnId }) => txnId ?? []);
  return leaderWait(leader, request, 'commit wait', released, committing).then(() =>
    replica.handle(request, cancellation),
  );
}

/** Shares the claimed schema fences of the request's tables. Returns undefined if all were free. */
function shareFences(
  replica: Replica,
  leader: LeaderState,
  request: LockRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> | undefined {
  for (const { tableId } of request.fences) {
    const fence = replica.fences.keyOf(tableId);
    if (!leader.locks.isClaimed(fence)) continue;
    if (leader.locks.tryAcquire(fence, request.txnId, 'share')) continue;
    if (request.isAhead === true) return { kind: 'lockRefused', reason: 'notAvailable' };
    // The request starts again afterwards, because the schema change may have outdated its version.
    reached('lock: waited for a schema change');
    const wanted = { key: fence, txnId: request.txnId, strength: 'share' } as const;
    const deadlineMs = deadlineOf(replica, request);
    const waiting = waitInQueue(replica, leader, wanted, deadlineMs, cancellation, request);
    return waiting.then((outcome) => REFUSALS[outcome] ?? replica.handle(request, cancellation));
  }
  return undefined;
}

function deadlineOf({ host }: Replica, { timeoutMs }: LockRequest): number {
  return timeoutMs > 0 ? host.env.clock.monotonicMs() + timeoutMs : Number.POSITIVE_INFINITY;
}

/** Returns the keys to lock: the rows, followed by the schema fences. Also claims each fence in the lock table. */
function keysWithFences(
  replica: Replica,
  leader: LeaderState,
  request: LockRequest,
): readonly Key[] {
  const fences = request.fenceLocks.map((id) => {
    const fence = replica.fences.keyOf(id);
    leader.locks.claimTable(fence, tableSpan(id));
    // TXN-63: a sealed bulk write has no row locks that imply the shared lock.
    for (const { txnId, set } of leader.seals.holders())
      if (txnId !== request.txnId && set.tables.get(id) === 'version')
        leader.locks.tryAcquire(fence, txnId, 'share');
    return fence;
  });
  return [...request.keys, ...fences];
}

interface LockJob {
  readonly replica: Replica;
  readonly leader: LeaderState;
  readonly request: LockRequest;
  readonly cancellation: Cancellation | undefined;
  readonly keys: readonly Key[];
  skipped: Set<Key> | undefined;
  /** For SKIP LOCKED: keys that were free but were not locked, because they are newer than the snapshot. */
  changed: Set<Key> | undefined;
  /** The keys that a NOWAIT request has newly locked, which it releases if it is refused. */
  taken: Key[];
  readonly hasWaited: boolean;
  hasCollided: boolean;
  /** For a table lock, a responsive time at which it was already granted. */
  grantedMs?: number;
  /** The result of validating the earlier reads on disk, and the memtable freeze count when that validation began. */
  readonly disk?: { readonly isSame: boolean; readonly freezes: number };
}

function takeAsOneSpan({ leader, request, keys }: LockJob): boolean {
  const { txnId, strength, skipsValues } = request;
  if (skipsValues !== true) return false;
  return leader.locks.tryAcquireSpan(coveringSpan(keys), keys.length, txnId, strength);
}

function takeNow(job: LockJob, key: Key): boolean {
  const { txnId, strength, inSpans, wait } = job.request;
  const { locks } = job.leader;
  if (inSpans === true) return locks.tryAcquireInSpan(key, txnId, strength);
  const isHeld = locks.holdsKey(key, txnId);
  if (!locks.tryAcquire(key, txnId, strength)) return false;
  if (isHeld) locks.noteRowKey(txnId, key);
  else if (wait === 'nowait') job.taken = appended(job.taken, key);
  return true;
}

function refuseNowait(job: LockJob): RangeReply {
  job.leader.locks.releaseKeys(job.request.txnId, job.taken);
  return { kind: 'lockRefused', reason: 'notAvailable' };
}

/* ---------- NOWAIT and SKIP LOCKED ---------- */

/**
 * How long after a prepare record was created NOWAIT and SKIP LOCKED still wait for its decision. The decision normally
 * takes one round trip, and the client may already have been told that the transaction committed.
 */
const DECIDED_WITHIN_MS = 500;

/** Implements SKIP LOCKED: goes through the keys in order, and locks free ones until `limitRows` is reached. */
function lockSkippingLocked(job: LockJob): MaybePromise<RangeReply> {
  const { replica, leader, request, keys } = job;
  const { txnId, strength, limitRows, readTs } = request;
  const limit = limitRows > 0 ? limitRows : Number.POSITIVE_INFINITY;
  let tried = 0;
  for (let granted = 0; tried < keys.length && granted < limit; tried++) {
    const key = keys[tried];
    if (key === undefined) break;
    const writer = leader.pending.writerOfKey(key, TS_MAX);
    const isFree =
      leader.locks.isFree(key, txnId, strength) && !isIncremented(leader, key, txnId, strength);
    if (writer !== undefined || !isFree) {
      const again = retryWhenDecided(job, writer ?? leader.pending.readerOfKey(key));
      if (again !== undefined) return again;
      (job.skipped ??= new Set()).add(key);
    } else if ((replica.host.mvcc.newest(key)?.ts ?? TS_ZERO) > readTs)
      (job.changed ??= new Set()).add(key);
    else if (takeNow(job, key)) granted++;
  }
  return readLocked({ ...job, keys: keys.slice(0, tried) });
}

/**
 * If `holder` is a recent or decided prepare record, waits briefly for it and then evaluates the request again.
 * Otherwise returns undefined.
 */
function retryWhenDecided(
  { replica, leader, request, cancellation }: LockJob,
  holder: PendingCommit | undefined,
): Promise<RangeReply> | undefined {
  if (holder?.isPrepare !== true) return undefined;
  if (leader.deciding.has(holder.attemptId))
    return replica.waitForHolder(holder, request).then(() => replica.handle(request, cancellation));
  const { responsive, scheduler } = replica.host.env;
  const leftMs = holder.sinceMs + DECIDED_WITHIN_MS - responsive.nowMs();
  if (leftMs <= 0) return undefined;
  const decided = new Promise<void>((resolve) => {
    const timer = scheduler.after(leftMs, resolve);
    void replica.waitForHolder(holder, request).then(() => {
      timer.cancel();
      resolve();
    });
  });
  return decided.then(() => replica.handle(request, cancellation));
}

/* ---------- waiting in lock queues ---------- */

/** Locks the keys from index `first` on, waiting in the queue of each key that is not free. */
async function lockSlow(job: LockJob, first: number): Promise<RangeReply> {
  const { leader, request, keys, replica } = job;
  const { txnId, strength } = request;
  const deadline = deadlineOf(replica, request);
  for (const key of keys.slice(first)) {
    if (job.cancellation?.isCancelled === true) return GIVEN_UP;
    if (takeNow(job, key)) continue;
    const wanted = { key, txnId, strength };
    const wasHeld = leader.locks.holdsKey(key, txnId);
    job.hasCollided ||= leader.pending.writerOfKey(key, TS_MAX) === undefined;
    const outcome = await waitInQueue(replica, leader, wanted, deadline, job.cancellation, request);
    if (outcome !== 'granted') return REFUSALS[outcome];
    if (leader.isClosed) return notLeader(replica);
    // A split may have ended this wait without granting the lock, or moved some remaining keys to the other half.
    const isSame = request.generation === replica.state.descriptor.generation;
    if (!isSame || !leader.locks.holdsKey(key, txnId)) return moved(replica);
    if (!wasHeld && isIncremented(leader, key, txnId, strength)) {
      // An increment was ahead in the queue. Its commit needs the row.
      leader.locks.unlock(txnId, [key]);
      return replica.handle(request, job.cancellation);
    }
    if (request.inSpans !== true) leader.locks.noteRowKey(txnId, key);
    else if (!wasHeld) leader.locks.noteSpanKey(txnId, key);
  }
  // Recheck the leader's state. A lock granted after a split, leadership transfer or merge freeze was proposed does not
  // pass to the next leader, so it must not be reported.
  return readAgain({ ...job, hasWaited: true });
}

export interface WantedLock {
  readonly key: Key;
  readonly txnId: TxnId;
  readonly strength: LockStrength;
}

/** Waits in a lock's queue until the lock is granted, the monotonic deadline passes, or the request is cancelled. */
export function waitInQueue(
  replica: Replica,
  leader: LeaderState,
  { key, txnId, strength }: WantedLock,
  deadlineMs: number,
  cancellation: Cancellation | undefined,
  request: RangeRequest,
): Promise<'granted' | 'timeout' | 'cancelled'> {
  if (cancellation?.isCancelled === true) return Promise.resolve('cancelled');
  replica.host.env.counters.lockWaits++;
  const waiting = new Promise<'granted' | 'timeout' | 'cancelled'>((resolve) => {
    const finish = (outcome: 'granted' | 'timeout' | 'cancelled'): void => {
      timer?.cancel();
      cancellation?.offCancel(onCancel);
      resolve(outcome);
    };
    const wait = leader.locks.wait(key, txnId, strength, () => finish('granted'));
    const leave = (outcome: 'timeout' | 'cancelled'): void => {
      wait.cancel();
      finish(outcome);
    };
    const onCancel = (): void => leave('cancelled');
    const remaining = deadlineMs - replica.host.env.clock.monotonicMs();
    const timer =
      remaining === Number.POSITIVE_INFINITY
        ? undefined
        : replica.host.env.scheduler.after(Math.max(0, remaining), () => leave('timeout'));
    cancellation?.onCancel(onCancel);
    // This wait may close a cycle that includes a reservation.
    leader.reservations.recheck();
  });
  const blockers = (): readonly TxnId[] => leader.locks.blockersOf(txnId);
  return queueWait(leader, request, 'lock wait', waiting, { blockers, deadlineMs });
}

/** Waits for pending writes to the locked keys, and then reads their newest values. Starts over after every wait. */
function readLocked(job: LockJob): MaybePromise<RangeReply> {
  const { replica, leader, request } = job;
  const holder = findBlockingCommit(job);
  if (holder !== undefined) return readAfter(job, holder);
  // The fences' timestamps count toward `newestTs`, so that the snapshot advances past the schema change that the
  // statement was planned with.
  let newestTs = TS_ZERO;
  for (let i = 0; i < request.fences.length; i++) {
    const { tableId, version } = request.fences[i] as TableFence;
    const fence = replica.fences.newestFence(tableId);
    if (fence.version !== version) {
      return { kind: 'schemaMismatch', tableId, foundVersion: fence.version };
    }
    if (fence.ts > newestTs) newestTs = fence.ts;
  }
  const { mvcc, hlc, clock } = replica.host;
  let bytes = 0;
  // Only a first request needs the timestamps of rows that are not newer than its `readTs` (TXN-31).
  const seenTs = request.isOpening ? undefined : request.readTs;
  const keys = request.skipsValues === true ? keysToRead(job) : job.keys;
  const rows = new Array<LockedValue>(keys.length + request.alsoRead.length);
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i] as Key;
    if (job.skipped?.has(key) === true) {
      rows[i] = { value: undefined, isGranted: false };
      continue;
    }
    const newest = mvcc.newestValue(key, seenTs);
    const value = newest?.value;
    if (newest !== undefined) newestTs = maxTimestamp(newestTs, newest.ts);
    if (job.changed?.has(key) === true) rows[i] = { value, isGranted: false, isChanged: true };
    else rows[i] = { value, isGranted: true };
    bytes += key.length + (value?.length ?? 0);
    if (request.isAhead === true && bytes > AHEAD_BYTES_MAX.value) return refuseNowait(job);
  }
  for (let i = 0; i < request.alsoRead.length; i++) {
    const key = request.alsoRead[i] as Key;
    const newest = mvcc.newestValue(key, seenTs);
    if (newest !== undefined && newest.ts > newestTs) newestTs = newest.ts;
    rows[keys.length + i] = { value: newest?.value, isGranted: true };
  }
  hlc.forward(request.readTs);
  const now = hlc.read();
  // A table lock always advances the snapshot to now, so that a schema change sees every earlier write to the table.
  if (request.fenceLocks.length > 0) newestTs = now;
  // TXN-31: a first snapshot must include the commits of the previous lock holders.
  if (request.isOpening && leader.lastCommitTs > newestTs && !isBroken('TXN-31 holders'))
    newestTs = leader.lastCommitTs;
  const isMoving = newestTs > request.readTs || request.isOpening;
  // RANGE-1: the read ceiling must cover the snapshot. Otherwise a newer leader could have overwritten these rows at or
  // below it.
  const snapshot = isMoving ? now : request.readTs;
  if (!replica.admitSnapshot(leader, snapshot)) {
    const raised = leaderWait(
      leader,
      request,
      'ceiling wait',
      raiseCeiling(replica, leader, snapshot),
    );
    return isPromise(raised) ? readAgainAfter(raised, job) : raised;
  }
  let isRevalidated = true;
  let changedKey: Key | undefined;
  if (isMoving && request.revalidate.length > 0) {
    const asked = { request, reads: request.revalidate, fromTs: request.readTs };
    const reads = unsettledReads(replica, leader, asked);
    if (reads instanceof Promise) return readAgainAfter(reads, job);
    const writer = firstSpanWriter(leader, reads, TS_MAX);
    if (writer !== undefined) return readAfter(job, writer);
    const fences = replica.fences.tablesOf(request.revalidate);
    for (const fence of replica.fences.spansOf(fences)) {
      const changing = leader.pending.writerOfSpan(fence, TS_MAX);
      if (changing !== undefined)
        return readAgainAfter(replica.waitForHolder(changing, request), job);
    }
    const freezes = mvcc.freezeCount();
    const same = validateReads(job, reads, fences);
    if (isPromise(same)) return readAgainAfterDisk(same, job, freezes);
    isRevalidated = same;
    const widened = replica.fences.firstWidened(fences, fences, request.readTs);
    if (!same) changedKey = changedKeyOf(replica, reads, request.readTs);
    else if (widened !== undefined) changedKey = replica.fences.keyOf(widened);
  }
  const { txnId } = request;
  for (let i = 0; i < request.fenceLocks.length; i++) {
    const id = request.fenceLocks[i] as number;
    leader.locks.noteExplicitFenceLock(txnId, replica.fences.keyOf(id));
  }
  // The clock ceiling must cover `now`, so this check is in the same synchronous step (CLOCK-1).
  const isGather =
    request.isOpening && clock.isMajorityWith(txnNode(txnId)) && clock.reading() !== undefined;
  return {
    kind: 'locked',
    grant: grantOf(replica, leader, txnId),
    rows,
    newestTs,
    hlc: now,
    isRevalidated,
    isGather,
    hasWaited: job.hasWaited,
    hasCollided: job.hasCollided,
    hasNoLaterCommit: leader.lastCommitTs <= request.readTs,
    hasOverlap: leader.hasWritersBeside(txnNode(txnId)),
    changedKey,
  };
}

/**
 * Returns the keys whose newest versions are needed by a gateway that has the values: those that are newer than its
 * snapshot. The memtables usually have all of them, which saves a disk read for each key.
 */
function keysToRead({ replica, request, keys }: LockJob): readonly Key[] {
  const { mvcc } = replica.host;
  const { readTs } = request;
  if (readTs < mvcc.windowFloor()) return keys;
  reached('bulk: rows were locked without reading them');
  if (!mvcc.newerInMemory(coveringSpan(keys), readTs)) return [];
  return keys.filter((key) => mvcc.newerInMemory(pointSpan(key), readTs));
}

/** Waits for a pending commit, and then reads again. NOWAIT waits only briefly for a prepare record. */
function readAfter(job: LockJob, holder: PendingCommit): MaybePromise<RangeReply> {
  const isLong = job.request.wait === 'nowait' && holder.isPrepare;
  if (isLong) return retryWhenDecided(job, holder) ?? refuseNowait(job);
  return job.replica
    .waitForHolder(holder, job.request)
    .then(() => readAgain({ ...job, hasWaited: true }));
}

/**
 * Validates the transaction's earlier reads in this range. The disk is read at most once: any later write is either in
 * flight, and has been waited for, or in a memtable.
 */
function validateReads(
  { replica, request: { readTs }, disk }: LockJob,
  reads: readonly Span[],
  fences: readonly number[],
): MaybePromise<boolean> {
  if (readTs < replica.state.threshold) return false;
  if (disk === undefined) return areUnchanged(replica, { reads, fences }, readTs);
  if (!disk.isSame || !memtablesHaveAllSince(replica.host.mvcc, disk.freezes)) return false;
  return areStillUnchanged(replica, { reads, fences }, readTs);
}

function unskippedKeys({ keys, skipped }: LockJob): readonly Key[] {
  return skipped === undefined ? keys : without(keys, skipped);
}

function without(keys: readonly Key[], skipped: ReadonlySet<Key>): readonly Key[] {
  return keys.filter((key) => !skipped.has(key));
}

function readAgainAfter(wait: Promise<unknown>, job: LockJob): Promise<RangeReply> {
  return wait.then(() => readAgain(job));
}

function readAgainAfterDisk(
  validation: Promise<boolean>,
  job: LockJob,
  freezes: number,
): Promise<RangeReply> {
  return validation.then((isSame) => readAgain({ ...job, disk: { isSame, freezes } }));
}

function readAgain(job: LockJob): MaybePromise<RangeReply> {
  const { replica, leader, request } = job;
  if (leader.isClosed || leader.isTransferring) return notLeader(replica);
  if (request.generation !== replica.state.descriptor.generation) return moved(replica);
  if (!leader.isOpen)
    return readAgainAfter(leaderWait(leader, request, 'leader wait', leader.whenChanged()), job);
  return readLocked(job);
}

/**
 * Returns a transaction that the locking read must wait for: one with an undecided or unpublished write to a key that
 * is being read.
 */
function findBlockingCommit(job: LockJob): PendingCommit | undefined {
  const { replica, leader, request } = job;
  const { pending } = leader;
  if (pending.size === 0) return undefined;
  const locked = unskippedKeys(job);
  const writer =
    firstWriter(leader, locked, TS_MAX) ??
    firstWriter(leader, request.alsoRead, TS_MAX) ??
    fenceWriter(replica, leader, request.fences, TS_MAX);
  if (writer !== undefined) return writer;
  // A table lock also waits for prepared transactions that use the table without holding locks, so that the schema
  // change is ordered after them. Those that prepare after the grant only read the table, and might never stop coming.
  for (let i = 0; i < request.fenceLocks.length; i++) {
    const tableId = request.fenceLocks[i] as number;
    if (!excludes(request.strength, 'share')) break;
    job.grantedMs ??= replica.host.env.responsive.nowMs();
    const oldest = pending.readerOfKey(replica.fences.keyOf(tableId));
    if (oldest !== undefined && oldest.sinceMs <= job.grantedMs) return oldest;
  }
  return undefined;
}

export function grantOf(replica: Replica, leader: LeaderState, txnId: TxnId): LockGrant {
  const { rangeId, generation } = replica.state.descriptor;
  const { term, epoch } = leader.locks.nameOf(txnId);
  return { rangeId, generation, term, epoch };
}

export function releaseLocks(leader: LeaderState, request: ReleaseRequest): RangeReply {
  leader.closeToLateLocks(request.txnId);
  const hadWaiters =
    request.reportsWaiters === true ? leader.locks.isAwaited(request.txnId) : undefined;
  leader.release(request.txnId);
  return { kind: 'done', hadWaiters };
}

/**
 * Releases or downgrades locks for ROLLBACK TO SAVEPOINT. The locks in this range are released even if the reply is
 * `moved`.
 */
export function unlockKeys(
  replica: Replica,
  leader: LeaderState,
  { txnId, keys, weakened, fences, endsSpans, generation }: UnlockRequest,
): RangeReply {
  const { locks } = leader;
  leader.closeToLateLocks(txnId);
  leader.releases.add(new Set([...keys, ...weakened.map(({ key }) => key)]));
  if (endsSpans === true) leader.releases.addUnknown();
  if (endsSpans === true) locks.unlockSpans(txnId);
  locks.unlock(txnId, [...keys, ...fences.map((id) => replica.fences.keyOf(id))]);
  for (const { key, strength } of weakened) locks.weaken(txnId, key, strength);
  const isAll = generation === 0 || generation === replica.state.descriptor.generation;
  return isAll ? { kind: 'done' } : moved(replica);
}

/** Returns whether the transaction has held the locks of this grant without a break (TXN-6). */
export function isGrantValid(leader: LeaderState, grant: LockGrant, txnId: TxnId): boolean {
  return grant.epoch === 0 || isBroken('TXN-6') || leader.locks.knowsEpoch(txnId, grant);
}

export function checkGrant(
  replica: Replica,
  leader: LeaderState,
  request: CheckGrantRequest,
): MaybePromise<RangeReply> {
  const reply: RangeReply = isGrantValid(leader, request.grant, request.txnId)
    ? { kind: 'done' }
    : { kind: 'refused', reason: 'lockLost', descriptors: [] };
  // READ-1: a later leader may have granted the rows to another transaction.
  return thenMaybe(replica.confirm(leader, request.voter), (isConfirmed) =>
    isConfirmed ? reply : notLeader(replica),
  );
}

export function blockersOf(leader: LeaderState, request: BlockersRequest): RangeReply {
  const { txnId, all, inCycleWith, mustWin = false } = request;
  const { locks, lockJobs, reservations, seals } = leader;
  if (inCycleWith !== undefined) reservations.leaveCycle(txnId, inCycleWith, mustWin);
  if (inCycleWith !== undefined) locks.overtake(txnId);
  if (inCycleWith !== undefined) seals.overtake(txnId);
  const reply = { kind: 'blockers', blockers: locks.blockersOf(txnId) } as const;
  if (all === undefined) return reply;
  // Like a wait for a reservation, a wait behind a waiting table lock can be ended without an abort.
  const queued = locks.queuedBehindWaiters();
  const waits = waitsOf(
    locks.state,
    all.filter((each) => !queued.has(each)),
  );
  const reservationWaits = [
    ...reservations.waitsOf(all),
    ...seals.waitsOf(all),
    ...waitsOf(
      locks.state,
      all.filter((each) => queued.has(each)),
    ).map((each) => ({ ...each, harm: 0 })),
  ];
  const unknown = all.filter((each) => !lockJobs.has(each));
  return { ...reply, all: { waits, reservationWaits, unknown } };
}
