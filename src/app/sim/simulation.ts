/**
 * One run of the deterministic simulator: a cluster, clients, faults and checkers, all derived from one seed. The
 * configuration (sizes, limits, clocks, faults, workloads) is random too, so many seeds together reach cases that no
 * fixed configuration would (swarm testing). With the same code, seed and options, a run always produces the same
 * trace.
 */
import process from 'node:process';
import { PROCESS_CACHES } from '../../../base/cache/process-cache.ts';
import type { Probe } from '../../../base/sim-hooks/probe.ts';
import type { Random } from '../../../base/env/env.ts';
import { nameOf } from '../check/anomaly.ts';
import { checkTransactions, explain } from '../check/check-history.ts';
import type { Transaction } from '../check/history.ts';
import type { Key } from '../../../base/span.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { DEFAULT_SETTINGS } from '../node/config.ts';
import type { NodeSettings } from '../node/config.ts';
import { ClockChecker } from './clock-checker.ts';
import { ReplicaChecker } from './checkers.ts';
import { ConnectionLost, SimClient, isExpected } from './client.ts';
import { EmbeddedCluster } from './cluster.ts';
import { FaultInjector } from './faults.ts';
import {
  drawBatching,
  drawGossip,
  drawContention,
  drawMemory,
  drawShortcuts,
} from './drawn-settings.ts';
import {
  SHORT_HORIZONS_MS,
  shortenOutcomeHorizon,
  restoreOutcomeHorizon,
} from './short-horizon.ts';
import { withProbes } from './probes.ts';
import { RaftChecker } from './raft-checker.ts';
import { Recorder } from './recorder.ts';
import type { Reshape } from './reshaper.ts';
import { RESHAPES, AGGRESSIVE_PLACEMENT } from './reshaper.ts';
import type { ThresholdValues } from './shrunk-thresholds.ts';
import { drawThresholds, valuesOf, withThresholds } from './shrunk-thresholds.ts';
import type { BulkSizes } from '../../../base/bulk-sizes.ts';
import { BackupChecker, drawBackups } from './backups/backup-checker.ts';
import { CommitLog } from './feeds/commit-log.ts';
import { FeedChecker, drawFeeds } from './feeds/feed-checker.ts';
import type { SmallBulk } from './small-bulk.ts';
import { bulkThresholds, drawSmallBulk } from './small-bulk.ts';
import type { Workload, WorkloadContext } from './workload.ts';
import { Violation } from './workload.ts';
import { WORKLOADS } from './workloads/index.ts';
import { SimWorld, seededRandom } from './world.ts';
import type { Fault } from './fault-kinds.ts';
import { FAULTS, LOSSES } from './fault-kinds.ts';

export interface SimulationOptions {
  readonly seed: number;
  /** `nodes`, `workloads` and `faults` are chosen randomly from the seed unless they are given. */
  readonly nodes?: number | undefined;
  readonly workloads?: readonly Workload[] | undefined;
  readonly faults?: readonly Fault[] | undefined;
  /**
   * Topology changes to make. By default there are none if `faults` is given, and otherwise they are chosen randomly.
   */
  readonly reshapes?: readonly Reshape[] | undefined;
  /** The nodes that join the founders before the run. A few clients then count as a crowd (base/delegates.ts). */
  readonly joining?: number | undefined;
  /** Maximum think time of a client between two workload steps. */
  readonly thinkMs?: number | undefined;
  /** Overrides the randomly chosen node settings. */
  readonly settings?: Partial<NodeSettings> | undefined;
  /**
   * The thresholds to shrink (base/thresholds.ts). By default, half of the seeds shrink a random combination. Workloads,
   * feeds and backups also shrink those that they need, even with `none`. Only given values replace theirs.
   */
  readonly thresholds?: 'none' | 'all' | ThresholdValues | undefined;
  /** The number of row locks after which a transaction gets span locks. Overrides the random choice. */
  readonly rowLocks?: number | undefined;
  /** See `EmbeddedCluster.serializableEvery`. Overrides the random choice. */
  readonly serializableEvery?: number | undefined;
  /** Gives all nodes the same wall clock, unless a fault changes it. */
  readonly hasExactClocks?: boolean | undefined;
  /** Whether feeds run beside the workloads. By default they do in some of the runs with random workloads. */
  readonly hasFeeds?: boolean | undefined;
  /** Whether backups and restores run beside the workloads, with the same default. */
  readonly hasBackups?: boolean | undefined;
  /** Duration of the fault injection phase, in virtual minutes. */
  readonly minutes: number;
  /** How long the clients go on after the faults have ended. This is most of a short run's cost. */
  readonly calmMs?: number;
  /** Called with each line of the fault log as it is written. */
  readonly onStory?: ((line: string, what: string) => void) | undefined;
  readonly watcher?: ((cluster: EmbeddedCluster) => RunWatcher) | undefined;
}

