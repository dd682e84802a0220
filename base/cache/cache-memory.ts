/**
 * The pools of all SQL caches of a node. Each has its own limit, so that a flood of one kind of entry does not evict
 * the other kinds. Together they use only the part of the SQL budget that nothing else needs (node-memory.ts).
 */
import { CachePool, type Charge } from './cache-pool.ts';
import { threshold } from '../thresholds.ts';

/** Limits as fractions of the SQL budget. The first is for all pools together. */
const CACHES_FRACTION = 3 / 4;
const STATEMENTS_FRACTION = 1 / 4;
const DESCRIPTORS_FRACTION = 1 / 4;
const STATISTICS_FRACTION = 1 / 8;
/** Outdated plans are evicted whenever descriptors of this total size have left the catalog caches. */
const REMOVED_BYTES_MAX = threshold('cache-memory.REMOVED_BYTES_MAX', 2 << 20, 500);

export class CacheMemory {
  /** Syntax trees, plans and row programs. */
  readonly statements: CachePool;
  /** Single descriptors, with their codecs and compiled routines. */
  readonly descriptors: CachePool;
  /** Copies of whole catalogs, and the rows of system tables. */
  readonly catalogs: CachePool;
  readonly statistics: CachePool;
  readonly #pools: CachePool[] = [];
  #removedBytes = 0;

  /** `availableBytes` returns what the other users of the budget leave. */
  constructor(budgetBytes = Infinity, availableBytes = (): number => budgetBytes) {
    const onGrowth = (charge: Charge): void =>
      this.shrinkTo(Math.min(availableBytes(), budgetBytes * CACHES_FRACTION), charge);
    this.statements = new CachePool(budgetBytes * STATEMENTS_FRACTION, onGrowth);
    this.descriptors = new CachePool(budgetBytes * DESCRIPTORS_FRACTION, onGrowth);
    this.catalogs = new CachePool(budgetBytes * CACHES_FRACTION, onGrowth);
    this.statistics = new CachePool(budgetBytes * STATISTICS_FRACTION, onGrowth);
    this.#pools.push(this.statements, this.descriptors, this.catalogs, this.statistics);
  }

  get bytes(): number {
    let bytes = 0;
    for (const pool of this.#pools) bytes += pool.bytes;
    return bytes;
  }

  /** Adds a pool whose entries are cheap to rebuild. */
  include(pool: CachePool): void {
    this.#pools.unshift(pool);
  }

  /**
   * Evicts until at most `bytes` are cached. It starts with the pools that are cheapest to refill, but first leaves a
   * tenth of `bytes` to each, for its most used entries.
   */
  shrinkTo(bytes: number, spared?: Charge): void {
    if (this.bytes <= bytes) return;
    for (const keptBytes of [bytes / 10, 0]) {
      for (const pool of this.#pools)
        pool.shrinkTo(Math.max(keptBytes, pool.bytes - (this.bytes - bytes)), spared);
    }
  }

  /** A plan is not charged for its descriptors, but keeps them alive after they have left their cache. */
  noteRemovedDescriptor(bytes: number): void {
    this.#removedBytes += bytes;
    if (this.#removedBytes < REMOVED_BYTES_MAX.value) return;
    this.#removedBytes = 0;
    this.statements.evictOutdated();
  }
}
