/**
 * Bounds the bytes of bulk writes that a gateway has sent and that are not answered yet. A bulk write is a large
 * commit (`bulkSizes`), or a staged part. Further ones wait here in FIFO order, before any request timeout runs.
 * Small commits and heartbeats therefore never queue behind more than one window in a connection, and a leader that
 * delays bulk writes (cluster/store/flow-control.ts) has at most one window from each gateway.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { Env } from '../../../base/env/env.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { Slots } from '../../../base/slots.ts';
import { type WaitingSession, sessionWait } from '../../../base/waits.ts';

/** Half of the outcome horizon, which limits the life of an attempt that is staging its parts (TXN-12). */
const WAIT_MAX_MS = 30_000;

type WindowEnv = Pick<Env, 'scheduler' | 'counters'>;

export class BulkWindow {
  readonly #env: WindowEnv;
  readonly #bytes = new Slots(bulkSizes.windowBytes.value);

  constructor(env: WindowEnv) {
    this.#env = env;
  }

  get hasRoom(): boolean {
    return this.#bytes.hasFree;
  }

  /** Calls `send` once the window has room. Throws `overloaded`, without calling it, after `WAIT_MAX_MS`. */
  run<T>(bytes: number, send: () => MaybePromise<T>, session?: WaitingSession): Promise<T> {
    if (this.hasRoom) return this.#bytes.run(send, undefined, bytes);
    const { scheduler, counters } = this.#env;
    counters.bulkWritesQueued++;
    const abort = new AbortController();
    const { promise: waited, resolve: endWait }: PromiseWithResolvers<void> =
      Promise.withResolvers();
    void sessionWait(session, 'bulk wait', waited);
    const timer = scheduler.after(WAIT_MAX_MS, () => {
      endWait();
      counters.bulkWritesRejected++;
      const why = `the commit waited ${WAIT_MAX_MS / 1000} s behind other large writes`;
      abort.abort(new KvError('overloaded', why));
    });
    const start = (): MaybePromise<T> => {
      endWait();
      timer.cancel();
      return send();
    };
    return this.#bytes.run(start, abort.signal, bytes);
  }
}
