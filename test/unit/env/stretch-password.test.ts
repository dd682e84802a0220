/** Tests the cache of password hashes and its expiry. */
import { expect, it } from 'vitest';
import { PasswordStretcher } from '../../../base/env/node/stretch-password.ts';

it("caches a password's hash for one minute", async () => {
  let nowMs = 0;
  const clock = { wallMs: () => 0, monotonicMs: () => nowMs, bootMs: () => 0 };
  const passwords = new PasswordStretcher(clock);
  const salt = Buffer.from('salt');
  const first = passwords.stretch('password', salt, 4096);
  // A widely used PBKDF2-HMAC-SHA-256 test vector for 4,096 iterations. RFC 7914 does not list this one.
  expect(Buffer.from(await first).toString('hex')).toBe(
    'c5e478d59288c841aa530db6845c4c8d962893a001ce4e11a4963873aa98134a',
  );
  nowMs = 59_999;
  expect(passwords.stretch('password', salt, 4096)).toBe(first);
  expect(passwords.stretch('password', salt, 4095)).not.toBe(first);
  nowMs = 60_000;
  expect(passwords.stretch('password', salt, 4096)).not.toBe(first);
});
