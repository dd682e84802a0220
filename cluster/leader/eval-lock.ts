/**
 * Locking reads (TXN-6, TXN-13). In three steps, of which the last starts over whenever it has waited:
 *
 * 1. Take the locks in the order asked, waiting in each key's queue.
 * 2. Wait until no write of those keys is prepared, in flight or unpublished: so the newest version is the one that
 *    every later writer has to follow, and revealing it reveals nothing unpublished (TXN-9).
 * 3. In one synchronous step read the newest values. If one is newer than the reader's snapshot, or the reader has none
 *    yet, the answer carries the HLC of this step (below the ceiling) to move the snapshot to, and whether what the
 *    transaction read before in this range is unchanged there. TXN-1: to a transaction that has no snapshot this HLC is
 *    a gather when the gateway's clock, to which it was forwarded, and this node's are a majority.
 *
 * Who locks rows of a table shares its schema fence with others who do; a schema change has it alone (lock-table.ts).
 *
 * A grant names the transaction's lock epoch. Locks taken stay with it when the request fails: its end releases them.
 */
import type { Cancellation } from '../../src/base/cancellation.ts';
import { isPromise } from '../../src/base/maybe-promise.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { isBroken } from '../../src/base/mutant.ts';
import type { TxnId } from '../../src/base/ids.ts';
import { txnNode } from '../../src/base/ids.ts';
import type { Key } from '../../src/base/span.ts';
import { spanCovers } from '../../src/base/span.ts';
import type { LockStrength } from '../../src/kv/lock-strength.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { TS_MAX, TS_ZERO } from '../../src/base/timestamp.ts';
import type {
  BlockersRequest,
  CheckGrantRequest,
  LockGrant,
  LockRequest,
  RangeReply,
  ReleaseRequest,
  UnlockRequest,
} from '../protocol/requests.ts';
import { reached } from '../../src/base/probe.ts';
import { tableSpan } from '../../src/kv/keyspace.ts';
import { areStillUnchanged, areUnchanged, hasAllSince, raiseCeiling } from './eval-read.ts';
import { moved, notLeader, whenApplied } from './replies.ts';
import type { LeaderState } from './leader-state.ts';
import type { Holder } from './pending-writes.ts';
import type { Replica } from '../replica/replica.ts';

/**
 * To a request that was cancelled, or whose gateway has not been heard for a while. Such a gateway may be back when
 * this arrives, and still be waiting: it asks again.
 */
const GIVEN_UP: RangeReply = { kind: 'unavailable', reason: 'the request was given up' };

/**
 * Row locks of one transaction in a range. Gateways ask for span locks well below this. Only a gateway of an older release
 * gets here, or a transaction whose keys alternate with those of another large one.
 */
const LOCKS_PER_TXN_MAX = 200_000;

export function lockRows(
  replica: Replica,
  leader: LeaderState,
  request: LockRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  const reply = lockOrWait(replica, leader, request, cancellation);
  if (!isPromise(reply)) return reply;
  const { lockJobs } = leader;
  lockJobs.set(request.txnId, reply);
  return reply.finally(() => {
    if (lockJobs.get(request.txnId) === reply) lockJobs.delete(request.txnId);
  });
}

function lockOrWait(
  replica: Replica,
  leader: LeaderState,
  request: LockRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  // It has waited for the leader to serve.
  if (cancellation?.isCancelled === true) return GIVEN_UP;
  for (const key of request.keys) if (!replica.owns(key)) return moved(replica);
  for (const key of request.alsoRead) if (!replica.owns(key)) return moved(replica);
  for (const span of request.revalidate) {
    if (!spanCovers(replica.state.descriptor, span)) return moved(replica);
  }
  for (const { tableId } of leader.locks.hasClaims ? request.fences : []) {
    const fence = replica.fences.keyOf(tableId);
    if (!leader.locks.isClaimed(fence)) continue;
    if (leader.locks.tryAcquire(fence, request.txnId, 'share')) continue;
    return waitForSchema(replica, leader, request, { fence, cancellation });
  }
  const keys = lockKeys(replica, request);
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
    skipped: new Set(),
    changed: new Set(),
    taken: [],
    hasWaited: false,
  };
  if (request.wait === 'skip') return lockFree(job);
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i];
    if (key === undefined || takeNow(job, key)) continue;
    if (request.wait === 'block') return lockSlow(job, i);
    const { pending } = leader;
    const holder = pending.writerOfKey(key, TS_MAX) ?? pending.readerOfKey(key);
    const refusal = refuseNowait(job);
    return againWhenDecided(job, holder) ?? refusal;
  }
  return readLocked(job);
}

