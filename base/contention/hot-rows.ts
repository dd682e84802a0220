/**
 * The remedy for transactions that use the same rows in different orders (TXN-44). Reservations of single rows then form
 * cycles, and each cycle aborts a transaction. The rows of a cycle therefore become *hot*: before a transaction reads
 * one, it reserves a common key, so such transactions run one at a time (hot-queue.ts). Other rows are not affected.
 *
 * If most transactions of a table with cycles conflict, the table is *crowded*, and all its rows count as hot. Both
 * states end within seconds, unless the transactions in the queue would still have conflicted without it. All nodes
 * begin and end a crowd together, because a block outside the queue would invalidate the reads of its holder.
 */
import type { Clock, Scheduler } from '../env/env.ts';
import { LruCache } from '../lru-cache.ts';
import type { Key } from '../span.ts';
import { threshold } from '../thresholds.ts';

/** How long a row stays hot, and a table crowded. Either is renewed when a quarter of that time has passed. */
const HOT_MS = 5000;
export const CROWDED_MS = 3000;
const RENEWED_SHARE = 0.75;
/** How long a node remembers that a table was crowded. */
const REMEMBERED_MS = 3_600_000;
/** The least recently used table is forgotten. Further or longer keys do not become hot. */
const COUNTED_TABLES_MAX = threshold('hot-rows.COUNTED_TABLES_MAX', 1024, 1);
const HOT_TABLES_MAX = threshold('hot-rows.HOT_TABLES_MAX', 64, 1);
const HOT_KEYS_MAX = threshold('hot-rows.HOT_KEYS_MAX', 128, 1);
const HOT_KEY_BYTES_MAX = threshold('hot-rows.HOT_KEY_BYTES_MAX', 256, 8);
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
/** With so many transactions, a share below `CALM_SHARE` ends a crowd, and one above `CERTAIN_SHARE` needs no more. */
const SAMPLE_COUNT = 8;
const CALM_SHARE = 0.35;
const CERTAIN_SHARE = 0.8;
/** Traffic has stopped after twice its transactions' duration, this many of their intervals, and at least this time. */
const PAUSE_INTERVALS = 5;
const PAUSE_MIN_MS = 100;
/** A table is idle if its transactions weigh less than this. */
const IDLE_COUNT = 4;

/** What nodes tell each other about a table. It is never stored. */
export interface HotReport {
  readonly tableId: number;
  /** The table that has the common key. Tables that were in one cycle share it. */
  readonly queueId: number;
  /** Keys of rows, or the names of scans. */
  readonly keys: readonly Key[];
  /** True begins or renews a crowd, and false ends it. */
  readonly isCrowded?: boolean;
}

/** A table that was crowded, and for how much longer the node remembers that. */
export interface FormerCrowd {
  readonly tableId: number;
  readonly queueId: number;
  readonly leftMs: number;
}

interface HotTable {
  readonly tableId: number;
  queueId: number;
  /** The times at which the keys stop being hot. All times are monotonic. */
  readonly keys: Map<Key, number>;
  crowdedSinceMs: number;
  crowdedUntilMs: number;
  untilMs: number;
}

/** The recent transactions of a table on this node, and the time that they took. */
export interface Tally {
  count: number;
  conflicts: number;
  ms: number;
  conflictMs: number;
}

const TALLY_FIELDS = ['count', 'conflicts', 'ms', 'conflictMs'] as const;

