/** Describes a cluster's backups for `quorate doctor` and the console, from the status reports of its nodes. */
import type { Condition, Finding } from './findings.ts';
import { THRESHOLDS, formatDuration } from './findings.ts';
import type { BackupStatus, NodeStatus } from './status.ts';

const WHERE_TO_LOOK = 'run "quorate backup jobs" to see';

/** Returns the problems that need an operator. */
export function backupFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  return (backupsOf(nodes) ?? []).flatMap((job): Finding[] => {
    const [id, problem] = problemOf(job) ?? [];
    if (id === undefined) return [];
    return [{ id, severity: 'warning', text: `the backup to ${job.location} ${problem}` }];
  });
}

/** Returns the age of each location's newest restorable point. Having no backup is worth a note, but is no problem. */
export function backupNotes(nodes: readonly NodeStatus[]): readonly string[] {
  const jobs = backupsOf(nodes);
  if (jobs?.length === 0) return ['this cluster has no backup job: see "quorate backup --help"'];
  return (jobs ?? []).map(({ location, problem, restorableAgeMs: ageMs }) =>
    ageMs === undefined
      ? `${location} has no ${problem === 'damaged' ? 'verified restorable point' : 'restorable point yet'}`
      : `the newest restorable point in ${location} is ${formatDuration(ageMs)} old`,
  );
}

function problemOf(job: BackupStatus): readonly [Condition, string] | undefined {
  const { kind, state, problem, restorableAgeMs = 0, feedLagMs = 0 } = job;
  if (problem === 'damaged') {
    const remedy =
      kind === 'continuous'
        ? 'the progress of the new full backup'
        : 'the file, and take a new backup';
    return ['backup-failing', `has a damaged or missing file: ${WHERE_TO_LOOK} ${remedy}`];
  }
  if (state === 'failed') {
    const remedy = `${WHERE_TO_LOOK} the error, and then start it again or cancel it`;
    return ['backup-failing', `has failed: ${remedy}`];
  }
  if (state === 'retrying') {
    return ['backup-failing', `is retrying after an error: ${WHERE_TO_LOOK} the error`];
  }
  if (problem === 'retention') {
    return ['backup-failing', `cannot remove expired files: ${WHERE_TO_LOOK} the error`];
  }
  // The feed of an incremental backup starts at the previous backup, so it is always behind.
  if (kind !== 'continuous') return undefined;
  const remedy = `${WHERE_TO_LOOK} its state, and check the store and that all ranges are available`;
  if (restorableAgeMs > THRESHOLDS.backupLagMs) {
    return ['backup-behind', `is ${formatDuration(restorableAgeMs)} behind: ${remedy}`];
  }
  if (feedLagMs <= THRESHOLDS.backupLagMs) return undefined;
  return [
    'feed-behind',
    `has a change feed that is ${formatDuration(feedLagMs)} behind: ${remedy}`,
  ];
}

/**
 * Returns one report for each location, or undefined if no node knows the jobs. A partitioned node has outdated
 * reports, so the one with the newest point is chosen, unless another one knows of damage.
 */
function backupsOf(nodes: readonly NodeStatus[]): readonly BackupStatus[] | undefined {
  if (nodes.every(({ backups }) => backups === undefined)) return undefined;
  const ageOf = ({ problem, restorableAgeMs }: BackupStatus): number =>
    problem === 'damaged' ? -1 : (restorableAgeMs ?? Infinity);
  const newest = new Map<string, BackupStatus>();
  for (const job of nodes.flatMap(({ backups }) => backups ?? [])) {
    const known = newest.get(job.location);
    if (known === undefined || ageOf(job) < ageOf(known)) newest.set(job.location, job);
  }
  return [...newest.values()];
}
