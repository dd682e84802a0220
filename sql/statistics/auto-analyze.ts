/**
 * Automatic ANALYZE. In periodic rounds, each node adds the row changes that it has committed to the cluster-wide
 * counts (table-maintenance.ts) and loads new statistics. The node that leads the range with these counts analyzes the
 * tables that have changed enough, one at a time. The same counts drive the upkeep of vector indexes.
 *
 * Automatic ANALYZE never blocks or aborts a client's transaction. It reads rows at snapshots, takes no locks, and
 * writes neither descriptors nor schema fences. Failed work is retried in a later round. Counts that a node has not yet
 * reported are lost when it stops.
 */
import { run } from '../../base/steps.ts';
import type { KvTxn } from '../../base/kv/kv-txn.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { CatalogCache } from '../catalog/store/catalog-cache.ts';
import { MAINTENANCE_SPAN, statisticsKey, maintenanceKey } from '../catalog/store/catalog-keys.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { AutoStatistics } from '../catalog/tables/statistics.ts';
import { newestById } from '../catalog/store/catalog-reads.ts';
import { statisticsOf } from '../exec/tables/table-sample.ts';
import { analyzeThreshold } from '../objects/table/storage-parameters.ts';
import type { ChangeCounts } from './change-counts.ts';
import type { UsageCounts } from './usage-counts.ts';
import type { TableMaintenance } from './table-maintenance.ts';
import { readAllMaintenance, readJson, maintenanceOf, writeJson } from './table-maintenance.ts';
import type { SessionTimer } from '../exec/session-env.ts';
import { type UpkeepPorts, VectorUpkeep } from './vector-upkeep.ts';
import { threshold } from '../../base/thresholds.ts';

interface AutoAnalyzePorts extends UpkeepPorts {
  readonly catalogCache: Pick<CatalogCache, 'byId' | 'statistics'> & UpkeepPorts['catalogCache'];
  readonly changes: ChangeCounts;
  readonly usage: UsageCounts;
}

export interface AutoAnalyzeOptions {
  /** If false, this node still counts changes and loads statistics from other nodes, but analyzes no tables. */
  readonly isAnalyzing: boolean;
  /** Receives errors other than `KvError`, such as a descriptor that was written by a newer software version. */
  readonly onError: (error: unknown) => void;
}

const ROUND_INTERVAL_MS = 15_000;
/**
 * Minimum time between two analyses of a table. The wait is also at least `COOLDOWN_FACTOR` times the work time of the last
 * analysis.
 */
const COOLDOWN_MS = 60_000;
const COOLDOWN_FACTOR = 200;
/** After each piece of work, the analysis pauses for this many times as long as the piece took. */
const PAUSE_FACTOR = 4;
/**
 * Upper limit on the work time counted for one piece. A piece that took longer was waiting, for example for a leader.
 */
const PIECE_MS_MAX = 100;
/** Number of tables whose change counts are written in one transaction. */
const TABLES_AT_ONCE = threshold('auto-analyze.TABLES_AT_ONCE', 100, 1);
/** Number of settled tables whose descriptors one round reads again, to notice drops and new thresholds. */
const RECHECKED_AT_ONCE = threshold('auto-analyze.RECHECKED_AT_ONCE', 100, 1);
const TXN_BYTES = 1 << 24;
/** Maximum attempts for a transaction that conflicts with those of other nodes. */
const ATTEMPTS_MAX = 5;

export class AutoAnalyze {
  readonly #ports: AutoAnalyzePorts;
  readonly #options: AutoAnalyzeOptions;
  readonly #abort = new AbortController();
  /** Maps a table ID to the number of the latest analysis whose statistics this node has loaded. */
  readonly #loadedAnalyses = new Map<number, number>();
  /**
   * The change count at which each table was last found to need no analysis, least recently checked first. Without it,
   * every round would read all descriptors that the node has not cached.
   */
  readonly #settled = new Map<number, number>();
  readonly #vectors: VectorUpkeep;
  #timer: SessionTimer | undefined;
  /** True while tables are being analyzed, which can take many rounds. */
  #isBusy = false;

