/**
 * A client of PostgreSQL's protocol over any `Dialer`, so that the same code talks to simulated nodes, real nodes and
 * PostgreSQL. Unlike a driver, it reports the response to every statement, also when a later one fails.
 */
import { serialize } from 'pg-protocol';
import type { BackendMessage, DatabaseError } from 'pg-protocol/dist/messages.js';
import { Parser } from 'pg-protocol/dist/parser.js';
import type { DialedSocket, Dialer } from '../../base/env/dialer.ts';
import type { Scheduler } from '../../base/env/env.ts';
import type { Statement } from './script.ts';

export interface Endpoint {
  readonly dialer: Dialer;
  readonly scheduler: Pick<Scheduler, 'after'>;
  readonly host: string;
  readonly port: number;
  readonly user: string;
  readonly database: string;
}

export interface Response {
  readonly rows: (string | null)[][];
  readonly notices: string[];
  /** A response has either a command tag or an error. */
  tag?: string;
  error?: { readonly code: string; readonly message: string; readonly detail?: string | undefined };
}

/** The responses to one Query, or to the messages up to one Sync. */
export interface Reply {
  readonly responses: Response[];
  /** The transaction status: `I`, `T` or `E`. Undefined if the connection was lost first. */
  status?: string;
}

const RESPONSE_TIMEOUT_MS = 20_000;

export class Connection {
  isLost = false;
  readonly #socket: DialedSocket;
  readonly #scheduler: Endpoint['scheduler'];
  /** The replies that are not complete yet, oldest first. */
  #awaited: Reply[] = [];
  #response: Response = { rows: [], notices: [] };
  #onDone: (() => void) | undefined;

  /** Logs in with `schema` as the search path. After a failure, the connection is lost. */
  static async open(endpoint: Endpoint, schema: string): Promise<Connection> {
    const connection = new Connection(endpoint);
    const { user, database } = endpoint;
    await connection.send([serialize.startup({ user, database, search_path: schema })]);
    return connection;
  }

  private constructor({ dialer, scheduler, host, port }: Endpoint) {
    const parser = new Parser();
    this.#scheduler = scheduler;
    this.#socket = dialer.dial(
      { host, port },
      {
        onData: (bytes) => parser.parse(bytes, (message) => this.#onMessage(message)),
        onClose: () => this.close(),
      },
    );
  }

  /** Sends all requests at once. Each must end with one Query or Sync. */
  async send(requests: readonly Buffer[]): Promise<Reply[]> {
    const replies = requests.map((): Reply => ({ responses: [] }));
    if (this.isLost) return replies;
    this.#awaited = [...replies];
    const timer = this.#scheduler.after(RESPONSE_TIMEOUT_MS, () => this.close());
    await new Promise<void>((resolve) => {
      this.#onDone = resolve;
      this.#socket.write(Buffer.concat(requests));
    });
    timer.cancel();
    return replies;
  }

  async query(text: string, statements: readonly Statement[] = []): Promise<Reply> {
    const [reply = { responses: [] }] = await this.send([simpleQuery(text, statements)]);
    return reply;
  }

  close(): void {
    if (this.isLost) return;
    this.isLost = true;
    this.#awaited = [];
    this.#socket.close();
    this.#onDone?.();
  }

  #onMessage(message: BackendMessage): void {
    const { fields, text, status, chunk } = message as BackendMessage & {
      chunk: Buffer;
      fields: (string | null)[];
      text: string;
      status: string;
    };
    const { severity, code = '', message: words, detail } = message as unknown as DatabaseError;
    const [reply] = this.#awaited;
    if (reply === undefined) return;
    if (message.name === 'dataRow') this.#response.rows.push(fields);
    else if (message.name === 'copyData') this.#response.rows.push([chunk.toString().trimEnd()]);
    else if (message.name === 'notice' && code === '40000')
      this.#withdraw(reply, Number(/\d+/.exec(words)));
    else if (message.name === 'notice' && severity === 'NOTICE') this.#response.notices.push(words);
    else if (message.name === 'commandComplete') this.#finish(reply, { tag: text });
    else if (message.name === 'error') {
      // A fatal error does not say whether a commit in progress took effect, just like a lost connection.
      if (severity === 'FATAL' && code !== 'XX000') this.close();
      else this.#finish(reply, { error: { code, message: words, detail } });
    } else if (message.name === 'readyForQuery') {
      reply.status = status;
      this.#awaited.shift();
      if (this.#awaited.length === 0) this.#onDone?.();
    }
  }

  /** Forgets the last notices, which came from a run that the node has repeated. */
  #withdraw({ responses }: Reply, count: number): void {
    for (let i = 0; i < count; i++)
      [...responses, this.#response].findLast(({ notices }) => notices.length > 0)?.notices.pop();
  }

  #finish(reply: Reply, end: Pick<Response, 'tag' | 'error'>): void {
    reply.responses.push(Object.assign(this.#response, end));
    this.#response = { rows: [], notices: [] };
  }
}

/** The input of `COPY` is sent without waiting. The server ignores it if the statement does not run. */
export function copyInput({ input }: Statement): Buffer[] {
  return input === undefined ? [] : [serialize.copyData(Buffer.from(input)), serialize.copyDone()];
}

export function simpleQuery(text: string, statements: readonly Statement[]): Buffer {
  return Buffer.concat([serialize.query(text), ...statements.flatMap(copyInput)]);
}

export function errorOf({ responses }: Reply): Response['error'] {
  return responses.at(-1)?.error;
}

export function isSuccess(reply: Reply): boolean {
  return reply.status !== undefined && errorOf(reply) === undefined;
}

/** Moves each notice to the response of its statement, because it can arrive before the results of earlier ones. */
export function assignNotices({ responses }: Reply, statements: readonly Statement[]): void {
  const raising = responses.filter((_, i) => statements[i]?.raisesNotice === true);
  if (!statements.some(({ raisesNotice }) => raisesNotice === true)) return;
  const all = responses.flatMap(({ notices }) => notices.splice(0));
  for (const [i, notice] of all.entries()) (raising[i] ?? responses.at(-1))?.notices.push(notice);
}

/** The response of a statement as one line. Two responses are the same if these lines are. */
export function formatResponse(sql: string, { rows, notices, tag, error }: Response): string {
  // Plans and their timings differ.
  const compared = sql.startsWith('EXPLAIN') ? [] : rows;
  const lines = compared.map((row) => `(${row.map((value) => value ?? 'NULL').join(', ')})`);
  if (!/^FETCH|ORDER BY [^)]*$/.test(sql)) lines.sort();
  // The wording of an error is compared only if a function of the fixture raised it.
  const words = error !== undefined && isRaised(error) ? [error.message] : [];
  const result = error === undefined ? [tag, ...lines] : ['ERROR', error.code, ...words];
  return [...notices.map((notice) => `NOTICE ${notice};`), ...result].join(' ');
}

export function isRaised({ message }: NonNullable<Response['error']>): boolean {
  return message.startsWith('raised:');
}