interface OwnTally extends Tally {
  atMs: number;
  /** When the traffic counts as stopped, unless another transaction ends. */
  pausedAtMs: number;
  emptyAtMs: number;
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
  readonly #deciding = new Set<number>();
  readonly #env: HotRowsEnv;
  readonly #tables = new LruCache<number, HotTable>(HOT_TABLES_MAX.value);
  readonly #formerCrowds = new LruCache<number, { queueId: number; untilMs: number }>(
    HOT_TABLES_MAX.value,
  );
  readonly #tallies = new LruCache<number, OwnTally>(COUNTED_TABLES_MAX.value);
  readonly #unsent: HotReport[] = [];

  constructor(env: HotRowsEnv) {
    this.#env = env;
  }

  /** Returns the table that has the common key, or undefined if no row of this table is hot. */
  queueOf(tableId: number): number | undefined {
    const queueId = this.#table(tableId)?.queueId;
    // That queue may since have joined another one, whose id is lower.
    return queueId !== undefined && queueId < tableId
      ? (this.queueOf(queueId) ?? queueId)
      : queueId;
  }

  isCrowded(tableId: number): boolean {
    const table = this.#table(tableId);
    return table !== undefined && table.crowdedUntilMs > this.#env.clock.monotonicMs();
  }

  /** Returns whether blocks that began before the table's crowd may still be running outside its queue. */
  isCrowdNew(tableId: number): boolean {
    return (this.#table(tableId)?.crowdedSinceMs ?? 0) + CROWDED_MS > this.#env.clock.monotonicMs();
  }

  /** Returns whether the table has been idle on this node at some time since then. */
  wasIdleSince(tableId: number, sinceMs: number): boolean {
    return this.tallyOf(tableId).emptyAtMs >= sinceMs;
  }

  /** Returns the queue of the table's last crowd, if the node remembers one. */
  formerQueueOf(tableId: number): number | undefined {
    const former = this.#formerCrowds.get(tableId);
    return former && former.untilMs > this.#env.clock.monotonicMs() ? former.queueId : undefined;
  }

  formerCrowds(): FormerCrowd[] {
    const now = this.#env.clock.monotonicMs();
    return Array.from(this.#formerCrowds.entries(), ([tableId, { queueId, untilMs }]) => {
      return { tableId, queueId, leftMs: untilMs - now };
    });
  }

  inherit(crowds: readonly FormerCrowd[]): void {
    const now = this.#env.clock.monotonicMs();
    for (const { tableId, queueId, leftMs } of crowds)
      this.#formerCrowds.set(tableId, { queueId, untilMs: now + leftMs });
  }

  isHot(tableId: number, key: Key): boolean {
    return (this.#table(tableId)?.keys.get(key) ?? 0) > this.#env.clock.monotonicMs();
  }

  /** Counts a transaction that has used the table. */
  noteEnd(tableId: number, hasConflict: boolean, durationMs: number): void {
    const tally = this.tallyOf(tableId);
    tally.count++;
    tally.ms += durationMs;
    const pauseMs =
      Math.max(2 * tally.ms, (PAUSE_INTERVALS * HALF_LIFE_MS) / Math.LN2) / tally.count;
    tally.pausedAtMs = tally.atMs + Math.max(PAUSE_MIN_MS, pauseMs);
    if (hasConflict) {
      tally.conflicts++;
      tally.conflictMs += durationMs;
    } else if (this.isCrowded(tableId) && shareOf(tally) < CALM_SHARE)
      void this.#decide([tableId], tableId, Infinity);
  }

  /**
   * Makes these keys hot, and gives their tables one queue. `cause` is a cycle, or a conflict that the queue has
   * prevented. Only a cycle can make a table crowded.
   */
  heat(keysByTable: ReadonlyMap<number, readonly Key[]>, cause: 'cycle' | 'prevented'): void {
    const now = this.#env.clock.monotonicMs();
    const tableIds = [...keysByTable.keys()];
    const queueId = this.#commonQueueOf(tableIds);
    const hotKeys = (): Key[] =>
      [...keysByTable].flatMap(([id, keys]) => [...keys, ...(this.#table(id)?.keys.keys() ?? [])]);
    const isWide = cause === 'cycle' && new Set(hotKeys()).size >= CROWD_KEYS_MIN;
    const isCrowd = tableIds.some((id) => {
      const tally = this.tallyOf(id);
      const isMany = tally.conflicts >= CROWD_CONFLICTS_MIN && shareOf(tally) > CROWDED_SHARE;
      return this.isCrowded(id) || (isWide && isMany);
    });
    for (const [tableId, used] of keysByTable) {
      const table = this.#table(tableId);
      const keys = used.filter((key) => {
        const untilMs = table?.keys.get(key) ?? 0;
        return key.length <= HOT_KEY_BYTES_MAX.value && untilMs < now + RENEWED_SHARE * HOT_MS;
      });
      if (keys.length > 0 || queueId < (table?.queueId ?? 0))
        this.#share({ tableId, queueId, keys });
    }
    if (isCrowd) this.proposeCrowd(tableIds, queueId);
  }

  /** Gives these tables one queue, without making any row hot. */
  link(tableIds: readonly number[]): void {
    const queueId = this.#commonQueueOf(
      tableIds.flatMap((id) => [id, this.formerQueueOf(id) ?? id]),
    );
    for (const tableId of new Set(tableIds.flatMap((id) => [id, this.queueOf(id) ?? id])))
      if (this.queueOf(tableId) !== queueId) this.#share({ tableId, queueId, keys: [] });
  }

  #commonQueueOf(tableIds: readonly number[]): number {
    return Math.min(...tableIds.map((id) => this.queueOf(id) ?? id));
  }

  /** Returns whether most of the table's transactions on this node have conflicted, within the last seconds. */
  mostlyConflicts(tableId: number): boolean {
    return isMostlyConflicts(this.tallyOf(tableId));
  }

  /** Returns whether the table has recent transactions on this node, and most of them have had no conflict. */
  isCalm(tableId: number): boolean {
    const { count, conflicts } = this.tallyOf(tableId);
    return count - conflicts > Math.max(1, conflicts);
  }

  /** Returns whether the crowd would go on, whatever became of one more transaction. */
  isCertain(tableId: number): boolean {
    const tally = this.tallyOf(tableId);
    return this.isCrowded(tableId) && tally.count >= SAMPLE_COUNT && shareOf(tally) > CERTAIN_SHARE;
  }

  /** Begins or renews a crowd in each of these tables and the others of their queue, if most of its transactions conflict. */
  proposeCrowd(
    tableIds: readonly number[],
    queueId = this.#commonQueueOf(tableIds),
    conflictsMin = 0,
  ): void {
    const dueMs = this.#env.clock.monotonicMs() + RENEWED_SHARE * CROWDED_MS;
    const isDue = (id: number): boolean =>
      (this.#table(id)?.crowdedUntilMs ?? 0) < dueMs && !this.isCalm(id);
    if (!tableIds.some((id) => isDue(id) && this.mostlyConflicts(id))) return;
    const linked = Array.from(this.#tables.values(), ({ tableId }) => tableId).filter(
      (id) => this.queueOf(id) === queueId,
    );
    void this.#decide([...new Set([...tableIds, ...linked])].filter(isDue), queueId, conflictsMin);
  }

  /**
   * The clients that conflict may all use this node, so the transactions of all nodes decide. A crowd needs more than
   * `conflictsMin` in one of the tables.
   */
  async #decide(tableIds: readonly number[], queueId: number, conflictsMin: number): Promise<void> {
    const asked = tableIds.filter((id) => !this.#deciding.has(id));
    const totals = await Promise.all(asked.map((id) => this.#totalOf(id)));
    const isEnough = totals.some(({ conflicts }) => conflicts > conflictsMin);
    for (const { tableId, ...total } of totals) {
      const isCrowded = isEnough && isMostlyConflicts(total);
      const isOver = total.count >= SAMPLE_COUNT && shareOf(total) < CALM_SHARE;
      if (isCrowded || (isOver && this.isCrowded(tableId)))
        this.#share({ tableId, queueId, keys: [], isCrowded });
    }
  }

  async #totalOf(tableId: number): Promise<Tally & { readonly tableId: number }> {
    this.#deciding.add(tableId);
    const others = await this.askTallies(tableId);
    this.#deciding.delete(tableId);
    const total = { ...this.tallyOf(tableId), tableId };
    for (const tally of others) for (const field of TALLY_FIELDS) total[field] += tally[field];
    return total;
  }

  merge({ tableId, queueId, keys, isCrowded }: HotReport): void {
    const now = this.#env.clock.monotonicMs();
    const table = this.#table(tableId) ?? {
      tableId,
      queueId,
      keys: new Map<Key, number>(),
      crowdedSinceMs: 0,
      crowdedUntilMs: 0,
      untilMs: 0,
    };
    table.queueId = Math.min(table.queueId, queueId);
    table.untilMs = now + HOT_MS;
    if (isCrowded !== undefined) {
      if (table.crowdedUntilMs <= now) table.crowdedSinceMs = now;
      table.crowdedUntilMs = isCrowded ? now + CROWDED_MS : 0;
      this.#formerCrowds.set(tableId, { queueId: table.queueId, untilMs: now + REMEMBERED_MS });
    }
    for (const [key, untilMs] of table.keys) if (untilMs <= now) table.keys.delete(key);
    for (const key of keys)
      if (table.keys.size < HOT_KEYS_MAX.value || table.keys.has(key))
        table.keys.set(key, now + HOT_MS);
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

  tallyOf(tableId: number): OwnTally {
    const atMs = this.#env.clock.monotonicMs();
    let tally = this.#tallies.get(tableId);
    if (tally === undefined)
      this.#tallies.set(
        tableId,
        (tally = {
          count: 0,
          conflicts: 0,
          ms: 0,
          conflictMs: 0,
          atMs,
          pausedAtMs: atMs,
          emptyAtMs: atMs,
        }),
      );
    // Clients that have stopped must not outweigh the conflicts of the next ones.
    const isOver = atMs > tally.pausedAtMs && shareOf(tally) <= STILL_CROWDED_SHARE;
    const weight = isOver ? 0 : 0.5 ** ((atMs - tally.atMs) / HALF_LIFE_MS);
    tally.count *= weight;
    tally.conflicts *= weight;
    tally.ms *= weight;
    tally.conflictMs *= weight;
    tally.atMs = atMs;
    if (tally.count < IDLE_COUNT) tally.emptyAtMs = atMs;
    return tally;
  }
}

function isMostlyConflicts(tally: Tally): boolean {
  return tally.conflicts >= RECENT_CONFLICTS_MIN && shareOf(tally) > STILL_CROWDED_SHARE;
}

/** By number, a few fast clients would outweigh many slow ones. By time, a few long waits would. So both must agree. */
function shareOf({ count, conflicts, ms, conflictMs }: Tally): number {
  return ms > 0 ? Math.min(conflicts / count, conflictMs / ms) : 0;
}
