/**
 * Compares `quorate/testing` with PGlite, if that is installed. `npm run bench -- embedded` measures the steps of a
 * test suite, and `npm run bench -- inserts` the CPU time of single-row inserts. Each repetition runs each side in a
 * new process, alternately.
 */
import { must } from '../../base/assert.ts';
import { findPackage, whyNoPackage } from '../packages.ts';
import { type Cell, type Group } from '../targets/benchmark-target.ts';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { QuorateError } from '../../base/errors.ts';
import { packageRoot } from '../../src/app/host/package.ts';
import type { EmbeddedFlags, InsertsFlags } from '../flags/workload-flags.ts';
import { runProgram } from '../peers/programs.ts';
import { spreadOf } from '../statistics.ts';
import { aligned, print } from '../table.ts';
import { MIGRATIONS, type MigrationStyle } from './migrations.ts';
import type { InsertCase, Side, Suite, SuiteResult } from './probe.ts';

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

const PGLITE = '@electric-sql/pglite';
const RESULT_TABLES = 60;
/** The steps of a test suite that the published results have, by the names of their targets. */
const RESULT_STEPS = {
  start: 'import, start and first query',
  migration: `migration of ${RESULT_TABLES} tables`,
  fork: 'fork and one query',
  insert: 'one insert',
};

/** Compares one node with PGlite. One new process gives a repetition's samples of all steps. */
export function embeddedTargets(): Group {
  const suite: Suite = { migration: 'drizzle', tables: RESULT_TABLES, rows: 10_000 };
  const stepCell = (name: string, step: string, sides: () => Side[]): Cell => ({
    name: `${step}, ${name}`,
    measure: async (runner, { repetition }) => {
      const [[result] = []] = await runner.once(`suite ${repetition} of ${name}`, () =>
        alternate<SuiteResult>(sides(), 1, 'probeSuite', [suite]),
      );
      return { value: 1000 * must(result?.steps[step]).wallMs };
    },
  });
  return Object.entries(RESULT_STEPS).map(([name, step]) => ({
    name: `testing-${name}`,
    title: step,
    peer: 'PGlite',
    ours: stepCell('Quorate', step, () => [quorate('Quorate', 1)]),
    theirs: stepCell('PGlite', step, pglite),
    unit: 'microseconds',
    needs: [`npm:${PGLITE}`],
  }));
}

export async function runEmbeddedCommand(flags: EmbeddedFlags): Promise<number> {
  const { repeat, tables, rows } = flags;
  const suite: Suite = { migration: styleNamed(flags.migration), tables, rows };
  const sides = [quorate('Quorate, 1 node', 1), quorate('Quorate, 3 nodes', 3), ...pglite()];
  const results = await alternate<SuiteResult>(sides, repeat, 'probeSuite', [suite]);
  const header = ['', ...sides.map(({ name }) => name)];
  const steps = Object.keys(results[0]?.[0]?.steps ?? {});
  const rowsOf = (cell: (wallMs: number[], cpuMs: number[]) => string): string[][] =>
    steps.map((step) => [
      step,
      ...results.map((runs) => {
        const times = runs.flatMap((run) => run.steps[step] ?? []);
        return cell(
          times.map(({ wallMs }) => wallMs),
          times.map(({ cpuMs }) => cpuMs),
        );
      }),
    ]);
  const memory = results.map((runs) => `${medianOf(runs.map((run) => run.peakBytes / 1e6))} MB`);
  const medians = rowsOf((wallMs, cpuMs) => `${medianOf(wallMs)} (${medianOf(cpuMs)})`);
  print(`Migration "${suite.migration}", ${rows} rows, Node.js ${process.version}\n`);
  print(`Elapsed milliseconds (CPU milliseconds), medians of ${repeat} runs:\n`);
  print(aligned([header, ...medians, ['peak memory with one fork', ...memory]]));
  print('Elapsed milliseconds, lowest to highest:\n');
  print(aligned([header, ...rowsOf(rangeOf)]));
  return 0;
}

function styleNamed(name: string): MigrationStyle {
  if (Object.hasOwn(MIGRATIONS, name)) return name as MigrationStyle;
  const names = Object.keys(MIGRATIONS).join(', ');
  throw new QuorateError('bench', `unknown migration "${name}": use one of ${names}`);
}

export async function runInsertsCommand({ repeat, count }: InsertsFlags): Promise<number> {
  const [sides, driverUrl] = [[quorate('Quorate', 3), ...pglite()], findOptional('pg')];
  const rows = [['', 'Quorate', 'PGlite', 'times as fast']];
  for (const each of CASES.filter(({ usesDriver }) => !usesDriver || driverUrl !== undefined)) {
    const args = [each, count, driverUrl];
    const [ours = [], theirs] = await alternate<number>(sides, repeat, 'probeInserts', args);
    const ratio = theirs && figureOf(spreadOf(theirs).median / spreadOf(ours).median);
    rows.push([each.name, cellOf(ours), theirs ? cellOf(theirs) : '-', ratio ?? '-']);
  }
  print(`${count} inserts; milliseconds of CPU time, median (min to max) of ${repeat} runs`);
  print(`${aligned(rows)}Node.js ${process.version}`);
  return 0;
}

/** Calls a function of probe.ts in new processes. Returns the results of each side. */
async function alternate<Result>(
  sides: readonly Side[],
  repeat: number,
  probe: string,
  args: readonly unknown[],
): Promise<Result[][]> {
  const results = new Map(sides.map((side): [Side, Result[]] => [side, []]));
  for (const side of Array.from({ length: repeat }, () => sides).flat()) {
    const program = `
      const { ${probe} } = await import(${JSON.stringify(urlOf('bench/embedded/probe.ts'))});
      const result = await ${probe}(...${JSON.stringify([side, ...args])});
      process.stdout.write('result ' + JSON.stringify(result) + '\\n', () => process.exit(0));`;
    const output = await runProgram(process.execPath, ['--input-type=module', '--eval', program]);
    results.get(side)?.push(JSON.parse(/^result (.*)/m.exec(output)?.[1] ?? output) as Result);
  }
  return [...results.values()];
}

function quorate(name: string, nodes: number): Side {
  return { name, url: urlOf('dist/src/testing/entry.js'), nodes };
}

/** Returns no side if PGlite is not installed. */
function pglite(): Side[] {
  // PGlite's ES module is next to its CommonJS entry.
  const url = findOptional(PGLITE)?.replace(/\.cjs$/, '.js');
  return url === undefined ? [] : [{ name: 'PGlite', url, nodes: undefined }];
}

function urlOf(file: string): string {
  return pathToFileURL(path.join(packageRoot(), file)).href;
}

function findOptional(name: string): string | undefined {
  const missing = whyNoPackage(name);
  if (missing !== undefined) console.error(missing);
  return findPackage(name);
}

const figureOf = (value: number): string => (value < 10 ? value.toPrecision(2) : value.toFixed(0));

const medianOf = (samples: readonly number[]): string => figureOf(spreadOf(samples).median);

function rangeOf(samples: readonly number[]): string {
  const { min, max } = spreadOf(samples);
  return `${figureOf(min)} to ${figureOf(max)}`;
}

function cellOf(samples: readonly number[]): string {
  return `${medianOf(samples)} (${rangeOf(samples)})`;
}
