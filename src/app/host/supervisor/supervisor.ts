/**
 * Supervises a cluster's node processes on this host, for `demo` and `start --nodes-per-host`. Each node has its own
 * subdirectory and log files. The nodes share only the parent directory, which the supervisor locks. The supervisor
 * starts them, writes `cluster.json`, waits until they are ready, and prints how to connect.
 *
 * A node that exits is reported and restarted after a delay. It stays down if it exited with code 2, or with code 1
 * before the cluster was first ready. Such a node is restarted once `quorate rebuild` has run on it, or once its full
 * disk has free space again. SIGINT, SIGTERM and the closing of the terminal stop all nodes cleanly, and SIGHUP
 * reloads them. The supervisor exits when no node is left. If it is killed, its nodes keep running, and the next
 * supervisor takes them over (takeover.ts).
 *
 * The supervisor follows membership changes (host-nodes.ts): it starts a process for a new node directory, and forgets
 * a node that was removed from the cluster. If the host is to have more nodes than it has founding members, it adds the
 * others once the cluster is ready. It can also offer one SQL port for all its nodes (shared-port.ts).
 */
import type { ChildProcess } from 'node:child_process';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeClock } from '../../../../base/env/node/node-clock.ts';
import { QuorateError } from '../../../../base/errors.ts';
import { withPort } from '../../../../base/ip-address.ts';
import { queryStatus } from '../../admin/query-node.ts';
import { ConfigError } from '../../node/config.ts';
import type { DemoConsole } from '../demo/demo-console.ts';
import { makeDataDirectory } from '../directory/data-directory.ts';
import { lockDirectory } from '../directory/directory-lock.ts';
import { saveHostSettings } from '../directory/host-file.ts';
import type { HostNode, CurrentMembership } from '../directory/host-nodes.ts';
import { knownNodes, nodeDirOf, currentMembershipIn } from '../directory/host-nodes.ts';
import { removalNotice } from '../directory/node-file.ts';
import { takeRequest } from '../directory/operator-requests.ts';
import { FATAL_ERROR, COULD_NOT_START, RESTART_TO_REPAIR } from '../process/exit-codes.ts';
import type { NodeFailure, OutputStart } from '../process/node-failure.ts';
import { failureOf, hasFreeSpaceAgain, lastErrorOf } from '../process/node-failure.ts';
import type { ServiceNotifier, ServiceState } from '../process/service-notifier.ts';
import { hasData, rebuildAdvice, rebuildCommand } from '../recovery/rebuild.ts';
import { SharedPort } from '../shared-port/shared-port.ts';
import { checkPorts } from './check-ports.ts';
import { handleHangUp } from './hang-up.ts';
import type { HostOptions } from './host-options.ts';
import { sharedAddressesOf } from './host-options.ts';
import { NodeControls } from './node-controls.ts';
import type { Orphan } from './orphan.ts';
import { findOrphans, isInUse } from './orphan.ts';
import { print, printConnectionInfo, psqlFor, writeClusterFile } from './output.ts';
import { clusterIdOf, spawnNode } from './spawn-node.ts';
import { STOP_MAX_MS, Takeover } from './takeover.ts';
import { whenReady } from './when-ready.ts';
import { isShortage } from '../../../../base/env/node/shortage.ts';
import { acceptParentSignals, signalChild } from '../../../../base/env/node/child-signals.ts';

/** How often to check whether a node that stays down can be restarted. */
const REBUILD_POLL_MS = 500;
const MEMBERS_POLL_MS = 250;

/** Runs until a signal arrives or no node is left. Returns the exit code. */
export async function runHost(options: HostOptions, service: ServiceNotifier): Promise<number> {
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
    const orphans = await findOrphans(options.dataDir, options.nodes);
    const portProblems = await checkPorts(options, orphans);
    await SharedPort.check(sharedAddressesOf(options));
    const { sharedPort, plannedNodes } = options;
    saveHostSettings(options.dataDir, { sharedPort, plannedNodes });
    return await new Supervisor(options, service, orphans).run(portProblems);
  } finally {
    await lock.release();
  }
}

class Supervisor {
  readonly #options: HostOptions;
  readonly #service: ServiceNotifier;
  readonly #controls: NodeControls;
  readonly #takeover: Takeover;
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

