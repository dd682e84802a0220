/**
 * The evaluation context for expressions whose values a table stores: index entries, generated columns and partition
 * keys. They are computed wherever the table's rows are encoded. User-defined functions in them may contain queries and
 * so need the planner (sql/plan/stored-calls.ts). This layer cannot import the planner, so it is injected.
 */
import { must } from '../../base/assert.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { routinesCalledBy } from '../algebra/walk.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import { FOLD_CONTEXT } from './fold-context.ts';

type ContextMaker = (table: TableDescriptor) => EvalContext;

let maker: ContextMaker | undefined;

/** Registers the function that creates the context. The planner layer calls it. */
export function runStoredRoutinesIn(contextOf: ContextMaker): void {
  maker = contextOf;
}

export function storedContext(table: TableDescriptor, scalar: Scalar): EvalContext {
  return routinesCalledBy(scalar).length === 0
    ? FOLD_CONTEXT
    : must(maker, 'no planner is registered')(table);
}
