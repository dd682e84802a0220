/** The values, and the spellings of values, that releases have added to existing types. */
import type { Addition } from '../../errors/upgraded.ts';
import type { ArrayValue, Datum, Interval, Value } from '../../types/datum.ts';
import { infiniteSign } from '../../types/intervals/interval.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { catalogNameOf, rangeLayoutOf } from '../../types/type-registry.ts';
import { withoutDomain } from '../../types/sql-type.ts';

interface AddedValue extends Addition {
  readonly type: string;
  readonly matches: (value: Value) => boolean;
}

const PATH_METHOD =
  /\.(?:bigint|boolean|date|decimal|integer|number|string|time(?:stamp)?(?:_tz)?)\(/;

const VALUES: readonly AddedValue[] = [
  {
    what: 'an infinite interval',
    since: 5,
    type: 'interval',
    matches: (value) => infiniteSign(value as Interval) !== 0,
  },
  {
    what: 'this method of a JSON path',
    since: 5,
    type: 'jsonpath',
    matches: (value) => PATH_METHOD.test(withoutStrings(value as string)),
  },
];

export const NUMBER_SPELLING: Addition = { what: 'a number with 0x, 0o, 0b or _', since: 5 };
const SPELLED_NUMBER = /(?<![\w$])(?:0[xob]|\d[\d.]*(?:e[+-]?\d+)?_)/i;
const NUMBER_TYPES = /^(?:int[248]|int2vector|numeric|xid8?|jsonpath)$/;

/** Matches the numbers that begin with a base prefix or contain an underscore. */
export function isSpelledNumber(text: string): boolean {
  return SPELLED_NUMBER.test(text);
}

/** Returns the addition that a literal of this type needs because of the way it is written. */
export function spellingAddition(type: SqlType, text: string): Addition | undefined {
  const part = type.element ?? type.subtype;
  if (part !== undefined) return spellingAddition(part, text);
  const name = catalogNameOf(withoutDomain(type));
  const digits = name === 'jsonpath' ? withoutStrings(text) : text;
  return NUMBER_TYPES.test(name) && isSpelledNumber(digits) ? NUMBER_SPELLING : undefined;
}

function withoutStrings(path: string): string {
  return path.replace(/"(?:[^"\\]|\\.)*"/gs, '""');
}

export type ValueFinder = (value: Datum) => Addition | undefined;

/**
 * Returns a search for a value, or a part of one, that is too new for the cluster version. Returns undefined if the
 * type has no such values.
 */
export function addedValueFinder(type: SqlType, clusterVersion: number): ValueFinder | undefined {
  if (type.subtype !== undefined) return addedValueFinder(rangeLayoutOf(type), clusterVersion);
  const parts = type.element === undefined ? type.fields?.map((each) => each.type) : [type.element];
  if (parts === undefined) {
    const name = catalogNameOf(withoutDomain(type));
    const added = VALUES.filter((each) => each.type === name && each.since > clusterVersion);
    if (added.length === 0) return undefined;
    return (value) => (value === null ? undefined : added.find((each) => each.matches(value)));
  }
  const finders = parts.map((part) => addedValueFinder(part, clusterVersion));
  if (finders.every((find) => find === undefined)) return undefined;
  return (value) => {
    for (const [i, part] of ((value as ArrayValue | null)?.elements ?? []).entries()) {
      const found = finders[type.element === undefined ? i : 0]?.(part);
      if (found !== undefined) return found;
    }
    return undefined;
  };
}
