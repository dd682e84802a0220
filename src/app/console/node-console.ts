/**
 * The console backend of one node. It reports the node's own state, builds cluster snapshots by querying its peers over
 * the existing connections, and manages the SQL prompt's sessions. It does no work until a client uses the console.
 */
import { LongWork } from '../../../base/long-work.ts';
import { run } from '../../../base/steps.ts';
import { admissionTest } from '../pgwire/login/other-databases.ts';
import { nodeId } from '../../../base/ids.ts';
import type { HttpAnswer } from '../../../base/env/http.ts';
import type { HistoryPoints, HistoryQuery } from '../history/metrics-history.ts';
import type { MetricsRecorder } from '../history/metrics-recorder.ts';
import type { QuorateNode } from '../node/quorate-node.ts';
import type { SqlInspector } from '../../../sql/monitoring/sql-inspector.ts';
import type { About } from './api.ts';
import { LISTED_MAX } from './bounds.ts';
import type { Call, Caller } from './calls.ts';
import { Refusal, json } from './calls.ts';
import type { Reading } from './cluster-metrics.ts';
import { readingOf } from './cluster-metrics.ts';
import { NodeReporter } from './node-report.ts';
import { Overview } from './overview.ts';
import type { RangeSelection, NodeReport } from './cluster-snapshot.ts';
import type { PeerCall } from '../../../cluster/transport/peer-message.ts';
import type { LedRange, NodeAnswer } from './reports/report.ts';
import type { PromptPorts } from './prompt/prompt-sessions.ts';
import { PromptSessions } from './prompt/prompt-sessions.ts';
import { RangeNames } from './range-names.ts';
import type { MakeReplay } from './replay-cache.ts';
import { ReplayCache } from './replay-cache.ts';
import { CONSOLE_MESSAGES } from './console-messages.ts';
import type { NodeId } from '../../../base/ids.ts';

export interface ConsolePorts extends Pick<PromptPorts, 'verifyPassword'> {
  readonly node: QuorateNode;
  readonly recorder: MetricsRecorder;
  readonly inspector: SqlInspector;
  readonly makeReplay: MakeReplay;
  /**
   * Returns why this caller may not use the SQL prompt at all, or undefined to leave the decision to the client
   * authentication rules.
   */
  readonly whyNoPrompt: (caller: Caller) => string | undefined;
}

/**
 * Minimum interval between measurements of peer round-trip times, each of which takes several exchanges with every
 * peer.
 */
const MEASURE_PEERS_MS = 10_000;

export class NodeConsole {
  readonly #ports: ConsolePorts;
  readonly #names: RangeNames;
  readonly #reporter: NodeReporter;
  readonly #overview: Overview;
  readonly #replays: ReplayCache;
  readonly #prompt: PromptSessions;
  #measureAtMs = 0;

