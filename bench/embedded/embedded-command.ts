/**
 * `quorate bench embedded` measures the start, fork and reset times that a test suite sees with `quorate/testing`, and
 * with PGlite if it is installed. Each repetition runs each side in a new process, alternately.
 */
import { createRequire } from 'node:module';
import path from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import { packageRoot } from '../../src/app/host/package.ts';
import { aligned } from '../targets/report.ts';
import { runProgram } from '../peers/programs.ts';
import { spreadOf } from '../statistics.ts';
import type { Task, Times } from './probe.ts';
import { STEPS } from './probe.ts';
import type { EmbeddedFlags } from '../../src/bin/cli/bench-commands.ts';

const PGLITE = '@electric-sql/pglite';

export async function runEmbeddedCommand({ repeat, tables, rows }: EmbeddedFlags): Promise<number> {
  const ourUrl = urlInDist('src/testing/entry.js');
  const theirUrl = findPGlite();
  if (theirUrl === undefined) {
    process.stderr.write(
      `PGlite is not installed; to compare with it, run npm install --no-save ${PGLITE}\n`,
    );
  }
  const ours: Times[] = [];
  const theirs: Times[] = [];
  const empty: number[] = [];
  for (let i = 0; i < repeat; i++) {
    empty.push(await emptyProcessMs());
    ours.push(await measure({ side: 'quorate', url: ourUrl, tables, rows }));
    if (theirUrl === undefined) continue;
    theirs.push(await measure({ side: 'pglite', url: theirUrl, tables, rows }));
  }
  process.stdout.write(
    `${tables} tables, ${rows} rows; milliseconds, median (min to max) of ${repeat} runs\n` +
      `${tableOf(ours, theirs)}Node.js ${process.version}; "node -e 0" takes ${cellOf(empty)}\n`,
  );
  return 0;
}

function urlInDist(file: string): string {
  return pathToFileURL(path.join(packageRoot(), 'dist', file)).href;
}

/**
 * Returns the URL of PGlite's ES module, searching from the working directory and from this package. The ES module is
 * next to the CommonJS file that `require` resolves.
 */
function findPGlite(): string | undefined {
  try {
    const paths = [process.cwd(), packageRoot()];
    const file = createRequire(import.meta.url).resolve(PGLITE, { paths });
    return pathToFileURL(file.replace(/\.cjs$/, '.js')).href;
  } catch {
    return undefined;
  }
}

async function emptyProcessMs(): Promise<number> {
  const began = performance.now();
  await runProgram(process.execPath, ['-e', '0']);
  return performance.now() - began;
}

async function measure(task: Task): Promise<Times> {
  const program = `
    const { probe } = await import(${JSON.stringify(urlInDist('bench/embedded/probe.js'))});
    console.log(JSON.stringify(await probe(${JSON.stringify(task)})));`;
  const said = await runProgram(process.execPath, ['--input-type=module', '--eval', program]);
  return JSON.parse(/^\{"import".*/m.exec(said)?.[0] ?? said) as Times;
}

function tableOf(ours: readonly Times[], theirs: readonly Times[]): string {
  const rows = STEPS.map((step) => {
    const [our = [], their = []] = [ours, theirs].map((side) => side.map((times) => times[step]));
    if (their.length === 0) return [step, cellOf(our), '-', '-'];
    const ratio = spreadOf(their).median / spreadOf(our).median;
    return [step, cellOf(our), cellOf(their), figureOf(ratio)];
  });
  return aligned([['', 'Quorate', 'PGlite', 'times as fast'], ...rows]);
}

function cellOf(samples: readonly number[]): string {
  const { median, min, max } = spreadOf(samples);
  return `${figureOf(median)} (${figureOf(min)} to ${figureOf(max)})`;
}

function figureOf(value: number): string {
  return value < 10 ? value.toPrecision(2) : value.toFixed(0);
}
