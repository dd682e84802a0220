/**
 * Records the transaction history of a simulation run. All workloads share one history, so the checker also finds
 * anomalies that span several workloads.
 */
import type { Operation, Transaction } from '../check/history.ts';
import { TransactionCollector } from '../check/history.ts';
import type { ClientOutcome } from './client.ts';
import type { SimWorld } from './world.ts';

/** Resolution of times in a history, which must be integers. */
export const TICKS_PER_MS = 1000;

export class Recorder {
  /** Called when a transaction begins and when it ends. */
  onTransaction: ((process: number, isBeginning: boolean) => void) | undefined;
  readonly #world: SimWorld;
  readonly #collector = new TransactionCollector();
  #lastProcess = 0;
  #lastValue = 0;

  constructor(world: SimWorld) {
    this.#world = world;
  }

  get transactions(): readonly Transaction[] {
    return this.#collector.transactions;
  }

  /** Returns a unique value to write, so that the checker can trace each read to one write. */
  value(): number {
    return ++this.#lastValue;
  }

  /**
   * Runs a transaction and records it. `plan` lists the intended operations, and `work` returns them with the values
   * that were read.
   */
  async run(
    plan: readonly Operation[],
    work: () => Promise<ClientOutcome<readonly Operation[]>>,
  ): Promise<void> {
    const process = ++this.#lastProcess;
    this.#add(process, 'invoke', plan);
    const outcome = await work();
    if (outcome.kind === 'ok') this.#add(process, 'ok', outcome.value);
    else this.#add(process, outcome.kind === 'fail' ? 'fail' : 'info', plan);
  }

  #add(process: number, type: 'invoke' | 'ok' | 'fail' | 'info', ops: readonly Operation[]): void {
    const time = Math.round(this.#world.nowMs * TICKS_PER_MS);
    this.#collector.add({ process, type, time, ops });
    this.onTransaction?.(process, type === 'invoke');
  }
}
