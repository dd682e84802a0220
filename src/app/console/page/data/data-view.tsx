/** The Data tab. */
import { useReport } from '../net/use-report.ts';
import { formatBytes, formatNumber } from '../parts/format.ts';
import { List } from '../parts/list.tsx';
import { ReportView } from '../parts/report-view.tsx';
import type { ViewProps } from '../view-props.ts';

export function DataView(view: ViewProps) {
  const report = useReport('overview', view, { everyMs: 2000 });
  return (
    <ReportView view={view} report={report}>
      {({ ranges }) => (
        <List
          title="Ranges by size and load"
          none="No range statistics are available."
          items={ranges}
          sortBy="requests/s"
          fields={[
            { name: 'table', text: ({ table }) => table },
            { name: 'range', show: ({ id }) => id },
            { name: 'start key', show: ({ from }) => <code>{from}</code> },
            { name: 'leader', show: ({ leader }) => leader ?? 'none' },
            { name: 'size', amount: ({ bytes }) => bytes, format: formatBytes },
            {
              name: 'requests/s',
              amount: (range) => range.requestsPerSecond,
              format: formatNumber,
            },
          ]}
        />
      )}
    </ReportView>
  );
}
