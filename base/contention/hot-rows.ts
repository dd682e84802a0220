/**
 * The remedy for transactions that use the same rows in different orders (TXN-44). Reservations of single rows then form
 * cycles, and each cycle aborts a transaction. The rows of a cycle therefore become *hot*: before a transaction reads
 * one, it reserves a common key, so such transactions run one at a time (hot-queue.ts). Other rows are not affected.
 *
 * If most transactions of a table with cycles conflict, the table is *crowded*, and all its rows count as hot. Both
 * states end within seconds, unless the transactions in the queue would still have conflicted without it.
 */
import type { Clock, Scheduler } from '../env/env.ts';
import { LruCache } from '../lru-cache.ts';
import type { Key } from '../span.ts';

/** How long a row stays hot, and a table crowded. Either is renewed when a quarter of that time has passed. */
const HOT_MS = 5000;
const CROWDED_MS = 3000;
const RENEWED_SHARE = 0.75;
/** The least recently used table is forgotten. Further or longer keys do not become hot. */
const COUNTED_TABLES_MAX = 1024;
const HOT_TABLES_MAX = 64;
const HOT_KEYS_MAX = 128;
const HOT_KEY_BYTES_MAX = 256;
/** The weight of a transaction halves in this time. */
const HALF_LIFE_MS = 700;
/** The share of conflicting transactions above which a node proposes a crowd, and that which all nodes together need. */
const CROWDED_SHARE = 0.65;
const STILL_CROWDED_SHARE = 0.5;
/** A single conflict makes no crowd, and neither do conflicts on so few rows that they can all be hot. */
const CROWD_CONFLICTS_MIN = 1.5;
const CROWD_KEYS_MIN = 3;
/** The weight that one conflict has after two half-lives. */
const RECENT_CONFLICTS_MIN = 0.25;
/** A node does not follow the others if it has counted so many transactions, and less than this share conflicted. */
const CALM_COUNT = 8;
const CALM_SHARE = 0.3;

/** What nodes tell each other about a table. It is never stored. */
export interface HotReport {
  readonly tableId: number;
  /** The table that has the common key. Tables that were in one cycle share it. */
  readonly queueId: number;
  /** Keys of rows, or the names of scans. */
  readonly keys: readonly Key[];
  readonly isCrowded: boolean;
}

interface HotTable {
  queueId: number;
  /** The times at which the keys stop being hot. All times are monotonic. */
  readonly keys: Map<Key, number>;
  crowdedUntilMs: number;
  untilMs: number;
}

/** The recent transactions of a table on this node, and the time that they took. */
export interface Tally {
  count: number;
  conflicts: number;
  ms: number;
  conflictMs: number;
  atMs: number;
}

export interface HotRowsEnv {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly scheduler: Pick<Scheduler, 'defer'>;
}

export class HotRows {
  /** Called with news for the other nodes, at most once in each event-loop iteration. */
  onReports: (reports: readonly HotReport[]) => void = () => undefined;
  /** Returns the tallies of the other nodes that reply. */
  askTallies: (tableId: number) => Promise<readonly Tally[]> = () => Promise.resolve([]);
  readonly #confirming = new Set<number>();
  readonly #env: HotRowsEnv;
  readonly #tables = new LruCache<number, HotTable>(HOT_TABLES_MAX);
  readonly #tallies = new LruCache<number, Tally>(COUNTED_TABLES_MAX);
  readonly #unsent: HotReport[] = [];

  constructor(env: HotRowsEnv) {
    this.#env = env;
  }

  /** Returns the table that has the common key, or undefined if no row of this table is hot. */
  queueOf(tableId: number): number | undefined {
    return this.#table(tableId)?.queueId;
  }

