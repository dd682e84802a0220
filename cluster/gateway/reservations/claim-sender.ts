/** Sends a transaction's `reserve` requests (TXN-43), and keeps their claims alive until it ends. */
import { Cancellation } from '../../../base/cancellation.ts';
import { indexPrefixOf } from '../../../base/kv/keyspace.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Rerun, RerunSession } from '../../../base/kv/reruns.ts';
import type { Key } from '../../../base/span.ts';
import { intersectSpans, pointSpan, prefixSpan, spanContains } from '../../../base/span.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import type { ReserveRequest, Unrouted } from '../../protocol/requests.ts';
import type { FirmClaim } from '../../protocol/reservations.ts';
import type { Grants } from '../locks/grants.ts';
import { LOCK_WAIT_MAX_MS, lockRefusal } from '../locks/lock-client.ts';
import type { Place } from '../routing/by-range.ts';
import { PARALLEL_RANGES_MAX, byRange, groupByRange } from '../routing/by-range.ts';
import type { SnapshotView, TxnContext } from '../txn.ts';
import { HolderReports } from './holder-reports.ts';

export type ClaimingTxn = TxnContext<'env' | 'router' | 'version' | 'deadlocks'> & {
  readonly footprint: { readonly grants: Grants };
  readonly snapshot: SnapshotView;
  waitCount: number;
};

type Terms = Pick<ReserveRequest, 'rank' | 'isAhead' | 'timeoutMs' | 'waitMaxMs'>;

/** A commit waits for an idle holder no longer than this, whatever that holder's own timeout is. */
const OF_COMMIT: Terms = { rank: 'preparing', isAhead: false, timeoutMs: 2500, waitMaxMs: 0 };

export class ClaimSender {
  readonly reports: HolderReports;
  readonly #txn: ClaimingTxn;

  constructor(txn: ClaimingTxn) {
    this.#txn = txn;
    this.reports = new HolderReports(txn.services, txn.footprint.grants);
  }

  /** Resolves to true if the rows may be newer than the snapshot. */
  send(claims: readonly FirmClaim[], rerun: Rerun, session: RerunSession): Promise<boolean> {
    return this.#sendAll(claims, termsOf(rerun, session));
  }

  /**
   * Takes the claims of a rerun that has not begun. An open writer in a later range may still need an earlier one, so
   * all claims stay `preparing` until the last is granted.
   */
  async sendAhead(
    claims: readonly FirmClaim[],
    rerun: Rerun,
    session: RerunSession,
  ): Promise<void> {
    const { router } = this.#txn.services;
    const terms = { ...termsOf(rerun, session), isAhead: true };
    const isSpread = groupByRange(router, claims, placeClaim).length > 1;
    await this.#sendAll(claims, isSpread ? { ...terms, rank: 'preparing' } : terms);
    const raise = async (range: RangeDescriptor): Promise<boolean> =>
      (await this.#request(range, [], terms)).kind === 'reserved';
    if (isSpread) await byRange(router, claims, placeClaim, raise, PARALLEL_RANGES_MAX);
  }

  /** Waits for the firm reservations at which a commit was refused. A leader knows only the spans of a large commit. */
  async waitToWrite(key: Key, isLarge: boolean): Promise<void> {
    const span = isLarge ? prefixSpan(indexPrefixOf(key) || key) : pointSpan(key);
    const claim = { mode: 'write', span, keys: isLarge ? [] : [key], filter: undefined } as const;
    await this.#sendAll([claim], OF_COMMIT);
  }

  async #sendAll(claims: readonly FirmClaim[], terms: Terms): Promise<boolean> {
    let isChanged = false;
    await byRange(this.#txn.services.router, claims, placeClaim, async (range, here) => {
      const reply = await this.#request(range, here, terms);
      if (reply.kind === 'lockRefused') throw lockRefusal(reply.reason);
      if (reply.kind !== 'reserved') return false;
      isChanged ||= reply.isChanged;
      if (reply.hasWaited) {
        this.#txn.waitCount++;
        if (terms.isAhead) this.#txn.services.env.counters.txnsHeldBack++;
      }
      return true;
    });
    return isChanged;
  }

  /** The wait has no limit, so the request is sent again if the deadlock detector finds that the leader has lost it. */
  async #request(
    range: RangeDescriptor,
    claims: readonly FirmClaim[],
    terms: Terms,
  ): Promise<RangeReply> {
    const txn = this.#txn;
    const { txnId, cancellation, services } = txn;
    txn.checkActive();
    if (cancellation.isCancelled) throw new KvError('cancelled', 'cancelled');
    const readTs = txn.snapshot.ts ?? TS_MAX;
    const request: Unrouted<ReserveRequest> = { kind: 'reserve', txnId, claims, readTs, ...terms };
    this.reports.noteFirmRequest(range, terms.timeoutMs);
    if (claims.length === 0) return services.router.send(range, request, txn.sendOptions());
    const given = new Cancellation().onBehalfOf(cancellation);
    const stop = (): void => given.cancel();
    cancellation.onCancel(stop);
    const unwatch = services.deadlocks.watch(txn.footprint.grants, range, stop, given);
    try {
      const options = { timeoutMs: LOCK_WAIT_MAX_MS, cancellation: given };
      const reply = await services.router.send(range, request, options);
      txn.checkActive();
      return reply;
    } catch (error) {
      if (!given.isCancelled) throw error;
    } finally {
      unwatch();
      cancellation.offCancel(stop);
    }
    return this.#request(range, claims, terms);
  }
}

function termsOf(rank: Rerun, { reservationTimeoutMs, lockTimeoutMs }: RerunSession): Terms {
  return { rank, isAhead: false, timeoutMs: reservationTimeoutMs, waitMaxMs: lockTimeoutMs };
}

const placeClaim: Place<FirmClaim> = (router, claim, add) => {
  for (const range of router.covering(claim.span)) {
    const span = intersectSpans(claim.span, range);
    const keys = claim.keys.filter((key) => spanContains(range, key));
    if (span !== undefined && (keys.length > 0 || claim.keys.length === 0))
      add(range, { ...claim, span, keys });
  }
};
