/**
 * The interface of a benchmark workload: its tables, the operation that each client repeats, and the invariants to
 * check afterward. A workload knows nothing about targets, rates, clocks or reports, and the driver knows nothing about
 * tables.
 */

/** A parameter or result value in text format. `null` is SQL NULL. */
export type Field = string | null;

/** A statement that is prepared once per session and then executed by name. */
export interface Statement {
  readonly name: string;
  readonly text: string;
}

export type Call = readonly [Statement, readonly Field[]];

export interface Result {
  readonly rows: readonly (readonly Field[])[];
  /** The command tag, for example `INSERT 0 1`. */
  readonly tag: string;
}

/** An error response from the server, or a connection failure (SQLSTATE class 08). */
export class SqlFailure extends Error {
  override readonly name = 'SqlFailure';

  readonly sqlState: string;

  constructor(sqlState: string, message: string) {
    super(message);
    this.sqlState = sqlState;
  }
}

/**
 * One connection to the database under test. A workload makes one call at a time. A failed call rejects with a
 * `SqlFailure`.
 */
export interface Session {
  /** Executes a statement with text parameters through the extended protocol, in one round trip. */
  execute(statement: Statement, values: readonly Field[]): Promise<Result>;
  /**
   * Executes several statements with one Sync, in one round trip. They form one transaction unless they include
   * transaction commands.
   */
  pipeline(calls: readonly Call[]): Promise<Result[]>;
  /** Sends a simple Query message and returns one result per statement. */
  query(text: string): Promise<Result[]>;
  /** Runs `COPY ... FROM STDIN`, sending the chunks with backpressure. */
  copyIn(text: string, chunks: Iterable<string>): Promise<Result>;
}

/** A deterministic random number stream. Each client has its own. */
export interface Random {
  /** Returns a uniform number in [0, 1). */
  next(): number;
  /** Returns a uniform integer in [min, max]. */
  between(min: number, max: number): number;
}

/** One simulated user, with its own state. */
export interface Client {
  /**
   * Runs one transaction or autocommit statement. Returns the operation's kind, under which its latency is reported. On
   * failure it rejects with a `SqlFailure`, and the driver rolls back any open transaction block.
   */
  run(session: Session): Promise<string>;
}

export interface Workload {
  readonly name: string;
  /** Creates and fills the tables, dropping any that an earlier run left. Call it once, before the clients. */
  load(session: Session): Promise<void>;
  client(index: number, random: Random): Client;
  /** Checks the data after the clients have stopped. Returns one sentence per violation, or an empty list. */
  check(session: Session): Promise<readonly string[]>;
}
