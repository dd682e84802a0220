/**
 * Node processes of one cluster on this host, as `demo` and `start --nodes-per-host` run them: each with a directory of
 * its own under one, none with anything in common but that directory's lock and this process. Waits until they serve,
 * writes `cluster.json`, prints how to connect, and supervises. Logs go to files.
 *
 * A node that ends is reported, and started again after a pause. It stays down if it ended with exit code 2, or with exit
 * code 1 before the cluster served; the others go on. It is started again once `quorate rebuild` has been run on it, or
 * its full disk has room again. SIGINT, SIGTERM and SIGHUP stop all nodes in order. When none is left this process ends.
 *
 * Members come and go (host-nodes.ts): a new directory gets a process, and a node that is struck off is forgotten.
 */
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { DemoConsole } from './demo-console.ts';
import { IN_DEMO } from './demo-line.ts';
import { makeDataDirectory } from './data-directory.ts';
import { isLocked, lockDirectory } from './directory-lock.ts';
import { CANNOT_GO_ON, COULD_NOT_START, START_AGAIN } from './exit-codes.ts';
import { portProblem } from './free-port.ts';
import type { HostNode, Today } from './host-nodes.ts';
import { clusterFileOf, knownNodes, nodeDirOf, todayIn } from './host-nodes.ts';
import type { NodeFailure, OutputStart } from './node-failure.ts';
import { failureOf, hasRoomAgain, lastWordsOf, outputStartOf } from './node-failure.ts';
import { farewell, readConfig } from './node-file.ts';
import { hasData, rebuildAdvice, rebuildCommand, takeRebuilt } from './rebuild.ts';
import { askNode } from '../admin/ask-node.ts';
import { withPort } from '../base/ip-address.ts';
import { ConfigError } from '../node/config.ts';
import { addressOf } from '../node/members.ts';
import { allocatorSettings, heapFlags } from '../node/memory-shares.ts';
import { NODES_ON_HOST, containerBudget } from './container-memory.ts';

export interface HostOptions {
  readonly dataDir: string;
  /** 0: a node that dies stays down. */
  readonly restartAfterMs: number;
  /** Those of this host. */
  readonly nodes: readonly HostNode[];
  /** The founders of the cluster, as `--init-nodes` takes them. */
  readonly members: string;
  /** Undefined: the id of this directory, made once. */
  readonly clusterId: string | undefined;
  /** Settings for every node, as arguments. */
  readonly passOn: readonly string[];
  /** As it was said now; undefined: as it was said before, if at all. */
  readonly memoryBytes: number | undefined;
  /** Nodes that do not serve within a minute are stopped; otherwise they are waited for: other hosts may be down. */
  readonly isGivingUp: boolean;
  /** Said once, before the nodes are started. */
  readonly notes: readonly string[];
  /** Of a demo: where it serves the console; port 0 is any. Only then can faults be caused. */
  readonly console?: { readonly host: string; readonly port: number };
}

/** How long the nodes may take until they serve, and to stop. */
const READY_MAX_MS = 60_000;
const STOP_MAX_MS = 15_000;
/** Nodes that wait for others for longer are asked why. */
const REASONS_AFTER_MS = 10_000;
/** How often the directory of a node that stays down is looked at. */
const REBUILD_LOOK_MS = 500;
const MEMBERS_LOOK_MS = 250;

/** Runs until a signal arrives or no node is left. Returns the exit code. */
export async function runHost(options: HostOptions): Promise<number> {
  if (options.nodes.length === 0) {
    say(`all nodes in ${options.dataDir} have been struck off: it can be deleted`);
    return 0;
  }
  makeDataDirectory(options.dataDir);
  const lock = await lockDirectory(options.dataDir);
  if (lock === undefined) {
    throw new ConfigError(`another cluster is running on ${options.dataDir}`);
  }
  try {
    return await new Supervisor(options).run(await checkPorts(options));
  } finally {
    await lock.release();
  }
}

/**
 * Returns why a node cannot listen, by node id. Throws instead if no node can listen, if a node of an earlier supervisor
 * is still running, or at the first start, when other ports can still be chosen.
 */
