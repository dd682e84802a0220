/** Selects the locks and queue positions that a lock table passes to the next leader, within the limits on their size. */
import type { TxnId } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import type {
  TransferredLocks,
  HeldLocks,
  QueuePosition,
  SpanLock,
} from '../../replica/transferred-locks.ts';
import { areSharedBySplit, namesAfterSplit } from './epoch-names.ts';
import { spansRightOf } from './span-locks.ts';
import type { LockState } from './lock-state.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The limit on key bytes passed to the next leader. A transaction that does not fit loses its locks and cannot commit. */
const TRANSFERRED_BYTES_MAX = threshold('lock-export.TRANSFERRED_BYTES_MAX', 4 << 20, 50);
/** The maximum number of queue positions passed to the next leader. Further waiters rejoin their queues at the end. */
const TRANSFERRED_WAITERS_MAX = threshold('lock-export.TRANSFERRED_WAITERS_MAX', 1000, 1);

/**
 * The schema fence of a table that straddles a range boundary. `key` is its key in this range, and `as` is its key in
 * the range that receives the locks.
 */
export interface MovedFence {
  readonly key: Key;
  readonly as: Key;
}

/**
 * Returns the locks and queue positions to pass to the next leader, except those of the transactions in `ending`.
 * Epochs without locks are included, because a grant from before a split may still name them.
 */
export function exportAll(
  table: LockState,
  ending: ReadonlySet<TxnId>,
  fence?: MovedFence,
): TransferredLocks {
  const there = (key: Key): Key => (key === fence?.key ? fence.as : key);
  const held = heldLocks(table, ending, there, (txnId) => table.spans.of(txnId));
  return { held, places: queuePositions(table, ending, there) };
}

/**
 * Returns the locks and queue positions for the right half when `range` splits at `at`. Holders of the split table's
 * schema fence also get the right half's fence.
 */
export function exportRightHalf(
  table: LockState,
  at: Key,
  range: Span,
  ending: ReadonlySet<TxnId>,
  fence?: MovedFence,
): TransferredLocks {
  const row = (key: Key): Key | undefined => (key >= at ? key : undefined);
  const there = (key: Key): Key | undefined => (key === fence?.key ? fence.as : row(key));
  const spansThere = (txnId: TxnId): SpanLock[] => spansRightOf(at, table.spans.of(txnId));
  const staying = new Set(ending);
  for (const [txnId, epoch] of table.txns) {
    const isInRightHalf =
      areSharedBySplit(epoch.names) ||
      spansThere(txnId).length > 0 ||
      [...epoch.keys].some((key) => there(key) !== undefined);
    if (isInRightHalf) epoch.names = namesAfterSplit(epoch.names, range);
    else staying.add(txnId);
  }
  return {
    held: heldLocks(table, staying, there, spansThere),
    places: queuePositions(table, ending, row),
  };
}

function heldLocks(
  table: LockState,
  but: ReadonlySet<TxnId>,
  there: (key: Key) => Key | undefined,
  spansThere: (txnId: TxnId) => readonly SpanLock[],
): HeldLocks[] {
  const found: HeldLocks[] = [];
  let bytes = 0;
  for (const [txnId, { names, keys: all }] of table.txns) {
    if (but.has(txnId)) continue;
    const keys: [Key, LockStrength][] = [];
    let ownBytes = 0;
    for (const key of all) {
      const name = there(key);
      const strength = table.locks.get(key)?.holders.get(txnId);
      if (name === undefined || strength === undefined) continue;
      keys.push([name, strength]);
      ownBytes += name.length;
    }
    if (bytes + ownBytes > TRANSFERRED_BYTES_MAX.value) continue;
    bytes += ownBytes;
    const spans = spansThere(txnId);
    found.push(spans.length === 0 ? { txnId, names, keys } : { txnId, names, keys, spans });
  }
  return found;
}

function queuePositions(
  table: LockState,
  but: ReadonlySet<TxnId>,
  there: (key: Key) => Key | undefined,
): QueuePosition[] {
  const found: QueuePosition[] = [];
  for (const [here, { queue }] of table.locks) {
    const key = queue.length === 0 ? undefined : there(here);
    if (key === undefined) continue;
    for (const { txnId, strength } of queue) {
      if (!but.has(txnId)) found.push({ key, txnId, strength });
    }
  }
  return found.slice(0, TRANSFERRED_WAITERS_MAX.value);
}
