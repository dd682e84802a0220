/**
 * Helps a client that connects to the wrong one of a node's three ports (SQL, HTTP and peer). The client's first bytes
 * reveal its protocol, and it gets an error message in that protocol. The mistake is also logged.
 */

export type Protocol = 'sql' | 'http';

/**
 * The SQL and peer protocols begin with a length. Read as a length, these bytes would be too large, so they identify
 * HTTP.
 */
const HTTP_METHODS: readonly string[] = ['GET ', 'HEAD', 'POST', 'PUT ', 'DELE', 'OPTI', 'PRI '];
const SSL_REQUEST = 80877103;
const GSSENC_REQUEST = 80877104;
const NO = Uint8Array.of(0x4e);

/**
 * Detects the protocol from a client's first bytes. Returns undefined if it is neither SQL nor HTTP, or if there are
 * too few bytes.
 */
export function protocolOf(first: Buffer): Protocol | undefined {
  if (HTTP_METHODS.includes(first.toString('latin1', 0, 4))) return 'http';
  if (first.length < 8) return undefined;
  const code = first.readUInt32BE(4);
  return code >>> 16 === 3 || wantsEncryption(first) ? 'sql' : undefined;
}

/**
 * Builds the response to an SQL client's first message. A request for encryption is declined and the connection stays
 * open for the startup message. Any other message gets a fatal error, and `isLast` is true.
 */
export function answerToSql(
  message: Buffer,
  text: string,
  sqlState = '08P01',
): { readonly bytes: Uint8Array; readonly isLast: boolean } {
  if (wantsEncryption(message)) return { bytes: NO, isLast: false };
  const fields = ['SFATAL', 'VFATAL', `C${sqlState}`, `M${text}`].join('\0');
  const body = Buffer.from(`${fields}\0\0`);
  const head = Buffer.from('E\0\0\0\0');
  head.writeUInt32BE(body.length + 4, 1);
  return { bytes: Buffer.concat([head, body]), isLast: true };
}

export function answerToHttp(text: string, status = '400 Bad Request'): Buffer {
  const head = `HTTP/1.1 ${status}\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n`;
  return Buffer.from(`${head}${text}\n`);
}

function wantsEncryption(message: Buffer): boolean {
  const code = message.length < 8 ? 0 : message.readUInt32BE(4);
  return code === SSL_REQUEST || code === GSSENC_REQUEST;
}
