/**
 * Supervises a cluster's node processes on this host, for `demo` and `start --nodes-per-host`. Each node has its own
 * subdirectory and log files. The nodes share only the parent directory, which the supervisor locks. The supervisor
 * starts them, writes `cluster.json`, waits until they are ready, and prints how to connect.
 *
 * A node that exits is reported and restarted after a delay. It stays down if it exited with code 2, or with code 1
 * before the cluster was first ready. Such a node is restarted once `quorate rebuild` has run on it, or once its full
 * disk has free space again. SIGINT, SIGTERM and SIGHUP stop all nodes cleanly. The supervisor exits when no node is
 * left.
 *
 * The supervisor follows membership changes (host-nodes.ts): it starts a process for a new node directory, and forgets
 * a node that was removed from the cluster. If the host is to have more nodes than it has founding members, it adds the
 * others once the cluster is ready. It can also offer one SQL port for all its nodes (shared-port.ts).
 */
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DemoConsole } from '../demo/demo-console.ts';
import { IN_DEMO } from '../demo/demo-channel.ts';
import { makeDataDirectory } from '../directory/data-directory.ts';
import { isLocked, lockDirectory } from '../directory/directory-lock.ts';
import { FATAL_ERROR, COULD_NOT_START, RESTART_TO_REPAIR } from '../process/exit-codes.ts';
import { portProblem } from '../join/free-port.ts';
import type { HostSettings } from '../directory/host-file.ts';
import { saveHostSettings } from '../directory/host-file.ts';
import type { HostNode, CurrentMembership } from '../directory/host-nodes.ts';
import {
  clusterFileOf,
  knownNodes,
  nodeDirOf,
  currentMembershipIn,
} from '../directory/host-nodes.ts';
import type { NodeFailure, OutputStart } from '../process/node-failure.ts';
import {
  failureOf,
  hasFreeSpaceAgain,
  lastErrorOf,
  outputStartOf,
} from '../process/node-failure.ts';
import { removalNotice, readConfig } from '../directory/node-file.ts';
import { hasData, rebuildAdvice, rebuildCommand } from '../recovery/rebuild.ts';
import { takeRequest } from '../directory/operator-requests.ts';
import { queryNode } from '../../admin/query-node.ts';
import { programPath } from '../package.ts';
import { HAS_SHARED_PORT } from '../shared-port/messages.ts';
import { SharedPort } from '../shared-port/shared-port.ts';
import type { ListenAddress } from '../../../../base/env/sockets.ts';
import { QuorateError } from '../../../../base/errors.ts';
import { withPort } from '../../../../base/ip-address.ts';
import { ConfigError } from '../../node/config.ts';
import type { ListenConfig } from '../../node/listen-addresses.ts';
import { listenAddressesOf, nearestAddressOf } from '../../node/listen-addresses.ts';
import { addressOf } from '../../node/members.ts';
import { KEEP_COMPILED_CODE, allocatorSettings, heapFlags } from '../../node/memory-shares.ts';
import { NODES_ON_HOST, containerBudget } from '../process/container-memory.ts';
import { DATA_DIR, WAITS_FOR_HEADER } from '../../node/wait-reason.ts';

export interface HostOptions extends HostSettings {
  readonly dataDir: string;
  /**
   * The host and the settings that decide where the nodes listen for SQL clients. The shared port listens there too.
   */
  readonly listening: Omit<ListenConfig, 'sqlPort'>;
  /** Delay before restarting a node that has exited. 0 means that the node stays down. */
  readonly restartAfterMs: number;
  /** The nodes that run on this host. */
  readonly nodes: readonly HostNode[];
  /** The cluster's founding members, in the format of `--init-nodes`. */
  readonly members: string;
  /** If undefined, the id stored in the data directory is used. It is generated at the first start. */
  readonly clusterId: string | undefined;
  /** Command-line arguments passed to every node. */
  readonly passOn: readonly string[];
  /** The value of `--memory`. If undefined, each node keeps its saved setting or the default. */
  readonly memoryBytes: number | undefined;
  /**
   * If true, the supervisor stops when no node is ready within a minute. If false, it keeps waiting, because other
   * hosts may be down.
   */
  readonly isGivingUp: boolean;
  /** Messages printed once, before the nodes are started. */
  readonly notes: readonly string[];
  /**
   * The address of the demo's web console, where port 0 means any free port. Faults can be injected only if this is
   * set.
   */
  readonly console?: { readonly host: string; readonly port: number };
}

