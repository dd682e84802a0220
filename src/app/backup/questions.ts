/** The questions that the backup services of the nodes ask each other. */
import type { BackupJobStatus } from '../../../base/kv/backups.ts';
import type { PeerQuestion } from '../../../base/kv/peer-question.ts';
import { SAFE_DEFAULTS_VERSION } from '../../../base/version.ts';

/** What only the node knows: the progress of a job or restore that it runs, or why it cannot run a job. */
export interface Activity extends Pick<
  BackupJobStatus,
  'location' | 'nodeId' | 'resolved' | 'doneBytes' | 'totalBytes' | 'error'
> {
  readonly role: 'runner' | 'restore' | 'unable';
}

export const BACKUP_QUESTIONS: {
  readonly changed: PeerQuestion<object, true>;
  readonly activity: PeerQuestion<object, readonly Activity[]>;
  readonly check: PeerQuestion<{ readonly location: string }, true>;
} = {
  changed: {
    kind: 'backups changed',
    purpose: 'Announce that a backup job has changed, or that one is running.',
  },
  activity: {
    kind: 'backup activity',
    purpose: 'Report the progress of backup jobs and restores.',
  },
  check: {
    kind: 'check backup',
    since: SAFE_DEFAULTS_VERSION,
    timeoutMs: 5000,
    purpose: 'Check the files of a backup that another node could not verify.',
  },
};
