/** Resolves and checks the tables and schemas that a statement adds to a publication or removes from it. */
import type { Steps } from '../../../base/steps.ts';
import { SYSTEM_COLUMNS } from '../../catalog/catalog-names.ts';
import type { RelationDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import type {
  PublicationDescriptor,
  PublishedSchema,
  PublishedTable,
  RowFilter,
} from '../../catalog/publications.ts';
import { isPublishable, listingOf } from '../../catalog/publications.ts';
import { isSystemRelation, systemRelationInPath } from '../../catalog/system/system-table.ts';
import { kindOf, persistenceOf } from '../../catalog/tables/table-kinds.ts';
import { TEMPORARY_SCHEMA } from '../../catalog/temporary/temporary-ids.ts';
import { bindInTxn } from '../../ddl/names/names-in-txn.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { SqlError, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ObjectsChange, PublicationTableSpec } from '../../parser/ast/ast-publication.ts';
import type { Identifier, QualifiedName } from '../../parser/ast/ast.ts';
import { schemaAddress } from '../schema/kind.ts';
import { descendantsOf } from '../table/partitions/inheritance-links.ts';
import { VIA_ROOT } from './options.ts';

/** Every change rewrites the whole list, so its size is limited. */
const LISTED_TABLES_MAX = 10_000;
const LIST_BYTES_MAX = 8 << 20;

/** A relation that the statement names, or an inheritance child of one. */
interface Named extends Pick<PublicationTableSpec, 'columns' | 'where'> {
  readonly relation: RelationDescriptor;
}

/** Returns the names of the schemas, without duplicates. */
export function* resolveSchemas(
  editor: SchemaEditor,
  given: ObjectsChange['schemas'],
): Steps<readonly string[]> {
  const names = new Set<string>();
  for (const name of given)
    names.add(yield* name === undefined ? currentSchema(editor) : editor.requireSchema(name));
  return [...names];
}

function* currentSchema({ ports }: SchemaEditor): Steps<string> {
  for (const schema of ports.namedPath ?? ports.searchPath)
    if (yield* ports.catalog.entries.hasSchema(schema)) return schema;
  const message = 'no schema has been selected for CURRENT_SCHEMA';
  throw new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, message);
}

/** Returns the publication with its lists changed. The version stays the same. */
export function* withEntries(
  editor: SchemaEditor,
  before: PublicationDescriptor,
  { kind, tables: specs }: Pick<ObjectsChange, 'kind' | 'tables'>,
  schemas: readonly string[],
): Steps<PublicationDescriptor> {
  const named = yield* resolveTables(editor, specs);
  if (kind === 'drop')
    return { ...before, tables: tablesLeft(before, named), schemas: schemasLeft(before, schemas) };
  const kept = kind === 'set' ? { ...before, tables: [], schemas: [] } : before;
  const filters = yield* filtersOf(editor, before, named);
  checkColumnLists(before, named, kept.schemas.length + schemas.length > 0);
  const tables = [...kept.tables];
  for (const [i, { relation, columns }] of named.entries()) {
    yield* editor.requireOwner(relation);
    if (listingOf(kept, relation.id) !== undefined) throw isMember('relation', relation, before);
    const table = requirePublishable(relation);
    const columnIds = columns && columnIdsOf(table, columns);
    const entry = { tableId: table.id, columnIds, filter: filters[i] };
    const old = listingOf(before, table.id);
    const isSame = old !== undefined && definitionOf(old) === definitionOf(entry);
    tables.push(isSame ? old : { oid: yield* editor.newObjectId(), ...entry });
  }
  checkSize(before, tables);
  if (schemas.length > 0 && tables.some(({ columnIds }) => columnIds !== undefined)) {
    throw invalid(
      `cannot add schema to publication "${before.name}"`,
      'Schemas cannot be added if any tables that specify a column list are already part of the publication.',
    );
  }
  const added: PublishedSchema[] = [];
  for (const name of schemas) {
    const old = before.schemas.find((each) => each.name === name);
    if (old !== undefined && kind === 'add') throw isMember('schema', old, before);
    added.push(old ?? (yield* newSchemaEntry(editor, name)));
  }
  return { ...before, tables, schemas: [...kept.schemas, ...added] };
}

function definitionOf({ columnIds, filter }: Omit<PublishedTable, 'oid'>): string {
  return JSON.stringify([columnIds, filter]);
}

function* resolveTables(
  editor: SchemaEditor,
  specs: readonly PublicationTableSpec[],
): Steps<readonly Named[]> {
  const all = new Map<number, Named>();
  for (const { table: name, only, columns, where } of specs) {
    const top = yield* requireRelation(editor, name);
    const hasChildren = top.kind === 'table' && !only && !isPartitioned(top) && !all.has(top.id);
    for (const relation of [top, ...(hasChildren ? yield* descendantsOf(editor, top) : [])]) {
      const earlier = all.get(relation.id);
      if (earlier === undefined) all.set(relation.id, { relation, columns, where });
      else if (where ?? earlier.where) throw redundant('WHERE clauses', top);
      else if (columns ?? earlier.columns) throw redundant('column lists', top);
    }
  }
  return [...all.values()];
}

function* requireRelation(editor: SchemaEditor, name: QualifiedName): Steps<RelationDescriptor> {
  const system = systemRelationInPath(editor.ports.searchPath, name.schema, name.name);
  if (system !== undefined) return system;
  const found = yield* editor.find(name);
  if (found === undefined) throw yield* editor.notFoundError(name);
  if (found.kind !== 'index') return found.descriptor;
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name.name}" is an index`);
}

