/** The Backups tab. */
import { useReport } from '../net/use-report.ts';
import { ReportView } from '../parts/report-view.tsx';
import type { ViewProps } from '../view-props.ts';
import { BackupList } from './backup-list.tsx';

export function BackupsView(view: ViewProps) {
  const report = useReport('overview', view, { everyMs: 2000 });
  return (
    <ReportView view={view} report={report}>
      {({ backups }) => backups && <BackupList jobs={backups} />}
    </ReportView>
  );
}
