/**
 * Requests and responses in both directions between a supervisor and one of its nodes, over the IPC channel of the
 * child process. The channel is separate from the cluster's network, so injected faults do not affect it and other
 * programs cannot reach it. Several topics can share it.
 */
import type { ChildProcess, SendHandle } from 'node:child_process';

interface Outcome {
  readonly answer?: unknown;
  readonly failure?: string;
}

type Body = { readonly id: number } & ({ readonly question: unknown } | Outcome);

export class IpcChannel<Out, In> {
  readonly #end: ChildProcess | NodeJS.Process;
  readonly #topic: string;
  readonly #waiting = new Map<number, (outcome: Outcome) => void>();
  #lastId = 0;
  /** True if a request has timed out and no message has arrived from the other end since. */
  isLate = false;

  constructor(
    end: ChildProcess | NodeJS.Process,
    topic: string,
    answer: (question: In, handle: unknown) => unknown,
  ) {
    this.#end = end;
    this.#topic = topic;
    const events: NodeJS.EventEmitter = end;
    events.on('message', (sent: Body & { readonly topic: string }, handle: unknown) => {
      this.isLate = false;
      if (sent.topic !== topic) return;
      if ('question' in sent) void this.#serve(sent.id, () => answer(sent.question as In, handle));
      else this.#waiting.get(sent.id)?.(sent);
    });
    // Node.js emits no 'disconnect' if a child dies while a handle is on its way to it.
    for (const event of ['disconnect', 'close']) {
      events.once(event, () => {
        for (const settle of this.#waiting.values()) settle({});
      });
    }
  }

  get isConnected(): boolean {
    return this.#end.connected;
  }

  /**
   * Sends a request, and with `handle` a duplicate of its file descriptor. Resolves to undefined on timeout or
   * disconnect, and rejects if the handler at the other end throws.
   */
  sendCall<A>(question: Out, maxMs: number, handle?: object): Promise<A | undefined> {
    if (!this.#end.connected) return Promise.resolve(undefined);
    const id = ++this.#lastId;
    return new Promise((resolve, reject) => {
      const onTimeout = (): void => {
        this.isLate = true;
        this.#waiting.get(id)?.({});
      };
      const timer = maxMs === Infinity ? undefined : setTimeout(onTimeout, maxMs);
      this.#waiting.set(id, ({ answer, failure }) => {
        clearTimeout(timer);
        this.#waiting.delete(id);
        if (failure === undefined) resolve(answer as A | undefined);
        else reject(new Error(failure));
      });
      this.#send({ id, question }, handle);
    });
  }

  async #serve(id: number, answer: () => unknown): Promise<void> {
    try {
      this.#send({ id, answer: await answer() });
    } catch (error) {
      this.#send({ id, failure: error instanceof Error ? error.message : String(error) });
    }
  }

  #send(body: Body, handle?: object): void {
    // Send errors are ignored: if the other end has exited, its waiting requests are settled anyway.
    this.#end.send?.({ topic: this.#topic, ...body }, handle as SendHandle, {}, () => undefined);
  }
}
