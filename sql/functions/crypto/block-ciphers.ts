/** The block ciphers of pgcrypto (AES and Blowfish), and the modes of operation ECB, CBC and CFB. */
import { createCipheriv, createDecipheriv } from 'node:crypto';
import { SqlError } from '../../errors/sql-error.ts';
import { blowfish } from './bcrypt.ts';

type Way = 'encrypt' | 'decrypt';

/** A keyed block cipher. The initialization vector `start` has one block. */
export interface BlockCipher {
  readonly blockBytes: number;
  /** Transforms whole blocks in CBC mode, or in ECB mode if `start` is undefined. */
  cbcOrEcb(way: Way, data: Uint8Array, start: Uint8Array | undefined): Buffer;
  /** Transforms data of any length in CFB mode. `start` defaults to zeros. */
  cfb(way: Way, data: Uint8Array, start?: Uint8Array): Buffer;
}

export type CipherName = 'aes' | 'bf';

/** Builds pgcrypto's error (39000) for an invalid key, option or message. */
export function cryptoError(message: string): SqlError {
  return new SqlError('39000', message);
}

/** Creates a cipher with the given key. An AES key must have 16, 24 or 32 bytes. */
export function blockCipher(name: CipherName, key: Uint8Array): BlockCipher {
  return name === 'bf' ? blowfishCipher(key) : aesCipher(key);
}

function aesCipher(key: Uint8Array): BlockCipher {
  const blockBytes = 16;
  const run = (mode: string, way: Way, data: Uint8Array, start: Uint8Array | null): Buffer => {
    const create = way === 'encrypt' ? createCipheriv : createDecipheriv;
    return create(`aes-${key.length * 8}-${mode}`, key, start)
      .setAutoPadding(false)
      .update(data);
  };
  return {
    blockBytes,
    cbcOrEcb: (way, data, start) =>
      run(start === undefined ? 'ecb' : 'cbc', way, data, start ?? null),
    cfb: (way, data, start = new Uint8Array(blockBytes)) => run('cfb', way, data, start),
  };
}

/** OpenSSL has Blowfish only in its legacy provider, which Node.js does not load. */
function blowfishCipher(key: Uint8Array): BlockCipher {
  const blockBytes = 8;
  const cipher = blowfish(key);
  const block = new Uint8Array(blockBytes);
  return {
    blockBytes,
    cbcOrEcb(way, data, start) {
      const out = Buffer.alloc(data.length);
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
    },
    cfb(way, data, start = new Uint8Array(blockBytes)) {
      const out = Buffer.from(data);
      block.set(start);
      for (let at = 0; at < data.length; at += blockBytes) {
        cipher.encrypt(block);
        xorInto(out.subarray(at, at + blockBytes), block);
        block.set((way === 'encrypt' ? out : data).subarray(at, at + blockBytes));
      }
      return out;
    },
  };
}

function xorInto(into: Uint8Array, other: Uint8Array): void {
  for (let i = 0; i < into.length; i++) into[i] = (into[i] ?? 0) ^ (other[i] ?? 0);
}
