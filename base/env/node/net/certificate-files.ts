/**
 * Reads a node's certificates from a directory: `ca.crt` (one or more CAs), `node.crt` (the node's certificate and any
 * intermediates) and `node.key`. All three are validated together before use. Otherwise a mismatch would show up only
 * as handshake failures on other nodes, with errors that name no file.
 */
import type { KeyObject } from 'node:crypto';
import { X509Certificate, createPrivateKey } from 'node:crypto';
import fs from 'node:fs/promises';
import net from 'node:net';
import path from 'node:path';
import { QuorateError } from '../../../errors.ts';
import { platform } from '../platform.ts';

export interface CertificateFiles {
  /** The PEM text of `ca.crt`. */
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
  readonly own: X509Certificate;
  /**
   * The earliest expiry in the node's certificate chain. `expiringFile` contains that certificate, and `renewal`
   * explains how to replace it.
   */
  readonly expiresMs: number;
  readonly expiringFile: string;
  readonly renewal: string;
}

/** OID of the server authentication key usage. Node certificates have it, and client certificates do not. */
const SERVER_PURPOSE = '1.3.6.1.5.5.7.3.1';
const CLIENT_PURPOSE = '1.3.6.1.5.5.7.3.2';
const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
/** Matches the start of a binary (DER) file that was read as text. */
const DER = /^0[\u0080-\uffff]/;
const CHAIN_MAX = 10;
const READ_BY_GROUP = 0o040;
const OTHERS = 0o077;

export class CertificateError extends QuorateError<'certificates'> {
  override readonly name = 'CertificateError';

  constructor(message: string, cause?: unknown) {
    super('certificates', message, {}, cause);
  }
}

export interface CertificateUse {
  readonly nowMs: number;
  /** The host name under which other nodes dial this one. If undefined, the host name is not checked. */
  readonly host: string | undefined;
}

/** Reads and validates the certificates. Throws a `CertificateError` that names the faulty file and how to fix it. */
export async function readCertificates(
  dir: string,
  use: CertificateUse,
): Promise<CertificateFiles> {
  const caFile = path.join(dir, 'ca.crt');
  const file = path.join(dir, 'node.crt');
  const keyFile = path.join(dir, 'node.key');
  const { host } = use;
  const making = `create it with "quorate cert node ${host ?? 'HOST'} --certs ${dir}"`;
  const ca = await read(
    caFile,
    `copy it from the host where you created the CA, or create a CA with "quorate cert ca --certs ${dir}"`,
  );
  const certificate = await read(file, making);
  const key = await readKey(keyFile, making);

  const authorities = certificatesIn(ca, caFile);
  const [own, ...between] = certificatesIn(certificate, file);
  if (own === undefined) throw new CertificateError(`${file} contains no certificate`);
  const renew = (hosts: string): string =>
    `create a new certificate with "quorate cert node ${hosts} --certs ${dir} --overwrite"`;
  if (!own.checkPrivateKey(key)) {
    throw new CertificateError(
      `${keyFile} does not match ${file}: copy both files again, or ${renew(hostsOf(own))}`,
    );
  }
  if (!isNodeCertificate(own)) {
    throw new CertificateError(
      `${file} is not a node certificate, which must allow both server and client authentication: ${renew(host ?? 'HOST')}`,
    );
  }
  if (host !== undefined && !isValidForHost(own, host)) {
    throw new CertificateError(
      `${file} is for ${hostsOf(own)}, but the other nodes connect to this node as ${host}: ${renew(host)}`,
    );
  }
  const chain = chainOf(own, { between, authorities });
  if (chain === undefined) {
    throw new CertificateError(
      `${file} was signed by "${nameOf(own.issuer)}", which is not in ${caFile}: add that CA certificate to the file, or ${renew(hostsOf(own))}`,
    );
  }
  const links = chain.map((each) =>
    authorities.includes(each)
      ? {
          certificate: each,
          file: caFile,
          renewal:
            'replace the CA, and then the certificates that it signed (see docs/operate/secure.md)',
        }
      : { certificate: each, file, renewal: renew(hostsOf(own)) },
  );
  for (const link of links) checkTime(link, use.nowMs);
  const first = links.reduce((a, b) => (endOf(b.certificate) < endOf(a.certificate) ? b : a));
  return {
    ca,
    certificate,
    key: key.export({ type: 'pkcs8', format: 'pem' }),
    own,
    expiresMs: endOf(first.certificate),
    expiringFile: first.file,
    renewal: first.renewal,
  };
}

/** Returns true for a node certificate, as opposed to a client certificate from the same CA. */
export function isNodeCertificate({ keyUsage }: X509Certificate): boolean {
  // Despite its name, the `keyUsage` property of Node.js lists the extended key usages.
  const purposes = (keyUsage as string[] | undefined) ?? [];
  return purposes.includes(SERVER_PURPOSE) && purposes.includes(CLIENT_PURPOSE);
}

