/**
 * Logs refused connections with their reasons. A refused node retries constantly, so each reason is logged only once
 * until it changes. Unauthenticated clients can make up reasons, so the total rate is limited as well.
 */
import { performance } from 'node:perf_hooks';
import type { Logger } from '../../env.ts';

const LINES_MAX = 100;
const WINDOW_MS = 60_000;
const REMEMBERED_MAX = 1000;

export class RefusalLog {
  readonly #log: Logger;
  readonly #lastReasons = new Map<string, string>();
  #windowEndMs = 0;
  #lineCount = 0;

  constructor(log: Logger) {
    this.#log = log;
  }

  report(who: string, text: string): void {
    if (this.#lastReasons.get(who) === text) return;
    const nowMs = performance.now();
    if (nowMs >= this.#windowEndMs) {
      this.#windowEndMs = nowMs + WINDOW_MS;
      this.#lineCount = 0;
    }
    if (++this.#lineCount > LINES_MAX) return;
    if (this.#lastReasons.size >= REMEMBERED_MAX) this.#lastReasons.clear();
    this.#lastReasons.set(who, text);
    this.#log.warn({ with: who }, `network: ${text}`);
  }

  /**
   * Forgets the last reason after a successful connection, so that the next refusal is logged even if it is the same.
   */
  forget(who: string): void {
    this.#lastReasons.delete(who);
  }
}
