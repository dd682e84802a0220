/** Says in a few sentences how much data a loss of the whole cluster would cost. */
import type { BackupJob } from '../../api.ts';
import { BACKUP_LAG_MAX_MS } from '../../health/health-api.ts';
import type { BackupLists } from '../../reports/backups-types.ts';
import { formatMs } from '../parts/format.ts';

export interface Safety {
  readonly isTrouble: boolean;
  readonly sentences: readonly string[];
}

export function safetyOf({ jobs, feeds, kept }: BackupLists): Safety {
  if (jobs === undefined)
    return { isTrouble: true, sentences: ['This node has not read the backup jobs yet.'] };
  const [newest] = jobs
    .flatMap(({ location, restorableAgeMs: ageMs }) =>
      ageMs === undefined ? [] : { location, ageMs },
    )
    .sort((a, b) => a.ageMs - b.ageMs);
  const stalled = new Set(feeds.filter(({ isStalled }) => isStalled).map(({ purpose }) => purpose));
  const troubles = [
    ...jobs.flatMap((job) => troubleOf(job) ?? []),
    ...[...stalled].map(
      (purpose) => `The feed for ${purpose} is waiting for an unavailable range.`,
    ),
    ...kept.flatMap(({ warning }) => (warning === undefined ? [] : `T${warning.slice(1)}.`)),
  ];
  const first =
    newest === undefined
      ? 'No backup job has a restorable point. Replicas protect against the loss of a node, but not against the loss of the cluster.'
      : `If the cluster were lost now, ${newest.location} could restore it as it was ${formatMs(newest.ageMs)} ago.`;
  return {
    isTrouble: newest === undefined || troubles.length > 0,
    sentences: [first, ...troubles],
  };
}

function troubleOf(job: BackupJob): string | undefined {
  const { location, kind, state, problem, restorableAgeMs = 0 } = job;
  if (problem === 'damaged') return `The backup to ${location} has a damaged or missing file.`;
  if (state === 'failed') return `The backup to ${location} has failed.`;
  if (state === 'retrying') return `The backup to ${location} is retrying after an error.`;
  if (problem === 'retention') return `The backup to ${location} cannot remove expired files.`;
  if (kind !== 'continuous' || restorableAgeMs <= BACKUP_LAG_MAX_MS) return undefined;
  return `The backup to ${location} is ${formatMs(restorableAgeMs)} behind.`;
}
