/**
 * Analytical queries on Quorate and on PostgreSQL with two standbys: queries over a million rows, queries that need a
 * good plan (shapes.ts), and the 22 TPC-H queries at scale 0.1. One client runs them sequentially. Both sides have the
 * same data and must return the same results.
 *
 * Caveats: all data fits in memory, and PostgreSQL can run one query with a parallel worker on each core.
 */
import { must } from '../../base/assert.ts';
import type { Data } from '../runner.ts';
import type { Session } from '../workload.ts';
import { copyRows, numbered } from '../workloads/support.ts';
import { loadTpch } from '../workloads/tpch/load.ts';
import { tpchQueries } from '../workloads/tpch/queries.ts';
import { tpchScale } from '../workloads/tpch/scale.ts';
import type { BenchmarkTarget, Cell, Group, Limits } from './benchmark-target.ts';
import { geometricMean } from './benchmark-target.ts';
import { copyFacts, createFacts, loadFacts } from './facts.ts';
import { withMemoizedCells } from './postgres-comparison.ts';
import { SHAPES, loadShapes } from './shapes.ts';
import { queryCell, queryTarget, queryTargets } from './timed-queries.ts';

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

function overFacts(limits: Limits, queries: Readonly<Record<string, string>>): Group {
  return queryTargets({ prefix: 'analytics', data: MILLION, limits }, queries);
}

const SCANS = {
  'count: count of 1 M rows': 'select count(*) from facts',
  'filter: sum over half of 1 M rows': 'select sum(amount) from facts where category < 500',
  'group: sums of 1,000 groups':
    'select category, count(*), sum(amount) from facts group by category order by category',
  'join: join with 100 k rows, then GROUP BY':
    'select kind, count(*), sum(amount) from facts join items on item = items.id group by kind order by kind',
  'top: top ten without an index': 'select id, amount from facts order by amount limit 10',
  'max: largest primary key': 'select max(id) from facts',
  'tail: count of the last 1,000 rows': 'select count(*) from facts where id > 999000',
};

const TEXT_AND_NUMERIC_SCANS = {
  'like: LIKE search in 1 M rows': LIKE,
  'ilike: ILIKE search in 1 M rows': `select count(*) from facts where note ilike '%E 77_7%'`,
  'text-range: text comparison in 1 M rows': `select count(*) from facts where note > 'note 777'`,
  'avg: numeric averages of 1,000 groups':
    'select category, avg(price) from facts group by category order by category',
  'extremes: numeric sum, minimum and maximum':
    'select sum(price), min(price), max(price) from facts',
  'top-text: top ten by text': 'select id, note from facts order by note limit 10',
  'top-keys: top ten by two keys, descending':
    'select id, note from facts order by category desc, note desc limit 10',
};

const LOOKUPS = {
  'range: 1,000 rows by the primary key':
    'select * from facts where id between 500001 and 501000 order by id',
  'index: 1,000 scattered rows by an index':
    'select * from facts where item between 5001 and 5100 order by item, id',
};

const FACT_QUERIES: Group = [
  ...overFacts({ bar: 4, aim: 1.5 }, SCANS),
  ...overFacts(STRICT, TEXT_AND_NUMERIC_SCANS),
  ...overFacts({ bar: 2, aim: 1.5 }, LOOKUPS),
];

const QUOTIENTS = `create table quotients as select i as id, i % 1000 as category,
  i::bigint * 7919 % 1000003 / 7.0 as share from generate_series(1, 1000000) i`;

const QUOTIENT_AVERAGES = queryTarget({
  name: 'analytics-avg-quotients',
  title: 'averages of 1 M numerics with 20 digits',
  sql: 'select category, avg(share) from quotients group by category order by category',
  limits: STRICT,
  data: { name: 'quotients', load: (session) => session.query(QUOTIENTS) },
});

const PLANNED = { bar: 5, aim: 2 };

/** Each state matches half of the documents, and each owner matches about ten. */
function documentRow(id: number): string {
  const state = id % 2 === 0 ? 'open' : 'closed';
  return `${id}\t${JSON.stringify({ state, owner: id % 100_003, tags: [`tag ${id % 1000}`] })}`;
}

