/**
 * Analytical queries on Quorate and on PostgreSQL with two standbys: queries over a million rows, queries that need a
 * good plan (shapes.ts), and the 22 TPC-H queries at scale 0.1. One client runs them sequentially. Both sides have the
 * same data and must return the same results.
 *
 * Caveats: all data fits in memory, and PostgreSQL can run one query with a parallel worker on each core.
 */
import { loadTpch } from '../workloads/tpch/load.ts';
import { tpchQueries } from '../workloads/tpch/queries.ts';
import { tpchScale } from '../workloads/tpch/scale.ts';
import type { BenchmarkTarget, Cell, Group } from './benchmark-target.ts';
import { SIDES, benchmarkTargetOf, cellName } from './postgres-comparison.ts';
import { loadFacts } from './facts.ts';
import { LARGE_SCAN_GROUPS } from './large-scan-targets.ts';
import { SHAPES, loadShapes } from './shapes.ts';
import { DOCUMENT_LOOK_UP, loadDocuments } from './documents.ts';
import type { Data, TimedQuery } from './timed-queries.ts';
import { answers, cellOf, groupOf } from './timed-queries.ts';

const SCALE = tpchScale(0.1);
const SEED = 12;
const MILLION: Data = {
  name: 'facts',
  load: async (session) => {
    await loadFacts(session);
    await session.query('create index on facts (item)');
  },
};
const SMALL: Data = { name: 'shapes', load: loadShapes };
const TPCH: Data = { name: 'TPC-H', load: (session) => loadTpch(session, SCALE, SEED) };

const LIKE = `select count(*) from facts where note like '%777%'`;

const STRICT = { bar: 2, aim: 1 };

function overFacts(
  name: string,
  title: string,
  sql: string,
  { bar = 4, aim = 1.5 } = {},
): TimedQuery {
  const limits = { bar, aim };
  return { name: `analytics-${name}`, title, sql, limits, data: MILLION };
}

const FACT_QUERIES: readonly TimedQuery[] = [
  overFacts('count', 'count of 1 M rows', 'select count(*) from facts'),
  overFacts(
    'filter',
    'sum over half of 1 M rows',
    'select sum(amount) from facts where category < 500',
  ),
  overFacts('like', 'LIKE search in 1 M rows', LIKE, STRICT),
  overFacts(
    'ilike',
    'ILIKE search in 1 M rows',
    `select count(*) from facts where note ilike '%E 77_7%'`,
    STRICT,
  ),
  overFacts(
    'text-range',
    'text comparison in 1 M rows',
    `select count(*) from facts where note > 'note 777'`,
    STRICT,
  ),
  overFacts(
    'avg',
    'numeric averages of 1,000 groups',
    'select category, avg(price) from facts group by category order by category',
    STRICT,
  ),
  overFacts(
    'extremes',
    'numeric sum, minimum and maximum',
    'select sum(price), min(price), max(price) from facts',
    STRICT,
  ),
  overFacts(
    'top-text',
    'top ten by text',
    'select id, note from facts order by note limit 10',
    STRICT,
  ),
  overFacts(
    'top-keys',
    'top ten by two keys, descending',
    'select id, note from facts order by category desc, note desc limit 10',
    STRICT,
  ),
  overFacts(
    'group',
    'sums of 1,000 groups',
    'select category, count(*), sum(amount) from facts group by category order by category',
  ),
  overFacts(
    'join',
    'join with 100 k rows, then GROUP BY',
    `select kind, count(*), sum(amount) from facts join items on item = items.id
     group by kind order by kind`,
  ),
  overFacts(
    'top',
    'top ten without an index',
    'select id, amount from facts order by amount limit 10',
  ),
  overFacts(
    'range',
    '1,000 rows by the primary key',
    'select * from facts where id between 500001 and 501000 order by id',
    { bar: 2 },
  ),
  overFacts(
    'index',
    '1,000 scattered rows by an index',
    'select * from facts where item between 5001 and 5100 order by item, id',
    { bar: 2 },
  ),
  overFacts('max', 'largest primary key', 'select max(id) from facts'),
  overFacts('tail', 'count of the last 1,000 rows', 'select count(*) from facts where id > 999000'),
];

