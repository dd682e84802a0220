/**
 * The row locks of a transaction, as its gateway knows them (TXN-6): what it has asked for, in order, so that ROLLBACK TO
 * gives up what came after a savepoint; the grants that COMMIT names back; and the ranges that are to be told when it
 * ends. Whoever was asked may have given locks, whatever has become of the answer: so what counts is the asking. Locks go
 * along when ranges split and merge, so each is noted with the grant that has first given it: that one has to vouch for
 * it wherever it is at COMMIT. A grant under which nothing is held there is not asked about.
 *
 * Beyond `bulkSizes.rowLocks` keys, rows get span locks (leader/span-locks.ts), and only the lowest and highest key are
 * noted. Span locks are released together: when the transaction ends, or when it rolls back to a savepoint before the
 * first of them.
 *
 * Allocates nothing for a transaction that locks nothing.
 */
import { must } from '../../../src/base/assert.ts';
import { bulkSizes } from '../../../src/base/bulk-sizes.ts';
import type { TxnId } from '../../../src/base/ids.ts';
import type { MaybePromise } from '../../../src/base/maybe-promise.ts';
import { isPromise } from '../../../src/base/maybe-promise.ts';
import { reached } from '../../../src/base/probe.ts';
import type { Key, Span } from '../../../src/base/span.ts';
import {
  intersectSpans,
  keyAfter,
  spanContains,
  spanCovers,
  spanHasAll,
  spansOverlap,
} from '../../../src/base/span.ts';
import type { LockGroup } from '../../../src/kv/kv-hold.ts';
import type { LockStrength } from '../../../src/kv/lock-strength.ts';
import { includes } from '../../../src/kv/lock-strength.ts';
import { KvError } from '../../../src/kv/kv-errors.ts';
import { TABLES_SPAN, tableSpan } from '../../../src/kv/keyspace.ts';
import type { RangeRouter, SendOptions } from '../routing/range-router.ts';
import type { LockGrant, LockRequest, UnlockRequest } from '../../protocol/requests.ts';
import type { FenceLeft } from './unlock.ts';
import { unlock } from './unlock.ts';

/** The limit on the bytes of keys with row locks. It is below what a leader can pass on in a leadership transfer. */
const KEY_BYTES_MAX = 3 << 20;

type Weaker = UnlockRequest['weakened'][number];

/** What a request asked for that the transaction did not have. */
interface Asked {
  readonly rangeId: number;
  /** Without this one the transaction holds nothing in its range. */
  readonly isFirst: boolean;
  keys: readonly Key[];
  /** Held before, and with more strength since: what they were. */
  strengthened: readonly Weaker[];
  readonly fences: readonly number[];
  readonly strength: LockStrength;
}

interface Kept {
  readonly grant: LockGrant;
  /** What the range was when it gave it. */
  readonly origin: Span;
  /** What is held under it: how many keys, and the fences of which tables. */
  keyCount: number;
  fences: readonly number[];
  /** The span from the lowest to the highest key that has a span lock under this grant. */
  spanned: Span | undefined;
}

/** What nothing has been put in yet; never changed. */
const NO_GRANTS: Kept[] = [];
const NO_RANGES: number[] = [];
const NO_TABLES: readonly number[] = [];
const NONE_WEAKER: readonly Weaker[] = [];
const NO_LOCKS: ReadonlyMap<Key, LockStrength> = new Map();

export class Grants {
  /** Of its session. */
  readonly group: LockGroup | undefined;
  #grants = NO_GRANTS;
  /** Ranges that were asked for locks since they were last told that there are none. */
  #ranges = NO_RANGES;
  readonly #asked: Asked[] = [];
  #strengths: Map<Key, LockStrength> | undefined;
  #given: Map<Key, Kept> | undefined;
  #keyBytes = 0;
  /** The index in `#asked` of the first request for span locks, and the keys of all such requests, lowest to highest. */
  #spans: { readonly since: number; keys: Span } | undefined;
  /** By the last request. */
  #wanted: Wanted | undefined;
  /** A request for locks ended without an answer. */
  #hasUnanswered = false;
  /** What leaders have been told to let go, until they have. */
  #unlocking: Promise<void> | undefined;

