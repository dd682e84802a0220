/**
 * A node's pool of worker processes for offloaded calls. They are processes rather than threads, because V8 may abort the
 * whole process when one thread exhausts its heap. A worker starts on demand, and is killed when its statement is canceled
 * or when it has been idle for a while.
 */
import type { ChildProcess, ForkOptions, SpawnOptions } from 'node:child_process';
import { fork } from 'node:child_process';
import path from 'node:path';
import process from 'node:process';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import { allocationFailure } from '../../../../sql/errors/out-of-memory.ts';
import { SQLSTATE } from '../../../../sql/errors/sqlstate.ts';
import type {
  CallOutcome,
  CallRunner,
  OffloadedCall,
} from '../../../../sql/functions/offloaded-call.ts';
import { DECLINED, failedWith } from '../../../../sql/functions/offloaded-call.ts';
import { rowBytes } from '../../../../sql/types/datum-size.ts';
import { heapHasRoomFor } from '../../../../base/heap-gauge.ts';
import type { Logger } from '../../../../base/env/env.ts';
import type { WorkerReply, WorkerRequest } from './call-channel.ts';
import { DatumAssembler, datumMessages } from './call-channel.ts';
import { packageRoot } from '../package.ts';
import type { NodeMemory } from '../../../../sql/exec/node-memory.ts';
import { nodeIsFull } from '../../../../sql/exec/node-memory.ts';
import { platform } from '../../../../base/env/node/platform.ts';

const IDLE_MS = 10_000;
/** A value in transit exists three times: as the value, as a serialized message, and in the I/O buffers. */
const TRANSIT_COPIES = 3;
/** A call's memory estimate is a worst case, so no call is charged more than this fraction of the SQL memory budget. */
const BUDGET_FRACTION = 1 / 4;
/** The signals with which V8 and the kernel terminate a process that is out of memory. */
const OUT_OF_MEMORY_SIGNALS: ReadonlySet<string | null> = new Set([
  'SIGABRT',
  'SIGKILL',
  'SIGTRAP',
]);

export interface WorkerLimits {
  readonly count: number;
  /** Heap limit of each worker. */
  readonly heapBytes: number;
}

export class CallPool implements CallRunner {
  readonly #limits: WorkerLimits;
  readonly #memory: NodeMemory;
  readonly #log: Pick<Logger, 'warn'>;
  readonly #idle: CallWorker[] = [];
  /** Calls that wait for a worker, in order of arrival. There is at most one for each session. */
  readonly #waiting = new Set<() => void>();
  #runningCount = 0;

  constructor(limits: WorkerLimits, memory: NodeMemory, log: Pick<Logger, 'warn'>) {
    this.#limits = limits;
    this.#memory = memory;
    this.#log = log;
  }

  async run(call: OffloadedCall, signal: AbortSignal): Promise<CallOutcome> {
    signal.throwIfAborted();
    if (this.#runningCount < this.#limits.count) this.#runningCount++;
    else await this.#waitForSlot(signal);
    try {
      signal.throwIfAborted();
      const outcome = await this.#runCharged(call, signal);
      signal.throwIfAborted();
      return outcome;
    } finally {
      const [next] = this.#waiting;
      if (next === undefined) this.#runningCount--;
      else next();
    }
  }

  #waitForSlot(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const begin = (): void => {
        this.#waiting.delete(begin);
        signal.removeEventListener('abort', leave);
        resolve();
      };
      const leave = (): void => {
        this.#waiting.delete(begin);
        reject(signal.reason as Error);
      };
      this.#waiting.add(begin);
      signal.addEventListener('abort', leave, { once: true });
    });
  }

  async #runCharged(call: OffloadedCall, signal: AbortSignal): Promise<CallOutcome> {
    const argumentBytes = rowBytes(call.args);
    const copiesBytes = argumentBytes * (TRANSIT_COPIES - 1);
    if (!heapHasRoomFor(copiesBytes)) return failedWith(allocationFailure(copiesBytes));
    const memory = this.#memory;
    const estimate = argumentBytes * (TRANSIT_COPIES + call.target.memoryFactor);
    const charged = Math.floor(Math.min(estimate, memory.bytesMax * BUDGET_FRACTION));
    if (!memory.take(charged)) {
      // Small calls run although the budget is full. The number of workers limits what they use together.
      if (charged * this.#limits.count <= memory.reserve.shareBytes)
        return this.#runInWorker(call, signal);
      return failedWith(nodeIsFull(memory, 'function call'));
    }
    try {
      return await this.#runInWorker(call, signal);
    } finally {
      memory.giveBack(charged);
    }
  }

  async #runInWorker(call: OffloadedCall, signal: AbortSignal): Promise<CallOutcome> {
    let worker = this.#idle.pop();
    while (worker?.isAlive === false) worker = this.#idle.pop();
    const kill = (): void => worker?.kill();
    signal.addEventListener('abort', kill, { once: true });
    try {
      worker ??= new CallWorker(this.#limits.heapBytes);
      const outcome = await worker.run(call);
      this.#idle.push(worker);
      return outcome;
    } catch (error) {
      kill();
      // The system refused another process, or the call cannot be serialized.
      this.#log.warn({ error: String(error) }, 'sql: cannot use a call worker: computing inline');
      return DECLINED;
    } finally {
      signal.removeEventListener('abort', kill);
    }
  }
}