  constructor(ports: ConsolePorts) {
    const { node, inspector } = ports;
    this.#ports = ports;
    this.#replays = new ReplayCache(ports.makeReplay, node.env.scheduler);
    this.#names = new RangeNames({ env: node.env, kv: node.kv, inspector });
    this.#reporter = new NodeReporter(node, (range) => this.#names.of(range));
    const { transport } = node;
    transport.register(CONSOLE_MESSAGES.report, (look) => this.part(look));
    transport.register(CONSOLE_MESSAGES.reading, () => this.reading());
    transport.register(CONSOLE_MESSAGES.errors, () => node.recentErrors());
    transport.register(CONSOLE_MESSAGES.history, (query) => this.history(query));
    transport.register(CONSOLE_MESSAGES.feeds, () => node.kv.openFeeds());
    transport.register(CONSOLE_MESSAGES.ranges, () => this.#ledRanges());
    this.#overview = new Overview({
      clock: node.env.clock,
      seenFrom: node.id,
      members: () => this.#members(),
      reportOf: (id, look) => transport.ask(nodeId(id), CONSOLE_MESSAGES.report, look),
      readingOf: (id) => transport.ask(nodeId(id), CONSOLE_MESSAGES.reading, null),
      historyOf: (id, query) => transport.ask(nodeId(id), CONSOLE_MESSAGES.history, query),
      faults: () => undefined,
    });
    const work = new LongWork(node.env);
    this.#prompt = new PromptSessions({
      self: node.id,
      env: node.env,
      verifyPassword: ports.verifyPassword,
      accept: (socket) => node.accept(socket),
      countFailedLogin: (sqlState, names) => node.countFailedLogin(sqlState, names),
      cancel: (processId, secret) => node.login.onCancelRequest(processId, secret),
      reports: {
        inspector,
        notableRanges: (onSilent) => this.#notableRanges(onSilent),
        rulesAdmit: (client, database) => admissionTest(node.login, client, database),
        nowMs: () => node.env.clock.wallMs(),
        yieldIfDue: () => run(work.yieldNow()),
        backupJobs: () => node.backups?.monitor.jobs(),
        keptHistory: () => node.space.monitor.list(),
        recentErrors: () => this.#askEach(CONSOLE_MESSAGES.errors),
        feeds: () => this.#askEach(CONSOLE_MESSAGES.feeds),
      },
    });
  }

  part(look: RangeSelection): NodeReport {
    const part = this.#reporter.part(look);
    if (part.isReady) void this.#names.refresh();
    return part;
  }

  reading(): Reading {
    const { node } = this.#ports;
    const now = node.env.clock.monotonicMs();
    if (now >= this.#measureAtMs) {
      this.#measureAtMs = now + MEASURE_PEERS_MS;
      node.measurePeers();
    }
    return readingOf(this.#ports.recorder.status());
  }

  history(query: HistoryQuery): HistoryPoints {
    return this.#ports.recorder.points(query);
  }

  /** Handles a console call. Rejects with `Refusal` to report an HTTP error. */
  async answer(call: Call, caller: Caller): Promise<HttpAnswer> {
    const { node, whyNoPrompt } = this.#ports;
    switch (call.kind) {
      case 'about':
        return json({ node: node.id, isDemo: false, user: caller.login?.user } satisfies About);
      case 'picture':
        return this.#overview.snapshot(call.look);
      case 'figures':
        return this.#overview.metrics();
      case 'history':
        return this.#overview.history(call.window);
      case 'fault':
        throw new Refusal(
          403,
          'fault injection is available only in the console of "quorate demo"',
        );
      case 'replay':
        if ('scenario' in call.request) return this.#replays.answer(call.request);
        throw new Refusal(
          403,
          'random simulations are available only in "quorate demo" and "quorate sim"',
        );
      case 'open': {
        const why = whyNoPrompt(caller);
        if (why !== undefined) throw new Refusal(403, why);
        if ((call.request.node ?? node.id) !== node.id) {
          throw new Refusal(
            400,
            `this is node ${node.id}: to query another node, open the console on its HTTP port`,
          );
        }
        return json(await this.#prompt.open(call.request, caller));
      }
      default:
        return json(await this.#prompt.answer(call, caller));
    }
  }

  async #notableRanges(onSilent: (node: number) => void): Promise<readonly LedRange[]> {
    const all = await this.#askEach(CONSOLE_MESSAGES.ranges);
    for (const { node, answer } of all) if (answer === undefined) onSilent(node);
    return notable(all.flatMap(({ answer }) => answer ?? []));
  }

  async #askEach<Answer>(message: PeerCall<null, Answer>): Promise<readonly NodeAnswer<Answer>[]> {
    const members = this.#members();
    const answers = await this.#ports.node.transport.askAll(members, message, null);
    return members.map((node, i) => ({ node, answer: answers[i] }));
  }

  #members(): readonly NodeId[] {
    return this.#ports.node.membership.current.nodes.map(({ id }) => id);
  }

  #ledRanges(): readonly LedRange[] {
    const { store, placement, id: leader } = this.#ports.node;
    const led = store.inKeyOrder().filter(({ raft }) => raft.isLeader);
    return notable(
      led.map((group) => {
        const { bytes = 0, load = 0 } = placement.factsOf(group) ?? {};
        const { rangeId: id, start, end } = group.state.descriptor;
        return { id, start, end, leader, bytes, requestsPerSecond: Math.round(load) };
      }),
    );
  }
}

/** Selects the ranges to list: the busiest first, then the largest. */
function notable(ranges: readonly LedRange[]): readonly LedRange[] {
  const busiest = ranges
    .filter(({ requestsPerSecond }) => requestsPerSecond > 0)
    .sort((a, b) => b.requestsPerSecond - a.requestsPerSecond)
    .slice(0, LISTED_MAX / 2);
  const largest = ranges.toSorted((a, b) => b.bytes - a.bytes);
  return [...new Set([...busiest, ...largest])].slice(0, LISTED_MAX);
}
