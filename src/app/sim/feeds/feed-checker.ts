/**
 * Runs feeds beside the workloads of a simulation. Four subscriptions follow all keys, a few random spans, a single
 * key, and the rows of all tables. A separate writer adds commits with equal timestamps, which are otherwise rare.
 */
import type { RaftGroup } from '../../../../cluster/store/raft-group.ts';
import type { BulkSizes } from '../../../../base/bulk-sizes.ts';
import { SYSTEM_SPAN, TABLES_SPAN } from '../../../../base/kv/keyspace.ts';
import { pointSpan, type Key, type Span } from '../../../../base/span.ts';
import { TS_ZERO, addMs, maxTimestamp, type Timestamp } from '../../../../base/timestamp.ts';
import type { NodeSettings } from '../../node/config.ts';
import type { EmbeddedCluster, Machine } from '../cluster.ts';
import { Violation, type Workload } from '../workload.ts';
import { seededRandom } from '../world.ts';
import type { CommitLog } from './commit-log.ts';
import { KeyConsumer } from './key-consumer.ts';
import { NodeVisit } from './node-visit.ts';
import { RowConsumer } from './row-consumer.ts';
import { Subscription, type SubscriptionContext } from './subscription.ts';

/** Two keys in different ranges, between the areas that the database uses. */
const TIE_KEYS = ['\x0fa\x01', '\x0fb\x01'] as [Key, Key];
const TIE_SPLIT = '\x0fb' as Key;
const TIE_MAX_MS = 600;
const CATCH_UP_MS = 120_000;
/** How long the idle cluster is observed for ranges that wake. */
const IDLE_MS = 3000;
const IN_FLIGHT_MS = 10;

/** Fraction of the runs with random workloads that have feeds. */
const FEEDS_SHARE = 0.4;

/**
 * Decides whether a run has feeds, from a separate random stream. If so, returns sizes with which a few rows fill a
 * batch or spill, and in half of the runs a retention that only a protected consumer can outlast.
 */
export function drawFeeds(
  run: {
    readonly seed: number;
    readonly workloads?: readonly Workload[] | undefined;
    readonly hasFeeds?: boolean | undefined;
  },
  isBulk: boolean,
): { sizes: Partial<BulkSizes>; settings: Partial<NodeSettings> } | undefined {
  const random = seededRandom(run.seed + 4);
  const isDrawn = random.next() < FEEDS_SHARE && run.workloads === undefined;
  if (!(run.hasFeeds ?? isDrawn)) return undefined;
  // A bulk workload writes thousands of keys, and a page costs a round trip.
  const leastBytes = isBulk ? 4000 : 300;
  return {
    sizes: {
      feedBatchBytes: leastBytes << random.int(0, 4),
      feedSpoolBytes: leastBytes << random.int(2, 5),
    },
    settings: random.next() < 0.5 ? { retentionMs: 5000 } : {},
  };
}

export class FeedChecker {
  readonly #cluster: EmbeddedCluster;
  readonly #log: CommitLog;
  readonly #fail: (error: unknown) => void;
  #subscriptions: Subscription[] = [];
  #running: Promise<void>[] = [];
  #phase: ReturnType<SubscriptionContext['phase']> = 'faults';

  constructor(cluster: EmbeddedCluster, log: CommitLog, fail: (error: unknown) => void) {
    this.#cluster = cluster;
    this.#fail = fail;
    this.#log = log;
  }

