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
import type { KeyObject } from 'node:crypto';
import {
  X509Certificate,
  createHash,
  createPrivateKey,
  generateKeyPairSync,
  randomBytes,
  sign,
} from 'node:crypto';
import net from 'node:net';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import {
  AlgorithmIdentifier,
  AttributeTypeAndValue,
  AttributeValue,
  AuthorityKeyIdentifier,
  BasicConstraints,
  Certificate,
  ExtendedKeyUsage,
  Extension,
  Extensions,
  GeneralName,
  KeyIdentifier,
  KeyUsage,
  KeyUsageFlags,
  Name,
  RelativeDistinguishedName,
  SubjectAlternativeName,
  SubjectKeyIdentifier,
  SubjectPublicKeyInfo,
  TBSCertificate,
  Validity,
  Version,
  id_ce_authorityKeyIdentifier,
  id_ce_basicConstraints,
  id_ce_extKeyUsage,
  id_ce_keyUsage,
  id_ce_subjectAltName,
  id_ce_subjectKeyIdentifier,
  id_kp_clientAuth,
  id_kp_serverAuth,
} from '@peculiar/asn1-x509';

/** A certificate and its private key, both in PEM format. */
export interface IssuedPair {
  readonly certificate: string;
  readonly key: string;
}

export interface Lifetime {
  readonly nowMs: number;
  readonly days: number;
}

const ORGANIZATION = '2.5.4.10';
const ORGANIZATIONAL_UNIT = '2.5.4.11';
const COMMON_NAME = '2.5.4.3';
const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2';
const SERIAL_BYTES = 16;
const DAY_MS = 86_400_000;
/** Certificates are backdated so that hosts whose clocks are behind accept them. */
const BACKDATED_MS = DAY_MS;
const PEM_LINE = /.{1,64}/g;

export function issueAuthority({ nowMs, days }: Lifetime): IssuedPair {
  const { publicKey, privateKey } = newKeys();
  // The date in the name lets operators tell successive CAs apart.
  const date = new Date(nowMs).toISOString().slice(0, 10);
  const name = nameOf([
    [ORGANIZATION, 'Quorate'],
    [COMMON_NAME, `authority of ${date}`],
  ]);
  const certificate = signed(
    {
      subject: name,
      publicKey,
      untilMs: nowMs + days * DAY_MS,
      extensions: [
        extension(id_ce_basicConstraints, new BasicConstraints({ cA: true }), true),
        extension(id_ce_keyUsage, new KeyUsage(KeyUsageFlags.keyCertSign), true),
      ],
    },
    { name, publicKey, privateKey },
    nowMs,
  );
  return { certificate, key: pemOfKey(privateKey) };
}

/** Issues a node certificate. `hosts` lists every name and IP address under which the node is reached. */
export function issueForNode(
  authority: IssuedPair,
  hosts: readonly string[],
  lifetime: Lifetime,
): IssuedPair {
  const names = hosts.map((host) =>
    net.isIP(host) === 0
      ? new GeneralName({ dNSName: host })
      : new GeneralName({ iPAddress: host }),
  );
  return issue(authority, lifetime, {
    subject: nameOf([
      [ORGANIZATION, 'Quorate'],
      [ORGANIZATIONAL_UNIT, 'node'],
    ]),
    purposes: [id_kp_serverAuth, id_kp_clientAuth],
    extensions: [extension(id_ce_subjectAltName, new SubjectAlternativeName(names))],
  });
}

export function issueForClient(
  authority: IssuedPair,
  role: string,
  lifetime: Lifetime,
): IssuedPair {
  return issue(authority, lifetime, {
    subject: nameOf([[COMMON_NAME, role]]),
    purposes: [id_kp_clientAuth],
    extensions: [],
  });
}

interface Holder {
  readonly subject: Name;
  readonly purposes: readonly string[];
  readonly extensions: readonly Extension[];
}