async function loadDocuments(session: Session): Promise<void> {
  await session.query('create table documents (id int primary key, body jsonb)');
  await copyRows(session, 'documents', numbered(1, 1_000_000, documentRow));
  await session.query('create index on documents using gin (body)');
}

const GIN_LOOK_UP = queryTarget({
  name: 'gin-look-up',
  title: 'GIN lookup in 1 M documents',
  sql: `select id, body from documents where body @> '{"state": "open", "owner": 4711}' order by id`,
  limits: { bar: 3, aim: 1.5 },
  data: { name: 'documents', load: loadDocuments },
});

const TPCH_QUERIES = tpchQueries(SCALE).map(({ number, sql }) => {
  const heading = { name: `analytics-tpch-q${number}`, title: `TPC-H, query ${number}` };
  return withMemoizedCells(queryTarget({ ...heading, sql, data: TPCH }));
});

const tpchCells = (side: 'ours' | 'theirs'): Cell[] => TPCH_QUERIES.map((query) => query[side]);

const TPCH_MEAN: BenchmarkTarget = {
  ...must(TPCH_QUERIES[0]),
  name: 'analytics-tpch',
  title: 'TPC-H, geometric mean',
  limits: PLANNED,
  ours: geometricMean('analytics-tpch, quorate', tpchCells('ours')),
  theirs: geometricMean('analytics-tpch, postgres', tpchCells('theirs')),
};

const SPLIT: Data = {
  name: 'facts in six ranges',
  load: async (session) => {
    await loadFacts(session);
    const points = [1, 2, 3, 4, 5].map((sixth) => `(${sixth * 166_667})`);
    await session.query(`alter table facts split at values ${points.join()}`);
  },
};

function splitScan(where: string, workers: number): Cell {
  const sql = `set max_parallel_workers_per_gather = ${workers}; ${LIKE}`;
  return queryCell(`${where}, quorate`, { name: 'split scan', sql, data: SPLIT });
}

const PUSHED_DOWN: BenchmarkTarget = {
  name: 'analytics-spread',
  title: 'scan pushed down to the leaders of six ranges',
  peer: 'the same scan at the gateway',
  ours: splitScan('at the leaders', 2),
  theirs: splitScan('at the gateway', 0),
  unit: 'microseconds',
};

function cellOver(millions: number, name: string, sqlOf: (table: string) => string): Cell {
  const table = `facts_${millions}m`;
  const data: Data = {
    name: table,
    load: async (session) => {
      await createFacts(session, table);
      for (let million = 0; million < millions; million++) await copyFacts(session, table, million);
    },
  };
  const query = { name: table, sql: sqlOf(table), data };
  return queryCell(`${name} over ${millions} M rows, quorate`, query);
}

/**
 * Compares Quorate with itself: a scan of ten million rows, which do not fit in the page cache, against the same scan
 * of one million rows. A ratio of 10 means that the time per row is the same.
 *
 * Caveat: the scans are repeated, and the columns that they read fit in the cache. A first scan reads LevelDB.
 */
function largeScan(name: string, title: string, sqlOf: (table: string) => string): BenchmarkTarget {
  return {
    name: `large-scan-${name}`,
    title: `${title} over 10 M rows`,
    peer: 'the same scan of 1 M rows',
    ours: cellOver(10, name, sqlOf),
    theirs: cellOver(1, name, sqlOf),
    isPeerFirst: true,
    limits: { bar: 12, aim: 10 },
    unit: 'microseconds',
  };
}

/** Each scan gets its own servers, because the columns of both together do not fit in the cache. */
const LARGE_SCAN_GROUPS: readonly Group[] = [
  [largeScan('sum', 'sum', (table) => `select sum(amount) from ${table} where category < 500`)],
  [
    largeScan(
      'like',
      'LIKE search',
      (table) => `select count(*) from ${table} where note like '%777%'`,
    ),
  ],
];

/** Each group gets its own servers, so that one group's tables do not evict another's from memory. */
export const ANALYTICS_GROUPS: readonly Group[] = [
  FACT_QUERIES,
  [QUOTIENT_AVERAGES],
  [PUSHED_DOWN],
  ...LARGE_SCAN_GROUPS,
  [GIN_LOOK_UP],
  queryTargets({ prefix: 'analytics-shape', data: SMALL, limits: PLANNED }, SHAPES),
  [TPCH_MEAN, ...TPCH_QUERIES],
];
