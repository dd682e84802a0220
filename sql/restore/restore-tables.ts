/** RESTORE TABLE: restores tables into the session's database, beside the objects that are there. */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import type {
  Descriptor,
  NamedRelation,
  Ownable,
  TableDescriptor,
  ViewUse,
} from '../catalog/descriptors.ts';
import { namedIndexes } from '../catalog/descriptors.ts';
import { mayNameRelations, withRelationRenamed } from '../catalog/named-relations.ts';
import { nameEntriesOf } from '../catalog/namespaces.ts';
import { rolesIn } from '../catalog/roles/databases.ts';
import { ownedObject } from '../catalog/roles/role-privileges.ts';
import type { OwnedObject } from '../catalog/roles/roles-descriptor.ts';
import { embeddedCopyOf } from '../catalog/routines/called-routines.ts';
import { decodeDescriptor, encodeDescriptor } from '../catalog/store/descriptor-codec.ts';
import type { ExtensionEntry, SchemaEntry } from '../catalog/store/catalog-entries.ts';
import { withBuiltInSchemas } from '../catalog/store/catalog-entries.ts';
import { typeOfDescriptor } from '../catalog/types/row-types.ts';
import { updateGraph } from '../ddl/dependency-graph.ts';
import { checkFencedTable } from '../objects/table/fenced-tables.ts';
import { referencesOf } from '../ddl/object-kind.ts';
import { migrateStoredSql } from '../migrations/catalog-migration.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { inheritReplicaCount } from '../objects/table/table-replicas.ts';
import { extensionOfFunction } from '../functions/extension-functions.ts';
import { unusedFence } from '../objects/database/contents.ts';
import { createExtension } from '../objects/extension/extensions.ts';
import { extensionOfMember } from '../objects/extension/kind.ts';
import { COORD } from '../coord/coord-schema.ts';
import { extensionsOfUsedMembers } from './extension-members.ts';
import { typeOidsOf } from '../extensions/all-extensions.ts';
import { withObject } from '../objects/role/owners.ts';
import { addRoutine } from '../objects/routine/stored-routines.ts';
import type { RestoredTable } from '../parser/ast/ast-restore.ts';
import { fullName } from '../parser/names/relation-names.ts';
import { isFixedOid } from '../types/enumeration.ts';
import type { SqlType } from '../types/sql-type.ts';
import { typeReplacer } from '../types/user-types.ts';
import type { BackupDatabase } from './backup-catalog.ts';
import { convertValue, needsConversion } from './converted-values.ts';
import { mapNodes } from '../catalog/store/descriptor-nodes.ts';
import { withMappedValues } from './descriptor-values.ts';
import { LiveForeignKeys } from './live-foreign-keys.ts';
import { LiveObjects } from './live-objects.ts';
import { advanceSequence, reusedSequences } from './live-sequences.ts';
import { storesOids } from './oid-values.ts';
import type { Restore, RestorePlan, TableLoad } from './restore-plan.ts';
import type { RoleMap } from './role-map.ts';
import { rolesByName } from './role-map.ts';
import { withNewNames } from './table-names.ts';
import type { Needed } from './table-selection.ts';
import { findNeeded, selectTables } from './table-selection.ts';
import { inLocale } from './table-locale.ts';

export interface TablesRequest {
  readonly source: BackupDatabase;
  readonly tables: readonly RestoredTable[];
  readonly dropsForeignKeys: boolean;
}

/** The objects to create, by their new ids. */
type Objects = Map<number, Ownable>;

