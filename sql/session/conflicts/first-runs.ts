/**
 * Remembers the read sites (contention-tracker.ts) with which a transaction has ended, on any node.
 *
 * Nothing is known about any other site, so a burst of clients would all read a row before one of them writes it, and all
 * but one would abort. Such a read therefore takes a *trial* reservation, which only the same read of the same rows
 * waits for.
 */
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import { SINCE } from '../../../base/version.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import { QUESTIONS } from '../questions.ts';

const SITES_MAX = 16_384;

export interface FirstRunsQuestion {
  /** Only nodes of version 6 fill and read this list. */
  readonly begun: readonly string[];
  /** The sites whose first execution has ended on the sending node. */
  readonly ended: readonly string[];
}

type Kv = Pick<KvClient, 'peers' | 'contention' | 'clusterVersion'>;

export class FirstRuns {
  readonly #kv: Kv;
  readonly #env: Pick<SessionEnv, 'scheduler'>;
  readonly #ended = new LruCache<string, true>(SITES_MAX);
  readonly #unsent: string[] = [];

  constructor(kv: Kv, env: Pick<SessionEnv, 'scheduler'>) {
    this.#kv = kv;
    this.#env = env;
  }

  needsTrial(site: string): boolean {
    if (this.#ended.get(site) !== undefined || this.#kv.contention.isOff('first-run')) return false;
    return this.#kv.clusterVersion() >= SINCE.trialReservations;
  }

  noteEnd(site: string): void {
    if (this.#ended.get(site) !== undefined) return;
    this.#ended.set(site, true);
    if (this.#unsent.push(site) > 1) return;
    // The message follows the one with what the execution has learned.
    this.#env.scheduler.defer(() => {
      void this.#kv.peers.askPeers(QUESTIONS.firstRuns, {
        begun: [],
        ended: this.#unsent.splice(0),
      });
    });
  }

  merge({ ended }: FirstRunsQuestion): void {
    for (const site of ended) this.#ended.set(site, true);
  }
}
