/**
 * The client's half of SCRAM-SHA-256 (RFC 5802 and 7677): it shows that it knows the password without sending it, and
 * learns whether the server knows it, too.
 */
import { createHash, createHmac, pbkdf2, randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import { saslprep } from '../base/saslprep.ts';

const NONCE_BYTES = 18;
const KEY_BYTES = 32;
/** "I do not bind the exchange to the connection." */
const HEADER = 'n,,';

export class ScramClient {
  readonly #password: string;
  readonly #nonce = randomBytes(NONCE_BYTES).toString('base64');
  #proofOfServer = '';

  constructor(password: string) {
    this.#password = password;
  }

  first(): string {
    return HEADER + this.#bare();
  }

  /** The answer to the server's first message. */
  async final(message: string): Promise<string> {
    const [, nonce = '', salt = '', iterations = ''] =
      /^r=([^,]+),s=([^,]+),i=(\d+)/.exec(message) ?? [];
    if (!nonce.startsWith(this.#nonce)) throw new Error('the server answers somebody else');
    const salted = await promisify(pbkdf2)(
      saslprep(this.#password),
      Buffer.from(salt, 'base64'),
      Number(iterations),
      KEY_BYTES,
      'sha256',
    );
    const clientKey = hmac(salted, 'Client Key');
    const withoutProof = `c=${Buffer.from(HEADER).toString('base64')},r=${nonce}`;
    const signed = [this.#bare(), message, withoutProof].join(',');
    const signature = hmac(createHash('sha256').update(clientKey).digest(), signed);
    const proof = Buffer.from(clientKey.map((byte, i) => byte ^ (signature[i] ?? 0)));
    this.#proofOfServer = hmac(hmac(salted, 'Server Key'), signed).toString('base64');
    return `${withoutProof},p=${proof.toString('base64')}`;
  }

  /** Throws when the server does not know the password. */
  check(message: string): void {
    if (message !== `v=${this.#proofOfServer}`) {
      throw new Error('the server does not know the password: it is not the one it pretends to be');
    }
  }

  /** The name counts that the connection began with. */
  #bare(): string {
    return `n=,r=${this.#nonce}`;
  }
}

function hmac(key: Uint8Array, text: string): Buffer {
  return createHmac('sha256', key).update(text).digest();
}
