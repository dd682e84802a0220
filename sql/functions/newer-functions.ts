/**
 * The built-in functions that PostgreSQL 15 lacks. Applications often define their own `uuidv7` or `random(a, b)`. A
 * name therefore first resolves as in PostgreSQL 15, and means a newer function only if no user-defined routine matches.
 */
import { lazy } from '../../base/lazy.ts';
import { catalogNameOf } from '../types/type-registry.ts';
import NEWER from './data/newer-functions.json' with { type: 'json' };
import type { DeclaredType } from './polymorphic-types.ts';

const names = lazy(() => new Set(NEWER.data.names.split(' ')));
const overloads = lazy(
  () => new Map<string, readonly string[]>(Object.entries(NEWER.data.overloads)),
);

/** Whether all built-in functions of this name are newer. */
export function isNewerFunctionName(name: string): boolean {
  return names().has(name);
}

export function hasNewerOverloads(name: string): boolean {
  return isNewerFunctionName(name) || overloads().has(name);
}

export function isNewerFunction(name: string, argTypes: readonly DeclaredType[]): boolean {
  const types = argTypes.map((type) => (typeof type === 'string' ? type : catalogNameOf(type)));
  return isNewerFunctionName(name) || overloads().get(name)?.includes(types.join()) === true;
}
