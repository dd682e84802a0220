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
import { MESSAGES } from '../../protocol/peer-messages.ts';
import { REQUEST_TRAITS, waitsForLocks } from '../../protocol/request-traits.ts';
import { RequestBatch } from './request-batch.ts';

export interface LocalRanges {
  /** Returns the descriptors of the local replicas that overlap the span. */
  descriptorsIn(span: Span): readonly RangeDescriptor[];
  handle(request: RangeRequest, cancellation: Cancellation | undefined): MaybePromise<RangeReply>;
}

interface SenderPorts {
  readonly local: LocalRanges;
  readonly transport: Transport;
  /** Returns whether several requests may travel in one message. */
  readonly mayBatch: () => boolean;
}

export class RangeSender {
  readonly self: NodeId;
  readonly #clock: Clock;
  readonly #counters: Counters;
  readonly #deadlines: Deadlines;
  readonly #local: LocalRanges;
  readonly #transport: Transport;
  readonly #mayBatch: () => boolean;
  /** Set while `together` runs. */
  #batch: RequestBatch | undefined;

  constructor(env: Env, self: NodeId, { local, transport, mayBatch }: SenderPorts) {
    this.#mayBatch = mayBatch;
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

  /**
   * Runs `send`. The requests that it sends before it returns travel in one message for each node, and their replies
   * arrive together.
   */
  together<T>(send: () => T): T {
    if (this.#batch !== undefined || !this.#mayBatch()) return send();
    const batch = new RequestBatch(this.#transport);
    this.#batch = batch;
    try {
      return send();
    } finally {
      this.#batch = undefined;
      batch.send();
    }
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
    if (to !== this.self) return this.#sendRemote(to, request, options);
    const ending = waitsForLocks(request) ? new Cancellation() : undefined;
    const reply = this.#handleLocally(request, ending);
    if (isPromise(reply)) return this.#bounded(reply, options, ending);
    return { kind: 'reply', reply };
  }

  /** A request that the local leader sends meanwhile, as for recovery, must not wait for the caller's batch. */
  #handleLocally(request: RangeRequest, ending?: Cancellation): MaybePromise<RangeReply> {
    const batch = this.#batch;
    this.#batch = undefined;
    try {
      return this.#local.handle(request, ending);
    } finally {
      this.#batch = batch;
    }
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
    if (to === this.self) void this.#handleLocally(request);
    else if (this.#batch !== undefined) this.#batch.cast(to, request);
    else this.#transport.cast(to, MESSAGES.range, request);
  }

  #sendRemote(to: NodeId, request: RangeRequest, options: SendOptions): Promise<SendResult> {
    const reply =
      this.#batch?.call(to, request, options) ??
      this.#transport.call(to, MESSAGES.range, request, options);
    return reply.then(onAnswer, onFailure);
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
