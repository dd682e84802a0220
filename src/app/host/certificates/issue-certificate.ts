/**
 * Issues the X.509 certificates of a cluster. All keys are EC P-256. There are three kinds:
 *
 * - A certificate authority (CA) can only sign certificates.
 * - A node certificate is valid for both server and client authentication, because peers dial each other. The node's
 *   hosts are subject alternative names. It has no common name, so it cannot log in as a SQL role.
 * - A client certificate is valid only for client authentication. Its common name is the role.
 *
 * A node distinguishes a peer's certificate from a client's by the server authentication usage.
 */
// @peculiar/x509 needs this polyfill while it loads.
import 'reflect-metadata';
import { KeyObject, createPrivateKey, type webcrypto } from 'node:crypto';
import net from 'node:net';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
  Name,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';

/** A certificate and its private key, both in PEM format. */
export interface IssuedPair {
  readonly certificate: string;
  readonly key: string;
}

export interface Lifetime {
  readonly nowMs: number;
  readonly days: number;
}

const KEY_ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256' };
const DAY_MS = 86_400_000;
/** Certificates are backdated so that hosts whose clocks are behind accept them. */
const BACKDATED_MS = DAY_MS;

export function issueAuthority(lifetime: Lifetime): Promise<IssuedPair> {
  // The date in the name lets operators tell successive CAs apart.
  const date = new Date(lifetime.nowMs).toISOString().slice(0, 10);
  return issue(undefined, lifetime, nameOf({ O: 'Quorate', CN: `authority of ${date}` }), [
    new BasicConstraintsExtension(true, undefined, true),
    new KeyUsagesExtension(KeyUsageFlags.keyCertSign, true),
  ]);
}

/** Issues a node certificate. `hosts` lists every name and IP address under which the node is reached. */
export function issueForNode(
  authority: IssuedPair,
  hosts: readonly string[],
  lifetime: Lifetime,
): Promise<IssuedPair> {
  return issue(authority, lifetime, nameOf({ O: 'Quorate', OU: 'node' }), [
    ...leafExtensions([ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth]),
    new SubjectAlternativeNameExtension(
      hosts.map((value) => ({ type: net.isIP(value) === 0 ? 'dns' : 'ip', value })),
    ),
  ]);
}

export function issueForClient(
  authority: IssuedPair,
  role: string,
  lifetime: Lifetime,
): Promise<IssuedPair> {
  const extensions = leafExtensions([ExtendedKeyUsage.clientAuth]);
  return issue(authority, lifetime, nameOf({ CN: role }), extensions);
}

function leafExtensions(purposes: ExtendedKeyUsage[]): Extension[] {
  return [
    new BasicConstraintsExtension(false, undefined, true),
    new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
    new ExtendedKeyUsageExtension(purposes),
  ];
}

/**
 * Issues a certificate for a new key. It expires no later than its CA, since it could not be verified after that.
 * Without `authority`, it is self-signed.
 */
async function issue(
  authority: IssuedPair | undefined,
  { nowMs, days }: Lifetime,
  subject: Name,
  extensions: readonly Extension[],
): Promise<IssuedPair> {
  const { publicKey, privateKey } = await crypto.subtle.generateKey(KEY_ALGORITHM, true, ['sign']);
  const issuer =
    authority === undefined
      ? { name: subject, publicKey, privateKey, untilMs: Infinity }
      : issuerOf(authority);
  const certificate = await X509CertificateGenerator.create({
    subject,
    publicKey,
    issuer: issuer.name,
    signingKey: issuer.privateKey,
    notBefore: new Date(nowMs - BACKDATED_MS),
    notAfter: new Date(Math.min(nowMs + days * DAY_MS, issuer.untilMs)),
    extensions: [
      ...extensions,
      await SubjectKeyIdentifierExtension.create(publicKey),
      await AuthorityKeyIdentifierExtension.create(issuer.publicKey),
    ],
  });
  return {
    certificate: `${certificate.toString('pem')}\n`,
    key: KeyObject.from(privateKey).export({ type: 'pkcs8', format: 'pem' }),
  };
}

function issuerOf({ certificate, key }: IssuedPair) {
  const { subjectName, publicKey, notAfter } = new X509Certificate(certificate);
  const algorithm = { ...(publicKey.algorithm as webcrypto.Algorithm), hash: 'SHA-256' };
  const privateKey = createPrivateKey(key).toCryptoKey(algorithm, false, ['sign']);
  return { name: subjectName, publicKey, privateKey, untilMs: notAfter.getTime() };
}

/** Each value names its string type, because the library would interpret `#`, `\` and quotes in a plain string. */
function nameOf(attributes: Readonly<Record<string, string>>): Name {
  return new Name(
    Object.entries(attributes).map(([type, utf8String]) => ({ [type]: [{ utf8String }] })),
  );
}
