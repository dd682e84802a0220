/**
 * Derives keys from plaintext passwords (key stretching), for comparison with stored verifiers. Derivations run in the
 * thread pool one at a time, so that password guessing can occupy neither the event loop nor the threads needed for
 * disk I/O. Results are cached briefly, because an HTTP client sends its password with every request.
 */
import { createHmac, pbkdf2, randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import type { Clock } from '../env.ts';

const REMEMBERED_MS = 60_000;
const REMEMBERED_MAX = 64;
const KEY_BYTES = 32;

const derive = promisify(pbkdf2);

interface Remembered {
  readonly key: Promise<Uint8Array>;
  readonly untilMs: number;
}

export class PasswordStretcher {
  readonly #clock: Clock;
  readonly #secret = randomBytes(KEY_BYTES);
  /** Cached results, oldest first. They are keyed by an HMAC, so that no password is stored. */
  readonly #remembered = new Map<string, Remembered>();
  #last: Promise<unknown> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Derives the key with PBKDF2 and HMAC-SHA-256. */
  stretch(password: string, salt: Uint8Array, iterations: number): Promise<Uint8Array> {
    const asked = JSON.stringify([password, Buffer.from(salt).toString('base64'), iterations]);
    const name = createHmac('sha256', this.#secret).update(asked).digest('base64');
    const nowMs = this.#clock.monotonicMs();
    for (const [oldest, { untilMs }] of this.#remembered) {
      if (untilMs > nowMs && this.#remembered.size < REMEMBERED_MAX) break;
      this.#remembered.delete(oldest);
    }
    const known = this.#remembered.get(name);
    if (known !== undefined) return known.key;
    const key = this.#last.then(() => derive(password, salt, iterations, KEY_BYTES, 'sha256'));
    this.#last = key.catch(() => undefined);
    this.#remembered.set(name, { key, untilMs: nowMs + REMEMBERED_MS });
    return key;
  }
}
