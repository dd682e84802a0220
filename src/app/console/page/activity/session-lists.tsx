/** Lists lock waits and busy sessions, with buttons that cancel a statement or end a session. */
import { useContext, useState } from 'preact/hooks';
import type {
  ActivityReport,
  BusySession,
  ContendedLock,
  Signal,
} from '../../reports/activity-types.ts';
import { IsIncomplete, hiddenRows } from '../parts/empty.tsx';
import { formatMs, formatNumber } from '../parts/format.ts';
import { List } from '../parts/list.tsx';
import { focusPanelOf } from '../parts/panel.tsx';
import { Statement } from '../parts/statement.tsx';
import type { Contended } from './contention.ts';
import { DATABASE, Details } from './fields.tsx';

interface Props {
  readonly activity: ActivityReport;
  readonly onSignal: (signal: Signal) => void;
}

interface LockWait {
  readonly lock: ContendedLock;
  readonly waiter: BusySession;
  readonly holders: readonly BusySession[];
}

/** A shared lock can have many holders. */
const HOLDERS_SHOWN_MAX = 3;

export function LockWaitList({ activity: { locks, sessions }, onSignal }: Props) {
  const noHolder = useContext(IsIncomplete) ? 'unknown' : 'a transaction without a session';
  const byPid = new Map(sessions.map((session) => [session.pid, session]));
  const sessionsOf = (pids: readonly number[]) => pids.flatMap((pid) => byPid.get(pid) ?? []);
  // Reservations, commits and `coord` locks have no lock queue, so they appear under the name of the wait.
  const queued = new Set(locks.flatMap(({ waiters }) => waiters));
  const others = sessions
    .filter(({ pid, blockedBy }) => blockedBy.length > 0 && !queued.has(pid))
    .map(({ pid, blockedBy, activity }): ContendedLock => {
      return {
        table: activity === undefined ? 'hidden' : (activity.wait ?? ''),
        row: '',
        holders: blockedBy,
        waiters: [pid],
      };
    });
  const waits = [...locks, ...others].flatMap((lock) =>
    sessionsOf(lock.waiters).map((waiter): LockWait => {
      return { lock, waiter, holders: sessionsOf(lock.holders).filter((each) => each !== waiter) };
    }),
  );
  const party = (session: BusySession) => (
    <Party key={session.pid} session={session} onSignal={onSignal} />
  );
  return (
    <List
      title="Lock waits"
      none="No session is waiting for a lock."
      items={waits}
      keyOf={({ waiter, lock }) => `${waiter.pid} ${lock.table} ${lock.row}`}
      details={({ waiter, holders }) =>
        [waiter, ...holders.slice(0, HOLDERS_SHOWN_MAX)].map(detailsOf)
      }
      sortBy="time"
      fields={[
        { name: 'lock', text: ({ lock }) => `${lock.table} ${lock.row}` },
        {
          name: 'waiting',
          text: ({ waiter }) => textOf(waiter),
          show: ({ waiter }) => party(waiter),
        },
        {
          name: 'held by',
          text: ({ holders }) => holders.map(textOf).join(' '),
          show: ({ holders }) => (
            <>
              {holders.length === 0 && <span class="faint">{noHolder}</span>}
              {holders.slice(0, HOLDERS_SHOWN_MAX).map(party)}
              {holders.length > HOLDERS_SHOWN_MAX &&
                `and ${holders.length - HOLDERS_SHOWN_MAX} more`}
            </>
          ),
        },
        { name: 'time', amount: ({ waiter }) => waiter.activity?.ms, format: formatMs },
      ]}
    />
  );
}

