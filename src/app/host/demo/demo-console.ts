/**
 * The web console of `quorate demo`. It runs in the supervisor process and queries the nodes over IPC channels, so it
 * can show every node during any network partition and survives node crashes. It owns the set of injected faults and
 * sends it to the nodes. Its port accepts only clients on this machine.
 */
import type { ChildProcess } from 'node:child_process';
import os from 'node:os';
import { CONSOLE_PORT_TEXT } from '../../admin/status.ts';
import type { About, Done, Fault } from '../../console/api.ts';
import type { Call, Caller } from '../../console/calls.ts';
import { Refusal, json, orRefusal } from '../../console/calls.ts';
import type { LastingFault } from '../../console/demo/fault-changes.ts';
import { withFault } from '../../console/demo/fault-changes.ts';
import { NO_FAULTS } from '../../console/faults.ts';
import { Overview } from '../../console/overview.ts';
import type { Faults } from '../../console/cluster-snapshot.ts';
import { ReplayCache } from '../../console/replay-cache.ts';
import { answerConsole, isConsolePath } from '../../console/routes.ts';
import type { HttpAnswer, HttpRequest } from '../../../../base/env/http.ts';
import type { HttpServer } from '../../../../base/env/node/net/http-server.ts';
import { serveHttp } from '../../../../base/env/node/net/http-server.ts';
import { nodeClock } from '../../../../base/env/node/node-clock.ts';
import { nodeScheduler } from '../../../../base/env/node/node-scheduler.ts';
import { callerOf, rejectCrossSite, rejectUnknownHost, text } from '../../node/page-callers.ts';
import { consoleFile } from '../process/console-files.ts';
import type { FaultOrders, ToDemo, ToNode } from './demo-channel.ts';
import { DEMO_TOPIC } from './demo-channel.ts';
import { IpcChannel } from '../process/ipc-channel.ts';
import { makeReplay } from '../process/replay-process.ts';
import { signalChild } from '../../../../base/env/node/child-signals.ts';

/** The supervisor operations that the console needs. */
export interface DemoHost {
  nodes(): readonly number[];
  /** Starts the node immediately, unless it is already running. */
  start(node: number): void;
  addNode(): Promise<void>;
  print(text: string): void;
}

interface Running {
  readonly child: ChildProcess;
  readonly line: IpcChannel<ToNode, ToDemo>;
}

const POLL_TIMEOUT_MS = 1000;
const CALL_MAX_MS = 17_000;
/** After this long without a fault, every node has received the current clock reading of every other node. */
const CLOCKS_EXCHANGED_AFTER_MS = 3000;
const GROWN_NODE_COUNT = 5;

export class DemoConsole {
  readonly #host: DemoHost;
  readonly #running = new Map<number, Running>();
  readonly #overview: Overview;
  readonly #replays = new ReplayCache(makeReplay, nodeScheduler);
  #server: HttpServer | undefined;
  /** The injected faults. Here `down` lists only the nodes that were killed on purpose and must not be restarted. */
  #faults = NO_FAULTS;
  #killAtVote: number | undefined;
  #believedAhead: readonly number[] = [];
  #changedMs = 0;
  #isGrowing = false;

