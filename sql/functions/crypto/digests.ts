/** Message digests and HMAC. MD5 and SHA-1 are not cryptographically secure. */
import { createHmac, hash } from 'node:crypto';

export const DIGEST_NAMES = ['md5', 'sha1', 'sha224', 'sha256', 'sha384', 'sha512'] as const;
export type DigestName = (typeof DIGEST_NAMES)[number];

export function digest(name: DigestName, message: Uint8Array): Buffer {
  // A buffer from `hash` has its own allocation, which costs more than this copy into the pool.
  return Buffer.from(hash(name, message, 'latin1'), 'latin1');
}

export function hmac(name: DigestName, key: Uint8Array, message: Uint8Array): Buffer {
  return Buffer.from(createHmac(name, key).update(message).digest('binary'), 'latin1');
}

export function sha256(message: Uint8Array): Buffer {
  return digest('sha256', message);
}

export function md5Hex(message: Uint8Array): string {
  return hash('md5', message);
}
