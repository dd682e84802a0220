/**
 * Sends a transaction's `reserve` requests (TXN-43), and keeps their claims alive until it ends.
 *
 * A transaction can queue at only one leader at a time. Claims for several are therefore first tried at all of them in
 * one round trip, and queue in their order only if some are taken.
 */
import { indexPrefixOf } from '../../../base/kv/keyspace.ts';
import type { Rerun, RerunSession } from '../../../base/kv/reruns.ts';
import type { Key } from '../../../base/span.ts';
import { intersectSpans, pointSpan, prefixSpan, spanContains } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import { routed } from '../../protocol/range-codec.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import type { ReserveRequest, Unrouted } from '../../protocol/requests.ts';
import type { FirmClaim } from '../../protocol/reservations.ts';
import type { Grants } from '../locks/grants.ts';
import type { LockOwner } from '../locks/lock-client.ts';
import { LockClient, lockRefusal } from '../locks/lock-client.ts';
import type { Place, RangeGroup } from '../routing/by-range.ts';
import { PARALLEL_RANGES_MAX, byRange, groupByRange } from '../routing/by-range.ts';
import type { TxnContext } from '../txn.ts';
import { HolderReports } from './holder-reports.ts';

export type ClaimingTxn = LockOwner &
  TxnContext<'self' | 'env' | 'router' | 'deadlocks'> & {
    readonly footprint: { readonly grants: Grants };
    waitCount: number;
  };

export interface ClaimingRun {
  readonly rerun: Rerun;
  readonly session: RerunSession;
}

interface Answered {
  readonly here: readonly FirmClaim[];
  readonly reply: RangeReply;
}

type Terms = Pick<ReserveRequest, 'rank' | 'isAhead' | 'timeoutMs' | 'waitMaxMs' | 'readTs'>;

/** A commit waits for an idle holder no longer than this, whatever that holder's own timeout is. */
const OF_COMMIT: Terms = {
  rank: 'preparing',
  isAhead: false,
  timeoutMs: 2500,
  waitMaxMs: 0,
  readTs: TS_MAX,
};

export class ClaimSender {
  readonly reports: HolderReports;
  readonly #txn: ClaimingTxn;

  constructor(txn: ClaimingTxn) {
    this.#txn = txn;
    this.reports = new HolderReports(txn.services, txn.footprint.grants);
  }

  leadsAll(claims: readonly FirmClaim[]): boolean {
    const { router, self } = this.#txn.services;
    return this.#groups(claims).every(({ range }) => router.leaderOf(range.rangeId) === self);
  }

  /** Resolves to true if the rows may be newer than `readTs`. */
  async send(claims: readonly FirmClaim[], run: ClaimingRun, readTs: Timestamp): Promise<boolean> {
    const terms = termsOf(run, readTs);
    const tried = this.#groups(claims).length > 1 ? await this.#tryAll(claims, terms) : undefined;
    return tried ?? this.#queue(claims, terms);
  }

  /** Takes the claims where they are free, and does not wait for the replies. */
  cast(claims: readonly FirmClaim[], run: ClaimingRun): void {
    for (const { range, items } of this.#groups(claims)) {
      const request = this.#begin(range, items, 'try', termsOf(run, TS_MAX));
      this.#txn.services.router.cast(routed(request, range));
    }
  }

