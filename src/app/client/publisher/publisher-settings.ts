/**
 * Interprets the connection string of a subscription as libpq does. It takes nothing from the node's environment or
 * home directory, so the string means the same on every node.
 */
import { QuorateError } from '../../../../base/errors.ts';
import { PublisherError } from '../../../../base/publishers.ts';
import type { Address } from '../connection-parameters.ts';
import { addressesOf, parametersFrom, sslModeOf, timeoutOf } from '../connection-parameters.ts';
import type { ConnectionString } from '../connection-string.ts';
import { pairsOf, parseConnectionString, VARIABLES, invalidSetting } from '../connection-string.ts';

export interface PublisherSettings {
  readonly values: ConnectionString['values'];
  readonly addresses: readonly Address[];
  readonly sslMode: string;
  readonly channelBinding: string;
  /** The value of `target_session_attrs`. */
  readonly target: string;
  readonly timeoutMs: number | undefined;
}

const DEFAULT_PORT = 5432;
const SYNTAX_ERROR = '42601';

/** The parameters that only publishers use, each with the values that the client supports. */
const CHOICES: ReadonlyMap<string, readonly string[]> = new Map([
  ['channel_binding', ['prefer', 'require', 'disable']],
  ['target_session_attrs', ['any', 'read-write', 'primary']],
  ['gssencmode', ['prefer', 'disable']],
  ['sslnegotiation', ['postgres']],
]);

/** libpq's parameters that can be ignored without connecting to another server or with less security. */
const IGNORED = (
  'client_encoding fallback_application_name gsslib keepalives keepalives_count keepalives_idle keepalives_interval ' +
  'krbsrvname load_balance_hosts replication sslcompression sslsni tcp_user_timeout'
).split(' ');

/** Throws a `PublisherError` if the string is invalid. */
export function publisherSettingsOf(text: string): PublisherSettings {
  try {
    return settingsOf(text);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    throw new PublisherError(SYNTAX_ERROR, `invalid connection string syntax: ${error.message}`);
  }
}

function settingsOf(text: string): PublisherSettings {
  const { values } = parseConnectionString(text);
  const choices = choicesOf(text);
  const parameters = parametersFrom(values, () => 'the connection string');
  const defaultMode = values.sslrootcert === 'system' ? 'verify-full' : 'prefer';
  const sslMode = values.sslmode === undefined ? defaultMode : sslModeOf(parameters);
  if (sslMode.startsWith('verify') && values.sslrootcert === undefined) {
    throw invalidSetting(`sslmode=${sslMode} needs sslrootcert=FILE or sslrootcert=system`);
  }
  if (values.sslrootcert === 'system' && sslMode !== 'verify-full') {
    throw invalidSetting('sslrootcert=system needs sslmode=verify-full');
  }
  if ((values.sslcert === undefined) !== (values.sslkey === undefined)) {
    throw invalidSetting('sslcert and sslkey must be given together');
  }
  return {
    values,
    addresses: addressesOf(parameters, DEFAULT_PORT),
    sslMode,
    channelBinding: choices.get('channel_binding') ?? 'prefer',
    target: choices.get('target_session_attrs') ?? 'any',
    timeoutMs: timeoutOf(parameters.connect_timeout),
  };
}

/** Checks the names of all parameters, and returns the values of those in `CHOICES`. */
function choicesOf(text: string): ReadonlyMap<string, string> {
  const chosen = new Map<string, string>();
  let previous = '';
  for (const [name, value] of pairsOf(text)) {
    const allowed = CHOICES.get(name);
    const isKnown = name !== 'passfile' && Object.hasOwn(VARIABLES, name);
    if (allowed !== undefined && value !== '') {
      if (!allowed.includes(value))
        throw invalidSetting(`${name} must be one of ${allowed.join(', ')}`);
      chosen.set(name, value);
    } else if (!isKnown && !IGNORED.includes(name) && value !== '') {
      // The name may be the rest of a password that lacks its quotes.
      const option = previous === 'password' ? 'after the password' : `"${name}"`;
      throw invalidSetting(`the connection option ${option} is not supported`);
    }
    previous = name;
  }
  return chosen;
}
