/**
 * The interface between the wire protocol and a session. A session runs one request at a time, and the connection
 * awaits each one. The session never touches a socket: results go to a `ResultSink`, which applies backpressure.
 *
 * Methods throw `SqlError`, which the connection turns into an ErrorResponse. By then, the session has already put its
 * transaction block into the failed state.
 */
import type { ResultColumn } from '../types/result-column.ts';
import type { Notice } from '../errors/notice.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Work } from '../../base/work.ts';
import type { SqlError } from '../errors/sql-error.ts';
import type { Datum } from '../types/datum.ts';
import type { FormatContext, ReadContext } from '../types/format-context.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { OpenTransactions } from '../../base/open-transactions.ts';
import type { SubscriptionStatus } from '../../base/subscription-status.ts';
import type { ReplicationChannel } from './replication-channel.ts';
import type { ClientWait, SessionEncryption } from '../activity/known-session.ts';
import type { Notification } from '../notifications/queue-rows.ts';
import type { ScratchFiles } from '../../base/scratch.ts';

/** The status in ReadyForQuery: 'I' outside a transaction block, 'T' inside one, and 'E' inside a failed one. */
export type TransactionStatus = 'I' | 'T' | 'E';

/** Receives the results of statements. Its methods are called in protocol order. */
export interface ResultSink {
  /**
   * Announces the columns of the running plan, by whose types the rows are encoded (TXN-28). Only the simple protocol
   * sends them here, since a portal's columns are sent by Describe.
   */
  columns(columns: readonly ResultColumn[], isBinary?: boolean): void;
  /**
   * Sends one row. If the result is a promise, the client is slow and the caller must wait for it. The caller may reuse
   * the array afterward.
   */
  row(values: readonly Datum[]): MaybePromise<void>;
  /**
   * Sends a row that is slow to encode, in steps that can yield. Returns undefined for an ordinary row, which the
   * caller must then pass to `row`.
   */
  longRow?(values: readonly Datum[]): Work<MaybePromise<void>> | undefined;
  /** Sends CommandComplete with its tag, for example `INSERT 0 1`. */
  complete(tag: string): void;
  /** Reports that a portal was suspended at its row limit. */
  suspended(): void;
  /** Reports that the query string was empty. */
  empty(): void;
  /** Sends a notice without waiting for the end of the statement. It does not count for `hasSentResults`. */
  notice(notice: Notice): void;
  /** Returns a promise if the client is slow to read its notices. The statement should then wait. */
  whenNoticesRead?(): Promise<void> | undefined;
  /** Sends ParameterStatus for a reported setting that has changed. */
  parameter(name: string, value: string): void;
  /** Marks the start of the results of a retry unit, which is a transaction block or an autocommit statement. */
  beginResults(): void;
  /**
   * Returns true once any result since `beginResults` may have left the node. An automatic retry is then no longer
   * possible.
   */
  hasSentResults(): boolean;
  /**
   * Discards everything since `beginResults`, before an automatic retry. Allowed only while `hasSentResults()` is
   * false.
   */
  discardResults(): void;
  /** True if large results are held back because of `Session.mayRetry`. The retry unit must end with `sendHeld`. */
  readonly isHolding?: boolean;
  sendHeld?(): Promise<void>;
  /**
   * COPY ... FROM STDIN: sends CopyInResponse and yields the client's CopyData until CopyDone. CopyFail throws 57014.
   */
  copyIn(format: 'text' | 'csv' | 'binary', columnCount: number): AsyncIterable<Uint8Array>;
  /**
   * COPY ... TO STDOUT: sends CopyOutResponse. The caller then calls `copyData` for each row, and finally `copyDone`.
   */
  copyOut(format: 'text' | 'csv' | 'binary', columnCount: number): void;
  /**
   * Sends one row or the header line, since clients treat each CopyData message as a row. Text is converted to the
   * client's encoding, and bytes are sent unchanged. If the result is a promise, the caller must wait for it.
   */
  copyData(line: string | Uint8Array): MaybePromise<void>;
  copyDone(): void;
  /** Returns the channel for START_REPLICATION. Only the sink of a connection has one. */
  replicationChannel?(): ReplicationChannel;
}

export interface PreparedDescription {
  readonly parameterTypes: readonly SqlType[];
  /** Undefined when the statement returns no rows. */
  readonly columns: readonly ResultColumn[] | undefined;
  /**
   * Generation of the catalog cache when the description was made. Undefined if the parameter types can never change.
   */
  readonly madeAt?: number | undefined;
}

