/** Determines which columns of a failing row an error may show because the statement itself supplied their values. */
import type { Change } from '../../algebra/change.ts';
import { stepsOfChange } from '../../algebra/change-parts.ts';
import type { RowShape, RowShapes } from '../../exec/constraints/constraint-details.ts';

/**
 * Returns the supplied columns for inserts and for updates. A column counts only if every insert step (or every update
 * step) sets its whole value. Otherwise a MERGE action that never runs, or an assignment to one array element, would
 * reveal the stored value.
 */
export function rowShapesOf(change: Change): RowShapes {
  const target = change.kind === 'insert' ? change : change.scan;
  const table = target.routedFrom ?? target.table;
  const inserts: (readonly number[])[] = [];
  const updates: (readonly number[])[] = [];
  for (const step of stepsOfChange(change)) {
    if (step.kind === 'insert') inserts.push(step.listed);
    if (step.kind !== 'update') continue;
    updates.push(step.set.flatMap(({ ordinal, origin }) => (origin === undefined ? ordinal : [])));
  }
  const shapeOf = (steps: readonly (readonly number[])[]): RowShape => {
    const columns = table.columns.filter(({ generatedSql }, ordinal) => {
      const isSet = steps.length > 0 && steps.every((step) => step.includes(ordinal));
      return isSet && generatedSql === undefined;
    });
    return { table, supplied: columns.map(({ name }) => name) };
  };
  return { insert: shapeOf(inserts), update: shapeOf(updates) };
}
