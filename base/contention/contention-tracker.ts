/**
 * What a node knows about contention: one record for each table, and one for each of the table's read sites.
 * Transactions report their waits, conflicts and outcomes here, and contention-policy.ts decides from the records.
 * Table ids are unique across databases.
 *
 * A site is recorded when its transaction writes what it has read or aborts because of it, or when its table is
 * contended. From then on the node tracks how the site's transactions end, so that a read that is seldom followed by a
 * write stops reserving. New evidence is sent to the other nodes at once, and each node keeps its own counts.
 */
import type { Clock, Scheduler } from '../env/env.ts';
import type { ConflictRole, ReadOutcome, ReservationMode } from '../kv/read-advisor.ts';
import { LruCache } from '../lru-cache.ts';
import type {
  Evidence,
  ExplainedMode,
  Mode,
  SiteRecord,
  TableRecord,
} from './contention-policy.ts';
import {
  FREE_COMMITS,
  LASTS_MS,
  USUAL_SHARE,
  DEFERRED_MS,
  automaticMode,
  has,
  isAutomatic,
  reservationOf,
} from './contention-policy.ts';
import type { FormerCrowd } from './hot-rows.ts';
import { CROWDED_MS, HotRows } from './hot-rows.ts';
import type { Mechanism } from './mechanisms.ts';
import { threshold } from '../thresholds.ts';

/** The limit on the sites, and also on the tables. The least recently used is forgotten. */
export const SITES_MAX = threshold('contention-tracker.SITES_MAX', 4096, 2);
/** The kinds of evidence that release 5 tells apart, each with the kind that it counts as. */
const OLDER_EVIDENCE: Readonly<Record<string, Evidence>> = {
  writer: 'write',
  reader: 'write',
  abort: 'collision',
  explicit: 'collision',
};
/** The shares of a site are averages over about this many executions. */
const AVERAGED_RUNS = 64;
/** A new site stops reserving missed keys after three misses without a write. */
const MISSES_WRITTEN_MIN = 0.3;
/** A site queues for hot rows if this share of about its last `CYCLIC_RUNS` uses of one could have formed a cycle. */
const CYCLIC_SHARE = 0.3;
const CYCLIC_RUNS = 8;
/** So many open blocks on one node are a burst. */
const BURST_BLOCKS = threshold('contention-tracker.BURST_BLOCKS', 4, 1);
const WAITS_WINDOW_MS = 1000;

/** A table's own evidence is sent and stored as a site with this statement. */
const ANY_STATEMENT = '*';

/** A read site as nodes send and store it. The field names are part of both formats. */
export interface ReadSite extends SiteRecord {
  readonly statement: string;
  readonly table: number;
}

interface Site extends ReadSite {
  runs: number;
  /** Among the executions that read a hot row, the share that could have formed a cycle. */
  cyclic: number | undefined;
}

interface Table extends TableRecord, ReadSite {
  waits: number;
  waitsSinceMs: number;
  deferredUntilMs: number;
  /** True once one of the table's blocks has ended during a burst. */
  hasHadBurst: boolean;
  /** Resolves when the other nodes have learned that the table's writers must wait for their locks. */
  withdrawal: Promise<void> | undefined;
}

/** A copy of a node's records as plain data. Its times count from the moment of the copy. */
export interface LearnedContention {
  readonly tables: readonly (ReadSite &
    Pick<Table, 'freeCommits' | 'hasHadBurst' | 'deferredUntilMs'>)[];
  readonly sites: readonly Site[];
  readonly misses: readonly (Pick<Site, 'runs' | 'written'> & { readonly key: string })[];
  readonly crowds: readonly FormerCrowd[];
}

export interface ContentionSettings {
  /** The lock waits per second that make a table's updates deferred. With 0, all updates are. */
  readonly deferAfterWaits: number;
  readonly contentionOff?: readonly Mechanism[] | undefined;
}

interface TrackerEnv {
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  readonly scheduler: Pick<Scheduler, 'defer'>;
}