/** A change of the table's schema came first: whatever it is, it is over when this goes on, and the plan may be old. */
async function waitForSchema(
  replica: Replica,
  leader: LeaderState,
  request: LockRequest,
  { fence, cancellation }: { readonly fence: Key; readonly cancellation: Cancellation | undefined },
): Promise<RangeReply> {
  reached('lock: waited for a schema change');
  const { txnId, timeoutMs } = request;
  const now = replica.host.env.clock.monotonicMs();
  const deadlineMs = timeoutMs > 0 ? now + timeoutMs : Number.POSITIVE_INFINITY;
  const wanted = { key: fence, txnId, strength: 'share' } as const;
  const outcome = await waitInQueue(replica, leader, wanted, deadlineMs, cancellation);
  if (outcome === 'timeout') return { kind: 'lockRefused', reason: 'timeout' };
  if (outcome === 'cancelled') return GIVEN_UP;
  return replica.handle(request, cancellation);
}

/** Keys to lock: the rows, then the fences. */
function lockKeys(replica: Replica, request: LockRequest): readonly Key[] {
  if (request.fenceLocks.length === 0) return request.keys;
  const fences = request.fenceLocks.map((id) => {
    const fence = replica.fences.keyOf(id);
    replica.leaderState?.locks.claimTable(fence, tableSpan(id));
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
  readonly skipped: Set<Key>;
  /** Free, but newer than the snapshot: not locked (SKIP LOCKED). */
  readonly changed: Set<Key>;
  /** Newly taken by this request. */
  readonly taken: Key[];
  readonly hasWaited: boolean;
  /** What the disk has said of earlier reads, and how often memory had been frozen when it was asked. */
  readonly disk?: { readonly isSame: boolean; readonly freezes: number };
}

function takeNow(job: LockJob, key: Key): boolean {
  const { txnId, strength, inSpans } = job.request;
  const { locks } = job.leader;
  if (inSpans === true) return locks.tryAcquireInSpan(key, txnId, strength);
  const isHeld = locks.holdsKey(key, txnId);
  if (!locks.tryAcquire(key, txnId, strength)) return false;
  if (isHeld) locks.noteRowKey(txnId, key);
  else job.taken.push(key);
  return true;
}

function refuseNowait(job: LockJob): RangeReply {
  job.leader.locks.releaseKeys(job.request.txnId, job.taken);
  return { kind: 'lockRefused', reason: 'notAvailable' };
}

/* ---------- without waiting for others ---------- */

/**
 * Somebody holds the row by a record that waits for its decision. That takes a round trip, and its client may have been
 * told of the commit before: so it is waited for, but no longer than this.
 */
const DECIDED_WITHIN_MS = 500;

/** SKIP LOCKED: goes through the keys until enough are locked. */
function lockFree(job: LockJob): MaybePromise<RangeReply> {
  const { replica, leader, request, keys } = job;
  const { txnId, strength, limitRows, readTs } = request;
  const limit = limitRows > 0 ? limitRows : Number.POSITIVE_INFINITY;
  let tried = 0;
  for (let granted = 0; tried < keys.length && granted < limit; tried++) {
    const key = keys[tried];
    if (key === undefined) break;
    const writer = leader.pending.writerOfKey(key, TS_MAX);
    if (writer !== undefined || !leader.locks.isFree(key, txnId, strength)) {
      const again = againWhenDecided(job, writer ?? leader.pending.readerOfKey(key));
      if (again !== undefined) return again;
      job.skipped.add(key);
    } else if ((replica.host.mvcc.newest(key)?.ts ?? TS_ZERO) > readTs) job.changed.add(key);
    else if (takeNow(job, key)) granted++;
  }
  return readLocked({ ...job, keys: keys.slice(0, tried) });
}

/** Undefined: there is nothing that will be decided in a moment. */
function againWhenDecided(
  { replica, request, cancellation }: LockJob,
  holder: Holder | undefined,
): Promise<RangeReply> | undefined {
  if (holder?.isPrepare !== true) return undefined;
  const { clock, scheduler } = replica.host.env;
  const leftMs = holder.sinceMs + DECIDED_WITHIN_MS - clock.monotonicMs();
  if (leftMs <= 0) return undefined;
  const decided = new Promise<void>((resolve) => {
    const timer = scheduler.after(leftMs, resolve);
    void replica.waitForHolder(holder).then(() => {
      timer.cancel();
      resolve();
    });
  });
  return decided.then(() => replica.handle(request, cancellation));
}

/* ---------- in the queues ---------- */

/** Waits in the queues of the keys from `first` on. */
async function lockSlow(job: LockJob, first: number): Promise<RangeReply> {
  const { leader, request, keys, replica } = job;
  const deadline =
    request.timeoutMs > 0
      ? replica.host.env.clock.monotonicMs() + request.timeoutMs
      : Number.POSITIVE_INFINITY;
  for (let i = first; i < keys.length; i++) {
    const key = keys[i];
    if (job.cancellation?.isCancelled === true) return GIVEN_UP;
    if (key === undefined || takeNow(job, key)) continue;
    const { txnId, strength } = request;
    const wanted = { key, txnId, strength };
    const wasHeld = leader.locks.holdsKey(key, txnId);
    const outcome = await waitInQueue(replica, leader, wanted, deadline, job.cancellation);
    if (outcome === 'timeout') return { kind: 'lockRefused', reason: 'timeout' };
    if (outcome === 'cancelled') return GIVEN_UP;
    if (leader.isClosed) return notLeader(replica);
    // A split woke us, or has taken keys away that are still to come.
    const isSame = request.generation === replica.state.descriptor.generation;
    if (!isSame || !leader.locks.holdsKey(key, txnId)) return moved(replica);
    if (request.inSpans !== true) leader.locks.noteRowKey(txnId, key);
    else if (!wasHeld) leader.locks.noteSpanKey(txnId, key);
    job.taken.push(key);
  }
  // NB: what was granted since a split, a hand-over or a freeze was proposed has not gone along, and not to be told.
  return readAgain({ ...job, hasWaited: true });
}

export interface Wanted {
  readonly key: Key;
  readonly txnId: TxnId;
  readonly strength: LockStrength;
}

/** Waits for a lock in its queue, which it leaves at the deadline (monotonic ms) and when it is cancelled. */
export function waitInQueue(
  replica: Replica,
  leader: LeaderState,
  { key, txnId, strength }: Wanted,
  deadlineMs: number,
  cancellation: Cancellation | undefined,
): Promise<'granted' | 'timeout' | 'cancelled'> {
  if (cancellation?.isCancelled === true) return Promise.resolve('cancelled');
  replica.host.env.counters.lockWaits++;
  return new Promise((resolve) => {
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
  });
}

/** Steps 2 and 3; starts over after every wait. */
function readLocked(job: LockJob): MaybePromise<RangeReply> {
  const { replica, leader, request } = job;
  const holder = writerInTheWay(job);
  if (holder !== undefined) {
    const isLong = request.wait === 'nowait' && holder.isPrepare;
    if (isLong) return againWhenDecided(job, holder) ?? refuseNowait(job);
    return replica.waitForHolder(holder).then(() => readAgain({ ...job, hasWaited: true }));
  }
  // Whoever goes by the newest schema reads behind the change that made it.
  let newestTs = TS_ZERO;
  for (const { tableId, version } of request.fences) {
    const fence = replica.fences.newestFence(tableId);
    if (fence.version !== version) {
      return { kind: 'schemaMismatch', tableId, foundVersion: fence.version };
    }
    if (fence.ts > newestTs) newestTs = fence.ts;
  }
  const { mvcc, hlc } = replica.host;
  const rows: { value: Uint8Array | undefined; isGranted: boolean }[] = [];
  for (const key of job.keys) {
    if (job.skipped.has(key)) {
      rows.push({ value: undefined, isGranted: false });
      continue;
    }
    const newest = mvcc.newest(key);
    if (newest !== undefined && newest.ts > newestTs) newestTs = newest.ts;
    rows.push({ value: newest?.value, isGranted: !job.changed.has(key) });
  }
  for (const key of request.alsoRead) {
    const newest = mvcc.newest(key);
    if (newest !== undefined && newest.ts > newestTs) newestTs = newest.ts;
    rows.push({ value: newest?.value, isGranted: true });
  }
  hlc.forward(request.readTs);
  const now = hlc.read();
  // Nobody writes to the table from here on: what a schema change reads of it is to be the last that was written.
  if (request.fenceLocks.length > 0) newestTs = now;
  const isMoving = newestTs > request.readTs || request.isOpening;
  // RANGE-1: these are the rows of that snapshot only if no other leader has written at or below it.
  const snapshot = isMoving ? now : request.readTs;
  if (!replica.admitSnapshot(leader, snapshot)) {
    const raised = raiseCeiling(replica, leader, snapshot);
    return isPromise(raised) ? raised.then(() => readAgain(job)) : raised;
  }
  if (isMoving && request.revalidate.length > 0) {
    const fences = replica.fences.tablesOf(request.revalidate);
    for (const fence of replica.fences.spansOf(fences)) {
      const changing = leader.pending.writerOfSpan(fence, TS_MAX);
      if (changing !== undefined) return replica.waitForHolder(changing).then(() => readAgain(job));
    }
    const freezes = mvcc.freezeCount();
    const same = holdsWhatWasRead(job, fences);
    if (isPromise(same)) {
      return same.then((isSame) => readAgain({ ...job, disk: { isSame, freezes } }));
    }
    return locked(job, { rows, newestTs, hlc: now, isRevalidated: same });
  }
  return locked(job, { rows, newestTs, hlc: now, isRevalidated: true });
}

/** The disk is asked once: whatever is written later is in flight, which has been waited for, or in memory. */
function holdsWhatWasRead(
  { replica, request: { revalidate: reads, readTs }, disk }: LockJob,
  fences: readonly number[],
): MaybePromise<boolean> {
  if (readTs < replica.state.threshold) return false;
  if (disk === undefined) return areUnchanged(replica, { reads, fences }, readTs);
  if (!disk.isSame || !hasAllSince(replica.host.mvcc, disk.freezes)) return false;
  return areStillUnchanged(replica, { reads, fences }, readTs);
}

function readAgain(job: LockJob): MaybePromise<RangeReply> {
  const { replica, leader, request } = job;
  if (leader.isClosed || leader.isHandingOver) return notLeader(replica);
  if (request.generation !== replica.state.descriptor.generation) return moved(replica);
  if (!leader.isOpen) return leader.whenChanged().then(() => readAgain(job));
  return readLocked(job);
}

/** A write of what was locked, or of what is to be validated, that is not yet decided and published. */
function writerInTheWay(job: LockJob): Holder | undefined {
  const { pending } = job.leader;
  if (pending.size === 0) return undefined;
  for (const key of job.keys) {
    if (job.skipped.has(key)) continue;
    const holder = pending.writerOfKey(key, TS_MAX);
    if (holder !== undefined) return holder;
  }
  for (const key of job.request.alsoRead) {
    const holder = pending.writerOfKey(key, TS_MAX);
    if (holder !== undefined) return holder;
  }
  for (const { tableId } of job.request.fences) {
    const holder = pending.writerOfKey(job.replica.fences.keyOf(tableId), TS_MAX);
    if (holder !== undefined) return holder;
  }
  // Records of writers that had not locked anything: the change of the schema comes after them.
  for (const tableId of job.request.fenceLocks) {
    const holder = pending.readerOfKey(job.replica.fences.keyOf(tableId));
    if (holder !== undefined) return holder;
  }
  for (const span of job.request.revalidate) {
    const holder = pending.breakerOf(span, TS_MAX);
    if (holder !== undefined) return holder;
  }
  return undefined;
}

interface Found {
  readonly rows: readonly { value: Uint8Array | undefined; isGranted: boolean }[];
  readonly newestTs: Timestamp;
  readonly hlc: Timestamp;
  readonly isRevalidated: boolean;
}

function locked(job: LockJob, found: Found): RangeReply {
  const { rows, newestTs, hlc, isRevalidated } = found;
  const { replica, leader, request } = job;
  for (const id of request.fenceLocks)
    leader.locks.noteAsked(request.txnId, replica.fences.keyOf(id));
  const isGather = request.isOpening && isGatherWith(job);
  return {
    kind: 'locked',
    grant: grantOf(job),
    rows,
    newestTs,
    hlc,
    isRevalidated,
    isGather,
    hasWaited: job.hasWaited,
  };
}

/** NB: in the step in which the answer's HLC was read, so that the ceiling covers it (CLOCK-1). */
function isGatherWith({ replica, request }: LockJob): boolean {
  const { clock } = replica.host;
  return clock.isMajorityWith(txnNode(request.txnId)) && clock.reading() !== undefined;
}

function grantOf({ replica, leader, request }: LockJob): LockGrant {
  const { rangeId, generation } = replica.state.descriptor;
  const { term, epoch } = leader.locks.nameOf(request.txnId);
  return { rangeId, generation, term, epoch };
}

export function releaseLocks(leader: LeaderState, request: ReleaseRequest): RangeReply {
  leader.locks.release(request.txnId);
  return { kind: 'done' };
}

/** ROLLBACK TO SAVEPOINT. What is here ends also where the answer is that the range has moved. */
export function unlockKeys(
  replica: Replica,
  { locks }: LeaderState,
  { txnId, keys, weakened, fences, endsSpans, generation }: UnlockRequest,
): RangeReply {
  if (endsSpans === true) locks.unlockSpans(txnId);
  locks.unlock(txnId, [...keys, ...fences.map((id) => replica.fences.keyOf(id))]);
  for (const { key, strength } of weakened) locks.weaken(txnId, key, strength);
  const isAll = generation === 0 || generation === replica.state.descriptor.generation;
  return isAll ? { kind: 'done' } : moved(replica);
}

/** Does this leader still vouch for the locks it gave to the transaction? */
export function isGrantGood(leader: LeaderState, grant: LockGrant, txnId: TxnId): boolean {
  return grant.epoch === 0 || isBroken('TXN-6') || leader.locks.vouchesFor(txnId, grant);
}

export function checkGrant(
  replica: Replica,
  leader: LeaderState,
  request: CheckGrantRequest,
): MaybePromise<RangeReply> {
  const answer = (): RangeReply => {
    if (isGrantGood(leader, request.grant, request.txnId)) return { kind: 'done' };
    return { kind: 'refused', reason: 'lockLost', descriptors: [] };
  };
  // Without a lease, an entry that is applied says that nobody else leads.
  return replica.hasLease(leader) ? answer() : whenApplied(replica, leader, answer);
}

export function blockersOf(leader: LeaderState, request: BlockersRequest): RangeReply {
  const { txnId, all } = request;
  const { locks, lockJobs } = leader;
  const isWaiting = lockJobs.has(txnId);
  const reply = { kind: 'blockers', isWaiting, blockers: locks.blockersOf(txnId) } as const;
  if (all === undefined) return reply;
  const unknown = all.filter((each) => !lockJobs.has(each));
  return { ...reply, all: { waits: locks.waitsOf(all), unknown } };
}
