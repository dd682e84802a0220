/**
 * The gateway's record of a transaction's row locks (TXN-6). It tracks:
 *
 * - the lock requests in order, so that ROLLBACK TO can release the locks taken after a savepoint;
 * - the grants, which are the leaders' receipts for the locks, and which COMMIT sends back for verification;
 * - the ranges to notify when the transaction ends.
 *
 * A leader may have granted a request even if its reply was lost, so locks are recorded when they are requested. Locks
 * survive splits and merges, so each lock is linked to the grant that first gave it. At COMMIT, the range that now has
 * the key must still recognize that grant. A grant is not verified in a range where it covers no locks.
 *
 * Beyond `bulkSizes.rowLocks` keys, rows get span locks (leader/locks/span-locks.ts), and only the lowest and highest
 * key are recorded. Span locks are released together: when the transaction ends, or when it rolls back to a savepoint
 * before the first of them.
 *
 * The maps are allocated only when the transaction first requests a lock.
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { TxnId } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isPromise } from '../../../base/maybe-promise.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import {
  intersectSpans,
  spanContains,
  spanCovers,
  spanHasAll,
  spansOverlap,
  spanHull,
  coveringSpan,
} from '../../../base/span.ts';
import type { LockGroup } from '../../../base/lock-group.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { includes } from '../../../base/kv/lock-strength.ts';
import type { KvError } from '../../../base/kv/kv-errors.ts';
import { LeaderChange } from '../../../base/kv/kv-errors.ts';
import { TABLES_SPAN, tableSpan } from '../../../base/kv/keyspace.ts';
import { appended, filtered } from '../../../base/short-list.ts';
import { byRange, placeSpan } from '../routing/by-range.ts';
import type { LockGrant, LockRequest, UnlockRequest } from '../../protocol/requests.ts';
import type { FenceUnlock, Unlocked } from './unlock.ts';
import { unlock } from './unlock.ts';
import type { HeldSeals, LockCensus } from './lock-census.ts';
import type { LocalReplicas } from '../reads/local-replicas.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { SendOptions } from '../routing/range-sender.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface GrantPorts {
  readonly router: RangeRouter;
  readonly census: LockCensus;
  readonly replicas: Pick<LocalReplicas, 'voterTerm'>;
}

/**
 * The limit on the total key bytes of a transaction's row locks. Further rows get span locks. The limit is below what a
 * leadership transfer can preserve.
 */
const KEY_BYTES_MAX = threshold('grants.KEY_BYTES_MAX', 3 << 20, 50);

type Downgrade = UnlockRequest['weakened'][number];

/** The locks that one request added to those that the transaction already had. */
interface RecordedRequest {
  readonly rangeId: number;
  /** True if this was the transaction's first lock request to the range. */
  readonly isFirst: boolean;
  keys: readonly Key[];
  /** Locks that this request upgraded, each with its previous strength. */
  strengthened: readonly Downgrade[];
  readonly fences: readonly number[];
  readonly strength: LockStrength;
  /** True for the keys of new rows (`LockOptions.isClaim`). */
  readonly isClaim?: boolean;
}

interface HeldGrant {
  readonly grant: LockGrant;
  /** The span of the range when it issued the grant. */
  readonly origin: Span;
  /** The locks held under this grant: the number of row locks, and the tables whose schema fences are locked. */
  keyCount: number;
  fences: readonly number[];
  /** The span from the lowest to the highest key that has a span lock under this grant. */
  spanned: Span | undefined;
}

/** Shared empty collections that save allocations. They must never be modified. */
const NO_GRANTS: HeldGrant[] = [];
const NO_RANGES: number[] = [];
const NO_TABLES: readonly number[] = [];
const NO_DOWNGRADES: readonly Downgrade[] = [];
const NO_LOCKS: ReadonlyMap<Key, LockStrength> = new Map();

