/**
 * Remembers the read sites (contention-tracker.ts) with which a transaction has ended, on any node.
 *
 * Nothing is known about any other site, so a burst of clients would all read a row before one of them writes it, and all
 * but one would abort. Such a read therefore takes a *trial* reservation, which only the same read of the same rows
 * waits for. Nodes also tell each other which new sites their open blocks have reached. A block without such a *rival*
 * spends no round trip on its trials. Blocks that reach a site on two nodes within one message delay may then both read.
 *
 * It also remembers the sites whose transactions have never written. They need no reservation when their table becomes
 * contended. One of them may run on a second connection of the holder's client, and would make that holder idle.
 */
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import { QUESTIONS } from '../questions.ts';
import { threshold } from '../../../base/thresholds.ts';

const SITES_MAX = threshold('first-runs.SITES_MAX', 16_384, 1);

export interface FirstRunsQuestion {
  /** The new sites that a block has reached on the sending node. */
  readonly begun: readonly string[];
  /** The sites whose first execution has ended on the sending node. */
  readonly ended: readonly string[];
  /** Those of `ended` whose transactions wrote nothing. Such a site is sent again when one does. */
  readonly readOnly?: readonly string[];
}

/** The sites that have ended, as plain data. */
export type LearnedRuns = readonly { readonly site: string; readonly isReadOnly: boolean }[];

interface Ended {
  /** True while no transaction of the site has written. */
  readonly isReadOnly: boolean;
  /** The Unix time in milliseconds at which this node learned of the first end. */
  readonly sinceMs: number;
}

interface Runner {
  hasRival: boolean;
  /** True if the block has ended with writes, and has left the end of a site to its rival. */
  hasWritten?: boolean;
}

type Unsent = Record<'begun' | 'ended', string[]>;

type Kv = Pick<KvClient, 'peers' | 'contention' | 'clusterVersion'>;

export class FirstRuns {
  readonly #kv: Kv;
  readonly #env: Pick<SessionEnv, 'clock' | 'scheduler'>;
  readonly #ended = new LruCache<string, Ended>(SITES_MAX.value);
  /** For each site that has not ended yet, the first block that has reached it. */
  readonly #begun = new LruCache<string, Runner>(SITES_MAX.value);
  readonly #runners = new WeakMap<object, Runner>();
  #unsent: Unsent | undefined;

  constructor(kv: Kv, env: Pick<SessionEnv, 'clock' | 'scheduler'>) {
    this.#kv = kv;
    this.#env = env;
  }

  /** The blocks that were open beside the first writer belong to its burst, although they reach the site later. */
  needsTrial(site: string, tableId: number, blockStartMs: number): boolean {
    const ended = this.#ended.get(site);
    if (ended?.isReadOnly === true) return false;
    const isTried = ended !== undefined && ended.sinceMs <= this.#withoutOffset(blockStartMs);
    if (isTried && !this.#kv.contention.isFirstBurst(tableId)) return false;
    return !this.#kv.contention.isOff('first-run');
  }

  isReadOnly(site: string): boolean {
    return this.#ended.get(site)?.isReadOnly === true;
  }

  /** Records that a block takes a trial. */
  noteBegin(site: string, block: object): void {
    const runner = this.#runners.get(block) ?? { hasRival: false };
    this.#runners.set(block, runner);
    if (this.#enter(site, runner)) this.#nextMessage().begun.push(site);
  }

  hasRival(block: object): boolean {
    return this.#runners.get(block)?.hasRival === true;
  }

  /** Returns whether other nodes must hear of the runner: it is the first at the site, or the first rival of that one. */
  #enter(site: string, runner: Runner): boolean {
    const first = this.#begun.get(site);
    const isFirst = first === undefined && this.#ended.get(site) === undefined;
    const isFirstRival = first !== runner && first?.hasRival === false;
    if (isFirst) this.#begun.set(site, runner);
    else if (first !== runner) runner.hasRival = (first ?? runner).hasRival = true;
    return isFirst || isFirstRival;
  }

  noteEnd(site: string, isReadOnly: boolean): void {
    if (this.#record(site, isReadOnly)) this.#nextMessage().ended.push(site);
  }

  /**
   * Keeps the site new until another block ends, if this writer was the first there and has a rival. Returns whether it
   * did. The rival may be waiting for its trial, and a block that started without one would read beside it.
   */
  leaveEndToRival(site: string, block: object): boolean {
    const first = this.#begun.get(site);
    if (first?.hasRival !== true || first !== this.#runners.get(block)) return false;
    first.hasWritten = true;
    return true;
  }

  /** The message follows the one with what the execution has learned. */
  #nextMessage(): Unsent {
    if (this.#unsent !== undefined) return this.#unsent;
    const unsent: Unsent = { begun: [], ended: [] };
    this.#env.scheduler.defer(() => {
      this.#unsent = undefined;
      const readOnly = unsent.ended.filter((each) => this.isReadOnly(each));
      void this.#kv.peers.askPeers(QUESTIONS.firstRuns, { ...unsent, readOnly });
    });
    return (this.#unsent = unsent);
  }

  merge({ begun, ended, readOnly }: FirstRunsQuestion): void {
    for (const site of begun) this.#enter(site, { hasRival: false });
    const readers = new Set(readOnly);
    for (const site of ended) this.#record(site, readers.has(site));
  }

  learned(): LearnedRuns {
    return Array.from(this.#ended.entries(), ([site, { isReadOnly }]) => ({ site, isReadOnly }));
  }

  inherit(runs: LearnedRuns): void {
    for (const { site, isReadOnly } of runs) this.#record(site, isReadOnly);
  }

  /** Returns whether the record has changed. */
  #record(site: string, isReadOnly: boolean): boolean {
    const known = this.#ended.get(site);
    if (known !== undefined && (!known.isReadOnly || isReadOnly)) return false;
    const hasWriter = this.#begun.get(site)?.hasWritten === true;
    this.#begun.delete(site);
    this.#ended.set(site, {
      isReadOnly: isReadOnly && !hasWriter,
      sinceMs: known?.sinceMs ?? Math.floor(this.#withoutOffset(this.#env.clock.wallMs())),
    });
    return true;
  }

  /** Setting the date back must not make a site new again. */
  #withoutOffset(ms: number): number {
    return ms - (this.#env.clock.dateOffsetMs?.() ?? 0);
  }
}
