/**
 * Runs the `quorate` program as a user would, and captures its output and exit code. The process does not outlive the
 * test.
 */
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import type { NodeStatus } from '../../src/app/admin/status.ts';
import { ProcessGuard } from './process-cluster-guard.ts';
import { MAIN } from './process-cluster.ts';

const guard = new ProcessGuard();

export class Command {
  output = '';
  readonly child: ChildProcess;
  readonly exit: Promise<number | null>;

  /** `prefix` is a wrapper program with its arguments, which is placed before the command line. */
  constructor(args: readonly string[], prefix: readonly string[] = []) {
    const [program = '', ...rest] = [...prefix, process.execPath, MAIN, ...args];
    this.child = spawn(program, rest);
    if (this.child.pid !== undefined) guard.watchSupervisor(this.child.pid);
    for (const stream of [this.child.stdout, this.child.stderr]) {
      stream?.on('data', (chunk: Buffer) => (this.output += chunk.toString()));
    }
    this.exit = new Promise((resolve) => this.child.once('exit', resolve));
  }
}

/** A node's entry in `cluster.json`. */
export interface ListedNode {
  readonly id: number;
  readonly pid: number;
  readonly host: string;
  readonly sqlPort: number;
  readonly httpPort: number;
}

export function nodesIn(dir: string): ListedNode[] {
  const text = fs.readFileSync(path.join(dir, 'cluster.json'), 'utf8');
  return (JSON.parse(text) as { nodes: ListedNode[] }).nodes;
}

/** Returns the node's status, or undefined if the node does not respond. */
export async function statusOf({
  host,
  httpPort,
}: Pick<ListedNode, 'host' | 'httpPort'>): Promise<NodeStatus | undefined> {
  try {
    return (await (await fetch(`http://${host}:${httpPort}/status`)).json()) as NodeStatus;
  } catch {
    return undefined;
  }
}