interface PendingCall {
  resolve(outcome: CallOutcome): void;
  reject(error: unknown): void;
}

class CallWorker {
  readonly #child: ChildProcess;
  readonly #assembler = new DatumAssembler();
  #pending: PendingCall | undefined;
  #idleTimer: NodeJS.Timeout | undefined;
  #isAlive = true;

  constructor(heapBytes: number) {
    const program = path.join(packageRoot(), 'dist/src/bin/call-worker.js');
    const options: ForkOptions & SpawnOptions = {
      execArgv: [
        `--max-old-space-size=${Math.floor(heapBytes / 2 ** 20)}`,
        '--max-semi-space-size=8',
      ],
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      // A supervised node has no console, so Windows would open one for its child.
      windowsHide: true,
    };
    this.#child = fork(program, [String(heapBytes), String(process.pid)], options);
    this.#child.unref();
    this.#child.on('message', (reply: WorkerReply) => this.#receive(reply));
    this.#child.on('error', (error) => this.#pending?.reject(error));
    this.#child.on('exit', (code, signal) => {
      const isOutOfMemory = OUT_OF_MEMORY_SIGNALS.has(signal) || code === platform().abortExitCode;
      const error = isOutOfMemory ? workerOutOfMemory(heapBytes) : workerEnded(signal ?? code);
      this.#pending?.resolve(failedWith(error));
      this.kill();
    });
    process.once('exit', this.kill);
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  readonly kill = (): void => {
    this.#isAlive = false;
    clearTimeout(this.#idleTimer);
    process.off('exit', this.kill);
    // A process that could not be spawned has no id to signal.
    if (this.#child.pid !== undefined) this.#child.kill('SIGKILL');
    this.#pending?.resolve(DECLINED);
  };

  async run(call: OffloadedCall): Promise<CallOutcome> {
    clearTimeout(this.#idleTimer);
    this.#child.channel?.ref();
    try {
      return await new Promise<CallOutcome>((resolve, reject) => {
        this.#pending = { resolve, reject };
        this.#sendCall(call).catch(reject);
      });
    } finally {
      this.#pending = undefined;
      this.#child.channel?.unref();
      this.#idleTimer = setTimeout(this.kill, IDLE_MS).unref();
    }
  }

  async #sendCall({ target, settings, args }: OffloadedCall): Promise<void> {
    for (const arg of args) {
      for (const message of datumMessages(arg)) await this.#send(message);
    }
    await this.#send({ kind: 'call', call: { target, settings } });
  }

  /**
   * Sends a request to the worker. Send errors are ignored: they mean that the worker has ended, which its `exit` event
   * reports.
   */
  #send(request: WorkerRequest): Promise<void> {
    return new Promise((resolve) => this.#child.send(request, () => setImmediate(resolve)));
  }

  #receive(reply: WorkerReply): void {
    if (!this.#isAlive) return;
    if (reply.kind === 'size') {
      const bytes = reply.bytes * TRANSIT_COPIES;
      if (heapHasRoomFor(bytes)) return;
      this.#pending?.resolve(failedWith(allocationFailure(bytes)));
      this.kill();
    } else if (reply.kind === 'error' || reply.kind === 'declined') this.#pending?.resolve(reply);
    else {
      const value = this.#assembler.add(reply);
      if (value !== undefined) this.#pending?.resolve({ kind: 'value', value });
    }
  }
}

function workerOutOfMemory(heapBytes: number): SqlError {
  return new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
    detail: `The worker process of a function call was killed or exhausted its heap of ${heapBytes} bytes.`,
    hint: 'Use smaller values, or give the node more memory with --memory.',
  });
}

function workerEnded(cause: string | number | null): SqlError {
  return new SqlError(
    SQLSTATE.SYSTEM_ERROR,
    'the worker process of a function call exited unexpectedly',
    {
      detail: `Its signal or exit code was ${cause}.`,
      hint: 'Run the statement again.',
    },
  );
}