/** Observes a run. It must not change the run. */
export interface RunWatcher {
  /** Called when a transaction of the recorded history begins or ends. */
  onTransaction(process: number, isBeginning: boolean): void;
  /**
   * Called for the first failure during the run. History anomalies are not reported here, because the history is
   * checked after the run.
   */
  onFailure(message: string): void;
}

export interface SimulationReport {
  readonly seed: number;
  /** Description of the failure, or undefined if the run passed. */
  readonly failure: string | undefined;
  /**
   * Virtual time at which the failure was detected. Undefined if the run passed or only the final history check failed.
   */
  readonly failedAtMs: number | undefined;
  /** The transactions of the first anomaly, if the history check found the failure. */
  readonly suspects: readonly Transaction[];
  readonly story: readonly string[];
  /** Description of the randomly chosen configuration. */
  readonly setting: string;
  /** The values that resulted from the option `thresholds`. Passing them as that option repeats the run. */
  readonly thresholds: ThresholdValues;
  readonly traceHash: number;
  readonly virtualMs: number;
  /** Number of workload steps that clients completed, whether or not their transactions committed. */
  readonly steps: number;
  readonly transactions: Readonly<Record<'ok' | 'fail' | 'info', number>>;
  readonly faults: ReadonlyMap<Fault, number>;
  /** The coverage probes that the run reached. */
  readonly reached: ReadonlySet<Probe>;
}

/** Time that a healed cluster gets to finish all outstanding work. */
const DRAIN_MS = 60_000;
const CALM_MS = 10_000;
/**
 * Replicas are compared less often than Raft state is checked: divergence is permanent, while leaders and uncommitted
 * entries are transient.
 */
const REPLICAS_EVERY_MS = 500;
const RAFT_EVERY_MS = 50;
const LEFTOVERS_EVERY_MS = 100;
/** Maximum tries for a final check, which can fail while recovery is still in progress. */
const AUDITS_MAX = 5;
/**
 * Workloads that are chosen from a separate random stream, each with its probability. Applies to runs with random
 * workloads.
 */
const OPTIONAL_WORKLOADS = new Map([
  ['pipelining', 0.2],
  ['advisory-locks', 0.2],
  ['loads', 0.1],
  ['routines', 0.1],
  ['deferred-updates', 0.1],
  ['predicates', 0.3],
  ['table-changes', 0.2],
  ['coord', 0.1],
  ['etcd', 0.1],
  ['slots', 0.1],
  ['subscription', 0.1],
  ['tallies', 0.15],
  ['inserts', 0.15],
  ['rewrites', 0.08],
  ['outbox', 0.05],
  ['documents', 0.08],
  ['privileges', 0.15],
]);
/** Fraction of runs in which single-row changes are deferred to the commit even without contention. */
const DEFERRING_SHARE = 0.5;
/** Fraction of random-fault runs that change membership and replica placement. */
const RESHAPING_SHARE = 0.4;
/** Only runs without leases get frozen machines. */
const FREEZING_SHARE = 0.4;
const LEASES_SHARE = 0.3;
/** Fraction of random-fault runs that corrupt stored values. These runs have no other fault that loses data. */
const FLIPPING_SHARE = 0.15;
/** Fraction of random-fault runs in which engine and file operations take virtual time. */
const SLOW_STORAGE_SHARE = 0.5;
/** Fraction of random-fault runs in which connections take time to open and are occasionally reset. */
const RESETTING_SHARE = 0.3;
/**
 * Fraction of random-fault runs with a short outcome horizon, so that transaction outcomes are forgotten within
 * seconds.
 */