/** Timeouts for the nodes to become ready, and to stop. */
const READY_MAX_MS = 60_000;
const STOP_MAX_MS = 15_000;
/** After this long, the supervisor prints what each node that is not ready is waiting for. */
const REASONS_AFTER_MS = 10_000;
/** How often to check whether a node that stays down can be restarted. */
const REBUILD_POLL_MS = 500;
const MEMBERS_POLL_MS = 250;

/** Runs until a signal arrives or no node is left. Returns the exit code. */
export async function runHost(options: HostOptions): Promise<number> {
  if (options.nodes.length === 0) {
    print(
      `all nodes in ${options.dataDir} have been removed from the cluster: the directory can be deleted`,
    );
    return 0;
  }
  makeDataDirectory(options.dataDir);
  const lock = await lockDirectory(options.dataDir);
  if (lock === undefined) {
    throw new ConfigError(`another cluster is running on ${options.dataDir}`);
  }
  try {
    const portProblems = await checkPorts(options);
    await SharedPort.check(sharedAddressesOf(options));
    const { sharedPort, plannedNodes } = options;
    saveHostSettings(options.dataDir, { sharedPort, plannedNodes });
    return await new Supervisor(options).run(portProblems);
  } finally {
    await lock.release();
  }
}

function sharedAddressesOf({ sharedPort, listening }: HostOptions): readonly ListenAddress[] {
  return typeof sharedPort === 'number'
    ? listenAddressesOf({ ...listening, sqlPort: sharedPort })
    : [];
}

/**
 * Returns why a node cannot listen, by node id. Throws instead if no node can listen, if a node of an earlier
 * supervisor is still running, or at the first start, when other ports can still be chosen.
 */
