/**
 * How the command, pg_dump and the other server reach each database of a migration. The parameters of PostgreSQL follow
 * libpq: the URL, then the `PG*` variables, then the defaults.
 */
import os from 'node:os';
import process from 'node:process';
import { must } from '../../../../base/assert.ts';
import type { ConnectionParameters } from '../../../app/client/connection-parameters.ts';
import {
  environmentParameters,
  parametersFrom,
  sslModeOf,
} from '../../../app/client/connection-parameters.ts';
import type { ConnectionString, Keyword } from '../../../app/client/connection-string.ts';
import { VARIABLES } from '../../../app/client/connection-string.ts';
import type { ConnectOptions } from '../../../app/client/login.ts';
import type { WireClient } from '../../../app/client/wire-client.ts';
import type { ClusterFlags } from '../../cli/cluster-flags.ts';
import { parametersIn } from './cluster-name.ts';
import { ConnectError, codeOf, formatAddress, reasonOf } from './connect-error.ts';
import { Connector } from './connector.ts';
import type { ServerName } from '../../../app/migrate/server.ts';
import { MigrationError } from '../../../app/migrate/server.ts';

const POSTGRES_PORT = '5432';
const TLS_FILES = ['sslrootcert', 'sslcert', 'sslkey'] as const;

export class Endpoint {
  readonly #server: ServerName;
  readonly #connector: Connector;
  /** The options of the latest connection, with the password that it used. */
  #options: ConnectOptions | undefined;

  private constructor(server: ServerName, connector: Connector) {
    this.#server = server;
    this.#connector = connector;
  }

  static ofPostgres(url: string, flags: ClusterFlags): Endpoint {
    const given = { ...environmentParameters(process.env), ...parametersIn(url, 'the URL') };
    const user = given.user?.value ?? os.userInfo().username;
    const port = given.port?.value.replaceAll(/(?<=^|,)(?=,|$)/g, POSTGRES_PORT) ?? POSTGRES_PORT;
    const defaults = parametersFrom({ user, dbname: user }, () => 'the default');
    const parameters = { ...defaults, ...given, ...parametersFrom({ port }, () => 'the URL') };
    return new Endpoint('PostgreSQL', new Connector({ parameters }, flags['no-password'] !== true));
  }

  static ofQuorate(flags: ClusterFlags): Endpoint {
    return new Endpoint('Quorate', Connector.of(flags));
  }

  async connect(settings: Readonly<Record<string, string>>): Promise<WireClient> {
    const isPostgres = this.#server === 'PostgreSQL';
    const client = await this.#connector
      .connect(undefined, { settings, allowsWeakMethods: isPostgres })
      .catch((error: unknown) => {
        throw error instanceof ConnectError ? this.#explain(error) : error;
      });
    if (/quorate/i.test(client.parameters.get('server_version') ?? '') === isPostgres) {
      client.close();
      throw new MigrationError(
        `${formatAddress(client.options)} is not ${this.#server}. ` +
          'Give the URL of PostgreSQL as the argument, and name the Quorate cluster with --url or --data.',
      );
    }
    this.#options = client.options;
    return client;
  }

  /** Returns the environment in which pg_dump connects as the command did. It keeps the password out of arguments. */
  environment(): NodeJS.ProcessEnv {
    const others = Object.entries(process.env).filter(([name]) => !/^PG[A-Z]/.test(name));
    const own = Object.entries(this.#values()).map(([name, value]) => [
      VARIABLES[name as Keyword],
      value,
    ]);
    return Object.fromEntries([...others, ...own]) as NodeJS.ProcessEnv;
  }

  /** Returns the connection string for the other server's subscription. `overrides` is a user's connection string. */
  connectionString(overrides: ConnectionParameters): string {
    const values = this.#values();
    if (this.#server === 'Quorate') {
      const { addresses } = this.#connector;
      values.host = addresses.map(({ host }) => host).join();
      values.port = addresses.map(({ port }) => port).join();
    }
    // A list of ports does not fit another list of hosts.
    if (overrides.host !== undefined) values.port = String(must(this.#options).port);
    for (const [name, { value }] of Object.entries(overrides)) values[name as Keyword] = value;
    return Object.entries(values)
      .map(([name, value]) => `${name}='${value.replaceAll(/['\\]/g, '\\$&')}'`)
      .join(' ');
  }

  #values(): ConnectionString['values'] {
    const { host, port, user, database, password } = must(this.#options);
    const { parameters } = this.#connector.name;
    const values: ConnectionString['values'] = { host, port: String(port), user, dbname: database };
    if (password !== undefined) values.password = password;
    values.sslmode = sslModeOf(parameters);
    for (const name of TLS_FILES) {
      const file = parameters[name]?.value;
      if (file !== undefined) values[name] = file;
    }
    return values;
  }

  #explain(error: ConnectError): Error {
    const { options, error: first } = must(error.failures[0]);
    const code = codeOf(first);
    if (this.#server === 'Quorate') {
      if (code !== '3D000') return error;
      return new MigrationError(
        `the database "${options.database}" does not exist in Quorate. Create it with CREATE DATABASE.`,
      );
    }
    const advice = ['no_password', '28P01'].includes(code)
      ? 'Give the password in PGPASSWORD or ~/.pgpass.'
      : 'Check the URL, and the rules in pg_hba.conf.';
    const failures = error.failures.map(
      (each) =>
        `cannot connect to PostgreSQL at ${formatAddress(each.options)}: ${reasonOf(each.error)}`,
    );
    return new MigrationError([...failures, advice].join('\n'), code);
  }
}
