/** Checks that bcrypt matches known hashes, and yields while it computes them. */
import { expect, it } from 'vitest';
import { bcrypt, decodeDigits, encodeDigits } from '../../../../sql/functions/crypto/bcrypt.ts';

const SALT = 'CCCCCCCCCCCCCCCCCCCCC.';

function hashed(password: string, cost: number): { readonly hash: string; readonly steps: number } {
  const work = bcrypt(Buffer.from(password), decodeDigits(SALT, 16) ?? new Uint8Array(16), cost);
  for (let steps = 0; ; steps++) {
    const { done, value } = work.next();
    if (done === true) return { hash: value, steps };
  }
}

it('hashes in steps, whose number doubles with each cost increment', () => {
  expect(hashed('U*U', 5).hash).toBe('E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW');
  expect(hashed('U*U', 7).steps).toBe(8 * hashed('U*U', 4).steps);
});

it('uses only the first 72 bytes of a password', () => {
  const long = 'x'.repeat(72);
  expect(hashed(`${long}y`, 4).hash).toBe(hashed(long, 4).hash);
  expect(hashed(long.slice(1), 4).hash).not.toBe(hashed(long, 4).hash);
});

it('round-trips salts through text', () => {
  expect(encodeDigits(decodeDigits(SALT, 16) ?? new Uint8Array())).toBe(SALT);
  expect(decodeDigits('?', 1)).toBeUndefined();
});
