/** The calls in progress on a node, and the limits on their number. A refused call has had no effect. */
import type { Counters } from '../../../../base/counters.ts';
import { STREAMS_MAX } from '../http2/http2-connection.ts';
import { etcdError } from './errors.ts';
import type { Client } from './etcd-login.ts';
import type { Method } from './methods.ts';

const CALLS_MAX = 100_000;
/** Limit on the calls that need no login, on a connection that has not logged in. */
const ANONYMOUS_CALLS_MAX = 8;

export interface OpenCall {
  /** The position in the list of open calls, or -1. */
  slot: number;
  readonly client: Client;
  readonly method: Method;
  /** Ends the call if its deadline has passed, or if it may no longer run. */
  check(nowMs: number): void;
  end(error: unknown): void;
}

export class OpenCalls {
  readonly #counters: Counters;
  readonly #calls: OpenCall[] = [];
  #isDraining = false;

  constructor(counters: Counters) {
    this.#counters = counters;
  }

  get count(): number {
    return this.#calls.length;
  }

  add(call: OpenCall): void {
    const { client, method } = call;
    this.#counters.etcdCalls++;
    if (this.#isDraining) throw etcdError('stopped');
    const ownMax =
      method.login === 'none' && !client.isAdmitted ? ANONYMOUS_CALLS_MAX : STREAMS_MAX;
    if (this.#calls.length >= CALLS_MAX || client.callCount >= ownMax)
      throw etcdError('overloaded');
    call.slot = this.#calls.push(call) - 1;
    client.callCount++;
    this.#counters.etcdCallsOpenNow++;
  }

  remove(call: OpenCall): void {
    if (call.slot < 0) return;
    const last = this.#calls.pop();
    if (last !== undefined && last !== call) {
      this.#calls[call.slot] = last;
      last.slot = call.slot;
    }
    call.slot = -1;
    call.client.callCount--;
    this.#counters.etcdCallsOpenNow--;
  }

  check(nowMs: number): void {
    for (const call of [...this.#calls]) call.check(nowMs);
  }

  /** Refuses new calls, and ends the long ones. */
  drain(): void {
    this.#isDraining = true;
    const stopped = etcdError('stopped');
    for (const call of this.#calls.filter(({ method }) => method.isLong)) call.end(stopped);
  }

  endAll(): void {
    const unknown = etcdError('unknownOutcome');
    for (const call of [...this.#calls]) call.end(unknown);
  }
}
