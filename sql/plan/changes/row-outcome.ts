/**
 * Supplies `old` and `merge_action()` to RETURNING. The values of a `RowOutcome` precede the row that RETURNING would
 * otherwise see.
 */
import type { Change } from '../../algebra/change.ts';
import { columnsOfOutcome } from '../../algebra/change-parts.ts';
import type { ColumnId } from '../../algebra/scalar.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Row } from '../../types/datum.ts';
import type { PlanBuilder } from '../plan-builder.ts';

export type RowAction = 'INSERT' | 'UPDATE' | 'DELETE';

/** Compiles RETURNING for the results of `withOutcome`, whose `row` has the given columns. */
export function compileReturning(
  builder: PlanBuilder,
  { returning, outcome }: Change,
  columns: readonly ColumnId[],
): readonly Compiled[] | undefined {
  if (returning === undefined) return undefined;
  const env = builder.env([...columnsOfOutcome(outcome).map(({ id }) => id), ...columns]);
  return env.compileAllOffloading(returning.map(({ expr }) => expr));
}

/** The position of each old value in the row as it was read. Undefined if RETURNING does not use the outcome. */
export type OldSlots = readonly number[] | undefined;

export function oldSlotsIn({ outcome }: Change, columns: readonly ColumnId[]): OldSlots {
  return outcome?.old.map(({ of }) => columns.indexOf(of.id));
}

export function withOutcome(
  slots: OldSlots,
  action: RowAction,
  read: Row | undefined,
  row: Row,
): Row {
  return slots === undefined ? row : [action, ...slots.map((slot) => read?.[slot] ?? null), ...row];
}
