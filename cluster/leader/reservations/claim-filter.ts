/**
 * Decides whether a write, or the intention to write a row, concerns a reserved read (TXN-22, TXN-44).
 *
 * A commit brings its values, and is judged by the test that validation uses (`isUnaffected`). A lock or an exclusive
 * reservation names only the row. It usually conflicts if that row passes the filter. But most updates do not affect a
 * count, or a long scan of a few columns, so those claims stop a writer only at its commit. So does a shared
 * reservation of a row whose last updates have changed only other columns.
 */
import { lazy } from '../../../base/lazy.ts';
import { abandon, isPromise } from '../../../base/maybe-promise.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../../base/span.ts';
import { prefixSpan } from '../../../base/span.ts';
import { indexPrefixOf } from '../../../base/kv/keyspace.ts';
import type { RowMatcher, VersionsOf } from '../../../base/kv/read-filter.ts';
import { attempt, isUnaffected } from '../../../base/kv/read-filter.ts';
import type { Reservation } from '../../protocol/requests.ts';
import type { Replica } from '../../replica/replica.ts';
import type { Claim, ClaimFilter } from './reservation-claims.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * The work of a claim's filter in its whole life, because waiters test the same rows again and again. Each test adds
 * `CHEAP_STEPS`, so an ordinary filter never runs out, however many other rows are written.
 */
const CLAIM_STEPS_MAX = threshold('claim-filter.CLAIM_STEPS_MAX', 200_000, 20);
const CHEAP_STEPS = 200;
/** This many updates of a row predict which columns the next one changes. */
const RECENT_UPDATES = threshold('claim-filter.RECENT_UPDATES', 8, 1);
/** A claim makes that prediction for at most this many rows. */
const PREDICTED_ROWS_MAX = threshold('claim-filter.PREDICTED_ROWS_MAX', 16, 1);

/** `scanned` is the span that the scan has asked for, if the claim may shrink to a part of it. */
export function claimFilterOf(
  replica: Replica,
  { id, bytes, isRestricted }: NonNullable<Reservation['filter']>,
  scanned?: Span,
): ClaimFilter {
  const own = { stepsLeft: CLAIM_STEPS_MAX.value };
  const decoded = lazy(() => ({ matcher: attempt(() => replica.host.decodeFilter(bytes, own)) }));
  const inDoubt = !isRestricted;

  const judgesAllAtCommit = ({ mode, keys, span, isFirm }: Claim): boolean => {
    const { matcher } = decoded();
    if (matcher === undefined || isBroken('TXN-44')) return false;
    // The holder of an exclusive claim may need the row's lock itself.
    if (mode !== 'shared') return matcher.isCount === true && keys === undefined && isFirm !== true;
    if (matcher.isCount === true) return true;
    return (
      matcher.matchesAll === true && keys === undefined && isOpenEnded(replica, scanned ?? span)
    );
  };

  /** A prediction must not change, because the commit of a writer that has passed the claim asks for it again. */
  let predictions: Map<Key, boolean> | undefined;

  const expectsOtherColumns = ({ mode, isFirm }: Claim, key: Key): boolean => {
    if (mode !== 'shared' || isFirm === true || isRestricted) return false;
    const { matcher } = decoded();
    predictions ??= new Map();
    if (
      matcher !== undefined &&
      !predictions.has(key) &&
      predictions.size < PREDICTED_ROWS_MAX.value
    )
      predictions.set(key, attempt(() => hasOnlyOtherUpdates(replica, matcher, key)) === true);
    return predictions.get(key) === true;
  };

  const judgesAtCommit: ClaimFilter['judgesAtCommit'] = (claim, key) =>
    judgesAllAtCommit(claim) || predictions?.get(key) === true;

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

  const test = (claim: Claim, key: Key, written: Claim['keys']): boolean | undefined => {
    const isCommit = written?.get(key) !== undefined;
    if (!isCommit && judgesAtCommit(claim, key)) return false;
    const ofKey = versionsAfter(replica, key, written);
    if (ofKey === undefined) return inDoubt;
    if (ofKey.every((value) => value === undefined)) return undefined;
    const { matcher } = decoded();
    if (matcher === undefined) return inDoubt;
    const versionsOf: VersionsOf = (each) =>
      each === key ? ofKey : versionsAfter(replica, each, written);
    // A rerun that is going to lock the row would run again after a change to any column.
    if (isCommit && (claim.isFirm !== true || claim.mode === 'shared')) {
      // A firm claim does not cover the row by which validation would judge an index entry.
      if (isUnaffected(matcher, key, versionsOf, claim.isFirm === true ? undefined : new Set()))
        return false;
      if (inDoubt) return true;
    }
    const isMatch = attempt(() => passes(matcher, key, versionsOf)) ?? inDoubt;
    return isMatch && (isCommit || !expectsOtherColumns(claim, key));
  };

  /** A filter that only names columns passes every row. The waiters for a hot row ask about it again and again. */
  let passesAll: boolean | undefined;

  const matches: ClaimFilter['matches'] = (claim, key, written, budget) => {
    if (claim.keys !== undefined && written?.get(key) === undefined) {
      passesAll ??= inDoubt && decoded().matcher?.matchesAll === true && !judgesAllAtCommit(claim);
      if (passesAll) return !expectsOtherColumns(claim, key);
    }
    const before = (own.stepsLeft = Math.min(own.stepsLeft + CHEAP_STEPS, CLAIM_STEPS_MAX.value));
    const isMatch = test(claim, key, written);
    budget.stepsLeft -= 1 + Math.min(before - own.stepsLeft, CLAIM_STEPS_MAX.value);
    return isMatch;
  };
  return { id, isRestricted, judgesAtCommit, matches };
}

