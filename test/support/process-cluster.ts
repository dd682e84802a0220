/**
 * A cluster of real node processes on free ports and in a directory of its own, for end-to-end tests and chaos:
 * each node can be killed, started again and asked for its status, and the links between them can be cut. Nothing
 * outlives the test: a guard process kills the nodes and removes the directory when the test process ends without
 * having stopped them, whatever ended it.
 *
 * The nodes run from `dist`; QUORATE_DIST names another build. Waiting is polling until a condition holds; its bound
 * only turns a hang into a failure that says what never came, with the end of each node's log.
 */
import type { ChildProcess } from 'node:child_process';
import { execFile, spawn } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { NodeStatus } from '../../src/admin/status.ts';
import type { ConnectOptions } from '../../src/client/wire-client.ts';
import { WireClient } from '../../src/client/wire-client.ts';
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
const POLL_MS = 20;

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

/** How the process of a node is started. */
export interface Launch {
  /** Put before the command. */
  readonly prefix: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  /** More options of `quorate start`. */
  readonly flags?: readonly string[];
}

/** Who connects, and how. */
export type Login = Omit<ConnectOptions, 'host' | 'port' | 'database'>;

export interface ProcessClusterOptions {
  readonly nodes?: number;
  /** More options of `quorate start`, the same for every node. */
  readonly flags?: readonly string[];
  /** The address of each node; without them all are on the loopback interface. */
  readonly hosts?: readonly string[];
  /** Nodes are told where all members are, and wait for `quorate init`. */
  readonly isJoined?: boolean;
  /** Nodes reach each other through `relays`. */
  readonly hasRelays?: boolean;
  /** What the nodes run, as `MAIN`. */
  readonly program?: string | undefined;
  /** Asked once for each node, before the first is started; its directory exists. */
  readonly prepare?: (node: ClusterNode) => Promise<Launch>;
}

/** Asks until there is an answer other than undefined or false. An `ask` that rejects ends the wait. */
export async function until<T>(
  what: string,
  ask: () => Promise<T | undefined | false> | T | undefined | false,
  onGiveUp: () => string = () => '',
): Promise<T> {
  const deadline = performance.now() + WAIT_MAX_MS;
  for (;;) {
    const answer = await ask();
    if (answer !== undefined && answer !== false) return answer;
    if (performance.now() > deadline) throw new Error(`never came: ${what}${onGiveUp()}`);
    await pause(POLL_MS);
  }
}

/** The answer, or a failure when there is none: for what must not hang, whatever it answers. */
export async function answered<T>(what: string, answer: Promise<T>): Promise<T> {
  const done = new AbortController();
  const patience = pause(WAIT_MAX_MS, undefined, { signal: done.signal }).then(
    () => Promise.reject(new Error(`no answer to ${what}`)),
    () => new Promise<never>(() => undefined),
  );
  try {
    return await Promise.race([answer, patience]);
  } finally {
    done.abort();
  }
}

export class ProcessCluster {
  readonly dir: string;
  /** All that there have been. */
  readonly #all: ClusterNode[];
  readonly #forgotten = new Set<number>();
  readonly #founderCount: number;
  readonly #peerPorts: Map<number, number>;
  readonly #launches = new Map<number, Launch>();
  #relays: PeerRelays | undefined;
  readonly #flags: readonly string[];
  readonly #isJoined: boolean;
  /** Of the clients that connect from now on. */
  login: Login = { user: 'tester' };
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

  /** Starts a new node, and resolves when it has been admitted. Not where there are relays. */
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

  /** It has ended for good. */
  forget(id: number): void {
    this.#forgotten.add(id);
  }

  node(id: number): ClusterNode {
    const node = this.nodes.find((each) => each.id === id);
    if (node === undefined) throw new Error(`there is no node ${id}`);
    return node;
  }

  /** Of a cluster that was started with them. */
  get relays(): PeerRelays {
    if (this.#relays === undefined) throw new Error('this cluster has no relays');
    return this.#relays;
  }

  isRunning(id: number): boolean {
    return this.#running.has(id);
  }

  /** Starts the process and does not wait for it to serve. */
  startNode(id: number, program = MAIN): void {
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

  /** Itself, and the others as it reaches them. */
  #membersFor(self: number): string {
    const addresses = this.#all.slice(0, this.#founderCount).map(({ id, host }) => {
      const own = this.#peerPorts.get(id) ?? 0;
      const port = id === self ? own : (this.#relays?.port(self, id) ?? own);
      return `${id}=${host}:${port}`;
    });
    return addresses.join(',');
  }

  /** Resolves once the process is gone. */
  async kill(id: number, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const running = this.#running.get(id);
    running?.child.kill(signal);
    await running?.exit;
  }

  /** The node is down, and is to find an empty directory when it starts. */
  loseData(id: number): void {
    const { dir } = this.node(id);
    fs.rmSync(dir, { recursive: true });
    fs.mkdirSync(dir);
  }

  /** A signal that does not end the process, such as SIGSTOP. */
  signal(id: number, signal: NodeJS.Signals): void {
    this.#running.get(id)?.child.kill(signal);
  }

  /** Resolves once the named nodes, or all that run, serve. */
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

  /** Undefined while the node does not answer. */
  async status(id: number): Promise<NodeStatus | undefined> {
    const { host, httpPort } = this.node(id);
    try {
      const answer = await fetch(`http://${host}:${httpPort}/status`);
      return (await answer.json()) as NodeStatus;
    } catch {
      return undefined;
    }
  }

  /** The node that leads a range, as it says itself. */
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

  /** A client of the node; closed with the cluster at the latest. */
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

  /** Idempotent. In order where the nodes obey, by force where not. */
  async stop(): Promise<void> {
    if (this.#isStopped) return;
    this.#isStopped = true;
    for (const client of this.#clients) client.destroy();
    const exits = [...this.#running.values()].map(({ child, exit }) => {
      child.kill('SIGCONT');
      child.kill('SIGINT');
      return exit;
    });
    const grace = new AbortController();
    const patience = pause(10_000, undefined, { signal: grace.signal }).catch(() => undefined);
    await Promise.race([Promise.all(exits), patience]);
    grace.abort();
    for (const { child } of this.#running.values()) child.kill('SIGKILL');
    await Promise.all(exits);
    this.#relays?.close();
    fs.rmSync(this.dir, { recursive: true, force: true });
    this.#guard.release();
  }

  /** The last lines that each node has written: what a failed wait shows. */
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
