/**
 * Runs PostgreSQL's pgbench. One process is started per node, and the clients are divided among them.
 * Failed transactions are counted and not retried.
 *
 * Caveats: the processes end a few milliseconds apart, and clients may not divide evenly (16 on three nodes is 6 + 5 +
 * 5).
 */
import process from 'node:process';
import { QuorateError } from '../../base/errors.ts';
import type { Endpoint } from '../driver/target.ts';
import { findProgram, runProgram } from './programs.ts';

export interface PgbenchRun {
  /** The pgbench flags that select the script and protocol, such as `['-N', '-M', 'prepared']`. */
  readonly script: readonly string[];
  /** The scale of the built-in scripts. */
  readonly scale?: number;
  readonly clients: number;
  readonly seconds: number;
}

export interface ToolOutcome {
  /** Transactions per second, summed over all processes. */
  readonly throughput: number;
  readonly failed: number;
}

export interface PgbenchOutcome extends ToolOutcome {
  readonly succeeded: number;
}

export function whyNoPgbench(): string | undefined {
  return findProgram('pgbench') === undefined ? 'pgbench is not installed' : undefined;
}

export async function loadPgbench(address: Endpoint, scale: number): Promise<void> {
  await pgbench(address, ['-i', '-q', '-s', String(scale)]);
}

export async function runPgbench(
  nodes: readonly Endpoint[],
  { script, scale = 1, clients, seconds }: PgbenchRun,
): Promise<PgbenchOutcome> {
  const outputs = await Promise.all(
    shares(clients, nodes.length).map(async (count, i) => {
      const node = nodes[i];
      if (count === 0 || node === undefined) return '';
      const load = ['-c', String(count), '-j', '1', '-T', String(seconds)];
      return pgbench(node, ['-n', '-s', String(scale), ...load, ...script]);
    }),
  );
  return sumPgbenchOutcomes(outputs.filter((output) => output !== '').map(parsePgbench));
}

/** Divides clients among nodes as evenly as possible. The first nodes get the remainder. */
export function shares(clients: number, nodes: number): number[] {
  return Array.from(
    { length: nodes },
    (_, i) => Math.floor(clients / nodes) + (i < clients % nodes ? 1 : 0),
  );
}

export function sumOutcomes(outcomes: readonly ToolOutcome[]): ToolOutcome {
  return {
    throughput: outcomes.reduce((sum, { throughput }) => sum + throughput, 0),
    failed: outcomes.reduce((sum, { failed }) => sum + failed, 0),
  };
}

export function sumPgbenchOutcomes(outcomes: readonly PgbenchOutcome[]): PgbenchOutcome {
  const succeeded = outcomes.reduce((sum, outcome) => sum + outcome.succeeded, 0);
  return { ...sumOutcomes(outcomes), succeeded };
}

export function parsePgbench(output: string): PgbenchOutcome {
  const tps = /^tps = ([\d.]+)/m.exec(output)?.[1];
  if (tps === undefined)
    throw new QuorateError('bench', `pgbench did not report a transaction rate:\n${output}`);
  const failed = /^number of failed transactions: (\d+)/m.exec(output)?.[1];
  const succeeded = /^number of transactions actually processed: (\d+)/m.exec(output)?.[1];
  return { throughput: Number(tps), failed: Number(failed ?? 0), succeeded: Number(succeeded) };
}

/**
 * Runs pgbench and returns its output. Rejects on any non-zero exit code, including 2, which means that some clients
 * were aborted.
 */
function pgbench(address: Endpoint, args: readonly string[]): Promise<string> {
  const { host, port, user, database, options } = address;
  const where = ['-h', host, '-p', String(port), '-U', user];
  return runProgram(findProgram('pgbench') ?? 'pgbench', [...where, ...args, database], {
    env: { ...process.env, PGOPTIONS: options ?? '', PGSSLMODE: 'disable' },
  });
}

/**
 * TPC-B's invariants, as queries that return true. They must hold even if transactions failed. The `-N` script
 * exercises only the second one.
 */
export const PGBENCH_INVARIANTS: readonly (readonly [description: string, sql: string])[] = [
  [
    'branches and tellers agree',
    `select (select sum(bbalance) from pgbench_branches) =
       (select sum(tbalance) from pgbench_tellers)`,
  ],
  [
    'accounts and history agree',
    `select (select sum(abalance) from pgbench_accounts) =
       (select coalesce(sum(delta), 0) from pgbench_history)`,
  ],
];
