/**
 * The key layout of the catalog, within `CATALOG_SPAN`:
 *
 *   0x02 'd' <id>                       a descriptor, such as that of a table, sequence, view or type
 *   0x02 'n' <schema> 0x00 <name>       name entry; tables, indexes, sequences and views share one namespace
 *   0x02 'n' <schema> 0x00 0x00 <name>  name entry of a type
 *   0x02 'p' <object> <descriptor>      the dependency edges between an object and a descriptor that refers to it
 *   0x02 'u' <object> <descriptor>      an obsolete form of a dependency, which versions up to 5 wrote
 *   0x02 's' <name>                     the OID of a schema, except for the built-in schemas
 *   0x02 'e' <name>                     the OID and schema of an installed extension
 *   0x02 'c' <catalog> <object>         the comment on a system object or an extension
 *   0x02 'v'                            the schema version, which changes whenever a key above changes
 *   0x02 'D' <database> ...             'd', 'n', 'p', 'u', 's', 'e', 'c', 'v' and 'q' of any database but the first
 *   0x02 'w' <id>                       for each descriptor in such a database, the database's OID
 *   0x02 'o' <storage id>               the OID and the earlier storage ids of a moved table (partition-moves.ts)
 *   0x02 'x' <database>                 whether such a database exists
 *   0x02 'i'                            the highest object id allocated
 *   0x02 'I'                            the number of id blocks given to partition groups
 *   0x02 'G' <digest>                   the highest table id of a partition group (object-ids.ts)
 *   0x02 'q' <state id>                 the state of a sequence
 *   0x02 'g' <table> <index>            a dropped index whose entries are yet to be deleted (garbage-sweeper.ts)
 *   0x02 'b' <table> <index>            an index that is being backfilled (index-build.ts)
 *   0x02 'l' <id>                       indexes that a restore or an online schema change is loading (load-records.ts)
 *   0x02 'L' <id>                       the last step of such a schema change
 *   0x02 'a' <table>                    the number of changed rows in the table (sql/statistics)
 *   0x02 't' <table>                    the table's automatically collected statistics
 *   0x02 'S' <subscription> ...         the state of a subscription (subscription-rows.ts)
 *   0x02 'J' <subscription> <table> ... the keys that an unfinished initial copy has written (copy-journal.ts)
 *   0x02 'r'                            unused since release 8
 *   0x02 'C' <number>                   a clock mark (clock-history.ts)
 *   0x02 'T' <database> <roles>         never stored, and only locked (turn-keys.ts)
 *   0x02 'm' <id>                       never stored, and only deleted: a relation's change marker (txn-catalog.ts)
 *
 * Descriptor ids are unique across databases, except for the types of extensions (`isFixedOid`). Roles and comments on
 * cluster-wide objects are stored in the first database. Names are UTF-8 and never contain 0x00.
 */
import type { Key, Span } from '../../../base/span.ts';
import { prefixSpan } from '../../../base/span.ts';
import { CATALOG_SPAN, FIRST_USER_ID, encodeId } from '../../../base/kv/keyspace.ts';
import { FIRST_DATABASE } from '../../functions/system/databases.ts';

const ROOT = CATALOG_SPAN.start;

export const GARBAGE_SPAN: Span = prefixSpan((ROOT + 'g') as Key);
export const BUILD_SPAN: Span = prefixSpan((ROOT + 'b') as Key);
export const LOAD_SPAN: Span = prefixSpan((ROOT + 'l') as Key);
export const MAINTENANCE_SPAN: Span = prefixSpan((ROOT + 'a') as Key);
export const SUBSCRIPTIONS_SPAN: Span = prefixSpan((ROOT + 'S') as Key);
export const MARKERS_SPAN: Span = prefixSpan((ROOT + 'm') as Key);
export const ID_COUNTER_KEY = (ROOT + 'i') as Key;
export const GROUP_COUNTER_KEY = (ROOT + 'I') as Key;
export const TURNS_PREFIX = ROOT + 'T';
// Up to release 7, `ROOT + 'r'` held the learned reservations. It must not be used for anything else.

/** Lower object ids are reserved for PostgreSQL's built-in objects, such as catalog tables and types. */
export const FIRST_OBJECT_ID = FIRST_USER_ID;

/** The key tags of the catalog data that is stored separately for each database. */
export const PARTS = {
  descriptors: 'd',
  names: 'n',
  dependencies: 'p',
  /** Never read or written. It is listed so that DROP DATABASE deletes the keys of older versions. */
  uses: 'u',
  schemas: 's',
  extensions: 'e',
  comments: 'c',
  sequences: 'q',
  version: 'v',
} as const;

export type CatalogPart = keyof typeof PARTS;

/** Builds and parses the catalog keys of one database. */
export class DatabaseKeys {
  readonly #root: string;
  /** One `nextval` asks for its key several times, and a new string would be flattened and hashed each time. */
  #lastSequence: { readonly stateId: string; readonly key: Key } | undefined;

