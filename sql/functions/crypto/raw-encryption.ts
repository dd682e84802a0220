/**
 * pgcrypto's raw `encrypt` and `decrypt`. They apply a cipher directly, with no key derivation and no integrity check.
 */
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CipherName } from './block-ciphers.ts';
import { blockCipher, cryptoError } from './block-ciphers.ts';

const METHOD = /^(aes|rijndael|bf|blowfish)(?:-(cbc|ecb))?(?:\/pad:(pkcs|none))?$/;
const OTHER_METHOD = /^(3?des3?|cast5|bf-cfb|blowfish-cfb)\b/;
const AES_KEY_BYTES = [16, 24, 32];
const BLOWFISH_KEY_BYTES_MAX = 56;

export interface RawCall {
  readonly data: Uint8Array;
  readonly key: Uint8Array;
  /** The initialization vector. It is padded with zeros, so an empty one means all zeros. */
  readonly iv: Uint8Array;
  /** The algorithm, mode and padding, such as `aes-cbc/pad:pkcs`. */
  readonly method: string;
}

export function rawCrypt(way: 'encrypt' | 'decrypt', call: RawCall): Uint8Array {
  const { data, key, iv, method } = call;
  const [, algorithm, mode, padding] = METHOD.exec(method.toLowerCase()) ?? [];
  if (algorithm === undefined) throw unknownMethod(method);
  const name = algorithm.startsWith('b') ? 'bf' : 'aes';
  const cipher = blockCipher(name, fitted(key, keyBytes(name, key.length)));
  const { blockBytes } = cipher;
  const start = mode === 'ecb' ? undefined : fitted(iv, blockBytes);
  const isPadded = padding !== 'none';
  const count = isPadded && way === 'encrypt' ? blockBytes - (data.length % blockBytes) : 0;
  const whole = Buffer.concat([data, Buffer.alloc(count, count)]);
  const out = whole.length % blockBytes === 0 ? cipher.cbcOrEcb(way, whole, start) : undefined;
  const result = isPadded && way === 'decrypt' ? out && unpadded(out, blockBytes) : out;
  if (result !== undefined) return result;
  const which = call.iv === NO_IV ? way : `${way}_iv`;
  throw cryptoError(`${which} error: ${way === 'encrypt' ? 'En' : 'De'}cryption failed`);
}

/** The initialization vector passed by the functions that have no such argument. */
export const NO_IV = new Uint8Array(0);

function keyBytes(name: CipherName, given: number): number {
  if (name === 'bf') return Math.min(given, BLOWFISH_KEY_BYTES_MAX);
  return AES_KEY_BYTES.find((count) => count >= given) ?? Math.max(...AES_KEY_BYTES);
}

/** Truncates `bytes` or pads them with zeros to `length`. */
function fitted(bytes: Uint8Array, length: number): Uint8Array {
  return Buffer.concat([bytes, Buffer.alloc(length)]).subarray(0, length);
}

/** Removes PKCS#7 padding. Returns undefined if the padding is invalid. */
function unpadded(bytes: Uint8Array, blockBytes: number): Uint8Array | undefined {
  const count = bytes.at(-1) ?? 0;
  const isPadding = count > 0 && count <= blockBytes;
  if (!isPadding || bytes.subarray(-count).some((byte) => byte !== count)) return undefined;
  return bytes.subarray(0, -count);
}

function unknownMethod(method: string): SqlError {
  if (OTHER_METHOD.test(method.toLowerCase())) {
    return notSupported(
      `cipher "${method}" is not supported`,
      'The supported ciphers are aes and bf.',
    );
  }
  const message = `Cannot use "${method}": No such cipher algorithm`;
  return new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
}
