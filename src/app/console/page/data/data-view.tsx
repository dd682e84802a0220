/** The Data tab: the databases, the tables and unused indexes of one of them, and the most notable ranges. */
import { useEffect, useMemo } from 'preact/hooks';
import type { DataReport, DatabaseSummary, RangeSummary } from '../../reports/data-types.ts';
import { useReport } from '../net/use-report.ts';
import { formatBytes, formatNumber } from '../parts/format.ts';
import { List } from '../parts/list.tsx';
import { useChoice } from '../parts/location.ts';
import { ReportView } from '../parts/report-view.tsx';
import type { ViewProps } from '../view-props.ts';
import { amountField, Name } from './cells.tsx';
import { TableList } from './table-list.tsx';
import { UnusedList, isTooEarly } from './unused-list.tsx';

const EVERY_MS = 5000;
/** The pause before the next request while the first measurement of some tables is not finished. */
const MEASURING_PAUSE_MS = 500;

export function DataView(view: ViewProps) {
  const [database, choose] = useChoice('data', 'database');
  const report = useReport('data', view, { everyMs: EVERY_MS, argument: database });
  useEffect(() => {
    if (report.data?.isMeasuring !== true) return undefined;
    const timer = setTimeout(report.refresh, MEASURING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [report.data]);
  // The lists stay while another database is loaded, but not when the user changes.
  const last = useMemo((): { data?: typeof report.data } => ({}), [view.sessions]);
  last.data = report.data ?? last.data;
  return (
    <div class="data-tab">
      <ReportView view={view} report={{ ...report, data: last.data }}>
        {(data) => (
          <>
            {data.isMeasuring && <p class="remark">Some tables are still being measured…</p>}
            <div class="data-columns">
              <DatabaseList {...data} onChoose={choose} />
              {data.chosen !== undefined && (
                <div class="report" key={data.chosen}>
                  <TableList view={view} database={data.chosen} tables={data.tables} />
                  <UnusedList
                    database={data.chosen}
                    indexes={data.unused}
                    counting={data.counting}
                  />
                </div>
              )}
            </div>
            <RangeLoadList ranges={data.ranges} />
          </>
        )}
      </ReportView>
    </div>
  );
}

interface DatabaseListProps extends Pick<DataReport, 'databases' | 'chosen' | 'counting'> {
  readonly onChoose: (database: string) => void;
}

function DatabaseList({ databases, chosen, counting, onChoose }: DatabaseListProps) {
  return (
    <List<DatabaseSummary>
      title="Databases"
      none="You may not connect to any database."
      items={databases}
      keyOf={({ name }) => name}
      sortBy="size"
      fields={[
        {
          name: 'database',
          text: ({ name }) => name,
          show: ({ name }) => (
            <button class="choice" aria-pressed={name === chosen} onClick={() => onChoose(name)}>
              <bdi>{name}</bdi>
            </button>
          ),
        },
        { name: 'tables', amount: ({ tableCount }) => tableCount, format: formatNumber },
        amountField('size', ({ bytes }) => bytes, formatBytes),
        {
          name: 'unused indexes',
          amount: ({ unusedCount }) => unusedCount,
          format: (count) =>
            count > 0 && isTooEarly(counting) ? (
              <span class="faint">too early to say</span>
            ) : count > 0 && counting.missing.length > 0 ? (
              <span class="faint">unknown</span>
            ) : (
              formatNumber(count)
            ),
        },
      ]}
    />
  );
}

function RangeLoadList({ ranges }: { ranges: readonly RangeSummary[] }) {
  return (
    <List
      title="Ranges by size and load"
      none="No range statistics are available."
      note="The busiest and the largest ranges of the cluster. Their stored size is compressed, and includes old row versions."
      items={ranges}
      keyOf={({ id }) => id}
      sortBy="requests/s"
      fields={[
        { name: 'holds', text: ({ name }) => name, show: ({ name }) => <Name>{name}</Name> },
        { name: 'range', show: ({ id }) => id },
        { name: 'start key', show: ({ from }) => from && <code>{from}</code> },
        { name: 'led by', show: ({ leader }) => (leader === undefined ? '–' : `node ${leader}`) },
        { name: 'stored size', amount: ({ bytes }) => bytes, format: formatBytes },
        { name: 'requests/s', amount: (range) => range.requestsPerSecond, format: formatNumber },
      ]}
    />
  );
}
