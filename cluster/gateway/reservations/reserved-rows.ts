/** Turns the filter of a read into that of its reservation (TXN-22). */
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { RowClaim } from '../../protocol/reservations.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A larger filter is left out, so that the reservation covers all rows of its keys. */
const FILTER_BYTES_MAX = threshold('reserved-rows.FILTER_BYTES_MAX', 4096, 30);

/** Returns undefined if the read must not reserve, because it could cover rows that are hidden from `policyRole`. */
export function reservedRowsOf(
  filter: Pick<ReadFilter, 'forReservation'> | undefined,
  policyRole: number | undefined,
): Pick<RowClaim, 'filter'> | undefined {
  const rows = filter?.forReservation();
  const isSmall =
    rows !== undefined && rows.bytes.length + rows.id.length <= FILTER_BYTES_MAX.value;
  if (policyRole !== undefined && (!isSmall || rows.policy?.role !== policyRole)) return undefined;
  if (!isSmall) return { filter: undefined };
  const isRestricted = policyRole !== undefined && rows.policy?.isImpliedByKeys !== true;
  return { filter: { id: rows.id, bytes: rows.bytes, isRestricted } };
}
