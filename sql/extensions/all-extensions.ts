/**
 * The registry of extensions. Loading it makes their types known by OID to the layers below, which cannot import it. A
 * statement can name such a type only through the catalog, so an extension has no effect until it is installed.
 */
import { registerTypeOperators } from '../functions/operators/type-operators.ts';
import { registerType } from '../types/type-registry.ts';
import { BUILT_IN_EXTENSIONS } from './built-in.ts';
import type { Extension } from './extension.ts';
import { CUBE_EXTENSION } from './cube/extension.ts';
import { EARTHDISTANCE_EXTENSION } from './earthdistance/extension.ts';
import { FUZZYSTRMATCH_EXTENSION } from './fuzzystrmatch/extension.ts';
import { INTARRAY_EXTENSION } from './intarray/extension.ts';
import { LTREE_EXTENSION } from './ltree/extension.ts';
import { nativeRoutinesOf } from './native-routines.ts';
import type { NativeRoutine } from './native-routines.ts';
import { VECTOR_EXTENSION } from './vector/extension.ts';

interface Routine {
  readonly language: string;
  readonly body: string;
}

// prettier-ignore
const ALL: readonly Extension[] = [
  ...BUILT_IN_EXTENSIONS,
  CUBE_EXTENSION,
  EARTHDISTANCE_EXTENSION,
  FUZZYSTRMATCH_EXTENSION,
  INTARRAY_EXTENSION,
  LTREE_EXTENSION,
  VECTOR_EXTENSION,
];

export const EXTENSIONS: ReadonlyMap<string, Extension> = new Map(
  ALL.toSorted((a, b) => (a.name < b.name ? -1 : 1)).map((each) => [each.name, each]),
);

const TYPE_NAMES = new Set<string>();

for (const extension of ALL.filter(({ isBuiltIn }) => !isBuiltIn)) {
  for (const module of extension.types ?? []) {
    TYPE_NAMES.add(module.name);
    registerType(module);
    registerTypeOperators(module.type, () =>
      [...nativeRoutinesOf(extension).values()].flatMap(({ infix }) => infix ?? []),
    );
  }
}

export function isExtensionTypeName(name: string): boolean {
  return TYPE_NAMES.has(name);
}

export function typeOidsOf(extension: string): number[] {
  return EXTENSIONS.get(extension)?.types?.map(({ type }) => type.oid) ?? [];
}

function extensionOf({ language, body }: Routine): Extension | undefined {
  return language === 'internal' ? EXTENSIONS.get(body.slice(0, body.indexOf(':'))) : undefined;
}

/** Returns the implementation that a routine's descriptor names, or undefined if it is not a native routine. */
export function nativeRoutine(routine: Routine): NativeRoutine | undefined {
  const extension = extensionOf(routine);
  return extension && nativeRoutinesOf(extension).get(routine.body);
}

/** Checks for a member of an extension that stands for a built-in function or operator (see built-in.ts). */
export function isBuiltInMember(routine: Routine): boolean {
  return extensionOf(routine)?.isBuiltIn === true && nativeRoutine(routine) !== undefined;
}
