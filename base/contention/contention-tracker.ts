/**
 * What a node knows about the writers of each table. Transactions report their lock waits and commits here, and
 * contention-policy.ts decides from the records. Table ids are unique across databases. New evidence is sent to the other
 * nodes at once, and each node keeps its own counts.
 */
import type { Clock, Scheduler } from '../env/env.ts';
import { LruCache } from '../lru-cache.ts';
import { isBroken } from '../sim-hooks/mutant.ts';
import type { Evidence, Expiries, ExplainedMode, Mode, TableRecord } from './contention-policy.ts';
import {
  DEFERRED_MS,
  FREE_COMMITS,
  LASTS_MS,
  QUIET_COMMITS,
  automaticMode,
  has,
  modeByCollisions,
} from './contention-policy.ts';
import type { Mechanism } from './mechanisms.ts';
import { threshold } from '../thresholds.ts';

/** The least recently used table is forgotten. */
const TABLES_MAX = threshold('contention-tracker.TABLES_MAX', 4096, 2);
const WAITS_WINDOW_MS = 1000;

/** A table's evidence as nodes send it. */
export interface TableEvidence {
  /** Release 8 ignores evidence without this field. */
  readonly statement: '*';
  readonly table: number;
  readonly until: Expiries;
}

interface Table extends TableRecord {
  readonly id: number;
  waits: number;
  waitsSinceMs: number;
  deferredUntilMs: number;
  /** Resolves when the other nodes have learned that the table's writers must wait for their locks. */
  withdrawal: Promise<void> | undefined;
}

/** A copy of a node's records as plain data. Its times count from the moment of the copy. */
export interface LearnedContention {
  readonly tables: readonly (Pick<TableEvidence, 'table' | 'until'> &
    Pick<Table, 'freeCommits' | 'deferredUntilMs'> &
    Partial<Pick<Table, 'collisionCommits'>>)[];
}

export interface ContentionSettings {
  /** The lock waits per second that make a table's updates deferred. With 0, all updates are. */
  readonly deferAfterWaits: number;
  readonly contentionOff?: readonly Mechanism[] | undefined;
}

interface TrackerEnv {
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly scheduler: Pick<Scheduler, 'defer'>;
}

export class ContentionTracker {
  /**
   * Called with new evidence for the other nodes, at most once in each event-loop iteration. It may return a promise
   * that resolves when they have it or are unreachable.
   */
  onEvidence: (tables: readonly TableEvidence[]) => unknown = () => undefined;
  /** The number of this node's open transactions that lock rows. */
  openWriters = 0;
  /** How many replies that took a snapshot have reported such a transaction on another node. */
  remoteWriterSightings = 0;
  readonly #env: TrackerEnv;
  readonly #deferAfterWaits: number;
  readonly #off: ReadonlySet<string>;
  readonly #usesHistory: boolean;
  readonly #tables = new LruCache<number, Table>(TABLES_MAX.value);
  readonly #unsent = new Map<number, Expiries>();
  /** Resolves when the other nodes have the evidence that was added last. */
  #sending: Promise<unknown> = Promise.resolve();

  constructor(env: TrackerEnv, { deferAfterWaits, contentionOff = [] }: ContentionSettings) {
    this.#env = env;
    this.#deferAfterWaits = deferAfterWaits;
    this.#off = new Set(contentionOff);
    this.#usesHistory = !this.isOff('lock-history');
  }

  isOff(mechanism: string): boolean {
    return this.#off.has(mechanism);
  }

  /** Returns the mode that the user has set. What the nodes have learned adds no wait to such a table (TXN-47). */
  setMode(tableId: number): Mode | undefined {
    const setting = this.#tables.get(tableId)?.setting;
    if (setting === undefined || isBroken('TXN-47')) return undefined;
    return setting;
  }

