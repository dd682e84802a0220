/**
 * Stored descriptors with other ids, for the copy of a database. Nothing is known of their kinds: a number is taken for the
 * id of a descriptor where it is one of the template's, and its field is called `id`, `oid` or `routine`, or ends in `Id`, `Ids`,
 * `Oid` or `Oids`. So that is how fields that refer to other descriptors have to be called. Columns and indexes, whose ids
 * count within their table, are told by their names too. OIDs of all that has no descriptor stay as they are.
 */
import { enumOidOf } from '../../types/enumeration.ts';

/** New ids by old ones. */
export type Renumbering = ReadonlyMap<number, number>;

const OF_OBJECT = /^(id|oid|routine)$|(Id|Oid)s?$/;
const WITHIN_TABLE = /^next|([cC]olumn|[iI]ndex)Ids?$/;
/** Fields whose values have an `id` that counts within their table or type. */
const PARTS = new Set(['columns', 'fields', 'primary', 'indexes']);

/** Of an object, or of the type of its arrays. */
export function renumbered(ids: Renumbering, id: number): number {
  const own = enumOidOf(id);
  return id + (ids.get(own) ?? own) - own;
}

export function renumberedDescriptor(ids: Renumbering, stored: Uint8Array): Uint8Array {
  const parsed: unknown = JSON.parse(Buffer.from(stored).toString('utf8'));
  return Buffer.from(JSON.stringify(walk(ids, parsed, '', '')), 'utf8');
}

/** `field`: that the value is in; `outer`: that the object with this field is in. */
function walk(ids: Renumbering, value: unknown, field: string, outer: string): unknown {
  if (typeof value === 'number') {
    const isOfPart = WITHIN_TABLE.test(field) || (field === 'id' && PARTS.has(outer));
    return OF_OBJECT.test(field) && !isOfPart ? renumbered(ids, value) : value;
  }
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((each) => walk(ids, each, field, outer));
  const fields = Object.entries(value);
  return Object.fromEntries(fields.map(([name, each]) => [name, walk(ids, each, name, field)]));
}
