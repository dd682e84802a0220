/** Lists the reports. `Reports` in api.ts gives their types. */
import type { Reports } from '../api.ts';
import { busySessions } from './busy-sessions.ts';
import { failuresReport } from './failures-report.ts';
import { backupsReport } from './backups-report.ts';
import { dataReport, indexesReport } from './data-report.ts';
import type { Report } from './report.ts';
import { statementsReport } from './statements-report.ts';
import { transactionsReport } from './transactions-report.ts';

export const REPORTS: { readonly [Name in keyof Reports]: Report<Reports[Name]> } = {
  activity: busySessions,
  backups: backupsReport,
  data: dataReport,
  failures: failuresReport,
  indexes: indexesReport,
  statements: statementsReport,
  transactions: transactionsReport,
};
