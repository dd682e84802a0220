/**
 * BACKUP, CANCEL BACKUP, SHOW BACKUPS, SHOW BACKUP JOBS and VERIFY BACKUP. They check the user and the options, and
 * leave the work to the node's backup service, outside of any transaction of the session.
 */
import type { BackupError, BackupRequest, Backups, ReserveMemory } from '../../base/kv/backups.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Backup, CancelBackup, ShowBackups, VerifyBackup } from '../parser/ast/ast-backup.ts';
import { parseInterval } from '../types/intervals/interval-parse.ts';
import type { ResultColumn } from '../types/result-column.ts';
import type { SqlType } from '../types/sql-type.ts';
import { INT4, INT8, TEXT, TIMESTAMPTZ } from '../types/sql-type.ts';
import type { Job, RunMode } from '../session/run/job.ts';
import type { ResultSink } from '../session/session-api.ts';
import { microsAtOrAfter } from '../exec/session-env.ts';
import type { SessionWith } from '../session/state/session-context.ts';
import type { BackupContext } from './backup-access.ts';
import {
  BackupOptions,
  requireBackupPrivilege,
  requireBackups,
  requireLocation,
} from './backup-access.ts';
import { BUFFER_BYTES, withBackupMemory } from './backup-memory.ts';
import {
  insideTransactionBlock,
  requireNoTransactionBlock,
} from '../session/statements/block-checks.ts';

type Context = BackupContext & SessionWith<'block' | 'signal' | 'notice' | 'keptMemory'>;

/** The error of VERIFY BACKUP names this many files. Each further one gets a warning, up to `WARNINGS_MAX`. */
const NAMED_MAX = 20;
const WARNINGS_MAX = 10_000;
const DAY_MS = 86_400_000;

export function columnsOf(types: Readonly<Record<string, SqlType>>): readonly ResultColumn[] {
  return Object.entries(types).map(([name, type]) => ({ name, type, tableId: 0, columnNumber: 0 }));
}

export const BACKUP_COLUMNS = columnsOf({
  location: TEXT,
  kind: TEXT,
  restorable_to: TIMESTAMPTZ,
  size_bytes: INT8,
});
export const INTERVAL_COLUMNS = columnsOf({
  restorable_from: TIMESTAMPTZ,
  restorable_to: TIMESTAMPTZ,
  fulls: INT4,
  segments: INT4,
  key: TEXT,
  cluster_id: TEXT,
  chain: TEXT,
});
export const JOB_COLUMNS = columnsOf({
  location: TEXT,
  kind: TEXT,
  state: TEXT,
  node_id: INT4,
  restorable_to: TIMESTAMPTZ,
  resolved: TIMESTAMPTZ,
  done_bytes: INT8,
  total_bytes: INT8,
  error: TEXT,
});
export const VERIFY_COLUMNS = columnsOf({
  fulls: INT4,
  segments: INT4,
  files: INT4,
  size_bytes: INT8,
  compared_fulls: INT4,
});

/** Rounds up, so that a restore to the shown end of an interval includes its last commit. */
function timeOf(ts: Timestamp | undefined): bigint | null {
  return ts === undefined ? null : microsAtOrAfter(ts);
}

/** For statements that a rollback cannot undo, and that would miss the uncommitted writes of earlier statements. */
function requireAlone(ctx: Context, name: string, job: Job, mode: RunMode): void {
  // In the extended protocol, the Sync that would show the statement to be alone may not have arrived yet.
  if (ctx.block !== undefined || (!mode.isAlone && job.portal === undefined))
    throw insideTransactionBlock(name);
}

/** Runs a read outside a transaction block. The user must still have the privilege when the result arrives. */
function* readAllowed<T>(
  ctx: Context,
  name: string,
  location: string | undefined,
  read: (backups: Backups, reserve: ReserveMemory) => Promise<T>,
): Steps<T> {
  const access = requireBackupPrivilege(ctx, name);
  requireNoTransactionBlock(ctx, name);
  if (location !== undefined) yield* requireLocation(access, location, ctx.signal);
  const result = yield* withBackupMemory(ctx, (reserve) => wait(read(access.backups, reserve)));
  requireBackupPrivilege(ctx, name);
  return result;
}

export function warn(ctx: Pick<Context, 'notice'>, sink: ResultSink, message: string): void {
  ctx.notice(sink, { severity: 'WARNING', sqlState: SQLSTATE.WARNING, message });
}

function invalidOption(message: string, hint?: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, { hint });
}

function durationOf(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  // An interval without a unit counts seconds, which would make `keep = 14` remove nearly all backups.
  if (/^[\s\d.+-]*$/.test(text))
    throw invalidOption(`option "${name}" requires a unit`, `Write an interval such as '14 days'.`);
  const { months, days, micros } = parseInterval(text, 'postgres');
  const ms = (months * 30 + days) * DAY_MS + Number(micros / 1000n);
  if (ms >= 1000) return ms;
  throw invalidOption(`option "${name}" must be at least one second`);
}

function requestOf({ options }: Backup): BackupRequest {
  const kinds = ['continuous', 'incremental', 'standalone'] as const;
  const given = new BackupOptions('BACKUP', options, [
    ...kinds,
    'full_every',
    'keep',
    'key',
    'unencrypted',
  ]);
  const [kind = 'full', other] = kinds.filter((each) => given.flag(each));
  if (other !== undefined)
    throw invalidOption(`options "${kind}" and "${other}" cannot be used together`);
  const fullEveryMs = durationOf('full_every', given.text('full_every'));
  if (fullEveryMs !== undefined && kind !== 'continuous')
    throw invalidOption('option "full_every" requires option "continuous"');
  const { key, isUnencrypted } = encryptionOf(given);
  return { kind, fullEveryMs, keepMs: durationOf('keep', given.text('keep')), key, isUnencrypted };
}

