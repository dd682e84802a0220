/** The Statements tab. */
import { useReport } from '../net/use-report.ts';
import { formatMs, formatNumber } from '../parts/format.ts';
import { List } from '../parts/list.tsx';
import { ReportView } from '../parts/report-view.tsx';
import type { ViewProps } from '../view-props.ts';

export function StatementsView(view: ViewProps) {
  const report = useReport('overview', view, { everyMs: 2000 });
  return (
    <ReportView view={view} report={report}>
      {({ slow }) => (
        <List
          title="Statements"
          none="No statement statistics are available."
          items={slow}
          sortBy="total"
          fields={[
            {
              name: 'statement',
              text: ({ query }) => query,
              show: ({ query }) => <code>{query}</code>,
            },
            { name: 'calls', amount: ({ calls }) => calls, format: formatNumber },
            { name: 'mean', amount: ({ meanMs }) => meanMs, format: formatMs },
            { name: 'max', amount: ({ maxMs }) => maxMs, format: formatMs },
            { name: 'total', amount: ({ totalMs }) => totalMs, format: formatMs },
          ]}
        />
      )}
    </ReportView>
  );
}
