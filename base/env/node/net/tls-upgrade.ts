/**
 * Upgrades a SQL client's plaintext connection to TLS, and reports the negotiated parameters. A client certificate is
 * requested but not required, because the authentication rules decide which clients need one.
 */
import type { X509Certificate } from 'node:crypto';
import { createHash } from 'node:crypto';
import type net from 'node:net';
import tls from 'node:tls';
import type { ClientCertificate, Encryption } from '../../sockets.ts';
import { withoutNodeAdvice } from './node-advice.ts';

/** The server's certificates. Read the fields for each connection, because they change on reload. */
export interface ServerCertificates {
  readonly forClients: tls.SecureContext;
  readonly own: X509Certificate;
}

/**
 * Starts the TLS handshake. `received` holds bytes already read from the socket. The socket must have no 'data'
 * listeners left. `protocols` are offered through ALPN, in the order of preference.
 */
export function beginTls(
  socket: net.Socket,
  received: Uint8Array,
  secureContext: tls.SecureContext,
  protocols: readonly string[],
): tls.TLSSocket {
  socket.pause();
  if (received.length > 0) socket.unshift(received);
  return new tls.TLSSocket(socket, {
    isServer: true,
    secureContext,
    requestCert: true,
    rejectUnauthorized: false,
    ALPNProtocols: [...protocols],
  });
}

/** Returns the parameters of a connection whose handshake has completed. */
export function encryptionOf(socket: tls.TLSSocket, own: X509Certificate): Encryption {
  return {
    version: socket.getProtocol() ?? '',
    cipher: socket.getCipher().name,
    protocol: socket.alpnProtocol === false ? undefined : (socket.alpnProtocol ?? undefined),
    binding: bindingOf(own),
    client: clientOf(socket),
  };
}

function clientOf(socket: tls.TLSSocket): ClientCertificate | undefined {
  if (socket.getPeerX509Certificate() === undefined) return undefined;
  const name: unknown = socket.getPeerCertificate().subject.CN;
  return { name: typeof name === 'string' ? name : undefined, problem: problemOf(socket) };
}

interface Inner {
  /** Returns null if the certificate chain is valid. */
  verifyError(): (Error & { code?: string }) | null | undefined;
}

/**
 * Returns why the client's certificate is invalid, using the same internal call as Node.js's own TLS server. If that
 * call is unavailable, no certificate is trusted.
 */
function problemOf(socket: tls.TLSSocket): string | undefined {
  const { _handle: inner } = socket as unknown as { _handle?: Partial<Inner> | null };
  if (typeof inner?.verifyError !== 'function') return 'it cannot be verified';
  const error = inner.verifyError();
  return error ? withoutNodeAdvice(error.message) : undefined;
}

/**
 * Computes the `tls-server-end-point` channel binding of RFC 5929. It hashes the certificate with its signature's hash
 * function, or with SHA-256 in place of MD5 and SHA-1.
 */
export function bindingOf({ raw }: { readonly raw: Buffer }): Uint8Array | undefined {
  const hash = HASHES.get(signatureOf(raw));
  return hash === undefined ? undefined : createHash(hash).update(raw).digest();
}

/**
 * The channel binding hash for each RSA and ECDSA signature algorithm, keyed by its OID in hex. Other algorithms, such
 * as EdDSA, have no separate hash function.
 */
const HASHES: ReadonlyMap<string, string> = new Map([
  ['2a864886f70d010104', 'sha256'], // RSA with MD5
  ['2a864886f70d010105', 'sha256'], // RSA with SHA-1
  ['2a864886f70d01010e', 'sha224'],
  ['2a864886f70d01010b', 'sha256'],
  ['2a864886f70d01010c', 'sha384'],
  ['2a864886f70d01010d', 'sha512'],
  ['2a8648ce3d0401', 'sha256'], // ECDSA with SHA-1
  ['2a8648ce3d040301', 'sha224'],
  ['2a8648ce3d040302', 'sha256'],
  ['2a8648ce3d040303', 'sha384'],
  ['2a8648ce3d040304', 'sha512'],
]);

/**
 * Returns the OID of a certificate's signature algorithm, in hex. The ASN.1 layout is `SEQUENCE { tbsCertificate,
 * signatureAlgorithm SEQUENCE { algorithm, ... }, ... }`.
 */
function signatureOf(der: Buffer): string {
  const signed = partAt(der, partAt(der, 0).start);
  const { start, end } = partAt(der, partAt(der, signed.end).start);
  return der.toString('hex', start, end);
}

/** Returns the start and end offsets of the contents of the DER element at `offset`. */
function partAt(der: Buffer, offset: number): { start: number; end: number } {
  const short = der[offset + 1] ?? 0;
  if (short < 0x80) return { start: offset + 2, end: offset + 2 + short };
  const start = offset + 2 + (short & 0x7f);
  return { start, end: start + der.readUIntBE(offset + 2, short & 0x7f) };
}
