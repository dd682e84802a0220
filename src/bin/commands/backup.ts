/** `quorate backup`: builds the SQL statement of each subcommand, and runs it. */
import { quoteLiteral } from '../../../sql/parser/print/print.ts';
import type {
  ClientFlags,
  CreateFlags,
  ListFlags,
  TablesFlags,
  VerifyFlags,
} from '../cli/backup-commands.ts';
import { BACKUP_STORE_FLAGS } from '../cli/backup-flags.ts';
import { asOfClause, runBackupStatement, withOptions } from './backup-statement.ts';
import type { ClusterFlags } from '../cli/cluster-flags.ts';

export function runCreate(location: string, flags: CreateFlags & ClientFlags): Promise<number> {
  const {
    continuous,
    incremental,
    standalone,
    'full-every': fullEvery,
    keep,
    key,
    unencrypted,
  } = flags;
  const options = {
    continuous,
    incremental,
    standalone,
    full_every: fullEvery,
    keep,
    key,
    unencrypted,
  };
  const sql = `BACKUP TO ${quoteLiteral(location)}${withOptions(options)}`;
  return runBackupStatement(sql, flags, { kind: continuous ? 'continuous' : 'backup', location });
}

export async function runList(location: string, flags: ListFlags): Promise<number> {
  if (namesStore(flags)) return (await import('./backup-direct.ts')).listDirectly(location, flags);
  const sql = `SHOW BACKUPS IN ${quoteLiteral(location)}`;
  return runBackupStatement(sql, flags);
}

export function runTables(location: string, flags: TablesFlags): Promise<number> {
  const clauses = asOfClause(flags['as-of']) + withOptions({ key: flags.key });
  return runBackupStatement(`SHOW BACKUP TABLES IN ${quoteLiteral(location)}${clauses}`, flags);
}

export async function runVerify(location: string, flags: VerifyFlags): Promise<number> {
  if (namesStore(flags))
    return (await import('./backup-direct.ts')).verifyDirectly(location, flags);
  const options = withOptions({ deep: flags.deep, key: flags.key });
  return runBackupStatement(`VERIFY BACKUP ${quoteLiteral(location)}${options}`, flags);
}

export function runJobs(flags: ClusterFlags): Promise<number> {
  return runBackupStatement('SHOW BACKUP JOBS', flags);
}

export function runCancel(location: string, flags: ClientFlags): Promise<number> {
  return runBackupStatement(`CANCEL BACKUP ${quoteLiteral(location)}`, flags);
}

function namesStore(flags: Readonly<Record<string, unknown>>): boolean {
  return Object.keys(BACKUP_STORE_FLAGS).some((name) => flags[name] !== undefined);
}