export function isValidForHost(certificate: X509Certificate, host: string): boolean {
  const found =
    net.isIP(host) === 0
      ? certificate.checkHost(host, { subject: 'never' })
      : certificate.checkIP(host);
  return found !== undefined;
}

/** Returns the certificate's hosts in the format that `quorate cert node` accepts. */
export function hostsOf({ subjectAltName }: X509Certificate): string {
  return (
    subjectAltName?.replace(/(^|, )(DNS|IP Address):/g, (_, comma) => (comma === '' ? '' : ',')) ??
    'no host'
  );
}

/** Formats a distinguished name on one line. Node.js puts each component on its own line. */
export function nameOf(name: string): string {
  return name.replaceAll('\n', ', ');
}

async function read(file: string, remedy: string): Promise<string> {
  try {
    return await fs.readFile(file, 'utf8');
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') throw new CertificateError(`${file} does not exist: ${remedy}`, error);
    throw new CertificateError(
      `cannot read ${file} (${code}): it must be readable by the user that runs the node`,
      error,
    );
  }
}

/**
 * Reads the private key and checks its permissions as PostgreSQL does: only the owner may have access, except that the
 * group may read a file owned by root.
 */
async function readKey(file: string, remedy: string): Promise<KeyObject> {
  const text = await read(file, remedy);
  const { mode, uid } = await fs.stat(file);
  const allowed = uid === 0 ? READ_BY_GROUP : 0;
  if (platform().hasFileModes && (mode & OTHERS & ~allowed) !== 0) {
    throw new CertificateError(`${file} is accessible to other users: run "chmod 600 ${file}"`);
  }
  if (DER.test(text)) throw new CertificateError(`${file} ${isDer('pkey', file)}`);
  try {
    return createPrivateKey(text);
  } catch (error) {
    const why = text.includes('ENCRYPTED')
      ? `is protected by a passphrase, which is not supported: remove the passphrase with "openssl pkey -in ${file} -out ${file}.new", or`
      : 'contains no private key:';
    throw new CertificateError(`${file} ${why} ${remedy}`, error);
  }
}

function isDer(what: 'x509' | 'pkey', file: string): string {
  return `is in DER format: convert it to PEM with "openssl ${what} -inform der -in ${file} -out ${file}.new"`;
}

/** Parses all certificates in a PEM text. Throws `CertificateError` if there are none, or one is damaged. */
export function certificatesIn(text: string, file: string): X509Certificate[] {
  if (DER.test(text)) throw new CertificateError(`${file} ${isDer('x509', file)}`);
  const found = text.match(PEM) ?? [];
  try {
    if (found.length > 0) return found.map((pem) => new X509Certificate(pem));
  } catch (error) {
    throw new CertificateError(`${file} is damaged: copy it again`, error);
  }
  throw new CertificateError(`${file} contains no certificate: it must be in PEM format`);
}

/** Builds the chain from a certificate up to and including a trusted CA. Returns undefined if there is none. */
function chainOf(
  own: X509Certificate,
  of: { between: readonly X509Certificate[]; authorities: readonly X509Certificate[] },
): readonly X509Certificate[] | undefined {
  const chain = [own];
  while (chain.length < CHAIN_MAX) {
    const last = chain.at(-1) ?? own;
    const signer = (each: X509Certificate): boolean =>
      last.checkIssued(each) && last.verify(each.publicKey);
    const authority = of.authorities.find(signer);
    if (authority !== undefined) return [...chain, authority];
    const next = of.between.find(signer);
    if (next === undefined) return undefined;
    chain.push(next);
  }
  return undefined;
}

function checkTime(
  {
    certificate,
    file,
    renewal,
  }: { readonly certificate: X509Certificate; readonly file: string; readonly renewal: string },
  nowMs: number,
): void {
  const clock = `the time on this machine is ${formatTime(nowMs)}`;
  if (endOf(certificate) <= nowMs) {
    const end = formatTime(endOf(certificate));
    throw new CertificateError(`${file} expired on ${end}, and ${clock}: ${renewal}`);
  }
  const beginMs = Date.parse(certificate.validFrom);
  if (beginMs <= nowMs) return;
  const begin = formatTime(beginMs);
  throw new CertificateError(
    `${file} is not valid before ${begin}, and ${clock}: correct the clock, or ${renewal}`,
  );
}

function endOf({ validTo }: X509Certificate): number {
  return Date.parse(validTo);
}

/** Formats a time like `2027-01-05 04:15 UTC`. */
export function formatTime(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}
