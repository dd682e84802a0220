/**
 * Runs one statement for `quorate backup` or `quorate restore`. Results go to standard output, and progress and errors
 * to standard error. The first SIGINT or SIGTERM cancels the statement, and a later one ends the process.
 */
import os from 'node:os';
import process from 'node:process';
import { quoteLiteral } from '../../../sql/parser/print/print.ts';
import type { QueryResult, WireClient } from '../../app/client/wire-client.ts';
import { printable } from '../../app/import/printable.ts';
import { ProgressLine } from '../../app/import/progress-line.ts';
import type { ClientFlags } from '../cli/backup-commands.ts';
import type { WatchedJob } from './backup-progress.ts';
import { findActiveJob, showProgress } from './backup-progress.ts';
import { connectTo, describeError } from './client-connection.ts';
import { printResult } from './sql.ts';

/** The options of a WITH clause. Those that are false or undefined are left out. */
export type StatementOptions = Readonly<Record<string, string | boolean | undefined>>;

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;
/** One Ctrl-C can arrive twice: from the terminal, and from a wrapper such as npx or timeout. */
const REPEATED_SIGNAL_MS = 1000;

export function withOptions(options: StatementOptions): string {
  const given = Object.entries(options).flatMap(([name, value]) => {
    if (typeof value === 'string') return `${name} = ${quoteLiteral(value)}`;
    return value === true ? name : [];
  });
  return given.length === 0 ? '' : ` WITH (${given.join(', ')})`;
}

/** Returns the exit code. `job` selects the row of SHOW BACKUP JOBS that has the statement's progress. */
export async function runBackupStatement(
  sql: string,
  { url, quiet }: ClientFlags,
  job?: WatchedJob,
): Promise<number> {
  const client = await connectTo(url);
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
  const stopProgress = job === undefined || quiet ? undefined : showProgress(url, job, line);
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
  printResult({ ...result, rows, types: [], copied: [] });
}

/** Cancels the client's statement when the process receives a signal. */
class Interruption {
  /** The exit code that a shell reports for the signal, once one has arrived. */
  exitCode: number | undefined;
  readonly #onSignal: (signal: NodeJS.Signals) => void;

  constructor(client: WireClient, report: (text: string) => void) {
    this.#onSignal = (signal) => {
      if (this.exitCode !== undefined) return;
      setTimeout(() => this.close(), REPEATED_SIGNAL_MS).unref();
      this.exitCode = 128 + os.constants.signals[signal];
      report('Canceling. Press Ctrl-C again to exit without waiting.');
      client.cancel().catch(() => client.destroy());
    };
    for (const signal of SIGNALS) process.on(signal, this.#onSignal);
  }

  close(): void {
    for (const signal of SIGNALS) process.off(signal, this.#onSignal);
  }
}
