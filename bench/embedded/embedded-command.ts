/**
 * Compares `quorate/testing` with PGlite, if that is installed. `quorate bench embedded` measures the start, fork and
 * reset times that a test suite sees, and `quorate bench inserts` the CPU time of single-row inserts. Each repetition
 * runs each side in a new process, alternately.
 */
import { createRequire } from 'node:module';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { packageRoot } from '../../src/app/host/package.ts';
import { timeMs } from '../driver/wait.ts';
import type { EmbeddedFlags, InsertsFlags } from '../flags/workload-flags.ts';
import { runProgram } from '../peers/programs.ts';
import { spreadOf } from '../statistics.ts';
import { aligned, print } from '../table.ts';
import type { InsertCase, Side } from './probe.ts';

const HEADER = ['', 'Quorate', 'PGlite', 'times as fast'];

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

export async function runEmbeddedCommand({ repeat, tables, rows }: EmbeddedFlags): Promise<number> {
  const steps = await compare(findSides(), repeat, 'probeStart', [tables, rows]);
  const empty: number[] = [];
  while (empty.length < repeat)
    empty.push(await timeMs(() => runProgram(process.execPath, ['-e', '0'])));
  print(`${tables} tables, ${rows} rows; milliseconds, median (min to max) of ${repeat} runs`);
  print(
    `${aligned([HEADER, ...steps])}Node.js ${process.version}; "node -e 0" takes ${cellOf(empty)}`,
  );
  return 0;
}

export async function runInsertsCommand({ repeat, count }: InsertsFlags): Promise<number> {
  const [sides, driverUrl] = [findSides(), findPackage('pg')];
  const rows = [HEADER];
  for (const each of CASES.filter(({ usesDriver }) => !usesDriver || driverUrl !== undefined))
    rows.push(...(await compare(sides, repeat, 'probeInserts', [each, count, driverUrl])));
  print(`${count} inserts; milliseconds of CPU time, median (min to max) of ${repeat} runs`);
  print(`${aligned(rows)}Node.js ${process.version}`);
  return 0;
}

/** Calls a function of probe.ts in new processes. Returns a table row for each figure in its result. */
async function compare(
  sides: readonly Side[],
  repeat: number,
  probe: string,
  args: readonly unknown[],
): Promise<string[][]> {
  const figures: Record<string, Record<Side['name'], number[]>> = {};
  for (const side of Array.from({ length: repeat }, () => sides).flat()) {
    const program = `
      const { ${probe} } = await import(${JSON.stringify(urlInDist('bench/embedded/probe.js'))});
      const result = await ${probe}(...${JSON.stringify([side, ...args])});
      process.stdout.write('result ' + JSON.stringify(result) + '\\n', () => process.exit(0));`;
    const output = await runProgram(process.execPath, ['--input-type=module', '--eval', program]);
    const json = /^result (.*)/m.exec(output)?.[1] ?? output;
    for (const [name, value] of Object.entries(JSON.parse(json) as Record<string, number>))
      (figures[name] ??= { Quorate: [], PGlite: [] })[side.name].push(value);
  }
  return Object.entries(figures).map(([name, { Quorate: ours, PGlite: theirs }]) => {
    const ratio = figureOf(spreadOf(theirs).median / spreadOf(ours).median);
    return [name, cellOf(ours), ...(theirs.length === 0 ? ['-', '-'] : [cellOf(theirs), ratio])];
  });
}

function findSides(): Side[] {
  const ours: Side = { name: 'Quorate', url: urlInDist('src/testing/entry.js') };
  // PGlite's ES module is next to its CommonJS entry.
  const url = findPackage('@electric-sql/pglite')?.replace(/\.cjs$/, '.js');
  return url === undefined ? [ours] : [ours, { name: 'PGlite', url }];
}

function urlInDist(file: string): string {
  return pathToFileURL(path.join(packageRoot(), 'dist', file)).href;
}

/**
 * Returns the URL of a package's CommonJS entry, searching from the working directory and from this package. Prints a
 * notice if it is not installed.
 */
function findPackage(name: string): string | undefined {
  try {
    const paths = [process.cwd(), packageRoot()];
    return pathToFileURL(createRequire(import.meta.url).resolve(name, { paths })).href;
  } catch {
    console.error(`${name} is not installed; to measure it too, run npm install --no-save ${name}`);
    return undefined;
  }
}

const figureOf = (value: number): string => (value < 10 ? value.toPrecision(2) : value.toFixed(0));

function cellOf(samples: readonly number[]): string {
  const { median, min, max } = spreadOf(samples);
  return `${figureOf(median)} (${figureOf(min)} to ${figureOf(max)})`;
}
