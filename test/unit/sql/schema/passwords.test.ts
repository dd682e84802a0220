/** Checks that the SCRAM verifier of a password follows RFC 5802. */
import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';
import { expect, it } from 'vitest';
import { run } from '../../../../base/steps.ts';
import { verifierOf } from '../../../../sql/objects/role/passwords.ts';

const SALT = Uint8Array.from({ length: 16 }, (_, i) => i * 7);

it.each([
  ['geheim', 'geheim'],
  ['x'.repeat(100), 'x'.repeat(100)],
  // Passwords that SASLprep normalizes.
  ['a\u00a0b\u00adc\u2168', 'a bcIX'],
  ['I\u2764\ufe0fyou', 'I\u2764you'],
  ['\u05d0\u00b2\u05d1', '\u05d02\u05d1'],
  // A password that SASLprep prohibits is hashed unchanged.
  ...[
    'e\u0301\u{1f600}',
    '\u00bd\u20bf',
    '\u05d0\u00b2',
    '\u05d0a\u00b2\u05d1',
    '\u00ad\u200d',
    '\t\u00b2',
    // This character is unassigned in Unicode 3.2, although its normalized form is assigned.
    '\u1d2c',
  ].map((password): [string, string] => [password, password]),
])('of %j', async (password, prepared) => {
  const salted = pbkdf2Sync(prepared, SALT, 4096, 32, 'sha256');
  const keyOf = (name: string): Buffer => createHmac('sha256', salted).update(name).digest();
  const stored = createHash('sha256').update(keyOf('Client Key')).digest('base64');
  const server = keyOf('Server Key').toString('base64');
  const salt = Buffer.from(SALT).toString('base64');
  const verifier = await run(verifierOf(password, SALT, () => Promise.resolve()));
  expect(verifier).toBe(`SCRAM-SHA-256$4096:${salt}$${stored}:${server}`);
});
