/**
 * Statement statistics of one node: how often each statement ran and how long it took. This is the node's share of
 * `pg_stat_statements`, and is collected only while some database has that extension. The statistics are kept in memory
 * and are bounded: the least frequently run statements are evicted first.
 */
import { md5Hex } from '../../functions/crypto/md5.ts';
import { shapeOf } from '../../parser/statement-shape.ts';
import { LruCache } from '../node/lru-cache.ts';
import type { SessionEnv } from '../session-env.ts';

const ENTRIES_MAX = 5000;
/** Maximum length in characters of one statement text, and of all texts together. */
const TEXT_MAX = 16 * 1024;
const TEXTS_MAX = 4 << 20;
/** Size of the cache that maps short statement texts to their normalized text and id. */
const KNOWN_MAX = 2048;
const KNOWN_TEXT_MAX = 2048;
/** Fraction of the entries that is evicted when a limit is reached. */
const DROPPED_SHARE = 0.05;

/** Statistics of one normalized statement. This must remain plain data, because nodes send it to each other. */
export interface StatementStatsEntry {
  readonly user: number;
  readonly database: number;
  /** The query id, as 16 hexadecimal digits. */
  readonly id: string;
  readonly text: string;
  calls: number;
  rows: number;
  totalMs: number;
  minMs: number;
  maxMs: number;
  /** Sum of the squared deviations from the mean execution time, for the standard deviation. */
  spread: number;
}

export interface NodeStatementStats {
  readonly statements: readonly StatementStatsEntry[];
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

export interface StatementRun {
  readonly user: number;
  readonly database: number;
  readonly text: string;
  /** True if the text is recorded as written, with its constants. */
  readonly isVerbatim: boolean;
  readonly ms: number;
  readonly rows: number;
}

type Named = Pick<StatementStatsEntry, 'id' | 'text'>;

export class StatementStats {
  isOn = false;
  readonly #clock: SessionEnv['clock'];
  readonly #entries = new Map<string, StatementStatsEntry>();
  readonly #known = new LruCache<string, Named>(KNOWN_MAX);
  #textLength = 0;
  #dropCount = 0;
  #resetMs: number;

  constructor(clock: SessionEnv['clock']) {
    this.#clock = clock;
    this.#resetMs = clock.wallMs();
  }

  setEnabled(isOn: boolean): void {
    if (isOn !== this.isOn) this.reset({ user: undefined, database: undefined, id: undefined });
    this.isOn = isOn;
  }

  add({ user, database, text, isVerbatim, ms, rows }: StatementRun): void {
    const named = isVerbatim ? namedBy(text, text) : this.normalized(text);
    const once = { user, database, id: named.id, text: named.text, calls: 1, rows };
    const counted = Object.assign(once, { totalMs: ms, minMs: ms, maxMs: ms, spread: 0 });
    const known = this.#entries.get(keyOf(counted));
    if (known !== undefined) {
      addTo(known, counted);
      return;
    }
    if (this.#entries.size >= ENTRIES_MAX || this.#textLength > TEXTS_MAX) this.#evict();
    this.#entries.set(keyOf(counted), counted);
    this.#textLength += counted.text.length;
  }

  all(): NodeStatementStats {
    const statements = [...this.#entries.values()];
    return { statements, dropCount: this.#dropCount, resetMs: this.#resetMs };
  }

  reset({ user, database, id }: StatementStatsFilter): void {
    for (const each of this.#entries.values()) {
      const isMeant = (user ?? each.user) === each.user && (id ?? each.id) === each.id;
      if (isMeant && (database ?? each.database) === each.database) this.#remove(each);
    }
    if ((user ?? database ?? id ?? null) !== null) return;
    this.#dropCount = 0;
    this.#resetMs = this.#clock.wallMs();
  }

  /** Returns a statement's query id, and its text without constants. */
  normalized(text: string): Named {
    const known = this.#known.get(text);
    if (known !== undefined) return known;
    const { words, shown } = shapeOf(text.slice(0, TEXT_MAX));
    const named = namedBy(words, shown);
    if (text.length <= KNOWN_TEXT_MAX) this.#known.set(text, named);
    return named;
  }

  #evict(): void {
    const all = [...this.#entries.values()].sort((a, b) => a.calls - b.calls);
    for (const each of all.slice(0, Math.ceil(all.length * DROPPED_SHARE))) this.#remove(each);
    this.#dropCount++;
  }

  #remove(counted: StatementStatsEntry): void {
    this.#entries.delete(keyOf(counted));
    this.#textLength -= counted.text.length;
  }
}

/**
 * Computes a statement's id from `words`. The display text is copied, because a string slice would keep the whole
 * client message in memory.
 */
function namedBy(words: string, shown: string): Named {
  const id = md5Hex(Buffer.from(words.slice(0, TEXT_MAX), 'utf8')).slice(0, 16);
  return { id, text: Buffer.from(shown.slice(0, TEXT_MAX), 'utf8').toString('utf8') };
}

export function keyOf({ user, database, id }: StatementStatsEntry): string {
  return `${user} ${database} ${id}`;
}

export function addTo(sum: StatementStatsEntry, more: StatementStatsEntry): void {
  const calls = sum.calls + more.calls;
  const difference = more.totalMs / more.calls - sum.totalMs / sum.calls;
  sum.spread += more.spread + (difference ** 2 * sum.calls * more.calls) / calls;
  sum.calls = calls;
  sum.rows += more.rows;
  sum.totalMs += more.totalMs;
  sum.minMs = Math.min(sum.minMs, more.minMs);
  sum.maxMs = Math.max(sum.maxMs, more.maxMs);
}