export interface SessionOptions {
  readonly user: string;
  /**
   * Whether `user` must be an existing role. If false, a name without a role acts as the bootstrap superuser, and needs
   * that role's LOGIN attribute. Undefined waives the attribute too, for the node's own sessions and for recovery.
   */
  readonly mustBeRole?: boolean | undefined;
  /** The OID of the role that the client has authenticated as. `user` must still be its name. */
  readonly admittedAs?: number | undefined;
  /**
   * The version of the roles that the login has used, if no majority has confirmed it. Until one does, the session can
   * only show the cluster's state (ACCESS-1).
   */
  readonly unconfirmedRoles?: number | undefined;
  readonly database: string;
  /**
   * The canonical name of the database that the login rules were matched against. `database` must still resolve to it.
   */
  readonly admittedTo?: string;
  /** Startup parameters other than user and database. They become settings. */
  readonly parameters: ReadonlyMap<string, string>;
  /** The node's default settings. The role's settings and the client's startup parameters override them. */
  readonly defaults?: ReadonlyMap<string, string> | undefined;
  readonly processId: number;
  /** True for `replication=database`. The session then also accepts the commands of the replication protocol. */
  readonly isReplication?: boolean | undefined;
  /** The value of SYSTEM_USER, such as `scram-sha-256:alice`. Undefined if the client was trusted. */
  readonly systemUser?: string | undefined;
  /** The client's address and port, such as `127.0.0.1:40312`. */
  readonly remote?: string | undefined;
  /** Returns true while the session runs the console's own queries, which statistics and metrics leave out. */
  readonly isUntracked?: (() => boolean) | undefined;
  /** The server's address and port for this connection. */
  readonly local?: string | undefined;
  /** Undefined if the connection is not encrypted. */
  readonly encryption?: SessionEncryption | undefined;
  /**
   * Called when the session must end, for example with 25P03 or 57P05. The connection reports the error as FATAL and
   * closes.
   */
  readonly onFatal: (error: SqlError) => void;
  /**
   * Called when notifications have arrived. The connection sends them before the next ReadyForQuery, or at once if the
   * session is idle.
   */
  readonly onNotified?: () => void;
}

/** Timeouts that the connection applies to its client, in milliseconds. */
export interface ClientTimeouts {
  /**
   * How long the client may take to acknowledge or read pending output (`tcp_user_timeout`). 0 selects the server's
   * defaults.
   */
  readonly takeMs: number;
  /** The idle time before TCP keepalive probes (`tcp_keepalives_idle`). */
  readonly keepaliveIdleMs: number;
  /**
   * How long a statement keeps running after the client has closed its side (`client_connection_check_interval`). With
   * 0, it runs to completion.
   */
  readonly checkMs: number;
}

export interface Session {
  readonly status: TransactionStatus;
  readonly timeouts: ClientTimeouts;
  /**
   * Returns the settings to report at startup, such as `server_version`, `client_encoding`, `DateStyle` and `TimeZone`.
   */
  reportedParameters(): readonly (readonly [string, string])[];

  /** Removes and returns the notifications to send now. Returns none inside a transaction block. */
  notifications(): readonly Notification[];

  /**
   * Returns the current output format settings (`TimeZone`, `DateStyle`, `extra_float_digits`, `bytea_output`), which
   * SET can change.
   */
  format(): FormatContext;
  /** Whether the running transaction can have a conflict, and would be retried if its results are held back. */
  mayRetry?(): boolean;
  readonly scratch?: ScratchFiles | undefined;
  /** True while it acts as a superuser. Its requests then do not queue behind those of other roles. */
  readonly hasPriority?: boolean;
  /** Opens an account in the SQL budget for the connection's buffers. The caller must end it. */
  openMemory?(): BufferMemory;

  /** Returns the context for decoding parameters. It is valid only for the current message. */
  reading(): ReadContext;

  /** The count rises whenever a text such as 'now' is parsed. */
  readonly timeLiterals: { readonly literalCount: number };

  /**
   * Handles a Query message. Its statements run as one implicit transaction, unless they include transaction control.
   */
  simpleQuery(text: string, sink: ResultSink): MaybePromise<void>;

  /** Handles a FunctionCall message. The result arrives as one row, and the caller must then call `sync`. */
  callFunction(oid: number, decode: DecodeArguments, sink: ResultSink): MaybePromise<void>;

