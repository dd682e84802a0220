/** Shows the cluster's backups, statements, locks and ranges, as far as the page's SQL user may see them. */
import { useEffect, useMemo, useState } from 'preact/hooks';
import type { Activity, RunningStatement } from '../../api.ts';
import { messageOf, post } from '../net/requests.ts';
import type { Login } from '../net/sql-session.ts';
import { usePoll } from '../net/use-poll.ts';
import { Alarm } from '../parts/alarm.tsx';
import { formatBytes, formatMs, formatNumber } from '../parts/format.ts';
import { ActivitySession } from './activity-session.ts';
import { BackupList } from './backup-list.tsx';
import type { Contended } from './contention.ts';
import { withSample } from './contention.ts';
import { List } from './list-view.tsx';

const EVERY_MS = 2000;

export function ActivityView({ login, isShown }: { login: Login; isShown: boolean }) {
  const session = useMemo(() => new ActivitySession(login), [login]);
  const [activity, setActivity] = useState<Activity>();
  const [outcome, setOutcome] = useState('');
  const [contended, setContended] = useState<readonly Contended[]>([]);
  useEffect(() => {
    // Reset the counts when the login changes, because another user may see different keys.
    setContended([]);
    return () => session.close();
  }, [session]);
  const failure = usePoll(
    () => session.use((id) => post('/console/api/session/activity', id)),
    (now) => {
      setActivity(now);
      setContended((before) => withSample(before, now.contention));
    },
    isShown ? EVERY_MS : undefined,
    session,
  );
  const cancel = (pid: number): void => {
    session
      .use((id) => post('/console/api/session/cancel-other', { ...id, pid }))
      .then(({ text }) => text, messageOf)
      .then(setOutcome, () => undefined);
  };
  return (
    <>
      <Alarm failure={failure} isOld={activity !== undefined} />
      {activity?.problems.map((problem) => (
        <p key={problem} class="remark">
          {problem}
        </p>
      ))}
      {activity && (
        <div class="lists">
          {activity.backups && <BackupList jobs={activity.backups} />}
          <Running running={activity.running} outcome={outcome} onCancel={cancel} />
          <Others activity={activity} contended={contended} />
        </div>
      )}
    </>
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

function Others({ activity, contended }: { activity: Activity; contended: readonly Contended[] }) {
  return (
    <>
      <List
        title="Lock contention"
        none="No lock waits have been observed."
        items={contended}
        fields={[
          { name: 'table', show: ({ table }) => table },
          { name: 'row', show: ({ row }) => <code>{row}</code> },
          { name: 'holders', show: ({ holders }) => holders.join(', ') },
          { name: 'waiters', show: ({ waiters }) => waiters.join(', ') },
          { name: 'sampled waits', amount: ({ seen }) => seen, format: formatNumber },
        ]}
      />
      <List
        title="Slow statements"
        none="No statement statistics are available."
        items={activity.slow}
        fields={[
          { name: 'statement', show: ({ query }) => <code>{query}</code> },
          { name: 'calls', amount: ({ calls }) => calls, format: formatNumber },
          { name: 'mean', amount: ({ meanMs }) => meanMs, format: formatMs },
          { name: 'max', amount: ({ maxMs }) => maxMs, format: formatMs },
          { name: 'total', amount: ({ totalMs }) => totalMs, format: formatMs },
        ]}
      />
      <List
        title="Ranges by size and load"
        none="No range statistics are available."
        items={activity.ranges}
        fields={[
          { name: 'range', show: ({ id }) => id },
          { name: 'table', show: ({ table }) => table },
          { name: 'start key', show: ({ from }) => <code>{from}</code> },
          { name: 'leader', show: ({ leader }) => leader ?? 'none' },
          { name: 'size', amount: ({ bytes }) => bytes, format: formatBytes },
          { name: 'requests/s', amount: (range) => range.requestsPerSecond, format: formatNumber },
        ]}
      />
    </>
  );
}
