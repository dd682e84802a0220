/**
 * AES-256-GCM for backups. Each manifest has a random data key, which its header stores wrapped by a named key from the
 * node's configuration. Each file has its own key, derived from the data key and the file's name, and the nonce is the
 * block's number. A block therefore cannot be moved to another position or file.
 */
import { createCipheriv, createDecipheriv, createHash, createHmac } from 'node:crypto';

export const KEY_BYTES = 32;
export const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const NO_BYTES = new Uint8Array(0);

export interface NamedKey {
  readonly name: string;
  readonly bytes: Uint8Array;
}

export function sha256(bytes: Uint8Array): Buffer {
  return createHash('sha256').update(bytes).digest();
}

function encrypt(key: Uint8Array, nonce: Uint8Array, plain: Uint8Array, extra: Uint8Array): Buffer {
  const cipher = createCipheriv('aes-256-gcm', key, nonce).setAAD(extra);
  return Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
}

function decrypt(
  key: Uint8Array,
  nonce: Uint8Array,
  sealed: Buffer,
  extra: Uint8Array,
): Buffer | undefined {
  try {
    const decipher = createDecipheriv('aes-256-gcm', key, nonce, { authTagLength: TAG_BYTES });
    decipher.setAAD(extra).setAuthTag(sealed.subarray(-TAG_BYTES));
    const plain = decipher.update(sealed.subarray(0, -TAG_BYTES));
    decipher.final();
    return plain;
  } catch {
    return undefined;
  }
}

export function wrapKey(key: Uint8Array, nonce: Uint8Array, dataKey: Uint8Array): string {
  return Buffer.concat([nonce, encrypt(key, nonce, dataKey, NO_BYTES)]).toString('base64');
}

/** Returns undefined if `key` is not the key that wrapped the data key. */
export function unwrapKey(key: Uint8Array, wrapped: string): Buffer | undefined {
  const bytes = Buffer.from(wrapped, 'base64');
  return decrypt(key, bytes.subarray(0, NONCE_BYTES), bytes.subarray(NONCE_BYTES), NO_BYTES);
}

/** Encrypts and decrypts the blocks of one file. Without a data key, it leaves them unchanged. */
export class FileCipher {
  readonly #key: Buffer | undefined;

  constructor(dataKey: Uint8Array | undefined, file: string) {
    this.#key = dataKey && createHmac('sha256', dataKey).update(file).digest();
  }

  /** `extra` is authenticated but not included in the result. */
  seal(block: number, plain: Buffer, extra: Uint8Array = NO_BYTES): Buffer {
    return this.#key === undefined ? plain : encrypt(this.#key, nonceOf(block), plain, extra);
  }

  /** Returns undefined if the authentication fails. */
  open(block: number, sealed: Buffer, extra: Uint8Array = NO_BYTES): Buffer | undefined {
    return this.#key === undefined ? sealed : decrypt(this.#key, nonceOf(block), sealed, extra);
  }
}

function nonceOf(block: number): Buffer {
  const nonce = Buffer.alloc(NONCE_BYTES);
  nonce.writeUInt32BE(block, NONCE_BYTES - 4);
  return nonce;
}
