/** Checks that the redundant parts of a database's catalog agree with its descriptors, and that no reference dangles. */
import { must } from '../../base/assert.ts';
import type { Key } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { descriptorOf } from '../catalog/routines/called-routines.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import { decodeName } from '../catalog/store/descriptor-codec.ts';
import type { Descriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { ownedSequenceIds } from '../catalog/descriptors.ts';
import { typesEmbeddedIn } from '../catalog/types/embedded-types.ts';
import { childIdsOf } from '../catalog/partitions/inheritance-tree.ts';
import { mayNameRelations } from '../catalog/named-relations.ts';
import { nameEntriesOf, parseKeyName } from '../catalog/namespaces.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { typeOfDescriptor } from '../catalog/types/row-types.ts';
import { isTemporary } from '../catalog/temporary/temporary-ids.ts';
import type { TxnCatalog } from '../catalog/store/txn-catalog.ts';
import { relationOfText } from '../parser/names/relation-names.ts';
import type { SqlType } from '../types/sql-type.ts';
import { typeOid } from '../types/sql-type.ts';
import { isType, partsOf, userTypeName } from '../types/user-types.ts';
import { graphRowsOf, storedGraphRows } from './dependency-graph.ts';
import type { ObjectKinds } from './object-kind.ts';
import { findObject, referencesOf } from './object-kind.ts';
import { hasWriteRefusals, writeRefusalsOf } from '../catalog/tables/replica-identity.ts';

type Descriptors = ReadonlyMap<number, Descriptor>;

/** Returns a sentence for each problem. Temporary objects are skipped, because other sessions may drop what they use. */
export function* catalogProblems(kinds: ObjectKinds, catalog: TxnCatalog): Steps<string[]> {
  const stored = (yield* catalog.all()).filter((each) => !isTemporary(each));
  const all = new Map(stored.map((each) => [each.id, each]));
  const source = { catalog, descriptor: (id: number) => wait(all.get(id)) };
  // Until the next DDL statement rebuilds a stale graph, its edges are expected to be wrong.
  const hasGraph = (yield* catalog.graphState()) !== 'stale';
  const { keys } = catalog;
  const edges = hasGraph ? yield* storedGraphRows(catalog) : new Map<Key, string>();
  const names = new Map(
    (yield* catalog.rowsOfPart('names')).map(({ key, value }) => [key, decodeName(value)]),
  );
  const publications = stored.filter((each) => each.kind === 'publication');
  const problems: string[] = [];
  for (const descriptor of stored) {
    const { kind, id, schema, name } = descriptor;
    const found = [...staleCopies(descriptor, all), ...missingBackPointers(descriptor, all)];
    if (descriptor.kind === 'table') {
      const refusals = writeRefusalsOf(descriptor, publications, (other) => all.get(other));
      if (!hasWriteRefusals(descriptor, refusals))
        found.push('refuses other writes than its publications require');
    }
    if (kind !== 'publication' && !(yield* catalog.hasSchema(schema)))
      found.push('is in a schema that does not exist');
    for (const [key, entry] of nameEntriesOf(descriptor)) {
      const stored = names.get(keys.name(schema, key));
      if (stored?.id === id && stored.kind === entry.kind) names.delete(keys.name(schema, key));
      else found.push(`lacks the name entry "${parseKeyName(key).name}"`);
    }
    for (const [key, text] of hasGraph ? graphRowsOf(kinds, keys, descriptor) : []) {
      if (edges.get(key) !== text)
        found.push(`has missing or wrong edges to object ${keys.idsOf(key)[0]}`);
      edges.delete(key);
    }
    for (const { from, to } of hasGraph ? referencesOf(kinds, descriptor) : []) {
      for (const end of [from, to]) {
        if ((yield* findObject(kinds, source, end)) === undefined)
          found.push(
            `refers to ${end.kind} ${end.id}${end.part === 0 ? '' : `.${end.part}`}, which does not exist`,
          );
      }
    }
    problems.push(
      ...Array.from(new Set(found), (problem) => `${kind} ${schema}.${name} (${id}) ${problem}`),
    );
  }
  for (const [key, { id }] of names) {
    problems.push(
      `name entry ${JSON.stringify(keys.nameOf(key))} leads to object ${id}, which does not have that name`,
    );
  }
  for (const key of edges.keys()) {
    const [to, from] = keys.idsOf(key);
    problems.push(
      `edges from object ${from} to object ${to} are stored, but no descriptor declares them`,
    );
  }
  return problems;
}

function* staleCopies(holder: Descriptor, all: Descriptors): Iterable<string> {
  // The loop also visits the types that it appends.
  const types = [...typesEmbeddedIn(holder)];
  for (const type of types) {
    if (!isType(type)) {
      const copy = descriptorOf(type);
      const now = all.get(copy.id);
      if (now?.kind !== 'routine' || routineSummary(now) !== routineSummary(copy))
        yield `has an outdated copy of function ${copy.name}`;
      continue;
    }
    const { oid = 0, name } = userTypeName(type) ?? {};
    const now = typeOfDescriptor(all.get(oid));
    if (oid >= FIRST_OBJECT_ID && (now === undefined || typeSummary(now) !== typeSummary(type)))
      yield `has an outdated copy of type ${name}`;
    const { collation } = type;
    if (collation !== undefined && collation.oid >= FIRST_OBJECT_ID) {
      const { schema, name: called } = all.get(collation.oid) ?? {};
      if (schema !== collation.schema || called !== collation.name)
        yield `has an outdated copy of collation ${collation.name}`;
    }
    types.push(...partsOf(type));
  }
  const named = mayNameRelations(holder) ? holder.namedRelations : undefined;
  for (const { text, relationId } of named ?? []) {
    const now = all.get(relationId);
    if (now !== undefined && now.name !== relationOfText(text).name)
      yield `names relation ${now.name} as ${text}`;
  }
}

function routineSummary({ schema, name, body, isStrict, volatility }: RoutineDescriptor): string {
  return JSON.stringify([schema, name, body, isStrict, volatility]);
}

/** Describes one level of a type. Its component types appear only as OIDs. */
function typeSummary(type: SqlType): string {
  const { domain, enumeration, fields } = type;
  const { schema, name } = must(userTypeName(type));
  const definition =
    domain === undefined
      ? [enumeration?.labels, fields?.map((field) => [field.id, field.name, typeOid(field.type)])]
      : [
          domain.isNotNull,
          domain.defaultSql,
          domain.checks.map((check) => [check.name, check.sql]),
        ];
  return JSON.stringify([schema, name, definition]);
}

/** Checks the links that both ends record, because statements need them without reading the dependency graph. */
function* missingBackPointers(object: Descriptor, all: Descriptors): Iterable<string> {
  const { id, schema, name } = object;
  const table = (other: number): TableDescriptor | undefined => {
    const found = all.get(other);
    return found?.kind === 'table' ? found : undefined;
  };
  if (object.kind === 'overloads') {
    for (const routineId of object.routineIds) {
      const routine = all.get(routineId);
      if (routine?.schema !== schema || routine.name !== name)
        yield `lists routine ${routineId}, which does not have that name`;
    }
  }
  if (object.kind === 'sequence' && object.ownedBy !== undefined) {
    const { tableId, columnId } = object.ownedBy;
    const column = table(tableId)?.columns.find((each) => each.id === columnId);
    if (column === undefined || !ownedSequenceIds(column).includes(id))
      yield 'is not listed by the column that owns it';
  }
  if (object.kind !== 'table') return;
  for (const { referencedTableId: other } of object.foreignKeys) {
    if (other !== id && !table(other)?.referencedBy?.some(({ tableId }) => tableId === id))
      yield `is not listed by table ${other}, which it references`;
  }
  for (const other of object.family?.parentIds ?? []) {
    if (!table(other)?.family?.children.some(({ tableId }) => tableId === id))
      yield `is not listed by its parent ${other}`;
  }
  for (const other of childIdsOf(object)) {
    if (!table(other)?.family?.parentIds.includes(id))
      yield `lists table ${other}, which is not its child`;
  }
}
