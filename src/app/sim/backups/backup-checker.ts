/**
 * Runs backups and restores beside the workloads of a simulation, while the store fails too. One location has a
 * continuous backup, and another has full and incremental ones.
 */
import { BACKUP_SIZES } from '../../../../storage/backup/archive.ts';
import type { ThresholdValues } from '../shrunk-thresholds.ts';
import {
  LOAD_SPAN,
  idOfDescriptorKey,
  isDescriptorKey,
} from '../../../../sql/catalog/store/catalog-keys.ts';
import { GarbageSweeper } from '../../../../sql/objects/table/indexes/garbage-sweeper.ts';
import { must } from '../../../../base/assert.ts';
import { BackupError, type Backups } from '../../../../base/kv/backups.ts';
import { CATALOG_SPAN, tableSpan } from '../../../../base/kv/keyspace.ts';
import { prefixSpan, type Key } from '../../../../base/span.ts';
import { TS_MAX, TS_ZERO, maxTimestamp, type Timestamp } from '../../../../base/timestamp.ts';
import { protectionOwner } from '../../backup/backup-host.ts';
import { droppedIndexOf } from '../../backup/full-scan.ts';
import type { NodeSettings } from '../../node/config.ts';
import { ConnectionLost, SimClient, isExpected } from '../client.ts';
import type { EmbeddedCluster } from '../cluster.ts';
import type { CommitLog } from '../feeds/commit-log.ts';
import { NodeVisit } from '../feeds/node-visit.ts';
import { Violation, type Workload } from '../workload.ts';
import { seededRandom, type SimProcess } from '../world.ts';
import { ContinuousBackups, oneOffBackups } from './backup-statements.ts';
import { checkClusterRestore, dumpTables } from './cluster-restore.ts';
import { Coverage } from './coverage.ts';
import { checkRestore, drawTime } from './restore-points.ts';
import { SqlRestores, backedUpWrites, loadedTables } from './sql-restores.ts';
import { injectStoreFaults } from './store-faults.ts';

/** Fraction of the runs with random workloads that have backups. */
const BACKUPS_SHARE = 0.25;
/** Fraction of those in which the continuous backup loses its protection. */
const LOSING_SHARE = 0.15;
const CLUSTER_RESTORE_SHARE = 0.3;
/** Time that the healed cluster gets to reach each expected state. With tiny pages and files, a backlog takes minutes. */
const SETTLE_MS = 300_000;
const POLL_MS = 1000;

/** Returns what is still wrong, or undefined. */
type Condition = (backups: Backups, visit: NodeVisit) => Promise<string | undefined>;

/**
 * Decides whether a run has backups, from a separate random stream. If so, returns sizes with which a few rows fill a
 * block or a file, and a retention that only a protected backup can outlast.
 */
export function drawBackups(
  run: {
    readonly seed: number;
    readonly workloads?: readonly Workload[] | undefined;
    readonly hasBackups?: boolean | undefined;
  },
  isBulk: boolean,
): { thresholds: ThresholdValues; settings: Partial<NodeSettings> } | undefined {
  const random = seededRandom(run.seed + 5);
  const isDrawn = random.next() < BACKUPS_SHARE && run.workloads === undefined;
  if (!(run.hasBackups ?? isDrawn)) return undefined;
  const blockBytes = (isBulk ? 4000 : 300) << random.int(0, 3);
  const thresholds = {
    [BACKUP_SIZES.blockBytes.name]: blockBytes,
    [BACKUP_SIZES.fileBytes.name]: blockBytes << random.int(0, 2),
    [BACKUP_SIZES.listBlocks.name]: 2 << random.int(0, 4),
    [BACKUP_SIZES.sortBytes.name]: blockBytes << random.int(2, 5),
  };
  return {
    thresholds,
    settings: { historyMs: 2000, retentionMs: random.next() < 0.7 ? 5000 : 20_000 },
  };
}

