/**
 * Statement statistics of one node: its share of `pg_stat_queries`, `pg_stat_index_suggestions` and
 * `pg_stat_statements`. They are kept in memory, and are bounded in bytes. At the limit, the statements that have taken
 * the least time, both in total and recently, are evicted.
 */
import type { SessionEnv } from '../exec/session-env.ts';
import type { ReportedStatement } from './statement-entry.ts';
import { StatementEntry, keyOf } from './statement-entry.ts';
import type { StatementName } from './statement-names.ts';
import { StatementNames } from './statement-names.ts';
import { CachePool } from '../../base/cache/cache-pool.ts';

const BYTES_MAX = 16 << 20;
/** On a small node, the limit is this fraction of the SQL budget, but at least `BYTES_MIN`. */
const BUDGET_FRACTION = 1 / 20;
const BYTES_MIN = 4 << 20;
/** Fraction of the limit that one eviction frees. */
const FREED_SHARE = 0.1;
/** The least time that an execution counts for in an eviction, because a virtual clock measures none. */
const RUN_MS_MIN = 0.001;

/** Which statements a node reports. */
export type StatementSelection = 'all' | 'with suggestions' | 'none';

export interface NodeStatementStats {
  readonly entries: readonly ReportedStatement[];
  /** Number of times that entries were evicted. */
  readonly dropCount: number;
  /** Time of the last full reset, in Unix milliseconds. */
  readonly resetMs: number;
}

/** Selects the statistics to reset. An undefined field matches everything. */
export interface StatementStatsFilter {
  readonly user: number | undefined;
  readonly database: number | undefined;
  readonly id: string | undefined;
}

export function statementStatsBytes(budgetBytes: number): number {
  return Math.min(BYTES_MAX, Math.max(BYTES_MIN, budgetBytes * BUDGET_FRACTION));
}

export class StatementStats {
  readonly names: StatementNames;
  /** The cluster's statistics as a console last collected them, while they may be reused. */
  consoleSnapshot: readonly ReportedStatement[] | undefined;
  readonly #clock: SessionEnv['clock'];
  readonly #bytesMax: number;
  #entries: StatementEntry[] = [];
  /** The position of each entry in `#entries`, by its key. */
  readonly #slots = new Map<string, number>();
  #bytes = 0;
  #dropCount = 0;
  #resetMs: number;

  constructor(clock: SessionEnv['clock'], bytesMax = BYTES_MAX, namesPool = new CachePool()) {
    this.names = new StatementNames(namesPool);
    this.#clock = clock;
    this.#bytesMax = bytesMax;
    this.#resetMs = clock.wallMs();
  }

  /** Finds or creates an entry. The caller must call `charge` if the entry is new or has grown. */
  entryOf(name: StatementName, user: number, database: number, isNested: boolean): StatementEntry {
    const { id, text } = name;
    const last = this.#entries[name.slot];
    if (
      last?.id === id &&
      last.user === user &&
      last.database === database &&
      last.isNested === isNested
    )
      return last;
    const identity = { user, database, id, text, isNested };
    const key = keyOf(identity);
    name.slot = this.#slots.get(key) ?? this.#entries.length;
    this.#slots.set(key, name.slot);
    return (this.#entries[name.slot] ??= new StatementEntry(identity));
  }

  /** Accounts for the present size of an entry, and evicts entries if the limit is exceeded. */
  charge(entry: StatementEntry): void {
    const { bytes } = entry;
    this.#bytes += bytes - entry.chargedBytes;
    entry.chargedBytes = bytes;
    if (this.#bytes > this.#bytesMax) this.#evict();
  }

  report(selection: StatementSelection): NodeStatementStats {
    const nowMs = this.#clock.monotonicMs();
    const offsetMs = this.#clock.wallMs() - nowMs;
    const entries = this.#entries
      .filter(
        (each) => selection === 'all' || (selection === 'with suggestions' && each.hasSuggestions),
      )
      .map((each) => each.report(nowMs, offsetMs));
    return { entries, dropCount: this.#dropCount, resetMs: this.#resetMs };
  }

  reset({ user, database, id }: StatementStatsFilter): void {
    const isSelected = (each: StatementEntry): boolean =>
      (user ?? each.user) === each.user &&
      (id ?? each.id) === each.id &&
      (database ?? each.database) === each.database;
    this.#keepOnly(this.#entries.filter((each) => !isSelected(each)));
    this.consoleSnapshot = undefined;
    if ((user ?? database ?? id ?? null) !== null) return;
    this.#dropCount = 0;
    this.#resetMs = this.#clock.wallMs();
  }

  #evict(): void {
    const nowMs = this.#clock.monotonicMs();
    const weighed = this.#entries.map((entry) => {
      const { totalMs, recentMs, runs } = entry.weight(nowMs);
      return { entry, totalMs: totalMs + runs * RUN_MS_MIN, recentMs };
    });
    const allMs = weighed.reduce((sum, { totalMs }) => sum + totalMs, RUN_MS_MIN);
    const allRecentMs = weighed.reduce((sum, { recentMs }) => sum + recentMs, RUN_MS_MIN);
    const share = ({ totalMs, recentMs }: (typeof weighed)[number]): number =>
      totalMs / allMs + recentMs / allRecentMs;
    let left = this.#bytesMax * (1 - FREED_SHARE);
    const kept = weighed
      .sort((a, b) => share(b) - share(a))
      .filter(({ entry }) => (left -= entry.chargedBytes) >= 0);
    this.#keepOnly(kept.map(({ entry }) => entry));
    this.#dropCount++;
  }

  #keepOnly(entries: StatementEntry[]): void {
    this.#entries = entries;
    this.#slots.clear();
    entries.forEach((entry, slot) => this.#slots.set(keyOf(entry), slot));
    this.#bytes = entries.reduce((sum, { chargedBytes }) => sum + chargedBytes, 0);
  }
}
