/** Schemas as catalog objects. The objects in a schema are found through its name entries. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Address } from '../../catalog/dependencies.ts';
import { addressAt, addressOf, dependency } from '../../catalog/dependencies.ts';
import type { Ownable } from '../../catalog/descriptors.ts';
import { isOwnable } from '../../catalog/descriptors.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import { TEMPORARY_IDS, TEMPORARY_SCHEMA } from '../../catalog/temporary/temporary-ids.ts';
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import type { SchemaEntry } from '../../catalog/store/catalog-entries.ts';
import { withBuiltInSchemas } from '../../catalog/store/catalog-entries.ts';
import { COORD } from '../../coord/coord-schema.ts';
import { isFixedOid } from '../../types/enumeration.ts';
import type { ObjectKind } from '../../ddl/object-kind.ts';
import { forgetPrivileges } from '../role/owners.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

export function* schemasIn(catalog: TxnCatalog): Steps<readonly SchemaEntry[]> {
  const temporary = { name: TEMPORARY_SCHEMA, oid: TEMPORARY_IDS.first };
  return [...withBuiltInSchemas(yield* catalog.entries.schemas()), temporary];
}

/** Returns the address of a schema that exists. */
export function* schemaAddress({ catalog }: SchemaEditor, name: string): Steps<Address> {
  return addressAt(
    'schema',
    must((yield* schemasIn(catalog)).find((each) => each.name === name)).oid,
  );
}

/** Returns the descriptors of the objects in a schema, oldest first. */
export function* objectsIn(editor: SchemaEditor, schema: string): Steps<Ownable[]> {
  const found: Ownable[] = [];
  const ids = new Set((yield* editor.catalog.namesIn(schema)).map(({ id }) => id));
  // The loop also visits the routines that it adds to the set.
  for (const id of ids) {
    const object = yield* editor.descriptor(id);
    if (object?.kind === 'overloads') for (const routine of object.routineIds) ids.add(routine);
    else if (object !== undefined && isOwnable(object)) found.push(object);
  }
  return found.sort((a, b) => a.id - b.id);
}

export const SCHEMA_KIND: ObjectKind<SchemaEntry> = {
  *find({ catalog }, { id }) {
    return (yield* schemasIn(catalog)).find(({ oid }) => oid === id);
  },
  catalogAddress: ({ id }) => [CLASS.schema, id],
  dropPass: 'containers',
  describe: (_editor, { name }) => `schema ${name}`,
  setComment: ({ catalog }, schema, comment) => catalog.entries.writeSchema({ ...schema, comment }),

  *impliedDependencies(editor, { name, oid }) {
    const extensions = (yield* editor.catalog.entries.extensions()).filter(
      ({ schema }) => schema === name,
    );
    const own = addressAt('schema', oid);
    // The type of an extension is reached through the extension, because its fixed id says nothing of its age.
    const members = (yield* objectsIn(editor, name))
      .filter(({ id }) => !isFixedOid(id))
      .map(addressOf);
    return [
      ...members.map((member) => dependency(member, own)),
      // The schema of `coord` is a member of that extension, and not its container.
      ...extensions.map((each) =>
        each.name === COORD
          ? dependency(own, addressAt('extension', each.oid), 'extension')
          : dependency(addressAt('extension', each.oid), own),
      ),
    ];
  },

  *drop(editor, { name }) {
    yield* editor.catalog.entries.removeSchema(name);
    yield* forgetPrivileges(editor, 'n', name);
  },
};
