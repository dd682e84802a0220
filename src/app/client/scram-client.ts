/**
 * The client side of SCRAM-SHA-256 authentication (RFC 5802 and 7677). The client proves that it knows the password
 * without sending it, and verifies the server's proof in return.
 */
import { createHash, createHmac, pbkdf2, randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import { saslprep } from '../../../base/saslprep.ts';

const NONCE_BYTES = 18;
const KEY_BYTES = 32;
/** PostgreSQL's default is 4096. A far higher count would occupy a thread for minutes. */
const ITERATIONS_MAX = 10_000_000;

export class ScramClient {
  readonly #password: string;
  readonly #nonce = randomBytes(NONCE_BYTES).toString('base64');
  readonly #binding: Uint8Array | undefined;
  /** The GS2 header, which says whether the client uses channel binding. */
  readonly #header: string;
  #proofOfServer: string | undefined;
  #isUnfinished = false;

  /** `binding` is the TLS connection's `tls-server-end-point`, for SCRAM-SHA-256-PLUS. */
  constructor(password: string, binding?: Uint8Array) {
    this.#password = password;
    this.#binding = binding;
    this.#header = binding === undefined ? 'n,,' : 'p=tls-server-end-point,,';
  }

  /** Whether an exchange has begun and the server has not yet proved that it knows the password. */
  get isUnfinished(): boolean {
    return this.#isUnfinished;
  }

  first(): string {
    this.#isUnfinished = true;
    return this.#header + this.#bare();
  }

  /** Computes the client-final message from the server-first message. */
  async final(message: string): Promise<string> {
    const [, nonce = '', salt = '', iterations = ''] =
      /^r=([^,]+),s=([^,]+),i=(\d+)/.exec(message) ?? [];
    if (!nonce.startsWith(this.#nonce))
      throw new Error('SCRAM authentication failed: the server returned the wrong nonce');
    if (Number(iterations) > ITERATIONS_MAX)
      throw new Error('SCRAM authentication failed: the server asks for too many iterations');
    const salted = await promisify(pbkdf2)(
      saslprep(this.#password),
      Buffer.from(salt, 'base64'),
      Number(iterations),
      KEY_BYTES,
      'sha256',
    );
    const clientKey = hmac(salted, 'Client Key');
    const channel = Buffer.concat([Buffer.from(this.#header), this.#binding ?? Buffer.of()]);
    const withoutProof = `c=${channel.toString('base64')},r=${nonce}`;
    const signed = [this.#bare(), message, withoutProof].join(',');
    const signature = hmac(createHash('sha256').update(clientKey).digest(), signed);
    const proof = Buffer.from(clientKey.map((byte, i) => byte ^ (signature[i] ?? 0)));
    this.#proofOfServer = hmac(hmac(salted, 'Server Key'), signed).toString('base64');
    return `${withoutProof},p=${proof.toString('base64')}`;
  }

  /** Finishes the exchange if the server's signature in the server-final message is correct. */
  check(message: string): void {
    if (this.#proofOfServer === undefined) return;
    if (message === `v=${this.#proofOfServer}`) this.#isUnfinished = false;
  }

  /**
   * Returns the client-first message without its header. The user name is empty, because the server uses the one from
   * the startup message.
   */
  #bare(): string {
    return `n=,r=${this.#nonce}`;
  }
}

function hmac(key: Uint8Array, text: string): Buffer {
  return createHmac('sha256', key).update(text).digest();
}
