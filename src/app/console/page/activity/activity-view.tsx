/** The Activity tab. */
import { useState } from 'preact/hooks';
import type { RunningStatement } from '../../api.ts';
import { messageOf, post } from '../net/requests.ts';
import { useReport } from '../net/use-report.ts';
import { formatMs } from '../parts/format.ts';
import { List } from '../parts/list.tsx';
import { ReportView } from '../parts/report-view.tsx';
import type { ViewProps } from '../view-props.ts';

export function ActivityView(view: ViewProps) {
  const [outcome, setOutcome] = useState('');
  const report = useReport('overview', view, { everyMs: 2000 });
  const cancel = (pid: number): void => {
    view.sessions
      .use((id) => post('/console/api/session/cancel-other', { ...id, pid }))
      .then(({ text }) => text, messageOf)
      .then(setOutcome, () => undefined);
  };
  return (
    <ReportView view={view} report={report}>
      {({ running }) => <Running running={running} outcome={outcome} onCancel={cancel} />}
    </ReportView>
  );
}

interface RunningProps {
  readonly running: readonly RunningStatement[];
  readonly outcome: string;
  readonly onCancel: (pid: number) => void;
}

function Running({ running, outcome, onCancel }: RunningProps) {
  return (
    <List
      title="Running statements"
      none="No statements are running."
      tools={<span role="status">{outcome}</span>}
      items={running}
      keyOf={({ pid }) => pid}
      fields={[
        { name: 'statement', show: ({ query }) => <code>{query}</code> },
        { name: 'duration', amount: ({ ms }) => ms, format: formatMs },
        { name: 'pid', show: ({ pid }) => pid },
        { name: 'user', show: ({ user }) => user },
        { name: 'node', show: ({ node }) => node },
        {
          name: 'state',
          show: ({ pid, state, blockedBy }) => (
            <span class="tools">
              {blockedBy.length > 0 ? `blocked by ${blockedBy.join(', ')}` : state}
              {state === 'active' && (
                <button
                  aria-label={`Cancel the statement of session ${pid}`}
                  onClick={() => onCancel(pid)}
                >
                  Cancel
                </button>
              )}
            </span>
          ),
        },
      ]}
    />
  );
}