  constructor(options: HostOptions, service: ServiceNotifier, orphans: readonly Orphan[]) {
    this.#options = options;
    this.#service = service;
    const { dataDir } = options;
    this.#controls = new NodeControls({ dataDir, unsupervised: () => this.#unsupervised(), print });
    for (const { node, pid } of orphans) this.#pids.set(node.id, pid);
    this.#takeover = new Takeover(orphans, {
      clock: nodeClock,
      sleep,
      stopping: this.#stopping.signal,
      nodes: () => [...this.#nodes.values()],
      statusOf: async (node) => (await queryStatus(node)).status,
      start: (id) => this.#startNow(id),
      print,
    });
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
    acceptParentSignals();
    handleHangUp({ reload: () => void this.#controls.reload(), terminalClosed: stop });
    this.#service.follow(() => this.#serviceState());
    print(`starting ${nodes.length} node${nodes.length === 1 ? '' : 's'} in ${dataDir} ...`);
    for (const note of notes) print(note);
    const hasRunBefore = knownNodes(dataDir).length > 0;
    for (const node of nodes) {
      if (this.#takeover.ids.includes(node.id)) continue;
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
    await this.#takeover.run();
    if (await this.#whenReady()) {
      this.#hasServed = true;
      await this.#addPlannedNodes();
      if (!this.#isStopping)
        printConnectionInfo(this.#options, this.#expectedNodes, this.#consoleUrl);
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
    if (this.#takeover.ids.includes(id)) return;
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
      if (!(error instanceof ConfigError || isShortage(error))) throw error;
    }
    const nodes = this.#membership?.nodes;
    if (nodes === undefined || this.#isStopping) return;
    for (const node of nodes) {
      if (this.#nodes.has(node.id)) continue;
      print(`node ${node.id} is a new member: ${psqlFor(node)}`);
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
    for (const byId of [this.#nodes, this.#restartTimers, this.#down, this.#pids])
      byId.delete(node.id);
    this.#writeClusterFile();
    if (this.#nodes.size === 0) void this.#stop();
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
      this.#onSpawnFailed(node, error);
    }
  }

  #onSpawnFailed(node: HostNode, error: Error): void {
    if (isShortage(error) && this.#options.restartAfterMs > 0) {
      print(`node ${node.id} could not start: ${error.message}; trying again`);
      this.#startLater(node);
    } else this.#onStartFailed(node, error.message);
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
    const { child, outputStart } = spawnNode(node, this.#options, {
      clusterId: this.#clusterId,
      members: this.#membership?.members,
      rulesFile: this.#controls.rulesFileOf(node.id),
    });
    if (child.pid === undefined) {
      child.once('error', (error) => this.#onSpawnFailed(node, error));
      return;
    }
    this.#pids.set(node.id, child.pid);
    this.#children.set(node.id, child);
    this.#controls.onSpawned(node.id, child);
    child.once('exit', (code, signal) => this.#onExit(node, code, signal, outputStart));
    this.#console?.onSpawned(node.id, child);
    this.#sharedPort?.onSpawned(node.id, child);
    if (this.#service.isEnabled)
      void this.#controls.watch(node.id, child, this.#service.watchdogMs);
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
      this.#children.size + this.#takeover.ids.length > 0 ||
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

  #whenReady(): Promise<boolean> {
    return whenReady(this.#options, () => this.#expectedNodes, this.#stopping.signal);
  }

  /** The nodes that do not stay down. */
  get #expectedNodes(): readonly HostNode[] {
    return [...this.#nodes.values()].filter(({ id }) => !this.#down.has(id));
  }

  #writeClusterFile(): void {
    try {
      writeClusterFile(this.#options, [...this.#nodes.values()], this.#pids);
    } catch (error) {
      if (!isShortage(error)) throw error;
      setTimeout(() => this.#writeClusterFile(), REBUILD_POLL_MS).unref();
    }
  }

  #serviceState(): ServiceState {
    const { readyCount, reloadProblem } = this.#controls;
    const text = `${readyCount} of ${this.#nodes.size} nodes are ready`;
    return {
      isReady: this.#hasServed,
      text: reloadProblem === undefined ? text : `${text}; ${reloadProblem}`,
    };
  }

  async #unsupervised(): Promise<readonly number[]> {
    const ids = [...this.#takeover.ids];
    for (const node of this.#nodes.values()) {
      if (this.#children.has(node.id) || ids.includes(node.id)) continue;
      if ((await isInUse(this.#nodeDir(node))) && !this.#children.has(node.id)) ids.push(node.id);
    }
    return ids;
  }

  async #stop(): Promise<void> {
    if (this.#isStopping) return;
    this.#stopping.abort();
    print('stopping ...');
    this.#service.reportStopping();
    this.#sharedPort?.close();
    for (const pause of this.#restartTimers.values()) clearTimeout(pause);
    await this.#console?.close();
    if (this.#children.size === 0) this.#stopped?.();
    // If the whole cluster is stopping, clients have no node to fail over to, so the nodes skip draining.
    const isAll = this.#memberCount === this.#nodes.size;
    for (const child of this.#children.values()) signalChild(child, isAll ? 'SIGINT' : 'SIGTERM');
    const deadline = performance.now() + STOP_MAX_MS;
    while (this.#children.size > 0 && performance.now() < deadline) await sleep(20);
    for (const child of this.#children.values()) child.kill('SIGKILL');
  }
}
