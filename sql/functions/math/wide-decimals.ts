/**
 * Decimals with too many digits for a float, such as quotients, in a form that loops can add without allocating. The
 * unscaled integer is split into limbs of 24 bits, least significant first, and every limb has the sign of the value.
 */
import type { Decimal } from '../../types/numeric/decimal.ts';
import { DECIMAL_ZERO, addDecimals, makeDecimal } from '../../types/numeric/decimal.ts';

export const LIMB_BYTES = 3;
/** Enough for 43 digits. */
export const LIMBS_MAX = 6;
/** The scale that marks NULL. All others are below it. */
export const NULL_SCALE = 255;

const LIMB_BASE = 2 ** (8 * LIMB_BYTES);
const LIMB_BITS = BigInt(8 * LIMB_BYTES);
/** A limb times any of these is below 2^51, so adding it to a sum of at most `SUM_MAX` is exact. */
const FACTORS: readonly number[] = [1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8];
const SUM_MAX = 2 ** 52;

/** The values of a column in one page. */
export interface WideDecimals {
  /** `width` limbs for each row. */
  readonly limbs: Int32Array;
  readonly width: number;
  readonly scales: Uint8Array;
}

export function wideDecimalAt({ limbs, width, scales }: WideDecimals, row: number): Decimal | null {
  const scale = scales[row] ?? NULL_SCALE;
  if (scale === NULL_SCALE) return null;
  const first = row * width;
  // A float holds two limbs, which halves the bigint operations.
  let at = first + width - (width % 2);
  let unscaled = width % 2 === 0 ? 0n : BigInt(limbs[at] ?? 0);
  for (at -= 2; at >= first; at -= 2) {
    const pair = BigInt((limbs[at + 1] ?? 0) * LIMB_BASE + (limbs[at] ?? 0));
    unscaled = unscaled === 0n ? pair : (unscaled << (2n * LIMB_BITS)) + pair;
  }
  return makeDecimal(unscaled, scale);
}

/** An exact sum of wide decimals. The scale of the sum is the largest scale of its values. */
export class WideSum {
  /** The sum of each limb at `#scale`. Carries between them are left to `total`. */
  readonly #sums: number[] = new Array<number>(LIMBS_MAX).fill(0);
  #scale = 0;
  /** What no longer fitted in `#sums`. */
  #rest = DECIMAL_ZERO;

  /** Adds the value of a row, which must not be NULL. */
  add(column: WideDecimals, row: number): void {
    const { limbs, width, scales } = column;
    const scale = scales[row] ?? 0;
    if (scale > this.#scale) {
      this.#carry();
      this.#scale = scale;
    }
    const shift = this.#scale - scale;
    if (shift >= FACTORS.length) {
      this.#rest = addDecimals(this.#rest, wideDecimalAt(column, row) ?? DECIMAL_ZERO);
      return;
    }
    const factor = FACTORS[shift] ?? NaN;
    const sums = this.#sums;
    let isFull = false;
    for (let i = 0, at = row * width; i < width; i++, at++) {
      const sum = (sums[i] ?? 0) + (limbs[at] ?? 0) * factor;
      sums[i] = sum;
      if (sum > SUM_MAX || sum < -SUM_MAX) isFull = true;
    }
    if (isFull) this.#carry();
  }

  total(): Decimal {
    const unscaled = this.#sums.reduceRight((high, sum) => (high << LIMB_BITS) + BigInt(sum), 0n);
    return addDecimals(this.#rest, makeDecimal(unscaled, this.#scale));
  }

  #carry(): void {
    if (this.#sums.every((sum) => sum === 0)) return;
    this.#rest = this.total();
    this.#sums.fill(0);
  }
}
