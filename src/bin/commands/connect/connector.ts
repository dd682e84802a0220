/** Opens SQL connections to a named cluster. It tries each address in turn, and finds or asks for the password. */
import os from 'node:os';
import path from 'node:path';
import type { Address } from '../../../app/client/connection-parameters.ts';
import { connectOptionsOf, sslModeOf } from '../../../app/client/connection-parameters.ts';
import type { ConnectOptions } from '../../../app/client/login.ts';
import { passwordInFile } from '../../../app/client/password-file.ts';
import { WireClient } from '../../../app/client/wire-client.ts';
import { warn } from '../../../app/terminal/output.ts';
import type { ClusterFlags } from '../../cli/cluster-flags.ts';
import type { ClusterName, NamingOptions, NodeAddress } from './cluster-name.ts';
import { addressOrigin, addressesNamedBy, nameCluster } from './cluster-name.ts';
import type { Failure } from './connect-error.ts';
import { ConnectError, codeOf, formatAddress, isAboutLogin } from './connect-error.ts';
import { promptForPassword } from './password-prompt.ts';

type LoginExtras = Pick<ConnectOptions, 'settings' | 'allowsWeakMethods'>;

export class Connector {
  #name: ClusterName;
  #mayPrompt: boolean;
  #typedPassword: string | undefined;
  readonly #warnings = new Set<string>();

  constructor(name: ClusterName, mayPrompt: boolean) {
    this.#name = name;
    this.#mayPrompt = mayPrompt;
  }

  static of(flags: ClusterFlags, options?: NamingOptions): Connector {
    return new Connector(nameCluster(flags, options), flags['no-password'] !== true);
  }

  get name(): ClusterName {
    return this.#name;
  }

  get addresses(): readonly NodeAddress[] {
    return addressesNamedBy(this.#name);
  }

  /**
   * Throws `ConnectError`. As in libpq, a rejected login ends the search, and any other failure leads to the next
   * address.
   */
  async connect(
    addresses: readonly Address[] = this.addresses,
    extras: LoginExtras = {},
  ): Promise<WireClient> {
    const failures: Failure[] = [];
    for (const address of addresses) {
      const named = this.optionsFor(address);
      const options = { ...named, ...extras, settings: { ...named.settings, ...extras.settings } };
      const outcome = await this.#try(options);
      const { fallback } = this.#name;
      if (fallback !== undefined && (await isOtherProduct(outcome))) {
        if (outcome instanceof WireClient) outcome.close();
        const from = `${formatAddress(address)} (from ${addressOrigin(this.#name)})`;
        this.#name = fallback;
        warn(
          `${from} is not a Quorate node: using ${this.addresses.map(formatAddress).join()} instead`,
        );
        return this.connect(this.addresses, extras);
      }
      if (outcome instanceof WireClient) return outcome;
      if (codeOf(outcome.error) === 'no_password' && this.#mayPrompt) {
        this.#mayPrompt = false;
        const label = `Password for user ${options.user} at ${formatAddress(address)}: `;
        this.#typedPassword = await promptForPassword(label);
        if (this.#typedPassword !== undefined)
          return this.connect(addresses.slice(failures.length), extras);
      }
      failures.push(outcome);
      if (isAboutLogin(outcome.error)) break;
    }
    throw new ConnectError(failures, this.#name);
  }

  optionsFor(address: Address): ConnectOptions {
    const { parameters } = this.#name;
    const options = connectOptionsOf(parameters, address);
    const file = parameters.passfile?.value ?? path.join(os.homedir(), '.pgpass');
    const password =
      options.password ??
      this.#typedPassword ??
      passwordInFile(file, options, (text) => this.#warnOnce(text));
    return { ...options, password };
  }

  /** The modes `allow` and `prefer` switch to the other kind of connection if the server's rules reject the first. */
  async #try(options: ConnectOptions): Promise<WireClient | Failure> {
    if (options.tls?.isOptional !== true) return attempt(options);
    const plain = { ...options, tls: undefined };
    const prefersTls = sslModeOf(this.#name.parameters) === 'prefer';
    const first = await attempt(prefersTls ? options : plain);
    const refusal = prefersTls ? /, SSL encryption$/ : /, no encryption$/;
    if (first instanceof WireClient || !refusal.test(first.error.message)) return first;
    const second = await attempt(prefersTls ? plain : options);
    return 'error' in second && codeOf(second.error) === '28000' ? first : second;
  }

  #warnOnce(text: string): void {
    if (!this.#warnings.has(text)) warn(text);
    this.#warnings.add(text);
  }
}

function attempt(options: ConnectOptions): Promise<WireClient | Failure> {
  return WireClient.connect(options).catch((error: unknown) => ({
    options,
    error: error as Error,
  }));
}

/**
 * Recognizes a server such as PostgreSQL by its version, or by the source file that it names in every error. If the
 * login stopped for lack of a password, a second one without a user name provokes such an error.
 */
async function isOtherProduct(outcome: WireClient | Failure): Promise<boolean> {
  if (outcome instanceof WireClient)
    return !/quorate/i.test(outcome.parameters.get('server_version') ?? '');
  const { options, error } = outcome;
  const isUndecided = ['no_password', 'method'].includes(codeOf(error));
  const answer = isUndecided
    ? await attempt({ ...options, user: '', password: undefined })
    : outcome;
  if (answer instanceof WireClient) answer.destroy();
  return 'error' in answer && (answer.error as { file?: string }).file !== undefined;
}
