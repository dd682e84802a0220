/** Nearest-neighbor searches. The table is so small that a search through its index is exact. */
import type { Dice, Theme } from './theme.ts';
import { read, write } from './theme.ts';

const point = (d: Dice): string => `ARRAY[${d.int(0, 9)}, ${d.int(0, 3)}]::public.vector`;

function nearest(d: Dice): string {
  const distance = `v OPERATOR(public.<->) ${point(d)}`;
  const filter = d.pick('true', `kind = ${d.value(0, 1)}`, `${distance} < 2`);
  return `SELECT id FROM spot WHERE ${filter} ORDER BY ${distance}, id LIMIT ${d.int(1, 2)}`;
}

export const VECTORS: Theme = {
  name: 'vectors',
  // The oracle with PostgreSQL 15 lacks pgvector.
  needsPostgres18: true,
  create: `CREATE EXTENSION IF NOT EXISTS vector SCHEMA public;
    CREATE TABLE spot (id int PRIMARY KEY, kind int, v public.vector(2));
    CREATE INDEX ON spot USING ivfflat (v)`,
  reset: `DELETE FROM spot; INSERT INTO spot SELECT g, g % 2, ARRAY[g, g % 3] FROM generate_series(1, 8) g`,
  dump: ['SELECT * FROM spot'],
  splits: ['spot SPLIT AT VALUES (4)'],
  moves: {
    'find the nearest': (d) => read(nearest(d)),
    'add a spot': (d) =>
      write(`INSERT INTO spot VALUES ({${d.fresh()}}, ${d.value(0, 1)}, ${point(d)})`),
    'change a kind': (d) => write(`UPDATE spot SET kind = 1 - kind WHERE id = ${d.value(1, 8)}`),
    'move a spot': (d) => write(`UPDATE spot SET v = ${point(d)} WHERE id = ${d.value(1, 8)}`),
    'move the nearest': (d) => write(`UPDATE spot SET v = ${point(d)} WHERE id IN (${nearest(d)})`),
    'remove the nearest': (d) => write(`DELETE FROM spot WHERE id IN (${nearest(d)})`),
  },
  changingShare: 0.1,
  changes: { 'rebuild the index': () => 'REINDEX TABLE spot' },
};
