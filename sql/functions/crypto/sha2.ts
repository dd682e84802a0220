/** SHA-2 (FIPS 180-4) for the SQL functions `sha224` to `sha512`. Also computes the SHA-256 constants for sha256.ts. */
import { sha224, sha256, sha384, sha512 } from '@noble/hashes/sha2.js';
import { lazy } from '../../../src/base/lazy.ts';

const HASHES = { 224: sha224, 256: sha256, 384: sha384, 512: sha512 };

export function sha2(bits: keyof typeof HASHES, message: Uint8Array): Uint8Array {
  return Buffer.from(HASHES[bits](message));
}

function primes(count: number): readonly bigint[] {
  const found: bigint[] = [];
  for (let n = 2n; found.length < count; n++) {
    if (found.every((prime) => n % prime !== 0n)) found.push(n);
  }
  return found;
}

/** Returns the first `bits` fractional bits of the square root or cube root of a prime. */
function rootBits(prime: bigint, degree: 2n | 3n, bits: number): bigint {
  const scaled = prime << (degree * BigInt(bits));
  let low = 0n;
  let high = prime << BigInt(bits);
  while (high - low > 1n) {
    const middle = (low + high) >> 1n;
    if (middle ** degree <= scaled) low = middle;
    else high = middle;
  }
  return BigInt.asUintN(bits, low);
}

export const sha256RoundConstants = lazy(() =>
  Int32Array.from(primes(64), (prime) => Number(rootBits(prime, 3n, 32))),
);
export const sha256InitialState = lazy(() =>
  Int32Array.from(primes(8), (prime) => Number(rootBits(prime, 2n, 32))),
);
