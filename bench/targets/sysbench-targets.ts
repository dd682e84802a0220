/**
 * Runs sysbench's `oltp_read_write` on Quorate and on PostgreSQL with two standbys at READ COMMITTED. It has its
 * default prepared statements, 18-statement transactions and key distribution. One process is started per node.
 *
 * After 40001, 40P01 or 23505, sysbench rolls back, counts the error, and continues with a new transaction instead of
 * retrying. Any other error ends the run.
 */
import { randomInt } from 'node:crypto';
import { endpointOf } from '../driver/queries.ts';
import type { Endpoint } from '../driver/target.ts';
import { libpqEnvironment } from '../peers/client-programs.ts';
import { onEachNode, sumOutcomes, summaryParser } from '../peers/pgbench.ts';
import { runProgram } from '../peers/programs.ts';
import type { Data } from '../runner.ts';
import type { BenchmarkTarget, Group, Limits } from './benchmark-target.ts';
import { toolSample } from './benchmark-target.ts';
import { againstPostgres, serverOf } from './postgres-comparison.ts';

const SCRIPT = 'oltp_read_write';
const SIZE = ['--tables=4', '--table-size=50000'];

async function runSysbench(nodes: readonly Endpoint[], threads: number, seconds: number) {
  const outputs = await onEachNode(nodes, threads, (node, count) => {
    // The default seed is the current second, so the processes would all run the same transactions and conflict.
    const seed = `--rand-seed=${randomInt(1, 2 ** 31)}`;
    return sysbench(node, [`--threads=${count}`, `--time=${seconds}`, seed, 'run']);
  });
  return sumOutcomes(outputs.map(parseSysbench));
}

export const parseSysbench = summaryParser(
  'sysbench',
  /transactions:\s+\d+\s+\(([\d.]+) per sec\.\)/,
  /transactions:\s+(\d+)/,
  /ignored errors:\s+(\d+)/,
);

function sysbench(address: Endpoint, args: readonly string[]): Promise<string> {
  const { host, port, user, database } = address;
  const where = [`--pgsql-host=${host}`, `--pgsql-port=${port}`, `--pgsql-user=${user}`];
  const target = ['--db-driver=pgsql', ...where, `--pgsql-db=${database}`];
  const env = libpqEnvironment(address);
  return runProgram('sysbench', [SCRIPT, ...target, ...SIZE, ...args], { env });
}

const TABLES: Data = { name: 'sysbench', load: (_, on) => sysbench(endpointOf(on), ['prepare']) };

function withThreads(threads: number, limits: Limits): BenchmarkTarget {
  const name = `sysbench-${threads}`;
  const title = `sysbench oltp_read_write, ${threads} threads`;
  return againstPostgres(
    { name, title, limits, unit: 'per second', needs: ['sysbench'] },
    async (runner, system, run) => {
      const { endpoints } = await runner.load(await serverOf(runner, system), TABLES);
      return toolSample(run, (seconds) => runSysbench(endpoints, threads, seconds));
    },
  );
}

/**
 * Most of these transactions read rows that concurrent ones change. READ COMMITTED ignores that, while Quorate runs them
 * one at a time. So the limits ask for about the rate of one client, at any number of threads.
 */
export const SYSBENCH_GROUP: Group = [
  withThreads(16, { bar: 0.2, aim: 0.5 }),
  withThreads(64, { bar: 0.2, aim: 0.5 }),
];
