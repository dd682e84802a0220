/**
 * Sends a transaction's `reserve` requests, and keeps their claims alive until it ends. A transaction can queue at only
 * one leader at a time, so the requests go to one range after the other, in key order.
 */
import { indexPrefixOf } from '../../../base/kv/keyspace.ts';
import { type MaybePromise, isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../base/span.ts';
import { intersectSpans, pointSpan, prefixSpan, spanContains } from '../../../base/span.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import type { ReserveRequest } from '../../protocol/requests.ts';
import type { RowClaim } from '../../protocol/reservations.ts';
import type { Grants } from '../locks/grants.ts';
import type { LockOwner } from '../locks/lock-client.ts';
import { LockClient, lockRefusal } from '../locks/lock-client.ts';
import type { Place } from '../routing/by-range.ts';
import { byRange } from '../routing/by-range.ts';
import type { TxnContext } from '../txn.ts';
import { HolderReports, WITHDRAWAL } from './holder-reports.ts';

export type ClaimingTxn = LockOwner &
  TxnContext<'env' | 'router' | 'deadlocks'> & {
    readonly footprint: { readonly grants: Grants };
    waitCount: number;
    /** TXN-60: releases the row locks that were taken ahead, because the request may be waiting. */
    releaseAheadDuring(request: Promise<RangeReply>): Promise<RangeReply>;
  };

export interface Granted {
  /** Whether the rows may be newer than the timestamp of the request. */
  isChanged: boolean;
  hasWaited: boolean;
  /** The part of a scan's span that was reserved, if the request had a reach. */
  reached: Span | undefined;
}

type Terms = Pick<ReserveRequest, 'timeoutMs' | 'waitMaxMs' | 'readTs' | 'reach'> & {
  /** If set, `waitMaxMs` limits all such requests of the statement together. Later ones are not sent. */
  readonly sharesWaitMax?: boolean;
  readonly mustWin?: boolean;
};

/** A commit waits for an idle holder no longer than this, whatever that holder's own timeout is. */
const OF_COMMIT: Omit<Terms, 'waitMaxMs'> = { timeoutMs: 2500, readTs: TS_MAX, reach: undefined };

export class ClaimSender {
  readonly reports: HolderReports;
  /** How long the running statement has waited in requests with `sharesWaitMax`. */
  #sharedWaitMs = 0;
  readonly #txn: ClaimingTxn;

  constructor(txn: ClaimingTxn) {
    this.#txn = txn;
    this.reports = new HolderReports(txn.services, txn.footprint.grants);
  }

  beginStatement(): void {
    this.#sharedWaitMs = 0;
    this.reports.report();
  }

  /** Waits for the reservations at which a commit was refused. A leader knows only the spans of a large commit. */
  async waitToWrite(key: Key, isLarge: boolean, isSealed: boolean): Promise<void> {
    const span = isLarge ? prefixSpan(indexPrefixOf(key) || key) : pointSpan(key);
    const claim = { mode: 'write', span, keys: isLarge ? [] : [key], filter: undefined } as const;
    const waitMaxMs = isSealed ? 0 : (this.#txn.options.lockTimeoutMs?.() ?? 0);
    await this.send([claim], { ...OF_COMMIT, waitMaxMs, mustWin: isSealed });
  }

  /** Gives up all reservations in the ranges of the claims. It waits for the replies, so that no later request overtakes it. */
  withdraw(claims: readonly RowClaim[]): MaybePromise<unknown> {
    const txn = this.#txn;
    const client = new LockClient(txn, txn.footprint.grants);
    const request = { kind: 'reserve', txnId: txn.txnId, ...WITHDRAWAL } as const;
    return byRange(txn.services.router, claims, placeClaim, (range) =>
      thenMaybe(client.reserve(range, request), ({ kind }) => kind === 'done'),
    );
  }

  send(claims: readonly RowClaim[], terms: Terms): MaybePromise<Granted> {
    const txn = this.#txn;
    // Reads can overlap each other and a lock request, so they do not share the transaction's client.
    const client = new LockClient(txn, txn.footprint.grants);
    const granted: Granted = { isChanged: false, hasWaited: false, reached: undefined };
    const visit = (range: RangeDescriptor, here: readonly RowClaim[]): MaybePromise<boolean> => {
      txn.checkActive();
      const { timeoutMs, readTs, sharesWaitMax = false } = terms;
      const waitMaxMs = terms.waitMaxMs - (sharesWaitMax ? this.#sharedWaitMs : 0);
      if (sharesWaitMax && waitMaxMs <= 0) return true;
      const { clock } = txn.services.env;
      const sentMs = sharesWaitMax ? clock.monotonicMs() : 0;
      this.reports.noteRequest(range, terms.timeoutMs);
      // After a split, the scan's span has several parts, and only one of them could use the reach.
      const reach = here[0]?.span === claims[0]?.span ? terms.reach : undefined;
      const { txnId } = txn;
      const sent = client.reserve(range, {
        kind: 'reserve',
        txnId,
        claims: here,
        action: terms.mustWin === true ? 'win' : 'queue',
        timeoutMs,
        waitMaxMs,
        readTs,
        reach,
      });
      return thenMaybe(isPromise(sent) ? txn.releaseAheadDuring(sent) : sent, (reply) => {
        txn.checkActive();
        if (reply.kind === 'lockRefused') throw lockRefusal(reply.reason);
        if (reply.kind !== 'reserved') return false;
        granted.isChanged ||= reply.isChanged;
        granted.hasWaited ||= reply.hasWaited;
        granted.reached = reply.reached;
        if (reply.hasWaited) txn.waitCount++;
        if (reply.hasWaited && sharesWaitMax)
          this.#sharedWaitMs += Math.ceil(clock.monotonicMs() - sentMs);
        return true;
      });
    };
    return thenMaybe(byRange(txn.services.router, claims, placeClaim, visit), () => granted);
  }
}

const placeClaim: Place<RowClaim> = (router, claim, add) => {
  const ranges = router.covering(claim.span);
  for (let i = 0; i < ranges.length; i++) {
    const range = ranges[i] as RangeDescriptor;
    if (ranges.length === 1) {
      add(range, claim);
      return;
    }
    const span = intersectSpans(claim.span, range);
    const keys = claim.keys.filter((key) => spanContains(range, key));
    if (span !== undefined && (keys.length > 0 || claim.keys.length === 0))
      add(range, { ...claim, span, keys });
  }
};
