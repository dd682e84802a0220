/**
 * Seals a block before one of its statements replies (TXN-63). One request to each leader concerned confirms the new
 * optimistic locks, announces the new writes, and claims and validates the new reads. No other transaction can then
 * commit anything that would refuse the block's commit.
 *
 * Each attempt is a *step*. The leaders keep the seals of a failed step, and those of a run that has been replayed, so
 * that they protect the next run. They are released once a later step has succeeded.
 *
 * A commit that has not been sealed uses the same request to wait for the seals of others.
 */
import { must } from '../../../base/assert.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { allEnded, isPromise, type MaybePromise } from '../../../base/maybe-promise.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { appended } from '../../../base/short-list.ts';
import type { Key } from '../../../base/span.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import type { RowLock } from '../../protocol/requests.ts';
import type { HeldSeals } from '../locks/lock-census.ts';
import { LockClient, type LockOwner, lockRefusal } from '../locks/lock-client.ts';
import type { TableLocks } from '../locks/table-locks.ts';
import { type Change, type RevalidatingTxn, tryPredicateReads } from '../reads/revalidation.ts';
import { PARALLEL_RANGES_MAX, requireFewMoves } from '../routing/by-range.ts';
import type { TxnContext } from '../txn.ts';
import {
  type AssumedLocks,
  type SealPart,
  type SealedFootprint,
  SealedSoFar,
} from './unsealed-work.ts';

type Txn = TxnContext<'env' | 'router'> &
  LockOwner &
  RevalidatingTxn & {
    readonly footprint: SealedFootprint;
    readonly assumedLocks: readonly AssumedLocks[];
    readonly tableLocks: Pick<TableLocks, 'waitAtCommit'>;
    waitCount: number;
    /** Reports that the transaction has given up its seals in a cycle. */
    noteSealCycle(): void;
  };

/** The seals of a step that has succeeded, and covers writes. */
interface Batch {
  readonly step: number;
  /** The write buffer's sequence number, and the entries of the write log before the step. */
  readonly seq: number;
  readonly writeCount: number;
}

const NO_LOCKS: readonly RowLock[] = [];

export class TxnSeals implements HeldSeals {
  /** True during the COMMIT of a block whose last statement was sealed. */
  isCommitting = false;
  /** Counts how often all seals were released, which can happen during a step. */
  losses = 0;
  readonly #txn: Txn;
  readonly #sealed = new SealedSoFar();
  #batches: Batch[] = [];
  /** The number of the next step. */
  #step = 0;
  /** The first steps whose claims and intents are no longer needed after the next success. */
  #staleClaims = Infinity;
  #staleIntents = Infinity;
  /** The read set and the write buffer that the seals describe. A replay replaces both. */
  #run: Pick<SealedFootprint, 'reads' | 'writes'>;
  #releasedAt = 0;

  constructor(txn: Txn) {
    const { reads, writes, grants } = txn.footprint;
    this.#txn = txn;
    this.#run = { reads, writes };
    grants.seals = this;
  }

  /** Returns the change that has invalidated a read, or undefined if the block is sealed. Throws like `lock`. */
  *seal(): Steps<Change | undefined> {
    const txn = this.#txn;
    const { footprint, services } = txn;
    for (let regroupings = 0; ;) {
      if (footprint.deferred.mayFail) yield* wait(footprint.deferred.flush('any'));
      this.#followReplacements();
      const losses = this.losses;
      const parts = this.#sealed.partsOf(footprint, services.router, this.#assumedLocks(), true);
      const step = this.#step;
      const outcome = parts.length === 0 ? 'granted' : yield* this.#send(parts, false);
      if (outcome === 'granted' && losses === this.losses) {
        this.#noteSuccess(step, parts);
        if (!footprint.deferred.mayFail) return undefined;
      }
      if (outcome === 'moved') requireFewMoves(++regroupings);
      if (typeof outcome === 'object' && !(yield* wait(tryPredicateReads(txn, outcome.key))))
        return outcome;
    }
  }