export class ContentionTracker {
  /**
   * Called with new evidence for the other nodes, at most once in each event-loop iteration. It may return a promise
   * that resolves when they have it or are unreachable.
   */
  onEvidence: (sites: readonly ReadSite[]) => unknown = () => undefined;
  /** Called when this node has learned something that is worth storing. */
  onLearned: () => void = () => undefined;
  /** The number of this node's open transactions that lock or reserve rows in order to write them. */
  openWriters = 0;
  /** How many replies that took a snapshot have reported such a transaction on another node. */
  remoteWriterSightings = 0;
  /** The number of this node's open blocks whose reads may take reservations. */
  openBlocks = 0;
  readonly hotRows: HotRows;
  readonly #env: TrackerEnv;
  readonly #settings: ContentionSettings;
  readonly #tables = new LruCache<number, Table>(SITES_MAX.value);
  readonly #sites = new LruCache<string, Site>(SITES_MAX.value);
  /** For each site, its lookups that found no row, and the share of them whose transaction then wrote the key. */
  readonly #misses = new LruCache<string, Pick<Site, 'runs' | 'written'>>(SITES_MAX.value);
  readonly #unsent = new Set<ReadSite>();
  /** Resolves when the other nodes have the evidence that was added last. */
  #sending: Promise<unknown> = Promise.resolve();

  constructor(env: TrackerEnv, settings: ContentionSettings) {
    this.#env = env;
    this.hotRows = new HotRows(env);
    this.#settings = settings;
  }

  isOff(mechanism: Mechanism): boolean {
    return this.#settings.contentionOff?.includes(mechanism) === true;
  }

  /** Returns whether the table has a record. Statements on other tables need no fingerprint. */
  hasTable(tableId: number): boolean {
    return this.#tables.get(tableId) !== undefined;
  }

