/** Expressions of a row program that are evaluated together. Their column ids are slots in the row. */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { compileScalar, type CompileEnv } from '../compile/compile-scalar.ts';
import { mayOffload, sessionOffloader } from '../compile/costly-calls.ts';
import { NO_ROW, type Compiled, type ScalarFrame } from '../compile/frame.ts';
import { evaluatedOrOffloaded } from '../exec/evaluation-wait.ts';
import type { Datum, Row } from '../types/datum.ts';
import { noSession } from '../compile/fold-context.ts';

export const BY_SLOT: CompileEnv = {
  slotOf: (id) => id,
  outerSlotOf: noSession,
  subquery: noSession,
};

export class SlotExpressions {
  readonly #compiled: readonly Compiled[];

  constructor(scalars: readonly Scalar[]) {
    const offloaderOf = mayOffload(scalars) ? sessionOffloader : undefined;
    this.#compiled = scalars.map((scalar) => compileScalar(scalar, BY_SLOT, offloaderOf));
  }

  get isEmpty(): boolean {
    return this.#compiled.length === 0;
  }

  /** Returns the values, and throws if a call has to wait. */
  readonly evaluate = (row: Row, frame: ScalarFrame): Datum[] => {
    const compiled = this.#compiled;
    // An array that grows by `push` starts with room for 17 values.
    const values = new Array<Datum>(compiled.length);
    for (let i = 0; i < compiled.length; i++) values[i] = (compiled[i] as Compiled)(row, frame);
    return values;
  };

  /** Returns true if each expression is true, and stops at the first that is not. Throws if a call has to wait. */
  readonly test = (row: Row, frame: ScalarFrame): boolean => {
    for (const condition of this.#compiled) if (condition(row, frame) !== true) return false;
    return true;
  };

  /** Like `evaluate`, but waits for calls that are offloaded. */
  valuesOf(row: Row, frame: ScalarFrame): MaybePromise<Row> {
    return this.#compiled.length === 0 ? NO_ROW : evaluatedOrOffloaded(this.evaluate, row, frame);
  }

  /** Like `test`, but waits for calls that are offloaded. */
  holdFor(row: Row, frame: ScalarFrame): MaybePromise<boolean> {
    return this.#compiled.length === 0 || evaluatedOrOffloaded(this.test, row, frame);
  }
}
