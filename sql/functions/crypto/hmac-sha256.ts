/**
 * HMAC-SHA-256 (RFC 2104) with a fixed key. The two padded key blocks are hashed only once, because password hashing
 * computes thousands of HMACs with one key.
 */
import { Sha256 } from './sha256.ts';

const BLOCK_BYTES = 64;

export class HmacSha256 {
  readonly #inner: Sha256;
  readonly #outer: Sha256;

  constructor(key: Uint8Array) {
    const short = key.length > BLOCK_BYTES ? new Sha256().add(key).digest() : key;
    const padded = (byte: number): Uint8Array =>
      Uint8Array.from({ length: BLOCK_BYTES }, (_, i) => (short[i] ?? 0) ^ byte);
    this.#inner = new Sha256().add(padded(0x36));
    this.#outer = new Sha256().add(padded(0x5c));
  }

  of(message: Uint8Array): Uint8Array {
    return this.#outer.copy().add(this.#inner.copy().add(message).digest()).digest();
  }
}
