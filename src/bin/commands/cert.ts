/**
 * `quorate cert`: creates a certificate authority (CA) and issues certificates for nodes and SQL clients. The CA key is
 * needed only for signing. `--ca` names a separate directory for it, so that the directory copied to a host does not
 * contain the key.
 */
import { X509Certificate, createPrivateKey } from 'node:crypto';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import process from 'node:process';
import { ConfigError } from '../../app/node/config.ts';
import {
  CertificateError,
  certificatesIn,
  formatTime,
} from '../../../base/env/node/net/certificate-files.ts';
import type { IssuedPair, Lifetime } from '../../app/host/certificates/issue-certificate.ts';
import {
  issueAuthority,
  issueForClient,
  issueForNode,
} from '../../app/host/certificates/issue-certificate.ts';
import type { CertFlags, CertKind } from '../cli/cluster-commands.ts';
import { CA_DAYS, CERTIFICATE_DAYS } from '../cli/defaults.ts';
import { renameNow } from '../../../base/env/node/disk/rename.ts';

/** X.509's limit on the length of a common name. */
const ROLE_CHARS_MAX = 64;
const HOST_NAME = /^(\*\.)?[a-z0-9_]([a-z0-9_-]*[a-z0-9])?(\.[a-z0-9_]([a-z0-9_-]*[a-z0-9])?)*$/i;
/** The key types and curves with which Web Crypto can sign a certificate. */
const SIGNING_KEYS = ['rsa', 'ed25519', 'prime256v1', 'secp384r1', 'secp521r1'];
const KEY_MODE = 0o600;
const CERTIFICATE_MODE = 0o644;

interface CertOptions {
  readonly dir: string;
  /** The directory that contains the CA's certificate and key. */
  readonly caDir: string;
  readonly days: number | undefined;
  readonly isOverwriting: boolean;
}

/** `subject` is the list of hosts for a node, or the role for a client. */
export async function runCert(kind: CertKind, subject: string, values: CertFlags): Promise<number> {
  if (kind === 'ca' && values.ca !== undefined) {
    throw new ConfigError('"cert ca" does not accept --ca: it writes the new CA to --certs');
  }
  const order: CertOptions = {
    dir: path.resolve(values.certs),
    caDir: path.resolve(values.ca ?? values.certs),
    days: values.days,
    isOverwriting: values.overwrite,
  };
  if (kind === 'ca') await makeAuthority(order);
  else if (kind === 'node') await makeNode(subject, order);
  else await makeClient(subject, order);
  return 0;
}

/**
 * Creates a new CA. Earlier CAs that have not expired stay in `ca.crt`, so that certificates can be rotated one at a
 * time.
 */
async function makeAuthority(order: CertOptions): Promise<void> {
  const file = path.join(order.dir, 'ca.crt');
  const older = fs.existsSync(file) ? certificatesIn(fs.readFileSync(file, 'utf8'), file) : [];
  if (older.length > 0) checkFree(file, order);
  const pair = await issueAuthority(lifetimeOf(order, CA_DAYS));
  const valid = older.filter(({ validTo }) => Date.parse(validTo) > Date.now());
  writePair(order, 'ca', {
    ...pair,
    certificate: pair.certificate + valid.map(String).join(''),
  });
  print(`${file} is the CA certificate, which nodes and clients must trust`);
  if (valid.length > 0)
    print(
      '  it also contains the previous CAs: remove them once all of their certificates have been replaced',
    );
  print(`${path.join(order.dir, 'ca.key')} is the CA's signing key: do not copy it to the servers`);
}

async function makeNode(list: string, order: CertOptions): Promise<void> {
  const hosts = list.split(',').map((host) => host.trim());
  const wrong = hosts.find((host) => net.isIP(host) === 0 && !HOST_NAME.test(host));
  if (wrong !== undefined) {
    throw new ConfigError(`"${wrong}" is not a valid host name or IP address`);
  }
  await issue(order, 'node', (authority, lifetime) => issueForNode(authority, hosts, lifetime));
  print(
    `${order.dir} is ready for the node at ${hosts.join(', ')}: pass it to quorate start --certs DIR`,
  );
}

