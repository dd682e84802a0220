/**
 * EXECUTE on the functions that a table calls when a row is written: in checks, indexes, generated columns and partition
 * keys. These expressions are compiled once for all users, so the statement that writes is checked instead.
 */
import type { MergeStep } from '../algebra/change.ts';
import { stepsOfChange } from '../algebra/change-parts.ts';
import type { Rel } from '../algebra/rel.ts';
import { relsIn } from '../algebra/walk.ts';
import type { BindContext } from '../binder/bind-context.ts';
import type { IndexDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { usedOrdinals } from '../catalog/index-parts.ts';
import type { StoredExpression } from '../routines/execute-checks.ts';
import { mustExecute, routineIdsOf } from '../routines/execute-checks.ts';

/** Only the table that the statement names is checked, because its rows may reach none of the other partitions. */
export function checkStoredCalls({ caller, catalog }: BindContext, rel: Rel): void {
  if (caller === undefined) return;
  for (const part of relsIn(rel)) {
    if (part.kind !== 'change') continue;
    const { change } = part;
    const { table } = change.kind === 'insert' ? change : change.scan;
    for (const expression of stepsOfChange(change).flatMap((step) => evaluatedBy(step, table))) {
      const routines = routineIdsOf(expression).map((id) => catalog.byId(id));
      for (const routine of routines) if (routine !== undefined) catalog.dependOn?.(routine);
      mustExecute(expression, routines, caller);
    }
  }
}

export function expressionsOfIndex(index: IndexDescriptor): readonly StoredExpression[] {
  const ofColumns = index.columns.flatMap(({ expression }) => expression ?? []);
  return [...ofColumns, { sql: index.where, types: index.whereTypes }];
}

function evaluatedBy(step: MergeStep, table: TableDescriptor): readonly StoredExpression[] {
  if (step.kind !== 'insert' && step.kind !== 'update') return [];
  const isWritten = (ordinal: number): boolean =>
    step.kind === 'insert' || step.set.some((each) => each.ordinal === ordinal);
  const { checks, columns, indexes, family } = table;
  const keys = [family?.key, ...(family?.places ?? []).map(({ key }) => key)];
  return [
    ...checks.map(({ types }) => ({ types })),
    ...columns
      .filter(({ generatedSql }, ordinal) => generatedSql !== undefined && isWritten(ordinal))
      .map(({ generatedSql, defaultTypes }) => ({ sql: generatedSql, types: defaultTypes })),
    ...indexes
      .filter((index) => step.kind === 'insert' || usedOrdinals(table, index).some(isWritten))
      .flatMap(expressionsOfIndex),
    ...keys.flatMap((key) => key?.columns ?? []).flatMap(({ expression }) => expression ?? []),
  ];
}