  /**
   * Handles a Parse message. A type OID of 0 leaves that parameter's type to inference. The name '' is the unnamed
   * statement.
   */
  parse(
    name: string,
    text: string,
    typeOids: readonly number[],
    sink?: Pick<ResultSink, 'notice'>,
  ): MaybePromise<void>;
  describeStatement(name: string): MaybePromise<PreparedDescription>;
  /**
   * Handles a Bind message. The connection has already decoded the parameters, using the types from
   * `describeStatement`. `decodeAs` lets a statement follow a schema change that alters those types.
   */
  bind(
    portal: string,
    statement: string,
    parameters: readonly Datum[],
    decodeAs?: DecodeParameters,
    timeLiterals?: TimeLiterals,
  ): void;
  describePortal(portal: string): MaybePromise<readonly ResultColumn[] | undefined>;
  /**
   * Handles an Execute message. A `maxRows` of 0 means no limit. `isLastBeforeSync` means that the Sync is already in
   * the input buffer, so an autocommit statement may be served as a latest read (TXN-3).
   */
  execute(
    portal: string,
    maxRows: number,
    isLastBeforeSync: boolean,
    sink: ResultSink,
  ): MaybePromise<void>;
  /**
   * Returns the kind of `pipeline` batch that a prepared statement can join, or undefined if it cannot be batched now.
   */
  pipelineKindOf(statement: string): PipelineKind | undefined;
  /**
   * Runs pipelined statements of one kind, each followed by a Sync and so each its own transaction. They are batched as
   * far as their order allows. The results are the same as if they had arrived one by one. Never rejects.
   */
  pipeline(statements: readonly BoundStatement[], sink: PipelineSink): Promise<void>;
  /**
   * Set by a connection that can look ahead. It returns the statements that the client has sent after the running
   * Execute, without consuming them.
   */
  upcoming: (() => Iterable<UpcomingStatement>) | undefined;
  /** Set by the connection while a request waits for admission. The session then does not count as idle. */
  isQueued: boolean;
  /** Set by the connection. Returns what a running statement is waiting for its client to do, if anything. */
  clientWait: (() => ClientWait | undefined) | undefined;
  /** Called by the connection whenever such a wait begins. */
  noteClientWait(): void;
  closeStatement(name: string): void;
  closePortal(name: string): void;
  /** Handles a Sync message: commits the implicit transaction, or rolls it back after an error. */
  sync(): MaybePromise<void>;
  /**
   * Marks the transaction as failed. Called after an error in the extended protocol, before messages are skipped up to
   * Sync.
   */
  fail(): void;

  /** Cancels the running statement with 57014. Does nothing if the session is idle, and is safe to call at any time. */
  cancel(): void;
  /** Reports that the client has closed its side of the connection, which ends a wait in `coord.lock`. */
  onInputEnd?(): void;
  /** Announces that the connection will close after its current transaction. Long polls then return early. */
  prepareToClose?(): void;
  /** Rolls back and releases everything after the connection has closed. Idempotent. */
  close(): void;
}

/** The kind of a single-row autocommit statement. Statements of the same kind can be batched. */
export type PipelineKind = 'change' | 'read';

/** Decodes a statement's parameters again, for other types. Returns undefined if they were sent in binary format. */
export type DecodeParameters = (types: readonly SqlType[]) => readonly Datum[] | undefined;

/** The parameters that were sent as a text such as 'now', by index. A rerun with a new time parses them again. */
export type TimeLiterals = ReadonlyMap<number, string>;

/** Decodes the arguments of a FunctionCall message. It is called again if it has to wait for the catalog. */
export type DecodeArguments = (types: readonly SqlType[]) => readonly Datum[];

/** A statement with its parameters, decoded using the types from `describeStatement`. */
export interface BoundStatement {
  /** Name of the prepared statement. */
  readonly statement: string;
  readonly parameters: readonly Datum[];
  readonly decodeAs?: DecodeParameters | undefined;
}

/** A Bind and Execute that the connection has received but not handled yet. */
export interface UpcomingStatement {
  /** Name of the prepared statement. */
  readonly statement: string;
  /** Set if a Parse message before it replaces the unnamed statement. */
  readonly unnamed?: { readonly text: string; readonly typeOids: readonly number[] } | undefined;
  readonly isAfterSync?: boolean;
  /** Decodes the parameters. Throws if they are invalid. */
  parameters(description: PreparedDescription, reading: ReadContext): readonly Datum[];
}

/** Receives the results of pipelined statements, in the order in which they were sent. */
export interface PipelineSink {
  /** Starts the results of the statement with this index. */
  begin(index: number): ResultSink;
  /**
   * Ends the current statement and its Sync, with `error` if it failed. Returns false if the connection is gone, in
   * which case the remaining statements must not run.
   */
  end(error: unknown): boolean;
}

