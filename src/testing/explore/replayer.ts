/**
 * Checks a run for serializability by replaying its transactions serially on a fault-free cluster. Values from
 * sequences, clocks and random functions differ between executions, so columns with such defaults are not compared. If
 * no serial order is found for a run that may depend on such values, the verdict is `undecided` instead of a failure.
 */
import type { Answer } from '../connection.ts';
import { Connection } from '../connection.ts';
import { DatabaseError } from '../database-error.ts';
import { ClusterRuntime } from '../cluster-runtime.ts';
import type { Transaction } from './history.ts';
import { isTransientError, sessionKeyOf } from './history.ts';
import { randomOf } from './plan.ts';
import type { Start } from './run.ts';
import { findSerialOrder } from './serial-order.ts';

export type Verdict = 'serializable' | 'undecided' | 'not serializable';

interface Column {
  /** Unqualified name of the column's table. `written` is the quoted, schema-qualified name. */
  readonly name: string;
  readonly written: string;
  /** `tableOid:columnNumber`, which matches the field descriptions of a result. */
  readonly id: string;
  readonly initial: string | null;
}

interface Replayed {
  /** Comparable text of each answer, indexed by transaction and then by statement. */
  readonly answers: readonly (readonly string[])[];
  readonly rows: string;
}

const COLUMNS = `
  SELECT c.relname AS name, format('%I.%I', n.nspname, c.relname) AS written, c.oid || ':' || a.attnum AS id,
    CASE WHEN a.attidentity <> '' THEN 'nextval' ELSE pg_get_expr(d.adbin, d.adrelid) END AS initial
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_attribute a ON a.attrelid = c.oid
    LEFT JOIN pg_attrdef d ON d.adrelid = c.oid AND d.adnum = a.attnum
  WHERE c.relkind IN ('r', 'p') AND a.attnum > 0 AND NOT a.attisdropped AND n.nspname !~ '^pg_|^information_schema$'
  ORDER BY 2, a.attnum`;