  constructor(group?: LockGroup) {
    this.group = group;
  }

  /** Nothing is held that a grant has to vouch for. */
  get isEmpty(): boolean {
    return !this.#grants.some(holdsAny);
  }

  /** What has to vouch for the locks in a range, the newest first: its own grants, and those of what it was made of. */
  of(range: Span): readonly LockGrant[] {
    const found: LockGrant[] = [];
    for (const kept of this.#grants) if (this.#holdsIn(kept, range)) found.push(kept.grant);
    return found.reverse();
  }

  #holdsIn(kept: Kept, range: Span): boolean {
    if (spanCovers(range, kept.origin)) return holdsAny(kept);
    const common = intersectSpans(kept.origin, range);
    if (common === undefined) return false;
    if (kept.spanned !== undefined && spansOverlap(kept.spanned, common)) return true;
    if (kept.fences.some((tableId) => spansOverlap(tableSpan(tableId), common))) return true;
    for (const [key, by] of this.#given ?? []) {
      if (by === kept && spanContains(common, key)) return true;
    }
    return false;
  }

  /** A mark for `giveUpSince`. */
  get count(): number {
    return this.#asked.length;
  }

  /** The row locks that are held, or may be. */
  get locks(): ReadonlyMap<Key, LockStrength> {
    return this.#strengths ?? NO_LOCKS;
  }

