/** Publications as catalog objects. Each table or schema that a publication lists is an object too. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Address, Dependency } from '../../catalog/dependencies.ts';
import { addressAt, addressOf, dependency } from '../../catalog/dependencies.ts';
import type { Descriptor } from '../../catalog/descriptors.ts';
import { keyName } from '../../catalog/namespaces.ts';
import type {
  PublicationDescriptor,
  PublishedSchema,
  PublishedTable,
} from '../../catalog/publications.ts';
import { NO_SCHEMA } from '../../catalog/publications.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { DescriptorKind, ObjectKind } from '../../ddl/object-kind.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Part } from '../common-operations.ts';
import {
  describeDescriptor,
  descriptorOperations,
  noComment,
  partOperations,
  nothing,
} from '../common-operations.ts';
import { noteRepublished } from './write-refusals.ts';

export const PUBLICATION_KIND: DescriptorKind<PublicationDescriptor> = {
  ...descriptorOperations('publication'),
  describe: (_editor, { name }) => `publication ${name}`,
  checkMove: (editor, _publication, { name }) => requireFreePublicationName(editor, name),
  checkOwner: checkPublicationOwner,
  afterWrite(editor, before, { id }) {
    noteRepublished(editor, id, before);
    return nothing();
  },
  *drop(editor, publication) {
    yield* editor.remove(publication);
    noteRepublished(editor, publication.id, publication);
  },
  references(publication) {
    const { id, tables, schemas } = publication;
    const listed = (from: Address, to: Address): Dependency[] => [
      dependency(from, addressOf(publication), 'auto'),
      dependency(from, to, 'auto'),
    ];
    return [
      ...tables.flatMap(({ oid, tableId, columnIds = [], filter }) => {
        const from = addressAt('published table', id, oid);
        const used = [...(filter?.columns.map((column) => column.id) ?? []), ...columnIds];
        return [
          ...listed(from, addressAt('relation', tableId)),
          ...used.map((columnId) => dependency(from, addressAt('column', tableId, columnId))),
        ];
      }),
      ...schemas.flatMap(({ oid, schemaOid }) =>
        listed(addressAt('published schema', id, oid), addressAt('schema', schemaOid)),
      ),
    ];
  },
  remap: (publication, ids) => ({
    ...publication,
    id: ids(publication.id),
    tables: publication.tables.map((each) => {
      return { ...each, oid: ids(each.oid), tableId: ids(each.tableId) };
    }),
    schemas: publication.schemas.map((each) => {
      return { ...each, oid: ids(each.oid), schemaOid: ids(each.schemaOid) };
    }),
  }),
};

export function* requireFreePublicationName(editor: SchemaEditor, name: string): Steps<void> {
  if (!(yield* editor.isNameTaken(NO_SCHEMA, keyName('publication', name)))) return;
  throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, `publication "${name}" already exists`);
}

function* checkPublicationOwner(
  editor: SchemaEditor,
  publication: PublicationDescriptor,
  owner: number,
): Steps<void> {
  if ((yield* editor.userPrivileges()).isSuperuser) return;
  yield* editor.requireOwner(publication);
  yield* editor.requireDatabasePrivilege('C', owner);
  const { name, isForAllTables, schemas } = publication;
  if (!isForAllTables && schemas.length === 0) return;
  if ((yield* editor.privilegesOf(owner)).isSuperuser) return;
  const form = isForAllTables ? 'FOR ALL TABLES' : 'FOR TABLES IN SCHEMA';
  throw new SqlError(
    SQLSTATE.INSUFFICIENT_PRIVILEGE,
    `permission denied to change owner of publication "${name}"`,
    { hint: `The owner of a ${form} publication must be a superuser.` },
  );
}

/** Removes all entries that the statement drops at once, so that the publication is written only once. */
function* dropEntries(
  editor: SchemaEditor,
  { holder }: Part<unknown>,
  isDropped: (address: Address) => boolean,
): Steps<void> {
  if (holder.kind !== 'publication') return;
  const { id, version, tables, schemas } = holder;
  yield* editor.write({
    ...holder,
    version: version + 1,
    tables: tables.filter(({ oid }) => !isDropped(addressAt('published table', id, oid))),
    schemas: schemas.filter(({ oid }) => !isDropped(addressAt('published schema', id, oid))),
  });
}

interface ListedTable extends Part<PublishedTable> {
  /** Undefined once the statement has dropped the table. */
  readonly table: Descriptor | undefined;
}

const tableEntries = partOperations(CLASS.publishedTable, (holder) =>
  holder.kind === 'publication' ? holder.tables : undefined,
);

export const PUBLISHED_TABLE_KIND: ObjectKind<ListedTable> = {
  ...tableEntries,
  *find(source, address) {
    const found = yield* tableEntries.find(source, address);
    return found && { ...found, table: yield* source.descriptor(found.part.tableId) };
  },
  describe: (editor, { holder, table }) =>
    `publication of ${describeDescriptor(editor, must(table))} in publication ${holder.name}`,
  setComment: noComment,
  drop: dropEntries,
};

export const PUBLISHED_SCHEMA_KIND: ObjectKind<Part<PublishedSchema>> = {
  ...partOperations(CLASS.publishedSchema, (holder) =>
    holder.kind === 'publication' ? holder.schemas : undefined,
  ),
  describe: (_editor, { holder, part }) =>
    `publication of schema ${part.name} in publication ${holder.name}`,
  setComment: noComment,
  drop: dropEntries,
};
