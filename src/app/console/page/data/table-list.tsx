/** Lists the tables of one database. A row expands to the table's indexes. */
import type { IndexSummary, TableSummary } from '../../reports/data-types.ts';
import { useReport } from '../net/use-report.ts';
import { formatBytes, formatNumber } from '../parts/format.ts';
import { List } from '../parts/list.tsx';
import { ReportView } from '../parts/report-view.tsx';
import type { ViewProps } from '../view-props.ts';
import { amountField, formatDate, Name, placementFields } from './cells.tsx';

const INDEXES_EVERY_MS = 10_000;

interface Props {
  readonly view: ViewProps;
  readonly database: string;
  readonly tables: readonly TableSummary[];
}

export function TableList({ view, database, tables }: Props) {
  return (
    <List<TableSummary>
      title={`Tables in ${database}`}
      none="This database has no tables."
      note={
        <>
          Sizes are those of the live rows in one replica, before compression. ≈ marks an estimate.
          {tables.some(({ isHidden }) => isHidden) &&
            ' Row counts are shown only where you may read all rows.'}
        </>
      }
      tools={<OpenInSql view={view} database={database} />}
      items={tables}
      keyOf={({ oid }) => oid}
      sortBy="size"
      details={({ oid, concurrency }) => (
        <>
          <p>
            The concurrency mode is {concurrency.mode}: {concurrency.reason}.
          </p>
          <Indexes view={view} oid={oid} />
        </>
      )}
      fields={[
        {
          name: 'table',
          text: ({ name, kind, parent = '' }) =>
            `${name} ${kind === 'table' ? '' : kind} ${parent}`,
          show: (table) => <Name tags={[tagOf(table)]}>{table.name}</Name>,
        },
        {
          name: 'schema',
          text: ({ schema }) => schema,
          show: ({ schema }) => <Name>{schema}</Name>,
        },
        amountField('rows', ({ rows }) => rows, formatNumber),
        amountField('size', ({ bytes }) => bytes, formatBytes),
        amountField('in indexes', ({ indexBytes }) => indexBytes, formatBytes),
        { name: 'full scans', amount: (table) => table.sequentialScans, format: formatNumber },
        ...placementFields(),
        {
          name: 'mode',
          text: ({ concurrency }) => concurrency.mode,
          show: ({ concurrency }) => <span title={concurrency.reason}>{concurrency.mode}</span>,
        },
      ]}
    />
  );
}

/** Another database needs new sessions, so the button is disabled while that would roll back the prompt's work. */
function OpenInSql({ view: { login, onLogin, prompt }, database }: Omit<Props, 'tables'>) {
  const isOther = database !== login.database;
  const { isBusy } = prompt;
  const open = (): void => {
    if (isOther) onLogin({ ...login, database });
    location.hash = 'sql';
  };
  return (
    <button
      disabled={isOther && isBusy}
      title={isOther && isBusy ? 'First end the transaction in the SQL tab' : undefined}
      onClick={open}
    >
      Open in SQL
    </button>
  );
}

function tagOf({ kind, parent }: TableSummary) {
  if (kind === 'partitioned') return 'total of its partitions';
  if (kind !== 'partition') return kind !== 'table' && kind;
  return (
    <>
      partition of <bdi>{parent}</bdi>
    </>
  );
}

function Indexes({ view, oid }: { view: ViewProps; oid: number }) {
  const report = useReport('indexes', view, { everyMs: INDEXES_EVERY_MS, argument: `${oid}` });
  return (
    <ReportView view={view} report={report}>
      {({ indexes }) => (
        <List<IndexSummary>
          title="Indexes"
          none="This table has no indexes."
          items={indexes}
          keyOf={(index) => index.oid}
          fields={[
            {
              name: 'index',
              text: ({ name }) => name,
              show: (index) => <Name tags={tagsOf(index)}>{index.name}</Name>,
            },
            {
              name: 'definition',
              show: ({ definition }) => <code title={definition}>{definition}</code>,
            },
            amountField('size', ({ bytes }) => bytes, formatBytes),
            ...placementFields(),
            { name: 'scans', amount: ({ scans }) => scans, format: formatNumber },
            { name: 'last use', amount: ({ lastScanMs }) => lastScanMs, format: formatDate },
          ]}
        />
      )}
    </ReportView>
  );
}

function tagsOf({ holdsRows, isBuilding }: IndexSummary) {
  return [holdsRows && 'holds the rows', isBuilding && 'being built'];
}
