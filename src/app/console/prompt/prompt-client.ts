/**
 * The client behind the console's SQL prompt. It logs in and runs one query at a time. Errors are returned as results,
 * so its promises never reject.
 */
import { DatabaseError, serialize } from 'pg-protocol';
import type { PlainSocket } from '../../client/client-connection.ts';
import { ClientConnection } from '../../client/client-connection.ts';
import type { ServerMessage } from '../../client/server-messages.ts';
import { ClientError, malformed } from '../../client/server-messages.ts';
import type { Env } from '../../../../base/env/env.ts';
import type { StreamSocket } from '../../../../base/env/sockets.ts';
import type { ClientNames } from '../../pgwire/client-statistics.ts';
import type { QueryDone, SqlProblem } from '../api.ts';
import type { Caller } from '../calls.ts';
import { InnerSocket } from './inner-socket.ts';
import type { ResultLimits } from './query-outcome.ts';
import { QueryOutcome } from './query-outcome.ts';

export interface ClientPorts {
  readonly env: Env;
  readonly accept: (socket: StreamSocket) => void;
  readonly countFailedLogin: (sqlState: string, names: ClientNames) => void;
  readonly cancel: (processId: number, secret: Uint8Array) => void;
}

export interface Login {
  readonly user: string;
  readonly database: string;
  readonly password: string | undefined;
}

/** OIDs of the numeric types: int8, int2, int4, oid, float4, float8 and numeric. */
const NUMBERS: readonly number[] = [20, 21, 23, 26, 700, 701, 1700];
const TRANSACTIONS: Readonly<Record<string, QueryDone['transaction']>> = { T: 'open', E: 'failed' };
/** Maximum length of each text field of an error or notice, in characters. */
const PROBLEM_MAX = 4096;
/** The SQLSTATE classes with which a node refuses logins during an outage. The tabs retry them at every poll. */
const OUTAGE = /^5[78]/;
const NO_COPY = 'the console does not support COPY FROM STDIN: use psql or "quorate import"';

export class PromptClient {
  readonly #ports: ClientPorts;
  readonly #socket: InnerSocket;
  readonly #connection: ClientConnection<PlainSocket>;
  #isClosing = false;

  constructor(ports: ClientPorts, caller: Caller) {
    const socket = new InnerSocket(caller, ports.env.scheduler);
    this.#ports = ports;
    this.#socket = socket;
    this.#connection = new ClientConnection((handlers) => socket.dial(handlers), {
      lost: (reason) => new ClientError('closed', reason),
    });
  }

  /** Logs in. Returns the error if the login is rejected, or undefined on success. */
  async logIn({ user, database, password }: Login): Promise<SqlProblem | undefined> {
    this.#socket.isConsoleWork = true;
    this.#ports.accept(this.#socket);
    // If this fails, so does the login, with the same error.
    if (this.#socket.canEncrypt) await this.#connection.requestTls().catch(() => false);
    const settings = { database, application_name: 'console' };
    const { error } = await this.#connection.logIn({ user, password }, settings);
    this.#socket.isConsoleWork = false;
    const problem = error && failureOf(error);
    if (error instanceof DatabaseError && problem !== undefined && !OUTAGE.test(problem.code))
      this.#ports.countFailedLogin(problem.code, { user, database });
    return problem;
  }

  /** The session's process id, or 0 before the login. */
  get processId(): number {
    return this.#connection.processId;
  }

  get isSuperuser(): boolean {
    return this.#connection.parameters.get('is_superuser') === 'on';
  }

  /** The connection as the authentication rules see it. */
  get connection(): { readonly address: string; readonly isEncrypted: boolean } {
    return { address: this.#socket.address, isEncrypted: this.#socket.canEncrypt };
  }

  get isOpen(): boolean {
    return !this.#isClosing && this.#connection.failure === undefined;
  }

  get isInTransaction(): boolean {
    return this.isOpen && TRANSACTIONS[this.#connection.status] !== undefined;
  }

  /** Runs a query. The connection must be open, and no other query may be running. */
  async query(sql: string, limits?: ResultLimits): Promise<QueryDone> {
    const { clock } = this.#ports.env;
    const beganMs = clock.monotonicMs();
    const outcome = new QueryOutcome(limits);
    const connection = this.#connection;
    const { error } = await connection.query(sql, (message) => this.#read(message, outcome));
    if (error !== undefined) outcome.onError(failureOf(error));
    const transaction = connection.failure === undefined ? TRANSACTIONS[connection.status] : 'idle';
    const ms = Math.round((clock.monotonicMs() - beganMs) * 10) / 10;
    return outcome.done(transaction ?? 'idle', ms);
  }

  /** Like `query`, for the console's own SQL, which the statement statistics leave out. */
  async queryForReport(sql: string, limits: ResultLimits): Promise<QueryDone> {
    this.#socket.isConsoleWork = true;
    const done = await this.query(sql, limits);
    this.#socket.isConsoleWork = false;
    return done;
  }

  cancel(): void {
    if (this.processId === 0) return;
    const secret = Buffer.alloc(4);
    secret.writeInt32BE(this.#connection.secretKey);
    this.#ports.cancel(this.processId, secret);
  }

  /** Closes the connection, which cancels a running statement and rolls back an open transaction. */
  close(): void {
    this.#isClosing = true;
    this.#socket.destroy();
  }

  #read(message: ServerMessage, outcome: QueryOutcome): void {
    switch (message.name) {
      case 'rowDescription':
        outcome.onColumns(
          message.fields.map(({ name, dataTypeID }) => ({
            name,
            isNumber: NUMBERS.includes(dataTypeID),
          })),
        );
        return;
      case 'dataRow':
        outcome.onRow(message.fields);
        return;
      case 'copyOutResponse':
        outcome.onColumns([{ name: 'copy', isNumber: false }]);
        return;
      case 'copyData':
        try {
          outcome.onRow([message.chunk.toString().replace(/\n$/, '')]);
        } catch (error) {
          // A row that is too long for a string must not crash the node.
          this.#connection.close(malformed(error));
        }
        return;
      case 'copyInResponse':
        this.#connection.write(serialize.copyFail(NO_COPY));
        return;
      case 'commandComplete':
        outcome.onComplete(message.text);
        return;
      case 'notice':
        outcome.onNotice(problemOf(message));
        return;
      default:
        return;
    }
  }
}

function failureOf(error: Error): SqlProblem {
  if (error instanceof DatabaseError) return problemOf(error);
  const fatal = (code: string, message: string): SqlProblem => ({
    severity: 'FATAL',
    code,
    message,
  });
  // Only SCRAM throws other errors.
  if (!(error instanceof ClientError)) return fatal('28P01', String(error));
  if (error.code === 'no_password') return fatal('28P01', 'a password is required');
  return fatal(error.code === 'closed' ? '08006' : 'XX000', error.message);
}

function problemOf({
  severity,
  code,
  message,
  detail,
  hint,
  position,
}: Omit<DatabaseError, 'name'>): SqlProblem {
  return {
    severity: severity ?? 'ERROR',
    code: code ?? 'XX000',
    message: message.slice(0, PROBLEM_MAX),
    detail: detail?.slice(0, PROBLEM_MAX),
    hint: hint?.slice(0, PROBLEM_MAX),
    position: position === undefined ? undefined : Number(position),
  };
}
