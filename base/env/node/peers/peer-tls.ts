/**
 * Mutual TLS 1.3 between nodes. Each end checks three things about the other's certificate: that one of the cluster's
 * CAs signed it, that it is a node certificate, and that it is valid for that member's known host. Impersonating a node
 * therefore requires the private key for its host.
 */
import type { X509Certificate } from 'node:crypto';
import type net from 'node:net';
import tls from 'node:tls';
import {
  formatTime,
  hostsOf,
  isValidForHost,
  isNodeCertificate,
  nameOf,
} from '../net/certificate-files.ts';

export interface PeerCertificates {
  /** The current TLS options. A reload replaces the object, so a change can be detected by identity. */
  readonly forPeers: tls.SecureContextOptions;
}

/** The first byte that a TLS client sends. */
export const TLS_HANDSHAKE = 0x16;

/**
 * Disables the automatic checks. Both ends verify the certificate themselves, so that they can describe a problem
 * clearly and report it to the other end.
 */
const CHECKED_LATER = { rejectUnauthorized: false, checkServerIdentity: () => undefined };

/**
 * Returns a function that starts TLS on an accepted connection and passes the result to `onSecure`. A connection that
 * starts without TLS goes to `onPlain`, which may send a refusal but must not trust anything it receives.
 */
export function tlsAcceptor(
  certificates: PeerCertificates,
  handlers: {
    readonly onSecure: (socket: tls.TLSSocket) => void;
    readonly onPlain: (socket: net.Socket) => void;
  },
): (socket: net.Socket) => void {
  let inForce = certificates.forPeers;
  const options = { ...inForce, ...CHECKED_LATER, requestCert: true };
  const server = tls.createServer(options, handlers.onSecure);
  return (socket) => {
    socket.once('data', (first: Buffer) => {
      if (first[0] !== TLS_HANDSHAKE) {
        handlers.onPlain(socket);
        socket.emit('data', first);
        return;
      }
      if (certificates.forPeers !== inForce) {
        inForce = certificates.forPeers;
        server.setSecureContext(inForce);
      }
      socket.pause();
      socket.unshift(first);
      server.emit('connection', socket);
    });
  };
}

/** Opens a TLS connection. After 'secureConnect', the caller must still verify the peer with `certificateProblem`. */
export function connectSecurely(
  { forPeers }: PeerCertificates,
  target: Pick<tls.ConnectionOptions, 'host' | 'port' | 'lookup'>,
): tls.TLSSocket {
  const socket = tls.connect({ ...forPeers, ...CHECKED_LATER, ...target });
  return socket.setNoDelay(true).setKeepAlive(true);
}

/**
 * Verifies the peer's certificate. Returns the reason for rejecting it, worded to make sense in both nodes' logs, or
 * undefined if it is valid.
 */
export function certificateProblem(
  socket: tls.TLSSocket,
  of: {
    /** The peer's name for messages, such as `node 2`. */
    readonly other: string;
    readonly self: string;
    /** The peer's host as the cluster knows it. If undefined, the host name is not checked. */
    readonly host: string | undefined;
  },
): string | undefined {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) {
    return `${of.other} presented no certificate: start it with --certs DIR`;
  }
  const whose = `the certificate of ${of.other}`;
  // `authorizationError` is typed as an `Error`, but its value is an error code string.
  const code = socket.authorized ? undefined : String(socket.authorizationError);
  if (code !== undefined && code !== 'INVALID_PURPOSE') {
    return `${whose} ${chainProblem(code, certificate, of.self)}`;
  }
  if (code !== undefined || !isNodeCertificate(certificate)) {
    return `${whose} is not a node certificate: create one with "quorate cert node"`;
  }
  if (of.host !== undefined && !isValidForHost(certificate, of.host)) {
    return `${whose} is for ${hostsOf(certificate)}, but ${of.self} knows that node as ${of.host}`;
  }
  return undefined;
}

function chainProblem(code: string, certificate: X509Certificate, self: string): string {
  switch (code) {
    case 'CERT_HAS_EXPIRED':
      return `or of its CA has expired according to the clock of ${self}: renew the certificate, or correct the clock`;
    case 'CERT_NOT_YET_VALID': {
      const begin = formatTime(Date.parse(certificate.validFrom));
      return `is not valid before ${begin} according to the clock of ${self}: correct the clock`;
    }
    default:
      return `was signed by "${nameOf(certificate.issuer)}", which ${self} does not trust: all nodes need the same ca.crt`;
  }
}
