/**
 * Caches the names of the tables in which ranges start. Building a cluster snapshot never waits for a name. A missing
 * name is read from the catalog in the background, and appears in a later snapshot.
 */
import type { Env } from '../../base/env/env.ts';
import type { SqlInspector } from '../../../sql/session/activity/sql-inspector.ts';
import { RANGES_MAX } from './bounds.ts';

const READ_TOGETHER_MAX = 100;
const READ_MAX_MS = 3000;
/**
 * Cached names expire because a table may be renamed. Failed lookups expire sooner, because the table may appear in the
 * catalog.
 */
const KEPT_MS = 300_000;
const UNKNOWN_KEPT_MS = 20_000;

export class TableNames {
  readonly #inspector: SqlInspector;
  readonly #env: Env;
  readonly #known = new Map<
    number,
    { readonly name: string | undefined; readonly untilMs: number }
  >();
  readonly #wanted = new Set<number>();
  #isReading = false;

  constructor(onlooker: SqlInspector, env: Env) {
    this.#inspector = onlooker;
    this.#env = env;
  }

  of(table: number): string | undefined {
    const known = this.#known.get(table);
    const name = this.#inspector.tableName(table);
    if (name !== undefined) {
      if (name !== known?.name) this.#keep(table, name, KEPT_MS);
      return name;
    }
    const isDue = known === undefined || known.untilMs < this.#env.clock.monotonicMs();
    if (isDue && this.#wanted.size < READ_TOGETHER_MAX) this.#wanted.add(table);
    return known?.name;
  }

  /** Reads from the catalog the names that `of` did not find in the cache. */
  async read(): Promise<void> {
    if (this.#isReading || this.#wanted.size === 0) return;
    this.#isReading = true;
    const late = new AbortController();
    const timer = this.#env.scheduler.after(READ_MAX_MS, () => late.abort());
    try {
      const reads = [...this.#wanted].map(async (table) => {
        this.#keep(table, this.#known.get(table)?.name, UNKNOWN_KEPT_MS);
        const name = await this.#inspector.readTableName(table, late.signal);
        if (name !== undefined) this.#keep(table, name, KEPT_MS);
      });
      await Promise.all(reads);
    } catch (error) {
      this.#env.log.warn({ error: String(error) }, 'console: could not read a table name');
    } finally {
      timer.cancel();
      this.#wanted.clear();
      this.#isReading = false;
    }
  }

  #keep(table: number, name: string | undefined, forMs: number): void {
    if (this.#known.size > 2 * RANGES_MAX) this.#known.clear();
    this.#known.set(table, { name, untilMs: this.#env.clock.monotonicMs() + forMs });
  }
}
