/** Lists the backup jobs and running restores, with the age of each location's newest restorable point. */
import type { BackupJob } from '../../api.ts';
import { formatBytes, formatMs } from '../parts/format.ts';
import { List } from '../parts/list.tsx';

export function BackupList({ jobs }: { jobs: readonly BackupJob[] }) {
  return (
    <List
      title="Backups"
      none="This cluster has no backup job. Start one with BACKUP TO."
      items={jobs}
      fields={[
        { name: 'location', show: ({ location }) => <code>{location}</code> },
        { name: 'kind', show: ({ kind }) => kind },
        { name: 'newest point', show: describeAge },
        { name: 'node', show: ({ nodeId }) => nodeId },
        { name: 'state', show: describeState },
      ]}
    />
  );
}

function describeAge({ kind, restorableAgeMs: ageMs }: BackupJob): string {
  if (kind === 'restore') return '';
  return ageMs === undefined ? 'none yet' : `${formatMs(ageMs)} ago`;
}

function describeState({ state, error, doneBytes, totalBytes }: BackupJob) {
  if (error !== undefined) return <code title={error}>{`${state}: ${error}`}</code>;
  if (state !== 'running' || doneBytes >= totalBytes) return state;
  return `${formatBytes(doneBytes)} of about ${formatBytes(totalBytes)}`;
}
