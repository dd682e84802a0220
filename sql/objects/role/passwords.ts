/**
 * Stores passwords as PostgreSQL does: as SCRAM-SHA-256 verifiers (RFC 5802), which are not enough to log in with.
 * Computing a verifier takes thousands of hashes to slow down guessing, so the computation yields to the event loop in
 * between. A password that is already a verifier or an MD5 hash, as in a dump, is stored unchanged.
 */
import { saslprep } from '../../../base/saslprep.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { hmac, sha256 } from '../../functions/crypto/digests.ts';
import { threshold } from '../../../base/thresholds.ts';

const ITERATIONS = 4096;
const ITERATIONS_AT_ONCE = threshold('passwords.ITERATIONS_AT_ONCE', 256, 16);
const SALT_BYTES = 16;
const VERIFIER =
  /^SCRAM-SHA-256\$\d+:[A-Za-z0-9+/]+=*\$[A-Za-z0-9+/]{43}=:[A-Za-z0-9+/]{43}=$|^md5[0-9a-f]{32}$/;

export function* passwordToStore(
  editor: SchemaEditor,
  password: string | undefined,
): Steps<string | undefined> {
  if (password === undefined) return undefined;
  const { ports } = editor;
  if (password === '') {
    ports.notice('00000', 'empty string is not a valid password, clearing password');
    return undefined;
  }
  if (VERIFIER.test(password)) return password;
  return yield* verifierOf(password, ports.randomBytes(SALT_BYTES), ports.pause);
}

export function* verifierOf(
  password: string,
  salt: Uint8Array,
  pause: () => Promise<void>,
): Steps<string> {
  const key = Buffer.from(saslprep(password), 'utf8');
  // PBKDF2 with a single output block. Node's version cannot yield through `pause`.
  let last = hmac('sha256', key, Buffer.concat([salt, Buffer.from([0, 0, 0, 1])]));
  const salted = Buffer.from(last);
  for (let i = 1; i < ITERATIONS; i++) {
    if (i % ITERATIONS_AT_ONCE.value === 0) yield* wait(pause());
    last = hmac('sha256', key, last);
    for (const [at, byte] of last.entries()) salted[at] = (salted[at] ?? 0) ^ byte;
  }

  const stored = sha256(hmac('sha256', salted, Buffer.from('Client Key')));
  const server = hmac('sha256', salted, Buffer.from('Server Key'));
  const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
  return `SCRAM-SHA-256$${ITERATIONS}:${base64(salt)}$${base64(stored)}:${base64(server)}`;
}
