/** Defines what a transaction can claim in the reservation table, and when two claims conflict (TXN-22, TXN-44). */
import type { TxnId } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import { spanContains, coveringSpan } from '../../../base/span.ts';
import type { FilterBudget } from '../../../base/kv/read-filter.ts';
import type { HeldClaim, RowClaim } from '../../protocol/reservations.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { SealSet } from '../seals/seal-set.ts';

/** Two claims that share more keys than this conflict whatever their filters say, unless one is restricted. */
const FILTERED_KEYS_MAX = threshold('reservation-claims.FILTERED_KEYS_MAX', 256, 1);

/** The new values of keys, with null for a deletion, as far as they are known. */
export type WrittenValues = Pick<NonNullable<ClaimedKeys['keys']>, 'get'>;

/** The filter of a reserved read. Reads with the same condition and parameters have the same `id`. */
export interface ClaimFilter {
  readonly id: string;
  /**
   * True if the filter contains a row security policy. The claim then covers only the rows that are known to pass it.
   * Any other claim also covers those that could not be tested.
   */
  readonly isRestricted: boolean;
  /**
   * Returns whether a write to the key may affect the claim's read. `written` may have the value. Returns undefined if
   * the key has no row before or after. The work is charged to `budget`.
   */
  matches(
    claim: Claim,
    key: Key,
    written: WrittenValues | undefined,
    budget: FilterBudget,
  ): boolean | undefined;
}

/** The keys that a claim covers. */
export interface ClaimedKeys {
  /** The claimed span, or the smallest span that contains `keys`. */
  span: Span;
  /** The claimed keys, or undefined for a span. A commit adds their new values, with null for a deletion. */
  readonly keys: ReadonlyMap<Key, Uint8Array | null | undefined> | undefined;
  /** The claimed keys as a list, which is empty for a span. */
  readonly list: readonly Key[];
  readonly filter: ClaimFilter | undefined;
}

/** A reservation, or a writer's place in the queue for reserved keys. */
export interface Claim extends ClaimedKeys {
  readonly txnId: TxnId;
  readonly mode: RowClaim['mode'];
  /** How long this transaction, or one that it waits for, may be idle. */
  readonly idleMaxMs: number;
  /** The limit on the whole wait. A reader is then granted its claim anyway, and a writer is refused. */
  readonly waitMaxMs: number;
  /** Set for the claim of a `reserve` request. A writer has it if its commit was refused. */
  readonly held?: HeldClaim;
  /** True for the writes of a seal. Like a commit, it must not pass a reservation. */
  isSeal?: boolean;
  /** True for a commit that wins every cycle: it is sealed, or holds a table lock which blocks all other writers. */
  ownsTable?: boolean;
  /** The start of the idle time that its holder has last reported. */
  idleSinceMs?: number;
  /** The memory that is charged for it, while it is granted (granted-claims.ts). */
  grantedBytes?: number | undefined;
  /** Set if the wait has ended without a grant. */
  refusal?: 'timeout' | 'cycle';
  /** The transactions whose commits it has refused. */
  refused?: Set<TxnId>;
}

export function claimedKeys(keys: ReadonlyMap<Key, Uint8Array | null | undefined>): ClaimedKeys {
  const list = [...keys.keys()];
  return { span: coveringSpan(list), keys, list, filter: undefined };
}

/**
 * Returns false if two claims cannot conflict, whatever the rows contain. Writers do not conflict with each other here,
 * because row locks and validation order them.
 */
export function mayConflict(one: Claim, other: Claim): boolean {
  if (one.mode === other.mode && one.mode !== 'exclusive') return false;
  const { start, end } = one.span;
  const { span } = other;
  return start < span.end && span.start < end && one.txnId !== other.txnId;
}

export function claimsConflict(one: Claim, other: Claim, budget: FilterBudget): boolean {
  if (!mayConflict(one, other)) return false;
  const isSmaller = (one.keys?.size ?? Infinity) <= (other.keys?.size ?? Infinity);
  const smaller = isSmaller ? one : other;
  const { keys, list } = smaller;
  const larger = isSmaller ? other : one;
  const isRestricted = one.filter?.isRestricted === true || other.filter?.isRestricted === true;
  if (keys === undefined) {
    if (one.filter === undefined || other.filter === undefined) return !isRestricted;
    return one.filter.id === other.filter.id;
  }
  const written = one.mode === 'write' ? one.keys : other.mode === 'write' ? other.keys : undefined;
  let tested = 0;
  for (let i = 0; i < list.length; i++) {
    const key = list[i] as Key;
    if (!hasKey(larger, key)) continue;
    if (++tested > FILTERED_KEYS_MAX.value) return !isRestricted;
    // A scan's filter rejects most rows, while that of a lookup seldom does.
    if (passesFilter(larger, key, budget, written) && passesFilter(smaller, key, budget, written))
      return true;
  }
  return false;
}

/** Returns whether a sealed write concerns a reserved read. */
export function hasIntentIn(claim: Claim, set: SealSet, budget: FilterBudget): boolean {
  return set.someKeyIn(claim.span.start, claim.span.end, (key) => {
    if (!hasKey(claim, key)) return false;
    const written = { get: (each: Key) => set.intents.get(each)?.at(-1) };
    return passesFilter(claim, key, budget, written);
  });
}

export function hasKey({ span, keys }: ClaimedKeys, key: Key): boolean {
  return keys === undefined ? spanContains(span, key) : keys.has(key);
}

/**
 * A key that was read by name and has no row is reserved, so that its readers queue, unless its future row may be hidden.
 * Without a budget, every row passes that cannot be hidden.
 */
export function passesFilter(
  claim: Claim,
  key: Key,
  budget: FilterBudget,
  written?: WrittenValues,
): boolean {
  const { keys, filter } = claim;
  if (filter === undefined) return true;
  if (budget.stepsLeft <= 0) return !filter.isRestricted;
  return (
    filter.matches(claim, key, written, budget) ?? (keys !== undefined && !filter.isRestricted)
  );
}
