/**
 * The registry of extensions. Loading it makes their types known by OID to the layers below, which cannot import it. A
 * statement can name such a type only through the catalog, so an extension has no effect until it is installed.
 */
import { registerTypeOperators } from '../functions/operators/type-operators.ts';
import { registerType } from '../types/type-registry.ts';
import { BUILT_IN_EXTENSIONS } from './built-in.ts';
import type { Extension } from './extension.ts';
import { LTREE_EXTENSION } from './ltree/extension.ts';
import { nativeRoutinesOf } from './native-routines.ts';
import type { NativeRoutine } from './native-routines.ts';

// prettier-ignore
const ALL: readonly Extension[] = [
  ...BUILT_IN_EXTENSIONS,
  LTREE_EXTENSION,
];

export const EXTENSIONS: ReadonlyMap<string, Extension> = new Map(
  ALL.toSorted((a, b) => (a.name < b.name ? -1 : 1)).map((each) => [each.name, each]),
);

for (const extension of ALL.filter(({ isBuiltIn }) => !isBuiltIn)) {
  for (const module of extension.types ?? []) {
    registerType(module);
    registerTypeOperators(module.type, () =>
      [...nativeRoutinesOf(extension).values()].flatMap(({ infix }) => infix ?? []),
    );
  }
}

export function typeOidsOf(extension: string): number[] {
  return EXTENSIONS.get(extension)?.types?.map(({ type }) => type.oid) ?? [];
}

/** Returns the implementation that a routine's descriptor names, or undefined if it is not a native routine. */
export function nativeRoutine(routine: {
  readonly language: string;
  readonly body: string;
}): NativeRoutine | undefined {
  if (routine.language !== 'internal') return undefined;
  const extension = EXTENSIONS.get(routine.body.slice(0, routine.body.indexOf(':')));
  return extension && nativeRoutinesOf(extension).get(routine.body);
}
