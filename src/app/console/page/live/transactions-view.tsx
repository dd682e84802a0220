/**
 * Lists the transactions that hold locks, wait for locks, or are prepared. Each line shows the transaction's state in
 * each range, and which transactions it waits for.
 */
import type { TxnInRange, TxnDetail } from '../../cluster-snapshot.ts';
import { counted } from '../parts/format.ts';
import { Panel } from '../parts/panel.tsx';

/** Maximum number of ranges shown for one transaction. */
const RANGES_SHOWN_MAX = 8;

export function TransactionsView({ transactions }: { transactions: readonly TxnDetail[] }) {
  const count = transactions.length > 2 && (
    <span class="faint">{transactions.length} transactions, oldest first</span>
  );
  return (
    <Panel title="Transactions" name="transactions" tools={count}>
      <ul aria-label="Transactions" tabIndex={0}>
        {transactions.length === 0 && (
          <li class="empty">No transactions hold locks or are in a two-phase commit.</li>
        )}
        {transactions.map((txn) => (
          <Transaction key={txn.id} txn={txn} />
        ))}
      </ul>
    </Panel>
  );
}

function Transaction({ txn: { id, gateway, ranges, waitsFor } }: { txn: TxnDetail }) {
  const more = ranges.length - RANGES_SHOWN_MAX;
  return (
    <li>
      <code>{id}</code>
      {gateway !== undefined && <span class="faint">on node {gateway}</span>}
      {ranges.slice(0, RANGES_SHOWN_MAX).map((part) => (
        <span key={part.range} class={`chip ${part.isWaiting ? 'waiting' : part.vote}`}>
          <b>range {part.range}:</b> {inWords(part)}
        </span>
      ))}
      {more > 0 && <span class="faint">and {more} more</span>}
      {waitsFor.length > 0 && (
        <span class="bad">
          blocked by <code>{waitsFor.join(', ')}</code>
        </span>
      )}
    </li>
  );
}

function inWords({ locks, isWaiting, vote }: TxnInRange): string {
  const words: string[] = [];
  if (locks > 0) words.push(counted(locks, 'lock'));
  if (isWaiting) words.push('waiting for a lock');
  if (vote !== 'none') words.push(vote === 'written' ? 'preparing' : 'prepared');
  return words.join(', ');
}