  constructor(host: DemoHost) {
    this.#host = host;
    this.#overview = new Overview({
      clock: nodeClock,
      seenFrom: undefined,
      members: () => host.nodes(),
      reportOf: (node, look) => this.#queryNode(node, { kind: 'part', look }),
      readingOf: (node) => this.#queryNode(node, { kind: 'reading' }),
      historyOf: (node, query) => this.#queryNode(node, { kind: 'history', query }),
      faults: () => this.#displayedFaults(),
    });
  }

  /** Starts the HTTP server and returns its port. Port 0 selects any free port. */
  async listen(host: string, port: number): Promise<number> {
    const names = [host, os.hostname()].map((name) => name.toLowerCase());
    this.#server = await serveHttp({ host, port }, (request) =>
      this.#serve(request, names).catch((error: unknown) => text(500, String(error))),
    );
    return this.#server.port;
  }

  /**
   * Ends all faults and closes the server. Call this before stopping the nodes, because a paused process cannot handle
   * the stop request.
   */
  async close(): Promise<void> {
    const { paused } = this.#faults;
    this.#faults = NO_FAULTS;
    this.#killAtVote = undefined;
    for (const node of paused) this.#signal(node, 'SIGCONT');
    await Promise.all([this.#broadcastFaults(), this.#server?.close()]);
  }

  /** Returns true if the node was killed on purpose, so the supervisor must not restart it. */
  keepsDown(node: number): boolean {
    return this.#faults.down.includes(node);
  }

  get keepsAnyDown(): boolean {
    return this.#faults.down.length > 0;
  }

  onSpawned(node: number, child: ChildProcess): void {
    const line = new IpcChannel<ToNode, ToDemo>(child, DEMO_TOPIC, (question) =>
      this.#handleNodeRequest(node, question),
    );
    this.#running.set(node, { child, line });
    child.once('exit', () => {
      if (this.#running.get(node)?.child === child) this.#running.delete(node);
      this.#faults = { ...this.#faults, paused: this.#faults.paused.filter((id) => id !== node) };
      this.#changedMs = nodeClock.monotonicMs();
    });
  }

  async #serve(request: HttpRequest, names: readonly string[]): Promise<HttpAnswer> {
    if (!request.isOwnMachine)
      return text(403, 'this port accepts only local requests: use the HTTP port of a node');
    const refusal =
      rejectCrossSite(request) ?? rejectUnknownHost(request, (name) => names.includes(name));
    if (refusal !== undefined) return refusal;
    if (!isConsolePath(request.path)) return text(404, CONSOLE_PORT_TEXT);
    const ports = {
      file: consoleFile,
      answer: (call: Call, caller: Caller) => this.#answer(call, caller, undefined),
    };
    return answerConsole(ports, request, callerOf(request, undefined));
  }

  #handleNodeRequest(node: number, question: ToDemo): unknown {
    switch (question.kind) {
      case 'orders':
        return this.#orders();
      case 'voted':
        this.#killAtVote = undefined;
        return this.#change({ kind: 'kill', node });
      case 'call':
        return orRefusal(() => this.#answer(question.call, question.caller, node));
    }
  }

  /**
   * Answers a console API call. `at` is the node whose HTTP port received the call, or undefined for the demo's own
   * port.
   */
  async #answer(call: Call, caller: Caller, at: number | undefined): Promise<HttpAnswer> {
    switch (call.kind) {
      case 'about': {
        const demoPort = at === undefined ? undefined : this.#server?.port;
        return json({ node: at, isDemo: true, demoPort, user: caller.login?.user } satisfies About);
      }
      case 'picture':
        return this.#overview.snapshot(call.look);
      case 'figures':
        return this.#overview.metrics();
      case 'history':
        return this.#overview.history(call.window);
      case 'fault':
        if (!caller.isOwnMachine || caller.isForwarded)
          throw new Refusal(403, 'faults can be injected only from the machine that runs the demo');
        return json(await this.#injectFault(call.fault));
      case 'replay':
        if ('seed' in call.request && (!caller.isOwnMachine || caller.isForwarded)) {
          throw new Refusal(403, 'seeds can be simulated only from the machine that runs the demo');
        }
        return this.#replays.answer(call.request);
      case 'open':
        return this.#forward(call.request.node ?? at ?? this.#bestConnected(), call, caller);
      default:
        return this.#forward(Number.parseInt(call.session), call, caller);
    }
  }

  /** Returns the first running node among those with the fewest cut links to other running nodes. */
  #bestConnected(): number {
    const up = this.#host.nodes().filter((id) => this.#channelTo(id) !== undefined);
    const cutEnds = this.#faults.cuts.filter((link) => link.every((id) => up.includes(id))).flat();
    const cutsAt = (id: number): number => cutEnds.filter((end) => end === id).length;
    const [node] = up.toSorted((a, b) => cutsAt(a) - cutsAt(b));
    if (node === undefined) throw new Refusal(503, 'no node is up');
    return node;
  }

  async #forward(node: number, call: Call, caller: Caller): Promise<HttpAnswer> {
    if (this.#faults.paused.includes(node)) throw new Refusal(503, `node ${node} is paused`);
    const line = this.#channelTo(node);
    const answer = await line?.sendCall<HttpAnswer>({ kind: 'call', call, caller }, CALL_MAX_MS);
    if (answer !== undefined) return answer;
    if (call.kind === 'open') throw new Refusal(503, `node ${node} is not up`);
    if (line?.isLate === true) throw new Refusal(503, `node ${node} does not answer`);
    const maybe = line === undefined ? '' : '; the outcome of the last request is unknown';
    throw new Refusal(410, `the session ended because its node stopped${maybe}`);
  }

  #channelTo(node: number): Running['line'] | undefined {
    const { paused, down } = this.#faults;
    return paused.includes(node) || down.includes(node) ? undefined : this.#running.get(node)?.line;
  }

  /**
   * Queries a node's state. Skips a node whose last request timed out, so that requests do not pile up at a process
   * that was suspended from outside.
   */
  async #queryNode<A>(node: number, question: ToNode): Promise<A | undefined> {
    const line = this.#channelTo(node);
    return line === undefined || line.isLate
      ? undefined
      : line.sendCall<A>(question, POLL_TIMEOUT_MS);
  }

  /* ---------- faults ---------- */

  #displayedFaults(): Faults {
    const down = this.#host
      .nodes()
      .filter((node) => this.keepsDown(node) || !this.#running.has(node));
    return { ...this.#faults, down };
  }

  #orders(): FaultOrders {
    return { faults: this.#faults, killAtVote: this.#killAtVote };
  }

  async #injectFault(fault: Fault): Promise<Done> {
    if (fault.kind === 'fiveNodes') return this.#grow();
    if (fault.kind !== 'killAtVote') return this.#change(fault);
    this.#killAtVote = fault.range;
    await this.#broadcastFaults();
    return {
      text: `The leader of range ${fault.range} will be killed as soon as it has sent a vote.`,
    };
  }

  async #change(fault: LastingFault): Promise<Done> {
    const [before, nodes] = [this.#faults, this.#host.nodes()];
    const shown = this.#displayedFaults();
    const isAhead = (node: number): boolean => (this.#faults.clockOffsetsMs[node] ?? 0) > 0;
    const isWhole = shown.cuts.length + shown.paused.length + shown.down.length === 0;
    if (isWhole && nodeClock.monotonicMs() - this.#changedMs > CLOCKS_EXCHANGED_AFTER_MS) {
      this.#believedAhead = nodes.filter(isAhead);
    }
    const { faults, text: done } = withFault(shown, fault, nodes, this.#believedAhead);
    // A node that crashed without an injected fault must not stay in `down`: the supervisor restarts it automatically.
    const isKilled = (node: number): boolean =>
      before.down.includes(node) || (fault.kind === 'kill' && fault.node === node);
    this.#faults = { ...faults, down: faults.down.filter(isKilled) };
    this.#believedAhead = nodes.filter(
      (node) => isAhead(node) || this.#believedAhead.includes(node),
    );
    this.#changedMs = nodeClock.monotonicMs();
    if (fault.kind === 'reset') this.#killAtVote = undefined;
    await Promise.all(nodes.map((node) => this.#applyToProcess(node, shown, faults)));
    await this.#broadcastFaults();
    this.#overview.invalidate();
    return { text: done };
  }

  /** Kills, starts, pauses or resumes a node's process to match the new faults. */
  async #applyToProcess(node: number, before: Faults, after: Faults): Promise<void> {
    const child = this.#running.get(node)?.child;
    const isPaused = after.paused.includes(node);
    if (after.down.includes(node)) {
      if (child?.kill('SIGKILL') === true) await new Promise((ended) => child.once('exit', ended));
    } else if (before.down.includes(node)) {
      this.#host.start(node);
    } else if (isPaused !== before.paused.includes(node)) {
      this.#signal(node, isPaused ? 'SIGSTOP' : 'SIGCONT');
    }
  }

  #signal(node: number, signal: 'SIGSTOP' | 'SIGCONT'): void {
    const child = this.#running.get(node)?.child;
    if (child !== undefined) signalChild(child, signal);
  }

  /**
   * Sends the current faults to all running nodes. A paused node gets them when it resumes, and a starting node
   * requests them.
   */
  async #broadcastFaults(): Promise<void> {
    const question = { kind: 'orders', orders: this.#orders() } as const;
    const lines = [...this.#running.keys()].flatMap((node) => this.#channelTo(node) ?? []);
    await Promise.all(lines.map((line) => line.sendCall(question, POLL_TIMEOUT_MS)));
  }

  /**
   * Grows the demo to five nodes in the background, because that takes longer than a request may. The console shows the
   * progress.
   */
  #grow(): Done {
    const { cuts, paused, down } = this.#displayedFaults();
    if (cuts.length + paused.length + down.length > 0) {
      throw new Refusal(409, 'cannot add nodes while faults are active: end them first');
    }
    if (!this.#isGrowing) {
      this.#isGrowing = true;
      this.#addNodes()
        .catch((error: unknown) =>
          this.#host.print(`could not grow the demo to five nodes: ${String(error)}`),
        )
        .finally(() => (this.#isGrowing = false));
    }
    return { text: 'The demo is growing to five nodes, with a replica of every range on each.' };
  }

  async #addNodes(): Promise<void> {
    for (let count = this.#host.nodes().length; count < GROWN_NODE_COUNT; count++)
      await this.#host.addNode();
    const line = this.#channelTo(this.#bestConnected());
    const isDone = await line?.sendCall<boolean>(
      { kind: 'copies', count: GROWN_NODE_COUNT },
      CALL_MAX_MS,
    );
    if (isDone !== true)
      throw new Error('the replica count was not changed: run ALTER CLUSTER SET (replicas = 5)');
  }
}
