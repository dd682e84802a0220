/** Lists the indexes that no statement has scanned, and says how far the counts can be trusted. */
import type { IndexSummary, ScanCounting } from '../../reports/data-types.ts';
import { formatBytes, formatMs, nodesInWords } from '../parts/format.ts';
import { List } from '../parts/list.tsx';
import { amountField, formatDate, Name } from './cells.tsx';

/** Counts that cover less than this may miss a daily job. */
const TRUSTED_AFTER_MS = 24 * 3_600_000;

interface Props {
  readonly database: string;
  readonly indexes: readonly IndexSummary[];
  readonly counting: ScanCounting;
}

export function isTooEarly({ forMs }: ScanCounting): boolean {
  return forMs < TRUSTED_AFTER_MS;
}

export function UnusedList({ database, indexes, counting }: Props) {
  const doubts = indexes.length === 0 ? [] : doubtsOf(counting);
  return (
    <List<IndexSummary>
      title={`${isTooEarly(counting) ? 'Indexes not scanned yet' : 'Unused indexes'} in ${database}`}
      none="Every index has been scanned, or enforces a constraint."
      note={
        <>
          Scans have been counted since {formatDate(counting.sinceMs)}, or since the index was
          created.
          {doubts.map((doubt) => (
            <strong key={doubt} class="doubt">
              {' '}
              {doubt}
            </strong>
          ))}
        </>
      }
      items={indexes}
      keyOf={({ oid }) => oid}
      sortBy="size"
      fields={[
        {
          name: 'index',
          text: ({ name }) => name,
          show: ({ name, foreignKey }) => (
            <Name tags={[foreignKey !== undefined && 'deletes of referenced rows would use it']}>
              {name}
            </Name>
          ),
        },
        { name: 'table', text: ({ table }) => table, show: ({ table }) => <Name>{table}</Name> },
        {
          name: 'definition',
          show: ({ definition }) => <code title={definition}>{definition}</code>,
        },
        amountField('size', ({ bytes }) => bytes, formatBytes),
      ]}
    />
  );
}

function doubtsOf({ node, forMs, missing }: ScanCounting): readonly string[] {
  const doubts: string[] = [];
  if (missing.length > 0)
    doubts.push(
      `The counts of ${nodesInWords(missing)} are missing, so these indexes may be in use there.`,
    );
  if (forMs < TRUSTED_AFTER_MS)
    doubts.push(
      `Node ${node} started only ${formatMs(roundedAge(forMs))} ago, and its earlier scans are not known.`,
    );
  return doubts;
}

function roundedAge(ms: number): number {
  const unit = [3_600_000, 60_000].find((each) => ms >= each) ?? 1000;
  return Math.round(ms / unit) * unit;
}
