/**
 * What a node has learned about the reads that need a reservation (TXN-22). A *read site* is a statement in its context
 * (statement-advisor.ts) together with a table that it reads. Table ids are unique across databases.
 *
 * A site is recorded when its transaction writes what it has read, or aborts because of it. Each kind of evidence
 * expires. From then on the node also tracks how the site's transactions end, so that a read that is seldom followed by
 * a write stops reserving. New evidence is sent to the other nodes at once, and each node keeps its own scores.
 *
 * A table is *contended* once a read of it has conflicted or waited. Its other plain reads then take shared
 * reservations while their transactions usually write something. Otherwise each of an ORM's many statements would have
 * to fail once.
 *
 * Only the number of conflicts and waits depends on this table. The least recently used site is evicted.
 */
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { ReadOutcome, ReservationMode } from '../../../base/kv/read-advisor.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import { ReservationBenefit } from './reservation-benefit.ts';
import { QUESTIONS } from '../questions.ts';

export const SITES_MAX = 4096;
const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
/** How long each kind of evidence lasts. `write` is a write to a key that the site has read. */
const LASTS_MS = {
  write: 7 * DAY_MS,
  writer: DAY_MS,
  reader: DAY_MS,
  contention: 60 * MINUTE_MS,
  order: 2 * MINUTE_MS,
  suspension: 10_000,
};
/** The shares are averages over about this many executions. */
const AVERAGED_RUNS = 64;
/** The share of executions that must write for a site to reserve: without any conflict, and after one. */
const USUAL_SHARE = 0.5;
const CONFLICTED_SHARE = 0.02;
/**
 * Conflicts in spite of reservations make a site reserve its whole table, if there are two within about this many
 * executions, or one within the first so many.
 */
const ORDER_RUNS = 100;

/** The statement of the site that holds a table's `contention` and `suspension` evidence. */
const ANY_STATEMENT = '*';

type Evidence = keyof typeof LASTS_MS;

/** A read site as nodes send and store it. The field names are part of both formats. */
export interface ReadSite {
  readonly statement: string;
  readonly table: number;
  /** For each kind of evidence, the Unix time in milliseconds at which it expires. */
  readonly until: Partial<Record<Evidence, number>>;
  /** The share of executions whose transaction wrote to what was read, and of those that wrote anything. */
  written: number;
  writing: number;
}

interface Scored {
  readonly site: ReadSite;
  runs: number;
  /** The number of executions at the last conflict with the role `order`. */
  orderConflictAt: number | undefined;
}

export class LearnedReads {
  /** Called when this node has learned something that is worth storing. */
  onLearned: () => void = () => undefined;
  readonly #kv: Pick<KvClient, 'peers' | 'contentionOff'>;
  readonly #env: Pick<SessionEnv, 'clock' | 'scheduler'>;
  /** The sites in order of use. */
  readonly #sites = new Map<string, Scored>();
  readonly #countByTable = new Map<number, number>();
  readonly #unsent = new Set<ReadSite>();
  readonly #benefit = new ReservationBenefit();

  constructor(
    kv: Pick<KvClient, 'peers' | 'contentionOff'>,
    env: Pick<SessionEnv, 'clock' | 'scheduler'>,
  ) {
    this.#kv = kv;
    this.#env = env;
  }

  /** Returns whether any site reads the table. Statements on other tables need no fingerprint. */
  hasTable(table: number): boolean {
    return this.#countByTable.has(table);
  }

  /** Returns how the site reserves, where `table` stands for an exclusive reservation of the whole table. */
  modeOf(
    statement: string,
    table: number,
    isLocking = false,
  ): ReservationMode | 'table' | undefined {
    const site = this.#sites.get(keyOf({ statement, table }))?.site;
    const now = this.#env.clock.wallMs();
    if (this.#tableHas('suspension', table, now)) return undefined;
    if (site !== undefined) {
      const has = (evidence: Evidence): boolean => (site.until[evidence] ?? 0) > now;
      if (has('order') && site.writing >= USUAL_SHARE) return 'table';
      if (has('write') && site.written >= USUAL_SHARE) return 'exclusive';
      if (has('writer') && site.written >= CONFLICTED_SHARE) return 'exclusive';
      if (has('reader') && site.writing >= CONFLICTED_SHARE) return 'shared';
      if (site.writing < USUAL_SHARE) return undefined;
    }
    return !isLocking && this.#tableHas('contention', table, now) ? 'shared' : undefined;
  }

  #tableHas(evidence: Evidence, table: number, now: number): boolean {
    const site = this.#sites.get(keyOf({ statement: ANY_STATEMENT, table }))?.site;
    return (site?.until[evidence] ?? 0) > now;
  }

  noteContention(table: number): void {
    this.learn(ANY_STATEMENT, table, 'contention');
  }

