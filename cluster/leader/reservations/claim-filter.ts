/** Tests the rows of a range against the filter of a reserved read (TXN-22). */
import { lazy } from '../../../base/lazy.ts';
import type { Key } from '../../../base/span.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import type { Reservation } from '../../protocol/requests.ts';
import type { Replica } from '../../replica/replica.ts';
import type { ClaimFilter, ClaimedKeys } from './reservation-claims.ts';

/** The work of one claim's filter in its whole life, because waiters test the same rows again and again. */
const CLAIM_STEPS_MAX = 200_000;

export function claimFilterOf(
  { host }: Replica,
  { id, bytes, isRestricted }: NonNullable<Reservation['filter']>,
): ClaimFilter {
  const own = { stepsLeft: CLAIM_STEPS_MAX };
  const decoded = lazy(() => ({ matcher: attempt(() => host.decodeFilter(bytes, own)) }));
  const inDoubt = !isRestricted;
  const test = (key: Key, written: ClaimedKeys['keys']): boolean | undefined => {
    const valuesOf = (each: Key): Uint8Array[] => {
      return [host.mvcc.newest(each)?.value, written?.get(each)].filter(
        (value) => value !== undefined,
      );
    };
    const values = valuesOf(key);
    if (values.length === 0) return undefined;
    const { matcher } = decoded();
    if (matcher === undefined) return inDoubt;
    // An entry of a secondary index is judged by its row. That row is unknown if it lies in another range.
    const passes = (value: Uint8Array): boolean => {
      const rowKey = matcher.rowKeyOf(key, value);
      const rows = rowKey === key ? [value] : valuesOf(rowKey);
      if (rows.length === 0) return inDoubt;
      return rows.some((row) => matcher.matches(rowKey, row) ?? inDoubt);
    };
    return attempt(() => values.some(passes)) ?? inDoubt;
  };
  const matches: ClaimFilter['matches'] = (key, written, budget) => {
    const before = own.stepsLeft;
    const isMatch = test(key, written);
    budget.stepsLeft -= 1 + Math.min(before - own.stepsLeft, CLAIM_STEPS_MAX);
    return isMatch;
  };
  return { id, isRestricted, matches };
}
