/** The public types of `quorate/coord`. They describe `pg` structurally, so users do not need its declarations. */

/** The members of a `pg.Pool` that the client uses. */
export interface Pool {
  connect(): Promise<PoolClient>;
  on?(event: 'error', listener: (error: Error) => void): unknown;
  readonly ending?: boolean;
  /** Without the size and the counts, watches and lock waits poll instead of waiting at the server. */
  readonly options?: { readonly max?: number | undefined };
  readonly totalCount?: number;
  readonly idleCount?: number;
  readonly waitingCount?: number;
}

export interface PoolClient {
  query(text: string, values?: unknown[]): Promise<unknown>;
  query(config: { text: string; values: unknown[] }): Promise<unknown>;
  on(event: 'error', listener: (error: Error) => void): unknown;
  removeListener(event: 'error', listener: (error: Error) => void): unknown;
  release(destroy?: boolean): void;
}

export type Row = Record<string, unknown>;

export interface QueryResult<R = Row> {
  readonly rows: R[];
  readonly rowCount: number | null;
}

/** An open transaction. It refuses COMMIT and ROLLBACK. Its results are parsed by the pool's own type parsers. */
export interface Queryable {
  query<R = Row>(text: string, values?: unknown[]): Promise<QueryResult<R>>;
}

export interface CallOptions {
  /** Cancels the call. A watch or an observer then ends, and any other call rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Receives each error after which the client tries again, for example to log it. */
  readonly onRetry?: ((error: Error) => void) | undefined;
}

type KeyValue = string | number | bigint;

export interface WatchOptions extends CallOptions {
  /** The revision to continue after. Without it, the watch begins with a listing of the current rows. */
  readonly after?: bigint | undefined;
  /** Values for the first columns of the primary key. If the last is a string column, it matches as a prefix. */
  readonly prefix?: KeyValue | readonly KeyValue[] | undefined;
}

/** Rows have the form of `to_jsonb`. A number that JavaScript would round is a string instead. */
export type Change<R = Row> = { readonly table: string } & (
  | { readonly op: 'insert'; readonly key: Row | null; readonly old: null; readonly new: R }
  | { readonly op: 'update'; readonly key: Row | null; readonly old: R; readonly new: R }
  | { readonly op: 'delete'; readonly key: Row | null; readonly old: R; readonly new: null }
  | { readonly op: 'truncate'; readonly key: null; readonly old: null; readonly new: null }
);

export interface Revision<R = Row> {
  /** Pass it as `after` to continue in another watch. */
  readonly revision: bigint;
  /** True for the initial listing, which has an insert for each row and may be empty. */
  readonly isListing: boolean;
  readonly changes: readonly Change<R>[];
}

export interface LeaseOptions extends CallOptions {
  /** The lease's time to live in milliseconds, at least 2,000. Default: 10,000. */
  readonly ttlMs?: number | undefined;
}

/** Adds `Symbol.asyncDispose` if the user's TypeScript `lib` declares it. */
type AsyncDisposal = SymbolConstructor extends { readonly asyncDispose: infer Key extends symbol }
  ? Record<Key, () => Promise<void>>
  : object;

export interface Lease extends AsyncDisposal {
  readonly id: bigint;
  /** Fires when the lease has ended, or one TTL after the last successful renewal was sent. */
  readonly signal: AbortSignal;
  /** Fires the signal and ends the lease. If it rejects, the lease still expires, because renewal has stopped. */
  readonly revoke: () => Promise<void>;
}

export interface LockOptions extends LeaseOptions {
  /** Describes the holder in `coord.locks`. */
  readonly value?: string | undefined;
}

export interface Lock {
  /** The fencing token. Each holder of a lock gets a higher one. */
  readonly token: bigint;
  /** The lock's own lease. Rows that reference it are deleted when the lock is released. */
  readonly leaseId: bigint;
  /** Fires when the holder must stop its work. */
  readonly signal: AbortSignal;
  /** Runs `body` in a transaction that commits only while the lock is held. `body` may run several times. */
  readonly transaction: <T>(body: (tx: Queryable) => Promise<T>) => Promise<T>;
}

export interface Leadership extends Lock, AsyncDisposal {
  /** Fires the signal and lets the next candidate lead. If it rejects, that happens when the lease expires. */
  readonly resign: () => Promise<void>;
}

export interface Leader {
  readonly value: string | null;
  readonly token: bigint;
}