  /** Whether these keys are to get span locks. Only rows of tables do. */
  needsSpans(keys: readonly Key[]): boolean {
    const isFull = this.locks.size + keys.length > bulkSizes.rowLocks;
    if (!isFull && this.#spans === undefined && this.#keyBytes <= KEY_BYTES_MAX) return false;
    return keys.length > 0 && spanHasAll(TABLES_SPAN, keys);
  }

  /** A request is about to leave; true for the transaction's first. */
  noteAsked(rangeId: number, wanted: Wanted): boolean {
    const { keys, strength, fenceLocks } = (this.#wanted = wanted);
    const isVeryFirst = this.#ranges === NO_RANGES;
    const isFirst = !this.#ranges.includes(rangeId);
    if (isVeryFirst) this.#ranges = [rangeId];
    else if (isFirst) this.#ranges.push(rangeId);
    if (wanted.inSpans === true) {
      this.#noteSpans(rangeId, wanted);
      return isVeryFirst;
    }
    const known = (this.#strengths ??= new Map());
    const fresh = known.size === 0 ? keys : keys.filter((key) => !known.has(key));
    const strengthened =
      fresh.length === keys.length
        ? NONE_WEAKER
        : keys.flatMap((key) => weaker(known, key, strength));
    if (!isFirst && fresh.length + strengthened.length + fenceLocks.length === 0) return false;
    this.#asked.push({ rangeId, isFirst, keys: fresh, strengthened, fences: fenceLocks, strength });
    for (const key of fresh) {
      known.set(key, strength);
      this.#keyBytes += key.length;
    }
    for (const { key } of strengthened) known.set(key, strength);
    return isVeryFirst;
  }

  #noteSpans(rangeId: number, { keys, strength }: Wanted): void {
    if (this.#spans !== undefined) {
      this.#spans.keys = widened(this.#spans.keys, keys);
      return;
    }
    reached('bulk: rows got span locks');
    this.#spans = { since: this.#asked.length, keys: widened(undefined, keys) };
    const nothing = { keys: [], strengthened: NONE_WEAKER, fences: NO_TABLES };
    this.#asked.push({ rangeId, isFirst: false, strength, ...nothing });
  }

  /** Records the keys of the last request that were not granted (SKIP LOCKED). */
  noteSkipped(skipped: ReadonlySet<Key>): void {
    const last = this.#asked.at(-1);
    if (last === undefined || skipped.size === 0 || this.#wanted?.inSpans === true) return;
    this.#takeBack(last, skipped);
    // Its range holds nothing for the transaction, then: the next to be given something there is the first.
    if (last.isFirst && last.keys.length === 0) {
      this.#asked.pop();
      this.#ranges.splice(this.#ranges.indexOf(last.rangeId), 1);
    }
  }

  /** A range that was split off, or has taken in another, has locks of the transaction: it is to be told, too. */
  noteHeldAt(rangeId: number): void {
    if (this.#ranges !== NO_RANGES && !this.#ranges.includes(rangeId)) this.#ranges.push(rangeId);
  }

  /** Releases keys of the last request that turned out not to be needed. Keys under a span lock stay locked. */
  giveBack(unwanted: readonly Key[], router: RangeRouter, txnId: TxnId): void {
    const last = this.#asked.at(-1);
    if (last === undefined || unwanted.length === 0 || this.#wanted?.inSpans === true) return;
    const taken = this.#takeBack(last, new Set(unwanted));
    this.#noteUnlocking(unlock(router, txnId, { ...taken, fences: [], spans: [] }));
  }

  /** These keys are as if they had not been asked for. */
  #takeBack(asked: Asked, back: ReadonlySet<Key>): Pick<UnlockRequest, 'keys' | 'weakened'> {
    const keys = asked.keys.filter((key) => back.has(key));
    const weakened = asked.strengthened.filter(({ key }) => back.has(key));
    asked.keys = asked.keys.filter((key) => !back.has(key));
    asked.strengthened = asked.strengthened.filter(({ key }) => !back.has(key));
    for (const key of keys) this.#forget(key);
    for (const { key, strength } of weakened) this.#strengths?.set(key, strength);
    return { keys, weakened };
  }

  noteUnanswered(): void {
    this.#hasUnanswered = true;
  }

  /** The answer to the last request. Throws `conflict` when what the range gave before is lost. */
  keep(grant: LockGrant, range: Span): void {
    let kept: Kept | undefined;
    for (const each of this.#grants) {
      const known = each.grant;
      if (known.rangeId !== grant.rangeId || known.generation !== grant.generation) continue;
      if (known.term === grant.term && known.epoch === grant.epoch) kept = each;
      else if (holdsAny(each)) throw lostLocks();
    }
    if (grant.epoch === 0) return;
    if (kept === undefined) {
      kept = { grant, origin: range, keyCount: 0, fences: NO_TABLES, spanned: undefined };
      if (this.#grants === NO_GRANTS) this.#grants = [kept];
      else this.#grants.push(kept);
    }
    const { keys, fenceLocks, inSpans } = must(this.#wanted);
    if (inSpans === true) {
      kept.spanned = widened(kept.spanned, keys);
      return;
    }
    if (fenceLocks.length > 0) kept.fences = [...new Set([...kept.fences, ...fenceLocks])];
    const given = (this.#given ??= new Map());
    for (const key of keys) {
      // NB: what it has had under another grant, it has to have had all the time.
      if (given.has(key) || !this.locks.has(key)) continue;
      given.set(key, kept);
      kept.keyCount++;
    }
  }

  #forget(key: Key): void {
    if (this.#strengths?.delete(key) === true) this.#keyBytes -= key.length;
    const kept = this.#given?.get(key);
    if (kept === undefined) return;
    this.#given?.delete(key);
    kept.keyCount--;
  }

  /** Do they all still hold? Throws `conflict`, `unavailable`, `cancelled`. */
  async check(router: RangeRouter, txnId: TxnId, options: SendOptions): Promise<void> {
    for (const kept of this.#grants) {
      const { grant, origin } = kept;
      for (let at = origin.start; at < origin.end;) {
        const range = router.find(at);
        if (this.#holdsIn(kept, range)) {
          const request = { kind: 'checkGrant', txnId, grant } as const;
          const reply = await router.send(range, request, options);
          // It has split or merged, and the router knows by now.
          if (reply.kind === 'moved') continue;
          if (reply.kind !== 'done') throw lostLocks();
        }
        at = range.end;
      }
    }
  }

  /** A range has ended the transaction's locks by itself. */
  noteReleased(rangeId: number): void {
    // NB: a request that was never answered may yet be granted: then the range is told all the same.
    if (this.#hasUnanswered) return;
    const at = this.#ranges.indexOf(rangeId);
    if (at >= 0) this.#ranges.splice(at, 1);
  }

  /** Gives up what was asked for since the mark, key by key: a range may have others by now than it was asked for. */
  giveUpSince(count: number, router: RangeRouter, txnId: TxnId): void {
    if (count >= this.#asked.length) return;
    const since = this.#asked.splice(count).reverse();
    const keys = since.flatMap((asked) => asked.keys);
    const weakened = since.flatMap((asked) => asked.strengthened);
    for (const { key, strength } of weakened) this.#strengths?.set(key, strength);
    for (const key of keys) this.#forget(key);
    const spans = this.#forgetSpansSince(count);
    const before = fenceStrengths(this.#asked);
    const fences: FenceLeft[] = [];
    for (const [tableId, strength] of fenceStrengths(since)) {
      const left = before.get(tableId);
      if (!includes(left, strength)) fences.push({ tableId, left });
    }
    for (const kept of fences.length > 0 ? this.#grants : []) {
      kept.fences = kept.fences.filter((tableId) => before.has(tableId));
    }
    this.#noteUnlocking(unlock(router, txnId, { keys, weakened, fences, spans }));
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

  /** Tells the ranges that the locks end; true when any was ever asked for. `isAwaited`: see `whenUnlocked`. */
  release(router: RangeRouter, txnId: TxnId, isAwaited: boolean): boolean {
    if (this.#ranges === NO_RANGES) return false;
    for (const rangeId of this.#ranges) {
      if (isAwaited) this.#noteUnlocking(router.endLocks(rangeId, { kind: 'release', txnId }));
      else router.castRelease(rangeId, txnId);
    }
    this.#ranges = NO_RANGES;
    this.#grants = NO_GRANTS;
    this.#asked.length = 0;
    this.#strengths = undefined;
    this.#given = undefined;
    this.#keyBytes = 0;
    this.#spans = undefined;
    return true;
  }

  /** Resolves when the leaders have let go, or are out of reach. */
  whenUnlocked(): MaybePromise<void> {
    return this.#unlocking;
  }

  #noteUnlocking(unlocked: MaybePromise<void>): void {
    if (!isPromise(unlocked)) return;
    const all = Promise.all([this.#unlocking, unlocked]).then(() => {
      if (this.#unlocking === all) this.#unlocking = undefined;
    });
    this.#unlocking = all;
  }
}

function weaker(known: ReadonlyMap<Key, LockStrength>, key: Key, wanted: LockStrength): Weaker[] {
  const strength = known.get(key);
  return strength === undefined || includes(strength, wanted) ? [] : [{ key, strength }];
}

type Wanted = Pick<LockRequest, 'keys' | 'strength' | 'fenceLocks' | 'inSpans'>;

/** The smallest span that contains `span` and the keys. There must be at least one key. */
function widened(span: Span | undefined, keys: readonly Key[]): Span {
  let { start, end } = span ?? { start: must(keys[0]), end: must(keys[0]) };
  for (const key of keys) {
    if (key < start) start = key;
    if (key >= end) end = keyAfter(key);
  }
  return { start, end };
}

/** By table: the strongest lock that was asked for. */
function fenceStrengths(requests: readonly Asked[]): ReadonlyMap<number, LockStrength> {
  const found = new Map<number, LockStrength>();
  for (const { fences, strength } of requests) {
    for (const tableId of fences)
      if (!includes(found.get(tableId), strength)) found.set(tableId, strength);
  }
  return found;
}

function holdsAny({ keyCount, fences, spanned }: Kept): boolean {
  return keyCount + fences.length > 0 || spanned !== undefined;
}

function lostLocks(): KvError {
  return new KvError('conflict', 'row locks were lost with the leader of their range');
}
