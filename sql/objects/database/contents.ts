/**
 * Copies or drops the entire contents of a database within the statement's transaction. A copy has the same catalog
 * rows and index entries under new ids. The index entries of a dropped database are removed later
 * (see garbage-sweeper.ts).
 */
import type { KvTxn, NewFence } from '../../../base/kv/kv-txn.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { CatalogPart } from '../../catalog/store/catalog-keys.ts';
import {
  DatabaseKeys,
  FIRST_OBJECT_ID,
  PARTS,
  buildKey,
  databaseKey,
  owningDatabaseKey,
} from '../../catalog/store/catalog-keys.ts';
import {
  encodeDescriptor,
  encodeGarbage,
  encodeName,
} from '../../catalog/store/descriptor-codec.ts';
import type { Descriptor, IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { CLASS, SHARED_CLASSES } from '../../catalog/system/oids.ts';
import {
  rowsIn,
  writeOwningDatabase,
  removeStorageIds,
} from '../../catalog/store/catalog-reads.ts';
import { graphRowsOf, writeGraphRows } from '../../ddl/dependency-graph.ts';
import type { IdMap, ObjectKinds } from '../../ddl/object-kind.ts';
import { kindOfDescriptor } from '../../ddl/object-kind.ts';
import { notSupported } from '../../errors/sql-error.ts';
import { isFixedOid } from '../../types/enumeration.ts';
import type { SqlType } from '../../types/sql-type.ts';
import {
  REGCLASS,
  REGCOLLATION,
  REGCONFIG,
  REGDICTIONARY,
  REGOPER,
  REGOPERATOR,
  REGPROC,
  REGPROCEDURE,
  REGTYPE,
} from '../../types/sql-type.ts';
import { isSearchObject } from '../../catalog/types/search-objects.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { removeReplicaCount, inheritReplicaCount } from '../table/table-replicas.ts';
import { nameEntriesOf } from '../../catalog/namespaces.ts';
import { idMapOf } from '../remap.ts';
import { partitionGroupOf } from '../../catalog/partitions/partition-groups.ts';
import { BulkDecoder } from '../../catalog/store/bulk-decoder.ts';
import { visitRowsIn } from '../../catalog/store/catalog-reads.ts';

/**
 * The types whose values are object ids. Such values would be wrong in a copy, where objects have new ids.
 */
const OBJECT_ID_TYPES = [
  REGCLASS,
  REGCOLLATION,
  REGOPER,
  REGOPERATOR,
  REGPROC,
  REGPROCEDURE,
  REGTYPE,
];
/** Their values are safe while they can name only built-in objects. */
const SEARCH_ID_TYPES = [REGCONFIG, REGDICTIONARY];

interface Copy {
  readonly editor: SchemaEditor;
  readonly ids: IdMap;
  readonly rejectedTypes: readonly SqlType[];
  readonly from: DatabaseKeys;
  readonly to: DatabaseKeys;
}

/**
 * Copies all objects and rows from `template` to `database`, both given by OID. Returns the mapping from old to new
 * ids.
 */
export function* copyContents(
  editor: SchemaEditor,
  template: number,
  database: number,
): Steps<IdMap> {
  const { txn, kinds } = editor.ports;
  const [from, to] = [new DatabaseKeys(template), new DatabaseKeys(database)];
  const all = yield* storedIn(editor, from);
  const newIds = new Map<number, number>();
  for (const each of all) {
    if (isFixedOid(each.id)) continue;
    newIds.set(each.id, yield* editor.newObjectId(undefined, partitionGroupOf(database, each)));
  }
  const ids = idMapOf((id) => newIds.get(id));
  const hasSearchObjects = all.some((each) => isSearchObject(each) && newIds.has(each.id));
  const rejectedTypes = [...OBJECT_ID_TYPES, ...(hasSearchObjects ? SEARCH_ID_TYPES : [])];
  const copy = { editor, ids, rejectedTypes, from, to };
  yield* writeDatabaseExists(txn, database, true);
  for (const descriptor of all) {
    yield* writeCopy(editor, database, remapDescriptor(kinds, descriptor, ids));
    if (descriptor.kind === 'table') yield* copyTable(copy, descriptor);
  }
  yield* copyCatalog(copy);
  return ids;
}

/** A descriptor that belongs to one database. */
export type LocalDescriptor = Exclude<Descriptor, RolesDescriptor>;

export function remapDescriptor(
  kinds: ObjectKinds,
  descriptor: LocalDescriptor,
  ids: IdMap,
): LocalDescriptor {
  return descriptor.kind === 'overloads'
    ? { ...descriptor, id: ids(descriptor.id), routineIds: descriptor.routineIds.map(ids) }
    : kindOfDescriptor(kinds, descriptor).remap(descriptor, ids);
}

/**
 * Writes a descriptor with its names, edges and fence into a new or empty database. No session can know its id, so this
 * takes no lock and sends no cache invalidation.
 */
export function* writeCopy(
  editor: SchemaEditor,
  database: number,
  descriptor: LocalDescriptor,
): Steps<void> {
  const { txn, lock, kinds } = editor.ports;
  const { id, schema, version } = descriptor;
  const keys = new DatabaseKeys(database);
  yield* editor.ports.yieldIfDue();
  yield* wait(txn.put(keys.descriptor(id), encodeDescriptor(descriptor), undefined));
  for (const [name, entry] of nameEntriesOf(descriptor))
    yield* wait(txn.put(keys.name(schema, name), encodeName(entry), undefined));
  yield* writeGraphRows(txn, new Map(), graphRowsOf(kinds, keys, descriptor));
  if (isFixedOid(id)) return;
  yield* wait(txn.bumpFence(unusedFence(id, version), lock));
  yield* writeOwningDatabase(txn, id, database);
  if (descriptor.kind === 'table') yield* inheritReplicaCount(editor, descriptor, id);
}

/** Records whether a database exists. A built-in database does unless it is marked (see `databaseKey`). */
export function* writeDatabaseExists(txn: KvTxn, database: number, exists: boolean): Steps<void> {
  const key = databaseKey(database);
  if (exists === database < FIRST_OBJECT_ID) yield* wait(txn.delete(key, undefined));
  else yield* wait(txn.put(key, Buffer.from(exists ? 'made' : 'dropped'), undefined));
}

export function* dropContents(editor: SchemaEditor, database: number): Steps<void> {
  const { txn, lock } = editor.ports;
  const keys = new DatabaseKeys(database);
  for (const descriptor of yield* storedIn(editor, keys)) {
    yield* editor.ports.yieldIfDue();
    if (isFixedOid(descriptor.id)) continue;
    yield* wait(txn.bumpFence(unusedFence(storageIdOf(descriptor), 0), lock));
    yield* removeStorageIds(txn, descriptor);
    yield* wait(txn.delete(owningDatabaseKey(descriptor.id), undefined));
    if (descriptor.kind !== 'table') continue;
    yield* removeReplicaCount(editor, descriptor);
    yield* editor.discard(descriptor, indexesOf(descriptor));
  }
  for (const part of Object.keys(PARTS) as CatalogPart[]) {
    const rows = yield* rowsIn(txn, keys.span(part));
    for (const { key } of rows) {
      yield* editor.ports.yieldIfDue();
      yield* wait(txn.delete(key, undefined));
    }
  }
  yield* writeDatabaseExists(txn, database, false);
}

export function unusedFence(tableId: number, version: number): NewFence {
  return { tableId, version, keepsReads: false, isUnused: true };
}

export function indexesOf({ primary, indexes }: TableDescriptor): readonly IndexDescriptor[] {
  return [primary, ...indexes];
}

/** Reads all descriptors of a database except the roles descriptor, which all databases share. */
export function* storedIn(
  { ports }: SchemaEditor,
  keys: DatabaseKeys,
): Steps<readonly LocalDescriptor[]> {
  const all: Descriptor[] = [];
  const bulk = new BulkDecoder();
  yield* visitRowsIn(ports.txn, keys.span('descriptors'), ({ value }) => {
    all.push(bulk.decode(value).descriptor);
    return ports.yieldIfDue();
  });
  return all.filter((descriptor) => descriptor.kind !== 'roles');
}

function* copyTable({ editor, ids, rejectedTypes }: Copy, table: TableDescriptor): Steps<void> {
  const { txn, rows } = editor.ports;
  const tableId = ids(table.id);
  for (const { id: indexId } of table.indexes.filter(({ isBuilding }) => isBuilding)) {
    // The copy of an unfinished index is never filled. The build record makes the garbage sweeper drop it as abandoned.
    const build = encodeGarbage({ tableId, indexId });
    yield* wait(txn.put(buildKey(tableId, indexId), build, undefined));
  }
  yield* rejectObjectIdColumns(editor, table, rejectedTypes);
  yield* rows.copyRows(table, tableId);
}

function containsAny({ oid, element, fields = [] }: SqlType, types: readonly SqlType[]): boolean {
  const parts = [...(element === undefined ? [] : [element]), ...fields.map(({ type }) => type)];
  return types.some((each) => each.oid === oid) || parts.some((part) => containsAny(part, types));
}

function* rejectObjectIdColumns(
  { ports }: SchemaEditor,
  table: TableDescriptor,
  types: readonly SqlType[],
): Steps<void> {
  const { schema, name, columns } = table;
  const column = columns.find(({ type }) => containsAny(type, types));
  if (column === undefined || (yield* ports.rows.isEmpty(table))) return;
  throw notSupported(
    `cannot copy the rows of table "${schema}.${name}" because column "${column.name}" contains OIDs`,
    'Objects get different OIDs in the new database. Store their names as text, or empty the table.',
  );
}

/** Copies all catalog rows that `writeCopy` does not write. The version says whether the edges are complete. */
function* copyCatalog({ editor, ids, from, to }: Copy): Steps<void> {
  const { txn } = editor.ports;
  for (const part of ['schemas', 'extensions', 'sequences', 'version'] as const) {
    for (const { key, value } of yield* rowsIn(txn, from.span(part))) {
      yield* editor.ports.yieldIfDue();
      const copy = part === 'sequences' ? yield* editor.ports.copySequenceState(value) : value;
      yield* wait(txn.put(to.key(part, from.restOf(key)), copy, undefined));
    }
  }

  for (const { key, value } of yield* rowsIn(txn, from.span('comments'))) {
    yield* editor.ports.yieldIfDue();
    const [catalog = 0, before = 0] = from.idsOf(key);
    if (SHARED_CLASSES.has(catalog) || catalog === CLASS.subscription) continue;
    const object = ids(before);
    const text = Buffer.from(value).toString('utf8').replace(` ${before} `, ` ${object} `);
    yield* wait(txn.put(to.comment(catalog, object), Buffer.from(text, 'utf8'), undefined));
  }
}
