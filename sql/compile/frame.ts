/**
 * The runtime state that compiled expressions see. Each execution has one frame. A further frame is
 * created each time a subquery or the right side of a lateral join is opened, and holds the correlated column values in
 * `outer`.
 */
import type { EvalContext } from '../functions/eval-context.ts';
import type { Datum, Row } from '../types/datum.ts';

export interface ScalarFrame {
  /** Undefined outside a plan. Only the plan's own code, such as a subquery, looks into it. */
  readonly execution: object | undefined;
  readonly parameters: readonly Datum[];
  readonly ctx: EvalContext;
  readonly outer: readonly Datum[];
  /** Cached results of subqueries and invariant expressions. All frames of an execution share it. */
  readonly memo: Memo;
}

/** The part of `Map` that the users of a memo need. */
export interface Memo extends Iterable<[object, unknown]> {
  readonly size: number;
  get(key: object): unknown;
  has(key: object): boolean;
  set(key: object, value: unknown): this;
  delete(key: object): void;
}

/** A memo that creates its map on the first write, because most executions cache nothing. */
export class LazyMemo implements Memo {
  #entries: Map<object, unknown> | undefined;

  get size(): number {
    return this.#entries?.size ?? 0;
  }

  get(key: object): unknown {
    return this.#entries?.get(key);
  }

  has(key: object): boolean {
    return this.#entries?.has(key) === true;
  }

  set(key: object, value: unknown): this {
    (this.#entries ??= new Map()).set(key, value);
    return this;
  }

  delete(key: object): void {
    this.#entries?.delete(key);
  }

  [Symbol.iterator](): Iterator<[object, unknown]> {
    return (this.#entries ??= new Map()).entries();
  }
}

/** A compiled expression. The row must have the slot layout of the plan node that it was compiled for. */
export type Compiled = (row: Row, frame: ScalarFrame) => Datum;

export const NO_ROW: Row = [];

/** The memo of a row program or of an expression outside a plan, which cache nothing. */
export const NO_MEMO = new Map<object, unknown>();

/**
 * Returns false for row programs and for expressions that are evaluated outside a plan. Their memo outlives the
 * parameters, so it must not cache values.
 */
export function hasOwnMemo({ memo, execution }: ScalarFrame): boolean {
  return memo !== NO_MEMO && execution !== undefined;
}

export function frameOf(ctx: EvalContext, parameters: readonly Datum[] = NO_ROW): ScalarFrame {
  return { execution: undefined, parameters, ctx, outer: NO_ROW, memo: NO_MEMO };
}
