/** The timing and the CPU accounting of one measurement window. */
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { LatencyHistogram } from '../driver/histogram.ts';
import { cpuSecondsOf } from '../driver/observe.ts';
import type { Sample } from '../targets/benchmark-target.ts';
import type { Coordinator } from './coordinator.ts';

/** What a measurement gets to work with. */
export interface Trial<C extends Coordinator = Coordinator> {
  readonly coordinator: C;
  readonly leader: number;
  /** A prefix for keys and lock names that no other measurement uses. */
  readonly prefix: string;
  readonly window: Window;
}

export const SERVER_CPU = 'server CPU, µs/op';

interface Reading {
  readonly ms: number;
  /** NaN on a system without /proc. */
  readonly serverUs: number;
  readonly clientUs: number;
}

export class Window {
  readonly warmUpSeconds: number;
  readonly seconds: number;
  /** Has one entry for each measured operation. */
  readonly latencies = new LatencyHistogram();
  readonly #serverPids: readonly number[];
  #start: Reading | undefined;
  #end: Reading | undefined;

  constructor(serverPids: readonly number[], warmUpSeconds: number, seconds: number) {
    this.#serverPids = serverPids;
    this.warmUpSeconds = warmUpSeconds;
    this.seconds = seconds;
  }

  get isOpen(): boolean {
    return this.#start !== undefined && this.#end === undefined;
  }

  /** Operations per second. */
  get rate(): number {
    return (this.latencies.count / this.#elapsed('ms')) * 1000;
  }

  /** Returns a new window of the same length that counts the CPU time of one server only. */
  forServer(index: number): Window {
    return new Window(this.#serverPids.slice(index, index + 1), this.warmUpSeconds, this.seconds);
  }

  open(): void {
    this.#start = this.#read();
  }

  close(): void {
    this.#end = this.#read();
  }

  /** Repeats each operation in a closed loop, through the warm-up and the window. */
  async repeat(operations: readonly (() => Promise<void>)[]): Promise<void> {
    const time = async (): Promise<void> => {
      await sleep(this.warmUpSeconds * 1000, undefined, { ref: false });
      this.open();
      await sleep(this.seconds * 1000, undefined, { ref: false });
      this.close();
    };
    const loops = operations.map(async (operation) => {
      while (this.#end === undefined) await operation();
    });
    await Promise.all([time(), ...loops]);
  }

  /** Records an operation that has just ended, if the window is open. */
  record(startMs: number): void {
    if (this.isOpen) this.latencies.record((performance.now() - startMs) * 1000);
  }

  sample(value: number, violations: readonly string[]): Sample {
    const { latencies } = this;
    const details = {
      'median, µs': latencies.percentile(50),
      'p99, µs': latencies.percentile(99),
      [SERVER_CPU]: this.#elapsed('serverUs') / latencies.count,
      'client CPU, µs/op': this.#elapsed('clientUs') / latencies.count,
      'client, % of a core': this.#elapsed('clientUs') / this.#elapsed('ms') / 10,
    };
    return { value, failed: 0, violations, details };
  }

  #elapsed(what: keyof Reading): number {
    return (this.#end?.[what] ?? NaN) - (this.#start?.[what] ?? NaN);
  }

  #read(): Reading {
    const { user, system } = process.cpuUsage();
    const seconds = this.#serverPids.reduce((sum, pid) => sum + (cpuSecondsOf(pid) ?? NaN), 0);
    return { ms: performance.now(), serverUs: seconds * 1e6, clientUs: user + system };
  }
}

/** Turns counts of anomalies into one sentence for each kind that occurred. */
export function violationsOf(counts: Readonly<Record<string, number>>): string[] {
  return Object.entries(counts).flatMap(([what, count]) => (count > 0 ? `${what}: ${count}` : []));
}

/** Waits until `isDone` returns true, or at most `maxMs`. */
export async function waitUntil(isDone: () => boolean, maxMs: number): Promise<void> {
  const deadlineMs = performance.now() + maxMs;
  while (!isDone() && performance.now() < deadlineMs) await sleep(5);
}