async function makeClient(role: string, order: CertOptions): Promise<void> {
  if (role === '' || role.length > ROLE_CHARS_MAX) {
    throw new ConfigError(
      `the role name in a certificate must have 1 to ${ROLE_CHARS_MAX} characters`,
    );
  }
  const name = `client.${encodeURIComponent(role)}`;
  await issue(order, name, (authority, lifetime) => issueForClient(authority, role, lifetime));
  const at = path.join(order.dir, name);
  const ca = path.join(order.dir, 'ca.crt');
  print(
    `if an authentication rule uses the method cert, role ${role} can connect with: sslmode=verify-full sslrootcert=${ca} sslcert=${at}.crt sslkey=${at}.key`,
  );
}

async function issue(
  order: CertOptions,
  name: string,
  make: (authority: IssuedPair, lifetime: Lifetime) => Promise<IssuedPair>,
): Promise<void> {
  const { authority, trusted } = readAuthority(order);
  const pair = await make(authority, lifetimeOf(order, CERTIFICATE_DAYS));
  writePair(order, name, pair);
  if (order.caDir !== order.dir) {
    replace(path.join(order.dir, 'ca.crt'), trusted, CERTIFICATE_MODE);
  }
  const end = formatTime(Date.parse(new X509Certificate(pair.certificate).validTo));
  print(`${path.join(order.dir, `${name}.crt`)} is valid until ${end}`);
}

/** Returns the CA in `ca.crt` that matches `ca.key`, and the PEM text of all trusted CAs. */
function readAuthority({ caDir }: CertOptions): { authority: IssuedPair; trusted: string } {
  const keyFile = path.join(caDir, 'ca.key');
  const file = path.join(caDir, 'ca.crt');
  if (!fs.existsSync(keyFile) || !fs.existsSync(file)) {
    throw new CertificateError(
      `no certificate authority found in ${caDir}: create one with "quorate cert ca --certs DIR", or name its directory with --ca DIR`,
    );
  }
  const trusted = fs.readFileSync(file, 'utf8');
  const key = fs.readFileSync(keyFile, 'utf8');
  const privateKey = createPrivateKey(key);
  const own = certificatesIn(trusted, file).find((each) => each.checkPrivateKey(privateKey));
  if (own === undefined) {
    throw new CertificateError(`${keyFile} does not match any CA certificate in ${file}`);
  }
  if (Date.parse(own.validTo) <= Date.now()) {
    throw new CertificateError(
      `the CA certificate in ${file} has expired: create a new one with "quorate cert ca --certs ${caDir} --overwrite"`,
    );
  }
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = privateKey;
  const kind = details?.namedCurve ?? type ?? '';
  if (!SIGNING_KEYS.includes(kind)) {
    throw new CertificateError(
      `cannot sign with the ${kind} key in ${keyFile}: use a CA with an RSA, Ed25519, P-256, P-384 or P-521 key, or issue the certificate with openssl`,
    );
  }
  return { authority: { certificate: own.toString(), key }, trusted };
}

function lifetimeOf({ days }: CertOptions, usual: number): Lifetime {
  return { nowMs: Date.now(), days: days ?? usual };
}

function writePair(order: CertOptions, name: string, { certificate, key }: IssuedPair): void {
  const file = path.join(order.dir, `${name}.crt`);
  const keyFile = path.join(order.dir, `${name}.key`);
  checkFree(keyFile, order);
  try {
    fs.mkdirSync(order.dir, { recursive: true });
    replace(keyFile, key, KEY_MODE);
    replace(file, certificate, CERTIFICATE_MODE);
  } catch (cause) {
    const { code = '' } = cause as NodeJS.ErrnoException;
    throw new CertificateError(`cannot write to ${order.dir} (${code})`, cause);
  }
}

function checkFree(file: string, { isOverwriting }: CertOptions): void {
  if (isOverwriting || !fs.existsSync(file)) return;
  throw new CertificateError(`${file} already exists: use --overwrite to replace it`);
}

/** Replaces a file atomically: a concurrent reader sees either the old or the new content. */
function replace(file: string, text: string, mode: number): void {
  fs.rmSync(`${file}.new`, { force: true });
  fs.writeFileSync(`${file}.new`, text, { mode, flush: true });
  renameNow(`${file}.new`, file);
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}
