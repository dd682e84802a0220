/**
 * Converts the descriptors of older releases as they are decoded, so that other code sees only the current form. The
 * result is the same on every node, and is stored when the descriptor is next written. See also `sql/migrations`.
 */
import { must } from '../../../base/assert.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { Descriptor, TableDescriptor } from '../descriptors.ts';
import type { RoutineDescriptor } from '../routines/routines.ts';
import { withOwnReferences } from '../tables/own-references.ts';
import { withDerivedOids } from '../tables/part-oids.ts';

export function inCurrentForm(stored: Descriptor): Descriptor {
  return stored.kind === 'table' ? withUnqualifiedChecks(withDerivedOids(stored)) : stored;
}

/** Releases up to version 4 stored a check as it was written, and left its qualifiers behind in a rename or a copy. */
function withUnqualifiedChecks(table: TableDescriptor): TableDescriptor {
  if (!table.checks.some(mayBeQualified)) return table;
  const checks = table.checks.map((check) =>
    mayBeQualified(check) ? { ...check, sql: withOwnReferences(check.sql, table) } : check,
  );
  return { ...table, checks };
}

/** Only a shortcut: the printer writes no space around the dot, and the syntax tree decides. */
function mayBeQualified({ sql }: { readonly sql: string }): boolean {
  return /\.[^\d\s]/.test(sql);
}

/** Releases up to version 4 stored an embedded function as a record type whose fields are the signature. */
export interface RoutineAsRecord extends SqlType {
  readonly routine: RoutineDescriptor;
}

/** Version 3 applied a type change only to the fields, so they override the types in `routine`. */
export function routineOfRecord({ routine, fields = [] }: RoutineAsRecord): RoutineDescriptor {
  const parameters = routine.parameters.map((each, i) => ({
    ...each,
    type: (fields[i] ?? each).type,
  }));
  return { ...routine, parameters, result: must(fields.at(-1)).type };
}
