/**
 * Combines concurrent requests for the values of one sequence. Requests form a batch if they arrive in the same
 * event-loop iteration, or while the previous batch is being served. A request never joins a batch that has started,
 * because its values could then be lower than those of a call that has already returned.
 *
 * Each sequence has one queue, whose length is bounded by the number of sessions and peers.
 */
import type { NonTransactionalRead } from '../../base/kv/confirmation.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import type { KnownSequence, TakenNumbers } from './sequence-numbers.ts';
import { exhausted } from './sequence-numbers.ts';
import type { SessionEnv, SessionTimer } from '../exec/session-env.ts';

export type Take = (
  sequence: KnownSequence,
  count: number,
  read?: NonTransactionalRead,
) => MaybePromise<TakenNumbers>;

interface Request {
  readonly sequence: KnownSequence;
  readonly count: number;
  readonly resolve: (taken: TakenNumbers) => void;
  readonly reject: (error: unknown) => void;
}

interface Queue {
  waiting: Request[];
  running: number;
  /** When the last batch began. */
  beganMs: number;
  timer: SessionTimer | undefined;
}

export class SequenceBatches {
  readonly #env: SessionEnv;
  readonly #take: Take;
  readonly #overlapMs: number;
  readonly #queues = new Map<string, Queue>();

  /** A batch waits for the previous one for at most `overlapMs`. */
  constructor(env: SessionEnv, take: Take, overlapMs = Infinity) {
    this.#env = env;
    this.#take = take;
    this.#overlapMs = overlapMs;
  }

  isServing(sequence: KnownSequence): boolean {
    return this.#queues.size > 0 && this.#queues.has(versionKey(sequence.descriptor));
  }

  add(sequence: KnownSequence, count: number): Promise<TakenNumbers> {
    return new Promise((resolve, reject) => {
      const key = versionKey(sequence.descriptor);
      const queue = this.#queues.getOrInsertComputed(key, newQueue);
      if (queue.waiting.push({ sequence, count, resolve, reject }) === 1)
        this.#schedule(key, queue);
    });
  }

  #schedule(key: string, queue: Queue): void {
    const { clock, scheduler } = this.#env;
    const begin = (): void => void this.#begin(key, queue);
    const waitMs = queue.running === 0 ? 0 : queue.beganMs + this.#overlapMs - clock.monotonicMs();
    if (waitMs <= 0) scheduler.defer(begin);
    else if (waitMs < Infinity) queue.timer = scheduler.after(waitMs, begin);
  }

  async #begin(key: string, queue: Queue): Promise<void> {
    const requests = queue.waiting;
    const first = requests[0];
    if (first === undefined) return;
    queue.timer?.cancel();
    queue.waiting = [];
    queue.running++;
    queue.beganMs = this.#env.clock.monotonicMs();
    try {
      distribute(await this.#take(first.sequence, requests.reduce(addCount, 0)), requests);
    } catch (error) {
      for (const request of requests) request.reject(error);
    }
    if (--queue.running > 0) return;
    if (queue.waiting.length > 0) void this.#begin(key, queue);
    else this.#queues.delete(key);
  }
}

function newQueue(): Queue {
  return { waiting: [], running: 0, beganMs: 0, timer: undefined };
}

/** Requests for different descriptor versions are not batched together, because one of the versions is stale. */
export function versionKey(descriptor: SequenceDescriptor): string {
  return `${descriptor.stateId} ${descriptor.version}`;
}

function addCount(sum: number, { count }: Request): number {
  return sum + count;
}

function distribute({ values, takeId, from }: TakenNumbers, requests: readonly Request[]): void {
  let at = 0;
  for (let i = 0; i < requests.length; i++) {
    const request = requests[i] as Request;
    // Near the end of the sequence there may be too few values. Each request then gets one before any gets more.
    const others = requests.length - i - 1;
    const share = Math.min(request.count, values.length - at - others);
    if (share > 0) request.resolve({ values: values.slice(at, at + share), takeId, from });
    else request.reject(exhausted(request.sequence.descriptor));
    at += Math.max(share, 0);
  }
}
