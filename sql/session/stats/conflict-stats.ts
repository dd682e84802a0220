/**
 * Conflict statistics of one node, by role, normalized statement, table and cause. This is the node's share of
 * `pg_stat_conflicts`. The statistics are kept in memory. At the limit, the entry with the oldest event is evicted.
 */
import { shortenStatement } from '../../../base/shorten-statement.ts';
import type { ConflictCause } from '../conflicts/conflict-site.ts';

const ENTRIES_MAX = 1000;
/** Maximum length of a statement's text, in characters. */
const TEXT_MAX = 1024;

/** The events that are counted. Each is a column of the view. */
export const CONFLICT_EVENTS = ['failures', 'retries', 'replays', 'reservation_waits'] as const;
export type ConflictEvent = (typeof CONFLICT_EVENTS)[number];

/** This must remain plain data, because nodes send it to each other. */
export interface ConflictStatsEntry {
  readonly user: number;
  readonly database: number;
  /** The query id, as 16 hexadecimal digits. */
  readonly id: string;
  readonly text: string;
  readonly tableId: number | undefined;
  readonly schema: string | undefined;
  readonly table: string | undefined;
  readonly cause: ConflictCause;
  readonly counts: Readonly<Partial<Record<ConflictEvent, number>>>;
  /** Time of the last event, in Unix milliseconds. */
  readonly lastMs: number;
}

export class ConflictStats {
  /** Ordered by the time of the last event. */
  readonly #entries = new Map<string, ConflictStatsEntry>();

  add(entry: ConflictStatsEntry): void {
    const text = this.#entries.get(keyOf(entry))?.text ?? shortenStatement(entry.text, TEXT_MAX);
    addEntry(this.#entries, { ...entry, text });
    const [oldest] = this.#entries.keys();
    if (this.#entries.size > ENTRIES_MAX && oldest !== undefined) this.#entries.delete(oldest);
  }

  all(): readonly ConflictStatsEntry[] {
    return [...this.#entries.values()];
  }

  reset(): void {
    this.#entries.clear();
  }
}

function keyOf({ user, database, id, tableId, cause }: ConflictStatsEntry): string {
  return `${user} ${database} ${id} ${tableId ?? ''} ${cause}`;
}

/** Adds an entry's counts to its sum in `sums`, and moves that sum to the end of the map. */
export function addEntry(sums: Map<string, ConflictStatsEntry>, entry: ConflictStatsEntry): void {
  const key = keyOf(entry);
  const known = sums.get(key);
  const counts = { ...known?.counts };
  for (const event of CONFLICT_EVENTS)
    counts[event] = (counts[event] ?? 0) + (entry.counts[event] ?? 0);
  sums.delete(key);
  sums.set(key, {
    ...entry,
    schema: entry.schema ?? known?.schema,
    table: entry.table ?? known?.table,
    counts,
    lastMs: Math.max(entry.lastMs, known?.lastMs ?? 0),
  });
}
