/**
 * What the wire protocol needs of a session. A session runs one request at a time; the connection awaits each. The
 * session never touches a socket: results go to a `ResultSink`, which says when to wait (backpressure).
 *
 * Errors: a method throws `SqlError`; the connection turns it into ErrorResponse. The session has already put its
 * transaction block into the failed state.
 */
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import type { Work } from '../../src/base/work.ts';
import type { SqlError } from '../errors/sql-error.ts';
import type { Datum } from '../types/datum.ts';
import type { FormatContext, ReadContext } from '../types/format-context.ts';
import type { SqlType } from '../types/sql-type.ts';

export interface ResultColumn {
  readonly name: string;
  readonly type: SqlType;
  /** Table id and column number where the column is a plain column, else 0: RowDescription carries them. */
  readonly tableId: number;
  readonly columnNumber: number;
}

/** 'I' outside a block, 'T' in one, 'E' in a failed one: ReadyForQuery. */
export type TransactionStatus = 'I' | 'T' | 'E';

export interface Notice {
  readonly severity: 'DEBUG' | 'LOG' | 'NOTICE' | 'WARNING' | 'INFO';
  readonly sqlState: string;
  readonly message: string;
  readonly detail?: string | undefined;
  readonly hint?: string | undefined;
}

/** What NOTIFY has sent. */
export interface Notification {
  /** Of the session that sent it. */
  readonly processId: number;
  readonly channel: string;
  readonly payload: string;
}

/** Where results go. Calls come in protocol order. */
export interface ResultSink {
  /** Before the first row of a statement that returns rows (simple protocol; for a portal the client has described it). */
  columns(columns: readonly ResultColumn[], isBinary?: boolean): void;
  /** One row. A promise asks the producer to wait: the client is slow. The array may be reused by the caller afterwards. */
  row(values: readonly Datum[]): MaybePromise<void>;
  /** In place of `row`, for one that takes long to encode; undefined: this one does not, and nothing was done. */
  longRow?(values: readonly Datum[]): Work<MaybePromise<void>> | undefined;
  /** CommandComplete with its tag, for example `INSERT 0 1`. */
  complete(tag: string): void;
  /** A portal stopped at its row limit. */
  suspended(): void;
  /** An empty query string. */
  empty(): void;
  notice(notice: Notice): void;
  /** `ParameterStatus`: a reported setting changed. */
  parameter(name: string, value: string): void;
  /** Marks where the results of a retryable unit begin: a block, or an autocommit statement. */
  beginResults(): void;
  /** True once anything since `beginResults` may have left the node: from then on no silent retry. */
  hasSentResults(): boolean;
  /** Drops everything since `beginResults`, before a silent retry; only while `hasSentResults()` is false. */
  discardResults(): void;
  /** COPY ... FROM STDIN: sends CopyInResponse and yields the client's CopyData until CopyDone. CopyFail throws 57014. */
  copyIn(format: 'text' | 'csv' | 'binary', columnCount: number): AsyncIterable<Uint8Array>;
  /** COPY ... TO STDOUT: sends CopyOutResponse; then `copyData` for each row, then `copyDone`. */
  copyOut(format: 'text' | 'csv' | 'binary', columnCount: number): void;
  /**
   * One row, or the header line: clients take a CopyData for a row. Text goes in the client's encoding, bytes as they
   * are. A promise asks to wait, as that of `row`.
   */
  copyData(line: string | Uint8Array): MaybePromise<void>;
  copyDone(): void;
}

export interface PreparedDescription {
  readonly parameterTypes: readonly SqlType[];
  /** Undefined when the statement returns no rows. */
  readonly columns: readonly ResultColumn[] | undefined;
  /** Generation of the catalog cache; undefined: the parameters are of types that never change. */
  readonly madeAt?: number | undefined;
}

/** As pg_stat_ssl shows it. */
export interface SessionEncryption {
  /** `TLSv1.3` */
  readonly version: string;
  readonly cipher: string;
  /** The common name of the client's certificate, if it has shown a valid one. */
  readonly clientName: string | undefined;
}

export interface SessionOptions {
  readonly user: string;
  /** Otherwise a name that no role has is let in as well, and may do everything. */
  readonly mustBeRole?: boolean | undefined;
  readonly database: string;
  /** The real name of the database that the login rules were matched with. `database` has to lead to it. */
  readonly admittedTo?: string;
  /** Startup parameters other than user and database: become settings. */
  readonly parameters: ReadonlyMap<string, string>;
  /** Settings that the node gives its sessions: what is said of the role, and by the client, goes before them. */
  readonly defaults?: ReadonlyMap<string, string> | undefined;
  readonly processId: number;
  /** The client's address and port: `127.0.0.1:40312`. */
  readonly remote?: string | undefined;
  /** The same of this end. */
  readonly local?: string | undefined;
  /** Undefined: the connection is in plain text. */
  readonly encryption?: SessionEncryption | undefined;
  /** The session has to end (25P03, 57P05): the connection reports the error as FATAL and closes. */
  readonly onFatal: (error: SqlError) => void;
  /** There are notifications: they are taken before ReadyForQuery, or at once when the session is idle. */
  readonly onNotified?: () => void;
}

/** How long the connection bears with its client, in milliseconds. */
export interface Patience {
  /** For what waits to be taken (`tcp_user_timeout`); 0: as long as the server has it. */
  readonly takeMs: number;
  /** With a statement whose client has ended its side (`client_connection_check_interval`); 0: to its end. */
  readonly checkMs: number;
}