export function SessionList({ activity: { sessions, busyCount, hiddenCount }, onSignal }: Props) {
  const isCut = busyCount > sessions.length;
  return (
    <List
      title="Running statements and open transactions"
      none="No statement is running, and no transaction is open."
      note={isCut && `These are ${sessions.length} of ${formatNumber(busyCount)} busy sessions.`}
      hidden={hiddenRows(hiddenCount, 'session')}
      items={sessions.filter(({ activity }) => activity !== undefined && activity.state !== 'idle')}
      keyOf={({ pid }) => pid}
      details={detailsOf}
      sortBy="time"
      fields={[
        {
          name: 'statement',
          text: ({ activity }) => activity?.query ?? '',
          show: ({ activity }) => <Statement query={activity?.query ?? ''} />,
        },
        { name: 'user', text: ({ role }) => role },
        DATABASE,
        { name: 'application', text: ({ activity }) => activity?.application ?? '' },
        { name: 'session', text: ({ pid }) => `${pid}` },
        { name: 'on', show: ({ node }) => `node ${node}` },
        { name: 'state', text: stateOf },
        { name: 'wait', text: ({ activity }) => activity?.wait ?? '' },
        { name: 'time', amount: ({ activity }) => activity?.ms, format: formatMs },
        {
          name: 'transaction',
          amount: ({ activity }) => activity?.transactionMs,
          format: formatMs,
        },
        { name: '', show: (session) => <Actions session={session} onSignal={onSignal} /> },
      ]}
    />
  );
}

export function ContentionList({ contended }: { contended: readonly Contended[] }) {
  if (contended.length === 0) return null;
  return (
    <List
      title="Lock contention"
      none=""
      note="The waiting sessions are counted every two seconds while this tab is shown, which also reveals short waits."
      items={contended}
      sortBy="sampled waits"
      fields={[
        { name: 'table', text: ({ table }) => table },
        { name: 'row', text: ({ row }) => row },
        { name: 'sampled waits', amount: ({ seen }) => seen, format: formatNumber },
      ]}
    />
  );
}

function detailsOf({ pid, node, user, activity }: BusySession) {
  return (
    <Details key={pid} query={activity?.query ?? ''}>
      Session {pid} on node {node} logged in as <bdi>{user}</bdi>.
    </Details>
  );
}

function textOf({ pid, role, activity }: BusySession): string {
  return `${role} ${pid} ${activity?.query ?? ''}`;
}

function stateOf({ activity, blockedBy }: BusySession): string {
  if (blockedBy.length > 0) return `blocked by ${blockedBy.slice(0, HOLDERS_SHOWN_MAX).join(', ')}`;
  const { state = '', progress } = activity ?? {};
  return progress === undefined ? state : `${progress.phase}, ${formatNumber(progress.rows)} rows`;
}

interface SessionProps extends Pick<Props, 'onSignal'> {
  readonly session: BusySession;
}

function Party({ session, onSignal }: SessionProps) {
  const { pid, role, database, activity } = session;
  const age = activity?.transactionMs;
  return (
    <div class="party">
      {activity ? (
        <Statement query={activity.query} />
      ) : (
        <span class="faint">You may not see the statement.</span>
      )}
      <span class="faint">
        <bdi>{role}</bdi> in <bdi>{database}</bdi>, session {pid}
        {activity && `, ${stateOf(session)}`}
        {age !== undefined && `, began ${formatMs(age)} ago`}
      </span>
      <Actions session={session} onSignal={onSignal} />
    </div>
  );
}

/**
 * An idle session has no statement to cancel. Only ending it releases its locks. End session and Keep are one button,
 * so that it keeps the focus.
 */
function Actions({ session: { pid, activity }, onSignal }: SessionProps) {
  const [isAsking, setIsAsking] = useState(false);
  const send = (button: Element, signal: Signal): void => {
    focusPanelOf(button);
    setIsAsking(false);
    onSignal(signal);
  };
  const cancel: Signal = { pid, startedMs: activity?.queryStartedMs };
  const end: Signal = { pid, terminate: true, startedMs: activity?.sessionStartedMs };
  return (
    <span class="tools">
      {!isAsking && (activity === undefined || activity.state === 'active') && (
        <button
          key="cancel"
          aria-label={`Cancel the statement of session ${pid}`}
          onClick={({ currentTarget }) => send(currentTarget, cancel)}
        >
          Cancel
        </button>
      )}
      <button
        key="ask"
        aria-label={`${isAsking ? 'Keep' : 'End'} session ${pid}`}
        onClick={() => setIsAsking(!isAsking)}
      >
        {isAsking ? 'Keep' : 'End session'}
      </button>
      {isAsking && (
        <button key="end" class="bad" onClick={({ currentTarget }) => send(currentTarget, end)}>
          Disconnect and roll back
        </button>
      )}
    </span>
  );
}