/** A user who is trying to log in, with what the role catalog says about that name. */
export interface Applicant {
  /** Undefined if no role has the name. */
  readonly roleOid: number | undefined;
  /** Returns true if the user is that role or a member of it. Being a superuser does not count as membership. */
  isMemberOf(role: string): boolean;
  /**
   * Returns the permanent names of the database that `requested` resolves to, the canonical one first. Returns just
   * `requested` if there is no such database.
   */
  databaseNames(requested: string): readonly string[];
  /** Also true for a name without a role, which acts as a superuser if it is admitted. */
  readonly isSuperuser: boolean;
  /** The role that the user acts as. For a name without a role, that is the bootstrap superuser. */
  readonly roleName: string;
  /** True if the role has a password, even one that has expired or cannot be verified. */
  readonly hasPassword: boolean;
  /** Returns the bootstrap superuser, as of the same version of the roles. */
  bootstrapSuperuser(): Applicant;
  /** The reason, for the log, why no password can succeed. Undefined if the role has a usable password. */
  readonly noPassword: string | undefined;
  /** Starts a SCRAM exchange. It runs even if the user has no password, so that the client cannot detect that. */
  provePassword(options: PasswordOptions): PasswordExchange;
  /** Checks a cleartext password. It takes just as long if the user has no password. */
  isPassword(password: string, stretch: StretchPassword): Promise<boolean>;
  /**
   * Returns a proof that the author of `claim` knew the password, or undefined if the password is wrong. The proof
   * reveals nothing about the password. Every node accepts it until the password changes or expires.
   */
  proveClaim(
    claim: string,
    password: string,
    stretch: StretchPassword,
  ): Promise<Uint8Array | undefined>;
  isClaimProven(claim: string, proof: Uint8Array): boolean;
  /** The role's VALID UNTIL in Unix milliseconds. */
  readonly passwordExpiresMs: number | undefined;
  /**
   * Returns the OID of the role that a session would act as. Throws the `SqlError` with which opening the session would
   * fail, apart from the connection limits.
   */
  checkLogin(database: string, mustBeRole: boolean): number;
  /**
   * Whether the user may view the node's status. This requires a login role that is a superuser or a member of
   * `pg_monitor`.
   */
  readonly mayMonitor: boolean;
  /** The version of the roles that these facts come from. */
  readonly rolesVersion: number;
}

/**
 * Derives a 32-byte key with PBKDF2-HMAC-SHA-256. This takes thousands of hashes, so it must not block the event loop.
 */
export type StretchPassword = (
  password: string,
  salt: Uint8Array,
  iterations: number,
) => Promise<Uint8Array>;

export interface PasswordOptions {
  /** Channel binding data of an encrypted connection (tls-server-end-point). */
  readonly binding?: Uint8Array | undefined;
  /** True if the client chose to use channel binding. */
  readonly isBound: boolean;
}

/** The server side of a SCRAM-SHA-256 exchange. Both methods throw `SqlError` for a malformed message. */
export interface PasswordExchange {
  /** Answers the client's first message. */
  first(message: Uint8Array): string;
  /** Answers the client's final message. Returns undefined if the client's proof is wrong. */
  final(message: Uint8Array): string | undefined;
}

/** A node's status for `SHOW CLUSTER STATUS`. The SQL layer passes it on without reading it. */
export interface NodeStatusReport {
  readonly nodeId: number;
  readonly json: string;
}

/** The client authentication rules, as a superuser can inspect and reload them through SQL. */
export interface ClientRules {
  /** Returns the rules as currently written, with any errors. They may differ from the rules in effect. */
  written(): readonly WrittenRule[];
  /**
   * Puts the written rules into effect on all nodes of the host. Rejects with a `SqlError` if any keeps its old ones.
   */
  reload(): Promise<void>;
}

/** One rule, as `pg_hba_file_rules` shows it. */
export interface WrittenRule {
  readonly line: number;
  readonly type?: string;
  readonly databases?: readonly string[];
  readonly users?: readonly string[];
  readonly address?: string | undefined;
  readonly mask?: string | undefined;
  readonly method?: string;
  readonly options?: readonly string[] | undefined;
  readonly error?: string;
}

export interface SessionFactory {
  /**
   * Makes this node's roles include every change that has been acknowledged (ACCESS-1). Every login must begin with
   * it. Fails with 57P03 without a majority, and while the cluster is not ready.
   */
  confirmRoles(): Promise<void>;
  /** Looks up a user who is trying to log in. Fails with 57P03 while the cluster is not ready. */
  applicant(user: string): MaybePromise<Applicant>;
  /** Opens a session. Fails with 3D000 for an unknown database, and with 57P03 while the cluster is not ready. */
  open(options: SessionOptions): Promise<Session>;
  subscriptionStatus?(): readonly SubscriptionStatus[];
  openTransactions?(): OpenTransactions;
  /** Hands the node's background work over to other nodes. Never rejects. */
  drain?(): Promise<void>;
  /** Called at shutdown, after the clients are disconnected and while the node can still commit. Never rejects. */
  stop?(): Promise<void>;
}

/** Where SQL clients can reach a node. */
export interface SqlAddress {
  readonly host: string;
  readonly port: number;
}

/** A connection's account in the node's SQL budget. */
export interface BufferMemory {
  readonly node: { readonly bytesMax: number; readonly freeBytes: number; busyConnections: number };
  /** Returns false if `bytes` do not fit. */
  take(bytes: number): boolean;
  giveBack(bytes: number): void;
  /** Gives back everything. */
  end(): void;
}
