/** The Activity tab: what is failing and what is waiting, with ways to cancel a statement or end a session. */
import { useEffect, useState } from 'preact/hooks';
import type { Signal } from '../../reports/activity-types.ts';
import { messageOf, post } from '../net/requests.ts';
import { useReport } from '../net/use-report.ts';
import { ReportView } from '../parts/report-view.tsx';
import type { ViewProps } from '../view-props.ts';
import { ConflictLists, LeaderChangeList } from './conflict-lists.tsx';
import type { Contended } from './contention.ts';
import { withSample } from './contention.ts';
import { ErrorLists } from './error-lists.tsx';
import { ContentionList, LockWaitList, SessionList } from './session-lists.tsx';

const EVERY_MS = 2000;
/** This report reads the statistics of all statements, which costs more. */
const FAILURES_EVERY_MS = 10_000;
/** How long the confirmation of an action is shown. A refusal stays until it is dismissed. */
const CONFIRMATION_MS = 5000;

export function ActivityView(view: ViewProps) {
  const report = useReport('activity', view, { everyMs: EVERY_MS });
  const failures = useReport('failures', view, { everyMs: FAILURES_EVERY_MS });
  const [outcome, setOutcome] = useState<{ readonly text: string; readonly isRefused: boolean }>();
  const [contended, setContended] = useState<readonly Contended[]>([]);
  const { data } = report;
  // There is no data after the login has changed. The counts start over then, because another user may see other keys.
  useEffect(() => setContended((before) => (data ? withSample(before, data.locks) : [])), [data]);
  useEffect(() => {
    if (outcome?.isRefused !== false) return undefined;
    const timer = setTimeout(() => setOutcome(undefined), CONFIRMATION_MS);
    return () => clearTimeout(timer);
  }, [outcome]);
  const onSignal = (signal: Signal): void => {
    void view.sessions
      .use((id) => post('/console/api/session/cancel-other', { ...id, ...signal }))
      .then(
        ({ text }) => setOutcome({ text, isRefused: false }),
        (error: unknown) => setOutcome({ text: messageOf(error), isRefused: true }),
      )
      .then(report.refresh);
  };
  return (
    <ReportView view={view} report={report}>
      {(activity) => (
        <>
          <p class="action-result" role="status">
            {outcome?.text}
            {outcome?.isRefused === true && (
              <button onClick={() => setOutcome(undefined)}>Dismiss</button>
            )}
          </p>
          <LockWaitList activity={activity} onSignal={onSignal} />
          <SessionList activity={activity} onSignal={onSignal} />
          <ReportView view={view} report={failures}>
            {(found) => (
              <>
                <ErrorLists report={found} />
                <LeaderChangeList report={found} />
                <ConflictLists report={found} />
              </>
            )}
          </ReportView>
          <ContentionList contended={contended} />
        </>
      )}
    </ReportView>
  );
}
