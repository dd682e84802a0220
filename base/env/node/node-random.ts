/** The real source of randomness. Only `bytes` is cryptographically strong: `next` and `int` do not need to be. */
import { randomBytes, randomFillSync } from 'node:crypto';
import type { Random } from '../env.ts';

/** One call to the system's generator costs as much for this many bytes as for a few. */
const POOL_BYTES = 2048;
const POOLED_BYTES_MAX = 64;

const pool = Buffer.alloc(POOL_BYTES);
let used = POOL_BYTES;

function strongBytes(count: number): Buffer {
  if (count > POOLED_BYTES_MAX) return randomBytes(count);
  if (used + count > POOL_BYTES) {
    randomFillSync(pool);
    used = 0;
  }
  const bytes = Buffer.alloc(count);
  for (let i = 0; i < count; i++) {
    bytes[i] = pool[used] ?? 0;
    // The bytes may become a secret, so no copy stays behind.
    pool[used++] = 0;
  }
  return bytes;
}

export const nodeRandom: Random = {
  next: () => Math.random(),
  int: (min, max) => min + Math.floor(Math.random() * (max - min + 1)),
  bytes: strongBytes,
};
