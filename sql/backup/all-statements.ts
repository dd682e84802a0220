/** The statements for backups and restores, as a session runs them. The backup jobs are in src/app/backup. */
import { wait } from '../../base/steps.ts';
import type { FeatureStatements } from '../session/node/features.ts';
import { returning } from '../session/statements/statement-kinds.ts';
import {
  BACKUP_COLUMNS,
  INTERVAL_COLUMNS,
  JOB_COLUMNS,
  VERIFY_COLUMNS,
  backUp,
  cancelBackup,
  showBackupJobs,
  showBackups,
  verifyBackup,
} from './backup-statements.ts';
import { BACKUP_TABLE_COLUMNS, showBackupTables } from './backup-tables.ts';
import { describeRestore, runRestore } from './restore-statement.ts';
import { withRetryNotices } from './retry-notices.ts';

export const BACKUP_STATEMENTS = {
  backup: {
    run: ({ ctx }, statement, job, mode) =>
      withRetryNotices(ctx, statement, mode.sink, backUp(ctx, statement, job, mode)),
    describe: () => returning(BACKUP_COLUMNS),
  },
  'cancel backup': {
    run: ({ ctx }, statement, job, mode) => cancelBackup(ctx, statement, job, mode),
  },
  'show backups': {
    run: ({ ctx }, statement, _job, { sink }) =>
      withRetryNotices(ctx, statement, sink, showBackups(ctx, statement, sink)),
    describe: () => returning(INTERVAL_COLUMNS),
  },
  'show backup jobs': {
    run: ({ ctx }, _statement, _job, { sink }) => showBackupJobs(ctx, sink),
    describe: () => returning(JOB_COLUMNS),
  },
  'show backup tables': {
    run: ({ ctx }, statement, job, { sink }) =>
      withRetryNotices(ctx, statement, sink, showBackupTables(ctx, statement, job, sink)),
    describe: (_runner, _statement, prepared) =>
      wait({ ...describeRestore(prepared), columns: BACKUP_TABLE_COLUMNS }),
  },
  'verify backup': {
    run: ({ ctx }, statement, _job, { sink }) =>
      withRetryNotices(ctx, statement, sink, verifyBackup(ctx, statement, sink)),
    describe: () => returning(VERIFY_COLUMNS),
  },
  restore: {
    run: ({ ctx }, statement, job, mode) =>
      withRetryNotices(ctx, statement, mode.sink, runRestore(ctx, job, statement, mode)),
    describe: (_runner, _statement, prepared) => wait(describeRestore(prepared)),
  },
} satisfies Partial<FeatureStatements>;
