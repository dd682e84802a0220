/**
 * Span locks of a range (TXN-6). A transaction with very many row locks gets one lock on a span of keys in place of
 * further ones, so that its memory at the leader stops growing. A span also covers the keys between those that were
 * asked for.
 *
 * Invariants: a span lies within one index, so it never contains a schema fence. Spans of different transactions
 * overlap only if their strengths are compatible. Nothing waits here: lock-table.ts turns a span lock into a row lock
 * for each key that another transaction has to wait for.
 */
import type { TxnId } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import {
  hasPrefix,
  keyAfter,
  spanContains,
  spanCovers,
  spansOverlap,
  spanHull,
} from '../../../base/span.ts';
import { indexPrefixOf } from '../../../base/kv/keyspace.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { excludes } from '../../../base/kv/lock-strength.ts';
import type { SpanLock } from '../../replica/transferred-locks.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * The maximum number of span locks per transaction and index. A transaction needs a further span only for another
 * strength, or where a conflicting span keeps its existing one from growing.
 */
const SPANS_MAX = threshold('span-locks.SPANS_MAX', 64, 1);

interface OwnedSpan {
  readonly txnId: TxnId;
  readonly strength: LockStrength;
  start: Key;
  end: Key;
}

const NONE: readonly OwnedSpan[] = [];

export class SpanLocks {
  /** The span locks by index prefix. No list is empty. */
  readonly #byIndex = new Map<Key, OwnedSpan[]>();

  get isEmpty(): boolean {
    return this.#byIndex.size === 0;
  }

  get count(): number {
    return this.isEmpty ? 0 : this.all().length;
  }

  all(): readonly Readonly<OwnedSpan>[] {
    return [...this.#byIndex.values()].flat();
  }

  /** Returns copies of the spans that a transaction holds. */
  of(txnId: TxnId): SpanLock[] {
    const own = this.all().filter((span) => span.txnId === txnId);
    return own.map(({ start, end, strength }) => ({ start, end, strength }));
  }

  /** Returns the span locks that contain the key. */
  at(key: Key): readonly Readonly<OwnedSpan>[] {
    const prefix = indexPrefixOf(key);
    const spans = prefix === undefined ? undefined : this.#byIndex.get(prefix);
    return spans?.filter((span) => spanContains(span, key)) ?? NONE;
  }

  /** Extends or adds a span of the transaction so that it covers `keys`. Returns false if that is not possible. */
  tryCover(keys: Span, txnId: TxnId, strength: LockStrength): boolean {
    const { start, end } = keys;
    const prefix = indexPrefixOf(start);
    if (prefix === undefined || !hasPrefix(end, prefix)) return false;
    const spans = this.#byIndex.get(prefix) ?? NONE;
    const own = spans.filter((span) => span.txnId === txnId);
    // A stronger span is not enough: it may have grown over a conflicting row lock, and then does not cover this key.
    if (own.some((span) => span.strength === strength && spanCovers(span, keys))) return true;
    const isClear = (wanted: Span): boolean =>
      !spans.some(
        (span) =>
          span.txnId !== txnId && excludes(span.strength, strength) && spansOverlap(span, wanted),
      );
    for (const span of own) {
      const wider = spanHull(keys, span);
      if (span.strength !== strength || !isClear(wider)) continue;
      span.start = wider.start;
      span.end = wider.end;
      return true;
    }
    if (own.length >= SPANS_MAX.value || !isClear(keys)) return false;
    this.add(txnId, { start, end, strength });
    return true;
  }

  /** Adds a span lock without checking for conflicts. The caller has checked, or a previous leader granted the lock. */
  add(txnId: TxnId, { start, end, strength }: SpanLock): void {
    const prefix = indexPrefixOf(start) ?? start;
    const spans = this.#byIndex.get(prefix) ?? NONE;
    this.#byIndex.set(prefix, [...spans, { txnId, strength, start, end }]);
  }

  release(txnId: TxnId): void {
    this.#keep((span) => span.txnId !== txnId);
  }

  /** Drops the parts of all spans at or above `at`, which belong to the right half after a split. */
  dropFrom(at: Key): void {
    this.#keep((span) => span.start < at);
    for (const spans of this.#byIndex.values()) {
      for (const span of spans) if (span.end > at) span.end = at;
    }
  }

  clear(): void {
    this.#byIndex.clear();
  }

  #keep(isKept: (span: OwnedSpan) => boolean): void {
    for (const [prefix, spans] of this.#byIndex) {
      const kept = spans.filter(isKept);
      if (kept.length === 0) this.#byIndex.delete(prefix);
      else this.#byIndex.set(prefix, kept);
    }
  }
}

/**
 * Returns the parts of the spans that the right half of a split gets. The key `at` is excluded, because it is that
 * half's schema fence.
 */
export function spansRightOf(at: Key, spans: readonly SpanLock[]): SpanLock[] {
  const first = keyAfter(at);
  return spans
    .filter(({ end }) => end > first)
    .map((span) => (span.start < first ? { ...span, start: first } : span));
}
