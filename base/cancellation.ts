/**
 * A lightweight cancellation token for code that needs one for every request. An `AbortSignal` costs several
 * microseconds, mostly for event and exception objects that are never used.
 */
import type { LockGroup } from './lock-group.ts';
import type { Meter } from './meter.ts';
import type { Wait } from './waits.ts';

/** An object that waits can be its own listener, which saves a closure. */
export interface CancelListener {
  onCancelled(): void;
}

type Listener = CancelListener | (() => void);

/** Charges work outside a statement's operators to its session's memory, until the client's message ends. */
export interface MessageMemory {
  /** Returns whether the gateway may hold `bytes` at a time. An optional read is refused sooner. */
  coverRead(bytes: number, isOptional: boolean): boolean;
  /**
   * Returns whether an operation may need about `bytes` at its peak. The charge is capped, because it is an estimate
   * and must not fail an operation that runs alone.
   */
  coverPeak(bytes: number): boolean;
}

export class Cancellation {
  /** Set on a session's token while its work is measured or traced. */
  declare meter: Meter | undefined;
  /** On a session's token, its waits at the gateway, and its requests in flight that name no transaction (TXN-46). */
  declare openWaits: Set<Wait> | undefined;
  declare openRequests: object[] | undefined;
  /** Set on a session's token. Every transaction that begins with its signal belongs to this group (TXN-45). */
  declare group: LockGroup | undefined;
  /** Set on a session's token. */
  declare memory: MessageMemory | undefined;
  /** Only `cancel` sets it. */
  isCancelled = false;
  /** Allocated with the first listener, because most tokens never get one. */
  #listeners: Listener[] | undefined;

  /** Attributes the work and the waits under this token to the session of another. Each is cancelled separately. */
  onBehalfOf(session: Cancellation): this {
    this.meter = session.meter;
    this.group = session.group;
    this.memory = session.memory;
    this.openWaits = session.openWaits ??= new Set();
    this.openRequests = session.openRequests ??= [];
    return this;
  }

  /** Cancels the token and calls its listeners. Later calls do nothing. */
  cancel(): void {
    if (this.isCancelled) return;
    this.isCancelled = true;
    const listeners = this.#listeners;
    this.#listeners = undefined;
    for (const listener of listeners ?? []) {
      if (typeof listener === 'function') listener();
      else listener.onCancelled();
    }
  }

  /** As the listener of another token, this one is cancelled with it. */
  onCancelled(): void {
    this.cancel();
  }

  /** Adds a listener. It is never called if the token is already cancelled, so check `isCancelled` first. */
  onCancel(listener: Listener): void {
    if (this.#listeners === undefined) this.#listeners = [listener];
    else this.#listeners.push(listener);
  }

  offCancel(listener: Listener): void {
    const listeners = this.#listeners;
    if (listeners === undefined) return;
    const at = listeners.indexOf(listener);
    if (at === listeners.length - 1) listeners.pop();
    else if (at >= 0) listeners.splice(at, 1);
  }
}

const known = new WeakMap<AbortSignal, Cancellation>();

/** Returns a `Cancellation` that follows the signal. It is cached for each signal, because signals are long-lived. */
export function cancellationOf(signal: AbortSignal): Cancellation {
  return known.get(signal) ?? follow(signal);
}

function follow(signal: AbortSignal): Cancellation {
  const cancellation = new Cancellation();
  known.set(signal, cancellation);
  if (signal.aborted) cancellation.cancel();
  else signal.addEventListener('abort', () => cancellation.cancel(), { once: true });
  return cancellation;
}

/** Settles as `work` does, but rejects with the signal's reason as soon as it is aborted. The work continues. */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason as Error);
    if (signal.aborted) onAbort();
    else signal.addEventListener('abort', onAbort, { once: true });
    void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}
