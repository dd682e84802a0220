/** Selects the seals that a leader passes to the next one, or to the other half of a split (TXN-63). */
import type { TxnId } from '../../../base/ids.ts';
import type { Span } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { HeldSeal } from '../../protocol/seals.ts';
import type { SealTable } from './seal-table.ts';

/** The limit on their memory, which is several times their size in the log. A transaction that does not fit loses all. */
const BYTES_MAX = threshold('seal-transfer.BYTES_MAX', 16 << 20, 2000);

/** The smallest transactions come first, so that one large transaction cannot crowd out the others. */
export function sealsToTransfer(
  table: SealTable,
  range: Span,
  ending: ReadonlySet<TxnId>,
): HeldSeal[] {
  let bytes = 0;
  return [...table.holders()]
    .filter(({ txnId }) => !ending.has(txnId))
    .sort((a, b) => a.bytes - b.bytes)
    .filter((holder) => (bytes += holder.bytes) <= BYTES_MAX.value)
    .flatMap((holder) => holder.sealsIn(range));
}