  /** Starts the feeds, once the workloads have created their tables. */
  async start(): Promise<void> {
    const cluster = this.#cluster;
    const log = this.#log;
    const split = (visit: NodeVisit): Promise<void> => visit.kv.splitAt(TIE_SPLIT, visit.signal);
    await cluster.world.settle(NodeVisit.run(cluster.world, cluster.at(1), split));
    const context = { cluster, log, phase: () => this.#phase, fail: this.#fail };
    const everything = { start: SYSTEM_SPAN.start, end: TABLES_SPAN.end };
    const wantsOld = cluster.world.random.next() < 0.5;
    const rows = new RowConsumer(log);
    this.#subscriptions = [
      new Subscription(context, new KeyConsumer(log, [everything], true), 'all keys'),
      new Subscription(context, new KeyConsumer(log, this.#someSpans(), wantsOld)),
      new Subscription(context, new KeyConsumer(log, [pointSpan(TIE_KEYS[1])], !wantsOld)),
      ...(rows.spans.length === 0 ? [] : [new Subscription(context, rows, 'rows')]),
    ];
    this.#running = this.#subscriptions.map((each) => each.run().catch(this.#fail));
    this.#writeTies().catch(this.#fail);
  }

  observe(): void {
    if (this.#phase === 'over') return;
    for (const subscription of this.#subscriptions) subscription.checkThresholds();
  }

  /** Stops the writes and stalls. The feeds go on. */
  calm(): void {
    this.#phase = 'calm';
  }

  /** Checks that every feed reaches the present in the healed and idle cluster, and then wakes no range. */
  async finish(hasFailed: () => boolean): Promise<void> {
    const { world, machines } = this.#cluster;
    // Slow storage otherwise lasts to the end. A backlog in tiny pages and blocks would then take hours to scan.
    for (const machine of machines) machine.storageDelayMs = undefined;
    const target = this.#groups().reduce(
      (ts, { state }) => maxTimestamp(ts, state.lastWriteTs),
      TS_ZERO,
    );
    const haveArrived = (): boolean =>
      this.#subscriptions.every(({ resolved }) => resolved >= target);
    if (!(await world.run(CATCH_UP_MS, () => hasFailed() || haveArrived()))) {
      const resolved = this.#subscriptions.map((each) => each.resolved).join(', ');
      throw new Violation(
        `the feeds are at ${resolved} and do not reach ${target} after all faults have ended\n${this.#cluster.describe()}`,
      );
    }
    await this.#checkQuiescence();
    this.#phase = 'over';
    await world.settle(Promise.all(this.#running));
  }

  /** A range may wake for a new log entry, such as a GC threshold, or for a range request. A pull is neither. */
  async #checkQuiescence(): Promise<void> {
    // A coalesced heartbeat that overtakes another one wakes its ranges (LEASE-6), so frames must stay in order.
    const { net, world } = this.#cluster;
    net.faults = { ...net.faults, delayMinMs: net.faults.delayMaxMs };
    await world.run(IN_FLIGHT_MS);
    // A follower that is awake, as after a repair, wakes its leader with its next heartbeat reply.
    const awake = new Set(
      this.#groups().flatMap(({ quiet, rangeId }) => (quiet === undefined ? rangeId : [])),
    );
    const quiescent = this.#groups().filter(
      ({ raft, rangeId }) => raft.isLeader && !awake.has(rangeId),
    );
    const before = quiescent.map((group) => ({
      group,
      quiet: group.quiet,
      index: group.raft.lastIndex,
    }));
    const requested = new Set<number>();
    for (const { store } of this.#cluster.alive().flatMap(({ node }) => node ?? [])) {
      const handle = store.handle.bind(store);
      store.handle = (request, ...rest) => {
        requested.add(request.rangeId);
        return handle(request, ...rest);
      };
    }
    await world.run(IDLE_MS);
    for (const { group, quiet, index } of before) {
      if (group.quiet === quiet || group.raft.lastIndex !== index || group.isRetired) continue;
      if (requested.has(group.rangeId)) continue;
      throw new Violation(`range ${group.rangeId} woke in an idle cluster that only serves feeds`);
    }
  }

  #groups(): RaftGroup[] {
    return this.#cluster.alive().flatMap(({ node }) => [...(node?.store.groups() ?? [])]);
  }

  /** Returns one or two spans whose bounds are random keys, often in the middle of a table. */
  #someSpans(): Span[] {
    const { random } = this.#cluster.world;
    const keys = this.#log.keys();
    const drawn = [0, 1, 2].flatMap(() => keys[random.int(0, keys.length - 1)] ?? []);
    const [a = TIE_KEYS[0], b = TABLES_SPAN.end, c, d] = [
      ...new Set([TIE_KEYS[0], ...drawn]),
    ].sort();
    const first = { start: a, end: b };
    return c === undefined ? [first] : [first, { start: c, end: d ?? TABLES_SPAN.end }];
  }

  /** Writes each tie key at its leader in the same instant, after giving both leaders the same clock reading. */
  async #writeTies(): Promise<void> {
    const { world } = this.#cluster;
    for (let count = 0; this.#phase === 'faults'; count++) {
      const clocks = this.#cluster.alive().flatMap(({ node }) => node?.hlc.read() ?? []);
      const ts = addMs(clocks.reduce(maxTimestamp, TS_ZERO), 2);
      for (const key of TIE_KEYS) this.#write(key, count, ts).catch(this.#fail);
      await new Promise<void>((resolve) => world.after(world.random.int(1, TIE_MAX_MS), resolve));
    }
  }

  #write(key: Key, count: number, clockTs: Timestamp): Promise<void> {
    const machine = this.#leaderOf(key);
    return NodeVisit.run(this.#cluster.world, machine, (visit) =>
      visit.inTransaction(async (txn) => {
        machine?.node?.hlc.forward(clockTs);
        await txn.put(key, Buffer.from(String(count)), undefined);
        await txn.commit();
      }),
    );
  }

  /** Returns the leader with the highest term. */
  #leaderOf(key: Key): Machine | undefined {
    const termAt = ({ node }: Machine): number => {
      const raft = node?.store.groupAt(key)?.raft;
      return raft?.isLeader === true ? raft.term : 0;
    };
    return this.#cluster.alive().sort((a, b) => termAt(b) - termAt(a))[0];
  }
}
