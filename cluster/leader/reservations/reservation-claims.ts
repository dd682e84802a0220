/** Defines what a transaction can claim in the reservation table, and when two claims conflict (TXN-22, TXN-44). */
import type { TxnId } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import { spanContains, spanCovers, spansOverlap, coveringSpan } from '../../../base/span.ts';
import type { FilterBudget } from '../../../base/kv/read-filter.ts';
import type { AdvisedMode } from '../../../base/kv/read-advisor.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Two claims that share more keys than this conflict whatever their filters say, unless one is restricted. */
const FILTERED_KEYS_MAX = threshold('reservation-claims.FILTERED_KEYS_MAX', 256, 1);

/** The filter of a reserved read. Reads with the same condition and parameters have the same `id`. */
export interface ClaimFilter {
  readonly id: string;
  /**
   * True if the filter contains a row security policy. The claim then covers only the rows that are known to pass it.
   * Any other claim also covers those that could not be tested.
   */
  readonly isRestricted: boolean;
  /** Returns whether the claim lets the row be locked and reserved, and stops only the commits that affect it. */
  judgesAtCommit(claim: Claim, key: Key): boolean;
  /**
   * Returns whether a write to the key may affect the claim's read. `written` may have the value. Returns undefined if
   * the key has no row before or after. The work is charged to `budget`.
   */
  matches(
    claim: Claim,
    key: Key,
    written: ClaimedKeys['keys'],
    budget: FilterBudget,
  ): boolean | undefined;
}

/** The keys that a claim covers. */
export interface ClaimedKeys {
  /** The claimed span, or the smallest span that contains `keys`. */
  span: Span;
  /** The claimed keys, or undefined for a span. A commit adds their new values, with null for a deletion. */
  readonly keys: ReadonlyMap<Key, Uint8Array | null | undefined> | undefined;
  readonly filter: ClaimFilter | undefined;
  /** True if the claim must stop every commit that would invalidate its read, even when the budget is exhausted. */
  readonly isFirm?: boolean;
}

/** A reservation, or a writer's place in the queue for reserved keys. */
export interface Claim extends ClaimedKeys {
  readonly txnId: TxnId;
  /** The keys for which a writer has already waited, when it locked them. */
  isLocked?: (key: Key) => boolean;
  readonly mode: AdvisedMode | 'write';
  /** How long this transaction, or one that it waits for, may be idle. */
  readonly idleMaxMs: number;
  /** The limit on the whole wait, even behind transactions that make progress. */
  readonly waitMaxMs: number;
}

export function claimedKeys(keys: ReadonlyMap<Key, Uint8Array | null | undefined>): ClaimedKeys {
  return { span: coveringSpan(keys.keys()), keys, filter: undefined };
}

/**
 * Returns false if two claims cannot conflict, whatever the rows contain. Writers do not conflict with each other here,
 * because row locks and validation order them.
 */
export function mayConflict(one: Claim, other: Claim): boolean {
  if (one.mode === 'trial' || other.mode === 'trial') {
    if (!areAlike(one, other)) return false;
  } else if (one.mode === other.mode && one.mode !== 'exclusive') return false;
  if (one.txnId === other.txnId || !spansOverlap(one.span, other.span)) return false;
  // A large commit claims a whole index to get past the reruns that have refused it. That must delay no other reader.
  const isLarge = ({ mode, keys }: Claim): boolean => mode === 'write' && keys === undefined;
  return one.isFirm === true || other.isFirm === true || !(isLarge(one) || isLarge(other));
}

/** A trial conflicts only with the same kind of read, which is a trial too or has since learned to reserve. */
function areAlike(one: Claim, other: Claim): boolean {
  const mayWrite = ({ mode, isFirm }: Claim): boolean =>
    mode === 'trial' || (mode === 'exclusive' && isFirm !== true);
  const isSameKind = (one.keys === undefined) === (other.keys === undefined);
  return mayWrite(one) && mayWrite(other) && isSameKind && one.filter?.id === other.filter?.id;
}

export function claimsConflict(one: Claim, other: Claim, budget: FilterBudget): boolean {
  if (!mayConflict(one, other)) return false;
  const isSmaller = (one.keys?.size ?? Infinity) <= (other.keys?.size ?? Infinity);
  const smaller = isSmaller ? one : other;
  const { keys } = smaller;
  const larger = isSmaller ? other : one;
  const isRestricted = one.filter?.isRestricted === true || other.filter?.isRestricted === true;
  if (keys === undefined) {
    if (one.filter === undefined || other.filter === undefined) return !isRestricted;
    return one.filter.id === other.filter.id;
  }
  const [writer, reader] = one.mode === 'write' ? [one, other] : [other, one];
  const written = writer.mode === 'write' ? writer.keys : undefined;
  let tested = 0;
  for (const key of keys.keys()) {
    if (!hasKey(larger, key)) continue;
    if (writer.isLocked?.(key) === true && reader.filter?.judgesAtCommit(reader, key) !== true)
      continue;
    if (++tested > FILTERED_KEYS_MAX.value) return !isRestricted;
    // A scan's filter rejects most rows, while that of a lookup seldom does.
    if (passesFilter(larger, key, budget, written) && passesFilter(smaller, key, budget, written))
      return true;
  }
  return false;
}

/**
 * Returns whether a scan covers a part of what another transaction has read, in any mode. Rows that both have looked up,
 * and scans of one list, do not count: those transactions read in the same order, and reservations are enough.
 */
export function overlapsOthers(
  scan: Claim,
  granted: readonly Claim[],
  budget: FilterBudget,
): boolean {
  if (scan.keys !== undefined) return false;
  const near = granted.filter(({ span }) => spansOverlap(span, scan.span));
  const own = near.filter(({ txnId }) => txnId === scan.txnId);
  const isNew = (key: Key): boolean => hasKey(scan, key) && !own.some((each) => hasKey(each, key));
  return near.some(({ txnId, keys, span, filter, mode, isFirm }) => {
    if (
      txnId === scan.txnId ||
      mode === 'write' ||
      isFirm === true ||
      filter?.isRestricted === true
    )
      return false;
    if (keys === undefined) return !spanCovers(span, scan.span) && !spanCovers(scan.span, span);
    return [...keys.keys()].some((key) => isNew(key) && passesFilter(scan, key, budget));
  });
}

export function hasKey({ span, keys }: ClaimedKeys, key: Key): boolean {
  return keys === undefined ? spanContains(span, key) : keys.has(key);
}

/**
 * A key that was read by name and has no row is reserved, so that its readers queue, unless its future row may be hidden.
 * Without a budget only the rows of a firm claim pass, so that a costly filter cannot widen the other claims.
 */
export function passesFilter(
  claim: Claim,
  key: Key,
  budget: FilterBudget,
  written?: ClaimedKeys['keys'],
): boolean {
  const { keys, filter, isFirm } = claim;
  if (filter === undefined) return true;
  if (budget.stepsLeft <= 0) return isFirm === true && !filter.isRestricted;
  return (
    filter.matches(claim, key, written, budget) ?? (keys !== undefined && !filter.isRestricted)
  );
}
