/**
 * Writes the rows of a file in batches. Each batch is one transaction, which also advances the progress record. A
 * resumed import skips the rows that are already written, after checking by their hash that the file still begins with
 * the same rows.
 */
import type { Hash } from 'node:crypto';
import { createHash } from 'node:crypto';
import type { Row } from '../cell.ts';
import { CopyBatch } from './copy-batch.ts';
import type { Database } from './database.ts';
import { ImportError } from '../import-error.ts';
import type { ImportPlan } from '../import-plan.ts';
import type { ImportRecord, Progress } from './import-record.ts';

export interface WriteJob {
  readonly plan: ImportPlan;
  readonly record: ImportRecord;
  /** Progress of an earlier, interrupted import of the file, or zero rows. The progress record already exists. */
  readonly before: Progress;
  readonly rows: AsyncIterable<readonly Row[]>;
  /** Called after each batch with the number of the file's rows that are now in the table. */
  readonly onWritten: (rowCount: number) => void;
}

export async function writeRows(database: Database, job: WriteJob): Promise<void> {
  const { plan, before, onWritten } = job;
  const hash = createHash('sha256');
  let written = before;
  let batch = new CopyBatch(plan);
  const flush = async (): Promise<void> => {
    if (batch.rowCount === 0) return;
    const now = { rowCount: written.rowCount + batch.rowCount, digest: digestOf(hash) };
    await writeBatch(database, job.record, { batch, from: written, to: now }).catch(
      (error: unknown) => {
        throw batch.explain(error);
      },
    );
    written = now;
    batch = new CopyBatch(plan);
    onWritten(written.rowCount);
  };
  let rowCount = 0;
  for await (const rows of job.rows) {
    for (const row of rows) {
      hash.update(JSON.stringify(row.cells));
      rowCount++;
      if (rowCount > before.rowCount) batch.add(row);
      else if (rowCount === before.rowCount && digestOf(hash) !== before.digest)
        throw changed(before);
      if (batch.isFull) await flush();
    }
  }
  if (rowCount < before.rowCount) throw changed(before);
  await flush();
}

interface Step {
  readonly batch: CopyBatch;
  readonly from: Progress;
  readonly to: Progress;
}

async function writeBatch(
  database: Database,
  record: ImportRecord,
  { batch, from, to }: Step,
): Promise<void> {
  await database.run(async (client) => {
    await client.query('BEGIN');
    if (await record.advance(client, from, to)) {
      await client.copyIn(`${batch.statement}; COMMIT`, batch.text);
      return;
    }
    await client.query('ROLLBACK');
    // The record is not at `from`. Either this is a retry of a batch that committed but whose reply was lost, or
    // another import is running.
    const now = await record.read(client);
    if (now?.digest !== to.digest) {
      throw new ImportError('another import of this file into the same table is running');
    }
  });
}

function digestOf(hash: Hash): string {
  return hash.copy().digest('hex');
}

function changed({ rowCount }: Progress): ImportError {
  return new ImportError(
    `an interrupted import of a file with this name wrote ${rowCount} rows, but this file starts with different rows; ` +
      'use --restart to import it from the first row (the rows already imported stay in the table)',
  );
}
