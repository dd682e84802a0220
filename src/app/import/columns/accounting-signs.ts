/**
 * Tracks the values of a column that accounting programs would read as negative: `12.50-` and `(12.50)`. A trailing minus
 * also occurs in grades such as `2-` and in open ranges such as `1990-`, so it counts as a sign only among amounts.
 */
import type { FileLocation } from '../import-error.ts';
import { accountingSignOf } from './numbers.ts';

/** Matches a currency symbol, or digits in groups followed by decimals, as in `1.234,50`. */
const AMOUNT = /\p{Sc}|\d\D\d{3}[.,]\d/u;
/** Matches at least two digits after a mark. Grades have at most one, and years have no mark. */
const CENTS_OR_THOUSANDS = /\d[.,'\u2019]\d{2,}\D*$/;

export class AccountingSigns {
  firstTrailingMinus: FileLocation | undefined;
  firstParentheses: FileLocation | undefined;
  #hasAmounts: boolean;

  /** `isSign` is true if the user has stated that a trailing minus is a sign. */
  constructor(isSign: boolean) {
    this.#hasAmounts = isSign;
  }

  add(text: string, line: number): void {
    const sign = accountingSignOf(text);
    if (sign === 'parentheses') this.firstParentheses ??= { line, value: text };
    if (sign === 'trailing minus') this.firstTrailingMinus ??= { line, value: text };
    this.#hasAmounts ||=
      AMOUNT.test(text) || (sign === 'trailing minus' && CENTS_OR_THOUSANDS.test(text));
  }

  /** A value whose trailing minus may not be a sign, or undefined if there is none. */
  get doubt(): FileLocation | undefined {
    return this.#hasAmounts ? undefined : this.firstTrailingMinus;
  }
}
