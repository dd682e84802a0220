/** The data of the Backups tab. The browser code imports this file too. */
import type { FeedStatus, KeptHistory } from '../../../../base/kv/feed-status.ts';
import type { BackupJob } from '../api.ts';

export interface BackupsReport {
  /** Absent unless the viewer is a superuser or a member of `pg_monitor`. */
  readonly lists?: BackupLists | undefined;
}

export interface BackupLists {
  /** Absent until the node has read the jobs. Only superusers see their errors. */
  readonly jobs: readonly BackupJob[] | undefined;
  readonly feeds: readonly (FeedStatus & { readonly node: number })[];
  readonly kept: readonly KeptHistory[];
}