export function* planTables(
  editor: SchemaEditor,
  restore: Restore,
  { source, tables: wanted, dropsForeignKeys }: TablesRequest,
): Steps<RestorePlan> {
  const { ids } = restore;
  const live = new LiveObjects(editor, source);
  const roles = rolesByName(restore, yield* editor.rolesInTxn(), editor.ports.user.oid);
  const selected = selectTables(editor, restore, source, wanted);
  // The members are then found by name like other live objects. So this is not undone if the load fails.
  for (const extension of yield* extensionsOfUsedMembers(
    editor,
    source,
    selected.tables.values(),
  )) {
    const homes = extension.name === COORD ? [] : [extension];
    for (const schema of yield* missingSchemas(editor, { restore, source, roles }, homes))
      yield* writeSchema(editor, schema, yield* editor.newObjectId());
    yield* install(editor, extension);
  }
  const needed = yield* findNeeded(editor, source, selected.tables, live);
  const sequences = yield* reusedSequences(editor, source, needed, live);
  const named = [...(yield* withNewNames(editor, selected, needed.created)).values()];
  const extensions = yield* missingExtensions(editor, source, named);
  const inLiterals = yield* schemasInLiterals(editor, source, named);
  const schemas = yield* missingSchemas(editor, { restore, source, roles }, [
    ...named,
    ...extensions,
    ...inLiterals.map(({ name }) => ({ schema: name })),
  ]);
  if ([...selected.tables.values()].some(storesOids)) yield* live.noteNamesakes(ids);

  // The type of an extension is created with the extension.
  const stored = named.filter(({ id }) => !isFixedOid(id)).map((each) => roles.descriptor(each));
  const others = schemas.map(({ entry }) => entry.oid);
  const reused = liveIdsOf(source, needed);
  const liveSchemas =
    inLiterals.length === 0 ? [] : withBuiltInSchemas(yield* editor.catalog.entries.schemas());
  for (const { name, oid } of inLiterals) {
    const found = liveSchemas.find((each) => each.name === name);
    if (found !== undefined) reused.set(oid, found.oid);
  }
  const renumbering = { database: editor.catalog.database, others, reused };
  const renumbered = (yield* ids.renumber(editor, stored, renumbering)) as Ownable[];
  const objects: Objects = new Map(renumbered.map((each) => [each.id, each]));
  yield* updateReferences(editor, restore, source, objects, needed);

  const keys = new LiveForeignKeys(editor, restore, dropsForeignKeys);
  const from = { source, live, isRestored: (id: number) => selected.tables.has(id) };
  const tables: TableLoad[] = [];
  for (const before of selected.tables.values()) {
    let planned = must(objects.get(ids.of(before.id))) as TableDescriptor;
    planned = inLocale(planned, yield* editor.defaultCollation());
    if (needsConversion(before, planned)) planned = withMappedValues(before, planned, convertValue);
    yield* editor.requireNoTypeNamed(planned.schema, planned.name);
    const after = yield* keys.resolve({ before, after: planned }, from);
    yield* checkFencedTable(editor, undefined, after);
    tables.push({ before, after, database: editor.catalog.database });
  }
  return {
    tables,
    *publish() {
      for (const { after } of tables) yield* keys.verify(after);
      const published = tables.map(({ after }) => keys.withoutViolated(after));
      for (const table of published) objects.set(table.id, table);
      for (const schema of schemas) yield* writeSchema(editor, schema, ids.of(schema.entry.oid));
      for (const extension of extensions) yield* install(editor, extension);
      for (const sequence of sequences) yield* advanceSequence(editor, restore, sequence);
      yield* writeObjects(editor, source, objects);
      for (const table of published) yield* keys.register(table);
    },
  };
}

function install(editor: SchemaEditor, { name, schema }: ExtensionEntry): Steps<void> {
  const defaults = { version: undefined, ifNotExists: false, position: 0 };
  return createExtension(editor, { kind: 'create extension', name, schema, ...defaults });
}

function* writeSchema(
  editor: SchemaEditor,
  { entry, owned }: { entry: SchemaEntry; owned: OwnedObject },
  oid: number,
): Steps<void> {
  yield* editor.catalog.entries.writeSchema({ ...entry, oid });
  yield* editor.writeRoles(withObject(yield* editor.rolesInTxn(), owned));
}