const SHORT_HORIZON_SHARE = 0.4;
/** Fraction of runs with splits in which the new right range's first election is delayed. */
const DELAYED_SPLIT_ELECTION_SHARE = 0.4;
/** Fraction of random-fault runs in which a leader is deposed in every round without learning it. */
const HIDDEN_TRANSFER_SHARE = 0.15;
/** Fraction of random-fault runs in which the node with the fastest clock reaches most other nodes slowly. */
const SLOW_OUTBOUND_SHARE = 0.1;
/**
 * Idle time before a range quiesces, chosen by the seed in rotation. The short values let ranges quiesce between two
 * requests.
 */
const QUIESCE_AFTER_MS = [DEFAULT_SETTINGS.quietAfterMs, 500, 100];
/** One in this many runs with random workloads uses span locks in all workloads. */
const SPAN_LOCKS_EVERY = 4;
/** Row lock limits so low that most transactions get span locks, some from their first row. */
const FEW_ROW_LOCKS = [0, 1, 2, 10, 30];
/** Fraction of runs that shrink a random combination of thresholds. */
const SHRINKING_SHARE = 0.5;
/** Runs with only sealed blocks, with none, and with both kinds. */
const SERIALIZABLE_EVERY = [0, 1, 2];
/** The smallest choice for `thinkMs`. Clients with this think time keep a cluster busy. */
export const THINK_MIN_MS = 60;

export async function simulate(options: SimulationOptions): Promise<SimulationReport> {
  return new Simulation(options).run();
}

class Simulation {
  readonly #options: SimulationOptions;
  readonly #world: SimWorld;
  readonly #cluster: EmbeddedCluster;
  readonly #workloads: readonly Workload[];
  readonly #injector: FaultInjector;
  readonly #checker: ReplicaChecker;
  readonly #feeds: FeedChecker | undefined;
  readonly #backups: BackupChecker | undefined;
  readonly #history: Recorder;
  readonly #commits = new CommitLog();
  readonly #settings: Partial<NodeSettings>;
  /**
   * Additional SQLSTATEs that clients must tolerate: `72000` (snapshot too old) if the run overrides version retention.
   */
  readonly #toleratedSqlStates: readonly string[];
  readonly #setting: string;
  readonly #bulk: SmallBulk | undefined;
  readonly #shrunk: ThresholdValues;
  /** `#shrunk`, and the thresholds that the workloads need. */
  readonly #thresholds: ThresholdValues;
  readonly #horizonMs: number | undefined;
  readonly #thinkMs: number;
  readonly #reached = new Set<Probe>();
  readonly #watcher: RunWatcher | undefined;
  #failure: unknown;
  #failedAtMs: number | undefined;
  #hasHealed = false;
  #isOver = false;
  #steps = 0;