async function checkPorts(options: HostOptions): Promise<ReadonlyMap<number, string>> {
  const given = new Set<string>();
  if (options.console !== undefined && options.console.port > 0) {
    given.add(`${options.console.host}:${options.console.port}`);
  }
  const problems = new Map<number, string>();
  for (const { id, host, sqlPort, httpPort, peerPort } of options.nodes) {
    for (const port of [sqlPort, httpPort, peerPort]) {
      const address = `${host}:${port}`;
      if (given.has(address)) throw new ConfigError(`port ${port} on ${host} is given twice`);
      given.add(address);
      const problem = problems.has(id) ? undefined : await portProblem(host, port);
      if (problem !== undefined) problems.set(id, problem.text);
    }
  }
  for (const [id, problem] of problems) {
    const dir = nodeDirOf(options.dataDir, id);
    if (hasData(dir) && (await isLocked(dir).catch(() => false))) {
      throw new ConfigError(`${problem}: node ${id} is still running, stop it first`);
    }
  }
  const [first] = problems.values();
  const stopsAll =
    problems.size === options.nodes.length || knownNodes(options.dataDir).length === 0;
  if (first !== undefined && stopsAll) throw new ConfigError(first);
  return problems;
}

export function intOf(name: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
  throw new ConfigError(`--${name} takes a whole number from ${min} to ${max}, not "${text}"`);
}

class Supervisor {
  readonly #options: HostOptions;
  readonly #clusterId: string;
  readonly #nodes: Map<number, HostNode>;
  #today: Today | undefined;
  readonly #children = new Map<number, ChildProcess>();
  /** Of each node's last process. */
  readonly #pids = new Map<number, number>();
  /** Nodes that are to be started again when these go off. */
  readonly #pauses = new Map<number, NodeJS.Timeout>();
  /** Nodes that stay down until they have been rebuilt, or their disk has room. */
  readonly #down = new Set<number>();
  #console: DemoConsole | undefined;
  #consoleUrl: string | undefined;
  #isStopping = false;
  #hasServed = false;
  #exitCode = 0;
  #stopped: (() => void) | undefined;

  constructor(options: HostOptions) {
    this.#options = options;
    this.#nodes = new Map(options.nodes.map((node) => [node.id, node]));
    this.#today = todayIn(options.dataDir);
    this.#clusterId = options.clusterId ?? clusterIdOf(options.dataDir);
  }

