/**
 * Bidirectional request and response messaging between the `quorate demo` process and each of its nodes, over the child
 * process IPC channel. The channel is separate from the cluster's network, so injected faults do not affect it and
 * other programs cannot reach it.
 */
import type { ChildProcess } from 'node:child_process';
import type { Call, Caller } from '../../console/calls.ts';
import type { Faults, RangeSelection } from '../../console/cluster-snapshot.ts';
import type { HistoryQuery } from '../../history/metrics-history.ts';

/** The environment variable that marks a node as started by `quorate demo`. */
export const IN_DEMO = 'QUORATE_IN_DEMO';

export interface FaultOrders {
  readonly faults: Faults;
  /**
   * The range whose leader is to be killed right after it next replicates a prepare record (its vote in two-phase
   * commit).
   */
  readonly killAtVote: number | undefined;
}

/** A console HTTP request, forwarded for the other end of the channel to answer. */
interface ForwardedCall {
  readonly kind: 'call';
  readonly call: Call;
  readonly caller: Caller;
}

export type ToNode =
  | ForwardedCall
  | { readonly kind: 'orders'; readonly orders: FaultOrders }
  | { readonly kind: 'part'; readonly look: RangeSelection }
  | { readonly kind: 'reading' }
  | { readonly kind: 'history'; readonly query: HistoryQuery }
  | { readonly kind: 'copies'; readonly count: number };

export type ToDemo = ForwardedCall | { readonly kind: 'orders' | 'voted' };

type ChannelMessage =
  | { readonly id: number; readonly question: unknown }
  | { readonly id: number; readonly answer?: unknown; readonly failure?: string };

export class DemoChannel<Out, In> {
  readonly #end: ChildProcess | NodeJS.Process;
  readonly #waiting = new Map<number, (sent: { answer?: unknown; failure?: string }) => void>();
  #lastId = 0;
  /** True if a request has timed out and no message has arrived from the other end since. */
  isLate = false;

  constructor(end: ChildProcess | NodeJS.Process, answer: (question: In) => unknown) {
    this.#end = end;
    end.on('message', (sent: ChannelMessage) => {
      this.isLate = false;
      if ('question' in sent) void this.#serve(sent.id, () => answer(sent.question as In));
      else this.#waiting.get(sent.id)?.(sent);
    });
    end.once('disconnect', () => {
      for (const settle of this.#waiting.values()) settle({});
    });
  }

  /**
   * Sends a request. Resolves to undefined on timeout or disconnect, and rejects if the handler at the other end
   * throws.
   */
  sendCall<A>(question: Out, maxMs: number): Promise<A | undefined> {
    if (!this.#end.connected) return Promise.resolve(undefined);
    const id = ++this.#lastId;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.isLate = true;
        this.#waiting.get(id)?.({});
      }, maxMs);
      this.#waiting.set(id, ({ answer, failure }) => {
        clearTimeout(timer);
        this.#waiting.delete(id);
        if (failure === undefined) resolve(answer as A | undefined);
        else reject(new Error(failure));
      });
      this.#send({ id, question });
    });
  }

  async #serve(id: number, answer: () => unknown): Promise<void> {
    try {
      this.#send({ id, answer: await answer() });
    } catch (error) {
      this.#send({ id, failure: error instanceof Error ? error.message : String(error) });
    }
  }

  #send(sent: ChannelMessage): void {
    // Send errors are ignored: if the other end has exited, a 'disconnect' event follows.
    this.#end.send?.(sent, undefined, {}, () => undefined);
  }
}