/** Issues a certificate that expires no later than its CA, since it could not be verified after that. */
function issue(
  authority: IssuedPair,
  { nowMs, days }: Lifetime,
  { subject, purposes, extensions }: Holder,
): IssuedPair {
  const { publicKey, privateKey } = newKeys();
  const issuer = new X509Certificate(authority.certificate);
  const { tbsCertificate } = AsnConvert.parse(issuer.raw, Certificate);
  const usage = new KeyUsage(KeyUsageFlags.digitalSignature);
  const certificate = signed(
    {
      subject,
      publicKey,
      untilMs: Math.min(nowMs + days * DAY_MS, Date.parse(issuer.validTo)),
      extensions: [
        extension(id_ce_basicConstraints, new BasicConstraints(), true),
        extension(id_ce_keyUsage, usage, true),
        extension(id_ce_extKeyUsage, new ExtendedKeyUsage([...purposes])),
        ...extensions,
      ],
    },
    {
      name: tbsCertificate.subject,
      publicKey: issuer.publicKey,
      privateKey: createPrivateKey(authority.key),
    },
    nowMs,
  );
  return { certificate, key: pemOfKey(privateKey) };
}

function signed(
  of: {
    subject: Name;
    publicKey: KeyObject;
    untilMs: number;
    extensions: readonly Extension[];
  },
  by: { name: Name; publicKey: KeyObject; privateKey: KeyObject },
  nowMs: number,
): string {
  const algorithm = new AlgorithmIdentifier({ algorithm: ECDSA_WITH_SHA256 });
  const issuerId = new AuthorityKeyIdentifier({
    keyIdentifier: new KeyIdentifier(keyIdOf(by.publicKey)),
  });
  const tbsCertificate = new TBSCertificate({
    version: Version.v3,
    serialNumber: newSerial(),
    signature: algorithm,
    issuer: by.name,
    validity: new Validity({
      notBefore: new Date(nowMs - BACKDATED_MS),
      notAfter: new Date(of.untilMs),
    }),
    subject: of.subject,
    subjectPublicKeyInfo: AsnConvert.parse(spkiOf(of.publicKey), SubjectPublicKeyInfo),
    extensions: new Extensions([
      ...of.extensions,
      extension(id_ce_subjectKeyIdentifier, new SubjectKeyIdentifier(keyIdOf(of.publicKey))),
      extension(id_ce_authorityKeyIdentifier, issuerId),
    ]),
  });
  const signature = sign('sha256', new Uint8Array(AsnConvert.serialize(tbsCertificate)), {
    key: by.privateKey,
    dsaEncoding: 'der',
  });
  const whole = new Certificate({
    tbsCertificate,
    signatureAlgorithm: algorithm,
    signatureValue: arrayOf(signature),
  });
  const lines = Buffer.from(AsnConvert.serialize(whole)).toString('base64').match(PEM_LINE) ?? [];
  return ['-----BEGIN CERTIFICATE-----', ...lines, '-----END CERTIFICATE-----', ''].join('\n');
}

function newKeys(): { publicKey: KeyObject; privateKey: KeyObject } {
  return generateKeyPairSync('ec', { namedCurve: 'P-256' });
}

function pemOfKey(key: KeyObject): string {
  return key.export({ type: 'pkcs8', format: 'pem' }).toString();
}

function spkiOf(key: KeyObject): Buffer {
  return key.export({ type: 'spki', format: 'der' });
}

/** Computes a key identifier as RFC 5280 suggests: the SHA-1 hash of the public key's bits. */
function keyIdOf(key: KeyObject): ArrayBuffer {
  const { subjectPublicKey } = AsnConvert.parse(spkiOf(key), SubjectPublicKeyInfo);
  return arrayOf(createHash('sha1').update(new Uint8Array(subjectPublicKey)).digest());
}

/** Returns a random serial number that is positive and has no leading zero byte. */
function newSerial(): ArrayBuffer {
  const bytes = randomBytes(SERIAL_BYTES);
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return arrayOf(bytes);
}

function arrayOf(bytes: Uint8Array): ArrayBuffer {
  return new Uint8Array(bytes).buffer;
}

function extension(id: string, value: object, critical = false): Extension {
  const extnValue = new OctetString(AsnConvert.serialize(value));
  return new Extension({ extnID: id, critical, extnValue });
}

function nameOf(parts: readonly (readonly [type: string, value: string])[]): Name {
  return new Name(
    parts.map(([type, value]) => {
      const attribute = new AttributeValue({ utf8String: value });
      return new RelativeDistinguishedName([new AttributeTypeAndValue({ type, value: attribute })]);
    }),
  );
}
