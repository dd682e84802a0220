/**
 * Runs sysbench's scripts on Quorate and on PostgreSQL with two standbys at READ COMMITTED. They have their default
 * prepared statements, transactions and key distribution. One process is started per node.
 *
 * After 40001, 40P01 or 23505, sysbench rolls back, counts the error, and continues with a new transaction instead of
 * retrying. Any other error ends the run.
 */
import { randomInt } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { endpointOf } from '../driver/queries.ts';
import type { Endpoint } from '../driver/target.ts';
import { libpqEnvironment } from '../peers/client-programs.ts';
import { onEachNode, sumOutcomes, summaryParser } from '../peers/pgbench.ts';
import { runProgram } from '../peers/programs.ts';
import type { Data, Runner } from '../runner.ts';
import type { BenchmarkTarget, Group, Limits } from './benchmark-target.ts';
import { toolSample } from './benchmark-target.ts';
import { againstPostgres, serverOf } from './postgres-comparison.ts';

const READ_WRITE = 'oltp_read_write';
const SIZE = ['--tables=4', '--table-size=50000'];

/**
 * Writes a script for a process whose threads begin at `first` of `threads` in total, and returns its path. The random
 * reads give each thread a segment of the keys, and the segments match very different numbers of rows. So the segments
 * must not depend on the number of processes.
 */
function scriptOfProcess(runner: Runner, script: string, first: number, threads: number): string {
  if (!script.startsWith('select_random_')) return script;
  const file = path.join(runner.directory(), 'threads.lua');
  fs.writeFileSync(
    file,
    `require("${script}")
     local init = thread_init
     function thread_init()
       init()
       rlen = sysbench.opt.table_size / ${threads}
       thread_id = ${first} + sysbench.tid
     end`,
  );
  return file;
}

async function runSysbench(
  runner: Runner,
  script: string,
  nodes: readonly Endpoint[],
  threads: number,
  seconds: number,
  options: readonly string[],
) {
  const outputs = await onEachNode(nodes, threads, (node, count, first) => {
    // The default seed is the current second, so the processes would all run the same transactions and conflict.
    const seed = `--rand-seed=${randomInt(1, 2 ** 31)}`;
    const args = [`--threads=${count}`, `--time=${seconds}`, seed, ...options, 'run'];
    return sysbench(scriptOfProcess(runner, script, first, threads), node, args);
  });
  return sumOutcomes(outputs.map(parseSysbench));
}

export const parseSysbench = summaryParser(
  'sysbench',
  /transactions:\s+\d+\s+\(([\d.]+) per sec\.\)/,
  /transactions:\s+(\d+)/,
  /ignored errors:\s+(\d+)/,
);

function sysbench(script: string, address: Endpoint, args: readonly string[]): Promise<string> {
  const { host, port, user, database } = address;
  const where = [`--pgsql-host=${host}`, `--pgsql-port=${port}`, `--pgsql-user=${user}`];
  const target = ['--db-driver=pgsql', ...where, `--pgsql-db=${database}`];
  const env = libpqEnvironment(address);
  return runProgram('sysbench', [script, ...target, ...SIZE, ...args], { env });
}

const TABLES: Data = {
  name: 'sysbench',
  load: (_, on) => sysbench(READ_WRITE, endpointOf(on), ['prepare']),
};

function targetOf(
  name: string,
  script: string,
  threads: number,
  limits: Limits,
  ...options: string[]
): BenchmarkTarget {
  const title = `sysbench ${[script, ...options].join(' ')}, ${threads} threads`;
  return againstPostgres(
    { name, title, limits, unit: 'per second', needs: ['sysbench'] },
    async (runner, system, run) => {
      const { endpoints } = await runner.load(await serverOf(runner, system), TABLES);
      return toolSample(run, (seconds) =>
        runSysbench(runner, script, endpoints, threads, seconds, options),
      );
    },
  );
}

/**
 * With the default keys, most of these transactions read rows that concurrent ones change. READ COMMITTED ignores that,
 * while in Quorate they wait for each other or fail. So the limits ask for about the rate of one client, at any number
 * of threads.
 */
export const SYSBENCH_GROUP: Group = [
  targetOf('sysbench-uniform', READ_WRITE, 16, { bar: 0.6 }, '--rand-type=uniform'),
  targetOf('sysbench-16', READ_WRITE, 16, { bar: 0.2, aim: 0.5 }),
  targetOf('sysbench-64', READ_WRITE, 64, { bar: 0.2, aim: 0.5 }),
];

/** The random reads use a secondary index of the first table. They get fresh tables, because writes move its keys. */
export const SYSBENCH_READS_GROUP: Group = [
  targetOf('sysbench-read-only', 'oltp_read_only', 16, { bar: 0.4, aim: 0.7 }),
  targetOf('sysbench-points', 'select_random_points', 16, { bar: 0.4 }),
  targetOf('sysbench-ranges', 'select_random_ranges', 16, { bar: 0.4 }),
];
