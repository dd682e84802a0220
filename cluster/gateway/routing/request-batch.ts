/**
 * Collects the range requests that a gateway sends in one synchronous step, and sends them as one message for each
 * node. The reply to that message waits for all its requests. That is the same as a slow network, so it cannot affect
 * safety. It could stall a caller that needs one reply to obtain another, so a caller batches only requests that it
 * awaits together.
 */
import { must } from '../../../base/assert.ts';
import type { NodeId } from '../../../base/ids.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import type { RangeReply, RangeRequest } from '../../protocol/requests.ts';
import type { CallOptions, Transport } from '../../transport/transport.ts';
import type { SendOptions } from './range-router.ts';

/** The most requests in one message. It bounds the size of the reply, which holds all their results. */
const BATCH_REQUESTS_MAX = 64;

interface Call {
  readonly request: RangeRequest;
  readonly options: SendOptions;
  readonly resolve: (reply: RangeReply) => void;
  readonly reject: (error: unknown) => void;
}

export class RequestBatch {
  readonly #transport: Transport;
  readonly #calls = new Map<NodeId, Call[]>();
  readonly #casts = new Map<NodeId, RangeRequest[]>();

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Resolves or rejects like `Transport.call`. */
  call(to: NodeId, request: RangeRequest, options: SendOptions): Promise<RangeReply> {
    const calls = this.#calls.get(to) ?? [];
    this.#calls.set(to, calls);
    // A message has one cancellation.
    const isApart = calls.length > 0 && calls[0]?.options.cancellation !== options.cancellation;
    if (isApart || calls.length === BATCH_REQUESTS_MAX) this.#sendCalls(to, calls.splice(0));
    return new Promise((resolve, reject) => calls.push({ request, options, resolve, reject }));
  }

  cast(to: NodeId, request: RangeRequest): void {
    const casts = this.#casts.get(to) ?? [];
    this.#casts.set(to, casts);
    if (casts.length === BATCH_REQUESTS_MAX) this.#sendCasts(to, casts.splice(0));
    casts.push(request);
  }

  send(): void {
    for (const [to, casts] of this.#casts) this.#sendCasts(to, casts);
    for (const [to, calls] of this.#calls) this.#sendCalls(to, calls);
  }

  #sendCasts(to: NodeId, requests: readonly RangeRequest[]): void {
    if (requests.length === 1) this.#transport.cast(to, MESSAGES.range, must(requests[0]));
    else this.#transport.cast(to, MESSAGES.ranges, requests);
  }

  #sendCalls(to: NodeId, calls: readonly Call[]): void {
    const first = must(calls[0]);
    if (calls.length === 1) {
      this.#transport
        .call(to, MESSAGES.range, first.request, first.options)
        .then(first.resolve, first.reject);
      return;
    }
    const options: CallOptions = {
      timeoutMs: Math.max(...calls.map((call) => call.options.timeoutMs)),
      cancellation: first.options.cancellation,
    };
    const requests = calls.map((call) => call.request);
    this.#transport.call(to, MESSAGES.ranges, requests, options).then(
      (replies) => {
        for (const [i, call] of calls.entries()) call.resolve(replies[i] ?? { kind: 'lost' });
      },
      (error: unknown) => {
        for (const call of calls) call.reject(error);
      },
    );
  }
}
