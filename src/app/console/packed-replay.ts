/**
 * The compact JSON format in which replays are stored and sent. Equal values are stored once (hash consing), so each
 * step costs only what is new in it. Any step can be shown without processing the earlier ones.
 */
import type { Replay } from './replay.ts';

/**
 * A table of values whose last element is the replay itself. An element that is a list of numbers encodes an object or
 * array by the indexes of earlier values. Its first number is the index of the object's key list, or -1 for an array.
 */
export type PackedReplay = readonly Packed[];

type Packed = string | number | boolean | null | readonly number[];

const ARRAY = -1;

export function packReplay(replay: Replay): PackedReplay {
  const values: Packed[] = [];
  const [plain, lists] = [new Map<Packed, number>(), new Map<Packed, number>()];
  const flatten = (value: unknown): Packed => {
    if (Array.isArray(value)) return [ARRAY, ...value.map(placeOf)];
    if (typeof value !== 'object' || value === null) return value as Packed;
    const fields = Object.entries(value).filter(([, field]) => field !== undefined);
    return [placeOf(fields.map(([key]) => key)), ...fields.map(([, field]) => placeOf(field))];
  };
  const placeOf = (value: unknown): number => {
    const flat = flatten(value);
    const isList = typeof flat === 'object' && flat !== null;
    const [places, key] = isList ? [lists, flat.join()] : [plain, flat];
    const known = places.get(key);
    if (known !== undefined) return known;
    places.set(key, values.length);
    return values.push(flat) - 1;
  };
  placeOf(replay);
  return values;
}

/** Decodes a packed replay. Equal values in different steps become the same object. */
export function unpackReplay(packed: PackedReplay): Replay {
  const values: unknown[] = [];
  for (const each of packed) {
    if (typeof each !== 'object' || each === null) {
      values.push(each);
      continue;
    }
    const [keys, ...parts] = each.map((place) => values[place]);
    const isObject = Array.isArray(keys);
    values.push(isObject ? Object.fromEntries(keys.map((key, i) => [key, parts[i]])) : parts);
  }
  return values.at(-1) as Replay;
}