const NONDETERMINISTIC = /nextval|now\(|random|uuid|timestamp\(|current_(date|time)|localtime/i;
/**
 * Matches statements that a serial replay cannot reproduce: they depend on concurrent sessions, or run several
 * transactions in one request.
 */
const UNREPEATABLE =
  /nextval|skip\s+locked|nowait|\bpg_|txid_|system\s+time|^\s*(call|do)\b|\b(commit|rollback|end)\s*;\s*\S|and\s+chain/i;
const REPLAYS_CACHED_MAX = 1000;
/** Wall clock shift for a repeatability check. It changes the day, hour, minute and second. */
const LATER_MS = 100_000_123;

export class Replayer {
  readonly #start: Start;
  readonly #columns: readonly Column[];
  readonly #nondeterministicColumns: ReadonlySet<string>;
  /** Cache of replay results, keyed by the ordered statements. Many seeds lead to the same serial order. */
  readonly #cache = new Map<string, Replayed>();

  /** Creates a replayer. `connection` must lead to a cluster that has the tables of `start`. */
  static async of(start: Start, connection: Connection): Promise<Replayer> {
    const rows = await query(connection, COLUMNS);
    return new Replayer(
      start,
      rows.map(([name, written, id, initial]) => ({ name, written, id, initial }) as Column),
    );
  }

  private constructor(start: Start, columns: readonly Column[]) {
    this.#start = start;
    this.#columns = columns;
    const changing = columns.filter(({ initial }) => NONDETERMINISTIC.test(initial ?? ''));
    this.#nondeterministicColumns = new Set(changing.map(({ id }) => id));
  }

  /**
   * Searches for a serial order that explains the transactions. `connection` must lead to the cluster on which they
   * ran.
   */
  async judge(transactions: readonly Transaction[], connection: Connection): Promise<Verdict> {
    const texts = transactions.flatMap((each) => each.exchanges.map(({ request }) => request.text));
    const lowered = texts.join(' ').toLowerCase();
    const columns = this.#columns.filter(({ name }) => lowered.includes(name.toLowerCase()));
    const tables = [...new Set(columns.map(({ written }) => written))];
    const rows = await this.#rowsOf(tables, connection);
    const found = await findSerialOrder(transactions, async (order) => {
      const replayed = await this.#replayOnce(order, tables);
      const place = order.findIndex((each, i) => !this.#agrees(each, replayed.answers[i] ?? []));
      if (place >= 0) return place;
      return replayed.rows === rows ? 'same' : order.length;
    });
    if (found === 'found') return 'serializable';
    const sources = [...texts, ...columns.map(({ initial }) => initial ?? '')];
    const isInDoubt =
      found === 'too many' ||
      sources.some((text) => UNREPEATABLE.test(text) || NONDETERMINISTIC.test(text)) ||
      transactions.some(hasRecoveredFromTransientError) ||
      !(await this.#isRepeatable(transactions, tables));
    return isInDoubt ? 'undecided' : 'not serializable';
  }

  /**
   * Checks that a replay gives the same results with a different time, randomness and sequence state. Triggers and
   * functions can depend on these without the statement text showing it.
   */
  async #isRepeatable(order: readonly Transaction[], tables: readonly string[]): Promise<boolean> {
    const first = await this.#replayOnce(order, tables);
    return JSON.stringify(first) === JSON.stringify(await this.#replay(order, tables, true));
  }

  #agrees({ exchanges }: Transaction, answers: readonly string[]): boolean {
    return exchanges.every(({ answer, isLast }, i) => {
      if (answer === undefined || (isLast && isTransientError(answer.error))) return true;
      return this.#textOf(answer) === answers[i];
    });
  }

  async #replayOnce(order: readonly Transaction[], tables: readonly string[]): Promise<Replayed> {
    const requests = order.map(({ exchanges }) =>
      exchanges.map((exchange) => [sessionKeyOf(exchange), exchange.request]),
    );
    const key = JSON.stringify([requests, tables]);
    const replayed = this.#cache.get(key) ?? (await this.#replay(order, tables, false));
    if (this.#cache.size < REPLAYS_CACHED_MAX) this.#cache.set(key, replayed);
    return replayed;
  }

  /**
   * Runs the transactions serially on a fresh cluster. With `isShifted`, the cluster has a later clock, a different
   * random seed and advanced sequences.
   */
  async #replay(
    order: readonly Transaction[],
    tables: readonly string[],
    isShifted: boolean,
  ): Promise<Replayed> {
    const wallMs = this.#start.wallMs + (isShifted ? LATER_MS : 0);
    const random = randomOf(0, Number(isShifted));
    const { image, dateOffsetMs } = this.#start;
    const room = new ClusterRuntime(image, { pace: 'virtual', wallMs, dateOffsetMs, random });
    try {
      await room.open();
      const own = await Connection.open(room, 1);
      if (isShifted)
        await query(own, "SELECT nextval(oid::regclass::text) FROM pg_class WHERE relkind = 'S'");
      const sessions = new Map<string, Connection>();
      const answers: string[][] = [];
      for (const { exchanges } of order) {
        const texts: string[] = [];
        for (const exchange of exchanges) {
          const key = sessionKeyOf(exchange);
          const session = sessions.get(key) ?? (await openWithLockTimeout(room));
          sessions.set(key, session);
          texts.push(this.#textOf(await session.ask(exchange.request)));
        }
        answers.push(texts);
      }
      return { answers, rows: await this.#rowsOf(tables, own) };
    } finally {
      room.close();
    }
  }

  async #rowsOf(tables: readonly string[], connection: Connection): Promise<string> {
    const texts: string[] = [];
    for (const table of tables) {
      texts.push(this.#textOf(await connection.ask({ text: `TABLE ${table}`, values: [] })));
    }
    return texts.join('\n');
  }

  /** Converts an answer to text for comparison. Rows are sorted, because few statements specify a total order. */
  #textOf({ results, error }: Answer): string {
    const lowered = results.map(({ fields, rows, tag }) => {
      const isKept = fields.map(
        (field) => !this.#nondeterministicColumns.has(`${field.tableID}:${field.columnID}`),
      );
      return [tag, rows.map((row) => JSON.stringify(row.filter((_, i) => isKept[i]))).sort()];
    });
    return JSON.stringify([lowered, error instanceof DatabaseError ? error.code : error?.message]);
  }
}

async function query(connection: Connection, text: string): Promise<(string | null)[][]> {
  const { results, error } = await connection.ask({ text, values: [] });
  if (error !== undefined) throw error;
  return results.at(-1)?.rows ?? [];
}

/**
 * Opens a connection with a lock timeout. In a wrong serial order, a statement could wait forever for an advisory lock.
 */
async function openWithLockTimeout(room: ClusterRuntime): Promise<Connection> {
  const connection = await Connection.open(room, 1);
  await query(connection, "SET lock_timeout = '1s'");
  return connection;
}

/** Returns true if the transaction got a transient error and then continued from a savepoint. */
function hasRecoveredFromTransientError({ exchanges }: Transaction): boolean {
  return exchanges.some(({ answer, isLast }) => !isLast && isTransientError(answer?.error));
}
