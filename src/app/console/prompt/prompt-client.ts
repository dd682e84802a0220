/**
 * The wire protocol client behind the console's SQL prompt. It logs in and runs one query at a time. Errors are
 * returned as results, so its promises never reject.
 */
import { serialize } from 'pg-protocol';
import type * as Said from 'pg-protocol/dist/messages.js';
import { Parser } from 'pg-protocol/dist/parser.js';
import { ScramClient } from '../../client/scram-client.ts';
import type { Env } from '../../../../base/env/env.ts';
import type { StreamSocket } from '../../../../base/env/sockets.ts';
import type { QueryDone, SqlProblem } from '../api.ts';
import type { Caller } from '../calls.ts';
import { InnerSocket } from './inner-socket.ts';
import type { ResultLimits } from './query-outcome.ts';
import { QueryOutcome } from './query-outcome.ts';

export interface ClientPorts {
  readonly env: Env;
  readonly accept: (socket: StreamSocket) => void;
  readonly cancel: (processId: number, secret: Uint8Array) => void;
}

export interface Login {
  readonly user: string;
  readonly database: string;
  readonly password: string | undefined;
}

interface Pending {
  readonly outcome: QueryOutcome;
  readonly beganMs: number;
  readonly resolve: (done: QueryDone) => void;
}

/** OIDs of the numeric types: int8, int2, int4, oid, float4, float8 and numeric. */
const NUMBERS: readonly number[] = [20, 21, 23, 26, 700, 701, 1700];
const TRANSACTIONS: Readonly<Record<string, QueryDone['transaction']>> = { T: 'open', E: 'failed' };
/** Maximum length of each text field of an error or notice, in characters. */
const PROBLEM_MAX = 4096;

export class PromptClient {
  readonly #ports: ClientPorts;
  readonly #socket: InnerSocket;
  readonly #parser = new Parser();
  /** The SCRAM exchange. Set only during a login with a password. */
  #scram: ScramClient | undefined;
  /** The startup message, held back until the server sends its one-byte response to the SSLRequest. */
  #afterTls: Buffer | undefined;
  #pending: Pending | undefined;
  #key: Readonly<Said.BackendKeyDataMessage> | undefined;
  #isOpen = true;
  /** The latest value of `is_superuser` that the server has reported. */
  isSuperuser = false;

