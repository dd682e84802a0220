/**
 * Evaluates a seal (TXN-63). It confirms the block's optimistic locks, waits for what would refuse its commit, grants
 * the seal, and validates its reads. After any wait it checks everything again, so a grant is one synchronous step.
 *
 * A seal whose reads have changed stays granted. It protects the statement's next run, after which the gateway
 * releases it.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import { indexPrefixOf, tableIdOf } from '../../../base/kv/keyspace.ts';
import type { FilteredRead } from '../../../base/kv/read-filter.ts';
import { type MaybePromise, isPromise } from '../../../base/maybe-promise.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { type Key, type Span, existenceCheckOf, pointSpan } from '../../../base/span.ts';
import { type Steps, run, wait } from '../../../base/steps.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { RangeReply, SealedReply } from '../../protocol/replies.ts';
import type { LockGrant, SealRequest, Write } from '../../protocol/requests.ts';
import { NO_INTENTS, type SealedWork } from '../../protocol/seals.ts';
import type { Replica } from '../../replica/replica.ts';
import { unsettledReads } from '../commit/filtered-reads.ts';
import type { LeaderState } from '../leader-state.ts';
import { queueWait } from '../leader-waits.ts';
import { asLockJob, waitInQueue } from '../locks/eval-lock.ts';
import { tryLock } from '../locks/eval-try-lock.ts';
import { areUnchanged, changedKeyOf, firstSpanWriter } from '../reads/eval-read.ts';
import { refused } from '../replies.ts';
import type { Claim } from '../reservations/reservation-claims.ts';
import { acquireClaim, claimsOfSeal } from '../reservations/reservation-waits.ts';
import { ConflictSearch } from './seal-conflicts.ts';
import { bytesOf } from './seal-holder.ts';
import { SealSet } from './seal-set.ts';
import { SealWaiter } from './seal-table.ts';

/** A transaction may have this much in a range even if the node's memory for claims is used up. */
const GUARANTEED_BYTES = 64 << 10;

/** A provisional conflict is judged again at this interval, because the commit that causes it ends soon. */
const PROVISIONAL_MS = 10;

const CANCELLED: RangeReply = { kind: 'unavailable', reason: 'the seal was canceled' };
const TIMED_OUT: RangeReply = { kind: 'lockRefused', reason: 'timeout' };

export function sealWork(
  replica: Replica,
  leader: LeaderState,
  request: SealRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  const reply = run(new SealJob(replica, leader, request, cancellation).run());
  return isPromise(reply) ? asLockJob(leader, request.txnId, reply) : reply;
}

class SealJob {
  readonly #replica: Replica;
  readonly #leader: LeaderState;
  readonly #request: SealRequest;
  readonly #cancellation: Cancellation | undefined;
  readonly #work: SealedWork;
  readonly #deadlineMs: number;
  #waiter: SealWaiter | undefined;
  #grant: LockGrant | undefined;
  #hasWaited = false;
  /** Its places among the reservations, which keep later ones behind it. */
  #claims: Claim[] | undefined;
  /** The row of an increment whose lock it has been granted, only to know that the earlier holders have ended. */
  #turn: Key | undefined;
  /** The rows by which the index entries of its reads were judged. */
  readonly #judgedRows: FilteredRead[] = [];

  constructor(
    replica: Replica,
    leader: LeaderState,
    request: SealRequest,
    cancellation: Cancellation | undefined,
  ) {
    this.#replica = replica;
    this.#leader = leader;
    this.#request = request;
    this.#cancellation = cancellation;
    this.#work = request.work;
    const { timeoutMs } = request;
    this.#deadlineMs = timeoutMs > 0 ? replica.host.env.clock.monotonicMs() + timeoutMs : Infinity;
  }

