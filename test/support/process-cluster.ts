/**
 * A cluster of real node processes, on free ports and in a temporary directory, for end-to-end and chaos tests. Each
 * node can be killed, restarted and asked for its status, and the links between nodes can be cut. If the test process
 * exits without stopping the cluster, a guard process kills the nodes and removes the directory.
 *
 * The nodes run from `dist`, or from the build that `QUORATE_DIST` names. Waits poll for a condition. Their timeout
 * only turns a hang into a failure, which names the condition and shows the end of each node's log.
 */
import type { ChildProcess } from 'node:child_process';
import { execFile, spawn } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { NodeStatus } from '../../src/app/admin/status.ts';
import type { ConnectOptions } from '../../src/app/client/login.ts';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { freePorts } from './free-ports.ts';
import { PeerRelays } from './peer-relays.ts';
import { ProcessGuard } from './process-cluster-guard.ts';
import { ROOT } from './project-root.ts';

export const MAIN = path.join(
  process.env.QUORATE_DIST ?? path.join(ROOT, 'dist'),
  'src/bin/quorate.js',
);
const HOST = '127.0.0.1';
const WAIT_MAX_MS = 60_000;
/** The pause after a poll is a multiple of the poll's duration, so that expensive polls do not keep a core busy. */
const POLL = { factor: 10, minMs: 20, maxMs: 120 };

export interface ClusterNode {
  readonly id: number;
  readonly host: string;
  readonly sqlPort: number;
  readonly httpPort: number;
  readonly dir: string;
}

interface Running {
  readonly child: ChildProcess;
  readonly exit: Promise<void>;
}

/** How to start the process of one node. */
export interface Launch {
  /** A wrapper program with its arguments, placed before the command line. */
  readonly prefix: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  /** Additional options for `quorate start`. */
  readonly flags?: readonly string[];
}

/** The credentials and connection options of a client. */
export type Login = Omit<ConnectOptions, 'host' | 'port' | 'database'>;

export interface ProcessClusterOptions {
  readonly nodes?: number;
  /** Additional options for `quorate start`, used for every node. */
  readonly flags?: readonly string[];
  /** The address of each node. By default, all nodes use the loopback address. */
  readonly hosts?: readonly string[];
  /** Start the nodes with `--join`, and bootstrap the cluster with `quorate init`. */
  readonly isJoined?: boolean;
  /** Route traffic between nodes through `relays`, so that links can be cut. */
  readonly hasRelays?: boolean;
  /** Path of the program that the nodes run. Defaults to `MAIN`. */
  readonly program?: string | undefined;
  /** Called once for each node, after its directory is created and before any node starts. */
  readonly prepare?: (node: ClusterNode) => Promise<Launch>;
}

/** Polls `ask` until it returns something other than undefined or false. Fails on a timeout, or if `ask` rejects. */
export async function until<T>(
  what: string,
  ask: () => Promise<T | undefined | false> | T | undefined | false,
  onGiveUp: () => string = () => '',
): Promise<T> {
  const deadline = performance.now() + WAIT_MAX_MS;
  for (;;) {
    const askedMs = performance.now();
    const answer = await ask();
    if (answer !== undefined && answer !== false) return answer;
    if (performance.now() > deadline)
      throw new Error(`timed out waiting for: ${what}${onGiveUp()}`);
    const pauseMs = (performance.now() - askedMs) * POLL.factor;
    await pause(Math.min(Math.max(pauseMs, POLL.minMs), POLL.maxMs));
  }
}

/** Awaits `answer`, and fails if it does not settle within `WAIT_MAX_MS`. */
export async function withDeadline<T>(what: string, answer: Promise<T>): Promise<T> {
  const done = new AbortController();
  const timeouts = pause(WAIT_MAX_MS, undefined, { signal: done.signal }).then(
    () => Promise.reject(new Error(`no answer to ${what}`)),
    () => new Promise<never>(() => undefined),
  );
  try {
    return await Promise.race([answer, timeouts]);
  } finally {
    done.abort();
  }
}

export class ProcessCluster {
  readonly dir: string;
  /** All nodes that the cluster has ever had, including removed ones. */
  readonly #all: ClusterNode[];
  readonly #forgotten = new Set<number>();
  readonly #founderCount: number;
  readonly #peerPorts: Map<number, number>;
  readonly #launches = new Map<number, Launch>();
  #relays: PeerRelays | undefined;
  readonly #flags: readonly string[];
  readonly #isJoined: boolean;
  /** The login that `connect` uses for new clients. */
  login: Login = { user: 'quorate' };
  readonly #guard = new ProcessGuard();
  readonly #running = new Map<number, Running>();
  readonly #clients = new Set<WireClient>();
  #isStopped = false;