  async run(portProblems: ReadonlyMap<number, string>): Promise<number> {
    const { nodes, dataDir, notes } = this.#options;
    await this.#openConsole();
    const stopped = new Promise<void>((resolve) => (this.#stopped = resolve));
    const stop = (): void => void this.#stop();
    process.on('SIGINT', stop);
    process.on('SIGTERM', stop);
    process.on('SIGHUP', stop);
    say(`starting ${nodes.length} node${nodes.length === 1 ? '' : 's'} in ${dataDir} ...`);
    for (const note of notes) say(note);
    const hasRunBefore = knownNodes(dataDir).length > 0;
    for (const node of nodes) {
      const problem = portProblems.get(node.id);
      if (problem !== undefined) {
        this.#onStartFailed(node, problem);
        continue;
      }
      const dir = this.#nodeDir(node);
      const isLost = hasRunBefore && !hasData(dir);
      this.#spawn(node);
      if (isLost && this.#children.has(node.id)) {
        say(`node ${node.id} has no data in ${dir}: it is rebuilt from the others`);
      }
    }
    this.#writeClusterFile();
    setInterval(() => this.#followMembers(), MEMBERS_LOOK_MS).unref();
    if (await this.#whenReady()) {
      this.#hasServed = true;
      this.#greet();
    } else if (!this.#isStopping) {
      say(`the cluster does not come up; see the logs in ${path.join(dataDir, 'node*', 'log')}`);
      this.#exitCode = 1;
      await this.#stop();
    }
    await stopped;
    return this.#exitCode;
  }

  async #openConsole(): Promise<void> {
    const { console: address, dataDir } = this.#options;
    if (address === undefined) return;
    const { DemoConsole } = await import('./demo-console.ts');
    this.#console = new DemoConsole({
      nodes: () => [...this.#nodes.keys()],
      start: (id) => this.#startNow(id),
      addNode: async () => {
        await (await import('./add-node.ts')).addBeside(dataDir);
        this.#followMembers();
      },
      say,
    });
    const port = await this.#console.listen(address.host, address.port);
    this.#consoleUrl = `http://${withPort(address.host, port)}/`;
  }

  #startNow(id: number): void {
    const node = this.#nodes.get(id);
    if (node === undefined || this.#isStopping || this.#children.has(id)) return;
    clearTimeout(this.#pauses.get(id));
    this.#pauses.delete(id);
    this.#down.delete(id);
    this.#spawn(node);
    this.#writeClusterFile();
  }

  #nodeDir(node: HostNode): string {
    return nodeDirOf(this.#options.dataDir, node.id);
  }

  /** One that is struck off and still runs ends by itself. */
  #followMembers(): void {
    try {
      this.#today = todayIn(this.#options.dataDir) ?? this.#today;
    } catch (error) {
      // No `node.json` is readable. Each node reports that when it is started.
      if (!(error instanceof ConfigError)) throw error;
    }
    const nodes = this.#today?.nodes;
    if (nodes === undefined || this.#isStopping) return;
    for (const node of nodes) {
      if (this.#nodes.has(node.id)) continue;
      say(
        `node ${node.id} is a new member: psql -h ${node.host} -p ${node.sqlPort} -U quorate quorate`,
      );
      this.#nodes.set(node.id, node);
      this.#spawn(node);
      this.#writeClusterFile();
    }
    for (const node of this.#nodes.values()) {
      if (!this.#children.has(node.id) && !nodes.some(({ id }) => id === node.id))
        this.#forget(node);
    }
  }

  #forget(node: HostNode): void {
    say(farewell(node.id, this.#nodeDir(node)));
    clearTimeout(this.#pauses.get(node.id));
    for (const of of [this.#nodes, this.#pauses, this.#down, this.#pids]) of.delete(node.id);
    this.#writeClusterFile();
    if (this.#nodes.size === 0) void this.#stop();
  }

  /** Where today's members are; a node without a directory has to be told where it is among them. */
  #joinArguments(node: HostNode, isKnown: boolean): readonly string[] {
    if (this.#today === undefined) return [];
    const join = ['--join', this.#today.members.map(addressOf).join(',')];
    return isKnown ? join : [...join, '--peer-port', String(node.peerPort)];
  }

  get #memberCount(): number {
    return (this.#today?.members ?? this.#options.members.split(',')).length;
  }

  #spawn(node: HostNode): void {
    try {
      this.#startProcess(node);
    } catch (error) {
      const isExpected =
        error instanceof ConfigError || (error instanceof Error && 'syscall' in error);
      if (!isExpected) throw error;
      this.#onStartFailed(node, error.message);
    }
  }

  /** The node failed before it had a process. */
  #onStartFailed(node: HostNode, cause: string): void {
    this.#keepUnstarted(node, failureOf(this.#nodeDir(node), cause));
    // Deferred, because the caller may be about to start the other nodes.
    setImmediate(() => this.#stopIfHopeless());
  }

  #keepUnstarted(node: HostNode, failure: NodeFailure): void {
    say(`node ${node.id} could not start: ${failure.cause}`);
    if (failure.neededBytes === undefined) {
      say('  it stays down: remove the cause, and start this command again');
    }
    this.#keepDown(node, failure);
  }

  #startProcess(node: HostNode): void {
    const { members, memoryBytes, passOn } = this.#options;
    const dir = this.#nodeDir(node);
    makeDataDirectory(dir);
    takeRebuilt(dir);
    const known = readConfig(dir);
    const nodeCount = this.#options.nodes.length;
    const budgetBytes = memoryBytes ?? known?.settings.memoryBytes ?? containerBudget(nodeCount);
    const env = {
      ...allocatorSettings(budgetBytes),
      ...process.env,
      [NODES_ON_HOST]: String(nodeCount),
    };
    const outputStart = outputStartOf(dir);
    const output = fs.openSync(path.join(dir, 'stderr'), 'a');
    const child = spawn(
      process.execPath,
      [
        ...heapFlags(budgetBytes),
        // Later ones hold.
        ...process.execArgv,
        fileURLToPath(new URL('./quorate.js', import.meta.url)),
        'start',
        '--data',
        dir,
        '--id',
        String(node.id),
        '--host',
        node.host,
        '--sql-port',
        String(node.sqlPort),
        '--http-port',
        String(node.httpPort),
        '--init-nodes',
        members,
        '--cluster-id',
        this.#clusterId,
        ...this.#joinArguments(node, known !== undefined),
        ...passOn,
      ],
      // A group of its own: Ctrl-C in the terminal reaches the supervisor only, which stops the nodes in order.
      this.#console === undefined
        ? { stdio: ['ignore', output, output], detached: true, env }
        : {
            stdio: ['ignore', output, output, 'ipc'],
            detached: true,
            env: { ...env, [IN_DEMO]: '1' },
          },
    );
    fs.closeSync(output);
    this.#pids.set(node.id, child.pid ?? 0);
    this.#children.set(node.id, child);
    child.once('exit', (code, signal) => this.#onExit(node, code, signal, outputStart));
    this.#console?.onSpawned(node.id, child);
  }

  #onExit(node: HostNode, code: number | null, signal: string | null, start: OutputStart): void {
    this.#children.delete(node.id);
    if (this.#isStopping) {
      if (this.#children.size === 0) this.#stopped?.();
      return;
    }
    this.#followMembers();
    if (!this.#nodes.has(node.id)) return;
    const { restartAfterMs } = this.#options;
    const dir = this.#nodeDir(node);
    const failure = failureOf(dir, lastWordsOf(dir, start));
    const isDiskFull = failure.neededBytes !== undefined;
    const how = signal === null ? `exit code ${code ?? 0}` : signal;
    const ended = `node ${node.id} (pid ${this.#pids.get(node.id) ?? 0}) ended: ${how}`;
    if (code === COULD_NOT_START && (!this.#hasServed || isDiskFull)) {
      this.#keepUnstarted(node, failure);
    } else if (this.#console?.keepsDown(node.id) === true) {
      say(`${ended}, as the console has asked`);
    } else if (code === CANNOT_GO_ON) {
      say(`${ended}; it stays down: ${failure.cause.replace(`; ${rebuildAdvice(dir)}`, '')}`);
      if (this.#memberCount > 1 && !isDiskFull) {
        say(
          `  if its disk is sound, this has it made anew from the others: ${rebuildCommand(dir)}`,
        );
      }
      this.#keepDown(node, failure);
    } else if (code === START_AGAIN) {
      say(`${ended}: ${failure.cause}`);
      this.#spawn(node);
      this.#writeClusterFile();
    } else {
      const said = code === COULD_NOT_START ? `${ended} (${failure.cause})` : ended;
      say(restartAfterMs === 0 ? said : `${said}; starting it again in ${restartAfterMs / 1000} s`);
      if (restartAfterMs > 0) this.#startLater(node);
    }
    this.#stopIfHopeless();
  }

  #stopIfHopeless(): void {
    const isAnyLeft =
      this.#children.size > 0 ||
      this.#pauses.size > this.#down.size ||
      this.#console?.keepsAnyDown === true;
    const lacksMajority = this.#down.size * 2 >= this.#memberCount;
    const givesUp = lacksMajority && this.#options.isGivingUp && !this.#hasServed;
    if (this.#isStopping || (isAnyLeft && !givesUp)) return;
    say(isAnyLeft ? 'too few nodes could start to form a majority' : 'no node is left');
    this.#exitCode = 1;
    void this.#stop();
  }

  #startLater(node: HostNode): void {
    const start = (): void => {
      this.#pauses.delete(node.id);
      if (this.#console?.keepsDown(node.id) !== true) this.#startNow(node.id);
    };
    this.#pauses.set(node.id, setTimeout(start, this.#options.restartAfterMs));
  }

  #keepDown(node: HostNode, failure: NodeFailure): void {
    const dir = this.#nodeDir(node);
    const restarts = this.#options.restartAfterMs > 0;
    if (failure.neededBytes !== undefined) {
      const free = `${Math.ceil(failure.neededBytes / 2 ** 20)} MiB`;
      const then = restarts ? `it is started again once ${free} are free` : 'then start it again';
      say(`  its disk is full: enlarge it, or delete other files, but none in ${dir}; ${then}`);
    }
    const look = (): void => {
      if (takeRebuilt(dir)) say(`node ${node.id} is started again, to be rebuilt from the others`);
      else if (restarts && hasRoomAgain(dir, failure)) {
        say(`node ${node.id} is started again: its disk has room`);
      } else {
        this.#pauses.set(node.id, setTimeout(look, REBUILD_LOOK_MS));
        return;
      }
      this.#startNow(node.id);
    };
    this.#down.add(node.id);
    this.#pauses.set(node.id, setTimeout(look, REBUILD_LOOK_MS));
  }

  /** All nodes serve, but for those that stay down; or, after a while, some do. */
  async #whenReady(): Promise<boolean> {
    const { isGivingUp, dataDir } = this.#options;
    const begun = performance.now();
    const deadline = begun + READY_MAX_MS;
    const saidReasons = new Set<string>();
    let isSaid = false;
    while (!this.#isStopping) {
      const pending = [...this.#nodes.values()].filter(({ id }) => !this.#down.has(id));
      const said = await Promise.all(pending.map((node) => healthOf(node, this.#nodeDir(node))));
      const waiting = said.filter((each) => each !== 'ready');
      if (pending.length > 0 && waiting.length === 0) return true;
      const reasons = waiting.filter((each) => each !== undefined);
      if (performance.now() > begun + REASONS_AFTER_MS) {
        for (const reason of reasons) if (!saidReasons.has(reason)) say(reason);
        for (const reason of reasons) saidReasons.add(reason);
      }
      if (performance.now() > deadline) {
        if (waiting.length < pending.length) return true;
        // To stop them would not bring back what they wait for.
        if (isGivingUp && reasons.length === 0) return false;
        if (!isSaid) say(`still waiting; the logs are in ${path.join(dataDir, 'node*', 'log')}`);
        isSaid = true;
      }
      await sleep(50);
    }
    return false;
  }

  #writeClusterFile(): void {
    const file = clusterFileOf(this.#options.dataDir);
    const nodes = [...this.#nodes.values()].map(({ id, ...node }) => ({
      id,
      pid: this.#pids.get(id) ?? 0,
      ...node,
    }));
    try {
      fs.writeFileSync(`${file}.new`, JSON.stringify({ nodes }, undefined, 2) + '\n');
      fs.renameSync(`${file}.new`, file);
    } catch (error) {
      say(`${file} is out of date: ${String(error)}`);
    }
  }

  #greet(): void {
    const { dataDir } = this.#options;
    say('the cluster serves. Connect to any node:');
    for (const node of this.#nodes.values()) {
      if (this.#down.has(node.id)) continue;
      process.stdout.write(`  psql -h ${node.host} -p ${node.sqlPort} -U quorate quorate\n`);
    }
    if (this.#consoleUrl !== undefined) {
      process.stdout.write(`watch it, and break it, in a browser: ${this.#consoleUrl}\n`);
    }
    process.stdout.write(`data and logs: ${dataDir}   processes and ports: cluster.json there\n`);
    process.stdout.write('Ctrl-C stops all nodes.\n');
  }

  async #stop(): Promise<void> {
    if (this.#isStopping) return;
    this.#isStopping = true;
    say('stopping ...');
    for (const pause of this.#pauses.values()) clearTimeout(pause);
    await this.#console?.close();
    if (this.#children.size === 0) this.#stopped?.();
    // Where all nodes end, no client has another to go to: they need not wait for its transactions.
    const isAll = this.#memberCount === this.#nodes.size;
    for (const child of this.#children.values()) child.kill(isAll ? 'SIGINT' : 'SIGTERM');
    const deadline = performance.now() + STOP_MAX_MS;
    while (this.#children.size > 0 && performance.now() < deadline) await sleep(20);
    for (const child of this.#children.values()) child.kill('SIGKILL');
  }
}

/** The id that all nodes of this directory share; made once. */
function clusterIdOf(dataDir: string): string {
  const file = path.join(dataDir, 'cluster-id');
  if (!fs.existsSync(file)) fs.writeFileSync(file, randomUUID() + '\n');
  return fs.readFileSync(file, 'utf8').trim();
}

/** 'ready', or what it waits for, if it says so. */
async function healthOf(node: HostNode, dir: string): Promise<string | undefined> {
  if ((await askNode(node, '/ready')).isOk) return 'ready';
  const health = await askNode(node, '/health');
  const reason = /^alive; (.*?)(; \d+ of \d+ ranges are done)?$/m.exec(health.text)?.[1];
  return reason === undefined ? undefined : `node ${node.id}: ${reason.replace('DIR', dir)}`;
}

function say(text: string): void {
  process.stdout.write(`quorate: ${text}\n`);
}
