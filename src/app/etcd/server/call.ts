/**
 * The life of one call, whichever protocol carries it: login, delivery of requests, backpressure, deadline and
 * cancellation. A subclass supplies the encoding.
 *
 * A call counts against the limits until its handler has returned, even if the client has cancelled it. Otherwise a
 * client could start unlimited work by cancelling each call at once. The same applies to its memory.
 */
import { NO_ROLE } from '../../../../sql/catalog/roles/roles-descriptor.ts';
import type { KeyMemory } from '../../../../sql/coord/keys/key-memory.ts';
import { ResponseMemory } from '../../../../sql/coord/keys/response-memory.ts';
import { ByteQueue } from '../../../../base/collections/byte-queue.ts';
import type { Env } from '../../../../base/env/env.ts';
import type { ExchangeHandler } from '../../../../base/env/http.ts';
import type { MaybePromise } from '../../../../base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../../../base/maybe-promise.ts';
import type { Headed, RequestStream, ResponseStream, WatchResponse } from '../etcd-api.ts';
import type { EtcdError } from '../etcd-error.ts';
import type { RequestQueue } from '../../pgwire/request-queue.ts';
import { PartCount, malformed } from '../messages/message-type.ts';
import { etcdError, translateError } from './errors.ts';
import type { Client, EtcdLogin, Grant } from './etcd-login.ts';
import type { ClientCall, Method, Methods } from './methods.ts';
import type { OpenCall, OpenCalls } from './open-calls.ts';

/** Limit on a request that needs no login. */
const OPEN_REQUEST_BYTES_MAX = 2048;
/** How long a client may take to send the request of a unary call. */
const RECEIVE_MAX_MS = 60_000;
/** The estimated memory of one decoded part of a request. */
const PART_BYTES = 512;
/** The input buffer may be twice as large as a request, and a write encodes its values again. */
const REQUEST_FACTOR = 3;
/** The estimated memory of a call, apart from its token, its request and its response. */
const CALL_BYTES = 4096;
/** A call is small if its request and its response each need at most this much memory. */
const SMALL_BYTES = 256 * 1024;
/** Further calls of a connection do not count as small, so that one client cannot take all that is kept for those. */
const SMALL_CALLS_MAX = 32;

export interface CallHost {
  readonly env: Env;
  readonly memory: KeyMemory;
  readonly login: EtcdLogin;
  readonly methods: Methods;
  readonly calls: OpenCalls;
  readonly queue: RequestQueue;
  /** Returns the header of a response. Consecutive calls with the same revision return the same object. */
  headerAt(revision: number): object;
  /** False while the node is cut off from the majority. */
  hasLeader(): boolean;
}

export interface CallOptions {
  /** '' if the call has none. */
  readonly token: string;
  /** True if the call must fail while the node is cut off, instead of waiting. */
  readonly needsLeader: boolean;
  /** Infinity if the call has no deadline. */
  readonly timeoutMs: number;
}

