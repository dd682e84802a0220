/**
 * The public types of `quorate/testing`. This file imports only the types of `pg`, so that users never compile
 * Quorate's internal types.
 */
import type { Client, ClientConfig, FieldDef, Pool, PoolClient } from 'pg';

export interface ForkOptions {
  /** The port of `url` on 127.0.0.1, which is then opened immediately. Default: any free port, opened on first use. */
  readonly port?: number | undefined;
  /** The date and time at which the clock starts. Default: that of the original for a fork, and else the machine's. */
  readonly now?: DateTime | undefined;
}

export interface ClusterOptions extends ForkOptions {
  /** Number of nodes, from 1 to 7. Node ids start at 1. Default: that of the image, or 3. */
  readonly nodes?: number;
  /** An image from `saveImage` to start from. One that is missing, damaged or outdated causes an `ImageError`. */
  readonly image?: ImageFile | undefined;
  /**
   * How the cluster's time passes. With `'real'`, the default, it follows the machine's clock. With `'virtual'` it
   * stands still, except that it runs as fast as possible during `advance` and while a statement waits.
   */
  readonly time?: 'real' | 'virtual';
}

/**
 * The path or `file:` URL of an image, optionally with a key such as a hash of the migrations. If `createCluster` gets
 * a key, it refuses an image that was saved with another one.
 */
export type ImageFile =
  | string
  | URL
  | { readonly file: string | URL; readonly key?: string | undefined };

/** A number of milliseconds, or a text such as `'250 ms'`, `'1 day 2 hours'` or `'3 months'`. */
export type Duration = number | string;

/** A `Date`, Unix milliseconds, or an ISO 8601 text such as `'2020-02-29T12:00:00Z'`. The years are 1970 to 9999. */
export type DateTime = Date | number | string;

export type Row = Record<string, unknown>;

export interface QueryResult<R = Row> {
  /** One object for each row, keyed by column name. Values are parsed as the `pg` driver parses them. */
  readonly rows: R[];
  /** Number of rows returned or changed. It is 0 for other statements. */
  readonly rowCount: number;
  /** The command, such as `'SELECT'`, `'INSERT'` or `'CREATE TABLE'`. */
  readonly command: string;
  /** The names of the columns, in order. */
  readonly columns: string[];
}

export interface Queryable {
  /**
   * Runs one statement with the parameters `$1`, `$2` and so on. Without parameters, `text` may contain several
   * statements, and the result of the last one is returned. Rejects with `DatabaseError` if a statement fails.
   */
  query<R = Row>(text: string, parameters?: readonly unknown[]): Promise<QueryResult<R>>;
}

export interface Transactional extends Queryable {
  /**
   * Runs `body` between `BEGIN` and `COMMIT`, and rolls back if it throws. After a serialization failure or a deadlock,
   * `body` is retried, up to ten attempts in total.
   */
  transaction<T>(body: (tx: Queryable) => Promise<T>): Promise<T>;
}

/** `query` as in `Queryable`, followed by all the forms that `pg` accepts. */
type Query = (<R = Row>(
  text: string,
  parameters?: readonly unknown[],
) => Promise<QueryResult<R> & { readonly fields: FieldDef[]; readonly oid: number }>) &
  Pool['query'];

/** One connection to one node, usable as a `pg.PoolClient`. It is lost when the node crashes. */
export interface Session extends PoolClient, Transactional {
  readonly node: number;
  query: Query;
  /** Ends the session. `release` returns it to the pool instead. */
  close(): Promise<void>;
}

/** A pool of in-memory sessions, usable as a `pg.Pool`. */
export interface TestPool extends Pool, Transactional {
  query: Query;
  /** Checks out a separate session. */
  connect: (() => Promise<Session>) & Pool['connect'];
  /**
   * A replacement for `pg.Client` that opens its sessions here, for libraries that have their own pool, such as TypeORM
   * and Sequelize. Only the option `types` has an effect.
   */
  readonly Client: new (config?: ClientConfig) => Client;
}

/** A target for queries: a cluster, or one of its nodes. */
export interface Endpoint extends TestPool {
  /**
   * A connection string for any PostgreSQL driver. The first access opens a port on 127.0.0.1, which stays open until
   * the cluster is closed. Each connection to a cluster's port goes to the first node that has a majority.
   */
  readonly url: string;
}

/** Adds `Symbol.asyncDispose` if the user's TypeScript `lib` declares it. */
type AsyncDisposal = SymbolConstructor extends { readonly asyncDispose: infer Key extends symbol }
  ? Record<Key, () => Promise<void>>
  : object;

