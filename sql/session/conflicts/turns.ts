/**
 * A session's *turn* in the mode `serial` (ADR 0039): the row locks that its transaction takes before it uses a serial
 * table (turn-keys.ts), and keeps until its commit is acknowledged. The next holder's snapshot includes that commit.
 *
 * The locks belong to helper transactions that write nothing. They therefore outlast savepoints and retries, add no
 * participant to the commit, and can be released at any time. Serializability does not depend on them.
 *
 * TXN-45: a session that is idle for its timeout (idleness.ts) loses its turn, even during a statement. It queues again
 * before its next statement or its commit. If the holder of the turn is then waiting for it, it continues without one.
 * That holder stays blocked meanwhile, and keeps the rest of the queue out.
 */
import type { IdleListener, Idleness } from '../../../base/idleness.ts';
import type { LockGroup } from '../../../base/lock-group.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Key } from '../../../base/span.ts';
import { BOOTSTRAP, type RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { databaseMode } from '../../catalog/tables/concurrency-mode.ts';
import type { SessionEnv, SessionTimer } from '../../exec/session-env.ts';
import type { Settings } from '../settings/settings.ts';
import { turnKey } from './turn-keys.ts';

/** The idle timeout of a session that has switched reservations off. */
const IDLE_MS = 1000;
/** The shortest interval between two checks of the idle time. */
const CHECK_MIN_MS = 10;

interface TurnSession {
  readonly shared: {
    readonly kv: KvClient;
    readonly env: SessionEnv;
    readonly catalogCache: { readonly database: number };
  };
  readonly advisory: { readonly group: LockGroup };
  readonly idleness: Idleness;
  readonly block: { readonly isReadOnly: boolean } | undefined;
  readonly isRunning: boolean;
  readonly roles: RolesDescriptor;
  readonly settings: Settings;
  readonly signal: AbortSignal;
}

export class Turn implements IdleListener {
  /** Whether the transaction has asked for a turn. It may have lost it since. */
  isWanted = false;
  readonly #ctx: TurnSession;
  /** The keys that the transaction needs, and whether it has or may skip each. */
  readonly #keys = new Map<Key, boolean>();
  readonly #helpers: KvTxn[] = [];
  #idleTimer: SessionTimer | undefined;

  constructor(ctx: TurnSession) {
    this.#ctx = ctx;
  }

  /** The role as which the transaction takes turns, or undefined if it takes none. */
  get role(): number | undefined {
    const { block, isRunning, settings } = this.#ctx;
    // Internal sessions run no client's message, and may work for the holder of a turn.
    if (block === undefined || block.isReadOnly || !isRunning) return undefined;
    const { sessionUser } = settings.config;
    return sessionUser.isSuperuser ? BOOTSTRAP : sessionUser.oid;
  }

  /** In a serial database, takes the turn of the session's role. Call it before a lock that is not on a user's table. */
  takeOfRole(): Promise<void> | undefined {
    const { role } = this;
    if (role === undefined || databaseMode(this.#ctx.roles) !== 'serial') return undefined;
    return this.take([turnKey(this.#ctx.shared.catalogCache.database, role, role)]);
  }

  /** Locks these keys and any that were lost. Returns undefined if it has them all. */
  take(keys: readonly Key[]): Promise<void> | undefined {
    this.isWanted = true;
    for (const key of keys) if (!this.#keys.has(key)) this.#keys.set(key, false);
    const missing = [...this.#keys.keys()].filter((key) => this.#keys.get(key) === false);
    return missing.length === 0 ? undefined : this.#lock(missing.sort());
  }

  async #lock(keys: readonly Key[]): Promise<void> {
    const { shared, signal, advisory, settings, idleness } = this.#ctx;
    const { lockTimeoutMs: timeoutMs, txnMaxBytes } = settings.config;
    const { group } = advisory;
    const helper = shared.kv.begin({ txnMaxBytes, signal, group });
    group.isWaitingForTurn = true;
    try {
      await helper.lock(keys, undefined, {
        strength: 'update',
        wait: 'block',
        timeoutMs,
      });
      signal.throwIfAborted();
      this.#helpers.push(helper);
    } catch (error) {
      helper.rollback();
      if (!(error instanceof KvError) || error.code !== 'deadlock') throw error;
      signal.throwIfAborted();
    } finally {
      group.isWaitingForTurn = false;
    }
    for (const key of keys) this.#keys.set(key, true);
    idleness.listeners.add(this);
    this.checkIdle();
  }

  checkIdle(): boolean {
    const { idleness, settings, shared } = this.#ctx;
    const leftMs = (settings.config.reservationTimeoutMs || IDLE_MS) - idleness.ms;
    this.#idleTimer?.cancel();
    if (leftMs <= 0) this.#unlock();
    else
      this.#idleTimer = shared.env.scheduler.after(
        Math.max(leftMs, CHECK_MIN_MS),
        () => void this.checkIdle(),
      );
    return leftMs <= 0;
  }

  end(): void {
    this.#idleTimer?.cancel();
    this.#unlock();
    this.#keys.clear();
    this.isWanted = false;
  }

  #unlock(): void {
    this.#ctx.idleness.listeners.delete(this);
    for (const helper of this.#helpers.splice(0)) helper.rollback();
    for (const key of this.#keys.keys()) this.#keys.set(key, false);
  }
}
