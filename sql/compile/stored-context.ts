/**
 * The surroundings of what a table stores of an expression: entries of indexes, generated columns, partition keys. They
 * are computed wherever its rows are encoded. Functions of users within them may have queries, and so are run by the planner
 * (sql/plan/stored-calls.ts), which this layer does not know.
 */
import { must } from '../../src/base/assert.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { routinesCalledBy } from '../algebra/walk.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import { FOLD_CONTEXT } from './fold-context.ts';

type ContextMaker = (table: TableDescriptor) => EvalContext;

let maker: ContextMaker | undefined;

/** Once there is a planner. */
export function runStoredRoutinesIn(contextOf: ContextMaker): void {
  maker = contextOf;
}

export function storedContext(table: TableDescriptor, scalar: Scalar): EvalContext {
  return routinesCalledBy(scalar).length === 0 ? FOLD_CONTEXT : must(maker, 'a planner')(table);
}