  constructor(database: number) {
    this.#root = database === FIRST_DATABASE ? ROOT : ROOT + 'D' + encodeId(database);
  }

  span(part: CatalogPart): Span {
    return prefixSpan(this.key(part));
  }

  key(part: CatalogPart, rest = ''): Key {
    return (this.#root + PARTS[part] + rest) as Key;
  }

  /** Returns the suffix of a key after its tag, which is the `rest` that was passed to `key`. */
  restOf(key: Key): string {
    return key.slice(this.#root.length + 1);
  }

  /** Decodes the two ids in a dependency key or a comment key. */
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

  /** Returns the span of all name entries in a schema. */
  namesIn(schema: string): Span {
    return prefixSpan(this.name(schema, ''));
  }

  extension(name: string): Key {
    return this.key('extensions', binary(name));
  }

  /** Returns the key of a comment. The stored value repeats both ids. */
  comment(catalog: number, object: number): Key {
    return this.key('comments', encodeId(catalog) + encodeId(object));
  }

  schema(name: string): Key {
    return this.key('schemas', binary(name));
  }

  /** Decodes the name in the key of a schema or an extension. */
  nameOf(key: Key): string {
    return Buffer.from(this.restOf(key), 'latin1').toString('utf8');
  }

  sequence(stateId: string): Key {
    if (this.#lastSequence?.stateId !== stateId)
      this.#lastSequence = { stateId, key: (this.#root + PARTS.sequences + stateId) as Key };
    return this.#lastSequence.key;
  }

  dependency(objectId: number, descriptorId: number): Key {
    return this.key('dependencies', encodeId(objectId) + encodeId(descriptorId));
  }

  /** Returns the span of the edges that other descriptors have with an object. */
  dependenciesOf(objectId: number): Span {
    return prefixSpan(this.key('dependencies', encodeId(objectId)));
  }
}

export const FIRST_KEYS = new DatabaseKeys(FIRST_DATABASE);

/** Returns the position of a key's tag, which follows the database's prefix. */
function partAt(key: Key): number {
  return key[1] === 'D' ? 3 + key.charCodeAt(2) : 1;
}

/** Checks whether the key is that of a descriptor, in any database. */
export function isDescriptorKey(key: Key): boolean {
  return key.startsWith(ROOT) && key[partAt(key)] === PARTS.descriptors;
}

export function idOfDescriptorKey(key: Key): number {
  let id = 0;
  // The id follows the tag and its own length.
  for (let at = partAt(key) + 2; at < key.length; at++) id = id * 256 + key.charCodeAt(at);
  return id;
}

export function changeMarkerKey(id: number): Key {
  return (ROOT + 'm' + encodeId(id)) as Key;
}

export function movedTableKey(storageId: number): Key {
  return (ROOT + 'o' + encodeId(storageId)) as Key;
}

export function owningDatabaseKey(id: number): Key {
  return (ROOT + 'w' + encodeId(id)) as Key;
}

/**
 * Returns the key that records whether a database exists. For a user-created database, it has a value while the
 * database exists. For a built-in database, it has a value once the database is dropped.
 */
export function databaseKey(database: number): Key {
  return (ROOT + 'x' + encodeId(database)) as Key;
}

/**
 * Returns the key that marks a dropped index. The value repeats both ids (`encodeGarbage`), so the key never needs to
 * be parsed.
 */
export function garbageKey(tableId: number, indexId: number): Key {
  return (ROOT + 'g' + encodeId(tableId) + encodeId(indexId)) as Key;
}

export function groupKey(digest: string): Key {
  return (ROOT + 'G' + digest) as Key;
}

export function buildKey(tableId: number, indexId: number): Key {
  return (ROOT + 'b' + encodeId(tableId) + encodeId(indexId)) as Key;
}

/** `id` is any object id that no other load uses. */
export function loadKey(id: number): Key {
  return (ROOT + 'l' + encodeId(id)) as Key;
}

export function stepKeyOf(load: Key): Key {
  return (ROOT + 'L' + load.slice(LOAD_SPAN.start.length)) as Key;
}

export function maintenanceKey(tableId: number): Key {
  return (ROOT + 'a' + encodeId(tableId)) as Key;
}

export function statisticsKey(tableId: number): Key {
  return (ROOT + 't' + encodeId(tableId)) as Key;
}

export function subscriptionKey(oid: number): Key {
  return (SUBSCRIPTIONS_SPAN.start + encodeId(oid)) as Key;
}

export function copyJournalKey(subscription: number, tableId: number): Key {
  return (ROOT + 'J' + encodeId(subscription) + encodeId(tableId)) as Key;
}

const NOT_ASCII = /[^\0-\x7f]/;

function binary(text: string): string {
  if (!NOT_ASCII.test(text)) return text;
  return Buffer.from(text, 'utf8').toString('latin1');
}
