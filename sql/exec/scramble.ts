/** Repeatable pseudo-random numbers, for sampling and hashing. */

/** Hashes an integer to 32 bits. The entries of vector indexes depend on the results, so they must not change. */
export function scramble(index: number): number {
  let mixed = Math.imul(index ^ (index >>> 16), 0x21f0aaad);
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97);
  return (mixed ^ (mixed >>> 15)) >>> 0;
}
