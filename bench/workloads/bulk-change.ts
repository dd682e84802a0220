/**
 * Measures the time and node memory of one UPDATE of all rows of a large table, followed by one DELETE of them.
 * Caveats: each statement runs only once, and the DELETE runs on the memory state that the UPDATE left.
 *
 * The check verifies that each statement reports all rows, that the DELETE finds every row updated, and that no row
 * remains.
 */
import { must } from '../../base/assert.ts';
import { measure } from '../driver/measure.ts';
import { integer } from '../flags/common-flags.ts';
import type { Session, Workload } from '../workload.ts';
import { define } from './definition.ts';
import { Violations, copyRows, numbered, padded, recreateTable, scalar } from './support.ts';

const TABLE = 'bench_bulk';
/** Number of rows per COPY during loading. */
const LOAD_ROWS = 250_000;

/** The one client runs these statements once each, on the rows from $1 to $2. */
const STEPS = [
  { name: 'update', text: `UPDATE ${TABLE} SET n = n + 1 WHERE id BETWEEN $1 AND $2` },
  { name: 'delete', text: `DELETE FROM ${TABLE} WHERE id BETWEEN $1 AND $2 AND n = 1` },
];

export const bulkChange = define({
  name: 'bulk-change',
  summary:
    'One UPDATE and one DELETE of all rows of a table. Both run to completion, regardless of --seconds.',
  parameters: {
    rows: integer('number of rows in the table', 5_000_000, 1, 1_000_000_000),
    bytes: integer('bytes of text in each row', 60, 1, 1_000_000),
  },
  make: ({ rows, bytes }) => bulkChangeOf(rows, bytes),
  units: ({ rows }) => ({ name: 'rows', perOperation: rows }),
  measureBy: () => (target, workload, options) =>
    measure(target, workload, { ...options, clients: 1, rate: undefined, operationsEach: 2 }),
});

function bulkChangeOf(rows: number, bytes: number): Workload {
  const violations = new Violations();
  /** The number of steps that have succeeded. */
  let done = 0;

  const load = async (session: Session): Promise<void> => {
    await recreateTable(session, TABLE, 'id int PRIMARY KEY, n int, value text');
    const row = (id: number): string => `${id}\t0\t${padded(String(id), bytes)}`;
    for (let first = 0; first < rows; first += LOAD_ROWS)
      await copyRows(session, TABLE, numbered(first, Math.min(LOAD_ROWS, rows - first), row));
  };

  const run = async (session: Session): Promise<string> => {
    const step = must(STEPS[done]);
    try {
      const result = await session.execute(step, ['0', String(rows - 1)]);
      violations.expectTag(result, `${step.name.toUpperCase()} ${rows}`);
      done++;
      return step.name;
    } catch (error) {
      violations.add(`the ${step.name} failed: ${String(error)}`);
      throw error;
    }
  };

  const check = async (session: Session): Promise<readonly string[]> => {
    const left = await scalar(session, `SELECT count(*) FROM ${TABLE}`);
    return left === '0' ? violations.list : [...violations.list, `${left} rows remain`];
  };

  return { name: 'bulk-change', load, client: () => ({ run }), check };
}
