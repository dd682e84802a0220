/**
 * The supervisor's side of reloads and of the watchdog (node-control.ts is the node's).
 *
 * A reload succeeds only if no process can still admit a client under older rules. A node that is down reads the files
 * when it starts. A node that is still loading its program finds the request before it accepts clients.
 */
import type { ChildProcess } from 'node:child_process';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { IpcChannel } from '../process/ipc-channel.ts';
import { START_SILENCE_MAX_MS } from '../process/service-notifier.ts';
import type {
  ReloadFailure,
  ReloadResult,
  ToNode,
  ToSupervisor,
} from '../process/supervisor-messages.ts';
import {
  RELOAD_MAX_MS,
  SUPERVISOR_TOPIC,
  describeFailures,
} from '../process/supervisor-messages.ts';

export interface ControlsHost {
  readonly dataDir: string;
  /** Returns the nodes of the host that run in a process that this supervisor did not start. */
  unsupervised(): Promise<readonly number[]>;
  print(text: string): void;
}

interface Link {
  readonly channel: IpcChannel<ToNode, ToSupervisor>;
  hasStarted: boolean;
  isReady: boolean;
}

const PING_MS = 500;

export class NodeControls {
  readonly #host: ControlsHost;
  readonly #links = new Map<number, Link>();
  /** The rules file that each node last had in force. */
  readonly #rulesFiles = new Map<number, string | undefined>();
  #reloading: Promise<unknown> = Promise.resolve();
  #nextReload: Promise<readonly ReloadFailure[]> | undefined;
  /** The failures of the last reload, without the nodes that have restarted since. */
  #failures: readonly ReloadFailure[] = [];

  constructor(host: ControlsHost) {
    this.#host = host;
  }

  onSpawned(id: number, child: ChildProcess): void {
    const channel = new IpcChannel<ToNode, ToSupervisor>(child, SUPERVISOR_TOPIC, (question) => {
      if (question.kind === 'reload') return this.reload();
      link.hasStarted = true;
      this.#failures = this.#failures.filter(({ node }) => node !== id);
      this.#rulesFiles.set(id, question.rulesFile);
      return undefined;
    });
    const link: Link = { channel, hasStarted: false, isReady: false };
    this.#links.set(id, link);
    child.once('exit', () => {
      if (this.#links.get(id) === link) this.#links.delete(id);
    });
  }

  /** Returns the file that the node's next process must find, so that a restart does not open the node to everyone. */
  rulesFileOf(id: number): string | undefined {
    const isOfHost = (file = ''): boolean => path.dirname(file) === this.#host.dataDir;
    return [...this.#rulesFiles.values()].find(isOfHost) ?? this.#rulesFiles.get(id);
  }

  /** Reloads all nodes. A reload in progress may have read older files, so later callers share the next one. */
  reload(): Promise<readonly ReloadFailure[]> {
    this.#nextReload ??= this.#reloading.then(() => {
      this.#nextReload = undefined;
      const reloading = this.#reloadAll();
      this.#reloading = reloading.catch(() => undefined);
      return reloading;
    });
    return this.#nextReload;
  }

  get reloadProblem(): string | undefined {
    return this.#failures.length === 0 ? undefined : describeFailures(this.#failures);
  }

  async #reloadAll(): Promise<readonly ReloadFailure[]> {
    const cause = 'its process was not started by this supervisor, and must be restarted first';
    const unsupervised = await this.#host.unsupervised();
    const asked = await Promise.all([...this.#links].map((each) => this.#reloadNode(...each)));
    const failures = [
      ...unsupervised.map((node): ReloadFailure => ({ node, kind: 'unreachable', cause })),
      ...asked.flatMap((failure) => failure ?? []),
    ].sort((a, b) => a.node - b.node);
    this.#failures = failures;
    this.#host.print(this.reloadProblem ?? 'reloaded the configuration of all running nodes');
    return failures;
  }

  async #reloadNode(node: number, link: Link): Promise<ReloadFailure | undefined> {
    let result: ReloadResult | undefined;
    try {
      result = await link.channel.sendCall<ReloadResult>({ kind: 'reload' }, RELOAD_MAX_MS);
    } catch (error) {
      return { node, kind: 'file', cause: String(error) };
    }
    if (result === undefined) {
      if (!link.hasStarted || !this.#isRunning(link)) return undefined;
      const cause = `it did not respond within ${RELOAD_MAX_MS / 1000} s, and may be paused or overloaded`;
      return { node, kind: 'unreachable', cause };
    }
    this.#rulesFiles.set(node, result.rulesFile);
    return result.problem === undefined ? undefined : { node, kind: 'file', cause: result.problem };
  }

  /** The number of watched nodes that are ready. */
  get readyCount(): number {
    return [...this.#links.values()].filter(({ isReady }) => isReady).length;
  }

  /**
   * Pings a node until it exits. systemd watches only the supervisor, so with `watchdogMs` the supervisor kills a hung
   * node under the same rules.
   */
  async watch(id: number, child: ChildProcess, watchdogMs = Infinity): Promise<void> {
    const link = this.#links.get(id);
    let maxMs = Math.max(watchdogMs, START_SILENCE_MAX_MS);
    while (link?.channel.isConnected === true) {
      const isReady = await link.channel.sendCall<boolean>({ kind: 'ping' }, maxMs);
      link.isReady = isReady === true;
      if (isReady === undefined) {
        if (!this.#isRunning(link)) return;
        this.#host.print(`node ${id} has not responded for ${maxMs / 1000} s: killing it`);
        child.kill('SIGKILL');
        return;
      }
      if (isReady) maxMs = watchdogMs;
      await sleep(PING_MS, undefined, { ref: false });
    }
  }

  #isRunning(link: Link): boolean {
    return link.channel.isConnected && [...this.#links.values()].includes(link);
  }
}
