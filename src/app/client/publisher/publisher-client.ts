/** Connects to the publishers of subscriptions: tries the hosts in turn, negotiates TLS, logs in and fixes settings. */
import type { ClientTls } from '../../../../base/env/dialer.ts';
import type {
  PublisherConnection,
  PublisherOptions,
  Publishers,
} from '../../../../base/publishers.ts';
import { PublisherError } from '../../../../base/publishers.ts';
import { ClientConnection } from '../client-connection.ts';
import type { Address } from '../connection-parameters.ts';
import { socketPathOf } from '../login.ts';
import type { MonitorPorts } from '../reply-monitor.ts';
import type { PublisherPorts } from './publisher-session.ts';
import {
  CONNECTION_FAILURE,
  failure,
  publisherErrorOf,
  PublisherSession,
  silence,
} from './publisher-session.ts';
import type { PublisherSettings } from './publisher-settings.ts';
import { publisherSettingsOf } from './publisher-settings.ts';

/** The first release of PostgreSQL with publications. */
const VERSION_MIN = 10;
/** The SQLSTATE with which pg_hba.conf rejects a connection, perhaps only because of its encryption. */
const REJECTED = '28000';

/**
 * The settings that override those of the publisher's server, database and role, each with the release that introduced
 * it. With `row_security` off, a copy fails instead of leaving out rows.
 */
const FIXED_SETTINGS: readonly (readonly [assignment: string, since?: number])[] = [
  ['statement_timeout = 0'],
  ['lock_timeout = 0'],
  ['idle_in_transaction_session_timeout = 0'],
  ['idle_session_timeout = 0', 14],
  ['transaction_timeout = 0', 17],
  ["search_path = ''"],
  ["DateStyle = 'ISO'"],
  ["IntervalStyle = 'postgres'"],
  ["TimeZone = 'UTC'"],
  ['quote_all_identifiers = off'],
  ['extra_float_digits = 3'],
  ["bytea_output = 'hex'"],
  ["lc_monetary = 'C'"],
  ['standard_conforming_strings = on'],
  ['row_security = off'],
];

interface Login {
  readonly settings: PublisherSettings;
  readonly options: PublisherOptions;
  readonly tls: ClientTls;
}

/** One attempt to log in. `isEncrypted` is set once the server has agreed to TLS. */
interface Attempt {
  readonly asksForTls: boolean;
  isEncrypted: boolean;
}

export class PublisherClient implements Publishers {
  readonly #ports: PublisherPorts;

  constructor(ports: PublisherPorts) {
    this.#ports = ports;
  }

  check(connectionString: string): void {
    publisherSettingsOf(connectionString);
  }

