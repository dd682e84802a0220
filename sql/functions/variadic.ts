/** Support for calling a variadic function with an array in place of its last arguments, as in `concat(VARIADIC a)`. */
import type { ArrayValue } from '../types/datum.ts';
import { TEXT, elementOf } from '../types/sql-type.ts';
import { arrayOf } from '../types/type-registry.ts';
import type { FunctionEntry, SetEntry } from './function-entry.ts';

/**
 * Converts a variadic overload into one whose last argument is an array. A non-variadic overload is returned unchanged.
 */
export function withVariadicArray(entry: FunctionEntry): FunctionEntry {
  const { variadicType, implFor, argTypes } = entry;
  if (variadicType === undefined) return entry;
  const arrayType = typeof variadicType === 'string' ? variadicType : arrayOf(variadicType);
  if (arrayType === undefined) return entry;
  return {
    ...entry,
    variadicType: undefined,
    argTypes: [...argTypes, arrayType],
    implFor: (types) => {
      const fixed = types.slice(0, -1);
      const element = elementOf(types.at(-1) ?? TEXT);
      return (args, ctx) => {
        const array = args.at(-1) as ArrayValue | null;
        // A NULL array gives a NULL result, except that `format` treats it as an empty array.
        if (array === null && entry.name !== 'format') return null;
        const elements = array?.elements ?? [];
        const impl = implFor([...fixed, ...elements.map(() => element)]);
        return impl([...args.slice(0, -1), ...elements], ctx);
      };
    },
  };
}

/** Like `withVariadicArray`, for a set-returning function. A NULL array counts as an empty one. */
export function setWithVariadicArray(entry: SetEntry): SetEntry {
  const { variadicType, rows, argTypes } = entry;
  const arrayType = typeof variadicType === 'object' ? arrayOf(variadicType) : undefined;
  if (arrayType === undefined) return entry;
  return {
    ...entry,
    variadicType: undefined,
    argTypes: [...argTypes, arrayType],
    rows: (args, ctx) => {
      const array = args.at(-1) as ArrayValue | null;
      return rows([...args.slice(0, -1), ...(array?.elements ?? [])], ctx);
    },
  };
}
