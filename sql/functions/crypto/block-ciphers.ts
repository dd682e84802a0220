/** The block ciphers of pgcrypto (AES and Blowfish), and the modes of operation ECB, CBC and CFB. */
import { unsafe as aesBlocks } from '@noble/ciphers/aes.js';
import { SqlError } from '../../errors/sql-error.ts';
import { blowfish } from './bcrypt.ts';

/** A keyed block cipher. `encrypt` and `decrypt` transform exactly one block in place. */
export interface BlockCipher {
  readonly blockBytes: number;
  encrypt(block: Uint8Array): void;
  decrypt(block: Uint8Array): void;
}

export type CipherName = 'aes' | 'bf';

/** Builds pgcrypto's error (39000) for an invalid key, option or message. */
export function cryptoError(message: string): SqlError {
  return new SqlError('39000', message);
}

/** Creates a cipher with the given key. An AES key must have 16, 24 or 32 bytes. */
export function blockCipher(name: CipherName, key: Uint8Array): BlockCipher {
  if (name === 'bf') return { blockBytes: 8, ...blowfish(key) };
  const own = Uint8Array.from(key);
  const forward = aesBlocks.expandKeyLE(own);
  let backward: ReturnType<typeof aesBlocks.expandKeyDecLE> | undefined;
  return {
    blockBytes: 16,
    encrypt: (block) => aesBlocks.encryptBlock(forward, block),
    decrypt: (block) => aesBlocks.decryptBlock((backward ??= aesBlocks.expandKeyDecLE(own)), block),
  };
}

/**
 * Encrypts or decrypts whole blocks in CBC mode with the initialization vector `start`, or in ECB mode if that is
 * undefined.
 */
export function cbcOrEcb(
  cipher: BlockCipher,
  way: 'encrypt' | 'decrypt',
  data: Uint8Array,
  start: Uint8Array | undefined,
): Buffer {
  const { blockBytes } = cipher;
  const out = Buffer.alloc(data.length);
  const block = new Uint8Array(blockBytes);
  let before = start;
  for (let at = 0; at < data.length; at += blockBytes) {
    block.set(data.subarray(at, at + blockBytes));
    if (way === 'encrypt' && before !== undefined) xorInto(block, before);
    cipher[way](block);
    if (way === 'decrypt' && before !== undefined) xorInto(block, before);
    out.set(block, at);
    before &&= (way === 'encrypt' ? out : data).subarray(at, at + blockBytes);
  }
  return out;
}

/** Encrypts or decrypts data of any length in CFB mode. The initialization vector `start` defaults to zeros. */
export function cfb(
  cipher: BlockCipher,
  way: 'encrypt' | 'decrypt',
  data: Uint8Array,
  start: Uint8Array = new Uint8Array(0),
): Buffer {
  const { blockBytes } = cipher;
  const out = Buffer.from(data);
  const block = new Uint8Array(blockBytes);
  block.set(start);
  for (let at = 0; at < data.length; at += blockBytes) {
    cipher.encrypt(block);
    xorInto(out.subarray(at, at + blockBytes), block);
    block.set((way === 'encrypt' ? out : data).subarray(at, at + blockBytes));
  }
  return out;
}

function xorInto(into: Uint8Array, other: Uint8Array): void {
  for (let i = 0; i < into.length; i++) into[i] = (into[i] ?? 0) ^ (other[i] ?? 0);
}
