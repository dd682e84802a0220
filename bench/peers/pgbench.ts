/**
 * Runs PostgreSQL's pgbench. One process is started per node, and the clients are divided among them.
 * Failed transactions are counted and not retried.
 *
 * Caveats: the processes end a few milliseconds apart, and clients may not divide evenly (16 on three nodes is 6 + 5 +
 * 5).
 */
import fs from 'node:fs';
import path from 'node:path';
import { QuorateError } from '../../base/errors.ts';
import { endpointOf } from '../driver/queries.ts';
import type { Endpoint, Target } from '../driver/target.ts';
import { sumBy } from '../statistics.ts';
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
  readonly succeeded: number;
  readonly failed: number;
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
export async function runPgbench(nodes: readonly Endpoint[], run: PgbenchRun) {
  return sumOutcomes((await pgbenchOutputs(nodes, run)).map(parsePgbench));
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

/**
 * Runs a program for each node that gets any of the clients. The first nodes get the remainder. `first` is the number
 * of clients on the earlier nodes.
 */
export function onEachNode<Node, Output>(
  nodes: readonly Node[],
  clients: number,
  run: (node: Node, clients: number, first: number) => Promise<Output>,
): Promise<Output[]> {
  let given = 0;
  return Promise.all(
    nodes.slice(0, clients).map((node, i) => {
      const count = Math.ceil((clients - i) / nodes.length);
      given += count;
      return run(node, count, given - count);
    }),
  );
}

export function sumOutcomes(outcomes: readonly ToolOutcome[]): ToolOutcome {
  const sum = (field: keyof ToolOutcome): number => sumBy(outcomes, (outcome) => outcome[field]);
  return { throughput: sum('throughput'), succeeded: sum('succeeded'), failed: sum('failed') };
}

/** Returns the parser of a tool's summary. Each pattern captures one number. */
export function summaryParser(tool: string, rate: RegExp, succeeded: RegExp, failed: RegExp) {
  return (output: string): ToolOutcome => {
    if (!rate.test(output))
      throw new QuorateError('bench', `${tool} did not report a transaction rate:\n${output}`);
    const number = (pattern: RegExp): number => Number(pattern.exec(output)?.[1] ?? 0);
    return { throughput: number(rate), succeeded: number(succeeded), failed: number(failed) };
  };
}

export const parsePgbench = summaryParser(
  'pgbench',
  /^tps = ([\d.]+)/m,
  /^number of transactions actually processed: (\d+)/m,
  /^number of failed transactions: (\d+)/m,
);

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
