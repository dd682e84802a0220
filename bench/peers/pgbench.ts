/**
 * Runs PostgreSQL's pgbench. One process is started per node, and the clients are divided among them.
 * Failed transactions are counted and not retried.
 *
 * Caveats: the processes end a few milliseconds apart, and clients may not divide evenly (16 on three nodes is 6 + 5 +
 * 5).
 */
import fs from 'node:fs';
import path from 'node:path';
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import { endpointOf } from '../driver/queries.ts';
import type { Endpoint, Target } from '../driver/target.ts';
import { runClient } from './client-programs.ts';

export interface PgbenchRun {
  /** The pgbench flags that select the script and protocol, such as `['-N', '-M', 'prepared']`. */
  readonly script: readonly string[];
  /** The scale of the built-in scripts. */
  readonly scale?: number;
  readonly clients: number;
  readonly seconds: number;
  /** Transactions per second of all clients, for an open loop. */
  readonly rate?: number | undefined;
}

export interface ToolOutcome {
  /** Transactions per second, summed over all processes. */
  readonly throughput: number;
  readonly failed: number;
}

export interface PgbenchOutcome extends ToolOutcome {
  readonly succeeded: number;
}

export function loadPgbench(target: Target, scale: number): Promise<unknown> {
  return runClient('pgbench', endpointOf(target), ['-i', '-q', '-s', String(scale)]);
}

/** Returns the arguments that make pgbench run the scripts, which it writes into `dir`. */
export function scriptFiles(dir: string, texts: readonly string[]): string[] {
  return texts.flatMap((text, i) => {
    const file = path.join(dir, `${i}.sql`);
    fs.writeFileSync(file, `${text}\n`);
    return ['-f', file];
  });
}

/** Rejects on any non-zero exit code, including 2, which means that some clients were aborted. */
export async function runPgbench(
  nodes: readonly Endpoint[],
  run: PgbenchRun,
): Promise<PgbenchOutcome> {
  return sumPgbenchOutcomes((await pgbenchOutputs(nodes, run)).map(parsePgbench));
}

export function pgbenchOutputs(
  nodes: readonly Endpoint[],
  { script, scale = 1, clients, seconds, rate }: PgbenchRun,
  exitCodes?: readonly number[],
): Promise<string[]> {
  return onEachNode(nodes, clients, (node, count) => {
    const load = ['-n', '-s', String(scale), '-c', String(count), '-j', '1', '-T', String(seconds)];
    if (rate !== undefined) load.push('-R', String((rate * count) / clients));
    return runClient('pgbench', node, [...load, ...script], exitCodes);
  });
}

/** Runs a program for each node that gets some of the clients, and returns the outputs. */
export function onEachNode(
  nodes: readonly Endpoint[],
  clients: number,
  run: (node: Endpoint, clients: number) => Promise<string>,
): Promise<string[]> {
  const counts = shares(clients, nodes.length).filter((count) => count > 0);
  return Promise.all(counts.map((count, i) => run(must(nodes[i]), count)));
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
 * TPC-B's invariants, as queries that return true. They must hold even if transactions failed. The `-N` script
 * exercises only the second one.
 */
export const PGBENCH_INVARIANTS = {
  'branches and tellers agree': `select (select sum(bbalance) from pgbench_branches) =
    (select sum(tbalance) from pgbench_tellers)`,
  'accounts and history agree': `select (select sum(abalance) from pgbench_accounts) =
    (select coalesce(sum(delta), 0) from pgbench_history)`,
};

export const PREPARED = ['-M', 'prepared'];
