/**
 * Runs TPC-H at scale 0.01. Every query must return the same result as PostgreSQL on data from the same seed, both with
 * and without table statistics.
 *
 * To record the expected answers, run `TPCH_ANSWERS=update npx vitest run test/unit/bench/tpch.test.ts`, which starts
 * its own PostgreSQL. The file has a line with each query's number, followed by a line for each row.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import process from 'node:process';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connectSession } from '../../../bench/driver/session.ts';
import type { DriverSession } from '../../../bench/driver/target.ts';
import { startPostgres } from '../../../bench/peers/postgres.ts';
import { loadTpch } from '../../../bench/workloads/tpch/load.ts';
import type { TpchQuery } from '../../../bench/workloads/tpch/queries.ts';
import { tpchQueries } from '../../../bench/workloads/tpch/queries.ts';
import { tpchRows } from '../../../bench/workloads/tpch/rows.ts';
import { tpchScale } from '../../../bench/workloads/tpch/scale.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';
import { ROOT } from '../../support/project-root.ts';

const SCALE = tpchScale(0.01);
/** With this seed, every query returns at least one row. */
const SEED = 12;
const ANSWERS = `${ROOT}/test/fixtures/tpch-answers.txt`;
const POSTGRES_PORT = 17_550;

let server: LocalServer;
let session: DriverSession;
/** The expected answers, indexed by query number minus one. */
let expected: readonly string[];

async function answerTo({ number, sql }: TpchQuery, from: DriverSession): Promise<string> {
  const [answer] = await from.query(sql);
  const rows = (answer?.rows ?? []).map((row) => row.map((value) => value ?? '\\N').join('|'));
  return [`-- ${number}`, ...rows].join('\n');
}

async function askPostgres(): Promise<void> {
  const postgres = await startPostgres({ port: POSTGRES_PORT, standbys: 0 });
  try {
    const asked = await postgres.target('postgres', '').connect(0);
    await loadTpch(asked, SCALE, SEED);
    const answers: string[] = [];
    for (const query of tpchQueries(SCALE)) answers.push(await answerTo(query, asked));
    writeFileSync(ANSWERS, `${answers.join('\n')}\n`);
    asked.close();
  } finally {
    await postgres.stop();
  }
}

beforeAll(async () => {
  if (process.env['TPCH_ANSWERS'] === 'update') await askPostgres();
  expected = readFileSync(ANSWERS, 'utf8')
    .trimEnd()
    .split(/\n(?=-- )/);
  server = await startLocalServer();
  const { port } = server;
  session = await connectSession({ host: '127.0.0.1', port, user: 'quorate', database: 'quorate' });
  await loadTpch(session, SCALE, SEED);
});

afterAll(async () => {
  session.close();
  await server.close();
});

describe.each(['as loaded', 'analyzed'])('the answer of TPC-H, %s', (state) => {
  beforeAll(async () => {
    if (state === 'analyzed') await session.query('analyze');
  });

  const queries = tpchQueries(SCALE).map((query) => [query.number, query] as const);
  it.each(queries)('query %i', async (number, query) => {
    const answer = await answerTo(query, session);
    expect(answer.split('\n').length).toBeGreaterThan(1);
    expect(answer).toBe(expected[number - 1]);
  });
});

describe('ANALYZE on more rows than its sample size', () => {
  it('counts the rows, and estimates the number of distinct values', async () => {
    const one = async (sql: string): Promise<number> => {
      const [answer] = await session.query(sql);
      return Number(answer?.rows[0]?.[0]);
    };
    const rows = await one(`select reltuples from pg_class where relname = 'lineitem'`);
    expect(rows).toBe(await one('select count(*) from lineitem'));
    for (const column of ['l_orderkey', 'l_partkey', 'l_linenumber', 'l_shipdate']) {
      const estimate = await one(`select case when n_distinct < 0 then -n_distinct * ${rows}
        else n_distinct end from pg_stats where attname = '${column}'`);
      const real = await one(`select count(distinct ${column}) from lineitem`);
      expect(estimate / real, column).toBeGreaterThan(0.8);
      expect(estimate / real, column).toBeLessThan(1.25);
    }
  });
});

describe('the rows of TPC-H', () => {
  it('are the same for the same seed', () => {
    const ten = (seed: number): string[] => {
      const rows = tpchRows(SCALE, seed).orders;
      return Array.from({ length: 10 }, () => String(rows.next().value));
    };
    expect(ten(3)).toEqual(ten(3));
    expect(ten(3)).not.toEqual(ten(4));
  });
});
