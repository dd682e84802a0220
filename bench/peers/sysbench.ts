/**
 * Runs sysbench's `oltp_read_write` on 4 tables of 50,000 rows, with its default prepared statements, 18-statement
 * transactions and key distribution. One process is started per node.
 *
 * After 40001, 40P01 or 23505, sysbench rolls back, counts the error, and continues with a new transaction instead of
 * retrying. Any other error ends the run.
 */
import { randomInt } from 'node:crypto';
import { QuorateError } from '../../base/errors.ts';
import type { Endpoint } from '../driver/target.ts';
import { libpqEnvironment } from './client-programs.ts';
import type { ToolOutcome } from './pgbench.ts';
import { onEachNode, sumOutcomes } from './pgbench.ts';
import { runProgram } from './programs.ts';

const SCRIPT = 'oltp_read_write';
const TABLES = 4;
const ROWS = 50_000;

export async function loadSysbench(address: Endpoint): Promise<void> {
  await sysbench(address, ['prepare']);
}

export async function runSysbench(
  nodes: readonly Endpoint[],
  { threads, seconds }: { readonly threads: number; readonly seconds: number },
): Promise<ToolOutcome> {
  const outputs = await onEachNode(nodes, threads, (node, count) => {
    // The default seed is the current second, so the processes would all run the same transactions and conflict.
    const seed = `--rand-seed=${randomInt(1, 2 ** 31)}`;
    return sysbench(node, [`--threads=${count}`, `--time=${seconds}`, seed, 'run']);
  });
  return sumOutcomes(outputs.map(parseSysbench));
}

export function parseSysbench(output: string): ToolOutcome {
  const rate = /transactions:\s+\d+\s+\(([\d.]+) per sec\.\)/.exec(output)?.[1];
  if (rate === undefined)
    throw new QuorateError('bench', `sysbench did not report a transaction rate:\n${output}`);
  const ignored = /ignored errors:\s+(\d+)/.exec(output)?.[1];
  return { throughput: Number(rate), failed: Number(ignored ?? 0) };
}

function sysbench(address: Endpoint, args: readonly string[]): Promise<string> {
  const { host, port, user, database } = address;
  const where = [`--pgsql-host=${host}`, `--pgsql-port=${port}`, `--pgsql-user=${user}`];
  const size = [`--tables=${TABLES}`, `--table-size=${ROWS}`, `--pgsql-db=${database}`];
  const env = libpqEnvironment(address);
  return runProgram('sysbench', [SCRIPT, '--db-driver=pgsql', ...where, ...size, ...args], { env });
}
