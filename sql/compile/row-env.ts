/** Compiles expressions over the rows of a plan node, and evaluates them in a frame. */
import type { Datum, Row } from '../types/datum.ts';
import { internalError } from '../errors/sql-error.ts';
import type { ColumnId, ColumnScalar, Scalar, SubqueryScalar } from '../algebra/scalar.ts';
import type { CompileEnv } from './compile-scalar.ts';
import { compileScalar } from './compile-scalar.ts';
import type { Compiled, ScalarFrame } from './frame.ts';
import { mayOffload, sessionOffloader } from './costly-calls.ts';
import { must } from '../../base/assert.ts';

/** The correlated columns that a subplan takes from outer queries, in the order of `ScalarFrame.outer`. */
export class OuterColumns {
  readonly columns: ColumnScalar[] = [];

  slotOf(column: ColumnScalar): number {
    const known = this.columns.findIndex((other) => other.id === column.id);
    if (known >= 0) return known;
    this.columns.push(column);
    return this.columns.length - 1;
  }
}

/** Compiles expressions over the rows of a node. */
export class RowEnv implements CompileEnv {
  reusesTimeBounds = true;
  readonly #slots = new Map<ColumnId, number>();
  readonly #outer: OuterColumns | undefined;
  readonly #compileSubquery: (scalar: SubqueryScalar, env: CompileEnv) => Compiled;
  /** The compiled subqueries. The key of a shared one is its `sharedAs` number. */
  readonly #subqueries = new Map<number | SubqueryScalar, Compiled>();

  constructor(
    columns: readonly ColumnId[],
    outer: OuterColumns | undefined,
    compileSubquery: (scalar: SubqueryScalar, env: CompileEnv) => Compiled,
  ) {
    columns.forEach((id, slot) => this.#slots.set(id, slot));
    this.#outer = outer;
    this.#compileSubquery = compileSubquery;
  }

  slotOf(id: ColumnId): number | undefined {
    return this.#slots.get(id);
  }

  outerSlotOf(column: ColumnScalar): number {
    if (this.#outer !== undefined) return this.#outer.slotOf(column);
    throw internalError(`column "${column.name}" is not produced by any input or outer query`);
  }

  subquery(scalar: SubqueryScalar): Compiled {
    const { sharedAs } = scalar;
    const known = sharedAs === undefined ? undefined : this.#subqueries.get(sharedAs);
    if (known !== undefined) return known;
    const compiled = this.#compileSubquery(scalar, this);
    this.#subqueries.set(sharedAs ?? scalar, compiled);
    return compiled;
  }

  compiledSubquery(scalar: SubqueryScalar): Compiled | undefined {
    return this.#subqueries.get(scalar.sharedAs ?? scalar);
  }

  /** Like `compileOffloading`, for a part of a compiled expression. Both share their subqueries. */
  compileAgain(scalar: Scalar): Compiled {
    const env: CompileEnv = {
      slotOf: (id) => this.slotOf(id),
      outerSlotOf: (column) => this.outerSlotOf(column),
      subquery: (each) => must(this.compiledSubquery(each)),
    };
    return compileScalar(scalar, env, sessionOffloader);
  }

  compile(scalar: Scalar): Compiled {
    return compileScalar(scalar, this);
  }

  /**
   * Compiles an expression for a caller that handles `OffloadWait`. `offloads` must be the result of `mayOffload` for
   * all expressions that the caller re-evaluates after the wait.
   */
  compileOffloading(scalar: Scalar, offloads = mayOffload([scalar])): Compiled {
    return compileScalar(scalar, this, offloads ? sessionOffloader : undefined);
  }

  /** Compiles expressions that are evaluated together, for a caller that handles `OffloadWait`. */
  compileAllOffloading(scalars: readonly Scalar[]): Compiled[] {
    const offloads = mayOffload(scalars);
    return scalars.map((scalar) => this.compileOffloading(scalar, offloads));
  }
}

export function evaluateIn(compiled: Compiled, frame: ScalarFrame): Evaluate {
  return (row) => compiled(row, frame);
}

export function predicateIn(compiled: Compiled, frame: ScalarFrame): Predicate {
  return (row) => compiled(row, frame) === true;
}

export type Evaluate = (row: Row) => Datum;

/** A condition on a row. A NULL result counts as false. */
export type Predicate = (row: Row) => boolean;
