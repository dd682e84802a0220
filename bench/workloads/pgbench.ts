/**
 * Runs pgbench's three built-in transactions through Quorate's own load driver. It uses the same tables and statements,
 * with one round trip per statement, so the results are comparable with pgbench's. The `simple` protocol puts the
 * values into the SQL text.
 *
 * Tables are loaded with COPY, as in pgbench. The check verifies the TPC-B invariants: the balances that the script
 * updates agree with the history, and the history has a row for every acknowledged transaction.
 */
import { integer } from '../flags/common-flags.ts';
import type { Client, Field, Random, Session, Statement, Workload } from '../workload.ts';
import { choice, define } from './definition.ts';
import { measureByProgram } from './pgbench-program.ts';
import {
  BEGIN,
  COMMIT,
  ExpectedSum,
  Violations,
  copyRows,
  numbered,
  recreateTable,
  scalar,
  statements,
} from './support.ts';

const TELLERS = 10;
const ACCOUNTS = 100_000;
const DELTA_MAX = 5000;

/** The tables that `pgbench -i` creates. */
const TABLES = {
  pgbench_history: 'tid int, bid int, aid int, delta int, mtime timestamp, filler char(22)',
  pgbench_accounts: 'aid int PRIMARY KEY, bid int, abalance int, filler char(84)',
  pgbench_tellers: 'tid int PRIMARY KEY, bid int, tbalance int, filler char(84)',
  pgbench_branches: 'bid int PRIMARY KEY, bbalance int, filler char(88)',
};

const SQL = statements('pgbench', {
  account: 'UPDATE pgbench_accounts SET abalance = abalance + $1 WHERE aid = $2',
  select: 'SELECT abalance FROM pgbench_accounts WHERE aid = $1',
  teller: 'UPDATE pgbench_tellers SET tbalance = tbalance + $1 WHERE tid = $2',
  branch: 'UPDATE pgbench_branches SET bbalance = bbalance + $1 WHERE bid = $2',
  history: `INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES ($1, $2, $3, $4, CURRENT_TIMESTAMP)`,
});

interface Shape {
  readonly scale: number;
  readonly protocol: string;
  /** Accounts per branch, if not pgbench's number. */
  readonly accounts?: number;
}

const SUMMARIES = {
  tpcb: "pgbench's TPC-B: three updates, a select and an insert in one transaction. Branch rows are contended.",
  'simple-update': 'pgbench -N: one update, a select and an insert, with little contention.',
  'select-only': 'pgbench -S: a select by primary key.',
};

export type Script = keyof typeof SUMMARIES;

export const pgbenchWorkloads = (Object.keys(SUMMARIES) as Script[]).map((script) =>
  define({
    name: `pgbench-${script}`,
    summary: SUMMARIES[script],
    parameters: {
      scale: integer('scale factor; each unit adds 100,000 accounts', 10, 1, 10_000),
      protocol: choice("pgbench's -M", 'prepared', 'simple'),
      through: choice('load generator; pgbench runs one process per node', 'driver', 'pgbench'),
    },
    make: (shape) => new Pgbench(script, shape),
    measureBy: ({ through }) => (through === 'pgbench' ? measureByProgram : undefined),
  }),
);

export class Pgbench implements Workload {
  readonly name: string;
  readonly script: Script;
  readonly shape: Shape;
  /** The rows of the history. Transactions that the pgbench program runs must be added here too. */
  readonly history = new ExpectedSum();
  readonly #violations = new Violations();

  constructor(script: Script, shape: Shape) {
    this.name = `pgbench-${script}`;
    this.script = script;
    this.shape = shape;
  }

  async load(session: Session): Promise<void> {
    for (const [table, columns] of Object.entries(TABLES))
      await recreateTable(session, table, columns);
    const { scale, accounts = ACCOUNTS } = this.shape;
    const fill = (table: string, perBranch: number, row: (id: number) => string): Promise<void> =>
      copyRows(session, `pgbench_${table}`, numbered(1, scale * perBranch, row));
    const filler = ' '.repeat(84);
    await fill('branches', 1, (bid) => `${bid}\t0\t\\N`);
    await fill('tellers', TELLERS, (tid) => `${tid}\t${Math.ceil(tid / TELLERS)}\t0\t\\N`);
    await fill('accounts', accounts, (aid) => `${aid}\t${Math.ceil(aid / accounts)}\t0\t${filler}`);
  }

  client(_index: number, random: Random): Client {
    return { run: (session) => this.#run(session, random).then(() => this.script) };
  }

  async #run(session: Session, random: Random): Promise<void> {
    const { scale, protocol, accounts = ACCOUNTS } = this.shape;
    const call = async (statement: Statement, values: Field[], tag: string): Promise<void> => {
      const result =
        protocol === 'simple'
          ? (await session.query(withValues(statement, values)))[0]
          : await session.execute(statement, values);
      this.#violations.expectTag(result ?? { tag: '' }, tag);
    };
    const aid = String(random.between(1, accounts * scale));
    if (this.script === 'select-only') return call(SQL.select, [aid], 'SELECT 1');
    const bid = String(random.between(1, scale));
    const tid = String(random.between(1, TELLERS * scale));
    const delta = String(random.between(-DELTA_MAX, DELTA_MAX));
    await this.history.add(1, async () => {
      await call(BEGIN, [], 'BEGIN');
      await call(SQL.account, [delta, aid], 'UPDATE 1');
      await call(SQL.select, [aid], 'SELECT 1');
      if (this.script === 'tpcb') {
        await call(SQL.teller, [delta, tid], 'UPDATE 1');
        await call(SQL.branch, [delta, bid], 'UPDATE 1');
      }
      await call(SQL.history, [tid, bid, aid, delta], 'INSERT 0 1');
      await call(COMMIT, [], 'COMMIT');
    });
  }

  async check(session: Session): Promise<readonly string[]> {
    const sums = async (text: string): Promise<number> => Number(await scalar(session, text));
    const accounts = await sums('SELECT sum(abalance) FROM pgbench_accounts');
    const tellers = await sums('SELECT sum(tbalance) FROM pgbench_tellers');
    const branches = await sums('SELECT sum(bbalance) FROM pgbench_branches');
    const history = await sums('SELECT coalesce(sum(delta), 0) FROM pgbench_history');
    const found = [...this.#violations.list];
    if (accounts !== history) found.push(`accounts add up to ${accounts}, history to ${history}`);
    const expected = this.script === 'tpcb' ? history : 0;
    if (tellers !== expected) found.push(`tellers add up to ${tellers} instead of ${expected}`);
    if (branches !== expected) found.push(`branches add up to ${branches} instead of ${expected}`);
    const rows = await sums('SELECT count(*) FROM pgbench_history');
    return [...found, ...this.history.check('rows in pgbench_history', rows)];
  }
}

/** The values are integers, so they can be put into the SQL text without quoting. */
function withValues({ text }: Statement, values: readonly Field[]): string {
  return `${text.replace(/\$(\d+)/g, (_, place: string) => values[Number(place) - 1] ?? 'NULL')};`;
}