/** Maps the ids of the reused objects to their live ids. Stored SQL may also refer to a table's key and indexes. */
function liveIdsOf(source: BackupDatabase, { reused }: Needed): Map<number, number> {
  const ids = new Map<number, number>();
  for (const [id, live] of reused) {
    ids.set(id, live.id);
    const stored = source.descriptors.get(id);
    if (stored?.kind !== 'table' || live.kind !== 'table') continue;
    const [had, has] = [stored.primary.constraintOid, live.primary.constraintOid];
    if (had !== undefined && has !== undefined) ids.set(had, has);
    for (const { name, oid } of namedIndexes(stored)) {
      const liveOid = namedIndexes(live).find((index) => index.name === name)?.oid;
      if (oid !== undefined && liveOid !== undefined) ids.set(oid, liveOid);
    }
  }
  return ids;
}

/**
 * Updates what descriptors repeat about other objects: the names of relations, the ids of columns, and copies of
 * types and functions.
 */
function* updateReferences(
  { ports }: SchemaEditor,
  { ids }: Restore,
  source: BackupDatabase,
  objects: Objects,
  { reused, embedded }: Needed,
): Steps<void> {
  for (const [id, object] of objects) {
    if (!mayNameRelations(object) || object.namedRelations === undefined) continue;
    let holder = object;
    const named = new Map<string, NamedRelation>();
    for (const { relationId, text: before } of object.namedRelations) {
      const relation = objects.get(relationId);
      if (relation !== undefined) holder = withRelationRenamed(holder, relation);
      const text = relation === undefined ? before : fullName(relation);
      named.set(text, { text, relationId });
    }
    objects.set(id, { ...holder, namedRelations: [...named.values()] });
  }
  const live = new Map(Array.from(reused.values(), (each) => [each.id, each]));
  const stored = new Map(Array.from(reused, ([id, each]) => [each.id, source.descriptors.get(id)]));
  const replacers = [...reused.values()].flatMap((each) => {
    const type = typeOfDescriptor(each);
    return type === undefined ? [] : typeReplacer(type);
  });
  // A restored type may embed a reused one, so the restored types are replaced first.
  for (const id of embedded) {
    const type = typeOfDescriptor(objects.get(ids.of(id)));
    if (type !== undefined) replacers.unshift(typeReplacer(type));
  }
  const current = (node: object): object => {
    if ('modifier' in node && 'oid' in node)
      return replacers.reduce((type, replace) => replace(type), node as SqlType);
    if ('relationId' in node && 'columns' in node) {
      const found = live.get((node as ViewUse).relationId);
      return found ? withLiveColumns(node as ViewUse, stored.get(found.id), found) : node;
    }
    const isCopy = 'kind' in node && 'id' in node;
    const found = live.get(Number(isCopy ? node.id : 'routine' in node && node.routine));
    if (found?.kind !== 'routine') return node;
    // A trigger records the oldest version of its function that may run.
    return isCopy ? embeddedCopyOf(found) : { ...node, routineVersion: found.version };
  };
  for (const [id, object] of objects) {
    yield* ports.yieldIfDue();
    // Decoding gives the form that all other nodes will have, in which built-in types are shared objects.
    objects.set(id, decodeDescriptor(encodeDescriptor(mapNodes(object, current))) as Ownable);
  }
}

/** Stored SQL refers to columns and fields by id. One that the live object lacks gets an id that matches nothing. */
function withLiveColumns(use: ViewUse, stored: Descriptor | undefined, live: Ownable): ViewUse {
  const [had, fields] = [stored, live].map((each) => typeOfDescriptor(each)?.fields);
  if (had === undefined || fields === undefined) return use;
  const columns = use.columns.map((column) => {
    const name = had.find(({ id }) => id === column.id)?.name;
    return { ...column, id: fields.find((field) => field.name === name)?.id ?? -column.id };
  });
  return { ...use, columns };
}

