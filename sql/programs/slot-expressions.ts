/** Expressions of a row program that are evaluated together. Their column ids are slots in the row. */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { compileScalar, type CompileEnv } from '../compile/compile-scalar.ts';
import { mayOffload, sessionOffloader } from '../compile/costly-calls.ts';
import type { Compiled, ScalarFrame } from '../compile/frame.ts';
import { evaluatedOrOffloaded } from '../exec/evaluation-wait.ts';
import type { Datum, Row } from '../types/datum.ts';
import { noSession } from '../compile/fold-context.ts';

export const BY_SLOT: CompileEnv = {
  slotOf: (id) => id,
  outerSlotOf: noSession,
  subquery: noSession,
};

export class SlotExpressions {
  readonly isEmpty: boolean;
  /** Like `evaluate`, but waits for calls that are offloaded. */
  readonly valuesOf: (row: Row, frame: ScalarFrame) => MaybePromise<Row>;
  /** Like `test`, but waits for calls that are offloaded. */
  readonly holdFor: (row: Row, frame: ScalarFrame) => MaybePromise<boolean>;
  readonly #compiled: readonly Compiled[];

  constructor(scalars: readonly Scalar[]) {
    this.isEmpty = scalars.length === 0;
    const offloaderOf = mayOffload(scalars) ? sessionOffloader : undefined;
    this.#compiled = scalars.map((scalar) => compileScalar(scalar, BY_SLOT, offloaderOf));
    const { evaluate, test } = this;
    this.valuesOf = offloaderOf
      ? (row, frame) => evaluatedOrOffloaded(evaluate, row, frame)
      : evaluate;
    this.holdFor = offloaderOf ? (row, frame) => evaluatedOrOffloaded(test, row, frame) : test;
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
    const compiled = this.#compiled;
    for (let i = 0; i < compiled.length; i++)
      if ((compiled[i] as Compiled)(row, frame) !== true) return false;
    return true;
  };
}