  learn(statement: string, table: number, evidence: Evidence): void {
    if (this.#kv.contentionOff?.includes(evidence) === true) return;
    const written = evidence === 'reader' ? 0 : 1;
    const scored = this.#use({ statement, table, until: {}, written, writing: 1 });
    if (evidence === 'order' && !isFrequent(scored)) return;
    const { site } = scored;
    const now = this.#env.clock.wallMs();
    // A site that was only being scored starts afresh, like a new one.
    if (Object.keys(site.until).length === 0) site.written = written;
    // Evidence is renewed only when half of its time has passed, so a steady workload causes no messages.
    if ((site.until[evidence] ?? 0) - now > LASTS_MS[evidence] / 2) return;
    site.until[evidence] = Math.round(now + LASTS_MS[evidence]);
    this.#send(site);
    if (evidence !== 'suspension') this.onLearned();
  }

  noteEnd(statement: string, table: number, outcome: ReadOutcome): void {
    const isKnown = this.#sites.has(keyOf({ statement, table }));
    if (!isKnown && !this.#tableHas('contention', table, this.#env.clock.wallMs())) return;
    const scored = this.#use({ statement, table, until: {}, written: 0, writing: 1 });
    const { site } = scored;
    // The evidence that created the site counts as an execution.
    const weight = 1 / Math.min(++scored.runs + 1, AVERAGED_RUNS);
    site.written += weight * ((outcome === 'written' ? 1 : 0) - site.written);
    site.writing += weight * ((outcome === 'read only' ? 0 : 1) - site.writing);
  }

  noteWriterEnd(table: number, isAborted: boolean): void {
    if (!this.hasTable(table)) return;
    const now = this.#env.clock.wallMs();
    if (!this.#tableHas('contention', table, now)) return;
    const isSuspended = this.#tableHas('suspension', table, now);
    if (this.#benefit.noteTransaction(table, isAborted, isSuspended, now)) {
      this.learn(ANY_STATEMENT, table, 'suspension');
    }
  }

  /** Returns the record of a site, which is `initial` if there is none, and marks it as recently used. */
  #use(initial: ReadSite): Scored {
    const key = keyOf(initial);
    const scored = this.#sites.get(key);
    if (scored === undefined) return this.#add(initial);
    if (2 * this.#sites.size > SITES_MAX) {
      this.#sites.delete(key);
      this.#sites.set(key, scored);
    }
    return scored;
  }

  /** Adds the evidence of another node, or that which was stored. Known sites keep this node's scores. */
  merge(sites: readonly ReadSite[]): void {
    for (const other of sites) {
      const { site } = this.#sites.get(keyOf(other)) ?? this.#add({ ...other, until: {} });
      if (Object.keys(site.until).length === 0) site.written = other.written;
      for (const evidence of Object.keys(LASTS_MS) as Evidence[]) {
        const until = other.until[evidence] ?? 0;
        if (until > (site.until[evidence] ?? 0)) site.until[evidence] = until;
      }
    }
  }

  /** Returns the sites whose evidence has not all expired. */
  all(): ReadSite[] {
    const now = this.#env.clock.wallMs();
    const sites = Array.from(this.#sites.values(), ({ site }) => site);
    return sites.filter(({ until }) => Object.values(until).some((ms) => ms > now));
  }

  #add(site: ReadSite): Scored {
    const [oldest] = this.#sites.values();
    if (oldest !== undefined && this.#sites.size >= SITES_MAX) {
      this.#sites.delete(keyOf(oldest.site));
      this.#count(oldest.site.table, -1);
    }
    const scored = { site, runs: 0, orderConflictAt: undefined };
    this.#sites.set(keyOf(site), scored);
    this.#count(site.table, 1);
    return scored;
  }

  #count(table: number, change: number): void {
    const count = (this.#countByTable.get(table) ?? 0) + change;
    if (count === 0) this.#countByTable.delete(table);
    else this.#countByTable.set(table, count);
  }

  /** Sends one message for each event-loop iteration. */
  #send(site: ReadSite): void {
    if (this.#unsent.size === 0) {
      this.#env.scheduler.defer(() => {
        const sites = [...this.#unsent];
        this.#unsent.clear();
        void this.#kv.peers.askPeers(QUESTIONS.readSites, { sites });
      });
    }
    this.#unsent.add(site);
  }
}

function keyOf({ statement, table }: Pick<ReadSite, 'statement' | 'table'>): string {
  return `${table} ${statement}`;
}

/** Records a conflict with the role `order`, and returns whether they are frequent enough to reserve the table. */
function isFrequent(scored: Scored): boolean {
  const { runs, orderConflictAt } = scored;
  scored.orderConflictAt = runs;
  // A statement in a loop reports one conflict several times.
  if (orderConflictAt === runs) return false;
  return runs - (orderConflictAt ?? 0) < ORDER_RUNS;
}
