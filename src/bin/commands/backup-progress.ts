/**
 * Shows the progress of a backup or restore, which it reads from SHOW BACKUP JOBS on a connection of its own. A failure
 * of that connection only ends the display.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { WireClient } from '../../app/client/wire-client.ts';
import { printable } from '../../app/terminal/printable.ts';
import type { ProgressLine } from '../../app/terminal/progress-line.ts';
import { must } from '../../../base/assert.ts';
import { parseBackupLocation } from '../../../base/kv/backup-location.ts';
import type { Connector } from './connect/connector.ts';

export interface WatchedJob {
  readonly kind: 'backup' | 'continuous' | 'restore';
  /** The location as the user wrote it. */
  readonly location: string;
}

type JobRow = Readonly<Record<string, string | null | undefined>>;

const POLL_MS = 250;

/** Returns a function that ends the display and erases it. */
export function showProgress(
  connector: Connector,
  job: WatchedJob,
  line: ProgressLine,
): () => void {
  const stopped = new AbortController();
  const { signal } = stopped;
  let client: WireClient | undefined;
  const poll = async (): Promise<void> => {
    let lastError: string | undefined;
    for (;;) {
      await sleep(POLL_MS, undefined, { signal });
      client ??= await connector.connect();
      signal.throwIfAborted();
      const row = await findActiveJob(client, job);
      signal.throwIfAborted();
      if (row === undefined) continue;
      const { state, error, done_bytes: done, total_bytes: total } = row;
      if (state === 'retrying' && typeof error === 'string' && error !== lastError) {
        line.print(`Retrying after an error: ${printable(error)}`);
        lastError = error;
      }
      if (Number(done) === 0) continue;
      line.showBytes(
        job.kind === 'restore' ? 'Restoring' : 'Backing up',
        Number(done),
        Number(total),
      );
    }
  };
  poll().catch(() => client?.destroy());
  return () => {
    stopped.abort();
    client?.destroy();
    line.clear();
  };
}

/** Returns the job's row of SHOW BACKUP JOBS, unless the job has ended. */
export async function findActiveJob(
  client: WireClient,
  job: WatchedJob,
): Promise<JobRow | undefined> {
  const { canonical } = parseBackupLocation(job.location);
  const { columns, rows } = must((await client.query('SHOW BACKUP JOBS'))[0]);
  return rows
    .map((row): JobRow => Object.fromEntries(columns.map((name, i) => [name, row[i]])))
    .find(
      ({ location, kind, state }) =>
        location === canonical &&
        (kind === 'restore') === (job.kind === 'restore') &&
        state !== 'done' &&
        state !== 'failed',
    );
}
