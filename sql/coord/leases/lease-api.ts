/** The leases of one database, for callers outside a SQL session, such as the etcd server. */

/** The role on whose behalf a call is made. It may use only the leases of the roles whose privileges it has. */
export interface LeaseCaller {
  readonly roleOid: number;
  readonly signal: AbortSignal;
  /** Limits a renewal's wait for a table lock. The default of 0 means no limit. */
  readonly lockTimeoutMs?: number;
}

export interface LeaseState {
  readonly ttlMs: number;
  /** An estimate of the time until the lease may expire. */
  readonly remainingMs: number;
}

/** Each call is a transaction of its own. It can throw `KvError`, and `SqlError` with 42501 or 22023. */
export interface Leases {
  /** Creates a lease with the given id, or with a new one. Returns undefined if the given id is in use. */
  grant(caller: LeaseCaller, ttlMs: number, id?: bigint): Promise<bigint | undefined>;
  /** Returns the TTL in milliseconds, or undefined if the lease has ended. */
  renew(caller: LeaseCaller, id: bigint): Promise<number | undefined>;
  /** Ends the lease, and deletes its keys, locks and ephemeral rows. Returns false if it had already ended. */
  revoke(caller: LeaseCaller, id: bigint): Promise<boolean>;
  describe(caller: LeaseCaller, id: bigint): Promise<LeaseState | undefined>;
  /** `onFound` is called for each lease, and may throw to end the listing. */
  list(caller: LeaseCaller, onFound?: () => void): Promise<readonly bigint[]>;
}
