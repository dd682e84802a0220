/**
 * The benchmark driver's SQL session. It shares the machine with the database, so it is designed to use
 * little CPU. Named statements are parsed once per session, results are text, no Describe is sent, and all calls from
 * one event-loop iteration go out in one write.
 *
 * Calls can be pipelined, except during COPY. Each has its own Sync, and responses arrive in call order. A failed call
 * does not affect later calls. After the connection is lost, every call rejects with 08006. COPY TO and notices are not
 * supported.
 */
import process from 'node:process';
import { DatabaseError, serialize } from 'pg-protocol';
import type {
  Answer,
  ClientConnection,
  PlainSocket,
  Reader,
} from '../../src/app/client/client-connection.ts';
import { collect, emptyResult } from '../../src/app/client/client-connection.ts';
import type { TcpConnection } from '../../src/app/client/login.ts';
import { logIn } from '../../src/app/client/login.ts';
import type { Call, Field, Result, Statement } from '../workload.ts';
import { SqlFailure } from '../workload.ts';
import type { DriverSession, Endpoint } from './target.ts';

type Connection = ClientConnection<PlainSocket & { send(bytes: Buffer): Promise<unknown> }>;

const CONNECT_MAX_MS = 10_000;
/** Rows are batched into CopyData messages of about this size. */
const COPY_MESSAGE_BYTES = 32_768;

/**
 * Opens a session. Rejects with 08001 if it cannot connect, or with the server's error if the server refuses the
 * session.
 */
export async function connectSession(endpoint: Endpoint): Promise<WireSession> {
  const { host, port, options } = endpoint;
  const settings = { ...endpoint.settings, ...(options !== undefined && { options }) };
  let connection: TcpConnection | undefined;
  try {
    connection = await logIn(
      { timeoutMs: CONNECT_MAX_MS, ...endpoint, settings },
      {
        deferWrite: (write) => process.nextTick(write),
        onMessage(message, answer) {
          // With no call pending, an error is the server's reason for disconnecting.
          if (answer === undefined && message.name === 'error')
            connection?.close(new Error(message.message));
        },
      },
    );
    return new WireSession(connection);
  } catch (cause) {
    const error = cause as DatabaseError;
    if (error.severity !== undefined) throw failureOf(error);
    const isLost = ['closed', 'ECONNRESET', 'EPIPE'].includes(error.code ?? '');
    throw new SqlFailure(
      isLost ? '08006' : '08001',
      `cannot connect to ${host}:${port}: ${error.message}`,
    );
  }
}

export class WireSession implements DriverSession {
  readonly #connection: Connection;
  #isCopying = false;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  get isInTransaction(): boolean {
    return this.#connection.status !== 'I' && !this.isClosed;
  }

  get isClosed(): boolean {
    return this.#connection.failure !== undefined;
  }

  async execute(statement: Statement, values: readonly Field[]): Promise<Result> {
    return resultsOf(await this.#execute([[statement, values]]))[0] ?? emptyResult();
  }

  pipeline(calls: readonly Call[]): Promise<Result[]> {
    return this.#execute(calls).then(resultsOf);
  }

  query(text: string): Promise<Result[]> {
    this.#refuseIf(this.#isCopying);
    return this.#connection.query(text, read).then(resultsOf);
  }

  async copyIn(text: string, chunks: Iterable<string>): Promise<Result> {
    this.#refuseIf(this.#connection.isBusy);
    this.#isCopying = true;
    let copying: Promise<void> | undefined;
    const answered = await this.#connection.query(text, (message, answer) => {
      read(message, answer);
      if (message.name !== 'copyInResponse') return;
      // If generating the rows fails, the server responds with an error.
      copying = this.#connection.copyIn(batchesOf(chunks, answer), String).catch(() => undefined);
    });
    await copying;
    this.#isCopying = false;
    return resultsOf(answered)[0] ?? emptyResult();
  }

  close(): void {
    if (!this.#connection.isBusy) this.#connection.write(serialize.end());
    this.#connection.close(new Error('the driver closed the connection'));
  }

  #execute(calls: readonly Call[]): Promise<Answer> {
    this.#refuseIf(this.#isCopying);
    for (const [{ name, text }] of calls) {
      if ((this.#connection.prepared.get(name) ?? text) !== text)
        throw new Error(`two statements are named ${name}`);
    }
    return this.#connection.execute(calls, false, read);
  }

  #refuseIf(isBusy: boolean): void {
    if (isBusy) throw new Error('another call is already running in this session');
  }
}

/** An empty statement has a result too, so that results and calls have the same positions. */
const read: Reader = (message, answer) => {
  if (message.name === 'emptyQuery') answer.results.push(emptyResult());
  else collect(message, answer);
};

/** Stops early if the server has reported an error. */
function* batchesOf(chunks: Iterable<string>, answer: Answer): Generator<Buffer> {
  let gathered = '';
  for (const chunk of chunks) {
    gathered += chunk;
    if (gathered.length < COPY_MESSAGE_BYTES) continue;
    yield Buffer.from(gathered);
    gathered = '';
    if (answer.error !== undefined) return;
  }
  if (gathered !== '') yield Buffer.from(gathered);
}

function resultsOf({ results, error }: Answer): Result[] {
  if (error === undefined) return results;
  throw error instanceof DatabaseError ? failureOf(error) : new SqlFailure('08006', error.message);
}

function failureOf({ code, message, detail }: DatabaseError): SqlFailure {
  return new SqlFailure(code ?? 'XX000', detail === undefined ? message : `${message}: ${detail}`);
}