export class Grants {
  readonly txnId: TxnId;
  readonly group: LockGroup | undefined;
  /** Set once the transaction requests reservations, which another range can inherit too. */
  reservations: { noteHeldAt(rangeId: number): void } | undefined;
  seals: HeldSeals | undefined;
  readonly #services: GrantPorts;
  #isInCensus = false;
  #grants = NO_GRANTS;
  /** The ranges that may hold locks of the transaction, and so need a release when it ends. */
  #ranges = NO_RANGES;
  #requests: RecordedRequest[] = [];
  #strengths: Map<Key, LockStrength> | undefined;
  #grantByKey: Map<Key, HeldGrant> | undefined;
  #keyBytes = 0;
  /**
   * Set once span locks are requested. `since` is the index of the first such request in `#requests`, and `keys` covers
   * the keys of all such requests.
   */
  #spans: { readonly since: number; keys: Span } | undefined;
  /** The locks named in the most recent request. */
  #lastRequest: RequestedLocks | undefined;
  /** Whether a lock request has ended without a reply. */
  #hasUnanswered = false;
  /** True after `unlock`. A leader then ignores the transaction's cast lock requests, so it must await them (TXN-34). */
  hasReleasedLocks = false;
  /** Resolves when the leaders have handled the releases that are in flight. */
  #unlocking: Promise<void> | undefined;

  constructor(services: GrantPorts, txnId: TxnId, group: LockGroup | undefined) {
    this.#services = services;
    this.txnId = txnId;
    this.group = group;
  }

  /** Keeps the census from releasing the transaction's locks, until `release`. */
  enterCensus(): void {
    if (this.#isInCensus) return;
    this.#isInCensus = true;
    this.#services.census.enter(this.txnId, this);
  }

  mayHoldOutside(rangeId: number): boolean {
    return this.#ranges.length > (this.#ranges.includes(rangeId) ? 1 : 0);
  }

  /** True if no grant covers a lock, so that COMMIT has none to verify. */
  get isEmpty(): boolean {
    return !this.#grants.some(holdsAny);
  }

  /**
   * Returns the grants that cover the transaction's locks in a range, newest first. After a split or merge they include
   * grants from the range's predecessors.
   */
  of(range: Span): LockGrant[] {
    let found: LockGrant[] = [];
    for (let i = 0; i < this.#grants.length; i++) {
      const kept = this.#grants[i] as HeldGrant;
      if (this.#hasLocksIn(kept, range)) found = appended(found, kept.grant);
    }
    return found.reverse();
  }

  #hasLocksIn(kept: HeldGrant, range: Span): boolean {
    return spanCovers(range, kept.origin) ? holdsAny(kept) : this.#hasLocksInPart(kept, range);
  }

  #hasLocksInPart(kept: HeldGrant, range: Span): boolean {
    const common = intersectSpans(kept.origin, range);
    if (common === undefined) return false;
    if (kept.spanned !== undefined && spansOverlap(kept.spanned, common)) return true;
    if (kept.fences.some((tableId) => spansOverlap(tableSpan(tableId), common))) return true;
    for (const [key, by] of this.#grantByKey ?? []) {
      if (by === kept && spanContains(common, key)) return true;
    }
    return false;
  }

  /** The number of recorded requests, which serves as a mark for `releaseSince`. */
  get count(): number {
    return this.#requests.length;
  }

  /** Returns the keys that were first requested after the mark `count`. */
  keysSince(count: number): readonly Key[] {
    return this.#requests.slice(count).flatMap(({ keys }) => keys);
  }

  /** Returns the keys that were requested before the mark `count`. */
  keysUpTo(count: number, withClaims: boolean): readonly Key[] {
    return this.#requests
      .slice(0, count)
      .flatMap(({ keys, isClaim }) => (isClaim === true && !withClaims ? [] : keys));
  }

  /** The row locks that the transaction holds or has requested. */
  get locks(): ReadonlyMap<Key, LockStrength> {
    return this.#strengths ?? NO_LOCKS;
  }

