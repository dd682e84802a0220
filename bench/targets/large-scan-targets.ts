/**
 * Compares Quorate with itself: a scan of ten million rows, which do not fit in the page cache, against the same scan of
 * one million rows. A ratio of 10 means that the time per row is the same.
 *
 * Caveat: the scans are repeated, and the columns that they read fit in the cache. A first scan reads LevelDB.
 */
import type { Data } from '../runner.ts';
import type { BenchmarkTarget, Cell, Group } from './benchmark-target.ts';
import { copyFacts, createFacts } from './facts.ts';
import { queryCell } from './timed-queries.ts';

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

function scan(name: string, title: string, sqlOf: (table: string) => string): BenchmarkTarget {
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
export const LARGE_SCAN_GROUPS: readonly Group[] = [
  [scan('sum', 'sum', (table) => `select sum(amount) from ${table} where category < 500`)],
  [scan('like', 'LIKE search', (table) => `select count(*) from ${table} where note like '%777%'`)],
];
