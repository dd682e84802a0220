/**
 * What a node has learned about its *read sites*: statements of blocks, each with one table that it reads. Nodes neither
 * share nor store it, because a site without a record is new, and reserves (policy.ts).
 */
import type { LearnedReads, SiteEvidence } from '../../../base/kv/reservations.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import { threshold } from '../../../base/thresholds.ts';
import { QUIET_RUNS } from './policy.ts';

/** The least recently used site is forgotten. */
const SITES_MAX = threshold('read-evidence.SITES_MAX', 16_384, 1);
/** The shares are averages over about this many runs. */
const AVERAGED_RUNS = 64;

type Site = { -readonly [Name in keyof SiteEvidence]: SiteEvidence[Name] };

export class ReadEvidence {
  readonly #sites = new LruCache<string, Site>(SITES_MAX.value);

  of(site: string): SiteEvidence | undefined {
    return this.#sites.get(site);
  }

  noteConflict(site: string): void {
    this.#recordOf(site).conflictRuns = QUIET_RUNS;
  }

  /** Counts a block that has ended. The arguments are those of the shares in `SiteEvidence`. */
  noteRun(site: string, isWritten: boolean, isFollowed: boolean, isWriting: boolean): void {
    const record = this.#recordOf(site);
    const weight = 1 / Math.min(++record.runs, AVERAGED_RUNS);
    record.written += weight * (Number(isWritten) - record.written);
    record.followed += weight * (Number(isFollowed) - record.followed);
    record.writing += weight * (Number(isWriting) - record.writing);
    if (record.conflictRuns > 0) record.conflictRuns--;
  }

  copy(): LearnedReads {
    return Array.from(this.#sites.entries(), ([site, record]) => [site, { ...record }]);
  }

  inherit(learned: LearnedReads): void {
    for (const [site, record] of learned) this.#sites.set(site, { ...record });
  }

  #recordOf(site: string): Site {
    let record = this.#sites.get(site);
    if (record === undefined) {
      record = { runs: 0, written: 0, followed: 0, writing: 0, conflictRuns: 0 };
      this.#sites.set(site, record);
    }
    return record;
  }
}