  /** Resolves once every node serves SQL clients. */
  static async start(options: ProcessClusterOptions = {}): Promise<ProcessCluster> {
    const count = options.nodes ?? 3;
    const ports = await freePorts(count * 3);
    const cluster = new ProcessCluster(count, ports, options);
    try {
      if (options.hasRelays === true) {
        cluster.#relays = await PeerRelays.open(cluster.#peerPorts);
      }
      for (const node of cluster.nodes) {
        fs.mkdirSync(node.dir);
        if (options.prepare !== undefined) {
          cluster.#launches.set(node.id, await options.prepare(node));
        }
      }
      for (const node of cluster.nodes) cluster.startNode(node.id, options.program);
      if (cluster.#isJoined) {
        await promisify(execFile)(process.execPath, [MAIN, 'init', '--data', cluster.node(1).dir]);
      }
      await cluster.whenReady();
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  private constructor(
    count: number,
    ports: readonly number[],
    { flags = [], hosts = [], isJoined = false }: ProcessClusterOptions,
  ) {
    this.dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-e2e-'));
    this.#flags = flags;
    this.#isJoined = isJoined;
    const port = (index: number): number => ports[index] ?? 0;
    this.#founderCount = count;
    this.#all = Array.from({ length: count }, (_, i) => ({
      id: i + 1,
      host: hosts[i] ?? HOST,
      sqlPort: port(i),
      httpPort: port(count + i),
      dir: path.join(this.dir, `node${i + 1}`),
    }));
    this.#peerPorts = new Map(this.nodes.map(({ id }, i) => [id, port(2 * count + i)]));
    this.#guard.watchDirectory(this.dir);
  }

  get nodes(): readonly ClusterNode[] {
    return this.#all.filter(({ id }) => !this.#forgotten.has(id));
  }

  get allNodes(): readonly ClusterNode[] {
    return this.#all;
  }

  get first(): ClusterNode {
    return this.node(this.nodes[0]?.id ?? 1);
  }

  /** Starts a new node, and resolves when the cluster has admitted it. Not supported in a cluster with relays. */
  async addNode(): Promise<ClusterNode> {
    const [sqlPort = 0, httpPort = 0, peerPort = 0] = await freePorts(3);
    const id = this.#all.length + 1;
    const node = { id, host: HOST, sqlPort, httpPort, dir: path.join(this.dir, `node${id}`) };
    fs.mkdirSync(node.dir);
    this.#all.push(node);
    this.#peerPorts.set(id, peerPort);
    this.startNode(id);
    await this.until(`node ${id} admitted`, () => fs.existsSync(path.join(node.dir, 'node.json')));
    return node;
  }

  /** Removes a node that has stopped permanently from `nodes`. */
  forget(id: number): void {
    this.#forgotten.add(id);
  }

  node(id: number): ClusterNode {
    const node = this.nodes.find((each) => each.id === id);
    if (node === undefined) throw new Error(`there is no node ${id}`);
    return node;
  }

  /** The relays between the nodes. Throws unless the cluster was started with `hasRelays`. */
  get relays(): PeerRelays {
    if (this.#relays === undefined) throw new Error('this cluster has no relays');
    return this.#relays;
  }

  peerPortOf(id: number): number {
    return this.#peerPorts.get(id) ?? 0;
  }

  pidOf(id: number): number | undefined {
    return this.#running.get(id)?.child.pid;
  }

  isRunning(id: number): boolean {
    return this.#running.has(id);
  }

  /** Starts a node's process, without waiting for it to serve. */
  startNode(id: number, program = MAIN, moreFlags: readonly string[] = []): void {
    if (this.#running.has(id)) throw new Error(`node ${id} is running`);
    const node = this.node(id);
    const { prefix = [], environment, flags = [] } = this.#launches.get(id) ?? {};
    const output = fs.openSync(path.join(node.dir, 'output'), 'a');
    const [command = process.execPath, ...args] = [
      ...prefix,
      process.execPath,
      program,
      'start',
      '--data',
      node.dir,
      ...this.#identityOf(id),
      '--sql-port',
      String(node.sqlPort),
      '--http-port',
      String(node.httpPort),
      ...this.#flags,
      ...flags,
      ...moreFlags,
    ];
    const child = spawn(command, args, {
      stdio: ['ignore', output, output],
      env: { ...process.env, ...environment },
    });
    fs.closeSync(output);
    const { pid } = child;
    if (pid === undefined) throw new Error('the node could not be started');
    this.#guard.watch(pid);
    const exit = new Promise<void>((resolve) => {
      child.once('exit', () => {
        this.#running.delete(id);
        this.#guard.forget(pid);
        resolve();
      });
    });
    this.#running.set(id, { child, exit });
  }

  #identityOf(id: number): readonly string[] {
    const places = this.nodes.map((node) => `${node.host}:${this.#peerPorts.get(node.id) ?? 0}`);
    if (id > this.#founderCount) {
      const others = places.filter((_, i) => this.nodes[i]?.id !== id);
      return ['--join', others.join(','), '--peer-port', String(this.#peerPorts.get(id))];
    }
    if (this.#isJoined) return ['--join', places.join(',')];
    const { host } = this.node(id);
    const cluster = ['--init-nodes', this.#membersFor(id), '--cluster-id', path.basename(this.dir)];
    return ['--id', String(id), '--host', host, ...cluster];
  }

  /**
   * Returns the `--init-nodes` value for node `self`: its own address, and the addresses through which it reaches the
   * other founding members.
   */
  #membersFor(self: number): string {
    const addresses = this.#all.slice(0, this.#founderCount).map(({ id, host }) => {
      const own = this.#peerPorts.get(id) ?? 0;
      const port = id === self ? own : (this.#relays?.port(self, id) ?? own);
      return `${id}=${host}:${port}`;
    });
    return addresses.join(',');
  }

  /** Sends a signal to a node, and resolves once its process has exited. */
  async kill(id: number, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const running = this.#running.get(id);
    running?.child.kill(signal);
    await running?.exit;
  }

  /** Starts the node again if its current process ever exits with this code, as a supervisor would. */
  restartOnExit(id: number, exitCode: number): void {
    this.#running.get(id)?.child.once('exit', (code) => {
      if (code === exitCode && !this.#isStopped && !this.isRunning(id)) this.startNode(id);
    });
  }

  /** Empties the data directory of a stopped node. */
  loseData(id: number): void {
    const { dir } = this.node(id);
    fs.rmSync(dir, { recursive: true });
    fs.mkdirSync(dir);
  }

  /** Sends a signal that does not end the process, such as SIGSTOP. */
  signal(id: number, signal: NodeJS.Signals): void {
    this.#running.get(id)?.child.kill(signal);
  }

  /** Resolves once the given nodes, or by default all running nodes, are ready to serve. */
  async whenReady(...ids: number[]): Promise<void> {
    const wanted = ids.length > 0 ? ids : [...this.#running.keys()];
    for (const id of wanted) {
      await this.until(`node ${id} serving`, async () => {
        if (!this.#running.has(id)) throw new Error(`node ${id} has ended${this.#logs()}`);
        return this.#isReady(id);
      });
    }
  }

  async #isReady(id: number): Promise<boolean> {
    const { host, httpPort } = this.node(id);
    const answer = await fetch(`http://${host}:${httpPort}/ready`).catch(() => undefined);
    return answer?.ok === true;
  }

  /** Returns the node's status, or undefined if the node does not respond. */
  async status(id: number): Promise<NodeStatus | undefined> {
    const { host, httpPort } = this.node(id);
    try {
      const answer = await fetch(`http://${host}:${httpPort}/status`);
      return (await answer.json()) as NodeStatus;
    } catch {
      return undefined;
    }
  }

  /** Waits until some node reports that it leads the range, and returns its id. */
  leaderOf(rangeId: number): Promise<number> {
    return this.until(`a leader of range ${rangeId}`, async () => {
      for (const { id } of this.nodes) {
        const ranges = this.isRunning(id) ? (await this.status(id))?.ranges : undefined;
        if (ranges?.some((range) => range.rangeId === rangeId && range.isLeader) === true) {
          return id;
        }
      }
      return undefined;
    });
  }

  /** Connects a client to a node. The client is closed when the cluster stops, if not earlier. */
  async connect(id: number, timeoutMs = WAIT_MAX_MS, database = 'quorate'): Promise<WireClient> {
    const { host, sqlPort: port } = this.node(id);
    const client = await WireClient.connect({
      ...this.login,
      host,
      port,
      database,
      timeoutMs,
    });
    this.#clients.add(client);
    return client;
  }

  until<T>(
    what: string,
    ask: () => Promise<T | undefined | false> | T | undefined | false,
  ): Promise<T> {
    return until(what, ask, () => this.#logs());
  }

  /**
   * Stops all nodes and removes the directory. A node that does not shut down cleanly in time is killed. Idempotent.
   */
  async stop(): Promise<void> {
    if (this.#isStopped) return;
    this.#isStopped = true;
    for (const client of this.#clients) client.destroy();
    const exits = [...this.#running.values()].map(({ child, exit }) => {
      if (process.platform !== 'win32') child.kill('SIGCONT');
      child.kill('SIGINT');
      return exit;
    });
    const grace = new AbortController();
    const timeouts = pause(10_000, undefined, { signal: grace.signal }).catch(() => undefined);
    await Promise.race([Promise.all(exits), timeouts]);
    grace.abort();
    for (const { child } of this.#running.values()) child.kill('SIGKILL');
    await Promise.all(exits);
    this.#relays?.close();
    fs.rmSync(this.dir, { recursive: true, force: true });
    this.#guard.release();
  }

  /** Returns the last lines of each node's output and log, for the message of a failed wait. */
  #logs(): string {
    const parts = this.nodes.flatMap(({ id, dir }) =>
      ['output', 'log'].map((name) => {
        const file = path.join(dir, name);
        const lines = fs.existsSync(file) ? fs.readFileSync(file, 'utf8').split('\n') : [];
        return `\n--- node ${id}, ${name}\n${lines.slice(-8).join('\n')}`;
      }),
    );
    return parts.join('');
  }
}