  /** Every learned wait depends on this (TXN-47). */
  isAutomatic(tableId: number): boolean {
    return isAutomatic(this.#tables.get(tableId));
  }

  get isBurst(): boolean {
    return this.openBlocks >= BURST_BLOCKS.value;
  }

  /** Blocks that have run one at a time have not shown whether they conflict, so their first burst takes trials again. */
  isFirstBurst(tableId: number): boolean {
    if (!this.isBurst) return false;
    const table = this.#tables.get(tableId);
    return table?.hasHadBurst === false && has(table, 'free', this.#env.clock.wallMs());
  }

  hasSite(statement: string, tableId: number): boolean {
    return this.#sites.get(keyOf(statement, tableId)) !== undefined;
  }

  /** Records the mode that the user has set. A statement calls this before it uses the table. */
  noteSetting(tableId: number, setting: Mode | undefined): void {
    if (setting !== undefined || this.hasTable(tableId)) this.#table(tableId).setting = setting;
  }

  automaticMode(tableId: number): ExplainedMode {
    return automaticMode(this.#tables.get(tableId), this.#env.clock.wallMs());
  }

  defersUpdates(tableId: number): boolean {
    const table = this.#tables.get(tableId);
    if (this.isOff('deferral') || table?.setting !== undefined) return false;
    if (this.#settings.deferAfterWaits === 0) return true;
    return table !== undefined && this.#env.clock.wallMs() < table.deferredUntilMs;
  }

  locksOptimistically(tableId: number): boolean {
    const table = this.#tables.get(tableId);
    // A block that has its turn finds the rows unlocked.
    if (table?.setting !== undefined)
      return table.setting === 'optimistic' || table.setting === 'serial';
    return (
      this.isOff('lock-history') ||
      automaticMode(table, this.#env.clock.wallMs()).mode === 'optimistic'
    );
  }

  /** Returns whether there is no sign that the table's transactions wait for each other. */
  isUncontended(tableId: number): boolean {
    const table = this.#tables.get(tableId);
    if (table?.setting === 'reserving') return false;
    return table === undefined || !isContended(table, this.#env.clock.wallMs());
  }

  /**
   * Records a reason against optimistic locks. If other nodes may be taking them in the table, returns a promise that
   * resolves when they have learned the reason.
   */
  noteLocking(
    tableId: number,
    cause: 'overlap' | 'collision' | 'explicit',
  ): Promise<void> | undefined {
    if (this.isOff('lock-history') || !this.isAutomatic(tableId)) return undefined;
    const table = this.#table(tableId);
    const now = this.#env.clock.wallMs();
    // A client that locks explicitly expects writers to wait at their statements.
    const isFirstExplicit = cause === 'explicit' && !has(table, 'outsider', now);
    if (cause === 'explicit') this.#share(table, 'outsider');
    const evidence = cause === 'overlap' ? cause : 'collision';
    const wasWaiting = isContended(table, now);
    if (wasWaiting && evidence === 'overlap') return table.withdrawal;
    const isNew = !has(table, evidence, now);
    this.#share(table, evidence);
    if (wasWaiting ? isFirstExplicit : isNew && has(table, 'free', now)) {
      table.freeCommits = 0;
      const withdrawal: Promise<void> = this.#sending.then(() => {
        if (table.withdrawal === withdrawal) table.withdrawal = undefined;
      });
      table.withdrawal = withdrawal;
    }
    return table.withdrawal;
  }

  /** Records the commit of a transaction that has locked rows of the table in order to write them. */
  noteLocksFree(tableId: number): void {
    if (this.isOff('lock-history')) return;
    const table = this.#table(tableId);
    table.freeCommits = isContended(table, this.#env.clock.wallMs()) ? 0 : table.freeCommits + 1;
    if (table.freeCommits >= FREE_COMMITS) this.#share(table, 'free');
  }

  reservationOf(
    statement: string,
    tableId: number,
    isLocking = false,
  ): ReservationMode | undefined {
    const table = this.#tables.get(tableId);
    const site = this.#sites.get(keyOf(statement, tableId));
    const mode = table && reservationOf(table, site, isLocking, this.#env.clock.wallMs());
    if (mode !== 'exclusive' || !isAutomatic(table) || (site?.written ?? 1) >= USUAL_SHARE)
      return mode;
    // A crowd's writes hit its own reads by chance. Exclusive reservations would keep readers waiting after it has ended.
    return this.hotRows.formerQueueOf(tableId) === undefined ? mode : 'shared';
  }

  /** A new site reserves a unique key that has no row, because even the first race to create that row should queue. */
  reservesMissedKey(statement: string, tableId: number): boolean {
    if (this.isOff('missed-keys') || !this.isAutomatic(tableId)) return false;
    const written = this.#misses.get(keyOf(statement, tableId))?.written ?? 1;
    return written >= MISSES_WRITTEN_MIN;
  }

  noteMissEnd(statement: string, tableId: number, isWritten: boolean): void {
    const key = keyOf(statement, tableId);
    const misses = this.#misses.get(key) ?? { runs: 0, written: 1 };
    misses.written +=
      (Number(isWritten) - misses.written) / Math.min(++misses.runs + 1, AVERAGED_RUNS);
    this.#misses.set(key, misses);
  }

  /** Many lock waits defer the table's updates (TXN-34). */
  noteLockWait(tableId: number): void {
    const table = this.#table(tableId);
    const now = this.#env.clock.wallMs();
    if (now - table.waitsSinceMs > WAITS_WINDOW_MS) [table.waits, table.waitsSinceMs] = [0, now];
    if (++table.waits < this.#settings.deferAfterWaits) return;
    table.deferredUntilMs = now + DEFERRED_MS;
    void this.noteLocking(tableId, 'collision');
  }

  /** Records that a read of the table has caused a conflict, or has waited for a reservation. */
  noteContention(tableId: number): void {
    if (!this.isOff('contention') && this.#share(this.#table(tableId), 'contention'))
      this.onLearned();
  }

  /** Returns whether a site queues before it reads a hot row. One that only consults that row need not. */
  queuesForHotRows(statement: string, tableId: number): boolean {
    const {
      writing = 1,
      written = 0,
      cyclic = written,
    } = this.#sites.get(keyOf(statement, tableId)) ?? {};
    return writing >= USUAL_SHARE && (cyclic >= CYCLIC_SHARE || this.hotRows.isCrowded(tableId));
  }

  trustsQueue(statement: string, tableId: number): boolean {
    const site = this.#sites.get(keyOf(statement, tableId));
    return (
      this.isAutomatic(tableId) &&
      (site === undefined || !has(site, 'outsider', this.#env.clock.wallMs()))
    );
  }

  hasOnlyQueuedWriters(tableId: number): boolean {
    const table = this.#table(tableId);
    return isAutomatic(table) && !has(table, 'outsider', this.#env.clock.wallMs());
  }

  noteOutsider(tableId: number, statement?: string): void {
    const record =
      statement === undefined ? this.#table(tableId) : this.#site(statement, tableId, 0, 1);
    this.#share(record, 'outsider', this.hotRows.isCrowdNew(tableId) ? CROWDED_MS : undefined);
  }

  noteHotEnd(statement: string, tableId: number, isCyclic: boolean): void {
    const site = this.#site(statement, tableId, 0, 1);
    site.cyclic ??= isCyclic ? 1 : site.written;
    site.cyclic += (Number(isCyclic) - site.cyclic) / CYCLIC_RUNS;
  }

  learn(statement: string, tableId: number, evidence: 'write' | ConflictRole): void {
    if (this.isOff(evidence)) return;
    const written = evidence === 'reader' ? 0 : 1;
    const site = this.#site(statement, tableId, written, 1);
    // A site that was only being scored starts afresh, like a new one.
    if (Object.keys(site.until).length === 0)
      [site.written, site.writing, site.runs] = [written, 1, 0];
    if (this.#share(site, 'write')) this.onLearned();
  }

  noteReadEnd(statement: string, tableId: number, outcome: ReadOutcome): void {
    if (this.isBurst) this.#table(tableId).hasHadBurst = true;
    const isKnown = this.#sites.get(keyOf(statement, tableId)) !== undefined;
    if (!isKnown && !has(this.#table(tableId), 'contention', this.#env.clock.wallMs())) return;
    const site = this.#site(statement, tableId, 0, outcome === 'read only' ? 0 : 1);
    // The evidence that created the site counts as an execution.
    const weight = 1 / Math.min(++site.runs + 1, AVERAGED_RUNS);
    site.written += weight * ((outcome === 'written' ? 1 : 0) - site.written);
    site.writing += weight * ((outcome === 'read only' ? 0 : 1) - site.writing);
  }

  /** Adds the evidence of another node, or that which was stored. Known sites keep this node's scores. */
  merge(sites: readonly ReadSite[]): void {
    for (const { statement, table, until, written, writing } of sites) {
      const own =
        statement === ANY_STATEMENT
          ? this.#table(table)
          : this.#site(statement, table, written, writing);
      if (Object.keys(own.until).length === 0) [own.written, own.writing] = [written, writing];
      for (const [name, untilMs] of Object.entries(until)) {
        const evidence = OLDER_EVIDENCE[name] ?? (name as Evidence);
        // Release 6 also sends remedies for whole tables.
        if (evidence in LASTS_MS && untilMs > (own.until[evidence] ?? 0))
          own.until[evidence] = untilMs;
      }
    }
  }

  /** Returns the tables and sites whose evidence has not all expired. */
  all(): ReadSite[] {
    const now = this.#env.clock.wallMs();
    return [...this.#tables.values(), ...this.#sites.values()]
      .filter(({ until }) => Object.values(until).some((ms) => ms > now))
      .map(sharedPartOf);
  }

  /** Unlike `all`, this includes the counts that nodes do not share. */
  learned(): LearnedContention {
    const now = this.#env.clock.wallMs();
    return {
      tables: Array.from(this.#tables.values(), (table) => {
        const { freeCommits, hasHadBurst } = table;
        const counts = { freeCommits, hasHadBurst, deferredUntilMs: table.deferredUntilMs - now };
        return Object.assign(shifted(table, -now), counts);
      }),
      sites: Array.from(this.#sites.values(), (site) =>
        Object.assign(shifted(site, -now), { runs: site.runs, cyclic: site.cyclic }),
      ),
      misses: Array.from(this.#misses.entries(), ([key, { runs, written }]) => {
        return { key, runs, written };
      }),
      crowds: this.hotRows.formerCrowds(),
    };
  }

  /** Adds the evidence of a copy, and replaces this node's counts with the copy's. */
  inherit({ tables, sites, misses, crowds }: LearnedContention): void {
    const now = this.#env.clock.wallMs();
    this.merge([...tables, ...sites].map((record) => shifted(record, now)));
    for (const { table, freeCommits, hasHadBurst, deferredUntilMs } of tables) {
      const counts = { freeCommits, hasHadBurst, deferredUntilMs: deferredUntilMs + now };
      Object.assign(this.#table(table), counts);
    }
    for (const { statement, table, written, writing, runs, cyclic } of sites) {
      const counts = { written, writing, runs, cyclic };
      Object.assign(this.#site(statement, table, written, writing), counts);
    }
    for (const { key, runs, written } of misses) this.#misses.set(key, { runs, written });
    this.hotRows.inherit(crowds);
  }

  /** Records the evidence, and sends it to the other nodes. Returns false if it was known already. */
  #share(record: ReadSite, evidence: Evidence, lastsMs = LASTS_MS[evidence]): boolean {
    const now = this.#env.clock.wallMs();
    // Evidence is renewed only when half of its time has passed, so a steady workload causes no messages.
    if (has(record, evidence, now + lastsMs / 2)) return false;
    record.until[evidence] = Math.round(now + lastsMs);
    if (this.#unsent.size === 0) {
      this.#sending = new Promise((resolve) => {
        this.#env.scheduler.defer(() => {
          const sites = Array.from(this.#unsent, sharedPartOf);
          this.#unsent.clear();
          resolve(this.onEvidence(sites));
        });
      });
    }
    this.#unsent.add(record);
    return true;
  }

  #table(tableId: number): Table {
    const known = this.#tables.get(tableId);
    if (known !== undefined) return known;
    const table: Table = {
      statement: ANY_STATEMENT,
      table: tableId,
      until: {},
      written: 1,
      writing: 1,
      waits: 0,
      waitsSinceMs: 0,
      deferredUntilMs: 0,
      hasHadBurst: false,
      freeCommits: 0,
      setting: undefined,
      withdrawal: undefined,
    };
    this.#tables.set(tableId, table);
    return table;
  }

  /** Returns the record of a site. A new one starts with these shares. */
  #site(statement: string, table: number, written: number, writing: number): Site {
    this.#table(table);
    const known = this.#sites.get(keyOf(statement, table));
    if (known !== undefined) return known;
    const site = {
      statement,
      table,
      until: {},
      written,
      writing,
      runs: 0,
      cyclic: undefined,
    };
    this.#sites.set(keyOf(statement, table), site);
    return site;
  }
}

function isContended(table: TableRecord, nowMs: number): boolean {
  return has(table, 'contention', nowMs) || has(table, 'collision', nowMs);
}

function keyOf(statement: string, tableId: number): string {
  return `${tableId} ${statement}`;
}

function shifted({ statement, table, until, written, writing }: ReadSite, ms: number): ReadSite {
  const expiries = Object.entries(until).map(([name, at]) => [name, Math.round(at + ms)] as const);
  return { statement, table, until: Object.fromEntries(expiries), written, writing };
}

function sharedPartOf({ statement, table, until, written, writing }: ReadSite): ReadSite {
  return { statement, table, until, written, writing };
}