/**
 * The row that each waiting value was going to replace. A row program computes its value again after the wait, so an
 * increment still changes its column if an earlier writer has meanwhile stored the same number.
 */
const bases = new WeakMap<Uint8Array, Uint8Array | undefined>();

/** Returns the key's applied value, those in flight, and the one in `written`. */
function versionsAfter(replica: Replica, key: Key, written: Claim['keys']): ReturnType<VersionsOf> {
  const pending = replica.owns(key) ? replica.leaderState?.pending.valuesOf(key) : undefined;
  if (pending === undefined) return undefined;
  const value = written?.get(key);
  const applied = replica.host.mvcc.newest(key)?.value;
  if (value === undefined) return [applied, ...pending];
  if (value === null) return [applied, ...pending, undefined];
  if (!bases.has(value)) bases.set(value, applied);
  return [applied, ...pending, bases.get(value), value];
}

/**
 * Returns whether the row of a key has recent updates, and none of them has changed a column that the filter uses. Only
 * the updates in the memtables count.
 */
function hasOnlyOtherUpdates(replica: Replica, matcher: RowMatcher, key: Key): boolean {
  const { mvcc } = replica.host;
  const entry = mvcc.newest(key)?.value;
  if (entry === undefined) return false;
  const rowKey = matcher.rowKeyOf(key, entry);
  if (!replica.owns(rowKey)) return false;
  let newer = mvcc.newest(rowKey);
  let updates = 0;
  for (; newer?.value !== undefined && updates < RECENT_UPDATES.value; updates++) {
    if (newer.ts <= mvcc.windowFloor()) break;
    const older = mvcc.versionAt(rowKey, (newer.ts - 1) as Timestamp);
    if (isPromise(older)) abandon(older);
    if (isPromise(older) || older === undefined) break;
    if (older.value === undefined || !matcher.hasSameColumns(older.value, newer.value))
      return false;
    newer = older;
  }
  return updates > 0;
}

/** Returns whether a scan reaches an end of its index, or of the range. */
function isOpenEnded({ state: { descriptor } }: Replica, { start, end }: Span): boolean {
  const index = prefixSpan(indexPrefixOf(start) ?? start);
  return [index, descriptor].some((whole) => start <= whole.start || end >= whole.end);
}
