/** Describes a cluster's backups for `quorate doctor` and the console, from the status reports of its nodes. */
import type { BackupStatus, NodeStatus } from './status.ts';

/** A continuous backup writes every ten seconds, and its job takes about as long to move to another node. */
const CONTINUOUS_AGE_MAX_MS = 60_000;
const WHERE_TO_LOOK = 'run "quorate backup jobs" to see';

/** Returns the problems that need an operator. */
export function backupFindings(nodes: readonly NodeStatus[]): readonly string[] {
  return (backupsOf(nodes) ?? []).flatMap((job) => {
    const problem = problemOf(job);
    return problem === undefined ? [] : [`the backup to ${job.location} ${problem}`];
  });
}

/** Returns the age of each location's newest restorable point. Having no backup is worth a note, but is no problem. */
export function backupNotes(nodes: readonly NodeStatus[]): readonly string[] {
  const jobs = backupsOf(nodes);
  if (jobs?.length === 0) return ['this cluster has no backup job: see "quorate backup --help"'];
  return (jobs ?? []).map(({ location, restorableAgeMs: ageMs }) =>
    ageMs === undefined
      ? `${location} has no restorable point yet`
      : `the newest restorable point in ${location} is ${formatAge(ageMs)} old`,
  );
}

function problemOf({ kind, state, restorableAgeMs: ageMs = 0 }: BackupStatus): string | undefined {
  if (state === 'failed') {
    return `has failed: ${WHERE_TO_LOOK} the error, and then start it again or cancel it`;
  }
  if (state === 'retrying') return `is retrying after an error: ${WHERE_TO_LOOK} the error`;
  if (kind !== 'continuous' || ageMs <= CONTINUOUS_AGE_MAX_MS) return undefined;
  return `is ${formatAge(ageMs)} behind: ${WHERE_TO_LOOK} its state, and check the store and that all ranges are available`;
}

/**
 * Returns one report for each location, or undefined if no node knows the jobs. A partitioned node has outdated
 * reports, so the one with the newest point is chosen.
 */
function backupsOf(nodes: readonly NodeStatus[]): readonly BackupStatus[] | undefined {
  if (nodes.every(({ backups }) => backups === undefined)) return undefined;
  const ageOf = ({ restorableAgeMs }: BackupStatus): number => restorableAgeMs ?? Infinity;
  const newest = new Map<string, BackupStatus>();
  for (const job of nodes.flatMap(({ backups }) => backups ?? [])) {
    const known = newest.get(job.location);
    if (known === undefined || ageOf(job) < ageOf(known)) newest.set(job.location, job);
  }
  return [...newest.values()];
}

function formatAge(ms: number): string {
  const seconds = Math.round(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.round(seconds / 60)} min` : `${(seconds / 3600).toFixed(1)} h`;
}
