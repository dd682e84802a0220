/**
 * The variables that occupy a routine's first slots: its parameters or, in a trigger function, the trigger variables.
 */
import {
  type RoutineDescriptor,
  isEventTriggerFunction,
  isTriggerFunction,
} from '../catalog/routines/routines.ts';
import { labelOf } from '../catalog/routines/routines.ts';
import type { Names } from '../parser/plpgsql/names.ts';
import { withName } from '../parser/plpgsql/names.ts';

/**
 * The variables of a trigger function, in slot order. The two unnamed slots contain the rows of the transition tables.
 */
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

const EVENT_VARIABLES = [{ name: 'tg_event' }, { name: 'tg_tag' }];

export function initialVariables(
  routine: RoutineDescriptor,
): readonly { readonly name?: string | undefined }[] {
  if (isEventTriggerFunction(routine)) return EVENT_VARIABLES;
  return isTriggerFunction(routine) ? TRIGGER_VARIABLES : routine.parameters;
}

/** Builds a scope in which each parameter is visible by its name and as `$n`. */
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
