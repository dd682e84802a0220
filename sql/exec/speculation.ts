/**
 * A group of tasks that run concurrently, only so that their reads are prefetched (runahead.ts). Their results and
 * errors are discarded. They share limits on memory and CPU time, and a task that exceeds one is abandoned.
 */
import type { KvPrefetch, KvPrefetcher } from '../../base/kv/kv-txn.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { SLICE_MS } from '../../base/run-queue.ts';
import type { Steps } from '../../base/steps.ts';
import { MemoryBudget } from './memory-budget.ts';
import { StatementMemory } from './node-memory.ts';
import type { ExecPorts } from './operator.ts';
import { threshold } from '../../base/thresholds.ts';

/** The limit on the prefetched rows and the operators of all tasks. `work_mem` applies if it is lower. */
const BYTES_MAX = threshold('speculation.BYTES_MAX', 16 << 20, 4096);
/** What a suspended task is charged for its operators, which also bounds the number of tasks. */
const TASK_BYTES = 2048;
const SLICES_MAX = threshold('speculation.SLICES_MAX', 256, 1);

const ABANDONED = new Error('a speculative task was abandoned');

/** Ends the running task, because it needs something that only the real execution may do. */
export function abandonTask(): never {
  throw ABANDONED;
}

export function isAbandonment(error: unknown): boolean {
  return error === ABANDONED;
}

/** The ports of the operators in a task. */
export interface SpeculativePorts extends ExecPorts {
  readonly speculation?: Speculation | undefined;
}

type TaskPorts = Pick<ExecPorts, 'signal' | 'slice' | 'workMemBytes' | 'memory'> & {
  readonly pause: () => MaybePromise<void>;
};

export class Speculation {
  readonly prefetch: KvPrefetch;
  readonly ports: TaskPorts;
  readonly #real: ExecPorts;
  /** Undefined once the speculation is closed. */
  #budget: MemoryBudget | undefined;
  /** Set while the tasks wait for the next time slice. */
  #pausing: Promise<void> | undefined;
  #slices = 0;

  /** The transaction must have its snapshot. */
  constructor(prefetcher: KvPrefetcher, real: ExecPorts) {
    const { memory, signal, slice } = real;
    const workMemBytes = Math.min(real.workMemBytes, BYTES_MAX.value);
    this.#real = real;
    this.#budget = new MemoryBudget('prefetch', { workMemBytes, memory });
    const tryCharge = (bytes: number): boolean => this.#budget?.tryAdd(bytes, 0) === true;
    this.prefetch = prefetcher.open({ tryCharge, busyUntil: () => this.#pausing });
    this.ports = {
      signal,
      slice,
      workMemBytes,
      memory: memory && new TaskMemory(memory, () => this.#budget),
      pause: () => this.#pause(),
    };
    memory?.closedAtEnd.add(this);
  }

  /** Resolves to whether the task has run to its end. Never rejects. */
  async run(task: () => Steps<unknown>): Promise<boolean> {
    if (this.#budget?.tryAdd(TASK_BYTES, 0) !== true) return false;
    try {
      await this.#drive(task);
      return true;
    } catch {
      // If the error matters, the real execution raises it too.
      return false;
    } finally {
      this.ports.memory?.giveBack(TASK_BYTES);
    }
  }

  close(): void {
    this.prefetch.close();
    this.ports.memory?.end();
    this.#budget?.reset();
    this.#budget = undefined;
    this.#real.memory?.closedAtEnd.delete(this);
  }

  async #drive(task: () => Steps<unknown>): Promise<void> {
    let steps: Steps<unknown> | undefined;
    // Even the first step waits, so that a task never runs inside an evaluation of the real execution.
    for (let waiting: Promise<unknown> = Promise.resolve(); ;) {
      let step: IteratorResult<Promise<unknown>, unknown>;
      try {
        const value = await waiting;
        while (this.#isSliceOver()) await this.#pause();
        step = (steps ??= task()).next(value);
      } catch (error) {
        if (steps === undefined) throw error;
        step = steps.throw(error);
      }
      if (step.done === true) return;
      waiting = step.value;
    }
  }

  /** Throws if the tasks must end. */
  #isSliceOver(): boolean {
    const { signal, slice } = this.#real;
    if (this.#budget === undefined || this.#slices > SLICES_MAX.value || signal.aborted)
      abandonTask();
    return this.#pausing !== undefined || (slice?.spentMs() ?? 0) >= SLICE_MS;
  }

  #pause(): Promise<void> {
    return (this.#pausing ??= Promise.resolve(this.#real.pause()).finally(() => {
      this.#slices++;
      this.#pausing = undefined;
    }));
  }
}

/** Charges the operators of all tasks to one budget, which never borrows from the node's reserve. */
class TaskMemory extends StatementMemory {
  readonly #budget: () => MemoryBudget | undefined;

  constructor({ node }: StatementMemory, budget: () => MemoryBudget | undefined) {
    super(node, abandonTask);
    this.#budget = budget;
  }

  override take(bytes: number): boolean {
    return this.#budget()?.tryAdd(bytes, 0) === true;
  }

  override giveBack(bytes: number): void {
    this.#budget()?.giveBack(bytes);
  }
}