export class BackupChecker {
  /** The simulation runs them like its other workloads. */
  readonly workloads: readonly Workload[];
  readonly #cluster: EmbeddedCluster;
  readonly #log: CommitLog;
  readonly #fail: (error: unknown) => void;
  readonly #continuous: ContinuousBackups;
  readonly #coverages: readonly [continuous: Coverage, oneOff: Coverage];
  readonly #sweepers = new Map<SimProcess, GarbageSweeper>();
  #isSweeping = false;
  #isCalm = false;
  #endStoreFaults: (() => void) | undefined;

  constructor(cluster: EmbeddedCluster, log: CommitLog, fail: (error: unknown) => void) {
    this.#cluster = cluster;
    this.#log = log;
    this.#fail = fail;
    const { random } = cluster.world;
    const [continuous, oneOff] = ['file:continuous', 'file:one-off'].map((location) => ({
      coverage: new Coverage(cluster, location, 3000 << random.int(0, 4)),
      key: random.next() < 0.4 ? 'k1' : undefined,
    }));
    this.#coverages = [must(continuous).coverage, must(oneOff).coverage];
    this.#continuous = new ContinuousBackups(must(continuous), 3000 << random.int(0, 3));
    const restores = new SqlRestores(log, this.#coverages);
    this.workloads = [backedUpWrites, this.#continuous, oneOffBackups(must(oneOff)), restores];
  }

  /** `mayPurge` allows the nodes to remove dropped indexes during the run, which the commit log does not record. */
  start(mayPurge: boolean): void {
    const { world, stores } = this.#cluster;
    this.#isSweeping = mayPurge;
    this.#endStoreFaults = injectStoreFaults(world, stores);
    this.#restoreRandomTimes().catch(this.#fail);
    if (world.random.next() < LOSING_SHARE) this.#loseProtection().catch(this.#fail);
  }

  observe(): void {
    for (const coverage of this.#coverages) coverage.refresh().catch(this.#fail);
    if (this.#isSweeping) this.#startSweepers();
  }

  heal(): void {
    this.#isCalm = true;
    this.#endStoreFaults?.();
  }

  /** Checks the backups once the clients have stopped, and ends their jobs. */
  async finish(): Promise<void> {
    const { world } = this.#cluster;
    const [continuous] = this.#coverages;
    await this.#until(async (_, visit) => {
      if (!this.#continuous.isStarted)
        await this.#withClient(visit, (client) => this.#continuous.start(client));
      return this.#continuous.isStarted ? undefined : 'the continuous backup does not start';
    });
    await this.#awaitCatchUp();
    if (world.random.next() < CLUSTER_RESTORE_SHARE) await this.#restoreCluster(continuous);
    for (const coverage of this.#coverages) {
      await this.#until(async (backups, { signal }) => {
        await backups.cancel(coverage.location, signal);
        return undefined;
      });
    }
    await this.#until(async (backups, { kv, signal }) => {
      const owners = (await kv.protections.list(signal)).map(({ owner }) => owner);
      const leaked = this.#coverages.find(({ location }) =>
        owners.includes(protectionOwner(location)),
      );
      if (leaked !== undefined) return `the protection of "${leaked.location}" remains`;
      const [job] = await backups.jobs(signal);
      return job && `a job remains: ${JSON.stringify(job)}`;
    });
    for (const coverage of this.#coverages) await this.#verify(coverage);
  }

  /** Checks that the sweepers remove what failed restores have loaded, and that no scratch file stays open. */
  async checkLeftovers(): Promise<void> {
    const log = this.#log;
    await this.#until(async (_, visit) => {
      // The feeds have ended, and their protections would keep dropped indexes.
      const { protections } = visit.kv;
      for (const { owner } of await protections.list(visit.signal))
        await protections.release(owner, visit.signal);
      this.#startSweepers();
      await this.#sweepers.get(must(this.#cluster.at(visit.kv.nodeId).process))?.sweep();
      if (log.rowsAt(LOAD_SPAN, TS_MAX).length > 0) return 'the load of a restore has not ended';
      const unpublished = loadedTables(log);
      for (const { key } of log.rowsAt(CATALOG_SPAN, TS_MAX))
        if (isDescriptorKey(key)) unpublished.delete(idOfDescriptorKey(key));
      for (const id of unpublished) {
        const rows = await visit.inTransaction(async (txn) =>
          txn.scan(tableSpan(id), undefined).next(),
        );
        if (rows?.some(({ key }) => !log.isFence(key)) === true)
          return `table ${id} of a failed restore still has rows`;
      }
      const holder = await this.#holderOfDroppedIndex();
      if (holder !== undefined) return `node ${holder} has not removed a dropped index`;
      const leaking = this.#cluster.alive().find(({ scratch }) => scratch?.openCount !== 0);
      return leaking && `node ${leaking.id} has an open scratch file`;
    });
    this.#isSweeping = false;
    for (const sweeper of this.#sweepers.values()) sweeper.stop();
  }

  /** Nodes remove dropped indexes independently, and their replicas differ until all have done so. */
  async #holderOfDroppedIndex(): Promise<number | undefined> {
    const indexes = this.#log.keys().flatMap((key): Key | [] => droppedIndexOf(key) ?? []);
    for (const { id, node, isDamaged } of this.#cluster.alive()) {
      for (const index of isDamaged ? [] : indexes) {
        const stream = must(node).mvcc.versions(prefixSpan(index));
        const versions = await stream.next().finally(() => stream.close());
        if (versions?.some(({ key }) => !this.#log.isFence(key)) === true) return id;
      }
    }
    return undefined;
  }

  #startSweepers(): void {
    for (const { node, process } of this.#cluster.alive()) {
      if (node?.acceptsClients !== true || process === undefined || this.#sweepers.has(process))
        continue;
      const sweeper = new GarbageSweeper(node.kv, process.env);
      this.#sweepers.set(process, sweeper);
      sweeper.start();
    }
  }

  async #restoreRandomTimes(): Promise<void> {
    const { random } = this.#cluster.world;
    for (;;) {
      await this.#pause(random.int(1, 4000));
      if (this.#isCalm) return;
      const coverage = must(this.#coverages[random.int(0, 1)]);
      const { intervals } = coverage;
      const interval = intervals[random.int(0, Math.max(0, intervals.length - 1))];
      if (interval === undefined) continue;
      const asOf = random.next() < 0.2 ? undefined : drawTime(random, this.#log, interval);
      await this.#atAnyNode(async (backups, { signal }) => {
        const jobs = await backups.jobs(signal);
        const damaged = jobs.find(({ problem }) => problem === 'damaged');
        if (damaged !== undefined)
          throw new Violation(`an intact backup counts as damaged: ${damaged.error}`);
        const reported = jobs.find(({ location }) => location === coverage.location)?.restorableTo;
        if (reported !== undefined) await coverage.checkReported(reported);
        if (random.next() < 0.25) await this.#verifyFiles(backups, coverage, signal, false);
        else await checkRestore(backups, { log: this.#log, coverage, signal }, asOf);
      });
    }
  }

  async #loseProtection(): Promise<void> {
    const [coverage] = this.#coverages;
    await this.#pause(this.#cluster.world.random.int(3000, 20_000));
    if (this.#isCalm || !this.#continuous.isStarted) return;
    coverage.isContinuous = false;
    const owner = protectionOwner(coverage.location);
    await this.#atAnyNode((_, { kv, signal }) => kv.protections.release(owner, signal));
  }

  /** Without any statement, the continuous job must reach the last write, and the one-off job must end. */
  async #awaitCatchUp(): Promise<void> {
    const groups = this.#cluster.alive().flatMap(({ node }) => [...(node?.store.groups() ?? [])]);
    const target = groups.map(({ state }) => state.lastWriteTs).reduce(maxTimestamp, TS_ZERO);
    const [continuous] = this.#coverages;
    await this.#until(async (backups, { signal }) => {
      const jobs = await backups.jobs(signal);
      const job = jobs.find(({ kind }) => kind === 'continuous');
      const isBusy = jobs.some((each) => each !== job && !['done', 'failed'].includes(each.state));
      if (isBusy || job?.state !== 'running' || (job.restorableTo ?? TS_ZERO) < target)
        return `the backup jobs have not reached ${target}: ${JSON.stringify(jobs)}`;
      await continuous.checkReported(must(job.restorableTo));
      return undefined;
    });
  }

  async #restoreCluster(coverage: Coverage): Promise<void> {
    let tables = new Map<string, string>();
    await this.#until(async (_, visit) => {
      tables = await this.#withClient(visit, dumpTables);
      return undefined;
    });
    await checkClusterRestore(this.#cluster, coverage, tables);
  }

  async #verify(coverage: Coverage): Promise<void> {
    const { random } = this.#cluster.world;
    await this.#until(async (backups, { signal }) => {
      await coverage.refresh();
      const { location, intervals } = coverage;
      if (intervals.length === 0) return undefined;
      await this.#verifyFiles(backups, coverage, signal, true);
      const times = intervals.flatMap((each): Timestamp[] => [
        each.to,
        drawTime(random, this.#log, each),
      ]);
      for (const ts of times) {
        if (!(await checkRestore(backups, { log: this.#log, coverage, signal }, ts)))
          return `"${location}" cannot be restored to ${ts}`;
      }
      return undefined;
    });
  }

  /** Files may expire meanwhile, which must not count as damage. */
  async #verifyFiles(
    backups: Backups,
    { location }: Coverage,
    signal: AbortSignal,
    isFinal: boolean,
  ): Promise<void> {
    const onDamage = ({ message }: Error): void =>
      this.#fail(new Violation(`VERIFY BACKUP reports: ${message}`));
    try {
      await backups.verify(location, { isDeep: isFinal, key: undefined, signal, onDamage });
    } catch (error) {
      if (isFinal || !(error instanceof BackupError) || !error.code.startsWith('store_'))
        throw error;
    }
  }

  /** Runs the simulation until the condition holds at some node. */
  async #until(condition: Condition): Promise<void> {
    const { world } = this.#cluster;
    const endMs = world.nowMs + SETTLE_MS;
    const last: { problem: string | undefined } = { problem: 'no node answers' };
    for (;;) {
      const visit = this.#atAnyNode(async (...at) => void (last.problem = await condition(...at)));
      await world.settle(visit, SETTLE_MS);
      if (last.problem === undefined) return;
      if (world.nowMs >= endMs)
        throw new Violation(
          `after all faults have ended, ${last.problem}\n${this.#cluster.describe()}`,
        );
      await world.run(POLL_MS);
    }
  }

  #atAnyNode(work: (backups: Backups, visit: NodeVisit) => Promise<void>): Promise<void> {
    const { world } = this.#cluster;
    const alive = this.#cluster.alive();
    const machine = alive[world.random.int(0, Math.max(0, alive.length - 1))];
    return NodeVisit.run(world, machine, (visit) => {
      const backups = must(machine?.node?.backups);
      visit.keepsWaiting = () => true;
      return visit.call(() => work(backups, visit));
    });
  }

  async #withClient<T>({ kv }: NodeVisit, work: (client: SimClient) => Promise<T>): Promise<T> {
    let client: SimClient | undefined;
    try {
      client = await SimClient.connect(this.#cluster.world, this.#cluster, kv.nodeId);
      return await work(client);
    } catch (error) {
      throw isExpected(error) ? new ConnectionLost(error.message) : error;
    } finally {
      client?.close();
    }
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#cluster.world.after(ms, resolve));
  }
}
