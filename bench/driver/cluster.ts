/**
 * Quorate as the system under test. The cluster can be a new local one of real processes (`quorate demo`), a running
 * one that is found through its `cluster.json`, or a list of node addresses. Clients are spread over the nodes.
 */
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { QuorateError } from '../../base/errors.ts';
import { NO_LATENCY, delayArguments } from '../../src/app/flags/delay-flags.ts';
import { programPath } from '../../src/app/host/package.ts';
import { runProgram } from '../peers/programs.ts';
import { stopOnSignal } from './interruption.ts';
import type { Latency } from './latency.ts';
import { observeNode } from './observe.ts';
import { targetAt } from './queries.ts';
import type { Endpoint, Target } from './target.ts';
import { signalChild } from '../../base/env/node/child-signals.ts';
import { platform } from '../../base/env/node/platform.ts';

export interface ClusterNode {
  readonly name: string;
  readonly host: string;
  readonly sqlPort: number;
  /** Without an HTTP port, the node's counters are not collected. */
  readonly httpPort?: number | undefined;
  /** Process ID of a local node. Without it, CPU time and memory are not collected. */
  readonly pid?: number | undefined;
  /** How to log in. The default is the user and the database `quorate`, without TLS or a password. */
  readonly login?: Endpoint;
}

export const PORT_FLAGS = ['sql-port', 'http-port', 'peer-port'] as const;
/** The ports of the first node. */
export type Ports = Readonly<Record<(typeof PORT_FLAGS)[number], number>>;

export interface ClusterOptions {
  readonly nodes: number;
  /** If false, the cluster is started with `quorate start --nodes-per-host` instead of `quorate demo`. */
  readonly isDemo?: boolean;
  /** Additional flags that are passed unchanged to the cluster's command, such as `['--raft-batch', 'off']`. */
  readonly flags?: readonly string[] | undefined;
  /** The delays that the nodes add to their messages and syncs. */
  readonly latency?: Latency | undefined;
  /** The built `quorate` program. The default is this package's. */
  readonly program?: string;
}

/** Finds a running cluster by `--data` or `--url`. The command line supplies it, with its rules for logging in. */
export type ClusterFinder = (
  flags: Readonly<Partial<Record<'data' | 'url' | 'http', string | undefined>>>,
) => Promise<QuorateTarget>;

export const DEFAULT_NODE_COUNT = 3;

export interface QuorateTarget extends Target {
  readonly nodes: readonly ClusterNode[];
}

export function quorateTarget(nodes: readonly ClusterNode[]): QuorateTarget {
  const usual = { user: 'quorate', database: 'quorate' };
  const endpoints = nodes.map(
    ({ host, sqlPort: port, login }) => login ?? { ...usual, host, port },
  );
  const observe = ({ name, host, httpPort, pid }: ClusterNode) =>
    observeNode(name, httpPort === undefined ? undefined : `http://${host}:${httpPort}`, pid);
  return {
    ...targetAt('quorate', endpoints),
    nodes,
    observe: () => Promise.all(nodes.map(observe)),
  };
}

/** Returns the running cluster that `quorate demo` started in this directory. */
function clusterIn(dir: string): QuorateTarget {
  const text = fs.readFileSync(path.join(dir, 'cluster.json'), 'utf8');
  const { nodes } = JSON.parse(text) as {
    nodes: { id: number; pid: number; host: string; sqlPort: number; httpPort: number }[];
  };
  return quorateTarget(nodes.map(({ id, ...node }) => ({ name: `node ${id}`, ...node })));
}

export interface LocalCluster {
  /** The nodes, with their current process ids. Node `n` is at index `n - 1`. */
  readonly target: QuorateTarget;
  readonly dir: string;
  /** Replaces the processes with new ones on the same ports. With `'empty'`, they form a new cluster. */
  restart(data?: 'empty'): Promise<void>;
  addNode(): Promise<unknown>;
  /** Shuts the processes down cleanly and removes their data. */
  stop(): Promise<void>;
}

/** Starts a cluster in a new temporary directory. If it fails to start, rejects with the cluster's output. */
export async function startCluster(ports: Ports, options: ClusterOptions): Promise<LocalCluster> {
  const { program = programPath() } = options;
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-bench-'));
  const args = [
    ...(options.isDemo === false ? ['start', '--nodes-per-host'] : ['demo', '--nodes']),
    String(options.nodes),
    `--data=${dir}`,
    '--restart-after=0',
    ...PORT_FLAGS.map((flag) => `--${flag}=${ports[flag]}`),
    ...delayArguments(options.latency ?? NO_LATENCY),
    ...(options.flags ?? []),
  ];
  let child: ChildProcess;
  const stop = async (): Promise<void> => {
    await stopSupervisor(child);
    fs.rmSync(dir, { recursive: true, force: true });
  };
  const start = async (): Promise<void> => {
    child = spawnSupervisor([program, ...args]);
    child.once('exit', stopOnSignal(stop));
    await untilServes(child).catch(async (error: unknown) => {
      await stop();
      throw error;
    });
  };
  await start();
  return {
    get target() {
      return clusterIn(dir);
    },
    dir,
    restart: (data) => (data === 'empty' ? stop() : stopSupervisor(child)).then(start),
    addNode: () => runProgram(process.execPath, [program, 'node', 'add', '--data', dir]),
    stop,
  };
}

/** The supervisor is asked to stop when this process exits. It must outlive this process to stop its nodes. */
function spawnSupervisor(args: readonly string[]): ChildProcess {
  const detached = platform().killsChildrenAtExit;
  const child = spawn(process.execPath, args, {
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    detached,
  });
  const onExit = (): void => signalChild(child, 'SIGTERM');
  process.prependOnceListener('exit', onExit);
  return child.once('exit', () => process.off('exit', onExit));
}

async function stopSupervisor(child: ChildProcess): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  signalChild(child, 'SIGTERM');
  await once(child, 'exit');
}

/**
 * Resolves once the cluster serves requests. After that, the report of any node that exits is copied to standard error.
 */
function untilServes(child: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    let output = '';
    const hear = (chunk: Buffer): void => {
      const text = chunk.toString();
      output += output.length < 10_000 ? text : '';
      if (text.includes('ended:')) process.stderr.write(text);
      if (output.includes('the cluster serves')) resolve();
    };
    child.stdout?.on('data', hear);
    child.stderr?.on('data', hear);
    child.once('error', reject);
    child.once('exit', () => {
      reject(new QuorateError('bench', `the cluster did not start:\n${output.trim()}`));
    });
  });
}
