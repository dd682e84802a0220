/**
 * Builds descriptors for the system relations from their definitions. The binder, planner and executor can then treat
 * system tables like any other table, including index access, and expand system views like any other view. A view
 * without a query is represented as an empty table.
 */
import { serverSetColumns } from '../../functions/system/server-sets.ts';
import { columnOfText } from '../../types/column-text.ts';
import { FIRST_OBJECT_ID } from '../catalog-keys.ts';
import type { TableDescriptor, ViewDescriptor } from '../descriptors.ts';
import { TableBuilder, ascending } from '../table-builder.ts';
import { CATALOG_QUERIES } from './catalog-queries.ts';
import { CATALOG_VIEWS } from './catalog-views.ts';
import { SYSTEM_TABLES } from './definitions.ts';
import { INFORMATION_QUERIES } from './information-queries.ts';
import { INFORMATION_SCHEMA } from './information-schema.ts';
import type { ViewQuery } from './view-query.ts';
import { viewSql } from './view-query.ts';
import { TEMPORARY_SCHEMA } from '../temporary/temporary-ids.ts';

export type SystemRelation = TableDescriptor | ViewDescriptor;

interface Definition {
  readonly schema: string;
  readonly name: string;
  readonly isView: boolean;
  readonly text: string;
  readonly query: ViewQuery | undefined;
  /** Built on first use, because most system relations are never read. */
  relation: SystemRelation | undefined;
}

const DEFINITIONS: ReadonlyMap<string, Definition> = new Map([
  ...definitions('pg_catalog', SYSTEM_TABLES, false, {}),
  ...definitions('pg_catalog', CATALOG_VIEWS, true, CATALOG_QUERIES),
  ...definitions('information_schema', INFORMATION_SCHEMA, true, INFORMATION_QUERIES),
]);

function definitions(
  schema: string,
  texts: string,
  isView: boolean,
  queries: Readonly<Record<string, ViewQuery>>,
): (readonly [string, Definition])[] {
  return texts
    .trim()
    .split(/\n(?=\S)/)
    .map((text) => {
      const name = text.slice(0, text.indexOf(' '));
      const query = queries[name];
      return [`${schema}.${name}`, { schema, name, isView, text, query, relation: undefined }];
    });
}

export function isSystemRelation({ id }: { readonly id: number }): boolean {
  return id < FIRST_OBJECT_ID;
}

export function systemRelation(schema: string, name: string): SystemRelation | undefined {
  const definition = DEFINITIONS.get(`${schema}.${name}`);
  return definition === undefined ? undefined : relationOf(definition);
}

/**
 * Resolves a name to a system relation before the search path is tried. pg_catalog is searched first unless the path
 * lists it later.
 */
export function systemRelationInPath(
  path: readonly string[],
  schema: string | undefined,
  name: string,
): SystemRelation | undefined {
  if (schema !== undefined) return systemRelation(schema, name);
  const first = path[0] === TEMPORARY_SCHEMA ? 1 : 0;
  return path.indexOf('pg_catalog') > first ? undefined : systemRelation('pg_catalog', name);
}

/** Resolves an unqualified name in pg_catalog after no other schema of the search path had it. */
export function systemRelationAfterPath(
  schema: string | undefined,
  name: string,
): SystemRelation | undefined {
  return schema === undefined ? systemRelation('pg_catalog', name) : undefined;
}

export function systemRelations(): readonly SystemRelation[] {
  return [...DEFINITIONS.values()].map(relationOf);
}

/** Checks whether a system relation is a view in PostgreSQL, even if it is represented as an empty table here. */
export function isSystemView({ schema, name }: SystemRelation): boolean {
  return DEFINITIONS.get(`${schema}.${name}`)?.isView === true;
}

function relationOf(definition: Definition): SystemRelation {
  definition.relation ??=
    definition.query === undefined ? tableOf(definition) : viewOf(definition, definition.query);
  return definition.relation;
}

interface Parts {
  readonly id: number;
  readonly columns: readonly string[];
  readonly indexes: readonly string[];
}

function partsOf({ text }: Definition): Parts {
  const [title = '', ...lines] = text.split('\n').map((line) => line.trim());
  const [, set] = /^all of (\w+)$/.exec(lines[0] ?? '') ?? [];
  const isIndex = (line: string): boolean => /^(primary|unique|index) /.test(line);
  return {
    id: Number(title.split(' ')[1]),
    columns:
      set === undefined
        ? lines.filter((line) => !isIndex(line)).flatMap((line) => line.split(' '))
        : serverSetColumns(set),
    indexes: lines.filter(isIndex),
  };
}

function viewOf(definition: Definition, query: ViewQuery): ViewDescriptor {
  const { schema, name } = definition;
  const { id, columns } = partsOf(definition);
  return {
    kind: 'view',
    id,
    schema,
    name,
    version: 1,
    sql: viewSql(query),
    options: query.isBarrier === true ? ['security_barrier=true'] : undefined,
    columns: columns.map(columnOfText),
  };
}

function tableOf(definition: Definition): TableDescriptor {
  const { id, columns, indexes } = partsOf(definition);
  const builder = TableBuilder.create(id, definition.schema, definition.name);
  for (const column of columns) builder.addColumn(columnOfText(column));
  for (const line of indexes) addIndex(builder, line);
  return builder.finish();
}

function addIndex(builder: TableBuilder, line: string): void {
  const [kind = '', name = '', oid = '', ...names] = line.replace(':', '').split(' ');
  const columns = names.map((column) => ascending(builder.requireColumn(column).id));
  if (kind === 'primary') {
    builder.setPrimaryKey(name, columns, true);
    builder.primary = { ...builder.primary, oid: Number(oid), isConstraint: false };
    return;
  }
  const isUnique = kind === 'unique';
  builder.addIndex({ name, isUnique, columns, isConstraint: false, oid: Number(oid) });
}
