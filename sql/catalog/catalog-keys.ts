/**
 * Where the catalog keeps its rows, in `CATALOG_SPAN`:
 *
 *   0x02 'd' <id>                    a descriptor: table, sequence, view or type
 *   0x02 'n' <schema> 0x00 <name>    the object of a name: tables, indexes, sequences and views share one name space
 *   0x02 'n' <schema> 0x00 0x00 <name>  the type of a name
 *   0x02 'u' <relation> <reader>     a view, or a table with policies, that reads the relation or names the type
 *   0x02 's' <name>                  a schema other than the ones that always exist: its OID
 *   0x02 'e' <name>                  an extension that was created: its OID and schema
 *   0x02 'c' <catalog> <object>      the comment on an object of the system, or an extension
 *   0x02 'v'                         another value after each change of what is above
 *   0x02 'i'                         the highest object id given out
 *   0x02 'q' <state id>              the state of a sequence
 *   0x02 'g' <table> <index>         rows of an index that is no more, to be removed (garbage-sweeper.ts)
 *   0x02 'b' <table> <index>         an index that is being filled (index-build.ts)
 *   0x02 'a' <table>                 how many of its rows have changed (sql/statistics)
 *   0x02 't' <table>                 statistics that a node has made of it unasked
 *
 * Names are UTF-8 bytes; they hold no 0x00.
 */
import type { Key, Span } from '../../src/base/span.ts';
import { prefixSpan } from '../../src/base/span.ts';
import { CATALOG_SPAN, encodeId } from '../../src/kv/keyspace.ts';

const ROOT = CATALOG_SPAN.start;

export const DESCRIPTOR_SPAN: Span = prefixSpan((ROOT + 'd') as Key);
export const SCHEMA_SPAN: Span = prefixSpan((ROOT + 's') as Key);
export const GARBAGE_SPAN: Span = prefixSpan((ROOT + 'g') as Key);
export const BUILD_SPAN: Span = prefixSpan((ROOT + 'b') as Key);
export const UPKEEP_SPAN: Span = prefixSpan((ROOT + 'a') as Key);
export const ID_COUNTER_KEY = (ROOT + 'i') as Key;
export const CATALOG_VERSION_KEY = (ROOT + 'v') as Key;

/** Object ids below are Postgres' own: catalog tables, types. */
export const FIRST_OBJECT_ID = 16384;

export function descriptorKey(id: number): Key {
  return (ROOT + 'd' + encodeId(id)) as Key;
}

export function nameKey(schema: string, name: string): Key {
  return (ROOT + 'n' + binary(schema) + '\0' + binary(name)) as Key;
}

export const EXTENSION_SPAN: Span = prefixSpan((ROOT + 'e') as Key);

export function extensionKey(name: string): Key {
  return (ROOT + 'e' + binary(name)) as Key;
}

export const COMMENT_SPAN: Span = prefixSpan((ROOT + 'c') as Key);

/** Both are in the value, too. */
export function commentKey(catalog: number, object: number): Key {
  return (ROOT + 'c' + encodeId(catalog) + encodeId(object)) as Key;
}

export function schemaKey(name: string): Key {
  return (ROOT + 's' + binary(name)) as Key;
}

export function schemaNameOfKey(key: Key): string {
  return Buffer.from(key.slice(ROOT.length + 1), 'latin1').toString('utf8');
}

/** All names of a schema. */
export function schemaNamesSpan(schema: string): Span {
  return prefixSpan((ROOT + 'n' + binary(schema) + '\0') as Key);
}

export function sequenceKey(stateId: string): Key {
  return (ROOT + 'q' + stateId) as Key;
}

export function useKey(relationId: number, readerId: number): Key {
  return (ROOT + 'u' + encodeId(relationId) + encodeId(readerId)) as Key;
}

/** Who reads a relation: their ids are the values. */
export function usesSpan(relationId: number): Span {
  return prefixSpan((ROOT + 'u' + encodeId(relationId)) as Key);
}

/** The table and index are in the value too (`encodeGarbage`), so that nothing has to take the key apart. */
export function garbageKey(tableId: number, indexId: number): Key {
  return (ROOT + 'g' + encodeId(tableId) + encodeId(indexId)) as Key;
}

export function buildKey(tableId: number, indexId: number): Key {
  return (ROOT + 'b' + encodeId(tableId) + encodeId(indexId)) as Key;
}

export function upkeepKey(tableId: number): Key {
  return (ROOT + 'a' + encodeId(tableId)) as Key;
}

export function statisticsKey(tableId: number): Key {
  return (ROOT + 't' + encodeId(tableId)) as Key;
}

function binary(text: string): string {
  return Buffer.from(text, 'utf8').toString('latin1');
}
