/** The variables that a routine is called with, which have its first slots: its parameters, or those of a trigger. */
import type { RoutineDescriptor } from '../catalog/routines.ts';
import { labelOf } from '../catalog/routines.ts';
import type { Names } from '../parser/plpgsql/names.ts';
import { withName } from '../parser/plpgsql/names.ts';

/** Without names: the rows of the two transition tables. */
export const TRIGGER_VARIABLES = [
  { name: 'new' },
  { name: 'old' },
  { name: 'tg_name' },
  { name: 'tg_when' },
  { name: 'tg_level' },
  { name: 'tg_op' },
  { name: 'tg_relid' },
  { name: 'tg_relname' },
  { name: 'tg_table_name' },
  { name: 'tg_table_schema' },
  { name: 'tg_nargs' },
  { name: 'tg_argv' },
  {},
  {},
];

/** Each by its name, and by its number. */
export function parameterNames(
  routine: RoutineDescriptor,
  parameters: readonly { readonly name?: string | undefined }[],
  outer?: Names,
): Names {
  const label = labelOf(routine);
  return parameters.reduce<Names>((names, { name }, slot) => {
    const number = `$${slot + 1}`;
    const variable = { slot, name: name ?? number };
    return withName(withName(names, label, variable, number), label, variable);
  }, outer);
}
