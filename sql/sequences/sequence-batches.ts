/**
 * Combines concurrent requests for the values of one sequence. Requests form a batch if they arrive in the same
 * event-loop iteration, or while the previous batch is being served. A request never joins a batch that has started,
 * because its values could then be lower than those of a call that has already returned.
 *
 * Each sequence has one queue, whose length is bounded by the number of sessions and peers.
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import type { KnownSequence, TakenNumbers } from './sequence-numbers.ts';
import { exhausted } from './sequence-numbers.ts';
import type { SessionEnv } from '../exec/session-env.ts';

export type Take = (sequence: KnownSequence, count: number) => MaybePromise<TakenNumbers>;

interface Request {
  readonly sequence: KnownSequence;
  readonly count: number;
  readonly resolve: (taken: TakenNumbers) => void;
  readonly reject: (error: unknown) => void;
}

export class SequenceBatches {
  readonly #env: SessionEnv;
  readonly #take: Take;
  readonly #queues = new Map<string, Request[]>();

  constructor(env: SessionEnv, take: Take) {
    this.#env = env;
    this.#take = take;
  }

  isServing(sequence: KnownSequence): boolean {
    return this.#queues.size > 0 && this.#queues.has(versionKey(sequence.descriptor));
  }

  add(sequence: KnownSequence, count: number): Promise<TakenNumbers> {
    return new Promise((resolve, reject) => {
      const request = { sequence, count, resolve, reject };
      const key = versionKey(sequence.descriptor);
      const queue = this.#queues.get(key);
      if (queue !== undefined) {
        queue.push(request);
        return;
      }
      this.#queues.set(key, [request]);
      this.#env.scheduler.defer(() => void this.#pump(key));
    });
  }

  async #pump(key: string): Promise<void> {
    for (;;) {
      const requests = this.#queues.get(key) ?? [];
      const first = requests[0];
      if (first === undefined) break;
      this.#queues.set(key, []);
      const count = requests.reduce(addCount, 0);
      try {
        distribute(await this.#take(first.sequence, count), requests);
      } catch (error) {
        for (const request of requests) request.reject(error);
      }
    }
    this.#queues.delete(key);
  }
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
