/**
 * Measures the rows per second of batched inserts, by multi-row INSERT or by COPY, for a given batch size. Caveats: the
 * table starts empty, so a faster database ends up with a larger table. With `--order end`, all rows go to the last
 * range, however many nodes there are.
 *
 * The check verifies that acknowledged batches are complete, that rejected batches are absent, and that batches with an
 * unknown outcome are one or the other.
 */
import { integer } from '../flags/common-flags.ts';
import type { Client, Field, Result, Session, Workload } from '../workload.ts';
import { choice, define } from './definition.ts';
import {
  Violations,
  allRows,
  isOutcomeUnknown,
  numbered,
  padded,
  recreateTable,
} from './support.ts';

const TABLE = 'bench_ingest';
/** Distance between the key ranges of two clients with `--order own`. */
const CLIENT_STRIDE = 1_000_000_000_000;

function ingestion(name: string, summary: string, usualBatch: number, batchMax: number) {
  return define({
    name,
    summary,
    parameters: {
      batch: integer('rows per statement', usualBatch, 1, batchMax),
      bytes: integer('bytes of text in each row', 100, 1, 1_000_000),
      order: choice("append to each client's own key span, or to the table", 'own', 'end'),
    },
    make: ({ batch, bytes, order }) => ingest(name, batch, bytes, order),
    units: ({ batch }) => ({ name: 'rows', perOperation: batch }),
  });
}

export const ingestWorkloads = [
  ingestion('batch-insert', 'INSERT of several new rows, autocommit.', 100, 10_000),
  ingestion('copy', 'COPY ... FROM STDIN of new rows, each COPY a transaction.', 1000, 1_000_000),
];

type Write = (session: Session, firstId: number, batch: number, value: string) => Promise<Result>;

function inserter(rows: number): Write {
  const places = numbered(0, rows, (i) => `($${3 * i + 1}, $${3 * i + 2}, $${3 * i + 3})`);
  const text = `INSERT INTO ${TABLE} (id, batch, value) VALUES ${[...places].join(', ')}`;
  const statement = { name: `ingest_${rows}`, text };
  return (session, firstId, batch, value) => {
    const values: Field[] = [];
    for (let i = 0; i < rows; i++) values.push(String(firstId + i), String(batch), value);
    return session.execute(statement, values);
  };
}

function copier(rows: number): Write {
  return (session, firstId, batch, value) => {
    const lines = numbered(firstId, rows, (id) => `${id}\t${batch}\t${value}\n`);
    return session.copyIn(`COPY ${TABLE} FROM STDIN`, lines);
  };
}

function ingest(name: string, rows: number, bytes: number, order: string): Workload {
  const write = name === 'copy' ? copier(rows) : inserter(rows);
  const violations = new Violations();
  /** The outcome of each batch that was not rejected. */
  const outcomes = new Map<number, 'acknowledged' | 'unknown'>();
  let lastNumber = 0;
  const columns = 'id bigint PRIMARY KEY, batch bigint NOT NULL, value text NOT NULL';

  const client = (index: number): Client => ({
    run: async (session) => {
      // Batch numbers are never reused, so keys are never reused either.
      const number = ++lastNumber;
      const firstId = (order === 'own' ? index * CLIENT_STRIDE : 0) + number * rows;
      const value = padded(`${number}`, bytes).slice(0, bytes);
      try {
        const { tag } = await write(session, firstId, number, value);
        if (!tag.endsWith(` ${rows}`)) violations.add(`a batch returned the command tag ${tag}`);
      } catch (error) {
        if (isOutcomeUnknown(error)) outcomes.set(number, 'unknown');
        throw error;
      }
      outcomes.set(number, 'acknowledged');
      return name;
    },
  });

  const check = async (session: Session): Promise<readonly string[]> => {
    const found = new Violations();
    const counts = new Map<number, number>();
    for await (const [, batch] of allRows(session, TABLE, ['id', 'batch']))
      counts.set(Number(batch), (counts.get(Number(batch)) ?? 0) + 1);
    for (const [n, count] of counts) {
      if (count !== rows) found.add(`batch ${n} has ${count} rows instead of ${rows}`);
      if (!outcomes.has(n)) found.add(`batch ${n} is in the table, although it was rejected`);
    }
    for (const [n, outcome] of outcomes) {
      if (outcome === 'acknowledged' && !counts.has(n))
        found.add(`batch ${n} was acknowledged but is missing`);
    }
    return [...violations.list, ...found.list];
  };

  return { name, load: (session) => recreateTable(session, TABLE, columns), client, check };
}