  isCrowded(tableId: number): boolean {
    const table = this.#table(tableId);
    if (table === undefined || table.crowdedUntilMs <= this.#env.clock.monotonicMs()) return false;
    const tally = this.tallyOf(tableId);
    return tally.count < CALM_COUNT || tally.conflictMs >= CALM_SHARE * tally.ms;
  }

  isHot(tableId: number, key: Key): boolean {
    return (this.#table(tableId)?.keys.get(key) ?? 0) > this.#env.clock.monotonicMs();
  }

  /** Counts a transaction that has used the table. */
  noteEnd(tableId: number, hasConflict: boolean, durationMs: number): void {
    const tally = this.tallyOf(tableId);
    tally.count++;
    tally.ms += durationMs;
    if (!hasConflict) return;
    tally.conflicts++;
    tally.conflictMs += durationMs;
  }

  /**
   * Makes these keys hot, and gives their tables one queue. `cause` is a cycle, or a conflict that the queue has
   * prevented. Only a cycle can make a table crowded.
   */
  heat(keysByTable: ReadonlyMap<number, readonly Key[]>, cause: 'cycle' | 'prevented'): void {
    const now = this.#env.clock.monotonicMs();
    const queueId = Math.min(...Array.from(keysByTable.keys(), (id) => this.queueOf(id) ?? id));
    const hotKeys = [...keysByTable].flatMap(([id, keys]) => [
      ...keys,
      ...(this.#table(id)?.keys.keys() ?? []),
    ]);
    const isWide = cause === 'cycle' && new Set(hotKeys).size >= CROWD_KEYS_MIN;
    const isBesideCrowd = [...keysByTable.keys()].some((id) => this.isCrowded(id));
    for (const [tableId, used] of keysByTable) {
      const table = this.#table(tableId);
      const tally = this.tallyOf(tableId);
      const isCrowd = isBesideCrowd
        ? shareOf(tally) > STILL_CROWDED_SHARE
        : isWide && tally.conflicts >= CROWD_CONFLICTS_MIN && shareOf(tally) > CROWDED_SHARE;
      if (isCrowd && (table?.crowdedUntilMs ?? 0) < now + RENEWED_SHARE * CROWDED_MS)
        void this.#confirmCrowd(tableId, queueId);
      const keys = used.filter((key) => {
        const untilMs = table?.keys.get(key) ?? 0;
        return key.length <= HOT_KEY_BYTES_MAX && untilMs < now + RENEWED_SHARE * HOT_MS;
      });
      if (keys.length > 0 || queueId < (table?.queueId ?? 0))
        this.#share({ tableId, queueId, keys, isCrowded: false });
    }
  }

  /** Returns whether most of the table's transactions on this node have conflicted, within the last seconds. */
  mostlyConflicts(tableId: number): boolean {
    const tally = this.tallyOf(tableId);
    return tally.conflicts >= RECENT_CONFLICTS_MIN && shareOf(tally) > STILL_CROWDED_SHARE;
  }

  /** Makes these tables crowded before their first cycle, if most of their transactions already conflict. */
  expectCycle(tableIds: readonly number[], enteredId: number | undefined): void {
    const queueId = enteredId ?? Math.min(...tableIds.map((id) => this.queueOf(id) ?? id));
    for (const tableId of tableIds)
      if (!this.isCrowded(tableId) && this.mostlyConflicts(tableId))
        void this.#confirmCrowd(tableId, queueId);
  }

  /** The clients that conflict may all use this node, so the transactions of all nodes decide. */
  async #confirmCrowd(tableId: number, queueId: number): Promise<void> {
    if (this.#confirming.has(tableId)) return;
    this.#confirming.add(tableId);
    const others = await this.askTallies(tableId);
    this.#confirming.delete(tableId);
    const total = { ...this.tallyOf(tableId) };
    for (const tally of others)
      for (const field of ['count', 'conflicts', 'ms', 'conflictMs'] as const)
        total[field] += tally[field];
    if (shareOf(total) > STILL_CROWDED_SHARE)
      this.#share({ tableId, queueId, keys: [], isCrowded: true });
  }

  merge({ tableId, queueId, keys, isCrowded }: HotReport): void {
    const now = this.#env.clock.monotonicMs();
    const table = this.#table(tableId) ?? {
      queueId,
      keys: new Map<Key, number>(),
      crowdedUntilMs: 0,
      untilMs: 0,
    };
    table.queueId = Math.min(table.queueId, queueId);
    table.untilMs = now + HOT_MS;
    if (isCrowded) table.crowdedUntilMs = now + CROWDED_MS;
    for (const [key, untilMs] of table.keys) if (untilMs <= now) table.keys.delete(key);
    for (const key of keys)
      if (table.keys.size < HOT_KEYS_MAX || table.keys.has(key)) table.keys.set(key, now + HOT_MS);
    this.#tables.set(tableId, table);
  }

  #share(report: HotReport): void {
    this.merge(report);
    if (this.#unsent.push(report) === 1)
      this.#env.scheduler.defer(() => this.onReports(this.#unsent.splice(0)));
  }

  #table(tableId: number): HotTable | undefined {
    const table = this.#tables.size === 0 ? undefined : this.#tables.get(tableId);
    if (table === undefined || table.untilMs > this.#env.clock.monotonicMs()) return table;
    this.#tables.delete(tableId);
    return undefined;
  }

  tallyOf(tableId: number): Tally {
    const atMs = this.#env.clock.monotonicMs();
    let tally = this.#tallies.get(tableId);
    if (tally === undefined)
      this.#tallies.set(tableId, (tally = { count: 0, conflicts: 0, ms: 0, conflictMs: 0, atMs }));
    const weight = 0.5 ** ((atMs - tally.atMs) / HALF_LIFE_MS);
    tally.count *= weight;
    tally.conflicts *= weight;
    tally.ms *= weight;
    tally.conflictMs *= weight;
    tally.atMs = atMs;
    return tally;
  }
}

/** By number, a few fast clients would outweigh many slow ones. By time, a few long waits would. So both must agree. */
function shareOf({ count, conflicts, ms, conflictMs }: Tally): number {
  return ms > 0 ? Math.min(conflicts / count, conflictMs / ms) : 0;
}
