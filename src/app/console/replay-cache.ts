/**
 * Produces and caches simulator replays for the console. A simulation never runs in a serving process: a separate
 * process computes each one, one at a time. There is no queue, and a client that gets `running` repeats its request.
 */
import type { Scheduler } from '../../../base/env/env.ts';
import type { HttpAnswer } from '../../../base/env/http.ts';
import type { ReplayAnswer, ReplayRequest } from './api.ts';
import { Refusal, json } from './calls.ts';

/** Computes a `PackedReplay` as JSON text. Rejects with an error whose message can be shown to the user. */
export type MakeReplay = (request: ReplayRequest) => Promise<string>;

/** How long a request waits for a replay. It is below the HTTP connection's time limit. */
const WAIT_MS = 10_000;
const KEPT_MAX = 12;

export class ReplayCache {
  readonly #make: MakeReplay;
  readonly #scheduler: Pick<Scheduler, 'after'>;
  /**
   * Results by request, oldest first. A failure is reported once and then removed, so that the next request tries
   * again.
   */
  readonly #made = new Map<string, string | Refusal>();
  #making: Promise<void> | undefined;

  constructor(make: MakeReplay, scheduler: Pick<Scheduler, 'after'>) {
    this.#make = make;
    this.#scheduler = scheduler;
  }

  /** Returns the replay, or `running` if it is not ready in time. Rejects with `Refusal` if the simulation failed. */
  async answer(request: ReplayRequest): Promise<HttpAnswer> {
    const key = JSON.stringify(request);
    if (!this.#made.has(key))
      await this.#waitWithTimeout((this.#making ??= this.#begin(key, request)));
    const made = this.#made.get(key);
    if (made === undefined) return json({ state: 'running' } satisfies ReplayAnswer);
    if (made instanceof Refusal) {
      this.#made.delete(key);
      throw made;
    }
    // The JSON is embedded without parsing it, which would block the node's event loop.
    return { status: 200, type: 'application/json', body: `{"state":"done","replay":${made}}` };
  }

  async #begin(key: string, request: ReplayRequest): Promise<void> {
    const made = await this.#make(request).catch(
      (error: unknown) =>
        new Refusal(503, `could not generate the replay: ${(error as Error).message}`),
    );
    this.#made.set(key, made);
    for (const old of [...this.#made.keys()].slice(0, -KEPT_MAX)) this.#made.delete(old);
    this.#making = undefined;
  }

  #waitWithTimeout(making: Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#scheduler.after(WAIT_MS, resolve);
      void making.then(() => {
        timer.cancel();
        resolve();
      });
    });
  }
}
