/**
 * Runs one statement for `quorate backup` or `quorate restore`. Results go to standard output, and progress and errors
 * to standard error. The first SIGINT or SIGTERM cancels the statement, and a later one ends the process.
 */
import process from 'node:process';
import { quoteLiteral } from '../../../sql/parser/print/print.ts';
import type { QueryResult } from '../../app/client/wire-client.ts';
import { printable } from '../../app/terminal/printable.ts';
import { ProgressLine } from '../../app/terminal/progress-line.ts';
import type { ClusterFlags } from '../cli/cluster-flags.ts';
import type { WatchedJob } from './backup-progress.ts';
import { findActiveJob, showProgress } from './backup-progress.ts';
import { Connector } from './connect/connector.ts';
import { Interruption } from './interruption.ts';
import { describeError } from '../../app/terminal/error-report.ts';
import { printResult } from './sql/result-table.ts';

/** The options of a WITH clause. Those that are false or undefined are left out. */
export type StatementOptions = Readonly<Record<string, string | boolean | undefined>>;

export function withOptions(options: StatementOptions): string {
  const given = Object.entries(options).flatMap(([name, value]) => {
    if (typeof value === 'string') return `${name} = ${quoteLiteral(value)}`;
    return value === true ? name : [];
  });
  return given.length === 0 ? '' : ` WITH (${given.join(', ')})`;
}

export function asOfClause(time: string | undefined): string {
  return time === undefined ? '' : ` AS OF SYSTEM TIME ${quoteLiteral(time)}`;
}

/** Returns the exit code. `job` selects the row of SHOW BACKUP JOBS that has the statement's progress. */
export async function runBackupStatement(
  sql: string,
  flags: ClusterFlags & { readonly quiet?: boolean },
  job?: WatchedJob,
): Promise<number> {
  const { quiet = false } = flags;
  const connector = Connector.of(flags);
  const client = await connector.connect();
  const line = new ProgressLine(process.stderr);
  const report = (text: string): void => line.print(text.split('\n').map(printable).join('\n'));
  client.onNotice = (notice) => {
    if (!quiet || notice.severity === 'WARNING') report(describeError(notice));
  };
  // The server does not end a continuous job with its statement. This command ends only a job that it has started.
  const startsJob =
    job?.kind === 'continuous' &&
    (await findActiveJob(client, job).then(
      (row) => row === undefined,
      () => false,
    ));
  const interruption = new Interruption(client, report);
  const stopProgress = job === undefined || quiet ? undefined : showProgress(connector, job, line);
  try {
    const results = await client.query(sql).finally(stopProgress);
    if (!quiet) results.forEach(printEscaped);
    return 0;
  } catch (error) {
    report(describeError(error));
    if (!client.isOpen && job !== undefined) report(adviceAfterLostConnection(job));
    else if (startsJob && interruption.exitCode !== undefined) {
      await client
        .query(`CANCEL BACKUP ${quoteLiteral(job.location)}`)
        .catch((failure: unknown) => report(describeError(failure)));
    }
    return interruption.exitCode ?? 1;
  } finally {
    interruption.close();
    client.close();
  }
}

function adviceAfterLostConnection({ kind }: WatchedJob): string {
  return kind === 'restore'
    ? 'The restore took effect completely or not at all. Check before you repeat it.'
    : 'The backup may continue on another node. See "quorate backup jobs".';
}

/** Escapes control characters, because names and errors may come from the store. */
export function printEscaped(result: Pick<QueryResult, 'columns' | 'rows' | 'tag'>): void {
  const rows = result.rows.map((row) => row.map((cell) => cell && printable(cell)));
  printResult({ ...result, rows });
}