  /**
   * Takes the claims of a rerun that has not begun, stage by stage. An open writer in a later range may still need an
   * earlier one, so the claims of a stage that queues stay `preparing` until its last is granted. Resolves like `send`.
   */
  async sendAhead(
    stages: readonly (readonly FirmClaim[])[],
    run: ClaimingRun,
    readTs = TS_MAX,
  ): Promise<boolean> {
    const terms = { ...termsOf(run, readTs), isAhead: true };
    const needsSeveral = stages.flatMap((claims) => this.#groups(claims)).length > 1;
    if (!needsSeveral) return this.#queue(stages.flat(), terms);
    const tried = await this.#tryAll(stages.flat(), terms);
    if (tried !== undefined) return tried;
    for (const claims of stages) {
      const isSpread = this.#groups(claims).length > 1;
      await this.#queue(claims, isSpread ? { ...terms, rank: 'preparing' } : terms);
      if (isSpread) await this.#atOnce(claims, (range) => this.#begin(range, [], 'try', terms));
    }
    return true;
  }

  /** Waits for the firm reservations at which a commit was refused. A leader knows only the spans of a large commit. */
  async waitToWrite(key: Key, isLarge: boolean): Promise<void> {
    const span = isLarge ? prefixSpan(indexPrefixOf(key) || key) : pointSpan(key);
    const claim = { mode: 'write', span, keys: isLarge ? [] : [key], filter: undefined } as const;
    await this.#queue([claim], OF_COMMIT);
  }

  /**
   * Resolves like `send`, or to undefined if a claim is taken. The others are then withdrawn, because holding them out
   * of order would form cycles.
   */
  async #tryAll(claims: readonly FirmClaim[], terms: Terms): Promise<boolean | undefined> {
    const all = await this.#atOnce(claims, (range, here) => this.#begin(range, here, 'try', terms));
    const granted = all.filter(({ reply }) => reply.kind === 'reserved');
    if (granted.length === all.length)
      return all.some(({ reply }) => reply.kind === 'reserved' && reply.isChanged);
    const held = granted.flatMap(({ here }) => here);
    await this.#atOnce(held, (range, here) => this.#begin(range, here, 'withdraw', terms));
    return undefined;
  }

  /** Sends requests that do not queue to all ranges of the claims. */
  async #atOnce(
    claims: readonly FirmClaim[],
    requestFor: (range: RangeDescriptor, here: readonly FirmClaim[]) => Unrouted<ReserveRequest>,
  ): Promise<Answered[]> {
    const { router } = this.#txn.services;
    const all: Answered[] = [];
    const visit = async (range: RangeDescriptor, here: readonly FirmClaim[]): Promise<boolean> => {
      const reply = await router.send(range, requestFor(range, here), this.#txn.sendOptions());
      if (reply.kind !== 'moved') all.push({ here, reply });
      return reply.kind !== 'moved';
    };
    await byRange(router, claims, placeClaim, visit, PARALLEL_RANGES_MAX.value);
    this.#txn.checkActive();
    return all;
  }

  async #queue(claims: readonly FirmClaim[], terms: Terms): Promise<boolean> {
    // Reads can overlap each other and a lock request, so they do not share the transaction's client.
    const client = new LockClient(this.#txn, this.#txn.footprint.grants);
    let isChanged = false;
    await byRange(this.#txn.services.router, claims, placeClaim, async (range, here) => {
      const reply = await client.reserve(range, this.#begin(range, here, 'queue', terms));
      this.#txn.checkActive();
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

  #groups(claims: readonly FirmClaim[]): RangeGroup<FirmClaim>[] {
    return groupByRange(this.#txn.services.router, claims, placeClaim);
  }

  /** Records a request before it is sent, because the leader may grant it even if the reply is lost. */
  #begin(
    range: RangeDescriptor,
    claims: readonly FirmClaim[],
    action: ReserveRequest['action'],
    terms: Terms,
  ): Unrouted<ReserveRequest> {
    this.#txn.checkActive();
    this.reports.noteFirmRequest(range, terms.timeoutMs);
    return { kind: 'reserve', txnId: this.#txn.txnId, claims, action, ...terms };
  }
}

function termsOf({ rerun, session }: ClaimingRun, readTs: Timestamp): Terms {
  const { reservationTimeoutMs: timeoutMs, lockTimeoutMs: waitMaxMs } = session;
  return { rank: rerun, isAhead: false, timeoutMs, waitMaxMs, readTs };
}

const placeClaim: Place<FirmClaim> = (router, claim, add) => {
  for (const range of router.covering(claim.span)) {
    const span = intersectSpans(claim.span, range);
    const keys = claim.keys.filter((key) => spanContains(range, key));
    if (span !== undefined && (keys.length > 0 || claim.keys.length === 0))
      add(range, { ...claim, span, keys });
  }
};
