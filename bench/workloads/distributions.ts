/**
 * The key distributions of YCSB (Cooper, Silberstein, Tam, Ramakrishnan and Sears, "Benchmarking Cloud Serving Systems
 * with YCSB", SoCC 2010, section 4.1):
 * - Zipfian, using the method of Gray, Sundaresan, Englert, Baclawski and Weinberger ("Quickly Generating
 *   Billion-Record Synthetic Databases", SIGMOD 1994), which needs one uniform number per draw.
 * - Scrambled Zipfian, which spreads the popular records over the key space.
 * - Latest, in which the newest records are the most popular.
 */
import type { Random } from '../workload.ts';

/** YCSB's skew parameter. With it, the most popular of 100,000 records gets one in 13 requests. */
const THETA = 0.99;
const ZETA_OF_TWO = 1 + 0.5 ** THETA;
const ALPHA = 1 / (1 - THETA);

/** Draws Zipf-distributed ranks from 0 (the most popular) to `count - 1`. The count can grow between draws. */
export class Zipfian {
  #count = 0;
  /** Sum of 1 / i ^ theta for i from 1 to `count`. */
  #zeta = 0;
  #eta = 0;

  constructor(count: number) {
    this.grow(count);
  }

  /** Increases the number of records, in time proportional to the increase. */
  grow(count: number): void {
    if (count <= this.#count) return;
    for (let i = this.#count + 1; i <= count; i++) this.#zeta += 1 / i ** THETA;
    this.#count = count;
    const rest = 1 - (2 / count) ** (1 - THETA);
    this.#eta = rest / (1 - ZETA_OF_TWO / this.#zeta);
  }

  next(random: Random): number {
    const uniform = random.next();
    const scaled = uniform * this.#zeta;
    if (scaled < 1 || this.#count === 1) return 0;
    if (scaled < ZETA_OF_TWO || this.#count === 2) return 1;
    const rank = Math.floor(this.#count * (this.#eta * uniform - this.#eta + 1) ** ALPHA);
    return Math.min(rank, this.#count - 1);
  }
}

/** Maps a rank to a record number: the 32-bit FNV-1a hash of its four bytes, modulo the number of records. */
export function scrambled(rank: number, count: number): number {
  let hash = 0x811c9dc5;
  for (let shift = 0; shift < 32; shift += 8) {
    hash = Math.imul(hash ^ ((rank >>> shift) & 0xff), 0x01000193);
  }
  return (hash >>> 0) % count;
}

/** A bijective hash of 32-bit integers, which maps adjacent numbers far apart. Each step is invertible. */
export function scatter(number: number): number {
  let mixed = number | 0;
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x7feb352d);
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0x846ca68b);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
