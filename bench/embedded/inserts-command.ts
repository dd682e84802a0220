/**
 * `quorate bench inserts` compares the CPU time of single-row inserts in `quorate/testing` and in PGlite, if that is
 * installed. Each repetition runs each case and side in a new process, alternately.
 */
import process from 'node:process';
import type { InsertsFlags } from '../flags/workload-flags.ts';
import { spreadOf } from '../statistics.ts';
import { aligned } from '../table.ts';
import type { InsertCase, InsertTask } from './insert-probe.ts';
import { callInNewProcess, cellOf, findPGlite, findPackage, urlInDist } from './sides.ts';

const SERIAL = {
  schema: ['CREATE TABLE t (id serial PRIMARY KEY, name text, parent int)'],
  insert: 'INSERT INTO t (name, parent) VALUES ($1, $2)',
};

const INDEXED = {
  schema: [
    `CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, name text NOT NULL UNIQUE,
      parent int REFERENCES parent, created timestamptz DEFAULT now())`,
    'CREATE INDEX ON t (parent)',
  ],
  insert: `${SERIAL.insert} RETURNING *`,
};

const CASES: readonly InsertCase[] = [
  { name: 'serial key', ...SERIAL },
  { name: 'serial key, one node', ...SERIAL, nodes: 1 },
  { name: 'serial key, literals', ...SERIAL, hasLiterals: true },
  { name: 'serial key, on a fork', ...SERIAL, isOnFork: true },
  { name: 'serial key, through pg', ...SERIAL, usesDriver: true },
  {
    name: 'uuid key, RETURNING',
    schema: [
      'CREATE TABLE t (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), name text, parent int)',
    ],
    insert: `${SERIAL.insert} RETURNING id`,
  },
  { name: 'identity, two indexes, foreign key', ...INDEXED },
];

export async function runInsertsCommand({ repeat, count }: InsertsFlags): Promise<number> {
  const ourUrl = urlInDist('src/testing/entry.js');
  const theirUrl = findPGlite();
  const driverUrl = findPackage('pg');
  const rows = [['', 'Quorate', 'PGlite', 'Quorate / PGlite']];
  for (const insertCase of CASES) {
    if (insertCase.usesDriver === true && driverUrl === undefined) continue;
    const ours: number[] = [];
    const theirs: number[] = [];
    for (let i = 0; i < repeat; i++) {
      const task = { driverUrl, insertCase, count };
      ours.push(await measure({ ...task, side: 'quorate', url: ourUrl }));
      if (theirUrl === undefined) continue;
      theirs.push(await measure({ ...task, side: 'pglite', url: theirUrl }));
    }
    rows.push([insertCase.name, cellOf(ours), ...comparisonOf(ours, theirs)]);
  }
  process.stdout.write(
    `${count} inserts; milliseconds of CPU time, median (min to max) of ${repeat} runs\n` +
      `${aligned(rows)}Node.js ${process.version}\n`,
  );
  return 0;
}

function measure(task: InsertTask): Promise<number> {
  return callInNewProcess('bench/embedded/insert-probe.js', 'probeInserts', task);
}

function comparisonOf(ours: readonly number[], theirs: readonly number[]): string[] {
  if (theirs.length === 0) return ['-', '-'];
  return [cellOf(theirs), (spreadOf(ours).median / spreadOf(theirs).median).toFixed(2)];
}
