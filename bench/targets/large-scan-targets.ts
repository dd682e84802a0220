/**
 * Compares Quorate with itself: a scan of ten million rows, which do not fit in the page cache, against the same scan of
 * one million rows. A ratio of 10 means that the time per row is the same.
 *
 * Caveat: the scans are repeated, and the columns that they read fit in the cache. A first scan reads LevelDB.
 */
import type { BenchmarkTarget, Cell, Group } from './benchmark-target.ts';
import { copyFacts, createFacts } from './facts.ts';
import type { Data } from './timed-queries.ts';
import { cellOf } from './timed-queries.ts';

const SCANS: Readonly<Record<string, readonly [title: string, sql: (table: string) => string]>> = {
  sum: ['sum', (table) => `select sum(amount) from ${table} where category < 500`],
  like: ['LIKE search', (table) => `select count(*) from ${table} where note like '%777%'`],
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
  return cellOf({ name: `${name} over ${millions} M rows`, sql: sqlOf(table), data }, 'quorate');
}

/** Each scan gets its own servers, because the columns of both together do not fit in the cache. */
export const LARGE_SCAN_GROUPS: readonly Group[] = Object.entries(SCANS).map(
  ([name, [title, sqlOf]]) => {
    const [large, small] = [cellOver(10, name, sqlOf), cellOver(1, name, sqlOf)];
    const target: BenchmarkTarget = {
      name: `large-scan-${name}`,
      title: `${title} over 10 M rows`,
      peer: 'the same scan of 1 M rows',
      ours: large.name,
      theirs: small.name,
      limits: { bar: 12, aim: 10 },
      unit: 'microseconds',
      missing: () => undefined,
    };
    return { cells: [small, large], targets: [target], check: () => Promise.resolve([]) };
  },
);
