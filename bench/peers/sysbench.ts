/**
 * Runs sysbench's `oltp_read_write` on 4 tables of 50,000 rows, with its default prepared statements, 18-statement
 * transactions and key distribution. One process is started per node.
 *
 * After 40001, 40P01 or 23505, sysbench rolls back, counts the error, and continues with a new transaction instead of
 * retrying. Any other error ends the run.
 */
import { randomInt } from 'node:crypto';
import type { Endpoint } from '../driver/target.ts';
import { libpqEnvironment } from './client-programs.ts';
import { onEachNode, sumOutcomes, summaryParser } from './pgbench.ts';
import { runProgram } from './programs.ts';

const SCRIPT = 'oltp_read_write';
const TABLES = 4;
const ROWS = 50_000;

export async function runSysbench(nodes: readonly Endpoint[], threads: number, seconds: number) {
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

export function sysbench(address: Endpoint, args: readonly string[]): Promise<string> {
  const { host, port, user, database } = address;
  const where = [`--pgsql-host=${host}`, `--pgsql-port=${port}`, `--pgsql-user=${user}`];
  const size = [`--tables=${TABLES}`, `--table-size=${ROWS}`, `--pgsql-db=${database}`];
  const env = libpqEnvironment(address);
  return runProgram('sysbench', [SCRIPT, '--db-driver=pgsql', ...where, ...size, ...args], { env });
}
