/** The values that releases have added to existing types, since `OLDEST_PEER_VERSION`. */
import type { Addition } from '../../errors/upgraded.ts';
import type { ArrayValue, Datum, Value } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { catalogNameOf, rangeLayoutOf } from '../../types/type-registry.ts';
import { withoutDomain } from '../../types/sql-type.ts';

interface AddedValue extends Addition {
  readonly type: string;
  readonly matches: (value: Value) => boolean;
}

/** Release 8 has added none. */
export const ADDED_VALUES: AddedValue[] = [];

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
    const added = ADDED_VALUES.filter((each) => each.type === name && each.since > clusterVersion);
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
