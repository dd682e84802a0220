/**
 * Measures the clients that conflict with no other. They spend most of their time in pauses, so their rate falls only
 * if they wait.
 */
import type { Clock, Sql } from '../driver/database.ts';
import type { PatternRun } from './pattern.ts';

/** The rates are successful operations per second before, during and after a phase. */
export interface BystanderRates {
  readonly before: number;
  readonly during: number;
  readonly after: number;
  readonly failed: number;
}

/** How long the bystanders run alone for one measurement. */
const ALONE_MS = 2000;

export class Bystanders {
  readonly #run: PatternRun;
  readonly #clients: readonly Sql[];
  readonly #clock: Clock;
  /** Measured only before the first phase, because what a phase teaches the cluster could lower it. */
  #before: number | undefined;

  constructor(run: PatternRun, clients: readonly Sql[], clock: Clock) {
    this.#run = run;
    this.#clients = clients;
    this.#clock = clock;
  }

  async around<T>(phase: () => Promise<T>): Promise<T & { bystanders: BystanderRates }> {
    const alone = (): Promise<void> => this.#clock.sleep(ALONE_MS);
    let failed = 0;
    if (this.#before === undefined) {
      const [warmUp, before] = [await this.#beside(alone), await this.#beside(alone)];
      this.#before = before.rate;
      failed = warmUp.failed + before.failed;
    }
    const during = await this.#beside(phase);
    const after = await this.#beside(alone);
    failed += during.failed + after.failed;
    return {
      ...during.result,
      bystanders: { before: this.#before, during: during.rate, after: after.rate, failed },
    };
  }

  async #beside<T>(work: () => Promise<T>): Promise<{ result: T; rate: number; failed: number }> {
    const startMs = this.#clock.nowMs();
    let isOver = false;
    const [result, { succeeded, failed }] = await Promise.all([
      work().finally(() => (isOver = true)),
      this.#run.runBystanders(this.#clients, () => isOver),
    ]);
    return { result, failed, rate: (1000 * succeeded) / (this.#clock.nowMs() - startMs) };
  }
}