  *run(): Steps<RangeReply> {
    let reply: RangeReply | undefined;
    try {
      reply = (yield* this.#lock()) ?? (yield* this.#acquire());
    } finally {
      const { seals, reservations } = this.#leader;
      this.#endTurn();
      if (this.#waiter !== undefined) seals.leave(this.#waiter);
      if (this.#claims !== undefined) for (const claim of this.#claims) reservations.remove(claim);
    }
    // A seal that was granted after a split or a transfer had been proposed would not reach the next leader.
    if (reply === undefined && !this.#hasMoved) reply = yield* this.#validate();
    return reply ?? (yield* wait(this.#replica.handle(this.#request, this.#cancellation)));
  }

  get #hasMoved(): boolean {
    const { generation } = this.#replica.state.descriptor;
    return !this.#leader.isOpen || generation !== this.#request.generation;
  }

  #reply(outcome: SealedReply['outcome'], changedKey?: Key): SealedReply {
    const [grant, hasWaited] = [this.#grant, this.#hasWaited];
    const hasCounters =
      outcome === 'granted' && !this.#request.isCommit && this.#work.increments.length > 0;
    const counters = hasCounters ? this.#counters() : NO_INTENTS.writes;
    return { kind: 'sealed', outcome, changedKey, grant, hasWaited, counters };
  }

  #counters(): Write[] {
    return this.#work.increments.flatMap(({ key, before }) =>
      [
        this.#replica.host.mvcc.newest(key)?.value,
        ...(this.#leader.pending.valuesOf(key)?.slice(-1) ?? [undefined]),
      ]
        .filter((value) => value === undefined || Buffer.compare(value, before) !== 0)
        .map((value) => ({ key, value: value ?? null })),
    );
  }

  *#lock(): Steps<RangeReply | undefined> {
    const { rangeId, generation, txnId, locks } = this.#request;
    if (!this.#leader.reservations.isEmpty) this.#leader.reservations.noteProgress(txnId);
    if (locks.length === 0) return undefined;
    const asked = { kind: 'tryLock', rangeId, generation, txnId, locks, isAwaited: true } as const;
    const trying = tryLock(this.#replica, this.#leader, asked);
    const reply = isPromise(trying) ? yield* wait(trying) : trying;
    if (reply.kind !== 'locked') return reply;
    this.#grant = reply.grant;
    return undefined;
  }

  /** Returns undefined if the seal has been granted, or the range has moved. */
  *#acquire(): Steps<RangeReply | undefined> {
    const { clock } = this.#replica.host.env;
    while (!this.#hasMoved) {
      if (this.#cancellation?.isCancelled === true) return CANCELLED;
      const refusal = this.#refusal();
      if (refusal !== undefined) return refusal;
      const startWait = this.#reservationWait() ?? this.#lockWait() ?? this.#sealWait();
      if (startWait === undefined) {
        this.#grantSeal();
        return undefined;
      }
      this.#endTurn();
      if (!this.#request.mayWait) return this.#reply('busy');
      if (clock.monotonicMs() >= this.#deadlineMs) return TIMED_OUT;
      // A block whose reads have changed would wait in vain.
      const changedKey = this.#hasWaited ? undefined : this.#changedKey();
      if (changedKey !== undefined) return this.#reply('changed', changedKey);
      reached('seal: a request waited');
      this.#hasWaited = true;
      const failure = yield* startWait();
      if (failure !== undefined) return failure;
    }
    return undefined;
  }

  #refusal(): RangeReply | undefined {
    const { txnId, isCommit } = this.#request;
    const { locks, seals } = this.#leader;
    if (isCommit) return undefined;
    if (seals.memory.isFull) {
      const bytes = (seals.holderOf(txnId)?.bytes ?? 0) + bytesOf(this.#work);
      if (bytes > GUARANTEED_BYTES) return { kind: 'lockRefused', reason: 'tooMany' };
    }
    if (!locks.hasClaims) return undefined;
    // A bulk write has no row locks that imply the table's shared lock.
    for (const { tableId } of this.#work.planned) {
      const fence = this.#replica.fences.keyOf(tableId);
      if (locks.hasConflictingHolder(fence, txnId, 'share'))
        return { ...refused('tableLock'), changedKey: fence };
      if (locks.isClaimed(fence)) locks.tryAcquire(fence, txnId, 'share');
    }
    return undefined;
  }

  /* Each of the next three methods returns a function that performs a wait, or undefined if none is needed. */

  #reservationWait(): (() => Steps<RangeReply | undefined>) | undefined {
    const { reservations } = this.#leader;
    if (reservations.isEmpty || this.#request.isCommit || this.#claims !== undefined)
      return undefined;
    const claims = claimsOfSeal(this.#replica, this.#leader, this.#request);
    if (!claims.some((claim) => reservations.wouldWait(claim))) return undefined;
    return this.#waitForReservations.bind(this, claims);
  }

  *#waitForReservations(claims: Claim[]): Steps<RangeReply | undefined> {
    this.#claims = claims;
    for (const claim of claims) {
      yield* wait(acquireClaim(this.#leader, this.#request, claim, this.#cancellation));
      if (claim.refusal !== undefined) return { kind: 'lockRefused', reason: claim.refusal };
    }
    return undefined;
  }

  /** The commit of an increment must not wait for a row lock, where it could be in a deadlock. */
  #lockWait(): (() => Steps<RangeReply | undefined>) | undefined {
    const leader = this.#leader;
    const { txnId, isCommit } = this.#request;
    if (isCommit) return undefined;
    for (const { key } of this.#work.increments) {
      const isLocked = leader.locks.hasConflictingHolder(key, txnId, 'no key update');
      if (isLocked && !leader.isLockedForQueuedProgram(key))
        return this.#waitForLock.bind(this, key);
    }
    return undefined;
  }

  *#waitForLock(key: Key): Steps<RangeReply | undefined> {
    const [leader, request] = [this.#leader, this.#request];
    const wanted = { key, txnId: request.txnId, strength: 'update' } as const;
    leader.turns.set(request.txnId, (this.#turn = key));
    yield* wait(
      waitInQueue(this.#replica, leader, wanted, this.#deadlineMs, this.#cancellation, request),
    );
    return undefined;
  }

  #endTurn(): void {
    if (this.#turn === undefined) return;
    const { txnId } = this.#request;
    this.#leader.turns.delete(txnId);
    this.#leader.locks.releaseKeys(txnId, [this.#turn]);
    this.#turn = undefined;
  }

  #sealWait(): (() => Steps<undefined>) | undefined {
    const { seals } = this.#leader;
    const { txnId } = this.#request;
    if (!seals.hasHolderBeside(txnId)) return undefined;
    const set = this.#waiter?.set ?? new SealSet(this.#work);
    const waiter = (this.#waiter ??= new SealWaiter(txnId, set));
    this.#judgedRows.length = 0;
    const claimRow = (read: FilteredRead): boolean => this.#judgedRows.push(read) > 0;
    const search = new ConflictSearch(this.#replica);
    if (!seals.blocksSeal(waiter, set, search, claimRow)) return undefined;
    return this.#waitForSeals.bind(this, waiter, search.isProvisional ? PROVISIONAL_MS : Infinity);
  }

  *#waitForSeals(waiter: SealWaiter, waitMaxMs: number): Steps<undefined> {
    const [leader, deadlineMs] = [this.#leader, this.#deadlineMs];
    const untilMs = Math.min(deadlineMs, this.#replica.host.env.clock.monotonicMs() + waitMaxMs);
    const woken = leader.seals.wait(waiter, untilMs, this.#cancellation);
    const { blockers } = waiter;
    yield* wait(queueWait(leader, this.#request, 'seal wait', woken, { blockers, deadlineMs }));
  }

  #grantSeal(): void {
    const { txnId, step, isCommit } = this.#request;
    const holder = this.#leader.seals.grant({ txnId, step, isCommit, work: this.#work });
    for (const read of this.#judgedRows) holder.claimRow(read);
  }

  /* ---------- validation ---------- */

  get #reads(): readonly FilteredRead[] {
    const { reads, increments } = this.#work;
    if (increments.length === 0) return reads;
    return reads.concat(increments.map(({ key }) => existenceCheckOf(key)));
  }

  /** Finds an applied change quickly, or else returns undefined. */
  #changedKey(): Key | undefined {
    const unfiltered = this.#work.reads.filter(({ filter }) => filter === undefined);
    const rows = this.#replica.fences.rowsIn(unfiltered);
    return changedKeyOf(this.#replica, rows, this.#request.readTs);
  }

  /**
   * Validates like a commit. The seal keeps out later conflicting writes, so only those in flight are awaited. Returns
   * undefined if the range has moved.
   */
  *#validate(): Steps<RangeReply | undefined> {
    const [replica, leader, request] = [this.#replica, this.#leader, this.#request];
    const { readTs, isCommit } = request;
    const { fences, planned, wholeRows } = this.#work;
    if (isCommit) return this.#reply('granted');
    if (readTs < replica.state.threshold) return { kind: 'tooOld' };
    const asked = { request, reads: this.#reads, fromTs: readTs };
    const tables = planned.length === 0 ? fences : [...fences, ...planned.map(idOf)];
    while (!this.#hasMoved) {
      const rows = new Set<Key>();
      const reads = unsettledReads(replica, leader, asked, rows);
      const writing = reads instanceof Promise ? reads : this.#whenWritten(reads, tables);
      if (reads instanceof Promise || writing !== undefined) {
        yield* wait(writing);
        continue;
      }
      for (const { tableId, version } of planned) {
        const foundVersion = replica.fences.newest(tableId);
        if (foundVersion !== version) return { kind: 'schemaMismatch', tableId, foundVersion };
      }
      const unclaimed = rows.size === 0 ? undefined : this.#claimRows(rows);
      if (unclaimed !== undefined) return this.#reply('changed', unclaimed);
      const isWidened = replica.fences.firstWidened(wholeRows, wholeRows, readTs) !== undefined;
      const validating = !isWidened && areUnchanged(replica, { reads, fences }, readTs);
      if (isPromise(validating) ? yield* wait(validating) : validating)
        return this.#reply('granted');
      reached('seal: a read had changed');
      return this.#reply('changed', changedKeyOf(replica, reads, readTs));
    }
    return undefined;
  }

  #whenWritten(reads: readonly Span[], tables: readonly number[]): Promise<void> | undefined {
    const [replica, leader] = [this.#replica, this.#leader];
    if (leader.pending.size === 0) return undefined;
    const writer =
      firstSpanWriter(leader, reads, TS_MAX) ??
      firstSpanWriter(leader, replica.fences.spansOf(tables), TS_MAX);
    return writer && replica.waitForHolder(writer, this.#request);
  }

  /**
   * Claims the rows by which validation has judged changed index entries. It does not tell for which scan, so each row
   * gets the filters of all scans of its table. Returns a row for which there is no room.
   */
  #claimRows(rows: ReadonlySet<Key>): Key | undefined {
    const holder = this.#leader.seals.holderOf(this.#request.txnId);
    for (const row of rows)
      for (const { start, filter } of this.#work.reads) {
        const isOfIndex =
          tableIdOf(start) === tableIdOf(row) && indexPrefixOf(start) !== indexPrefixOf(row);
        if (filter === undefined || !isOfIndex) continue;
        if (holder?.claimRow({ ...pointSpan(row), filter }) !== true) return row;
      }
    return undefined;
  }
}

function idOf({ tableId }: { readonly tableId: number }): number {
  return tableId;
}
