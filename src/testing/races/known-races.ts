/** The option `known` of `findRaces`. */
import { checkOptions, formatValue } from '../checks.ts';
import type { FindRacesOptions, KnownRace, Race } from '../types.ts';

const TEXT_FIELDS = ['kind', 'table', 'read', 'write', 'concurrentWrite'] as const;
const FIELDS = [...TEXT_FIELDS, 'columns'] as const;

/** Validates the options, and returns the known races. */
export function knownRacesOf(options: FindRacesOptions): readonly KnownRace[] {
  checkOptions(options, ['known']);
  const known = options.known ?? [];
  if (!Array.isArray(options.known ?? []))
    throw new TypeError(`known must be an array, not ${formatValue(known)}`);
  for (const entry of known) {
    checkOptions(entry, FIELDS);
    if (FIELDS.every((name) => entry[name] === undefined))
      throw new TypeError(
        `an empty entry of known would accept every race; give one of ${FIELDS.join(', ')}`,
      );
    if (entry.columns !== undefined && !Array.isArray(entry.columns))
      throw new TypeError(`columns must be an array, not ${formatValue(entry.columns)}`);
  }
  return known;
}

export function isKnownAs(race: Race, entry: KnownRace): boolean {
  const { columns = race.columns } = entry;
  return (
    TEXT_FIELDS.every((name) => entry[name] === undefined || entry[name] === race[name]) &&
    new Set(columns).size === race.columns.length &&
    race.columns.every((name) => columns.includes(name))
  );
}