  /** Waits until no seal of another transaction stands in the way of the commit, and keeps later ones behind it. */
  *clearCommit(): Steps<void> {
    const { footprint, services } = this.#txn;
    for (let regroupings = 0; ;) {
      const losses = this.losses;
      const parts = new SealedSoFar().partsOf(footprint, services.router, NO_LOCKS, false);
      const outcome = yield* this.#send(parts, true);
      if (outcome === 'granted' && losses === this.losses) return;
      if (outcome === 'moved') requireFewMoves(++regroupings);
    }
  }

  #assumedLocks(): readonly RowLock[] {
    let all = NO_LOCKS;
    for (const { unconfirmed } of this.#txn.assumedLocks)
      all = all.length === 0 ? unconfirmed : all.concat(unconfirmed);
    return all;
  }

  #followReplacements(): void {
    const { reads, writes } = this.#txn.footprint;
    if (this.#run.writes !== writes) {
      this.#run = { reads, writes };
      this.#forgetAll();
    }
    if (!reads.isReplaced) return;
    this.#staleClaims = 0;
    this.#sealed.forgetTables();
  }

  #forgetAll(): void {
    this.#staleClaims = this.#staleIntents = 0;
    this.#batches = [];
    this.#sealed.forgetIntents(0);
    this.#run.reads.forgetSeals();
  }

  #noteSuccess(step: number, parts: readonly SealPart[]): void {
    const { footprint } = this.#txn;
    const { seq } = footprint.writes;
    if (seq !== this.#batches.at(-1)?.seq)
      this.#batches = appended(this.#batches, { step, seq, writeCount: this.#sealed.writeCount });
    this.#sealed.add(footprint, parts);
    if (Math.min(this.#staleClaims, this.#staleIntents) < step)
      this.#unseal(this.#staleClaims, this.#staleIntents, step);
    this.#staleClaims = this.#staleIntents = Infinity;
  }

  /* ---------- sending ---------- */

  /**
   * Asks all leaders at once. A transaction can queue at only one leader at a time, so it then waits at the busy ones in
   * key order. After `again` or `moved`, the caller must take another step.
   */
  *#send(parts: SealPart[], isCommit: boolean): Steps<'granted' | 'again' | 'moved' | Change> {
    const step = this.#step++;
    this.#staleClaims = Math.min(this.#staleClaims, step);
    this.#staleIntents = Math.min(this.#staleIntents, step);
    let replies: RangeReply[];
    if (parts.length === 1) {
      const sent = this.#request(must(parts[0]), step, isCommit, true);
      replies = [isPromise(sent) ? yield* wait(sent) : sent];
    } else replies = yield* wait(this.#tryAll(parts, step, isCommit));
    if (!this.#noteLocks(parts, replies)) {
      reached('seal: an optimistic lock was not available');
      for (const locks of this.#txn.assumedLocks) yield* wait(locks.takeAll());
      return 'again';
    }
    for (const reply of replies)
      if (reply.kind === 'sealed' && reply.outcome === 'changed') return { key: reply.changedKey };
    for (let i = 0; i < parts.length; i++) {
      let reply = must(replies[i]);
      if (reply.kind === 'sealed' && reply.outcome === 'busy')
        reply = yield* wait(this.#request(must(parts[i]), step, isCommit, true));
      if (reply.kind !== 'sealed') return yield* this.#overcome(reply);
      if (reply.outcome === 'changed') return { key: reply.changedKey };
      for (const row of reply.counters) this.#txn.footprint.deferred.checkIncrement(row);
    }
    return 'granted';
  }

  async #tryAll(
    parts: readonly SealPart[],
    step: number,
    isCommit: boolean,
  ): Promise<RangeReply[]> {
    const replies: RangeReply[] = [];
    while (replies.length < parts.length) {
      const some = parts.slice(replies.length, replies.length + PARALLEL_RANGES_MAX.value);
      const sent = some.map(async (part) => this.#request(part, step, isCommit, false));
      replies.push(...(await allEnded(sent)));
    }
    return replies;
  }

  #request(
    part: SealPart,
    step: number,
    isCommit: boolean,
    mayWait: boolean,
  ): MaybePromise<RangeReply> {
    const txn = this.#txn;
    const { grants } = txn.footprint;
    txn.checkActive();
    grants.noteSealRequest(part.range.rangeId);
    return new LockClient(txn, grants).seal(part.range, {
      kind: 'seal',
      txnId: txn.txnId,
      step,
      isCommit,
      work: part.work,
      locks: part.locks,
      readTs: txn.snapshot.ts ?? TS_MAX,
      mayWait,
      timeoutMs: this.isCommitting ? 0 : (txn.options.lockTimeoutMs?.() ?? 0),
    });
  }

  /** Returns false if a lock has not been granted. All then stay unconfirmed, because later ones must be given back. */
  #noteLocks(parts: readonly SealPart[], replies: readonly RangeReply[]): boolean {
    const txn = this.#txn;
    txn.checkActive();
    let isGranted = true;
    for (let i = 0; i < parts.length; i++) {
      const reply = must(replies[i]);
      if (reply.kind === 'lockRefused' && reply.reason === 'notAvailable') return false;
      if (reply.kind === 'sealed' && reply.hasWaited) txn.waitCount++;
      isGranted &&= reply.kind === 'sealed' || must(parts[i]).locks.length === 0;
    }
    for (let i = 0; isGranted && i < parts.length; i++) {
      const [part, reply] = [must(parts[i]), must(replies[i])];
      if (reply.kind !== 'sealed' || reply.grant === undefined) continue;
      for (const locks of txn.assumedLocks) locks.noteGranted(part.locks, reply.grant, part.range);
      part.locks = [];
    }
    // A transaction that waits for a seal must not have locks which follow an unconfirmed one.
    return (
      isGranted || !replies.some((reply) => reply.kind === 'sealed' && reply.outcome === 'busy')
    );
  }

  /** Handles a reply that neither grants nor fails the seal, or throws the client's error. */
  *#overcome(reply: RangeReply): Steps<'again' | 'moved'> {
    const txn = this.#txn;
    txn.check(reply);
    if (reply.kind === 'refused' && reply.reason === 'tableLock') {
      yield* wait(txn.tableLocks.waitAtCommit(must<Key>(reply.changedKey)));
      return 'again';
    }
    if (reply.kind !== 'lockRefused') return 'moved';
    if (reply.reason === 'tooMany')
      throw new KvError(
        'out_of_memory',
        'A leader has no room to protect what this transaction has read and written.',
      );
    if (reply.reason === 'cycle') txn.noteAborted();
    throw lockRefusal(reply.reason);
  }

  /* ---------- releases ---------- */

  /** Releases the intents of the writes after `seq`. The reads stay, because the client has seen them (TXN-26). */
  rollbackTo(seq: number): void {
    if (this.#run.writes !== this.#txn.footprint.writes) return;
    const batches = this.#batches;
    let first: Batch | undefined;
    while ((batches.at(-1)?.seq ?? 0) > seq) first = batches.pop();
    if (first !== undefined) this.#sealed.forgetIntents(first.writeCount);
    const from = Math.min(first?.step ?? Infinity, this.#staleIntents);
    if (from < this.#step) this.#unseal(Infinity, from, this.#step);
  }

  /** Releases all seals. The running statement, or the next one, must seal everything again. */
  #giveUp(): void {
    this.losses++;
    this.#forgetAll();
    this.#unseal(0, 0, this.#step);
  }

  /** Call this if the transaction has no writes any more. It needs no seals to commit. */
  releaseAll(): void {
    if (this.#releasedAt < this.#step) this.#giveUp();
    this.#releasedAt = this.#step;
  }

  leaveCycle(): void {
    reached('seal: given up in a cycle');
    this.#txn.services.env.counters.sealCycles++;
    this.#txn.noteSealCycle();
    this.#giveUp();
  }

  /** A lost request only leaves seals until the transaction ends. The deadlock detector repeats its own. */
  #unseal(claimsFrom: number, intentsFrom: number, until: number): void {
    const { txnId, footprint, services } = this.#txn;
    for (const rangeId of footprint.grants.rangeIds)
      services.router.cast({
        kind: 'unseal',
        rangeId,
        generation: 0,
        txnId,
        claimsFrom: Math.min(claimsFrom, until),
        intentsFrom: Math.min(intentsFrom, until),
        until,
      });
  }
}