const QUOTIENT_AVERAGES: TimedQuery = {
  name: 'analytics-avg-quotients',
  title: 'averages of 1 M numerics with 20 digits',
  sql: 'select category, avg(share) from quotients group by category order by category',
  limits: STRICT,
  data: {
    name: 'quotients',
    load: async (session) => {
      await session.query(`create table quotients as select i as id, i % 1000 as category,
        i::bigint * 7919 % 1000003 / 7.0 as share from generate_series(1, 1000000) i`);
    },
  },
};

const SHAPE_QUERIES: readonly TimedQuery[] = Object.entries(SHAPES).map(([name, [title, sql]]) => ({
  name: `analytics-shape-${name}`,
  title,
  sql,
  limits: { bar: 5, aim: 2 },
  data: SMALL,
}));

const GIN_LOOK_UP: TimedQuery = {
  name: 'gin-look-up',
  title: 'GIN lookup in 1 M documents',
  sql: DOCUMENT_LOOK_UP,
  limits: { bar: 3, aim: 1.5 },
  data: { name: 'documents', load: loadDocuments },
};

const TPCH_QUERIES: readonly TimedQuery[] = tpchQueries(SCALE).map(({ number, sql }) => ({
  name: `analytics-tpch-q${number}`,
  title: `TPC-H, query ${number}`,
  sql,
  limits: undefined,
  data: TPCH,
}));

const MEAN = 'analytics-tpch';

const SPLIT: Data = {
  name: 'facts in six ranges',
  load: async (session) => {
    await loadFacts(session);
    const points = [1, 2, 3, 4, 5].map((sixth) => `(${sixth * 166_667})`);
    await session.query(`alter table facts split at values ${points.join()}`);
  },
};

/** Compares Quorate with itself: a scan distributed to the range leaders against the same scan at the gateway. */
function spreadGroup(): Group {
  const cellWith = (name: string, workers: number): Cell => {
    const sql = `set max_parallel_workers_per_gather = ${workers}; ${LIKE}`;
    return cellOf({ name, sql, data: SPLIT }, 'quorate');
  };
  const [spread, alone] = [cellWith('at the leaders', 2), cellWith('at the gateway', 0)];
  const target: BenchmarkTarget = {
    name: 'analytics-spread',
    title: 'scan pushed down to the leaders of six ranges',
    peer: 'the same scan at the gateway',
    ours: spread.name,
    theirs: alone.name,
    limits: undefined,
    unit: 'microseconds',
    missing: () => undefined,
  };
  const check = (): Promise<string[]> => {
    const isSame = answers.get(spread.name) === answers.get(alone.name);
    return Promise.resolve(
      isSame
        ? []
        : ['the scan at the leaders and the scan at the gateway returned different results'],
    );
  };
  return { cells: [spread, alone], targets: [target], check };
}

/** Each group gets its own servers, so that one group's tables do not evict another's from memory. */
export const ANALYTICS_GROUPS: readonly Group[] = [
  groupOf(FACT_QUERIES, { targets: [] }),
  groupOf([QUOTIENT_AVERAGES], { targets: [] }),
  spreadGroup(),
  ...LARGE_SCAN_GROUPS,
  groupOf([GIN_LOOK_UP], { targets: [] }),
  groupOf(SHAPE_QUERIES, { targets: [] }),
  groupOf(TPCH_QUERIES, {
    means: SIDES.map((side) => ({
      name: cellName(MEAN, side),
      of: TPCH_QUERIES.map(({ name }) => cellName(name, side)),
    })),
    targets: [
      benchmarkTargetOf({ name: MEAN, title: 'TPC-H, geometric mean', limits: { bar: 5, aim: 2 } }),
    ],
  }),
];
