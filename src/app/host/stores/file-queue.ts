/**
 * Runs file operations on a file system that may hang, such as an NFS mount. A system call cannot be cancelled, and it
 * occupies one of the four threads that the Raft log and LevelDB also need. The queue therefore runs one operation at
 * a time. If that operation takes too long, all callers fail, and new ones fail at once until it returns.
 */
import { constants } from 'node:os';
import { untilAborted } from '../../../../base/cancellation.ts';
import { Slots } from '../../../../base/slots.ts';

const STALL_MS = 30_000;

/** The steps of one call. A step may make several system calls, but only one after the other. */
export interface FileSteps {
  /** Rejects without running the step if the caller has stopped waiting. */
  run<T>(step: () => Promise<T>): Promise<T>;
  /** Runs the step even if the caller has stopped waiting, and ignores its failure. */
  cleanUp(step: () => Promise<unknown>): Promise<void>;
}

export class FileQueue {
  readonly #stallMs: number;
  readonly #slots = new Slots(1);
  readonly #calls = new Set<AbortController>();
  #isStalled = false;

  constructor(stallMs = STALL_MS) {
    this.#stallMs = stallMs;
  }

  /** Rejects as soon as the signal is aborted or the file system stalls. `work` then cleans up in the background. */
  async call<T>(work: (steps: FileSteps) => Promise<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted();
    if (this.#isStalled) throw this.#stallError();
    const call = new AbortController();
    const onAbort = (): void => call.abort(signal?.reason);
    signal?.addEventListener('abort', onAbort, { once: true });
    this.#calls.add(call);
    const steps: FileSteps = {
      run: (step) => this.#slots.run(() => this.#timed(step), call.signal),
      cleanUp: async (step) => {
        await this.#slots.run(() => this.#timed(step)).catch(() => undefined);
      },
    };
    try {
      return await untilAborted(work(steps), call.signal);
    } finally {
      this.#calls.delete(call);
      signal?.removeEventListener('abort', onAbort);
    }
  }

  async #timed<T>(step: () => Promise<T>): Promise<T> {
    const timer = setTimeout(() => {
      this.#isStalled = true;
      for (const call of this.#calls) call.abort(this.#stallError());
    }, this.#stallMs).unref();
    try {
      return await step();
    } finally {
      clearTimeout(timer);
      this.#isStalled = false;
    }
  }

  #stallError(): Error {
    return new Error(`the file system did not respond within ${this.#stallMs / 1000} s`);
  }
}

/** Returns the code of a failed system call, such as `ENOENT`, or an empty string for any other error. */
export function errnoOf(error: unknown): string {
  const { code, errno } = (error ?? {}) as NodeJS.ErrnoException;
  // Node.js has no name for EDQUOT.
  if (errno === -constants.errno.EDQUOT) return 'EDQUOT';
  return typeof code === 'string' ? code : '';
}

/** Returns undefined instead of failing with one of the codes. */
export async function unless<T>(
  codes: readonly string[],
  work: Promise<T>,
): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    if (codes.includes(errnoOf(error))) return undefined;
    throw error;
  }
}
