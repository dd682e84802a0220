/**
 * The interface through which the SQL layer reaches the publishers of its subscriptions. A publisher is a PostgreSQL
 * server or another Quorate database. `src/app/client/publisher` implements the interface.
 */
import { QuorateError } from './errors.ts';

/** A failure of the publisher or of the connection to it. Its code is a SQLSTATE. It never contains the password. */
export class PublisherError extends QuorateError {
  override readonly name = 'PublisherError';
  readonly detail: string | undefined;
  readonly hint: string | undefined;

  constructor(
    sqlState: string,
    message: string,
    fields: { readonly detail?: string | undefined; readonly hint?: string | undefined } = {},
  ) {
    super(sqlState, message);
    this.detail = fields.detail;
    this.hint = fields.hint;
  }
}

export interface PublisherOptions {
  /** The user and the application name, unless the connection string has its own. */
  readonly user: string;
  readonly applicationName: string;
  /** Completes "could not" in the error of a failed attempt. The default is `connect to the publisher`. */
  readonly purpose?: string | undefined;
  /** Closes the connection. Calls then reject with the signal's reason. */
  readonly signal: AbortSignal;
}

export interface Publishers {
  /** Checks a connection string without connecting. Throws a `PublisherError` if it is invalid. */
  check(connectionString: string): void;
  /** Connects to the first host that accepts the login. The connection runs both SQL and replication commands. */
  connect(connectionString: string, options: PublisherOptions): Promise<PublisherConnection>;
}

/** A row of a query's result, in text format. */
export type PublisherRow = readonly (string | null)[];

/**
 * A connection that runs one call at a time. Text is UTF-8, values have formats that any server reads back exactly, and
 * the search path is empty.
 */
export interface PublisherConnection {
  /** The publisher's major version, such as 15. */
  readonly version: number;
  /**
   * Runs a simple query and returns the rows of all its statements. It fails after a minute of silence. With
   * `mayBlock`, it waits for as long as the publisher is working on it. Creating a slot, for example, waits for the
   * publisher's open transactions.
   */
  query(text: string, options?: { readonly mayBlock: boolean }): Promise<readonly PublisherRow[]>;
  /** Runs `COPY TO STDOUT` and yields its data in pieces of whole rows. Stopping early closes the connection. */
  copyOut(text: string): AsyncIterable<Buffer>;
  /** Runs `START_REPLICATION`. After that, the connection can only be closed. */
  startReplication(text: string): Promise<ReplicationStream>;
  close(): void;
}

/** The two directions of CopyBoth. The connection stops reading from the network while unread messages pile up. */
export interface ReplicationStream {
  /** Waits for a message, and returns the contents of all that have arrived. Fails after a minute of silence. */
  read(): Promise<readonly Buffer[]>;
  /** Sends a message. Does nothing if the connection is closed. */
  send(message: Buffer): void;
}