  async connect(connectionString: string, options: PublisherOptions): Promise<PublisherConnection> {
    const settings = publisherSettingsOf(connectionString);
    const login = { settings, options, tls: await this.#tlsOf(settings) };
    const failures: string[] = [];
    let hint: string | undefined;
    for (const address of settings.addresses) {
      try {
        return await this.#connectTo(address, login);
      } catch (error) {
        options.signal.throwIfAborted();
        if (!(error instanceof Error)) throw error;
        failures.push(`connection to server ${placeOf(address)} failed: ${error.message}`);
        if (error instanceof PublisherError) hint ??= error.hint;
      }
    }
    const message = `could not ${options.purpose ?? 'connect to the publisher'}: ${failures.join('; ')}`;
    throw new PublisherError(CONNECTION_FAILURE, message, { hint });
  }

  /** The SSL modes `allow` and `prefer` make a second attempt with the other kind of connection. */
  async #connectTo(address: Address, login: Login): Promise<PublisherConnection> {
    const mode = address.host.startsWith('/') ? 'disable' : login.settings.sslMode;
    const first = { asksForTls: mode !== 'disable' && mode !== 'allow', isEncrypted: false };
    try {
      return await this.#attempt(address, login, first);
    } catch (error) {
      const isRejected = error instanceof PublisherError && error.code === REJECTED;
      const mayHelp =
        mode === 'allow'
          ? isRejected
          : mode === 'prefer' && first.isEncrypted && (isRejected || error instanceof TlsError);
      if (!mayHelp) throw error;
      const second = { asksForTls: !first.asksForTls, isEncrypted: false };
      return this.#attempt(address, login, second).catch((other: unknown) => {
        throw other instanceof PublisherError && other.code === REJECTED ? error : other;
      });
    }
  }

  async #attempt(address: Address, login: Login, attempt: Attempt): Promise<PublisherConnection> {
    const { timeoutMs, target } = login.settings;
    const place = address.host.startsWith('/') ? { path: socketPathOf(address) } : address;
    const { dialer, scheduler } = this.#ports;
    const connect: MonitorPorts['connect'] = async (onDial) => {
      const other = new ClientConnection((handlers) => dialer.dial(place, handlers), {
        lost: failure,
      });
      onDial(other);
      await logIn(other, login, { ...attempt }, 'false');
      return other;
    };
    const session = new PublisherSession(
      { dialer, scheduler, connect },
      place,
      login.options.signal,
    );
    const { connection } = session;
    const timer =
      timeoutMs === undefined
        ? undefined
        : scheduler.after(timeoutMs, () => session.abort(silence(timeoutMs)));
    try {
      await logIn(connection, login, attempt, 'database');
      checkTarget(target, connection.parameters);
      const { version } = session;
      if (!(version >= VERSION_MIN))
        throw failure(`the publisher is older than PostgreSQL ${VERSION_MIN}`);
      const known = FIXED_SETTINGS.filter(([, since = 0]) => since <= version);
      await session.query(known.map(([assignment]) => `SET ${assignment}`).join('; '));
      return session;
    } catch (error) {
      session.abort();
      throw publisherErrorOf(error);
    } finally {
      timer?.cancel();
    }
  }

  async #tlsOf({ values, sslMode }: PublisherSettings): Promise<ClientTls> {
    if (sslMode === 'disable') return {};
    const { dialer } = this.#ports;
    const read = async (
      name: 'sslrootcert' | 'sslcert' | 'sslkey',
    ): Promise<string | undefined> => {
      const path = values[name];
      if (path === undefined) return undefined;
      return dialer.readPem(path).catch((cause: unknown) => {
        const error = cause as NodeJS.ErrnoException;
        const message = `could not read ${name} file "${path}": ${error.code ?? error.message}`;
        throw new PublisherError(CONNECTION_FAILURE, message, {
          hint: 'The file must exist on every node.',
        });
      });
    };
    return {
      ca: values.sslrootcert === 'system' ? dialer.systemRoots() : await read('sslrootcert'),
      skipsHostCheck: sslMode !== 'verify-full',
      cert: await read('sslcert'),
      key: await read('sslkey'),
    };
  }
}

class TlsError extends Error {}

/** Returns the channel binding, if the connection is now encrypted and has one. */
async function negotiateTls(
  connection: ClientConnection,
  { settings, tls }: Login,
  attempt: Attempt,
): Promise<Uint8Array | undefined> {
  attempt.isEncrypted = await connection.requestTls();
  if (attempt.isEncrypted) {
    return connection.socket.encrypt(tls).catch((error: unknown) => {
      throw new TlsError(`TLS failed: ${(error as Error).message}`);
    });
  }
  if (settings.sslMode === 'prefer' || settings.sslMode === 'allow') return undefined;
  throw failure(`the server does not support TLS, which sslmode=${settings.sslMode} requires`);
}

async function logIn(
  connection: ClientConnection,
  login: Login,
  attempt: Attempt,
  replication: 'database' | 'false',
): Promise<void> {
  const binding = attempt.asksForTls ? await negotiateTls(connection, login, attempt) : undefined;
  const { settings, options } = login;
  const { values, channelBinding } = settings;
  const user = values.user ?? options.user;
  const credentials = {
    user,
    password: values.password,
    allowsWeakMethods: true,
    binding: channelBinding === 'disable' ? undefined : binding,
    requiresBinding: channelBinding === 'require',
  };
  const { error } = await connection.logIn(credentials, {
    database: values.dbname ?? user,
    replication,
    application_name: values.application_name ?? options.applicationName,
    ...(values.options !== undefined && { options: values.options }),
  });
  if (error !== undefined) throw error;
}

function checkTarget(target: string, reported: ReadonlyMap<string, string>): void {
  if (target === 'any') return;
  if (reported.get('in_hot_standby') === 'on') throw failure('the server is in hot standby mode');
  if (target === 'read-write' && reported.get('default_transaction_read_only') === 'on') {
    throw failure('the session is read-only');
  }
}

function placeOf(address: Address): string {
  if (address.host.startsWith('/')) return `on socket "${socketPathOf(address)}"`;
  return `at "${address.host}", port ${address.port}`;
}