/** Returns the extensions of the backup that are not installed, and whose types, classes or functions are used. */
function* missingExtensions(
  { ports }: SchemaEditor,
  source: BackupDatabase,
  objects: readonly Ownable[],
): Steps<ExtensionEntry[]> {
  const installed = new Set((yield* ports.catalog.entries.extensions()).map(({ name }) => name));
  const missing = source.extensions.filter(({ name }) => !installed.has(name));
  const used = new Set<string | undefined>();
  for (const object of missing.length === 0 ? [] : objects) {
    yield* ports.yieldIfDue();
    for (const { name } of missing) if (typeOidsOf(name).includes(object.id)) used.add(name);
    for (const { to } of referencesOf(ports.kinds, object))
      if (to.kind === 'extension member') used.add(extensionOfMember(to.id));
    // Calls of built-in functions have no edges. A false match only installs an extension that the backup had.
    const text = Buffer.from(encodeDescriptor(object)).toString('latin1');
    for (const [, name = ''] of text.matchAll(/\b(\w+)\(/g)) used.add(extensionOfFunction(name));
  }
  return missing.filter(({ name }) => used.has(name));
}

/** Returns the schemas of the backup that the objects name in `regnamespace` literals. */
function* schemasInLiterals(
  { ports }: SchemaEditor,
  source: BackupDatabase,
  objects: readonly Ownable[],
): Steps<SchemaEntry[]> {
  const used = new Set<number>();
  for (const object of objects) {
    yield* ports.yieldIfDue();
    for (const { to } of referencesOf(ports.kinds, object))
      if (to.kind === 'schema') used.add(to.id);
  }
  return source.schemas.filter(({ oid }) => used.has(oid));
}

function* missingSchemas(
  editor: SchemaEditor,
  { restore, source, roles }: { restore: Restore; source: BackupDatabase; roles: RoleMap },
  objects: readonly { readonly schema: string }[],
): Steps<{ entry: SchemaEntry; owned: OwnedObject }[]> {
  const missing = [];
  for (const name of new Set(objects.map(({ schema }) => schema))) {
    if (yield* editor.catalog.entries.hasSchema(name)) continue;
    const entry = withBuiltInSchemas(source.schemas).find((each) => each.name === name);
    // AS can name a schema that the backup lacks too.
    if (entry === undefined) yield* editor.requireSchema(name);
    const owned = ownedObject(rolesIn(restore.cluster.roles, source.oid), 'n', name);
    missing.push({ entry: must(entry), owned: roles.owned(owned) });
  }
  return missing;
}

/**
 * No session can know the new ids, and the plan has read the names. So this takes no locks, which would cost a request
 * for each name and each object.
 */
function* writeObjects(
  editor: SchemaEditor,
  source: BackupDatabase,
  objects: Objects,
): Steps<void> {
  const { txn, lock, catalog, unsettled, republished } = editor.ports;
  for (let object of objects.values()) {
    yield* editor.ports.yieldIfDue();
    if (object.kind === 'routine') {
      yield* addRoutine(editor, object);
      continue;
    }
    if (object.kind === 'sequence') {
      const state = source.sequenceStates.get(object.stateId);
      // The live sequence of which this is a copy may still use the old `stateId`.
      object = { ...object, stateId: editor.newStateId() };
      const key = catalog.keys.sequence(object.stateId);
      if (state !== undefined) yield* wait(txn.put(key, state.row, undefined));
    }
    const { id, schema, version } = object;
    yield* wait(txn.bumpFence({ ...unusedFence(id, version), isAnnounced: true }, lock));
    for (const [name, entry] of nameEntriesOf(object))
      yield* catalog.writeName(schema, name, entry);
    yield* catalog.write(object);
    yield* updateGraph(editor, undefined, object);
    if (object.kind !== 'table') continue;
    yield* inheritReplicaCount(editor, object, id);
    // The table's refusals in the backup came from the publications there.
    republished.set(id, undefined);
  }
  for (const id of source.isGraphStale ? objects.keys() : []) {
    const written = must(yield* editor.descriptor(id)) as Ownable;
    yield* migrateStoredSql(editor, written);
  }
  // Restored children already have all that they inherit.
  for (const id of objects.keys()) unsettled.delete(id);
}