async function checkPorts(options: HostOptions): Promise<ReadonlyMap<number, string>> {
  const given = new Set<string>();
  if (options.console !== undefined && options.console.port > 0) {
    given.add(`${options.console.host}:${options.console.port}`);
  }
  const problems = new Map<number, string>();
  for (const { id, host, sqlPort, httpPort, etcdPort, peerPort } of options.nodes) {
    for (const port of [sqlPort, httpPort, etcdPort, peerPort]) {
      if (port === undefined) continue;
      const address = `${host}:${port}`;
      if (port === options.sharedPort) {
        throw new ConfigError(`--shared-port ${port} is also a port of node ${id}: choose another`);
      }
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

/** Parses `--shared-port`. An omitted flag keeps its saved value. */
export function sharedPortOf(
  flag: string | undefined,
  saved: HostSettings,
): HostSettings['sharedPort'] {
  if (flag === undefined) return saved.sharedPort;
  return flag === 'off' ? flag : intOf('shared-port', flag, 1, 65535);
}

class Supervisor {
  readonly #options: HostOptions;
  readonly #clusterId: string;
  readonly #nodes: Map<number, HostNode>;
  #membership: CurrentMembership | undefined;
  readonly #children = new Map<number, ChildProcess>();
  /** The process id of each node's most recent process. */
  readonly #pids = new Map<number, number>();
  /** The restart timer of each node that is waiting to be restarted. */
  readonly #restartTimers = new Map<number, NodeJS.Timeout>();
  /** Nodes that stay down until they have been rebuilt, or their disk has free space. */
  readonly #down = new Set<number>();
  readonly #sharedPort: SharedPort | undefined;
  readonly #stopping = new AbortController();
  #console: DemoConsole | undefined;
  #consoleUrl: string | undefined;
  #hasServed = false;
  #exitCode = 0;
  #stopped: (() => void) | undefined;

  constructor(options: HostOptions) {
    this.#options = options;
    this.#nodes = new Map(options.nodes.map((node) => [node.id, node]));
    this.#membership = currentMembershipIn(options.dataDir);
    this.#clusterId = options.clusterId ?? clusterIdOf(options.dataDir);
    const addresses = sharedAddressesOf(options);
    this.#sharedPort = addresses.length === 0 ? undefined : new SharedPort(addresses, print);
  }

  async run(portProblems: ReadonlyMap<number, string>): Promise<number> {
    const { nodes, dataDir, notes } = this.#options;
    await this.#openConsole();
    const stopped = new Promise<void>((resolve) => (this.#stopped = resolve));
    const stop = (): void => void this.#stop();
    process.on('SIGINT', stop);
    process.on('SIGTERM', stop);
    process.on('SIGHUP', stop);
    print(`starting ${nodes.length} node${nodes.length === 1 ? '' : 's'} in ${dataDir} ...`);
    for (const note of notes) print(note);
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
        print(`node ${node.id} has no data in ${dir}: rebuilding it from the other members`);
      }
    }
    this.#writeClusterFile();
    setInterval(() => this.#followMembers(), MEMBERS_POLL_MS).unref();
    if (await this.#whenReady()) {
      this.#hasServed = true;
      await this.#addPlannedNodes();
      if (!this.#isStopping) this.#printConnectionInfo();
    } else if (!this.#isStopping) {
      print(
        `the cluster did not become ready; see the logs in ${path.join(dataDir, 'node*', 'log')}`,
      );
      this.#exitCode = 1;
      await this.#stop();
    }
    await stopped;
    return this.#exitCode;
  }

  /**
   * Adds nodes until the host has the planned number. They join like any other node, so all hosts agree on the members
   * whatever their sizes. The plan is then erased, so that a decommissioned node is not replaced.
   */
  async #addPlannedNodes(): Promise<void> {
    const { dataDir, plannedNodes, sharedPort } = this.#options;
    if (plannedNodes === undefined) return;
    const { addNodeLikeLast } = await import('./add-node.ts');
    try {
      for (let count = this.#nodes.size; count < plannedNodes; count++) {
        if (this.#isStopping) return;
        await addNodeLikeLast(dataDir, this.#stopping.signal);
        this.#followMembers();
      }
      saveHostSettings(dataDir, { sharedPort });
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      print(
        `running ${this.#nodes.size} of ${plannedNodes} nodes until the next start: ${error.message}`,
      );
    }
    await this.#whenReady();
  }

  async #openConsole(): Promise<void> {
    const { console: address, dataDir } = this.#options;
    if (address === undefined) return;
    const { DemoConsole } = await import('../demo/demo-console.ts');
    this.#console = new DemoConsole({
      nodes: () => [...this.#nodes.keys()],
      start: (id) => this.#startNow(id),
      addNode: async () => {
        await (await import('./add-node.ts')).addNodeLikeLast(dataDir);
        this.#followMembers();
      },
      print,
    });
    const port = await this.#console.listen(address.host, address.port);
    this.#consoleUrl = `http://${withPort(address.host, port)}/`;
  }

  #startNow(id: number): void {
    const node = this.#nodes.get(id);
    if (node === undefined || this.#isStopping || this.#children.has(id)) return;
    clearTimeout(this.#restartTimers.get(id));
    this.#restartTimers.delete(id);
    this.#down.delete(id);
    this.#spawn(node);
    this.#writeClusterFile();
  }

  #nodeDir(node: HostNode): string {
    return nodeDirOf(this.#options.dataDir, node.id);
  }

  /** Starts new members and forgets removed ones. A removed node that is still running is left to exit on its own. */
  #followMembers(): void {
    try {
      this.#membership = currentMembershipIn(this.#options.dataDir) ?? this.#membership;
    } catch (error) {
      // No `node.json` is readable. Each node reports that when it is started.
      if (!(error instanceof ConfigError)) throw error;
    }
    const nodes = this.#membership?.nodes;
    if (nodes === undefined || this.#isStopping) return;
    for (const node of nodes) {
      if (this.#nodes.has(node.id)) continue;
      print(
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
    print(removalNotice(node.id, this.#nodeDir(node)));
    clearTimeout(this.#restartTimers.get(node.id));
    for (const of of [this.#nodes, this.#restartTimers, this.#down, this.#pids]) of.delete(node.id);
    this.#writeClusterFile();
    if (this.#nodes.size === 0) void this.#stop();
  }

  /**
   * Returns the `--join` arguments that list the current members. A node without a saved configuration also needs its
   * peer port to find itself in the list.
   */
  #joinArguments(node: HostNode, isKnown: boolean): readonly string[] {
    if (this.#membership === undefined) return [];
    const join = ['--join', this.#membership.members.map(addressOf).join(',')];
    return isKnown ? join : [...join, '--peer-port', String(node.peerPort)];
  }

  get #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  get #memberCount(): number {
    return (this.#membership?.members ?? this.#options.members.split(',')).length;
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

  /** Handles a node that failed before its process was spawned. */
  #onStartFailed(node: HostNode, cause: string): void {
    this.#keepUnstarted(node, failureOf(this.#nodeDir(node), cause));
    // Deferred, because the caller may be about to start the other nodes.
    setImmediate(() => this.#stopIfHopeless());
  }

  #keepUnstarted(node: HostNode, failure: NodeFailure): void {
    print(`node ${node.id} could not start: ${failure.cause}`);
    if (failure.neededBytes === undefined) {
      print('  it stays down: fix the cause, then run this command again');
    }
    this.#keepDown(node, failure);
  }

  #startProcess(node: HostNode): void {
    const { members, memoryBytes, passOn } = this.#options;
    const dir = this.#nodeDir(node);
    makeDataDirectory(dir);
    takeRequest(dir, 'rebuilt');
    const known = readConfig(dir);
    const nodeCount = Math.max(this.#options.nodes.length, this.#options.plannedNodes ?? 0);
    const budgetBytes = memoryBytes ?? known?.settings.memoryBytes ?? containerBudget(nodeCount);
    const env = {
      ...allocatorSettings(budgetBytes),
      ...process.env,
      [NODES_ON_HOST]: String(nodeCount),
      ...(this.#console === undefined ? {} : { [IN_DEMO]: '1' }),
      ...(this.#sharedPort === undefined ? {} : { [HAS_SHARED_PORT]: '1' }),
    };
    const hasChannel = this.#console !== undefined || this.#sharedPort !== undefined;
    const outputStart = outputStartOf(dir);
    const output = fs.openSync(path.join(dir, 'stderr'), 'a');
    const child = spawn(
      process.execPath,
      [
        ...heapFlags(budgetBytes),
        KEEP_COMPILED_CODE,
        // Later flags take precedence, so the user's flags override the heap flags.
        ...process.execArgv,
        programPath(),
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
        `--etcd-port=${node.etcdPort ?? 'off'}`,
        '--init-nodes',
        members,
        '--cluster-id',
        this.#clusterId,
        ...this.#joinArguments(node, known !== undefined),
        ...passOn,
      ],
      // Each node gets its own process group, so that Ctrl-C reaches only the supervisor, which then stops the nodes
      // cleanly.
      { stdio: ['ignore', output, output, hasChannel ? 'ipc' : 'ignore'], detached: true, env },
    );
    fs.closeSync(output);
    this.#pids.set(node.id, child.pid ?? 0);
    this.#children.set(node.id, child);
    child.once('exit', (code, signal) => this.#onExit(node, code, signal, outputStart));
    this.#console?.onSpawned(node.id, child);
    this.#sharedPort?.onSpawned(node.id, child);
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
    const failure = failureOf(dir, lastErrorOf(dir, start));
    const isDiskFull = failure.neededBytes !== undefined;
    const how = signal === null ? `exit code ${code ?? 0}` : signal;
    const ended = `node ${node.id} (pid ${this.#pids.get(node.id) ?? 0}) ended: ${how}`;
    if (code === COULD_NOT_START && (!this.#hasServed || isDiskFull)) {
      this.#keepUnstarted(node, failure);
    } else if (this.#console?.keepsDown(node.id) === true) {
      print(`${ended}, as requested in the console`);
    } else if (code === FATAL_ERROR) {
      print(`${ended}; it stays down: ${failure.cause.replace(`; ${rebuildAdvice(dir)}`, '')}`);
      if (this.#memberCount > 1 && !isDiskFull) {
        print(
          `  if its disk is healthy, rebuild it from the other members with: ${rebuildCommand(dir)}`,
        );
      }
      this.#keepDown(node, failure);
    } else if (code === RESTART_TO_REPAIR) {
      print(`${ended}: ${failure.cause}`);
      this.#spawn(node);
      this.#writeClusterFile();
    } else {
      const descriptions = code === COULD_NOT_START ? `${ended} (${failure.cause})` : ended;
      print(
        restartAfterMs === 0
          ? descriptions
          : `${descriptions}; starting it again in ${restartAfterMs / 1000} s`,
      );
      if (restartAfterMs > 0) this.#startLater(node);
    }
    this.#stopIfHopeless();
  }

  #stopIfHopeless(): void {
    const isAnyLeft =
      this.#children.size > 0 ||
      this.#restartTimers.size > this.#down.size ||
      this.#console?.keepsAnyDown === true;
    const lacksMajority = this.#down.size * 2 >= this.#memberCount;
    const givesUp = lacksMajority && this.#options.isGivingUp && !this.#hasServed;
    if (this.#isStopping || (isAnyLeft && !givesUp)) return;
    print(isAnyLeft ? 'too few nodes could start to form a majority' : 'no node is left');
    this.#exitCode = 1;
    void this.#stop();
  }

  #startLater(node: HostNode): void {
    const start = (): void => {
      this.#restartTimers.delete(node.id);
      if (this.#console?.keepsDown(node.id) !== true) this.#startNow(node.id);
    };
    this.#restartTimers.set(node.id, setTimeout(start, this.#options.restartAfterMs));
  }

  #keepDown(node: HostNode, failure: NodeFailure): void {
    const dir = this.#nodeDir(node);
    const restarts = this.#options.restartAfterMs > 0;
    if (failure.neededBytes !== undefined) {
      const free = `${Math.ceil(failure.neededBytes / 2 ** 20)} MiB`;
      const then = restarts ? `it will restart once ${free} are free` : 'then start it again';
      print(`  its disk is full: enlarge it, or delete files outside ${dir}; ${then}`);
    }
    const look = (): void => {
      if (takeRequest(dir, 'rebuilt'))
        print(`restarting node ${node.id} to rebuild it from the other members`);
      else if (restarts && hasFreeSpaceAgain(dir, failure)) {
        print(`restarting node ${node.id}: its disk has free space again`);
      } else {
        this.#restartTimers.set(node.id, setTimeout(look, REBUILD_POLL_MS));
        return;
      }
      this.#startNow(node.id);
    };
    this.#down.add(node.id);
    this.#restartTimers.set(node.id, setTimeout(look, REBUILD_POLL_MS));
  }

  /**
   * Waits until all nodes are ready, except those that stay down. After the timeout, one ready node is enough. Returns
   * false if the supervisor gives up or is stopping.
   */
  async #whenReady(): Promise<boolean> {
    const { isGivingUp, dataDir } = this.#options;
    const begun = performance.now();
    const deadline = begun + READY_MAX_MS;
    const printed = new Set<string>();
    let hasPrintedLogs = false;
    while (!this.#isStopping) {
      const pending = [...this.#nodes.values()].filter(({ id }) => !this.#down.has(id));
      const descriptions = await Promise.all(
        pending.map((node) => healthOf(node, this.#nodeDir(node))),
      );
      const waiting = descriptions.filter((each) => each !== 'ready');
      if (pending.length > 0 && waiting.length === 0) return true;
      const reasons = waiting.filter((each) => each !== undefined);
      if (performance.now() > begun + REASONS_AFTER_MS) {
        for (const reason of reasons) if (!printed.has(reason)) print(reason);
        for (const reason of reasons) printed.add(reason);
      }
      if (performance.now() > deadline) {
        if (waiting.length < pending.length) return true;
        // Keep waiting if a node reports what it is waiting for, because stopping it would not help.
        if (isGivingUp && reasons.length === 0) return false;
        if (!hasPrintedLogs)
          print(`still waiting; the logs are in ${path.join(dataDir, 'node*', 'log')}`);
        hasPrintedLogs = true;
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
    const sharedPort = this.#sharedPort === undefined ? undefined : this.#options.sharedPort;
    try {
      fs.writeFileSync(`${file}.new`, JSON.stringify({ nodes, sharedPort }, undefined, 2) + '\n');
      fs.renameSync(`${file}.new`, file);
    } catch (error) {
      print(`could not update ${file}: ${String(error)}`);
    }
  }

  #printConnectionInfo(): void {
    const { dataDir, sharedPort, listening } = this.#options;
    print('the cluster serves. Connect to any node:');
    for (const node of this.#nodes.values()) {
      if (this.#down.has(node.id)) continue;
      process.stdout.write(`  psql -h ${node.host} -p ${node.sqlPort} -U quorate quorate\n`);
      if (node.etcdPort === undefined) continue;
      process.stdout.write(`  etcdctl --endpoints ${node.host}:${node.etcdPort} member list\n`);
    }
    if (typeof sharedPort === 'number') {
      const { host } = nearestAddressOf({ ...listening, sqlPort: sharedPort });
      process.stdout.write(
        `or to the shared port, which chooses a node:\n  psql -h ${host} -p ${sharedPort} -U quorate quorate\n`,
      );
    }
    if (this.#consoleUrl !== undefined) {
      process.stdout.write(
        `watch the cluster and inject faults in a browser: ${this.#consoleUrl}\n`,
      );
    }
    process.stdout.write(
      `data and logs: ${dataDir}   process ids and ports: cluster.json in that directory\n`,
    );
    process.stdout.write('Ctrl-C stops all nodes.\n');
  }

  async #stop(): Promise<void> {
    if (this.#isStopping) return;
    this.#stopping.abort();
    print('stopping ...');
    this.#sharedPort?.close();
    for (const pause of this.#restartTimers.values()) clearTimeout(pause);
    await this.#console?.close();
    if (this.#children.size === 0) this.#stopped?.();
    // If the whole cluster is stopping, clients have no node to fail over to, so the nodes skip draining.
    const isAll = this.#memberCount === this.#nodes.size;
    for (const child of this.#children.values()) child.kill(isAll ? 'SIGINT' : 'SIGTERM');
    const deadline = performance.now() + STOP_MAX_MS;
    while (this.#children.size > 0 && performance.now() < deadline) await sleep(20);
    for (const child of this.#children.values()) child.kill('SIGKILL');
  }
}

/** Returns the cluster id shared by all nodes under this directory, and generates it on first use. */
function clusterIdOf(dataDir: string): string {
  const file = path.join(dataDir, 'cluster-id');
  if (!fs.existsSync(file)) fs.writeFileSync(file, randomUUID() + '\n');
  return fs.readFileSync(file, 'utf8').trim();
}

/** Returns 'ready', or what the node is waiting for, or undefined if it does not report a reason. */
async function healthOf(node: HostNode, dir: string): Promise<string | undefined> {
  if ((await queryNode(node, '/ready')).isOk) return 'ready';
  const reason = (await queryNode(node, '/health')).response?.headers[WAITS_FOR_HEADER];
  if (typeof reason !== 'string') return undefined;
  return `node ${node.id}: ${reason.replace(DATA_DIR, () => dir)}`;
}

function print(text: string): void {
  process.stdout.write(`quorate: ${text}\n`);
}
