/**
 * Decides whether a write, or the intention to write a row, concerns a reserved read (TXN-22, TXN-44).
 *
 * A commit brings its values, and is judged by the test that validation uses (`isUnaffected`). A lock or an exclusive
 * reservation names only the row. It usually conflicts if that row passes the filter. But most updates do not affect a
 * count, or a long scan of a few columns, so those claims stop a writer only at its commit.
 */
import { lazy } from '../../../base/lazy.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../../base/span.ts';
import { prefixSpan } from '../../../base/span.ts';
import { indexPrefixOf } from '../../../base/kv/keyspace.ts';
import type { RowMatcher, VersionsOf } from '../../../base/kv/read-filter.ts';
import { attempt, isUnaffected } from '../../../base/kv/read-filter.ts';
import type { RowClaim } from '../../protocol/reservations.ts';
import type { Replica } from '../../replica/replica.ts';
import type { Claim, ClaimFilter, WrittenValues } from './reservation-claims.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * The work of a claim's filter in its whole life, because waiters test the same rows again and again. Each test adds
 * `CHEAP_STEPS`, so an ordinary filter never runs out, however many other rows are written.
 */
const CLAIM_STEPS_MAX = threshold('claim-filter.CLAIM_STEPS_MAX', 200_000, 20);
const CHEAP_STEPS = 200;

/** `scanned` is the span that the scan has asked for, if the claim may shrink to a part of it. */
export function claimFilterOf(
  replica: Replica,
  { id, bytes, isRestricted }: NonNullable<RowClaim['filter']>,
  scanned?: Span,
): ClaimFilter {
  const own = { stepsLeft: CLAIM_STEPS_MAX.value };
  const decoded = lazy(() => ({ matcher: attempt(() => replica.host.decodeFilter(bytes, own)) }));
  const inDoubt = !isRestricted;

  const judgesAtCommit = ({ mode, keys, span }: Claim): boolean => {
    const { matcher } = decoded();
    if (matcher === undefined || isBroken('TXN-44')) return false;
    if (keys !== undefined) return false;
    if (matcher.isCount === true) return true;
    // The holder of an exclusive claim may need the row's lock itself.
    return (
      mode === 'shared' && matcher.matchesAll === true && isOpenEnded(replica, scanned ?? span)
    );
  };

  /** An entry of a secondary index is judged by its row. That row is unknown if it lies in another range. */
  const passes = (matcher: RowMatcher, key: Key, versionsOf: VersionsOf): boolean =>
    (versionsOf(key) ?? []).some((value) => {
      if (value === undefined) return false;
      const rowKey = matcher.rowKeyOf(key, value);
      const rows =
        rowKey === key ? [value] : versionsOf(rowKey)?.filter((row) => row !== undefined);
      if (rows === undefined || rows.length === 0) return inDoubt;
      return rows.some((row) => matcher.matches(rowKey, row) ?? inDoubt);
    });

  const test = (
    claim: Claim,
    key: Key,
    written: WrittenValues | undefined,
  ): boolean | undefined => {
    const isCommit = written?.get(key) !== undefined;
    if (!isCommit && judgesAtCommit(claim)) return false;
    const ofKey = versionsAfter(replica, key, written);
    if (ofKey === undefined) return inDoubt;
    if (ofKey.every((value) => value === undefined)) return undefined;
    const { matcher } = decoded();
    if (matcher === undefined) return inDoubt;
    const versionsOf: VersionsOf = (each) =>
      each === key ? ofKey : versionsAfter(replica, each, written);
    // A holder that is going to lock the row would run again after a change to any column.
    if (isCommit && (claim.mode === 'shared' || judgesAtCommit(claim))) {
      // The claim does not cover the row by which validation would judge an index entry.
      if (isUnaffected(matcher, key, versionsOf, undefined)) return false;
      if (inDoubt) return true;
    }
    return attempt(() => passes(matcher, key, versionsOf)) ?? inDoubt;
  };

  const matches: ClaimFilter['matches'] = (claim, key, written, budget) => {
    const before = (own.stepsLeft = Math.min(own.stepsLeft + CHEAP_STEPS, CLAIM_STEPS_MAX.value));
    const isMatch = test(claim, key, written);
    budget.stepsLeft -= 1 + Math.min(before - own.stepsLeft, CLAIM_STEPS_MAX.value);
    return isMatch;
  };
  return { id, isRestricted, matches };
}

/** Returns the key's applied value, those in flight, and the one in `written`. */
function versionsAfter(
  replica: Replica,
  key: Key,
  written: WrittenValues | undefined,
): ReturnType<VersionsOf> {
  const pending = replica.owns(key) ? replica.leaderState?.pending.valuesOf(key) : undefined;
  if (pending === undefined) return undefined;
  const value = written?.get(key);
  const applied = replica.host.mvcc.newest(key)?.value;
  if (value === undefined) return [applied, ...pending];
  if (value === null) return [applied, ...pending, undefined];
  return [applied, ...pending, value];
}

/** Returns whether a scan reaches an end of its index, or of the range. */
function isOpenEnded({ state: { descriptor } }: Replica, { start, end }: Span): boolean {
  const index = prefixSpan(indexPrefixOf(start) ?? start);
  return [index, descriptor].some((whole) => start <= whole.start || end >= whole.end);
}