  /** Records the mode that the user has set. A statement calls this before it uses the table. */
  noteSetting(tableId: number, setting: Mode | undefined): void {
    if (setting !== undefined || this.#tables.get(tableId) !== undefined)
      this.#table(tableId).setting = setting;
  }

  automaticMode(tableId: number): ExplainedMode {
    return automaticMode(this.#tables.get(tableId), this.#env.clock.wallMs());
  }

  defersUpdates(tableId: number): boolean {
    const table = this.#tables.get(tableId);
    if (this.isOff('deferral') || table?.setting !== undefined) return false;
    if (this.#deferAfterWaits === 0) return true;
    return table !== undefined && this.#env.clock.wallMs() < table.deferredUntilMs;
  }

  /** `isReserved` says that the transaction has reserved the rows exclusively, so that their other writers wait. */
  locksOptimistically(tableId: number, isReserved = false): boolean {
    const table = this.#tables.get(tableId);
    // A block that has its turn finds the rows unlocked.
    if (table?.setting !== undefined)
      return table.setting === 'optimistic' || table.setting === 'serial';
    const now = this.#env.clock.wallMs();
    if (isReserved && (table === undefined || !has(table, 'outsider', now))) return true;
    return !this.#usesHistory || automaticMode(table, now).mode === 'optimistic';
  }

  /** Returns whether a lone statement may go on without any of its locks in the table (TXN-64). */
  isUncontended(tableId: number): boolean {
    const table = this.#tables.get(tableId);
    if (table?.setting !== undefined) return table.setting === 'optimistic';
    if (!this.#usesHistory) return true;
    return (
      table !== undefined && modeByCollisions(table, this.#env.clock.wallMs()).mode === 'optimistic'
    );
  }

  /**
   * Records a reason against optimistic locks. If other nodes may be taking them in the table, returns a promise that
   * resolves when they have learned the reason.
   */
  noteLocking(
    tableId: number,
    cause: 'overlap' | 'collision' | 'explicit',
  ): Promise<void> | undefined {
    if (!this.#usesHistory) return undefined;
    const table = this.#table(tableId);
    if (table.setting !== undefined && this.setMode(tableId) !== undefined) return undefined;
    const now = this.#env.clock.wallMs();
    const wasFree = !isWaiting(table, now) && has(table, 'free', now);
    let isWithdrawn: boolean;
    if (cause === 'explicit') {
      // A client that locks explicitly expects all writers to wait at their statements.
      isWithdrawn = !has(table, 'outsider', now) && (wasFree || table.collisionCommits > 0);
      this.#renew(table, 'outsider');
    } else if (cause === 'collision') {
      isWithdrawn = wasFree;
      if (table.collisionCommits <= QUIET_COMMITS / 2) this.#share(table, 'collision');
      table.collisionCommits = QUIET_COMMITS;
    } else {
      isWithdrawn = wasFree && !has(table, 'overlap', now);
      if (table.collisionCommits === 0) this.#renew(table, 'overlap');
    }
    if (isWithdrawn) this.#withdraw(table);
    return table.withdrawal;
  }

  #withdraw(table: Table): void {
    table.freeCommits = 0;
    const withdrawal: Promise<void> = this.#sending.then(() => {
      if (table.withdrawal === withdrawal) table.withdrawal = undefined;
    });
    table.withdrawal = withdrawal;
  }

  /** Records the commit of a transaction that has locked rows of the table. */
  noteLocksFree(tableId: number): void {
    if (!this.#usesHistory) return;
    const table = this.#table(tableId);
    if (table.collisionCommits > 0) table.collisionCommits--;
    table.freeCommits = table.collisionCommits > 0 ? 0 : table.freeCommits + 1;
    if (table.freeCommits >= FREE_COMMITS) this.#renew(table, 'free');
  }

  /** Many lock waits defer the table's updates (TXN-34). */
  noteLockWait(tableId: number): void {
    const table = this.#table(tableId);
    const now = this.#env.clock.wallMs();
    if (now - table.waitsSinceMs > WAITS_WINDOW_MS) [table.waits, table.waitsSinceMs] = [0, now];
    if (++table.waits < this.#deferAfterWaits) return;
    table.deferredUntilMs = now + DEFERRED_MS;
    void this.noteLocking(tableId, 'collision');
  }

  /** Adds the evidence of another node. */
  merge(all: readonly TableEvidence[]): void {
    for (const { table: tableId, until } of all) {
      const table = this.#table(tableId);
      if (until.collision !== undefined) table.collisionCommits = QUIET_COMMITS;
      extend(table, until, 0);
    }
  }

  learned(): LearnedContention {
    const now = this.#env.clock.wallMs();
    const tables = Array.from(this.#tables.values(), (table) => ({
      table: table.id,
      until: Object.fromEntries(Object.entries(table.until).map(([name, ms]) => [name, ms - now])),
      freeCommits: table.freeCommits,
      collisionCommits: table.collisionCommits,
      deferredUntilMs: table.deferredUntilMs - now,
    }));
    return { tables };
  }

  /** Adds the evidence of a copy, and replaces this node's counts with the copy's. */
  inherit({ tables }: LearnedContention): void {
    const now = this.#env.clock.wallMs();
    for (const { table: id, until, freeCommits, collisionCommits = 0, deferredUntilMs } of tables) {
      const counts = { freeCommits, collisionCommits, deferredUntilMs: deferredUntilMs + now };
      extend(Object.assign(this.#table(id), counts), until, now);
    }
  }

  /** Evidence is renewed only when half of its time has passed, so a steady workload causes no messages. */
  #renew(table: Table, evidence: Evidence): void {
    if (!has(table, evidence, this.#env.clock.wallMs() + LASTS_MS[evidence] / 2))
      this.#share(table, evidence);
  }

  /** Records the evidence, and sends it to the other nodes. */
  #share({ id, until }: Table, evidence: Evidence): void {
    until[evidence] = Math.round(this.#env.clock.wallMs() + LASTS_MS[evidence]);
    if (this.#unsent.size === 0) {
      this.#sending = new Promise((resolve) => {
        this.#env.scheduler.defer(() => {
          const tables = Array.from(this.#unsent, ([table, times]): TableEvidence => {
            return { statement: '*', table, until: times };
          });
          this.#unsent.clear();
          resolve(this.onEvidence(tables));
        });
      });
    }
    this.#unsent.set(id, { ...this.#unsent.get(id), [evidence]: until[evidence] });
  }

  #table(id: number): Table {
    const known = this.#tables.get(id);
    if (known !== undefined) return known;
    const table: Table = {
      id,
      until: {},
      waits: 0,
      waitsSinceMs: 0,
      deferredUntilMs: 0,
      freeCommits: 0,
      collisionCommits: 0,
      setting: undefined,
      withdrawal: undefined,
    };
    this.#tables.set(id, table);
    return table;
  }
}

function isWaiting(table: TableRecord, nowMs: number): boolean {
  return table.collisionCommits > 0 || has(table, 'outsider', nowMs);
}

function extend({ until }: Table, later: Expiries, offsetMs: number): void {
  for (const evidence of Object.keys(LASTS_MS) as Evidence[]) {
    const ms = later[evidence];
    if (ms !== undefined) until[evidence] = Math.max(until[evidence] ?? 0, ms + offsetMs);
  }
}
