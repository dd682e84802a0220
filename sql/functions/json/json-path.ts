/** JSON paths given as text arrays, such as `{a,0,b}`. A number indexes into an array, where -1 is the last element. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ArrayValue } from '../../types/datum.ts';
import type { JsonValue } from '../../types/json/json-document.ts';

export type PathStep = string | null;

/** Returns the steps of a path used for a modification. A multidimensional array is an error. */
export function pathOf({ lengths, elements }: ArrayValue<PathStep>): readonly PathStep[] {
  if (lengths.length <= 1) return elements;
  throw new SqlError(SQLSTATE.ARRAY_SUBSCRIPT_ERROR, 'wrong number of array subscripts');
}

const INTEGER = /^[ \t-\r]*[+-]?\d+$/;

/** Parses a path step as an array index. Returns undefined if it is not a 32-bit integer. */
export function indexOfStep(step: string): number | undefined {
  const place = INTEGER.test(step) ? Number(step) : NaN;
  return place >= -2147483648 && place <= 2147483647 ? place : undefined;
}

/** Returns the value at the path, or undefined if the path does not exist. */
export function follow(value: JsonValue, path: readonly PathStep[]): JsonValue | undefined {
  let at: JsonValue | undefined = value;
  for (const step of path) {
    if (step === null) return undefined;
    if (at.kind === 'array') {
      const place = indexOfStep(step);
      at = place === undefined ? undefined : at.findElement(place);
    } else at = at.find(step);
    if (at === undefined) return undefined;
  }
  return at;
}