export abstract class Call
  implements ClientCall, OpenCall, ResponseStream<Headed>, ExchangeHandler
{
  roleOid = NO_ROLE;
  slot = -1;
  readonly memory: ResponseMemory;
  readonly client: Client;
  readonly method: Method;
  readonly #host: CallHost;
  readonly #options: CallOptions;
  readonly #startMs: number;
  readonly #input = new ByteQueue();
  #grant: Grant | undefined;
  /** The request of a unary call. */
  #request: object | undefined;
  #requests: RequestStream<never> | undefined;
  /** The memory of the decoded request that is being handled. */
  #decodedBytes = 0;
  /** What is charged for the requests. */
  #chargedBytes = 0;
  /** What is charged for the call itself. */
  #ownBytes = 0;
  readonly #smallBytes: number;
  #watcherCount = 0;
  #inputState: 'open' | 'ended' | 'delivered' = 'open';
  /** True while the login or the handler is pending. */
  #isBusy = false;
  #isEnded = false;
  #abort: AbortController | undefined;
  /** Set while the client reads too slowly. */
  #congestion: { readonly drained: Promise<void>; readonly resolve: () => void } | undefined;

  constructor(host: CallHost, client: Client, method: Method, options: CallOptions) {
    this.#host = host;
    this.client = client;
    this.method = method;
    this.#options = options;
    this.#smallBytes = method.isLong || client.callCount < SMALL_CALLS_MAX ? SMALL_BYTES : 0;
    this.memory = new ResponseMemory(host.memory, this.#smallBytes);
    this.#startMs = host.env.clock.monotonicMs();
  }

  /** Returns the length of the first request in `input`, or 0 if it is incomplete. Throws if it is too large. */
  protected abstract measure(input: Buffer, bytesMax: number | undefined): number;
  protected abstract decode(bytes: Buffer, parts: PartCount): object;
  /** Checks the input that follows the last request. Returns the request that an empty input stands for, if any. */
  protected abstract checkRest(length: number): object | undefined;
  /** Returns false if the client is slow. */
  protected abstract write(response: Headed, header: object): boolean;
  protected abstract finish(error: EtcdError | undefined): void;
  protected abstract setReading(isReading: boolean): void;

  get signal(): AbortSignal {
    if (this.#abort === undefined) {
      this.#abort = new AbortController();
      if (this.#isEnded) this.#abort.abort(etcdError('cancelled'));
    }
    return this.#abort.signal;
  }

  start(): void {
    const host = this.#host;
    const { login } = this.method;
    try {
      host.calls.add(this);
      const bytes = CALL_BYTES + this.#options.token.length;
      const isCharged = this.method.isLong
        ? host.memory.streams.take(bytes, true)
        : host.memory.takeForCall(bytes, true);
      if (!isCharged) throw etcdError('overloaded');
      this.#ownBytes = bytes;
      if (this.#options.needsLeader && !host.hasLeader()) throw etcdError('noLeader');
      if (login === 'none') {
        this.#requests = this.method.stream?.(this, this);
        return;
      }
      const grant = host.login.admit(this.client, this.#options.token, login === 'renewal');
      this.#then(grant, this.#onAdmitted);
    } catch (error) {
      this.end(error);
    }
  }

  onData(bytes: Buffer): void {
    if (this.#isEnded) return;
    this.#input.append(bytes);
    this.#advance();
  }

  onEnd(): void {
    this.#inputState = 'ended';
    this.#advance();
  }

  onDrain(): void {
    this.#congestion?.resolve();
    this.#congestion = undefined;
    this.#advance();
  }

  onAbort(): void {
    if (!this.#isEnded) this.#close(true);
  }

  send(response: Headed): boolean {
    if (this.#isEnded) return true;
    try {
      if (this.#requests !== undefined) {
        this.#renewLogin();
        this.#countWatchers(response);
      }
      const header = this.#host.headerAt(response.header.revision);
      if (this.write(response, header) || this.#requests === undefined) return true;
    } catch (error) {
      this.end(error);
      return true;
    }
    if (this.#congestion === undefined) {
      const { promise: drained, resolve }: PromiseWithResolvers<void> = Promise.withResolvers();
      this.#congestion = { drained, resolve };
    }
    return false;
  }

  drained(): Promise<void> {
    return this.#congestion?.drained ?? Promise.resolve();
  }

  end(error?: unknown): void {
    if (this.#isEnded) return;
    const { counters, log } = this.#host.env;
    let failure: EtcdError | undefined;
    if (error !== undefined) {
      counters.etcdCallsFailed++;
      failure = translateError(error);
      if (failure === undefined) {
        log.error(
          { error: (error as Error | null)?.stack },
          'etcd: call failed with an internal error',
        );
      }
      failure ??= etcdError('internal');
    }
    this.#close(error !== undefined || this.#requests !== undefined);
    this.finish(failure);
  }

  check(nowMs: number): void {
    if (this.#isEnded) return;
    const { timeoutMs, needsLeader } = this.#options;
    const isStream = this.method.stream !== undefined;
    const limitMs =
      isStream || this.#inputState !== 'open' ? timeoutMs : Math.min(timeoutMs, RECEIVE_MAX_MS);
    try {
      if (nowMs - this.#startMs >= limitMs) throw etcdError('deadline');
      if (isStream && needsLeader && !this.#host.hasLeader()) throw etcdError('noLeader');
      if (this.method.isLong) this.#renewLogin();
    } catch (error) {
      this.end(error);
    }
  }

  readonly #onAdmitted = (grant: Grant): void => {
    this.#grant = grant;
    this.roleOid = grant.roleOid;
    this.#requests = this.method.stream?.(this, this);
  };

  /** `check` runs too seldom to keep a request from taking effect after its deadline. */
  #requireTimeLeft(): void {
    const { timeoutMs } = this.#options;
    if (timeoutMs === Infinity) return;
    if (this.#host.env.clock.monotonicMs() - this.#startMs >= timeoutMs)
      throw etcdError('deadline');
  }

  confirmLogin(): MaybePromise<unknown> {
    return this.#grant && this.#host.login.confirm(this.client, this.#options.token, this.#grant);
  }

  #renewLogin(): void {
    if (this.#grant === undefined) return;
    this.#grant = this.#host.login.renew(this.client, this.#options.token, this.#grant);
  }

  /** Delivers the requests that have arrived, as far as the handler and the client keep up. */
  #advance(): void {
    try {
      while (this.#mayDeliver() && this.#input.length > 0) {
        const input = this.#input.peek();
        const length = this.measure(
          input,
          this.method.login === 'none' ? OPEN_REQUEST_BYTES_MAX : undefined,
        );
        if (length === 0) break;
        this.#input.skip(length);
        this.#deliver(length === input.length ? input : input.subarray(0, length));
      }
      if (this.#mayDeliver() && this.#inputState === 'ended') this.#deliverEnd();
      if (this.#isEnded) return;
      if (this.#inputState !== 'delivered') this.#charge();
      this.setReading(this.#mayDeliver());
    } catch (error) {
      this.end(error);
    }
  }

  #mayDeliver(): boolean {
    return !this.#isBusy && !this.#isEnded && this.#congestion === undefined;
  }

  #deliver(bytes: Buffer): void {
    if (this.#request !== undefined) throw malformed('this call takes only one request');
    const parts = new PartCount();
    const request = this.decode(bytes, parts);
    this.#decodedBytes = bytes.length * REQUEST_FACTOR + parts.count * PART_BYTES;
    this.#charge();
    if (this.#requests === undefined) {
      this.#request = request;
      return;
    }
    this.#renewLogin();
    this.#requireTimeLeft();
    this.#then(this.#requests.onRequest(request as never), () => (this.#decodedBytes = 0));
  }

  #deliverEnd(): void {
    this.#inputState = 'delivered';
    const implied = this.checkRest(this.#input.length);
    const { unary } = this.method;
    if (unary === undefined) {
      this.#requests?.onEnd();
      return;
    }
    const request = this.#request ?? implied;
    if (request === undefined) throw malformed('the call has no request');
    const start = (): MaybePromise<Headed> => {
      if (this.#isEnded) throw etcdError('cancelled');
      // The request may arrive long after the headers, with which the call logged in.
      return thenMaybe(this.confirmLogin(), () => {
        this.#requireTimeLeft();
        return unary(request as never, this);
      });
    };
    // Health checks are not queued. Neither are streams, which carry the renewals of leases.
    const result = this.method.login === 'none' ? start() : this.#host.queue.run(start);
    this.#then(result, (response) => {
      // From here on, the response is charged as output.
      this.memory.clear();
      this.send(response);
      this.end();
    });
  }

  /** Continues with `next` once `result` is available, unless the call has ended by then. */
  #then<T>(result: MaybePromise<T>, next: (value: T) => unknown): void {
    if (!isPromise(result)) {
      next(result as T);
      return;
    }
    this.#isBusy = true;
    result.then(
      (value: T) => {
        if (!this.#settle()) return;
        try {
          next(value);
        } catch (error) {
          this.end(error);
        }
        this.#advance();
      },
      (error: unknown) => {
        if (this.#settle()) this.end(error ?? etcdError('internal'));
      },
    );
  }

  /** Returns whether the call is still open. */
  #settle(): boolean {
    this.#isBusy = false;
    if (this.#isEnded) this.#release();
    return !this.#isEnded;
  }

  #charge(): void {
    const { memory } = this.#host;
    const bytes = this.#input.allocatedBytes + this.#decodedBytes;
    const more = bytes - this.#chargedBytes;
    if (more <= 0) memory.calls.giveBack(-more);
    else if (!memory.takeForCall(more, bytes <= Math.max(this.#smallBytes, CALL_BYTES)))
      throw etcdError('overloaded');
    this.#chargedBytes = bytes;
  }

  #countWatchers({ created, canceled, events }: Partial<WatchResponse>): void {
    const { counters } = this.#host.env;
    if (events !== undefined) counters.etcdWatchEvents += events.length;
    const change = Math.max(
      Number(created === true) - Number(canceled === true),
      -this.#watcherCount,
    );
    this.#watcherCount += change;
    counters.etcdWatchersNow += change;
  }

  #close(abortsHandler: boolean): void {
    this.#isEnded = true;
    this.#input.skip(this.#input.length);
    this.memory.close();
    const { counters, scheduler } = this.#host.env;
    counters.etcdWatchersNow -= this.#watcherCount;
    this.#congestion?.resolve();
    const abort = this.#abort;
    // A failed `send` ends the call, and its caller does not expect the signal's listeners to run inside it.
    if (abortsHandler && abort !== undefined)
      scheduler.defer(() => abort.abort(etcdError('cancelled')));
    if (!this.#isBusy) this.#release();
  }

  #release(): void {
    const { calls, memory } = this.#host;
    calls.remove(this);
    this.memory.clear();
    memory.calls.giveBack(this.#chargedBytes);
    (this.method.isLong ? memory.streams : memory.calls).giveBack(this.#ownBytes);
    this.#chargedBytes = this.#ownBytes = 0;
  }
}