function requirePublishable(relation: RelationDescriptor): TableDescriptor {
  if (relation.kind === 'table' && isPublishable(relation)) return relation;
  const ofTable = isSystemRelation(relation) ? 'system' : persistenceOf(relation);
  const kind = kindOf(relation) === 'table' ? `${ofTable} table` : kindOf(relation);
  throw invalid(
    `cannot add relation "${relation.name}" to publication`,
    `This operation is not supported for ${kind}s.`,
  );
}

function* filtersOf(
  editor: SchemaEditor,
  { isViaRoot }: PublicationDescriptor,
  named: readonly Named[],
): Steps<readonly (RowFilter | undefined)[]> {
  const filters: (RowFilter | undefined)[] = [];
  for (const { relation, where } of named) {
    if (where === undefined || relation.kind !== 'table') {
      filters.push(undefined);
      continue;
    }
    if (isPartitioned(relation) && !isViaRoot) {
      throw invalid(
        `cannot use publication WHERE clause for relation "${relation.name}"`,
        `WHERE clause cannot be used for a partitioned table when ${VIA_ROOT} is false.`,
      );
    }
    const { expressions } = editor.ports;
    const { bound } = yield* bindInTxn(editor, (names) =>
      expressions.rowFilter(where, relation, names),
    );
    filters.push(bound);
  }
  return filters;
}

function checkColumnLists(
  { name, isViaRoot }: PublicationDescriptor,
  named: readonly Named[],
  hasSchemas: boolean,
): void {
  for (const { relation } of named.filter(({ columns }) => columns !== undefined)) {
    const refused = (where: string): SqlError =>
      invalid(
        `cannot use column list for relation "${relation.schema}.${relation.name}" in publication "${name}"`,
        `Column lists cannot be specified ${where}.`,
      );
    if (hasSchemas) throw refused('in publications containing FOR TABLES IN SCHEMA elements');
    if (relation.kind === 'table' && isPartitioned(relation) && !isViaRoot)
      throw refused(`for partitioned tables when ${VIA_ROOT} is false`);
  }
}

function columnIdsOf(table: TableDescriptor, names: readonly Identifier[]): number[] {
  const columns = new Map(table.columns.filter((c) => !c.isHidden).map((c) => [c.name, c]));
  const ids = new Set<number>();
  for (const { name } of names) {
    const column = columns.get(name);
    const inList = `column "${name}" in publication column list`;
    if (column === undefined && !SYSTEM_COLUMNS.has(name)) {
      const message = `column "${name}" of relation "${table.name}" does not exist`;
      throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, message);
    }
    if (column === undefined || column.isVirtual) {
      const message = `cannot use ${column === undefined ? 'system' : 'virtual generated'} ${inList}`;
      throw new SqlError(SQLSTATE.INVALID_COLUMN_REFERENCE, message);
    }
    if (ids.has(column.id)) throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, `duplicate ${inList}`);
    ids.add(column.id);
  }
  return [...ids].sort((a, b) => a - b);
}

function checkSize({ name }: PublicationDescriptor, tables: readonly PublishedTable[]): void {
  const isTooLong = tables.length > LISTED_TABLES_MAX;
  if (!isTooLong && Buffer.byteLength(JSON.stringify(tables)) <= LIST_BYTES_MAX) return;
  const limit = isTooLong ? `${LISTED_TABLES_MAX} tables` : `${LIST_BYTES_MAX} bytes`;
  throw new SqlError(
    SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
    `the table list of publication "${name}" cannot have more than ${limit}`,
    { hint: 'Use FOR ALL TABLES, FOR TABLES IN SCHEMA or several publications.' },
  );
}

function* newSchemaEntry(editor: SchemaEditor, name: string): Steps<PublishedSchema> {
  const message = `cannot add schema "${name}" to publication`;
  if (name === 'pg_catalog')
    throw invalid(message, 'This operation is not supported for system schemas.');
  if (name === TEMPORARY_SCHEMA) throw invalid(message, 'Temporary schemas cannot be replicated.');
  const { id: schemaOid } = yield* schemaAddress(editor, name);
  return { oid: yield* editor.newObjectId(), schemaOid, name };
}

function tablesLeft(publication: PublicationDescriptor, named: readonly Named[]): PublishedTable[] {
  for (const { relation, columns, where } of named) {
    if (columns !== undefined)
      throw syntaxError('column list must not be specified in ALTER PUBLICATION ... DROP');
    if (listingOf(publication, relation.id) === undefined) {
      const message = `relation "${relation.name}" is not part of the publication`;
      throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
    }
    if (where !== undefined)
      throw syntaxError('cannot use a WHERE clause when removing a table from a publication');
  }
  const dropped = new Set(named.map(({ relation }) => relation.id));
  return publication.tables.filter(({ tableId }) => !dropped.has(tableId));
}

function schemasLeft(
  { schemas }: PublicationDescriptor,
  dropped: readonly string[],
): PublishedSchema[] {
  const absent = dropped.find((name) => !schemas.some((each) => each.name === name));
  if (absent === undefined) return schemas.filter(({ name }) => !dropped.includes(name));
  const message = `tables from schema "${absent}" are not part of the publication`;
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
}

function isMember(kind: string, { name }: { name: string }, of: PublicationDescriptor): SqlError {
  const message = `${kind} "${name}" is already member of publication "${of.name}"`;
  return new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
}

function redundant(what: string, { name }: RelationDescriptor): SqlError {
  const message = `conflicting or redundant ${what} for table "${name}"`;
  return new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
}

function invalid(message: string, detail: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, { detail });
}
