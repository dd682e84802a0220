/**
 * Lists the transactions that hold locks, wait for locks, or are prepared. Each line shows the transaction's state in
 * each range and which transactions it waits for, and its user and statement if those are known.
 */
import { useRef } from 'preact/hooks';
import type { NodeDetail, TxnInRange, TxnDetail } from '../../cluster-snapshot.ts';
import type { TransactionOwner } from '../../reports/data-types.ts';
import { counted, nodesInWords } from '../parts/format.ts';
import { Panel } from '../parts/panel.tsx';
import { Statement } from '../parts/statement.tsx';

/** Maximum number of ranges shown for one transaction. */
const RANGES_SHOWN_MAX = 8;
const STATEMENT_LENGTH_MAX = 100;

/** The sessions behind the transactions, or `log in` if the viewer needs a SQL session to see them. */
export type Owners = readonly TransactionOwner[] | 'log in';

interface Props {
  readonly transactions: readonly TxnDetail[];
  readonly nodes: readonly NodeDetail[];
  readonly owners?: Owners | undefined;
}

export function TransactionsView({ transactions, nodes, owners = [] }: Props) {
  const silent = nodes.filter(({ state }) => state !== 'up').map(({ id }) => id);
  // The list grows but does not shrink, or the panels below it would move with every snapshot.
  const rows = useRef(0);
  rows.current = Math.max(rows.current, transactions.length);
  const byId = new Map(owners === 'log in' ? [] : owners.map((owner) => [owner.id, owner]));
  const remarks = [
    transactions.length > 2 && `${transactions.length} transactions, oldest first`,
    transactions.length > 0 && silent.length > 0 && `no answer from ${nodesInWords(silent)}`,
    transactions.length > 0 && owners === 'log in' && 'log in to see users and statements',
  ];
  const count = <span class="faint">{remarks.filter(Boolean).join('; ')}</span>;
  return (
    <Panel title="Transactions" name="transactions" tools={count}>
      <ul aria-label="Transactions" tabIndex={0} style={{ '--rows': rows.current }}>
        {transactions.length === 0 && (
          <li class="empty">
            {silent.length === 0
              ? 'No transactions hold locks or are in a two-phase commit.'
              : `The locks and two-phase commits on ${nodesInWords(silent)} are unknown. No other node reports any.`}
          </li>
        )}
        {transactions.map((txn) => (
          <Transaction key={txn.id} txn={txn} owner={byId.get(txn.id)} />
        ))}
      </ul>
    </Panel>
  );
}

function Transaction({ txn, owner }: { txn: TxnDetail; owner: TransactionOwner | undefined }) {
  const { id, gateway, ranges, waitsFor } = txn;
  const more = ranges.length - RANGES_SHOWN_MAX;
  return (
    <li>
      <code>{id}</code>
      {owner && (
        <span class="owner">
          <b>
            <bdi>{owner.role}</bdi>
          </b>{' '}
          in <bdi>{owner.database}</bdi>
        </span>
      )}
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
      {owner !== undefined && owner.query === undefined && (
        <span class="faint">statement hidden</span>
      )}
      {owner?.query !== undefined && (
        <span class="statement" title={owner.query}>
          <Statement query={owner.query} lengthMax={STATEMENT_LENGTH_MAX} />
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
