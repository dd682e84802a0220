/**
 * `x BETWEEN a AND b`, `x IN (column1, column2)` and `(x, y) < (a, b)` are bound with several copies of `x`. When they
 * are nested, the number of copies grows exponentially with the text, so it is limited.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import { someInRel, someScalar } from '../../algebra/walk.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';

/**
 * An expression is rejected only if it exceeds both limits. The number of copies is a cheap upper bound, so it is
 * checked first.
 */
const COPIES_MAX = 512;
const TERMS_MAX = 100_000;
/** Planning a subquery takes about as long as planning this many terms. */
const SUBQUERY_TERMS = 20;
/** There is no limit up to this nesting depth, because just two long lists could exceed `COPIES_MAX`. */
const FREE_DEPTH = 3;

export class RepeatedOperands {
  /** The largest nesting depth and copy count among the subexpressions of the expression that is being bound. */
  #depth = 0;
  #copies = 1;

  /**
   * Runs `bind` and enforces the limits on its result. `copiesIn` returns the number of copies of the operand in the
   * bound expression.
   */
  bind(bind: () => Scalar, copiesIn: (bound: Scalar) => number): Scalar {
    const [depth, copies] = [this.#depth, this.#copies];
    this.#depth = 0;
    this.#copies = 1;
    try {
      const bound = bind();
      const own = copiesIn(bound);
      // The operand of the innermost list is small, so that list counts as at most two copies however long it is.
      this.#copies *= this.#depth === 0 ? Math.min(own, 2) : own;
      const isDeep = own > 1 && ++this.#depth > FREE_DEPTH;
      if (isDeep && this.#copies > COPIES_MAX && isTooLarge(bound)) throw tooNested();
      return bound;
    } finally {
      this.#depth = Math.max(this.#depth, depth);
      this.#copies = Math.max(this.#copies, copies);
    }
  }
}

/**
 * Checks whether the expression has more than `TERMS_MAX` terms. Every copy of an operand counts, including the terms
 * of its subqueries.
 */
function isTooLarge(scalar: Scalar): boolean {
  let terms = 0;
  const count = (whole: Scalar): boolean =>
    someScalar(
      whole,
      ({ kind }) => (terms += kind === 'subquery' ? SUBQUERY_TERMS : 1) > TERMS_MAX,
    );
  return someInRel({ kind: 'values', columns: [], rows: [[scalar]] }, count);
}

function tooNested(): SqlError {
  return new SqlError(
    SQLSTATE.STATEMENT_TOO_COMPLEX,
    'BETWEEN, IN or row comparisons are nested too deeply',
    {
      hint: 'Compute the inner expression in a subquery in FROM.',
    },
  );
}
