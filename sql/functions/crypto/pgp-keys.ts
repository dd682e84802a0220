/**
 * OpenPGP string-to-key (S2K) derivation of a key from a password (RFC 4880, section 3.7), and the supported cipher
 * codes.
 */
import { createHash } from 'node:crypto';
import type { DigestName } from './digests.ts';
import { notSupported } from '../../errors/sql-error.ts';
import type { Stepwise } from './bcrypt.ts';
import { atOnce } from './bcrypt.ts';
import type { RandomContext, WaitContext } from '../eval-context.ts';
import type { CipherName } from './block-ciphers.ts';
import { cryptoError } from './block-ciphers.ts';
import type { PacketReader } from './pgp-packets.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface PgpCipher {
  readonly code: number;
  readonly name: CipherName;
  readonly keyBytes: number;
}

/** An S2K specifier: the parameters for deriving a key from a password. */
export interface S2kSpecifier {
  /** The S2K mode: 0 is simple, 1 is salted, and 3 is iterated and salted. */
  readonly mode: number;
  readonly digest: number;
  /** The number of bytes to hash in mode 3, in its one-byte encoding (see `countOf`). */
  readonly coded: number;
}

export const SALT_BYTES = 8;
const DIGESTS = new Map<number, DigestName>([
  [1, 'md5'],
  [2, 'sha1'],
  [8, 'sha256'],
  [9, 'sha384'],
  [10, 'sha512'],
]);
const CIPHERS: readonly PgpCipher[] = [
  { code: 4, name: 'bf', keyBytes: 16 },
  { code: 7, name: 'aes', keyBytes: 16 },
  { code: 8, name: 'aes', keyBytes: 24 },
  { code: 9, name: 'aes', keyBytes: 32 },
];
const OTHER_CIPHERS = new Map([
  [2, '3des'],
  [3, 'cast5'],
]);
/** The number of bytes hashed between two yields. They take a few milliseconds. */
const STEP_BYTES = threshold('pgp-keys.STEP_BYTES', 256 * 1024, 1024);
const PIECE_BYTES = threshold('pgp-keys.PIECE_BYTES', 4096, 64);

export function cipherWithCode(code: number): PgpCipher {
  const found = CIPHERS.find((cipher) => cipher.code === code);
  if (found !== undefined) return found;
  const name = OTHER_CIPHERS.get(code);
  if (name === undefined) throw cryptoError('Unsupported cipher algorithm');
  throw notSupported(
    `cipher "${name}" is not supported`,
    'The supported ciphers are aes128, aes192, aes256 and bf.',
  );
}

export function countOf(coded: number): number {
  return (16 + (coded & 15)) * 2 ** ((coded >> 4) + 6);
}

export function encodeS2k({ mode, digest, coded }: S2kSpecifier, salt: Uint8Array): Buffer {
  return Buffer.of(mode, digest, ...salt, ...(mode === 3 ? [coded] : []));
}

export function readS2k(reader: PacketReader): { recipe: S2kSpecifier; salt: Uint8Array } {
  const [mode, digest] = [reader.number(1), reader.number(1)];
  if (![0, 1, 3].includes(mode)) throw cryptoError('Bad S2K mode');
  const salt = reader.take(mode === 0 ? 0 : SALT_BYTES);
  return { recipe: { mode, digest, coded: mode === 3 ? reader.number(1) : 0 }, salt };
}

interface KeyRequest {
  readonly password: Uint8Array;
  readonly recipe: S2kSpecifier;
  readonly keyBytes: number;
  /** The salt, or undefined to generate a random one. */
  readonly salt: Uint8Array | undefined;
}

/**
 * Derives a key from a password. An expensive derivation yields to the event loop, after which the expression is
 * evaluated again. A random salt must then stay the same, because the result is cached by it.
 */
export function deriveKey(
  wanted: KeyRequest,
  ctx: RandomContext & WaitContext,
): { salt: Buffer; key: Buffer } {
  const { password, recipe, keyBytes } = wanted;
  const saltBytes = recipe.mode === 0 ? 0 : SALT_BYTES;
  const salt = wanted.salt ?? ctx.sameRandomBytes(SALT_BYTES).subarray(0, saltBytes);
  const work = (): Stepwise<string> => hashed(wanted, salt);
  let found: string;
  if (recipe.mode === 3 && countOf(recipe.coded) > STEP_BYTES.value) {
    const name = Buffer.concat([encodeS2k(recipe, salt), password]);
    found = ctx.inSteps(`key ${keyBytes} ${name.toString('hex')}`, work);
  } else found = atOnce(work());
  const bytes = Buffer.from(found, 'hex');
  return {
    salt: bytes.subarray(0, saltBytes),
    key: bytes.subarray(saltBytes, saltBytes + keyBytes),
  };
}

/** Runs the S2K hash. Returns, in hexadecimal, the salt followed by at least `keyBytes` bytes of key. */
function* hashed({ password, recipe, keyBytes }: KeyRequest, salt: Uint8Array): Stepwise<string> {
  const digest = DIGESTS.get(recipe.digest);
  if (digest === undefined) throw cryptoError('Unsupported digest algorithm');
  const once = Buffer.concat([salt, password]);
  const total = recipe.mode === 3 ? Math.max(countOf(recipe.coded), once.length) : once.length;
  const piece = Buffer.alloc(once.length * Math.ceil(PIECE_BYTES.value / once.length), once);
  let key = Buffer.of();
  // If one digest is too short for the key, each further hash is preloaded with one more zero byte.
  for (let zeros = 0; key.length < keyBytes; zeros++) {
    const hash = createHash(digest).update(new Uint8Array(zeros));
    for (let done = 0; done < total; done += piece.length) {
      hash.update(piece.subarray(0, total - done));
      if (done % STEP_BYTES.value < piece.length) yield;
    }
    key = Buffer.concat([key, hash.digest()]);
  }
  return Buffer.concat([salt, key]).toString('hex');
}