  constructor(options: SimulationOptions) {
    this.#options = options;
    this.#world = new SimWorld(options.seed);
    const { random } = this.#world;
    const size = options.nodes ?? pick(random, [3, 3, 3, 5]);
    const drawn = {
      ...drawSettings(random),
      ...drawShortcuts(seededRandom(options.seed + 11)),
      ...drawContention(seededRandom(options.seed + 35)),
      ...drawGossip(seededRandom(options.seed + 17)),
      deferAfterWaits: drawDeferring(options.seed),
      quietAfterMs: QUIESCE_AFTER_MS[options.seed % QUIESCE_AFTER_MS.length] ?? 0,
    };
    const { hasExactClocks = false } = options;
    const skewMaxMs = hasExactClocks ? 0 : pick(random, [0, 1000, 120_000, 3e10]);
    // Leases depend on bounded clock rate error, so only runs without them get a large error, or frozen machines.
    const usesLeases = (options.settings?.usesLeases ?? drawn.usesLeases) === true;
    const rateErrorMax = hasExactClocks ? 0 : usesLeases ? pick(random, [0, 0.03]) : 0.3;
    const ownRandom = seededRandom(options.seed + 2);
    const { kinds, reshapes } = drawFaults(options, random, ownRandom, usesLeases);
    const workloads = options.workloads ?? drawWorkloads(random, options.seed);
    this.#thinkMs = options.thinkMs ?? pick(random, [THINK_MIN_MS, 300, 1500]);
    this.#bulk = workloads.some(({ isBulk }) => isBulk) ? drawSmallBulk(random) : undefined;
    const feeds = drawFeeds(options, this.#bulk !== undefined);
    const backups = drawBackups(options, this.#bulk !== undefined);
    const sizes = { ...feeds?.sizes, ...drawRowLocks(options), ...drawCrowds(options) };
    for (const workload of workloads) Object.assign(sizes, workload.sizes);
    const needed = { ...this.#bulk?.thresholds, ...backups?.thresholds, ...bulkThresholds(sizes) };
    this.#shrunk = drawShrunk(options, needed);
    this.#thresholds = { ...needed, ...this.#shrunk };
    const shrunkCount = Object.keys(this.#shrunk).length;
    this.#horizonMs = kinds.includes('short outcome horizon')
      ? pick(ownRandom, SHORT_HORIZONS_MS)
      : undefined;
    const placement = reshapes.includes('placement') ? AGGRESSIVE_PLACEMENT : {};
    const settings = {
      ...drawn,
      ...(shrunkCount > 0 ? drawMemory(seededRandom(options.seed + 43)) : {}),
      ...placement,
      ...feeds?.settings,
      ...backups?.settings,
      ...this.#bulk?.settings,
      ...options.settings,
    };
    this.#settings = settings;
    this.#toleratedSqlStates = settings.retentionMs === undefined ? [] : ['72000'];
    const hasScratch =
      this.#bulk !== undefined || feeds !== undefined || backups !== undefined || shrunkCount > 0;
    this.#cluster = new EmbeddedCluster(this.#world, {
      size,
      settings,
      skewMaxMs,
      rateErrorMax,
      hasScratch,
    });
    this.#cluster.serializableEvery =
      options.serializableEvery ?? pick(seededRandom(options.seed + 47), SERIALIZABLE_EVERY);
    this.#history = new Recorder(this.#world);
    const watcher = options.watcher?.(this.#cluster);
    this.#watcher = watcher;
    this.#history.onTransaction = watcher?.onTransaction.bind(watcher);
    const log = this.#commits;
    if (feeds || backups || workloads.some(({ usesCommits }) => usesCommits))
      this.#cluster.onStart = (node) => log.watch(node);
    const fail = (error: unknown): void => this.#fail(error);
    this.#feeds = feeds && new FeedChecker(this.#cluster, log, fail);
    this.#backups = backups && new BackupChecker(this.#cluster, log, fail);
    this.#workloads = [...workloads, ...(this.#backups?.workloads ?? [])];
    this.#checker = new ReplicaChecker(this.#cluster);
    this.#injector = new FaultInjector(this.#world, this.#cluster, {
      kinds,
      reshapes,
      ownRandom,
      split: () => void this.#split(),
      onStory: options.onStory,
    });
    this.#setting =
      `${size + (options.joining ?? 0)} nodes; ${this.#workloads.map(({ name }) => name).join(', ')}${feeds ? ', with feeds' : ''}; ${JSON.stringify({ ...settings, ...needed, horizonMs: this.#horizonMs })}; ` +
      `further thresholds shrunk: ${shrunkCount}; serializableEvery: ${this.#cluster.serializableEvery}; ` +
      `think time up to ${this.#thinkMs} ms; clock skew up to ${skewMaxMs} ms, clock rate error up to ${rateErrorMax}; faults: ${[...kinds, ...reshapes].join(', ') || 'none'}`;
  }

  async run(): Promise<SimulationReport> {
    // An unhandled rejection fails the run, because it would terminate a real node's process.
    const onRejection = (error: unknown): void => this.#fail(error);
    process.on('unhandledRejection', onRejection);
    // A shrunk pool evicts entries, and which ones must not depend on earlier runs.
    PROCESS_CACHES.shrinkTo(0);
    try {
      await withProbes(this.#reached, () =>
        withThresholds(
          ({ name }) => this.#thresholds[name],
          () => this.#play(),
        ),
      );
    } catch (error) {
      this.#fail(error);
    } finally {
      process.off('unhandledRejection', onRejection);
      restoreOutcomeHorizon();
    }
    const verdict = checkTransactions(this.#history.transactions);
    const [anomaly] = this.#failure === undefined ? verdict.anomalies : [];
    const named = new Set(anomaly?.story.join(' ').split(/\W+/));
    if (!verdict.isStrictlySerializable) this.#failure ??= new Violation(explain(verdict));
    const { traceHash, nowMs } = this.#world;
    return {
      seed: this.#options.seed,
      failure: this.#failure === undefined ? undefined : this.#describeFailure(this.#failure),
      failedAtMs: this.#failedAtMs,
      suspects: this.#history.transactions.filter((txn) => named.has(nameOf(txn))),
      story: this.#injector.story,
      setting: this.#setting,
      thresholds: this.#shrunk,
      traceHash,
      virtualMs: nowMs,
      steps: this.#steps,
      transactions: verdict.counts,
      faults: this.#injector.counts,
      reached: this.#reached,
    };
  }

  /** Records a failure. Only the first failure of a run is kept. */
  #fail(error: unknown): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#failedAtMs = this.#world.nowMs;
    this.#watcher?.onFailure(error instanceof Error ? error.message : String(error));
  }

  #describeFailure(failure: unknown): string {
    if (failure instanceof Violation) return failure.message;
    return `${failure instanceof Error ? (failure.stack ?? failure.message) : String(failure)}\n${this.#cluster.describe()}`;
  }

