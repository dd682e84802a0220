/** The Backups tab: backup jobs, change feeds and their lag, and the history that is kept for them. */
import { useContext } from 'preact/hooks';
import type { BackupJob } from '../../api.ts';
import type { BackupLists } from '../../reports/backups-types.ts';
import { useReport } from '../net/use-report.ts';
import { Empty, IsIncomplete } from '../parts/empty.tsx';
import { formatBytes, formatMs } from '../parts/format.ts';
import { List } from '../parts/list.tsx';
import { ReportView } from '../parts/report-view.tsx';
import type { ViewProps } from '../view-props.ts';
import { safetyOf } from './safety.ts';

const EVERY_MS = 2000;

export function BackupsView(view: ViewProps) {
  const report = useReport('backups', view, { everyMs: EVERY_MS });
  return (
    <ReportView view={view} report={report}>
      {({ lists }) =>
        lists === undefined ? (
          <Empty>
            Hidden: only superusers and members of pg_monitor may see backups and feeds.
          </Empty>
        ) : (
          <>
            <Summary lists={lists} />
            <Jobs jobs={lists.jobs ?? []} />
            <div class="lists">
              <Feeds feeds={lists.feeds} />
              <Kept kept={lists.kept} />
            </div>
          </>
        )
      }
    </ReportView>
  );
}

function Summary({ lists }: { lists: BackupLists }) {
  const { isTrouble, sentences } = safetyOf(lists);
  const isIncomplete = useContext(IsIncomplete);
  const state = isTrouble ? 'trouble' : isIncomplete ? 'unknown' : 'safe';
  return (
    <section class={`safety ${state}`} aria-label="Summary">
      {sentences.map((sentence, i) => (
        <p key={i}>{sentence}</p>
      ))}
    </section>
  );
}

function Jobs({ jobs }: { jobs: readonly BackupJob[] }) {
  return (
    <List
      title="Backup jobs"
      none={
        <>
          This cluster has no backup job. A superuser starts one with{' '}
          <code>BACKUP TO 'file:main' WITH (continuous)</code>.
        </>
      }
      note={
        jobs.length > 0 && 'RESTORE … AS OF SYSTEM TIME accepts the time under “restorable to”.'
      }
      items={jobs}
      fields={[
        { name: 'location', text: ({ location }) => location },
        { name: 'kind', text: ({ kind }) => kind },
        { name: 'state', text: stateOf },
        { name: 'node', show: ({ nodeId }) => nodeId },
        {
          name: 'newest point',
          amount: ({ restorableAgeMs }) => restorableAgeMs,
          format: (ms) => `${formatMs(ms)} ago`,
        },
        {
          name: 'restorable to',
          show: ({ restorableTo }) => restorableTo && <code>{restorableTo}</code>,
        },
        { name: 'feed lag', amount: ({ feedLagMs }) => feedLagMs, format: formatMs },
      ]}
    />
  );
}

function stateOf({ state, error, doneBytes, totalBytes }: BackupJob): string {
  if (error !== undefined) return `${state}: ${error}`;
  if (state !== 'running' || doneBytes >= totalBytes) return state;
  return `${formatBytes(doneBytes)} of about ${formatBytes(totalBytes)}`;
}

function Feeds({ feeds }: Pick<BackupLists, 'feeds'>) {
  return (
    <List
      title="Feeds"
      none="No change feed is open."
      note={feeds.length > 0 && 'Backups, replication slots and watches read changes from feeds.'}
      items={feeds}
      sortBy="lag"
      fields={[
        { name: 'for', text: ({ purpose }) => purpose },
        { name: 'node', show: ({ node }) => node },
        { name: 'state', text: ({ isStalled }) => (isStalled ? 'waiting for a range' : 'open') },
        { name: 'backlog', amount: ({ backlogBytes }) => backlogBytes, format: formatBytes },
        { name: 'lag', amount: ({ lagMs }) => lagMs, format: formatMs },
      ]}
    />
  );
}

function Kept({ kept }: Pick<BackupLists, 'kept'>) {
  return (
    <List
      title="Kept history"
      none="No backup or replication slot keeps old row versions."
      note={
        kept.length > 0 &&
        'These old row versions stay on disk until the next backup has copied them, or the slot’s consumer has acknowledged them.'
      }
      items={kept}
      fields={[
        { name: 'for', text: ({ owner }) => owner },
        { name: 'state', text: ({ leftMs }) => (leftMs === undefined ? 'lost' : 'kept') },
        { name: 'length', amount: ({ ageMs }) => ageMs, format: formatMs },
        { name: 'expires in', amount: ({ leftMs }) => leftMs, format: formatMs },
      ]}
    />
  );
}