export interface Session {
  readonly status: TransactionStatus;
  readonly patience: Patience;
  /** The settings to report at start: server_version, client_encoding, DateStyle, TimeZone, ... */
  reportedParameters(): readonly (readonly [string, string])[];

  /** Takes those that the client is to be told of now: none within a block. */
  notifications(): readonly Notification[];

  /** How values print now (TimeZone, DateStyle, extra_float_digits, bytea_output): changes with SET. */
  format(): FormatContext;

  /** How the texts of parameters are read for the message that comes now: not to be kept. */
  reading(): ReadContext;

  /** Query message: any number of statements, run as one implicit transaction block unless they say otherwise. */
  simpleQuery(text: string, sink: ResultSink): MaybePromise<void>;

  /** Parse message. `typeOids[i]` 0 leaves a parameter's type to inference. Name '' is the unnamed statement. */
  parse(
    name: string,
    text: string,
    typeOids: readonly number[],
    sink?: Pick<ResultSink, 'notice'>,
  ): MaybePromise<void>;
  describeStatement(name: string): MaybePromise<PreparedDescription>;
  /** Bind message, after the wire has decoded the parameters by the types of `describeStatement`. */
  bind(portal: string, statement: string, parameters: readonly Datum[]): MaybePromise<void>;
  describePortal(portal: string): MaybePromise<readonly ResultColumn[] | undefined>;
  /**
   * Execute message. `maxRows` 0 is all. `isLastBeforeSync`: its Sync is already in the input buffer, so that an
   * autocommit statement may be served as a latest read (TXN-3).
   */
  execute(
    portal: string,
    maxRows: number,
    isLastBeforeSync: boolean,
    sink: ResultSink,
  ): MaybePromise<void>;
  /** Undefined: the statement may not be one of a `pipeline` now. */
  pipelineKindOf(statement: string): PipelineKind | undefined;
  /**
   * Statements of one kind with a Sync after each that the client has sent without waiting for answers, each a
   * transaction of its own: begun together as far as that can be done in their order. Ends as if they had come one by
   * one; never rejects.
   */
  pipeline(statements: readonly BoundStatement[], sink: PipelineSink): Promise<void>;
  closeStatement(name: string): void;
  closePortal(name: string): void;
  /** Sync message: ends the implicit transaction (commit, or rollback after an error). */
  sync(): MaybePromise<void>;
  /** After an error in the extended protocol, before messages are skipped up to Sync; marks the block failed. */
  fail(): void;

  /** Cancels what runs now (57014); nothing when idle. Safe at any time. */
  cancel(): void;
  /** The connection is gone: rolls back, releases everything. Idempotent. */
  close(): void;
}

/** A statement on one row, outside of a block: those of one kind can be begun together. */
export type PipelineKind = 'change' | 'read';

/** A statement with its parameters, decoded by the types of `describeStatement`. */
export interface BoundStatement {
  /** Name of the prepared statement. */
  readonly statement: string;
  readonly parameters: readonly Datum[];
}

/** Where the results of statements go that were sent without waiting for answers; calls come in their order. */
export interface PipelineSink {
  /** The results of the statement with this index follow. */
  begin(index: number): ResultSink;
  /** It and its Sync are done, or it has failed. False: the connection is gone, and the rest is not to be run. */
  end(error: unknown): boolean;
}

/** Who asks to be let in: a name, and what the roles say of it. */
export interface Applicant {
  /** Of the role itself, or of one that is a member of it: not by being a superuser. */
  isMemberOf(role: string): boolean;
  /** The fixed names of the database that this name leads to, the real one first. If there is none, the name itself. */
  databaseNames(requested: string): readonly string[];
  /** As is a name that no role has, where it is let in. */
  readonly isSuperuser: boolean;
  /** Why no password will do, for the log; undefined: there is one. */
  readonly noPassword: string | undefined;
  /** To prove the password: also where there is none, so that nobody learns that. */
  provePassword(options: PasswordOptions): PasswordExchange;
  /** The same for one who says the password itself. */
  isPassword(password: string, stretch: StretchPassword): Promise<boolean>;
  /** Whether it may log in, and see how the node is: as a superuser or a member of pg_monitor. */
  readonly mayMonitor: boolean;
}

/** PBKDF2 with HMAC-SHA-256, 32 bytes of it: thousands of hashes, which must not hold the event loop. */
export type StretchPassword = (
  password: string,
  salt: Uint8Array,
  iterations: number,
) => Promise<Uint8Array>;

export interface PasswordOptions {
  /** What an encrypted connection is bound to (tls-server-end-point). */
  readonly binding?: Uint8Array | undefined;
  /** The client has chosen to be bound to it. */
  readonly isBound: boolean;
}

/** Messages of SCRAM-SHA-256. Both throw `SqlError` for what is none. */
export interface PasswordExchange {
  /** Answers the client's first message. */
  first(message: Uint8Array): string;
  /** Answers its last one; undefined: it does not know the password. */
  final(message: Uint8Array): string | undefined;
}

/** The rules for clients, as a superuser sees to them by SQL. */
export interface ClientRules {
  /** As they are written now, with what is wrong: not yet those in force. */
  written(): readonly WrittenRule[];
  /** Puts them in force; if they are wrong the old ones stay, and the log says so. */
  reload(): void;
}

/** As pg_hba_file_rules has it. */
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
  /** Throws `SqlError` 57P03 while the cluster is not ready. */
  applicant(user: string): MaybePromise<Applicant>;
  /** Throws `SqlError` 3D000 for an unknown database, 57P03 while the cluster is not ready. */
  open(options: SessionOptions): Promise<Session>;
}