  /**
   * Returns whether these keys should get span locks, because the transaction has too many row locks. Only table keys
   * qualify.
   */
  needsSpans(keys: readonly Key[]): boolean {
    const isFull = (this.#strengths?.size ?? 0) + keys.length > bulkSizes.rowLocks.value;
    if (!isFull && this.#spans === undefined && this.#keyBytes <= KEY_BYTES_MAX.value) return false;
    return keys.length > 0 && spanHasAll(TABLES_SPAN, keys);
  }

  /** Records a lock request before it is sent. */
  recordRequest(rangeId: number, wanted: RequestedLocks, isClaim = false): void {
    const { keys, strength, fenceLocks } = (this.#lastRequest = wanted);
    const isFirst = this.#addRange(rangeId);
    if (wanted.inSpans === true) {
      this.#noteSpans(rangeId, wanted);
      return;
    }
    const known = (this.#strengths ??= new Map());
    let areNew = true;
    for (const key of keys) areNew &&= !known.has(key);
    const fresh = areNew ? keys : missingFrom(known, keys);
    const strengthened = areNew ? NO_DOWNGRADES : weaker(known, keys, strength);
    if (!isFirst && fresh.length + strengthened.length + fenceLocks.length === 0) return;
    this.#requests = appended(this.#requests, {
      rangeId,
      isFirst,
      keys: fresh,
      strengthened,
      fences: fenceLocks,
      strength,
      isClaim,
    });
    for (const key of fresh) {
      known.set(key, strength);
      this.#keyBytes += key.length;
    }
    for (const { key } of strengthened) known.set(key, strength);
  }

  /** Records a seal before it is sent, so that its range gets a release. */
  noteSealRequest(rangeId: number): void {
    this.#addRange(rangeId);
  }

  get rangeIds(): readonly number[] {
    return this.#ranges;
  }

  /** Returns true if the range is new. */
  #addRange(rangeId: number): boolean {
    if (this.#ranges.includes(rangeId)) return false;
    if (this.#ranges === NO_RANGES) this.enterCensus();
    this.#ranges = appended(this.#ranges, rangeId);
    return true;
  }

  #noteSpans(rangeId: number, { keys, strength }: RequestedLocks): void {
    if (this.#spans !== undefined) {
      this.#spans.keys = widened(this.#spans.keys, keys);
      return;
    }
    reached('bulk: row locks were escalated to span locks');
    this.#spans = { since: this.#requests.length, keys: widened(undefined, keys) };
    const nothing = { keys: [], strengthened: NO_DOWNGRADES, fences: NO_TABLES };
    this.#requests.push({ rangeId, isFirst: false, strength, ...nothing });
  }

  /** Records the keys of the last request that were not granted (SKIP LOCKED). */
  noteSkipped(skipped: ReadonlySet<Key>): void {
    const last = this.#requests.at(-1);
    if (last === undefined || skipped.size === 0 || this.#lastRequest?.inSpans === true) return;
    this.#removeFromRequest(last, skipped);
    // The range has granted nothing, so forget it. The next request to that range counts as the first again.
    if (last.isFirst && last.keys.length === 0 && !this.#hasUnanswered) {
      this.#requests.pop();
      this.#ranges.splice(this.#ranges.indexOf(last.rangeId), 1);
    }
  }

  /** Records that a range has inherited locks of the transaction by a split or merge, so that it gets a release too. */
  noteHeldAt(rangeId: number): void {
    if (this.#ranges !== NO_RANGES) this.#addRange(rangeId);
    this.reservations?.noteHeldAt(rangeId);
  }

  /** Releases or downgrades locks at their leaders, but keeps their records. Every partial release must use this. */
  unlock(unlocked: Unlocked): MaybePromise<void> {
    this.hasReleasedLocks = true;
    return unlock(this.#services.router, this.txnId, unlocked);
  }

  /** Releases keys of the last request that turned out not to be needed. Keys under a span lock stay locked. */
  giveBack(unwanted: readonly Key[]): void {
    const last = this.#requests.at(-1);
    if (last === undefined || unwanted.length === 0 || this.#lastRequest?.inSpans === true) return;
    const taken = this.#removeFromRequest(last, new Set(unwanted));
    this.noteUnlocking(this.unlock(taken));
  }

  /** Undoes the requests for each key after the mark that it maps to. Returns false if there were none. */
  releaseKeys(marks: ReadonlyMap<Key, number>): boolean {
    let first = this.count;
    for (const mark of marks.values()) first = Math.min(first, mark);
    const undone: Pick<UnlockRequest, 'keys' | 'weakened'>[] = [];
    for (let at = this.count - 1; at >= first; at--) {
      const asked = must(this.#requests[at]);
      const all = [...asked.keys, ...asked.strengthened.map(({ key }) => key)];
      const back = new Set(all.filter((key) => (marks.get(key) ?? Infinity) <= at));
      if (back.size > 0) undone.push(this.#removeFromRequest(asked, back));
    }
    if (undone.length === 0) return false;
    const keys = undone.flatMap((each) => each.keys);
    this.noteUnlocking(this.unlock({ keys, weakened: undone.flatMap((each) => each.weakened) }));
    return true;
  }

  /**
   * Removes the keys in `back` from a recorded request. Returns the locks to release and to downgrade at the leader.
   */
  #removeFromRequest(
    asked: RecordedRequest,
    back: ReadonlySet<Key>,
  ): Pick<UnlockRequest, 'keys' | 'weakened'> {
    const keys = asked.keys.filter((key) => back.has(key));
    const weakened = asked.strengthened.filter(({ key }) => back.has(key));
    asked.keys = asked.keys.filter((key) => !back.has(key));
    asked.strengthened = asked.strengthened.filter(({ key }) => !back.has(key));
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      this.#forget(key);
    }
    for (const { key, strength } of weakened) this.#strengths?.set(key, strength);
    return { keys, weakened };
  }

  /**
   * Records that a range may have a lock that is not among the requests, so that it gets a release even after the
   * commit.
   */
  noteUnrecordedLock(rangeId: number): void {
    this.#addRange(rangeId);
    this.noteUnanswered();
  }

  noteUnanswered(): void {
    this.#hasUnanswered = true;
  }

  /**
   * Records the grant from the reply to a request, by default the last one. Throws `conflict` if the grant shows that
   * the range has lost locks that it granted earlier.
   */
  keep(grant: LockGrant, range: Span, asked?: Omit<RequestedLocks, 'strength'>): void {
    let kept: HeldGrant | undefined;
    for (let i = 0; i < this.#grants.length; i++) {
      const each = this.#grants[i] as HeldGrant;
      const known = each.grant;
      if (known.rangeId !== grant.rangeId || known.generation !== grant.generation) continue;
      if (known.term === grant.term && known.epoch === grant.epoch) kept = each;
      else if (holdsAny(each)) throw lostLocks();
    }
    if (grant.epoch === 0) return;
    if (kept === undefined) {
      kept = { grant, origin: range, keyCount: 0, fences: NO_TABLES, spanned: undefined };
      this.#grants = appended(this.#grants, kept);
    }
    const { keys, fenceLocks, inSpans } = asked ?? must(this.#lastRequest);
    if (inSpans === true) {
      kept.spanned = widened(kept.spanned, keys);
      return;
    }
    // A dump locks thousands of tables one by one, and building a set for each would dominate its time.
    if (fenceLocks.length > 1) kept.fences = [...new Set([...kept.fences, ...fenceLocks])];
    else if (fenceLocks[0] !== undefined && !kept.fences.includes(fenceLocks[0]))
      kept.fences = kept.fences.concat(fenceLocks);
    const given = (this.#grantByKey ??= new Map());
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      // A key stays with the grant that first locked it, because COMMIT must verify that the lock was held without a
      // break.
      if (given.has(key) || this.#strengths?.has(key) !== true) continue;
      given.set(key, kept);
      kept.keyCount++;
    }
  }

  #forget(key: Key): void {
    if (this.#strengths?.delete(key) === true) this.#keyBytes -= key.length;
    const kept = this.#grantByKey?.get(key);
    if (kept === undefined) return;
    this.#grantByKey?.delete(key);
    kept.keyCount--;
  }

  /** Verifies with the leaders that all grants are still valid. Throws `conflict`, `unavailable` or `cancelled`. */
  async check(options: SendOptions): Promise<void> {
    const { router, replicas } = this.#services;
    for (const kept of this.#grants) {
      await byRange(router, [kept.origin], placeSpan, async (range) => {
        if (!this.#hasLocksIn(kept, range)) return true;
        const voter = replicas.voterTerm(range.rangeId);
        const request = {
          kind: 'checkGrant',
          txnId: this.txnId,
          grant: kept.grant,
          voter,
        } as const;
        const { kind } = await router.send(range, request, options);
        if (kind !== 'done' && kind !== 'moved') throw lostLocks();
        return kind === 'done';
      });
    }
  }

  /** Records that the commit releases the transaction's locks in a range, which then needs no release request. */
  noteReleased(rangeId: number): void {
    // A request that got no reply may still be granted later, so the range must get a release anyway.
    if (this.#hasUnanswered) return;
    const at = this.#ranges.indexOf(rangeId);
    if (at >= 0) this.#ranges.splice(at, 1);
  }

  /**
   * Releases or downgrades the locks requested after the mark `count`. They are routed by key, because their ranges may
   * have split or merged since.
   */
  releaseSince(count: number): void {
    if (count >= this.#requests.length) return;
    const since = this.#requests.splice(count).reverse();
    const keys = since.flatMap((asked) => asked.keys);
    const weakened = since.flatMap((asked) => asked.strengthened);
    for (const { key, strength } of weakened) this.#strengths?.set(key, strength);
    for (const key of keys) this.#forget(key);
    const spans = this.#forgetSpansSince(count);
    const before = fenceStrengths(this.#requests);
    const fences: FenceUnlock[] = [];
    for (const [tableId, strength] of fenceStrengths(since)) {
      const left = before.get(tableId);
      if (!includes(left, strength)) fences.push({ tableId, left });
    }
    for (const kept of fences.length > 0 ? this.#grants : []) {
      kept.fences = kept.fences.filter((tableId) => before.has(tableId));
    }
    this.noteUnlocking(this.unlock({ keys, weakened, fences, spans }));
  }

  /**
   * Forgets the span locks if the first of them was requested after the mark, and returns the span that covers them.
   */
  #forgetSpansSince(count: number): readonly Span[] {
    const spans = this.#spans;
    if (spans === undefined || spans.since < count) return [];
    this.#spans = undefined;
    for (const kept of this.#grants) kept.spanned = undefined;
    return [spans.keys];
  }

  /** Releases all locks of the transaction. If `isAwaited` is true, `whenUnlocked` waits for the leaders' replies. */
  release(isAwaited: boolean, onUnwanted?: () => void): void {
    if (!this.#isInCensus) return;
    const { txnId } = this;
    const { router, census } = this.#services;
    for (let i = 0; i < this.#ranges.length; i++) {
      const rangeId = this.#ranges[i] as number;
      if (isAwaited) this.noteUnlocking(router.endLocks(rangeId, txnId, onUnwanted));
      else router.castRelease(rangeId, txnId);
    }
    this.#ranges = NO_RANGES;
    this.#grants = NO_GRANTS;
    this.#requests.length = 0;
    this.#strengths = undefined;
    this.#grantByKey = undefined;
    this.#keyBytes = 0;
    this.#spans = undefined;
    this.#isInCensus = false;
    census.leave(txnId);
  }

  /** Resolves when the leaders have handled the releases sent so far, or are unreachable. */
  whenUnlocked(): MaybePromise<void> {
    return this.#unlocking;
  }

  noteUnlocking(unlocked: MaybePromise<void>): void {
    if (!isPromise(unlocked)) return;
    const all = Promise.all([this.#unlocking, unlocked]).then(() => {
      if (this.#unlocking === all) this.#unlocking = undefined;
    });
    this.#unlocking = all;
  }
}

function missingFrom(known: ReadonlyMap<Key, LockStrength>, keys: readonly Key[]): readonly Key[] {
  return filtered(keys, (key) => !known.has(key));
}

function weaker(
  known: ReadonlyMap<Key, LockStrength>,
  keys: readonly Key[],
  wanted: LockStrength,
): Downgrade[] {
  const found: Downgrade[] = [];
  for (const key of keys) {
    const strength = known.get(key);
    if (strength !== undefined && !includes(strength, wanted)) found.push({ key, strength });
  }
  return found;
}

type RequestedLocks = Pick<LockRequest, 'keys' | 'strength' | 'fenceLocks' | 'inSpans'>;

/** The smallest span that contains `span` and the keys. There must be at least one key. */
function widened(span: Span | undefined, keys: readonly Key[]): Span {
  return span === undefined ? coveringSpan(keys) : spanHull(span, coveringSpan(keys));
}

/** Returns the strongest schema fence lock that the requests asked for, by table id. */
function fenceStrengths(requests: readonly RecordedRequest[]): ReadonlyMap<number, LockStrength> {
  const found = new Map<number, LockStrength>();
  for (const { fences, strength } of requests) {
    for (const tableId of fences)
      if (!includes(found.get(tableId), strength)) found.set(tableId, strength);
  }
  return found;
}

function holdsAny({ keyCount, fences, spanned }: HeldGrant): boolean {
  return keyCount + fences.length > 0 || spanned !== undefined;
}

export const LOCKS_LOST =
  'row locks were lost because the leader of their range changed, or lost contact with this node';

function lostLocks(): KvError {
  return new LeaderChange(LOCKS_LOST);
}