/**
 * An in-memory cluster. Faults, `advance`, `setTime` and `close` apply to the cluster and all its forks, but never to
 * the cluster that it was forked from.
 */
export interface Cluster extends Endpoint, AsyncDisposal {
  /** The ids of the cluster's nodes. */
  readonly nodes: readonly number[];
  /**
   * Returns an endpoint that always uses this node, even if it is down. Queries on the cluster itself use any node that
   * can answer.
   */
  node(node: number): Endpoint;
  /** Creates another cluster that starts with the data committed so far. All its nodes are up and connected. */
  fork(options?: ForkOptions): Promise<Cluster>;
  /** Writes what a fork would start with to a file, for the option `image`. The file is replaced atomically. */
  saveImage(image: ImageFile): Promise<void>;
  /** Returns to the data with which the cluster was created, undoes `advance` and `setTime`, and ends all faults. */
  reset(): Promise<void>;
  /**
   * Partitions the network, so that nodes reach only their own group. Nodes that are not listed form one more group.
   */
  partition(...groups: readonly (readonly number[])[]): Promise<void>;
  /** Ends the partition. */
  heal(): Promise<void>;
  /** Kills the node immediately. It keeps only the data on its disk. */
  crash(node: number): Promise<void>;
  /** Restarts the node from its disk. A running node is crashed first. */
  restart(node: number): Promise<void>;
  /** Advances the cluster's time by `duration` without waiting for that much real time. */
  advance(duration: Duration): Promise<void>;
  /** Sets the date and time that SQL shows, forward or back. Unlike in `advance`, no time passes for timeouts. */
  setTime(now: DateTime): Promise<void>;
  /**
   * Runs `work`, and returns the races among its concurrent transactions that PostgreSQL would not prevent at READ
   * COMMITTED. It sees all sessions of this cluster, also those of drivers, but not those of its forks. It throws
   * if it has seen no transaction commit.
   */
  findRaces(work: () => unknown, options?: FindRacesOptions): Promise<Race[]>;
  close(): Promise<void>;
}

/** One transaction runs `read` and `write`. On PostgreSQL, another can commit `concurrentWrite` unseen by that read. */
export interface Race {
  readonly kind: 'lost update' | 'write skew' | 'check-then-insert' | 'stale read' | 'read skew';
  readonly read: string;
  /** In a read skew, this is the second read, which does see the other transaction. */
  readonly write: string;
  readonly concurrentWrite: string;
  /** The table and the row that `concurrentWrite` wrote. The values are texts, cut to 60 characters. */
  readonly table: string;
  readonly row: Readonly<Record<string, string | null>>;
  /** The columns whose change is overwritten or was not seen. Empty if `concurrentWrite` inserts or deletes the row. */
  readonly columns: readonly string[];
  /** All of the above on several lines, with a remedy. */
  readonly message: string;
}

/** Matches the races that have all the given values. The order of `columns` does not matter. */
export type KnownRace = Partial<Omit<Race, 'row' | 'message'>>;

export interface FindRacesOptions {
  /** Races that are left out of the result, such as a check-then-insert whose error the application handles. */
  readonly known?: readonly KnownRace[];
}

/** A test that `explore` runs many times. Its functions must not keep state from one run to the next. */
export interface Scenario<Name extends string = string> {
  /** Creates the schema and the initial rows. It runs once, before all seeds. */
  readonly setup?: (db: Cluster) => Promise<unknown>;
  /**
   * The application code, as one function for each client. The names appear in the failure trace. All clients run
   * concurrently, each with its own pool.
   */
  readonly clients: Readonly<Record<Name, (db: TestPool) => Promise<unknown>>>;
  /**
   * Checks the final state, after all clients have finished and all faults are healed. It fails the run by throwing or
   * returning false. `outcomes` has the value or error of each client. Clients can be missing from it, because
   * shrinking removes those that a failure does not need.
   */
  readonly invariant?: (
    db: TestPool,
    outcomes: Readonly<Partial<Record<Name, PromiseSettledResult<unknown>>>>,
  ) => unknown;
}

export interface ExploreOptions {
  /** Either a count `n`, which runs the seeds 1 to `n`, or a list of seeds. Default: 20. */
  readonly seeds?: number | readonly number[];
  /** Number of nodes. Default: 3. */
  readonly nodes?: number;
  /** Whether to inject crashes and partitions. If false, only the interleaving varies. Default: true. */
  readonly faults?: boolean;
}

export interface ExploreResult {
  /** Number of seeds that were run. */
  readonly seeds: number;
  /** Seeds whose invariant held, but for which strict serializability could be neither confirmed nor refuted. */
  readonly undecided: number[];
}
