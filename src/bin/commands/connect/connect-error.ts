/** Explains a failure to connect: which addresses were tried, where they came from, and what to do. */
import type { Address } from '../../../app/client/connection-parameters.ts';
import { isFromEnvironment } from '../../../app/client/connection-parameters.ts';
import type { ConnectOptions } from '../../../app/client/login.ts';
import { socketPathOf } from '../../../app/client/login.ts';
import { printable } from '../../../app/terminal/printable.ts';
import { QuorateError } from '../../../../base/errors.ts';
import { withPort } from '../../../../base/ip-address.ts';
import type { ClusterName } from './cluster-name.ts';
import { addressOrigin } from './cluster-name.ts';

export interface Failure {
  readonly options: ConnectOptions;
  readonly error: Error;
}

export class ConnectError extends QuorateError<'config'> {
  override readonly name = 'ConnectError';
  readonly failures: readonly Failure[];

  constructor(failures: readonly Failure[], cluster: ClusterName) {
    const lines = [
      ...failures.map(
        ({ options, error }) => `cannot connect to ${formatAddress(options)}: ${reasonOf(error)}`,
      ),
      originsOf(cluster),
      ...new Set(failures.map((failure) => adviceFor(failure, cluster))),
    ];
    super('config', lines.map(printable).join('\n'));
    this.failures = failures;
  }
}

const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'the connection was reset',
  ENOENT: 'the socket does not exist',
  EACCES: 'permission denied',
  ENOTFOUND: 'the host name is unknown',
  EAI_AGAIN: 'the host name could not be resolved',
  EHOSTUNREACH: 'the host is unreachable',
  ENETUNREACH: 'the network is unreachable',
  ETIMEDOUT: 'no answer',
};

const PASSWORD_SOURCES = 'PGPASSWORD, ~/.pgpass or the URL';
const WRONG_PORT = 'Check that this is the SQL port of a node. The default is 7432.';
const ADVICE: Readonly<Record<string, string>> = {
  no_password: `Give the password in ${PASSWORD_SOURCES}.`,
  method: 'Quorate uses only SCRAM-SHA-256. Check that this is the address of a Quorate node.',
  no_tls: 'Start the node with --certs, or use sslmode=prefer on a trusted network.',
  protocol: WRONG_PORT,
  malformed: WRONG_PORT,
  closed: WRONG_PORT,
  '08P01': WRONG_PORT,
  ENOTFOUND: 'Check the spelling of the host. Give a port with -p, or in a URL.',
  '28P01': `Check the role, and its password in ${PASSWORD_SOURCES}.`,
  '28000': "Check the role, and the node's authentication rules.",
  '3D000': 'Name an existing database with -d, or in the URL.',
  '53300': 'Close other connections, or connect to another node.',
  '57P03': 'The node cannot serve yet. Check that a majority of the nodes is running.',
};

export function formatAddress(address: Address): string {
  return address.host.startsWith('/')
    ? socketPathOf(address)
    : withPort(address.host, address.port);
}

/** Returns the SQLSTATE, the code of a `ClientError` or that of a system error. */
export function codeOf(error: unknown): string {
  return String((error as { code?: unknown }).code);
}

/** Checks whether the node has rejected the role, the password or the database. Every other node would do the same. */
export function isAboutLogin(error: unknown): boolean {
  return /^(?:28...|3D000|42501|no_password)$/.test(codeOf(error));
}

export function reasonOf(error: Error): string {
  const { severity, detail } = error as { severity?: string; detail?: string };
  if (severity === undefined) return REASONS[codeOf(error)] ?? error.message.trim();
  return `${severity}:  ${error.message} (${codeOf(error)})${detail === undefined ? '' : ` ${detail}`}`;
}

function originsOf(cluster: ClusterName): string {
  const origin = addressOrigin(cluster);
  const { user, dbname, sslmode, sslrootcert } = cluster.parameters;
  const variables = [user, dbname, sslmode, sslrootcert]
    .filter(isFromEnvironment)
    .map((each) => `${each?.origin}=${each?.value}`);
  const address =
    origin === undefined
      ? 'This is the default address. Name another cluster with --url, --data, or PGHOST and PGPORT.'
      : `The address came from ${origin}.`;
  const override = cluster.fallback === undefined ? '' : ' --url and --data take precedence.';
  const environment = variables.length === 0 ? '' : ` The environment set ${variables.join(', ')}.`;
  return address + override + environment;
}

function adviceFor({ error }: Failure, { parameters }: ClusterName): string {
  const code = codeOf(error);
  if (code === '3D000' && parameters.dbname?.origin === 'an argument') {
    return 'The first argument is a database or a URL. Use -c for a statement, and -f for a file.';
  }
  const { hint, severity } = error as { hint?: string; severity?: string };
  if (hint !== undefined && code !== '57P03') return hint;
  if (/CERT|SSL|TLS|UNABLE_TO/.test(code)) {
    return "Check that sslrootcert is the cluster's CA certificate, and that the node's certificate names this host.";
  }
  if (Object.hasOwn(ADVICE, code)) return ADVICE[code] ?? '';
  return severity === undefined
    ? 'Check that a node is running there. "quorate demo" starts a cluster on this machine.'
    : "Check the connection's settings, and see the node's log.";
}
