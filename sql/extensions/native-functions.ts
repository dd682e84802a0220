/** Lists the functions that are written in TypeScript: the built-in ones, and those of all extensions except `coord`. */
import type { Signature } from '../functions/function-types.ts';
import { functionSignatures } from '../functions/scalar-functions.ts';
import { EXTENSIONS } from './all-extensions.ts';
import { nativeRoutinesOf } from './native-routines.ts';

export function nativeFunctions(): Signature[] {
  const routines = [...EXTENSIONS.values()].flatMap((each) => [...nativeRoutinesOf(each).values()]);
  return [...functionSignatures(), ...routines.filter(({ word }) => word !== 'operator')];
}
