/**
 * `quorate bench embedded` measures the start, fork and reset times that a test suite sees with `quorate/testing`, and
 * with PGlite if it is installed. Each repetition runs each side in a new process, alternately.
 */
import process from 'node:process';
import { timeMs } from '../driver/wait.ts';
import type { EmbeddedFlags } from '../flags/workload-flags.ts';
import { runProgram } from '../peers/programs.ts';
import { spreadOf } from '../statistics.ts';
import { aligned } from '../table.ts';
import type { Task, Times } from './probe.ts';
import { STEPS } from './probe.ts';
import { callInNewProcess, cellOf, figureOf, findPGlite, urlInDist } from './sides.ts';

export async function runEmbeddedCommand({ repeat, tables, rows }: EmbeddedFlags): Promise<number> {
  const ourUrl = urlInDist('src/testing/entry.js');
  const theirUrl = findPGlite();
  const ours: Times[] = [];
  const theirs: Times[] = [];
  const empty: number[] = [];
  for (let i = 0; i < repeat; i++) {
    empty.push(await timeMs(() => runProgram(process.execPath, ['-e', '0'])));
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

function measure(task: Task): Promise<Times> {
  return callInNewProcess('bench/embedded/probe.js', 'probe', task);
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