  async #play(): Promise<void> {
    const { random } = this.#world;
    await this.#cluster.start();
    for (let left = this.#options.joining ?? 0; left > 0; left--) await this.#cluster.join();
    const clients: Promise<void>[] = [];
    for (const workload of this.#workloads) {
      const client = await this.#world.settle(this.#connect(1));
      await this.#world.settle(workload.setUp(client, this.#context()));
      client.close();
    }
    await this.#feeds?.start();
    this.#backups?.start(this.#feeds === undefined);
    if (this.#horizonMs !== undefined) shortenOutcomeHorizon(this.#cluster, this.#horizonMs);
    const raftChecker = new RaftChecker(this.#cluster);
    const { maxClockAheadMs = DEFAULT_SETTINGS.maxClockAheadMs } = this.#settings;
    const clockChecker = new ClockChecker(
      this.#world,
      this.#cluster,
      maxClockAheadMs,
      this.#options.joining,
    );
    this.#observePeriodically(RAFT_EVERY_MS, () => raftChecker.observe());
    this.#observePeriodically(RAFT_EVERY_MS, () => clockChecker.observe());
    this.#observePeriodically(REPLICAS_EVERY_MS, () => this.#checker.observe());
    if (this.#feeds) this.#observePeriodically(REPLICAS_EVERY_MS, () => this.#feeds?.observe());
    if (this.#backups) this.#observePeriodically(REPLICAS_EVERY_MS, () => this.#backups?.observe());
    for (const workload of this.#workloads) {
      for (let i = 0; i < workload.clients; i++) clients.push(this.#runClient(workload));
    }
    const all = Promise.all(clients);
    all.catch((error: unknown) => this.#fail(error));
    const end = this.#world.nowMs + this.#options.minutes * 60_000;
    while (this.#world.nowMs < end) {
      await this.#pass(random.int(300, 3000));
      await this.#injector.next();
    }
    this.#backups?.heal();
    await this.#injector.heal();
    this.#hasHealed = true;
    await this.#pass(this.#options.calmMs ?? CALM_MS);
    this.#isOver = true;
    this.#feeds?.calm();
    await this.#world.settle(all, DRAIN_MS);
    for (const workload of this.#workloads)
      if (workload.finish !== undefined) await this.#world.settle(this.#audit(workload, 'finish'));
    // Stop the placement controller, so that replicas do not move while they are compared.
    for (const { node } of this.#cluster.alive()) node?.placement.stop();
    await this.#injector.flips?.readDamaged();
    await this.#backups?.finish();
    await this.#drain();
    if (this.#feeds !== undefined) {
      await this.#feeds.finish(() => this.#hasFailed());
      await this.#drain();
    }
    for (const workload of this.#workloads)
      await this.#world.settle(this.#audit(workload, 'check'));
    // This releases every protection, so it must follow the checks that read slots and watches.
    if (this.#backups !== undefined) {
      await this.#backups.checkLeftovers();
      await this.#drain();
    }
    await this.#checker.compareVersions(this.#world);
    await this.#checker.checkNoOrphanedRows(this.#world);
    await this.#checker.checkLargeValues(this.#world);
    await this.#checker.checkNoOrphanedParts(this.#world);
    await this.#world.settle(this.#writeEverywhere(), DRAIN_MS);
    this.#throwFailure();
  }

  /**
   * Checks that every range accepts a write through each node that has a replica of it. This must run last, because the
   * written keys belong to no table.
   */
  async #writeEverywhere(): Promise<void> {
    for (const { node } of this.#cluster.alive()) {
      for (const { state } of node?.store.groups() ?? []) {
        const key = `${state.descriptor.start}\0` as Key;
        for (let tries = 1; node !== undefined && !(await this.#writeOnce(node.kv, key)); tries++) {
          if (tries >= AUDITS_MAX)
            throw new Violation(
              `range ${state.rangeId} does not accept writes after all faults have ended`,
            );
          await this.#pause(1000);
        }
      }
    }
  }

  async #writeOnce(kv: KvClient, key: Key): Promise<boolean> {
    const { signal } = new AbortController();
    const txn = kv.begin({ txnMaxBytes: 1000, signal });
    try {
      await txn.put(key, new Uint8Array(1), undefined);
      await txn.commit();
      return true;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return false;
    } finally {
      txn.rollback();
    }
  }

  /** Advances virtual time by `ms`. Stops early and throws if the run fails. */
  async #pass(ms: number): Promise<void> {
    await this.#world.run(ms, () => this.#hasFailed());
    this.#throwFailure();
  }

  #hasFailed(): boolean {
    return this.#failure !== undefined || this.#cluster.fatal.length > 0;
  }

  #throwFailure(): void {
    if (this.#cluster.fatal.length > 0) this.#fail(this.#cluster.fatal[0]);
    if (this.#failure !== undefined) throw this.#failure as Error;
  }

  #observePeriodically(everyMs: number, observe: () => void): void {
    try {
      observe();
    } catch (error) {
      this.#fail(error);
    }
    this.#world.after(everyMs, () => this.#observePeriodically(everyMs, observe));
  }

  /**
   * Waits until the cluster has released the locks of closed sessions and resolved all undecided transactions. Fails
   * after `DRAIN_MS`.
   */
  async #drain(): Promise<void> {
    const end = this.#world.nowMs + DRAIN_MS;
    for (let left = this.#checker.leftovers(); left.length > 0; left = this.#checker.leftovers()) {
      if (this.#world.nowMs >= end) {
        const what = left.join('; ');
        throw new Violation(
          `the cluster did not settle within ${DRAIN_MS} ms after the workloads ended: ${what}\n${this.#cluster.describe()}`,
        );
      }
      await this.#pass(LEFTOVERS_EVERY_MS);
    }
  }

  async #audit(workload: Workload, phase: 'finish' | 'check'): Promise<void> {
    for (let tries = 1; workload[phase] !== undefined; tries++) {
      const client = await this.#connect(this.#cluster.alive()[0]?.id);
      try {
        await workload[phase](client, this.#context());
        return;
      } catch (error) {
        // Retry expected errors: this check may be the first read to discover corrupted data on a node.
        const isTriedAgain =
          error instanceof ConnectionLost || isExpected(error, this.#toleratedSqlStates);
        if (!isTriedAgain || tries >= AUDITS_MAX) throw error;
        await this.#pause(1000);
      } finally {
        client.close();
      }
    }
  }

  /* ---------- clients ---------- */

  #context(): WorkloadContext {
    return {
      random: this.#world.random,
      history: this.#history,
      cluster: this.#cluster,
      commits: this.#commits,
      hasHealed: () => this.#hasHealed,
      pause: (ms) => this.#pause(ms),
      fail: (message) => {
        throw new Violation(message);
      },
    };
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.after(ms, resolve));
  }

  #connect(node?: number): Promise<SimClient> {
    const { random } = this.#world;
    const id = node ?? pick(random, this.#cluster.members()).id;
    return SimClient.connect(this.#world, this.#cluster, id, this.#toleratedSqlStates);
  }

  async #runClient(workload: Workload): Promise<void> {
    const { random } = this.#world;
    const context = this.#context();
    let client: SimClient | undefined;
    while (!this.#isOver) {
      await this.#pause(random.int(1, this.#thinkMs));
      try {
        client ??= await this.#connect();
        await workload.step(client, context);
        this.#steps++;
      } catch (error) {
        if (!(error instanceof ConnectionLost) && !isExpected(error, this.#toleratedSqlStates))
          throw error;
      }
      if (client?.isLost === true || random.next() < 0.03) {
        client?.close();
        client = undefined;
      }
    }
    client?.close();
  }

  async #split(): Promise<void> {
    const { random } = this.#world;
    const statements = this.#workloads.flatMap((workload) => workload.splits?.(random) ?? []);
    const text = statements[random.int(0, Math.max(0, statements.length - 1))];
    if (text === undefined) return;
    try {
      const client = await this.#connect();
      await client.query(text).finally(() => client.close());
    } catch (error) {
      // Also tolerate errors that reject the split point, for example because it is already a range boundary.
      if (
        !(error instanceof ConnectionLost) &&
        !isExpected(error, [...this.#toleratedSqlStates, '55000', '42P17'])
      ) {
        this.#fail(error);
      }
    }
  }
}

function pick<T>(random: Random, from: readonly T[]): T {
  const found = from[random.int(0, from.length - 1)];
  if (found === undefined) throw new Error('cannot pick from an empty list');
  return found;
}

function drawSettings(random: Random): Partial<NodeSettings> {
  // Very small limits, which cause constant checkpoints, immediate log truncation and evictions.
  const tight = {
    memoryTableBytes: 20_000,
    raftTailBytes: 2_000,
    logSegmentBytes: 16_384,
    pageBytes: 16_000,
    headCacheBytes: 64_000,
  };
  return {
    ...(random.next() < 0.4 ? tight : {}),
    usesLeases: random.next() < LEASES_SHARE,
    ...drawBatching(random, 0.9),
    checkpointSpreadMs: pick(random, [0, 500, 15_000]),
    // Safety must not depend on this limit (CLOCK-4), so some runs make it very loose.
    maxClockAheadMs: pick(random, [500, 60_000]),
  };
}

/**
 * Chooses `deferAfterWaits`. It uses a separate random stream, so the other random choices of a seed are unaffected.
 */
function drawDeferring(seed: number): number {
  const random = seededRandom(seed);
  random.next();
  return random.next() < DEFERRING_SHARE ? 0 : DEFAULT_SETTINGS.deferAfterWaits;
}

function drawFaults(
  { seed, faults, reshapes: given }: SimulationOptions,
  random: Random,
  ownRandom: Random,
  usesLeases: boolean,
): { readonly kinds: readonly Fault[]; readonly reshapes: readonly Reshape[] } {
  if (faults !== undefined) return { kinds: faults, reshapes: given ?? [] };
  const kinds: Fault[] = FAULTS.filter(() => random.next() < 0.3);
  const lasting = seededRandom(seed + 3);
  if (lasting.next() < SLOW_STORAGE_SHARE) kinds.push('slow storage');
  if (lasting.next() < RESETTING_SHARE) kinds.push('reset connections');
  if (lasting.next() < SHORT_HORIZON_SHARE) kinds.push('short outcome horizon');
  if (lasting.next() < DELAYED_SPLIT_ELECTION_SHARE && kinds.includes('split'))
    kinds.push('delayed split election');
  if (lasting.next() < HIDDEN_TRANSFER_SHARE) kinds.push('hidden transfer');
  if (lasting.next() < SLOW_OUTBOUND_SHARE) kinds.push('slow outbound links');
  if (lasting.next() < FREEZING_SHARE && !usesLeases) kinds.push('frozen machine');
  const reshapes = given ?? drawReshapes(seed);
  if (ownRandom.next() >= FLIPPING_SHARE) return { kinds, reshapes };
  const keepsCopies = (kind: Fault | Reshape): boolean => !LOSSES.includes(kind);
  return {
    kinds: [...kinds.filter(keepsCopies), 'flipped value'],
    reshapes: reshapes.filter(keepsCopies),
  };
}

function drawReshapes(seed: number): readonly Reshape[] {
  const random = seededRandom(seed + 1);
  if (random.next() >= RESHAPING_SHARE) return [];
  return RESHAPES.filter(() => random.next() < 0.8);
}

function drawRowLocks({ seed, workloads, rowLocks }: SimulationOptions): Partial<BulkSizes> {
  if (rowLocks !== undefined) return { rowLocks };
  const hasFew = workloads === undefined && seed % SPAN_LOCKS_EVERY === 2;
  return hasFew ? { rowLocks: FEW_ROW_LOCKS[seed % FEW_ROW_LOCKS.length] ?? 0 } : {};
}

function drawCrowds({ seed, joining }: SimulationOptions): Partial<BulkSizes> {
  return joining === undefined ? {} : { crowdMembersMin: 0, crowdFactor: (seed % 3) / 20 };
}

/** Uses separate random streams, so the option does not change the other choices of a seed. */
function drawShrunk(
  { seed, thresholds }: SimulationOptions,
  needed: ThresholdValues,
): ThresholdValues {
  if (typeof thresholds === 'object') return thresholds;
  const random = seededRandom(seed + 41);
  random.next();
  if (thresholds === 'none' || (thresholds === undefined && random.next() >= SHRINKING_SHARE))
    return {};
  const drawn = drawThresholds(seed, thresholds === 'all' ? 1 : undefined);
  return valuesOf((threshold) => (threshold.name in needed ? undefined : drawn(threshold)));
}

export function drawWorkloads(
  random: Random,
  seed: number,
  required: readonly string[] = [],
): Workload[] {
  const names = Object.keys(WORKLOADS).filter((name) => !OPTIONAL_WORKLOADS.has(name));
  const chosen = new Set(Array.from({ length: random.int(1, 3) }, () => pick(random, names)));
  // Use a separate random stream, so that seeds which choose none of these workloads keep their traces.
  const later = seededRandom(seed);
  for (const [name, share] of OPTIONAL_WORKLOADS) if (later.next() < share) chosen.add(name);
  for (const name of required) chosen.add(name);
  return [...chosen].flatMap((name) => WORKLOADS[name]?.() ?? []);
}
