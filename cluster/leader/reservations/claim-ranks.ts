/** Decides which wait of a cycle ends, and what that does to the claims in its way (TXN-22, TXN-43). */
import type { TxnId } from '../../../base/ids.ts';
import { HARMS, type HeldClaim } from '../../protocol/reservations.ts';
import type { Claim } from './reservation-claims.ts';

export interface RankedClaim extends Claim {
  /** Set for the claim of a `reserve` request. */
  held?: HeldClaim;
  /** How long a writer waits for a firm claim, in place of `waitMaxMs`. It cannot pass one, and is then refused. */
  readonly firmWaitMaxMs?: number | undefined;
  /** The start of the idle time that its holder has last reported. */
  idleSinceMs?: number;
  /** Set if the wait has ended without a grant. */
  refusal?: 'timeout' | 'cycle';
  /** The transactions that may ignore this claim while its rank is `preparing`. */
  passedBy?: TxnId[] | undefined;
  /** The transactions whose commits this firm claim has refused. */
  refused?: Set<TxnId>;
}

type Harm = (typeof HARMS)[number];

/** `blocking` are the granted claims that the waiter would pass. `isThird` says that it is in its third run itself. */
export function harmOf(
  claim: RankedClaim,
  blocking: readonly RankedClaim[],
  isThird: boolean,
): Harm {
  const ranks = blocking.map(({ isFirm, held }) => (isFirm === true ? held?.rank : undefined));
  const isOnlyFirm = ranks.length > 0 && !ranks.includes(undefined);
  if (ranks.includes('preparing') && !ranks.includes('second') && !ranks.includes('third'))
    return 'precedes a rerun';
  if (claim.mode !== 'write') {
    if (claim.held?.rank === 'preparing') return 'starts a rerun';
    return claim.keys === undefined ? 'reads a span' : 'reads rows';
  }
  if (ranks.includes('third') && !isThird) return 'aborts';
  return isOnlyFirm && !ranks.includes('third') ? 'invalidates a rerun' : 'invalidates';
}

export function rankOfHarm(harm: Harm): number {
  return HARMS.indexOf(harm);
}
