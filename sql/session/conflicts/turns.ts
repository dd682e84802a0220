/**
 * A session's *turn* in the mode `serial` (ADR 0039): the row locks that its transaction takes before it uses a serial
 * table (turn-keys.ts), and keeps until its commit is acknowledged. The next holder's snapshot includes that commit.
 *
 * The locks belong to helper transactions that write nothing. They therefore outlast savepoints and retries, add no
 * participant to the commit, and can be released while the client is idle. Serializability does not depend on them.
 * As with other locks, a waiting transaction delays the transactions behind it.
 */
import type { LockGroup } from '../../../base/kv/kv-advisory-lock.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { KvTxn, SessionTxn } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Key } from '../../../base/span.ts';
import type { SessionEnv, SessionTimer } from '../../exec/session-env.ts';
import type { Settings } from '../settings/settings.ts';

/** The idle timeout of a session that has switched reservations off. */
const IDLE_MS = 1000;

interface TurnSession {
  readonly shared: { readonly kv: KvClient; readonly env: SessionEnv };
  readonly advisory: { readonly group: LockGroup };
  readonly block: { readonly txn: SessionTxn } | undefined;
  readonly settings: Settings;
  readonly signal: AbortSignal;
}

export class Turn {
  /** Whether the transaction has asked for a turn. It may have lost it since. */
  isWanted = false;
  /** How long the session has waited for all its turns. */
  waitedMs = 0;
  readonly #ctx: TurnSession;
  /** The keys that the transaction needs, and whether it has each. */
  readonly #keys = new Map<Key, boolean>();
  readonly #helpers: KvTxn[] = [];
  #isLost = false;
  #idleTimer: SessionTimer | undefined;

  constructor(ctx: TurnSession) {
    this.#ctx = ctx;
  }

  /** Locks these keys and any that were lost. Returns undefined if it has them all. */
  take(keys: readonly Key[]): Promise<void> | undefined {
    this.isWanted = true;
    for (const key of keys) if (!this.#keys.has(key)) this.#keys.set(key, false);
    const missing = [...this.#keys.keys()].filter((key) => this.#keys.get(key) === false);
    return missing.length === 0 ? undefined : this.#lock(missing.sort());
  }

  async #lock(keys: readonly Key[]): Promise<void> {
    const { shared, signal, advisory, settings, block } = this.#ctx;
    const { lockTimeoutMs, txnMaxBytes } = settings.config;
    // The next holder may be waiting for this transaction's rows. The deadlock detector would abort that holder, so it
    // is not told of this wait, which has a limit instead.
    const maySkip =
      this.#isLost && block?.txn.tableUses().some(({ how }) => how !== 'read') === true;
    const timeoutMs = maySkip ? this.#idleMs() : lockTimeoutMs;
    const sinceMs = shared.env.clock.monotonicMs();
    const helper = shared.kv.begin({ txnMaxBytes, signal, group: maySkip ? {} : advisory.group });
    try {
      await helper.lock(keys, undefined, { strength: 'update', wait: 'block', timeoutMs });
      signal.throwIfAborted();
      this.#helpers.push(helper);
    } catch (error) {
      helper.rollback();
      if (!maySkip || !(error instanceof KvError) || error.code !== 'lock_timeout') throw error;
    } finally {
      this.waitedMs += shared.env.clock.monotonicMs() - sinceMs;
    }
    for (const key of keys) this.#keys.set(key, true);
  }

  /** Starts the idle timeout again. `isBusy` tells whether the session is running a message, or has one waiting. */
  noteIdle(isBusy: () => boolean): void {
    this.#idleTimer?.cancel();
    this.#idleTimer = this.#ctx.shared.env.scheduler.after(this.#idleMs(), () => {
      if (isBusy()) this.noteIdle(isBusy);
      else this.#unlock();
    });
  }

  end(): void {
    this.#idleTimer?.cancel();
    this.#unlock();
    this.#keys.clear();
    this.isWanted = this.#isLost = false;
  }

  #idleMs(): number {
    return this.#ctx.settings.config.reservationTimeoutMs || IDLE_MS;
  }

  #unlock(): void {
    this.#isLost = true;
    for (const helper of this.#helpers.splice(0)) helper.rollback();
    for (const key of this.#keys.keys()) this.#keys.set(key, false);
  }
}
