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
 *   0x02 'D' <database> ...          of a database other than the first: 'd', 'n', 'u', 's', 'e', 'c', 'v' and 'q'
 *   0x02 'w' <id>                    the OID of such a database, for each descriptor in it
 *   0x02 'x' <database>              whether such a database is there
 *   0x02 'i'                         the highest object id given out
 *   0x02 'q' <state id>              the state of a sequence
 *   0x02 'g' <table> <index>         rows of an index that is no more, to be removed (garbage-sweeper.ts)
 *   0x02 'b' <table> <index>         an index that is being filled (index-build.ts)
 *   0x02 'a' <table>                 how many of its rows have changed (sql/statistics)
 *   0x02 't' <table>                 statistics that a node has made of it unasked
 *
 * Ids of descriptors are unique over all databases, but see `isFixedOid`. The roles, and comments on what all databases share, lie in the first.
 * Names are UTF-8 bytes; they hold no 0x00.
 */
import type { Key, Span } from '../../src/base/span.ts';
import { prefixSpan } from '../../src/base/span.ts';
import { CATALOG_SPAN, encodeId } from '../../src/kv/keyspace.ts';
import { FIRST_DATABASE } from '../functions/databases.ts';

const ROOT = CATALOG_SPAN.start;

export const GARBAGE_SPAN: Span = prefixSpan((ROOT + 'g') as Key);
export const BUILD_SPAN: Span = prefixSpan((ROOT + 'b') as Key);
export const UPKEEP_SPAN: Span = prefixSpan((ROOT + 'a') as Key);
export const ID_COUNTER_KEY = (ROOT + 'i') as Key;

/** Object ids below are Postgres' own: catalog tables, types. */
export const FIRST_OBJECT_ID = 16384;

/** The kinds of rows that each database has for itself. */
export const PARTS = {
  descriptors: 'd',
  names: 'n',
  uses: 'u',
  schemas: 's',
  extensions: 'e',
  comments: 'c',
  sequences: 'q',
  version: 'v',
} as const;

export type CatalogPart = keyof typeof PARTS;

/** The keys of one database. */
export class DatabaseKeys {
  readonly #root: string;

  constructor(database: number) {
    this.#root = database === FIRST_DATABASE ? ROOT : ROOT + 'D' + encodeId(database);
  }

  span(part: CatalogPart): Span {
    return prefixSpan(this.key(part));
  }

  key(part: CatalogPart, rest = ''): Key {
    return (this.#root + PARTS[part] + rest) as Key;
  }

  /** What `key` was given. */
  restOf(key: Key): string {
    return key.slice(this.#root.length + 1);
  }

  /** Of a use or a comment, both. */
  idsOf(key: Key): readonly number[] {
    const bytes = Buffer.from(this.restOf(key), 'latin1');
    const ids: number[] = [];
    for (let at = 0; at < bytes.length; at += 1 + bytes.readUInt8(at)) {
      const digits = bytes.subarray(at + 1, at + 1 + bytes.readUInt8(at));
      ids.push(digits.reduce((id, digit) => id * 256 + digit, 0));
    }
    return ids;
  }

  descriptor(id: number): Key {
    return this.key('descriptors', encodeId(id));
  }

  name(schema: string, name: string): Key {
    return this.key('names', binary(schema) + '\0' + binary(name));
  }

  /** All names of a schema. */
  namesIn(schema: string): Span {
    return prefixSpan(this.name(schema, ''));
  }

  extension(name: string): Key {
    return this.key('extensions', binary(name));
  }

  /** Both are in the value, too. */
  comment(catalog: number, object: number): Key {
    return this.key('comments', encodeId(catalog) + encodeId(object));
  }

  schema(name: string): Key {
    return this.key('schemas', binary(name));
  }

  /** Of a schema or an extension. */
  nameOf(key: Key): string {
    return Buffer.from(this.restOf(key), 'latin1').toString('utf8');
  }

  sequence(stateId: string): Key {
    return this.key('sequences', stateId);
  }

  use(relationId: number, readerId: number): Key {
    return this.key('uses', encodeId(relationId) + encodeId(readerId));
  }

  /** Who reads a relation: their ids are the values. */
  usesOf(relationId: number): Span {
    return prefixSpan(this.key('uses', encodeId(relationId)));
  }
}

export const FIRST_KEYS = new DatabaseKeys(FIRST_DATABASE);

/** Of any database. */
export function isDescriptorKey(key: Key): boolean {
  const partAt = key[1] === 'D' ? 3 + key.charCodeAt(2) : 1;
  return key.startsWith(ROOT) && key[partAt] === PARTS.descriptors;
}

export function homeKey(id: number): Key {
  return (ROOT + 'w' + encodeId(id)) as Key;
}

/** Has a value while a database that was made is there, and once one that is always there has been dropped. */
export function databaseKey(database: number): Key {
  return (ROOT + 'x' + encodeId(database)) as Key;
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
