/**
 * Sends one range request to one node: by a direct call if it is this node, and otherwise over the transport. A network
 * failure is not thrown. The result says whether the request may have been handled.
 */
import { Cancellation } from '../../../base/cancellation.ts';
import type { Counters } from '../../../base/counters.ts';
import type { NodeId } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { Clock, Env } from '../../../base/env/env.ts';
import type { Deadline } from '../../transport/deadlines.ts';
import { Deadlines } from '../../transport/deadlines.ts';
import type { Urgency } from '../../transport/outgoing-frames.ts';
import type { Transport } from '../../transport/transport.ts';
import { TransportError } from '../../transport/transport.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RangeRequest } from '../../protocol/requests.ts';
import type { RangeReply, TracedReply } from '../../protocol/replies.ts';
import { meterRequest, meterRound } from './metering.ts';
import type { Span } from '../../../base/span.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import { REQUEST_TRAITS, waitsForLocks } from '../../protocol/request-traits.ts';
import type { Trace } from '../../../base/trace.ts';
import type { LeaderReport } from '../../protocol/bodies/traces.ts';
import { traceReply, traceRequest, traceTables } from './request-events.ts';
import type { Meter } from '../../../base/meter.ts';
import { must } from '../../../base/assert.ts';
import type { ReadBatch } from '../../protocol/bodies/read-batches.ts';

export interface SendOptions {
  readonly timeoutMs: number;
  readonly urgency?: Urgency | undefined;
  readonly cancellation?: Cancellation | undefined;
  /** The meter to charge. Needed only if `cancellation` is not the statement's, which has its own meter. */
  readonly meter?: Meter | undefined;
}

/** The result of sending a request once. */
export type SendResult =
  | { readonly kind: 'reply'; readonly reply: RangeReply }
  /** The request was certainly not handled. */
  | { readonly kind: 'unsent' }
  /** No reply arrived, and the request may have been handled. */
  | { readonly kind: 'unknown' };

export interface LocalRanges {
  /** Returns the descriptors of the local replicas that overlap the span. */
  descriptorsIn(span: Span): readonly RangeDescriptor[];
  handle(request: RangeRequest, cancellation: Cancellation | undefined): MaybePromise<RangeReply>;
}

interface SenderPorts {
  readonly local: LocalRanges;
  readonly handleTraced: (
    request: RangeRequest,
    cancellation: Cancellation | undefined,
  ) => MaybePromise<TracedReply>;
  readonly transport: Transport;
}

export class RangeSender {
  readonly self: NodeId;
  readonly #clock: Clock;
  readonly #counters: Counters;
  readonly #deadlines: Deadlines;
  readonly #local: LocalRanges;
  readonly #transport: Transport;
  readonly #handleTraced: SenderPorts['handleTraced'];
  /** The open traces by transaction id and attempt id, for requests that carry no meter, such as a decision. */
  readonly #traces = new Map<string, Trace>();

