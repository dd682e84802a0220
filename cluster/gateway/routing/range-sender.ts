/**
 * Sends one range request to one node: by a direct call if it is this node, and otherwise over the transport. A network
 * failure is not thrown. The result says whether the request may have been handled.
 */
import { Cancellation } from '../../../base/cancellation.ts';
import type { Counters } from '../../../base/counters.ts';
import type { NodeId } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import type { Clock, Env } from '../../../base/env/env.ts';
import type { Deadline } from '../../transport/deadlines.ts';
import { Deadlines } from '../../transport/deadlines.ts';
import type { Transport } from '../../transport/transport.ts';
import { TransportError } from '../../transport/transport.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { SendResult, SendOptions } from './range-router.ts';
import type { RangeReply, RangeRequest } from '../../protocol/requests.ts';
import { meterOf } from '../../../base/kv/meter.ts';
import { meterRequest, meterRound } from './metering.ts';
import type { Span } from '../../../base/span.ts';
import type { MESSAGES } from '../../protocol/peer-messages.ts';
import { REQUEST_TRAITS, waitsForLocks } from '../../protocol/request-traits.ts';

export interface LocalRanges {
  /** Returns the descriptors of the local replicas that overlap the span. */
  descriptorsIn(span: Span): readonly RangeDescriptor[];
  handle(request: RangeRequest, cancellation: Cancellation | undefined): MaybePromise<RangeReply>;
}

interface SenderPorts {
  readonly local: LocalRanges;
  readonly transport: Transport;
  readonly message: typeof MESSAGES.range;
}

export class RangeSender {
  readonly self: NodeId;
  readonly #clock: Clock;
  readonly #counters: Counters;
  readonly #deadlines: Deadlines;
  readonly #local: LocalRanges;
  readonly #transport: Transport;
  readonly #message: typeof MESSAGES.range;

  constructor(env: Env, self: NodeId, { local, transport, message }: SenderPorts) {
    this.#message = message;
    this.#clock = env.clock;
    this.#counters = env.counters;
    this.#deadlines = new Deadlines(env);
    this.self = self;
    this.#local = local;
    this.#transport = transport;
  }

  /** Returns the descriptors of this node's replicas that overlap the span. */
  localDescriptors(span: Span): readonly RangeDescriptor[] {
    return this.#local.descriptorsIn(span);
  }

  send(to: NodeId, request: RangeRequest, options: SendOptions): MaybePromise<SendResult> {
    const meter = options.meter ?? meterOf(options.cancellation);
    if (meter === undefined) return this.#send(to, request, options);
    const { kind, rangeId } = request;
    const isRemote = to !== this.self;
    const onReply = meterRequest(meter, this.#clock, { kind, rangeId, isRemote });
    const sent = this.#send(to, request, options);
    return thenMaybe(isRemote ? meterRound(meter, sent) : sent, (attempted) => {
      if (attempted.kind === 'reply') onReply(attempted.reply);
      return attempted;
    });
  }

  #send(to: NodeId, request: RangeRequest, options: SendOptions): MaybePromise<SendResult> {
    count(this.#counters, request.kind, to === this.self);
    if (to !== this.self)
      return this.#transport.call(to, this.#message, request, options).then(onAnswer, onFailure);
    const ending = waitsForLocks(request) ? new Cancellation() : undefined;
    const reply = this.#local.handle(request, ending);
    if (isPromise(reply)) return this.#bounded(reply, options, ending);
    return { kind: 'reply', reply };
  }

  /** Applies the timeout and the caller's cancellation to a local request, so that it behaves like a remote call. */
  #bounded(
    reply: Promise<RangeReply>,
    { timeoutMs, cancellation }: SendOptions,
    ending: Cancellation | undefined,
  ): Promise<SendResult> {
    return new Promise((resolve, reject) => {
      const giveUp = (): void => {
        ending?.cancel();
        finish();
        resolve(UNKNOWN);
      };
      const deadline: Deadline = { deadlineMs: 0, slot: -1, onExpired: giveUp };
      const finish = (): void => {
        this.#deadlines.remove(deadline);
        cancellation?.offCancel(giveUp);
      };
      this.#deadlines.add(deadline, timeoutMs);
      cancellation?.onCancel(giveUp);
      if (cancellation?.isCancelled === true) giveUp();
      reply.then(
        (value) => {
          finish();
          resolve({ kind: 'reply', reply: value });
        },
        (error: unknown) => {
          finish();
          reject(error instanceof Error ? error : new Error(String(error)));
        },
      );
    });
  }

  /** Sends a request without waiting for a reply. */
  cast(to: NodeId, request: RangeRequest): void {
    count(this.#counters, request.kind, to === this.self);
    if (to === this.self) void this.#local.handle(request, undefined);
    else this.#transport.cast(to, this.#message, request);
  }
}

function count(counters: Counters, kind: RangeRequest['kind'], isLocal: boolean): void {
  switch (REQUEST_TRAITS[kind].role) {
    case 'read':
      if (isLocal) counters.rangeReadsLocal++;
      else counters.rangeReadsRemote++;
      return;
    case 'lock':
      if (isLocal) counters.rangeLocksLocal++;
      else counters.rangeLocksRemote++;
      return;
    case 'commit':
      if (isLocal) counters.rangePreparesLocal++;
      else counters.rangePreparesRemote++;
      return;
    case 'other':
      if (isLocal) counters.rangeOthersLocal++;
      else counters.rangeOthersRemote++;
  }
}

const UNKNOWN: SendResult = { kind: 'unknown' };
const UNSENT: SendResult = { kind: 'unsent' };

function onAnswer(reply: RangeReply): SendResult {
  return { kind: 'reply', reply };
}

function onFailure(error: unknown): SendResult {
  if (!(error instanceof TransportError)) throw error;
  return error.maybeDelivered ? UNKNOWN : UNSENT;
}