  constructor(ports: AutoAnalyzePorts, options: AutoAnalyzeOptions) {
    this.#ports = ports;
    this.#options = options;
    this.#vectors = new VectorUpkeep(ports, this.#abort.signal);
  }

  start(): void {
    void this.#attempt(() => this.#round()).then(() => {
      if (this.#abort.signal.aborted) return;
      this.#timer = this.#ports.env.scheduler.after(ROUND_INTERVAL_MS, () => this.start());
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#abort.abort();
  }

  async #round(): Promise<void> {
    const { kv, usage, catalogCache } = this.#ports;
    const { signal } = this.#abort;
    await this.#attempt(() => this.#reportChanges());
    await this.#attempt(() =>
      usage.forgetDroppedTables(
        (id) => catalogCache.byId(id) !== undefined,
        (id) => this.#table(id),
      ),
    );
    const wasBusy = this.#isBusy;
    const all = await readAllMaintenance(kv, signal);
    await this.#loadStatistics(all);
    for (const id of [...this.#settled.keys()].slice(0, RECHECKED_AT_ONCE.value))
      this.#settled.delete(id);
    if (wasBusy || all.size === 0) return;
    const [range] = await kv.listRanges(MAINTENANCE_SPAN, signal);
    if (range?.leader === kv.nodeId) void this.#maintainAll(all.values());
  }

  async #reportChanges(): Promise<void> {
    const { changes } = this.#ports;
    const all = [...changes.byTable];
    while (all.length > 0) {
      const some = all.splice(0, TABLES_AT_ONCE.value);
      await this.#inTxn(async (txn) => {
        for (const [tableId, rows] of some) {
          const table = await this.#table(tableId);
          if (table === undefined) continue;
          const maintenance = maintenanceOf(table, await readJson(txn, maintenanceKey(tableId)));
          await writeJson(txn, maintenanceKey(tableId), {
            ...maintenance,
            changes: maintenance.changes + rows,
          });
        }
      });
      for (const [tableId, rows] of some) changes.forget(tableId, rows);
    }
  }

  async #loadStatistics(all: ReadonlyMap<number, TableMaintenance>): Promise<void> {
    const { catalogCache } = this.#ports;
    for (const tableId of this.#loadedAnalyses.keys()) {
      if (all.has(tableId)) continue;
      this.#loadedAnalyses.delete(tableId);
      catalogCache.statistics.put(tableId, undefined);
    }
    for (const maintenance of all.values()) await this.#loadTableStatistics(maintenance);
  }

  async #loadTableStatistics({ tableId, analyses }: TableMaintenance): Promise<void> {
    if (analyses === undefined) return;
    const isLoaded = analyses.count <= (this.#loadedAnalyses.get(tableId) ?? 0);
    if (isLoaded && !this.#ports.catalogCache.statistics.needsReload(tableId)) return;
    const found = await this.#inTxn((txn) => readJson<AutoStatistics>(txn, statisticsKey(tableId)));
    this.#loadedAnalyses.set(tableId, analyses.count);
    this.#ports.catalogCache.statistics.put(tableId, found);
  }

  async #maintainAll(all: Iterable<TableMaintenance>): Promise<void> {
    this.#isBusy = true;
    for (const maintenance of all) await this.#attempt(() => this.#maintain(maintenance));
    this.#isBusy = false;
  }

  async #maintain(stored: TableMaintenance): Promise<void> {
    const { tableId } = stored;
    const { catalogCache } = this.#ports;
    if (this.#settled.get(tableId) === stored.changes) return;
    const table = await this.#table(tableId);
    if (table === undefined) {
      this.#vectors.forget(tableId);
      await this.#inTxn(async (txn) => {
        await txn.delete(maintenanceKey(tableId), undefined);
        await txn.delete(statisticsKey(tableId), undefined);
      });
      return;
    }
    const maintenance = maintenanceOf(table, stored);
    const rows = catalogCache.statistics.of(table)?.rows ?? 0;
    const hasChanged =
      this.#options.isAnalyzing && maintenance.changes > analyzeThreshold(table, rows);
    if (!hasChanged && catalogCache.byId(tableId) === undefined)
      this.#settled.set(tableId, stored.changes);
    if (!this.#options.isAnalyzing || analyzeThreshold(table, 0) === Infinity) return;
    void this.#attempt(() => this.#vectors.maintain(table, maintenance));
    if (hasChanged && this.#hasRested(maintenance)) await this.#analyze(table, maintenance);
  }

  #hasRested({ analyses, workedMs = 0 }: TableMaintenance): boolean {
    const { env } = this.#ports;
    // `lastMs` may come from another node whose clock was far ahead, so the absolute difference is used.
    const restedMs = Math.abs(env.clock.wallMs() - (analyses?.lastMs ?? 0));
    return restedMs >= Math.max(COOLDOWN_MS, workedMs * COOLDOWN_FACTOR);
  }

  async #analyze(table: TableDescriptor, before: TableMaintenance): Promise<void> {
    const { kv, env } = this.#ports;
    const { clock, scheduler } = env;
    let workedMs = 0;
    let sinceMs = clock.monotonicMs();
    const pause = async (): Promise<void> => {
      const pieceMs = Math.min(clock.monotonicMs() - sinceMs, PIECE_MS_MAX);
      workedMs += pieceMs;
      await new Promise<void>((resolve) => scheduler.after(pieceMs * PAUSE_FACTOR, resolve));
      sinceMs = clock.monotonicMs();
    };
    const slice = { spentMs: (): number => clock.monotonicMs() - sinceMs };
    const statistics = await run(
      statisticsOf({ kv, pause, slice, signal: this.#abort.signal }, table),
    );
    const found: AutoStatistics = { statistics, afterCount: before.afterCount };
    const after = await this.#inTxn(async (txn) => {
      const now = maintenanceOf(table, await readJson(txn, maintenanceKey(table.id)));
      const maintenance: TableMaintenance = {
        ...now,
        // Keep the changes that were counted during the analysis, because it may not have seen them.
        changes: Math.max(0, now.changes - before.changes),
        analyses: { count: (now.analyses?.count ?? 0) + 1, lastMs: clock.wallMs() },
        workedMs,
      };
      await writeJson(txn, maintenanceKey(table.id), maintenance);
      await writeJson(txn, statisticsKey(table.id), found);
      return maintenance;
    });
    await this.#loadTableStatistics(after);
  }

  async #table(id: number): Promise<TableDescriptor | undefined> {
    const { kv, catalogCache } = this.#ports;
    const found = catalogCache.byId(id) ?? (await run(newestById(kv, id, this.#abort.signal)));
    return found?.kind === 'table' ? found : undefined;
  }

  async #inTxn<T>(work: (txn: KvTxn) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      const txn = this.#ports.kv.begin({ txnMaxBytes: TXN_BYTES, signal: this.#abort.signal });
      try {
        const result = await work(txn);
        await txn.commit();
        return result;
      } catch (error) {
        const hasLost = error instanceof KvError && error.code === 'conflict';
        if (!hasLost || attempt === ATTEMPTS_MAX) throw error;
      } finally {
        txn.rollback();
      }
    }
  }

  /** Runs `work` and never rejects, because a failure to maintain statistics must not terminate the node. */
  async #attempt(work: () => Promise<void>): Promise<void> {
    try {
      this.#abort.signal.throwIfAborted();
      await work();
    } catch (error) {
      if (!(error instanceof KvError) && !this.#abort.signal.aborted) this.#options.onError(error);
    }
  }
}
