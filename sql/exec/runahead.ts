/**
 * Runahead execution hides the round trips of a loop, such as the lookups of a join or the spans of an IN list.
 *
 * When one iteration has to read from another node, the next iterations run speculatively and concurrently
 * (speculation.ts). Their reads travel together, and the transaction keeps the replies. The loop itself still runs one
 * iteration after another, and then finds its rows at the gateway. Only this real execution adds to the read set, takes
 * reservations, raises errors or has side effects.
 */
import type { KvPrefetcher, KvReads } from '../../base/kv/kv-txn.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { isRewriteOn } from '../optimize/rewrites.ts';
import type { SpeculativePorts } from './speculation.ts';
import { Speculation } from './speculation.ts';
import { must } from '../../base/assert.ts';
import { threshold } from '../../base/thresholds.ts';

/** The window is the number of iterations that run ahead together. */
const WINDOW_MIN = threshold('runahead.WINDOW_MIN', 8, 1);
const WINDOW_MAX = threshold('runahead.WINDOW_MAX', 512, 2);
const WINDOW_GROWTH = 4;

export type PrefetchSource = Pick<KvReads, 'prefetcher'>;

/** Makes the reads of one iteration through `speculation.prefetch.reads`. It must have no other effect. */
export type Task<Item> = (item: Item, speculation: Speculation) => Steps<unknown>;

/** The iterations of a loop, usually as an array. */
export interface Items<Item> {
  readonly length: number;
  slice(from: number, to: number): readonly Item[];
}

interface Window<Item> {
  readonly items: Items<Item>;
  readonly from: number;
  /** For each item from `from` on, whether its task has succeeded. */
  readonly outcomes: (Promise<boolean> | boolean)[];
  readonly speculation: Speculation;
}

/** Returns undefined while this node has had a replica of everything that it has read. */
export function prefetcherOf(source: PrefetchSource | undefined): KvPrefetcher | undefined {
  return isRewriteOn('runahead') ? source?.prefetcher() : undefined;
}

export class Runahead<Item> {
  readonly #source: PrefetchSource | undefined;
  readonly #ports: SpeculativePorts;
  readonly #task: Task<Item>;
  #prefetcher: KvPrefetcher | undefined;
  #window: Window<Item> | undefined;
  #size: number;
  /** The windows in a row that have failed early. Each doubles the iterations that pass before the next one starts. */
  #failures = 0;
  #skipped = 0;

  /** `expected` is the number of iterations after which the loop will probably be stopped. */
  constructor(
    source: PrefetchSource | undefined,
    ports: SpeculativePorts,
    task: Task<Item>,
    expected = Infinity,
  ) {
    this.#source = source;
    this.#ports = ports;
    this.#task = task;
    this.#size = 2 * expected;
  }

  /** Runs `steps`, which do the real work for `items[at]`, or a part of it. */
  during<T>(steps: Steps<T>, items: Items<Item>, at: number): Steps<T> {
    // A loop within a task adds its tasks to the same speculation.
    const counter =
      this.#ports.speculation?.prefetch ?? (this.#prefetcher ??= prefetcherOf(this.#source));
    return counter === undefined ? steps : this.#watch(steps, items, at, counter);
  }

  close(): void {
    if (this.#ports.speculation === undefined) this.#window?.speculation.close();
    this.#window = undefined;
  }

  *#watch<T>(
    steps: Steps<T>,
    items: Items<Item>,
    at: number,
    counter: { readonly remoteReads: number },
  ): Steps<T> {
    const window = this.#window?.items === items ? this.#window : undefined;
    const outcome = yield* wait(window?.outcomes[at - window.from]);
    const isPrefetched = outcome === true && window?.speculation.prefetch.isStale === false;
    if (isPrefetched || at < (window?.from ?? 0) || at + 1 >= items.length) return yield* steps;
    const { remoteReads } = counter;
    let hasStarted = false;
    for (let step = steps.next(); ;) {
      if (!hasStarted && counter.remoteReads > remoteReads && this.#prefetcher?.isReady !== false) {
        hasStarted = true;
        if (this.#resize(at, outcome !== undefined)) this.#start(items, at + 1);
      }
      if (step.done === true) return step.value;
      try {
        step = steps.next(yield step.value);
      } catch (error) {
        // If the generator itself threw, it has finished, and `throw` rethrows the error.
        step = steps.throw(error);
      }
    }
  }

  /** Chooses the size of the next window. Returns false if none should start yet. */
  #resize(at: number, hasFailed: boolean): boolean {
    if (this.#window === undefined) return true;
    const served = at - this.#window.from - this.#skipped;
    if (!hasFailed && this.#skipped === 0) {
      this.#failures = 0;
      this.#size = Math.max(this.#size, WINDOW_MIN.value) * WINDOW_GROWTH;
      return true;
    }
    if (++this.#skipped < 2 ** this.#failures) return false;
    this.#skipped = 0;
    // The first tasks often lack a shared result, such as that of an uncorrelated subquery, which exists by now.
    if (this.#failures > 0) this.#size = hasFailed ? served : 0;
    this.#failures = hasFailed && served >= WINDOW_MIN.value ? 1 : this.#failures + 1;
    return true;
  }

  #start(items: Items<Item>, from: number): void {
    this.close();
    const speculation =
      this.#ports.speculation ?? new Speculation(must(this.#prefetcher), this.#ports);
    const size = Math.max(WINDOW_MIN.value, Math.min(this.#size, WINDOW_MAX.value));
    const outcomes: Window<Item>['outcomes'] = items
      .slice(from, from + size)
      .map(async (item, i) => {
        const isDone = await speculation.run(() => this.#task(item, speculation));
        return (outcomes[i] = isDone);
      });
    this.#window = { items, from, outcomes, speculation };
  }
}
