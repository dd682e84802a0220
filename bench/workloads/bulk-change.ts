/**
 * Measures the time and node memory of one UPDATE of all rows of a large table, followed by one DELETE of them.
 * Caveats: each statement runs only once, and the DELETE runs on the memory state that the UPDATE left.
 *
 * The check verifies that each statement reports all rows, that the DELETE finds every row updated, and that no row
 * remains.
 */
import { measure } from '../driver/measure.ts';
import type { Client, Session, Workload } from '../workload.ts';
import { define } from './definition.ts';
import {
  Violations,
  copyRows,
  isOutcomeUnknown,
  numbered,
  padded,
  recreateTable,
  scalar,
} from './support.ts';

const TABLE = 'bench_bulk';
/** Number of rows per COPY during loading. */
const LOAD_ROWS = 250_000;

/** The steps that a client cycles through on its own rows, from $1 to $2. A measurement ends after the first two. */
const STEPS = [
  { kind: 'update', text: `UPDATE ${TABLE} SET n = n + 1 WHERE id BETWEEN $1 AND $2` },
  { kind: 'delete', text: `DELETE FROM ${TABLE} WHERE id BETWEEN $1 AND $2 AND n = 1` },
  { kind: 'insert', text: `INSERT INTO ${TABLE} SELECT generate_series($1::int, $2::int), 0, ''` },
] as const;

interface Shape {
  readonly rows: number;
  readonly bytes: number;
}

/** The range of rows that belongs to one client. */
interface Slice {
  readonly first: number;
  readonly last: number;
  /** Index of the client's next step. Undefined if the outcome of its last step is unknown. */
  step: number | undefined;
}

export const bulkChange = define({
  name: 'bulk-change',
  summary:
    'One UPDATE and one DELETE of all rows of a table. Both run to completion, regardless of --seconds.',
  parameters: {
    rows: {
      default: 5_000_000,
      min: 1,
      max: 1_000_000_000,
      meaning: 'number of rows in the table',
    },
    bytes: { default: 60, min: 1, max: 1_000_000, meaning: 'bytes of text in each row' },
  },
  make: (shape) => new BulkChange(shape),
  units: ({ rows }) => ({ name: 'rows', perOperation: rows }),
  measureBy: () => (target, workload, options) =>
    measure(target, workload, { ...options, clients: 1, rate: undefined, operationsEach: 2 }),
});

class BulkChange implements Workload {
  readonly name = 'bulk-change';
  readonly summary = 'Statements that change all rows of a table.';
  readonly #shape: Shape;
  readonly #violations = new Violations();
  #slices: Slice[] = [];

  constructor(shape: Shape) {
    this.#shape = shape;
  }

  async load(session: Session): Promise<void> {
    const { rows, bytes } = this.#shape;
    this.#slices = [];
    await recreateTable(session, TABLE, 'id int PRIMARY KEY, n int, value text');
    const row = (id: number): string => `${id}\t0\t${padded(String(id), bytes)}`;
    for (let first = 0; first < rows; first += LOAD_ROWS) {
      await copyRows(session, TABLE, numbered(first, Math.min(LOAD_ROWS, rows - first), row));
    }
  }

  client(index: number, count: number): Client {
    const firstOf = (client: number): number => Math.floor((this.#shape.rows * client) / count);
    const slice: Slice = { first: firstOf(index), last: firstOf(index + 1) - 1, step: 0 };
    this.#slices.push(slice);
    return { run: (session) => this.#run(session, slice) };
  }

  async #run(session: Session, slice: Slice): Promise<string> {
    const { first, last, step } = slice;
    const { kind, text } = STEPS[step ?? 0] ?? STEPS[0];
    try {
      const statement = { name: `bulk_${kind}`, text };
      const { tag } = await session.execute(statement, [String(first), String(last)]);
      if (step === undefined) return kind;
      const rows = last - first + 1;
      if (!tag.endsWith(` ${rows}`))
        this.#violations.add(`a statement on ${rows} rows returned the command tag ${tag}`);
      slice.step = (step + 1) % STEPS.length;
      return kind;
    } catch (error) {
      if (isOutcomeUnknown(error)) slice.step = undefined;
      this.#violations.add(`the ${kind} failed: ${String(error)}`);
      throw error;
    }
  }

  async check(session: Session): Promise<readonly string[]> {
    const found = [...this.#violations.list];
    for (const { first, last, step } of this.#slices) {
      if (step === undefined) continue;
      const rows = last - first + 1;
      const expected = [`${rows} 0`, `${rows} ${rows}`, '0 0'][step];
      const text = `SELECT count(*) || ' ' || coalesce(sum(n), 0) FROM ${TABLE}`;
      const actual = await scalar(session, `${text} WHERE id BETWEEN ${first} AND ${last}`);
      if (actual === expected) continue;
      found.push(`rows ${first} to ${last} have count and sum ${actual} instead of ${expected}`);
    }
    return found;
  }
}
