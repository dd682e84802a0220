/**
 * Opens the connections of commands, benchmarks and tests, over TCP or a Unix socket. By default a password is used
 * only in SCRAM, which does not reveal it to the server.
 */
import type { DatabaseError } from 'pg-protocol';
import { serialize } from 'pg-protocol';
import type { ClientTls } from '../../../base/env/dialer.ts';
import { TcpClientSocket } from '../../../base/env/node/net/tcp-dialer.ts';
import { passwordForms } from '../../../base/saslprep.ts';
import type { ConnectionHooks } from './client-connection.ts';
import { ClientConnection } from './client-connection.ts';
import { ClientError } from './server-messages.ts';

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
  /** Gives up a connection that stays silent although the server is not working on its statement. */
  readonly monitorsReplies?: boolean;
  /** Settings sent in the startup message. They become the session's defaults, which `RESET` restores. */
  readonly settings?: Readonly<Record<string, string>>;
}

export interface TlsOptions extends ClientTls {
  /** Continues without encryption if the server does not offer TLS. */
  readonly isOptional?: boolean;
}

export type TcpConnection = ClientConnection<TcpClientSocket>;

interface Hooks extends Omit<ConnectionHooks, 'lost'> {
  /** Gets each connection before its login, so that the caller can close it. */
  readonly onDial?: (connection: TcpConnection) => void;
}

export const CLOSED = 'the connection was closed';

/**
 * Older versions normalized some passwords differently. SCRAM allows one attempt per connection, so trying that older
 * form takes a second connection.
 */
export async function logIn(options: ConnectOptions, hooks: Hooks = {}): Promise<TcpConnection> {
  const { user, database, settings, allowsWeakMethods = false } = options;
  const [current, older] = options.password === undefined ? [] : passwordForms(options.password);
  const attempt = (password: string | undefined): Promise<TcpConnection> =>
    connect(options, hooks, async (connection) => {
      const credentials = { user, password, allowsWeakMethods };
      return (await connection.logIn(credentials, { database, ...settings })).error;
    });
  try {
    return await attempt(current);
  } catch (error) {
    if (older === undefined || (error as Partial<DatabaseError>).code !== '28P01') throw error;
    return await attempt(older);
  }
}

/** Asks the server, on a new connection, to cancel the running query of `session`. The query then fails with 57014. */
export async function cancelQuery(options: ConnectOptions, session: TcpConnection): Promise<void> {
  const request = serialize.cancel(session.processId, session.secretKey);
  const { socket } = await connect(options, {}, (connection) => connection.socket.send(request));
  socket.end();
  // A server that has stopped answering must not keep the process from exiting.
  socket.unref();
}

/**
 * Opens a connection, with TLS if the options ask for it, and runs `start`, which resolves to its error if it fails.
 * The time limit includes `start`. A failure closes the connection.
 */
async function connect(
  options: ConnectOptions,
  hooks: Hooks,
  start: (connection: TcpConnection) => Promise<Error | null | undefined>,
): Promise<TcpConnection> {
  const { host, port, tls, timeoutMs } = options;
  const address = host.startsWith('/') ? { path: socketPathOf(options) } : { host, port };
  let hasStarted = false;
  const connection = new ClientConnection((handlers) => new TcpClientSocket(address, handlers), {
    ...hooks,
    // Commands retry after losing a session, but give up on a `QuorateError`.
    lost: (_, cause) =>
      cause ?? (hasStarted ? new Error(CLOSED) : new ClientError('closed', CLOSED)),
  });
  hooks.onDial?.(connection);
  const expire = (): void =>
    connection.close(new ClientError('timeout', `no answer within ${timeoutMs} ms`));
  const timer = timeoutMs === undefined ? undefined : setTimeout(expire, timeoutMs);
  try {
    if (tls !== undefined) {
      if (await connection.requestTls()) await connection.socket.encrypt(tls);
      else if (tls.isOptional !== true)
        throw new ClientError('no_tls', 'the server does not support TLS');
    }
    const error = await start(connection);
    if (error !== undefined && error !== null) throw error;
    hasStarted = true;
    return connection;
  } catch (error) {
    connection.close(error as Error);
    throw connection.failure ?? error;
  } finally {
    clearTimeout(timer);
  }
}

export function socketPathOf({ host, port }: Pick<ConnectOptions, 'host' | 'port'>): string {
  return `${host.replace(/\/+$/, '')}/.s.PGSQL.${port}`;
}