export function encryptionOf(given: BackupOptions<'key' | 'unencrypted'>): {
  readonly key: string | undefined;
  readonly isUnencrypted: boolean;
} {
  const [key, isUnencrypted] = [given.text('key'), given.flag('unencrypted')];
  if (key === undefined || !isUnencrypted) return { key, isUnencrypted };
  throw invalidOption('options "key" and "unencrypted" cannot be used together');
}

export function* backUp(ctx: Context, statement: Backup, job: Job, mode: RunMode): Steps<string> {
  const access = requireBackupPrivilege(ctx, 'BACKUP');
  requireAlone(ctx, 'BACKUP', job, mode);
  const request = { ...requestOf(statement), isRestricted: access.isRestricted };
  yield* requireLocation(access, statement.location, ctx.signal);
  const result = yield* wait(access.backups.backUp(statement.location, request, ctx.signal));
  const { location, kind, restorableTo, sizeBytes, notices, warnings } = result;
  const { sink } = mode;
  for (const warning of warnings) warn(ctx, sink, warning);
  for (const message of notices)
    ctx.notice(sink, { severity: 'NOTICE', sqlState: SQLSTATE.SUCCESSFUL_COMPLETION, message });
  sink.columns(BACKUP_COLUMNS);
  yield* wait(sink.row([location, kind, timeOf(restorableTo), BigInt(sizeBytes)]));
  return 'BACKUP';
}

export function* cancelBackup(
  ctx: Context,
  { location }: CancelBackup,
  job: Job,
  mode: RunMode,
): Steps<string> {
  const backups = requireBackups(ctx, 'CANCEL BACKUP');
  requireAlone(ctx, 'CANCEL BACKUP', job, mode);
  if (yield* wait(backups.cancel(location, ctx.signal))) return 'CANCEL BACKUP';
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `there is no backup job for "${location}"`, {
    hint: 'SHOW BACKUP JOBS lists the jobs.',
  });
}

export function* showBackups(
  ctx: Context,
  { location }: ShowBackups,
  sink: ResultSink,
): Steps<string> {
  const { intervals, problems } = yield* readAllowed(
    ctx,
    'SHOW BACKUPS',
    location,
    (backups, reserve) => backups.list(location, ctx.signal, reserve),
  );
  for (const { message } of problems.slice(0, NAMED_MAX)) warn(ctx, sink, message);
  sink.columns(INTERVAL_COLUMNS);
  for (const {
    restorableFrom,
    restorableTo,
    fulls,
    segments,
    key,
    clusterId,
    chain,
  } of intervals) {
    const times = [timeOf(restorableFrom), timeOf(restorableTo)];
    yield* wait(sink.row([...times, fulls, segments, key ?? null, clusterId, chain]));
  }
  return 'SHOW';
}

export function* showBackupJobs(ctx: Context, sink: ResultSink): Steps<string> {
  const jobs = yield* readAllowed(ctx, 'SHOW BACKUP JOBS', undefined, (backups) =>
    backups.jobs(ctx.signal),
  );
  sink.columns(JOB_COLUMNS);
  for (const { location, kind, state, nodeId, error, ...job } of jobs) {
    const times = [timeOf(job.restorableTo), timeOf(job.resolved)];
    const sizes = [BigInt(job.doneBytes), BigInt(job.totalBytes)];
    yield* wait(
      sink.row([location, kind, state, nodeId ?? null, ...times, ...sizes, error ?? null]),
    );
  }
  return 'SHOW';
}

export function* verifyBackup(
  ctx: Context,
  { location, options }: VerifyBackup,
  sink: ResultSink,
): Steps<string> {
  const given = new BackupOptions('VERIFY BACKUP', options, ['deep', 'key']);
  const named: BackupError[] = [];
  let count = 0;
  const onDamage = (error: BackupError): void => {
    if (++count <= NAMED_MAX) named.push(error);
    else if (count <= WARNINGS_MAX) warn(ctx, sink, error.message);
  };
  const onWarning = (message: string): void => warn(ctx, sink, message);
  const how = {
    isDeep: given.flag('deep'),
    key: given.text('key'),
    signal: ctx.signal,
    onDamage,
    onWarning,
  };
  const { fulls, segments, files, sizeBytes, comparedFulls } = yield* readAllowed(
    ctx,
    'VERIFY BACKUP',
    location,
    (backups, reserve) => {
      reserve(BUFFER_BYTES);
      return backups.verify(location, { ...how, reserve });
    },
  );
  if (count > 0) throw damageFound(named, count);
  sink.columns(VERIFY_COLUMNS);
  yield* wait(sink.row([fulls, segments, files, BigInt(sizeBytes), comparedFulls]));
  return 'VERIFY BACKUP';
}

function damageFound(named: readonly BackupError[], count: number): SqlError {
  const [first, ...others] = named.map(({ message }) => message);
  if (count > named.length) others.push(`The warnings name ${count - named.length} more files.`);
  const more = count > 1 ? ` (${count} files are damaged or missing)` : '';
  return new SqlError(SQLSTATE.DATA_CORRUPTED, `${first}${more}`, {
    detail: others.length > 0 ? others.join('\n') : undefined,
    hint: 'Copy the files back from another copy of the backup, or take a new full backup.',
  });
}
