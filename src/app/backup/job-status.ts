/** Combines the job rows with the live progress that the nodes report. */
import type { BackupJobStatus } from '../../../base/kv/backups.ts';
import type { Job } from './job-rows.ts';
import { currentDamage, restorablePoint } from './job-rows.ts';
import type { Activity } from './questions.ts';

export function jobStatuses(
  jobs: readonly Job[],
  activity: readonly Activity[],
): BackupJobStatus[] {
  const restores = activity
    .filter(({ role }) => role === 'restore')
    .map((each): BackupJobStatus => {
      const error = each.error ?? undefined;
      const state = error === undefined ? 'running' : 'retrying';
      const fixed = { location: each.location, kind: 'restore', restorableTo: undefined } as const;
      return { ...fixed, state, ...progressOf(each), error };
    });
  const ofJobs = jobs.map((job) =>
    statusOf(
      job,
      activity.filter(({ location }) => location === job.location),
    ),
  );
  return [...ofJobs, ...restores];
}

/** Absent fields arrive from other nodes as null. */
function progressOf(
  live: Activity | undefined,
): Pick<BackupJobStatus, 'nodeId' | 'resolved' | 'doneBytes' | 'totalBytes'> {
  const { nodeId, resolved, doneBytes = 0, totalBytes = 0 } = live ?? {};
  return {
    nodeId,
    resolved: resolved ?? undefined,
    doneBytes,
    totalBytes: Math.max(totalBytes, doneBytes),
  };
}

function statusOf(job: Job, activity: readonly Activity[]): BackupJobStatus {
  const { location, kind, state, runner, chain, restart, retentionError } = job;
  const damage = currentDamage(job);
  const problemText = damage?.message ?? retentionError;
  const fixed = {
    location,
    kind: kind === 'standalone' ? 'full' : kind,
    restorableTo: restorablePoint(job)?.ts,
    problem:
      damage !== undefined ? 'damaged' : retentionError === undefined ? undefined : 'retention',
  } as const;
  if (state !== 'active')
    return { ...fixed, state, ...progressOf(undefined), error: job.error?.message ?? problemText };
  const live = activity.find(({ role, nodeId }) => role === 'runner' && nodeId === runner?.nodeId);
  const unable = live === undefined ? activity.find(({ role }) => role === 'unable') : undefined;
  const error = job.error?.message ?? live?.error ?? unable?.error ?? undefined;
  const isRestarting = restart !== undefined && chain === undefined;
  return {
    ...fixed,
    state: error !== undefined ? 'retrying' : live === undefined ? 'waiting' : 'running',
    ...progressOf(live),
    error: error ?? (isRestarting ? `taking a new full backup, because ${restart}` : problemText),
  };
}