  constructor(env: Env, self: NodeId, { local, transport, handleTraced }: SenderPorts) {
    this.#handleTraced = handleTraced;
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
    const meter = options.meter ?? options.cancellation?.meter;
    if (meter === undefined && this.#traces.size === 0) return this.#send(to, request, options);
    if (meter === undefined) return this.#sendTraced(this.#traceOf(request), to, request, options);
    return this.#sendMetered(meter, to, request, options);
  }

  #sendMetered(
    meter: Meter,
    to: NodeId,
    request: RangeRequest,
    options: SendOptions,
  ): MaybePromise<SendResult> {
    const { kind, rangeId } = request;
    const isRemote = to !== this.self;
    const onReply = meterRequest(meter, this.#clock, { kind, rangeId, isRemote });
    const sent = this.#sendTraced(meter.trace, to, request, options);
    return thenMaybe(isRemote ? meterRound(meter, sent) : sent, (attempted) => {
      if (attempted.kind === 'reply') onReply(attempted.reply);
      return attempted;
    });
  }

  /** With `unwrap`, the leader is asked for a report. */
  #send(
    to: NodeId,
    request: RangeRequest,
    options: SendOptions,
    unwrap?: (traced: TracedReply) => RangeReply,
  ): MaybePromise<SendResult> {
    count(this.#counters, request.kind, to === this.self);
    if (to !== this.self) {
      const called =
        unwrap === undefined
          ? this.#transport.call(to, MESSAGES.range, request, options)
          : this.#transport.call(to, MESSAGES.tracedRange, request, options).then(unwrap);
      return listed(called.then(onAnswer, onFailure), request, options);
    }
    const ending = waitsForLocks(request) ? new Cancellation() : undefined;
    const reply =
      unwrap === undefined
        ? this.#local.handle(request, ending)
        : thenMaybe(this.#handleTraced(request, ending), unwrap);
    if (reply instanceof Promise)
      return listed(this.#bounded(reply, options, ending), request, options);
    return { kind: 'reply', reply };
  }

  /** Sends reads to another node in one message. Returns the replies to the first ones, or none after a failure. */
  async sendReads(
    to: NodeId,
    batch: ReadBatch,
    cancellation: Cancellation,
  ): Promise<readonly RangeReply[]> {
    const { meter } = cancellation;
    const trace = meter?.trace;
    const { reads } = batch;
    const { kind, rangeId } = must(reads[0]);
    count(this.#counters, kind, false);
    const onReply = meter && meterRequest(meter, this.#clock, { kind, rangeId, isRemote: true });
    const [tableId] = trace === undefined ? [] : reads.map((read) => traceTables(trace, read));
    const event = trace?.add({ name: 'prefetch', node: to, isRequest: true, rangeId, tableId });
    const asked = this.#transport.ask(to, MESSAGES.readBatch, batch, { cancellation });
    // TXN-46: any of the reads may wait for a commit at the leader.
    for (const read of reads) void listed(asked, read, { cancellation });
    const replies = (await meterRound(meter, asked)) ?? [];
    trace?.finish(event, `${replies.length} of ${reads.length} reads`);
    replies.forEach((reply, i) => onReply?.(reply, reads[i]?.rangeId));
    return replies;
  }

  /** Adds the requests with this transaction id or attempt id to the trace, until it ends. */
  follow(id: string, trace: Trace): void {
    if (!this.#traces.has(id) && trace.onEnd(() => this.#traces.delete(id)))
      this.#traces.set(id, trace);
  }

  #traceOf(request: RangeRequest): Trace | undefined {
    // These requests serve many transactions at once.
    if (request.kind === 'blockers' || request.kind === 'forget') return undefined;
    const id = idOf(request);
    return id === undefined ? undefined : this.#traces.get(id);
  }

  #sendTraced(
    trace: Trace | undefined,
    to: NodeId,
    request: RangeRequest,
    options: SendOptions,
  ): MaybePromise<SendResult> {
    const event = trace && traceRequest(trace, to, request, 'no reply yet');
    if (trace === undefined || event === undefined) return this.#send(to, request, options);
    const id = idOf(request);
    if (id !== undefined) this.follow(id, trace);
    let report: LeaderReport | undefined;
    const unwrap = (traced: TracedReply): RangeReply => {
      report = traced.report;
      return traced.reply;
    };
    return thenMaybe(this.#send(to, request, options, unwrap), (result) => {
      if (result.kind === 'reply') traceReply(trace, event, result.reply, report);
      else trace.finish(event, result.kind === 'unsent' ? 'not sent' : 'no reply');
      if (result.kind === UNKNOWN.kind) trace.unansweredCount++;
      return result;
    });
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
    const trace = this.#traces.size === 0 ? undefined : this.#traceOf(request);
    if (trace !== undefined) traceRequest(trace, to, request, 'one-way');
    if (to === this.self) void this.#local.handle(request, undefined);
    else this.#transport.cast(to, MESSAGES.range, request);
  }
}

/** Lets monitoring find the session of a request that may wait at its leader, but names no transaction. */
function listed<Result>(
  sent: Promise<Result>,
  request: RangeRequest,
  { cancellation }: Pick<SendOptions, 'cancellation'>,
): Promise<Result> {
  if (cancellation !== undefined && !('txnId' in request))
    listUntil(sent, (cancellation.openRequests ??= []), request);
  return sent;
}

function listUntil(sent: Promise<unknown>, open: object[], request: RangeRequest): void {
  const end = (): unknown => open.splice(open.indexOf(request), 1);
  open.push(request);
  sent.then(end, end);
}

function idOf(request: RangeRequest): string | undefined {
  if ('attemptId' in request) return request.attemptId;
  return 'txnId' in request ? request.txnId : undefined;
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
