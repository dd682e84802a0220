/**
 * The client's side of a connection's startup: the socket, TLS and authentication. By default a password is used only
 * in SCRAM, which does not reveal it to the server.
 */
import net from 'node:net';
import { serialize } from 'pg-protocol';
import type { BackendMessage, DatabaseError } from 'pg-protocol/dist/messages.js';
import { Parser } from 'pg-protocol/dist/parser.js';
import type { ClientTls } from '../../../base/env/dialer.ts';
import { startTls } from '../../../base/env/node/net/tcp-dialer.ts';
import { isPromise } from '../../../base/maybe-promise.ts';
import { passwordForms } from '../../../base/saslprep.ts';
import { Authenticator, LoginError } from './authenticator.ts';

export interface ConnectOptions {
  /** A host name or IP address, or the directory that contains the server's Unix socket. */
  readonly host: string;
  readonly port: number;
  readonly user: string;
  readonly database: string;
  readonly password?: string | undefined;
  /** Also answers the methods `password` and `md5`, which only PostgreSQL asks for. */
  readonly allowsWeakMethods?: boolean;
  /** If omitted, the connection is not encrypted. */
  readonly tls?: TlsOptions | undefined;
  /** Time limit for connecting and logging in. */
  readonly timeoutMs?: number | undefined;
  /** Settings sent in the startup message. They become the session's defaults, which `RESET` restores. */
  readonly settings?: Readonly<Record<string, string>>;
}

export interface TlsOptions extends ClientTls {
  /** Continues without encryption if the server does not offer TLS. */
  readonly isOptional?: boolean;
}

/** A session that is ready for its first query. The caller must add its listeners to the socket at once. */
export interface OpenSession {
  readonly socket: net.Socket;
  readonly options: ConnectOptions;
  readonly parameters: Map<string, string>;
  readonly processId: number;
  readonly secretKey: number;
}

/** The members that the messages of the startup phase may have. */
type StartupMessage = BackendMessage & {
  readonly parameterName: string;
  readonly parameterValue: string;
  readonly processID: number;
  readonly secretKey: number;
};

/**
 * Older versions normalized some passwords differently. SCRAM allows one attempt per connection, so trying that older
 * form takes a second connection.
 */
export async function logIn(options: ConnectOptions): Promise<OpenSession> {
  const [password, older] = options.password === undefined ? [] : passwordForms(options.password);
  const attempt = (form: string | undefined): Promise<OpenSession> =>
    withSocket(options, (socket) => authenticate(socket, options, form));
  try {
    return await attempt(password);
  } catch (error) {
    if (older === undefined || (error as Partial<DatabaseError>).code !== '28P01') throw error;
    return await attempt(older);
  }
}

/** Opens a socket, with TLS if the options ask for it. The time limit includes `use`. A failure closes the socket. */
export async function withSocket<T>(
  options: ConnectOptions,
  use: (socket: net.Socket) => Promise<T>,
): Promise<T> {
  const { host, port, timeoutMs } = options;
  const address = host.startsWith('/') ? { path: socketPathOf(options) } : { host, port };
  let socket = net.connect({ ...address, noDelay: true });
  const expire = (): void =>
    void socket.destroy(new LoginError('timeout', `no answer within ${timeoutMs} ms`));
  const timer = timeoutMs === undefined ? undefined : setTimeout(expire, timeoutMs);
  try {
    await event(socket, 'connect');
    if (options.tls !== undefined && (await requestTls(socket, options.tls))) {
      socket = startTls(socket, host, options.tls);
      await event(socket, 'secureConnect');
    }
    return await use(socket);
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

export function socketPathOf({ host, port }: Pick<ConnectOptions, 'host' | 'port'>): string {
  return `${host.replace(/\/+$/, '')}/.s.PGSQL.${port}`;
}

/** Returns whether the server has agreed to TLS. */
async function requestTls(socket: net.Socket, { isOptional }: TlsOptions): Promise<boolean> {
  socket.write(serialize.requestSsl());
  const answer = String(await event(socket, 'data'));
  if (answer === 'S') return true;
  if (answer !== 'N') throw wrongProtocol();
  if (isOptional === true) return false;
  throw new LoginError('no_tls', 'the server does not support TLS');
}

function authenticate(
  socket: net.Socket,
  options: ConnectOptions,
  password: string | undefined,
): Promise<OpenSession> {
  const authenticator = new Authenticator({
    user: options.user,
    password,
    allowsWeakMethods: options.allowsWeakMethods === true,
  });
  const parameters = new Map<string, string>();
  const session = { socket, options, parameters, processId: 0, secretKey: 0 };
  const parser = new Parser();
  return new Promise((resolve, reject) => {
    const onMessage = (message: StartupMessage): void => {
      const answer = authenticator.answer(message);
      if (isPromise(answer)) answer.then((bytes) => bytes && socket.write(bytes), reject);
      else if (answer !== undefined) socket.write(answer);
      switch (message.name) {
        case 'parameterStatus':
          parameters.set(message.parameterName, message.parameterValue);
          return;
        case 'backendKeyData':
          session.processId = message.processID;
          session.secretKey = message.secretKey;
          return;
        case 'error':
          throw message as unknown as DatabaseError;
        case 'readyForQuery':
          socket.off('data', onData).off('close', onClose);
          resolve(session);
          return;
        default:
          return;
      }
    };
    const onData = (bytes: Buffer): void => {
      try {
        parser.parse(bytes, (message) => onMessage(message as StartupMessage));
      } catch (error) {
        socket.off('data', onData);
        reject(error instanceof Error ? error : new Error(String(error)));
      }
    };
    const onClose = (): void => reject(closed());
    socket.once('data', (bytes: Buffer) => {
      // The first message is an authentication request or an error, and its length is below 16 MiB.
      if (!/^[RE](?:\0|$)/.test(bytes.toString('latin1', 0, 2))) reject(wrongProtocol());
    });
    socket.on('data', onData).on('close', onClose).on('error', reject);
    const { user, database, settings } = options;
    socket.write(serialize.startup({ user, database, ...settings }));
  });
}

/** Waits for a socket event and returns its argument. Rejects if the socket fails or ends first. */
function event(socket: net.Socket, name: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const onEnd = (): void => reject(closed());
    socket.once(name, resolve).once('error', reject).once('end', onEnd);
  });
}

function closed(): LoginError {
  return new LoginError('closed', 'the connection was closed');
}

function wrongProtocol(): LoginError {
  return new LoginError('protocol', "the server does not speak PostgreSQL's protocol");
}
