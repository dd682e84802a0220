/**
 * Decides which wait of a cycle ends (TXN-43). The oldest transaction of a cycle always wins: only an older one can take
 * its reservations, and it is never refused. A repeated transaction has the age of its first try.
 *
 * Three transactions count as the oldest. One has a session-level advisory lock, which no abort releases. One has
 * locked the reserved table against writers, as a migration does. PostgreSQL would run it before the blocks that wait.
 * The third is a sealed block in its COMMIT, which must not fail (TXN-63).
 */
import type { TxnId } from '../../../base/ids.ts';
import { HARMS } from '../../protocol/reservations.ts';
import type { Claim } from './reservation-claims.ts';

export type Harm = (typeof HARMS)[number];

/** Returns what it means if the claim stops waiting for these transactions. Their ids sort by age. */
export function harmOf(
  { txnId, mode, held, ownsTable, isSeal }: Claim,
  holders: readonly TxnId[],
): Harm {
  const isOlder = ownsTable === true || holders.every((holder) => txnId < holder);
  if (mode !== 'write') return isOlder ? 'older reads' : 'younger reads';
  if (isOlder) return 'older writes';
  return held === undefined && isSeal !== true ? 'younger locks' : 'younger commits';
}

export function rankOfHarm(harm: Harm): number {
  return HARMS.indexOf(harm);
}
