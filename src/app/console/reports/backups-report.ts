/**
 * Collects the backup jobs, the open feeds and the history that is kept for them. Like `/status`, these are for
 * superusers and members of `pg_monitor`. A job's error may quote the store, so only superusers see it.
 */
import type { BackupsReport } from './backups-types.ts';
import type { ReportPorts } from './report.ts';
import type { Viewer } from './viewer.ts';

export async function backupsReport(viewer: Viewer, ports: ReportPorts): Promise<BackupsReport> {
  if (!(await isMonitor(viewer))) return {};
  const feeds = viewer.answered('Feeds', await ports.feeds());
  const jobs = ports.backupJobs();
  if (jobs === undefined) viewer.problems.push('Backup jobs: this node has not read them yet');
  return {
    lists: {
      jobs: viewer.isSuperuser ? jobs : jobs?.map((job) => ({ ...job, error: undefined })),
      feeds: feeds.flatMap(({ node, answer }) => answer.map((feed) => ({ ...feed, node }))),
      kept: ports.keptHistory(),
    },
  };
}

/** A superuser needs no query, so the tab also works for them while the cluster has no quorum. */
async function isMonitor(viewer: Viewer): Promise<boolean> {
  if (viewer.isSuperuser) return true;
  const rows = await viewer.rows('Privileges', "SELECT pg_has_role('pg_monitor', 'usage')");
  return rows?.[0]?.[0] === 't';
}
