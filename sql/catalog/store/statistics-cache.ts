/**
 * A node's copy of the automatic statistics of all databases. Eviction leaves only a table's row count. If the planner
 * then asks for the table, the next round of auto-analyze.ts loads the rest again.
 */
import { type CachePool, Charge } from '../../../base/cache/cache-pool.ts';
import type { TableDescriptor } from '../descriptors.ts';
import type { AutoStatistics, TableStatistics } from '../tables/statistics.ts';
import { NEARLY_EMPTY } from '../tables/statistics.ts';
import { isTemporary } from '../temporary/temporary-ids.ts';
import { dataBytes } from './descriptor-size.ts';
import { threshold } from '../../../base/thresholds.ts';

const TABLES_MAX = threshold('statistics-cache.TABLES_MAX', 20_000, 1);

interface Entry {
  found: AutoStatistics;
  readonly charge: Charge;
}

export class StatisticsCache {
  /** Incremented whenever `of` may return a different result for the same descriptor. */
  version = 0;
  readonly #pool: CachePool;
  readonly #byTable = new Map<number, Entry>();

  constructor(pool: CachePool) {
    this.#pool = pool;
  }

  /** Returns the newer of the statistics from an ANALYZE statement and those from automatic analysis. */
  of(table: TableDescriptor): TableStatistics | undefined {
    const found = this.#byTable.get(table.id)?.found;
    const isNewer = found !== undefined && found.afterCount >= (table.analyses?.count ?? 0);
    return isNewer ? found.statistics : table.statistics;
  }

  /** Like `of`, but counts as a use, and tells a table that was empty from one that was never analyzed. */
  readonly forPlanning = (table: TableDescriptor): TableStatistics | undefined => {
    const entry = this.#byTable.get(table.id);
    if (entry !== undefined) entry.charge.isUsed = true;
    // No automatic analysis would notice that a temporary table has been filled.
    const isAnalyzed = (entry ?? table.analyses) !== undefined && !isTemporary(table);
    return this.of(table) ?? (isAnalyzed ? NEARLY_EMPTY : undefined);
  };

  needsReload(tableId: number): boolean {
    const charge = this.#byTable.get(tableId)?.charge;
    return charge?.bytes === 0 && charge.isUsed;
  }

  /** `found` is undefined if the table was dropped. */
  put(tableId: number, found: AutoStatistics | undefined): void {
    this.#byTable.get(tableId)?.charge.release();
    this.#byTable.delete(tableId);
    this.version++;
    if (found === undefined || this.#byTable.size >= TABLES_MAX.value) return;
    const entry: Entry = {
      found,
      charge: new Charge(this.#pool, { evict: () => this.#evict(entry) }),
    };
    this.#byTable.set(tableId, entry);
    entry.charge.resize(dataBytes(found));
  }

  #evict(entry: Entry): void {
    const { statistics, afterCount } = entry.found;
    entry.found = { statistics: statistics && { rows: statistics.rows, columns: {} }, afterCount };
    this.version++;
  }
}
