/**
 * A lease that renews itself. The holder may count on it for one TTL after it sent the grant or the last successful
 * renewal. A timer enforces that deadline, independently of the renewals.
 */
import { onAnyConnection, type Connection } from './connection.ts';
import { CoordError, ReleaseError, SQLSTATE } from './errors.ts';
import type { Lease, LeaseOptions, Pool } from './types.ts';
import { anySignal, GIVE_UP_MS, pause, TIMER_MAX_MS } from './waiting.ts';

const DEFAULT_TTL_MS = 10_000;
const RENEWALS_PER_TTL = 3;
/** A renewal that hangs is given up early enough to try a few other connections. */
const RENEWAL_TIMEOUT = { ttlShare: 1 / 6, minMs: 750, maxMs: 10_000 };
/** A revocation may wait for a failover or for ephemeral rows. A short TTL must not turn that wait into an error. */
const REVOKE_WAIT_MIN_MS = 8000;

export interface Fence {
  readonly name: string;
  readonly token: bigint;
}

/** Gets a lease, and renews it until it is revoked or lost. `options.signal` cancels only the request for it. */
export async function lease(pool: Pool, options: LeaseOptions = {}): Promise<Lease> {
  const kept = await grantLease(pool, options, GIVE_UP_MS);
  return disposable({ id: kept.id, signal: kept.signal, revoke: kept.revoke }, kept) as Lease;
}

export function disposable<T extends object>(handle: T, kept: KeptLease): T {
  return Object.assign(handle, { [Symbol.asyncDispose]: () => kept.release() });
}

/** A grant whose reply is lost leaves an unused lease, which expires. */
export async function grantLease(
  pool: Pool,
  { ttlMs = DEFAULT_TTL_MS, signal, onRetry }: LeaseOptions,
  giveUpMs: number,
): Promise<KeptLease> {
  if (!Number.isFinite(ttlMs)) throw new TypeError('ttlMs must be a number of milliseconds');
  const options = { signal: anySignal(signal), onRetry, giveUpMs };
  return onAnyConnection(pool, options, async (connection) => {
    const sentAt = performance.now();
    const { rows } = await connection.ask('SELECT coord.grant_lease($1::interval)::text', [
      `${Math.ceil(ttlMs)} milliseconds`,
    ]);
    return new KeptLease(pool, { id: BigInt(String(rows[0]?.[0])), ttlMs, sentAt, onRetry });
  });
}

interface Grant {
  readonly id: bigint;
  readonly ttlMs: number;
  readonly sentAt: number;
  readonly onRetry: LeaseOptions['onRetry'];
}

export class KeptLease {
  readonly id: bigint;
  readonly ttlMs: number;
  /** Once set, each renewal also checks this lock, which another session can release without ending the lease. */
  fence: Fence | undefined;
  readonly #pool: Pool;
  readonly #onRetry: LeaseOptions['onRetry'];
  readonly #ended = new AbortController();
  /** When the last successful grant or renewal was sent, on the monotonic clock. */
  #sentAt: number;
  #timer: NodeJS.Timeout | undefined;
  #revoked: Promise<void> | undefined;

  constructor(pool: Pool, { id, ttlMs, sentAt, onRetry }: Grant) {
    this.id = id;
    this.ttlMs = ttlMs;
    this.#pool = pool;
    this.#onRetry = onRetry;
    this.#sentAt = sentAt;
    this.checkDeadline();
    this.#keepRenewing().catch((error: unknown) => {
      this.#end(`could not be kept: ${(error as Error | undefined)?.message}`, error);
    });
  }

  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** Fires the signal if the deadline has passed. After a pause of the process, other code can run before the timer. */
  checkDeadline(): void {
    clearTimeout(this.#timer);
    const leftMs = Math.floor(this.#sentAt + this.ttlMs - performance.now());
    if (leftMs <= 0) this.#end(`was not renewed within its TTL of ${this.ttlMs} ms`);
    if (this.signal.aborted) return;
    this.#timer = setTimeout(() => this.checkDeadline(), Math.min(leftMs, TIMER_MAX_MS)).unref();
  }

  readonly revoke = (): Promise<void> => (this.#revoked ??= this.#revoke());

  /** Revokes the lease after its work has succeeded with `result`. Rejects with `ReleaseError`. */
  async release(result?: unknown): Promise<void> {
    // The signal or an earlier `revoke` has already told the user that the lease is over.
    if (this.signal.aborted) return this.abandon();
    await this.revoke().catch((error: unknown) => {
      throw this.#releaseError(error, result);
    });
  }

  /** Revokes the lease where a rejection would hide another error. A failure becomes a warning of the process. */
  async abandon(): Promise<void> {
    const isReported = this.#revoked !== undefined;
    await this.revoke().catch((error: unknown) => {
      if (!isReported) process.emitWarning(this.#releaseError(error));
    });
  }

  #releaseError(cause: unknown, result?: unknown): ReleaseError {
    const what = this.fence === undefined ? `lease ${this.id}` : `lock "${this.fence.name}"`;
    const message = `could not release ${what}, which expires within ${this.ttlMs} ms: ${(cause as Error).message}`;
    return new ReleaseError(message, cause, result);
  }

  async #revoke(): Promise<void> {
    const waitMs = this.signal.aborted ? this.ttlMs : Math.max(this.ttlMs, REVOKE_WAIT_MIN_MS);
    this.#end('was revoked');
    const signal = AbortSignal.timeout(Math.ceil(Math.min(waitMs, GIVE_UP_MS)));
    try {
      await onAnyConnection(this.#pool, { signal, onRetry: this.#onRetry }, (connection) =>
        connection.ask('SELECT coord.revoke_lease($1)::text', [`${this.id}`]),
      );
    } catch (error) {
      if (error !== signal.reason) throw error;
      const message = `could not revoke lease ${this.id} in time; it will expire instead`;
      throw new CoordError(SQLSTATE.CONNECTION_FAILURE, message);
    }
  }

  async #keepRenewing(): Promise<never> {
    const options = { signal: this.signal, onRetry: this.#onRetry, isBackground: true };
    for (;;) {
      const dueAt = this.#sentAt + this.ttlMs / RENEWALS_PER_TTL;
      await pause(Math.max(0, dueAt - performance.now()), options);
      await onAnyConnection(this.#pool, options, (connection) => this.#renew(connection));
    }
  }

  async #renew(connection: Connection): Promise<void> {
    const { ttlShare, minMs, maxMs } = RENEWAL_TIMEOUT;
    const timeoutMs = Math.ceil(Math.min(Math.max(this.ttlMs * ttlShare, minMs), maxMs));
    const { id, fence } = this;
    const check = fence === undefined ? '' : ', coord.fence($2, $3)::text';
    const values = fence === undefined ? [`${id}`] : [`${id}`, fence.name, `${fence.token}`];
    const sentAt = performance.now();
    await connection.ask(`SELECT coord.renew_lease($1)::text${check}`, values, timeoutMs);
    this.#sentAt = sentAt;
    this.checkDeadline();
  }

  #end(what: string, cause?: unknown): void {
    clearTimeout(this.#timer);
    this.#ended.abort(new CoordError(SQLSTATE.LEASE_ENDED, `lease ${this.id} ${what}`, cause));
  }
}