  constructor(ports: ClientPorts, caller: Caller) {
    this.#ports = ports;
    this.#socket = new InnerSocket(caller, ports.env.scheduler, {
      onData: (bytes) => this.#onData(bytes),
      onClose: () => this.#onClose(),
    });
  }

  /** Logs in. Returns the error if the login is rejected, or undefined on success. */
  async logIn({ user, database, password }: Login): Promise<SqlProblem | undefined> {
    this.#scram = password === undefined ? undefined : new ScramClient(password);
    this.#ports.accept(this.#socket);
    const startup = serialize.startup({ user, database, application_name: 'console' });
    if (this.#socket.canEncrypt) this.#afterTls = startup;
    const { error } = await this.#exchange(
      this.#socket.canEncrypt ? serialize.requestSsl() : startup,
    );
    this.#scram = undefined;
    return error;
  }

  /** The session's process id, or 0 before the login. */
  get processId(): number {
    return this.#key?.processID ?? 0;
  }

  /** The connection as the authentication rules see it. */
  get connection(): { readonly address: string; readonly isEncrypted: boolean } {
    return { address: this.#socket.address, isEncrypted: this.#socket.canEncrypt };
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Runs a query. The connection must be open, and no other query may be running. */
  query(sql: string): Promise<QueryDone> {
    return this.#exchange(serialize.query(sql));
  }

  /** Like `query`, for the console's own SQL, which the statement statistics leave out. */
  async queryForReport(sql: string, limits: ResultLimits): Promise<QueryDone> {
    this.#socket.isReporting = true;
    const done = await this.#exchange(serialize.query(sql), limits);
    this.#socket.isReporting = false;
    return done;
  }

  cancel(): void {
    if (this.#key === undefined) return;
    const secret = Buffer.alloc(4);
    secret.writeInt32BE(this.#key.secretKey);
    this.#ports.cancel(this.#key.processID, secret);
  }

  /** Closes the connection, which cancels a running statement and rolls back an open transaction. */
  close(): void {
    this.#isOpen = false;
    this.#socket.destroy();
  }

  #exchange(bytes: Buffer, limits?: ResultLimits): Promise<QueryDone> {
    const beganMs = this.#ports.env.clock.monotonicMs();
    return new Promise((resolve) => {
      this.#pending = { outcome: new QueryOutcome(limits), beganMs, resolve };
      if (this.#isOpen) this.#socket.send(bytes);
      else this.#onClose();
    });
  }

  #onData(bytes: Buffer): void {
    if (this.#afterTls !== undefined) {
      this.#socket.send(this.#afterTls);
      this.#afterTls = undefined;
      return;
    }
    try {
      this.#parser.parse(bytes, (message) => this.#onMessage(message));
    } catch (error) {
      // A decoding failure, such as a value too long for a string, must not crash the node.
      this.#fail('XX000', `could not parse the response from the server: ${String(error)}`);
    }
  }

  #onMessage(message: Said.BackendMessage): void {
    const outcome = this.#pending?.outcome;
    switch (message.name) {
      case 'backendKeyData':
        this.#key = message as Readonly<Said.BackendKeyDataMessage>;
        return;
      case 'parameterStatus': {
        const { parameterName, parameterValue } = message as Readonly<Said.ParameterStatusMessage>;
        if (parameterName === 'is_superuser') this.isSuperuser = parameterValue === 'on';
        return;
      }
      case 'rowDescription': {
        const { fields } = message as Readonly<Said.RowDescriptionMessage>;
        outcome?.onColumns(
          fields.map(({ name, dataTypeID }) => ({ name, isNumber: NUMBERS.includes(dataTypeID) })),
        );
        return;
      }
      case 'dataRow':
        outcome?.onRow((message as Readonly<Said.DataRowMessage>).fields as (string | null)[]);
        return;
      case 'copyOutResponse':
        outcome?.onColumns([{ name: 'copy', isNumber: false }]);
        return;
      case 'copyData':
        outcome?.onRow([
          (message as Readonly<Said.CopyDataMessage>).chunk.toString().replace(/\n$/, ''),
        ]);
        return;
      case 'copyInResponse':
        this.#socket.send(
          serialize.copyFail(
            'the console does not support COPY FROM STDIN: use psql or "quorate import"',
          ),
        );
        return;
      case 'commandComplete':
        outcome?.onComplete((message as Readonly<Said.CommandCompleteMessage>).text);
        return;
      case 'notice':
        outcome?.onNotice(problemOf(message as Readonly<Said.NoticeMessage>));
        return;
      case 'error':
        outcome?.onError(problemOf(message as Readonly<Said.NoticeMessage>));
        return;
      case 'readyForQuery':
        this.#finish(
          TRANSACTIONS[(message as Readonly<Said.ReadyForQueryMessage>).status] ?? 'idle',
        );
        return;
      default:
        this.#provePassword(message);
    }
  }

  #provePassword(message: Said.BackendMessage): void {
    const { name, data = '' } = message as Said.BackendMessage & { readonly data?: string };
    if (name === 'authenticationSASL') {
      const first = this.#scram?.first();
      if (first === undefined) this.#fail('28P01', 'a password is required');
      else this.#socket.send(serialize.sendSASLInitialResponseMessage('SCRAM-SHA-256', first));
    } else if (name === 'authenticationSASLContinue') {
      this.#scram?.final(data).then(
        (proof) => this.#socket.send(serialize.sendSCRAMClientFinalMessage(proof)),
        (error: unknown) => this.#fail('28P01', String(error)),
      );
    }
  }

  #fail(code: string, message: string): void {
    this.#pending?.outcome.onError({ severity: 'FATAL', code, message });
    this.close();
  }

  #onClose(): void {
    this.#fail('08006', 'the session has ended');
    this.#finish('idle');
  }

  #finish(transaction: QueryDone['transaction']): void {
    const pending = this.#pending;
    this.#pending = undefined;
    if (pending === undefined) return;
    const ms = this.#ports.env.clock.monotonicMs() - pending.beganMs;
    pending.resolve(pending.outcome.done(transaction, Math.round(ms * 10) / 10));
  }
}

function problemOf({
  severity,
  code,
  message,
  detail,
  hint,
  position,
}: Readonly<Said.NoticeMessage>): SqlProblem {
  return {
    severity: severity ?? 'ERROR',
    code: code ?? 'XX000',
    message: message?.slice(0, PROBLEM_MAX) ?? '',
    detail: detail?.slice(0, PROBLEM_MAX),
    hint: hint?.slice(0, PROBLEM_MAX),
    position: position === undefined ? undefined : Number(position),
  };
}
