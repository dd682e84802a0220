/**
 * Builds descriptors for the system relations from their definitions. The binder, planner and executor can then treat
 * system tables like any other table, including index access, and expand system views like any other view. A view
 * without a query is represented as an empty table.
 *
 * Each relation has a descriptor for each server version, with that number as its `version`.
 */
import { lazy } from '../../../base/lazy.ts';
import { SUBSCRIPTION_COLUMNS, serverSetColumns } from '../../functions/system/server-sets.ts';
import { columnOfText } from '../../types/column-text.ts';
import { FIRST_OBJECT_ID } from '../store/catalog-keys.ts';
import type { TableDescriptor, ViewDescriptor } from '../descriptors.ts';
import { TableBuilder, ascending } from '../tables/table-builder.ts';
import { CATALOG_QUERIES } from './catalog-queries.ts';
import CATALOG_TABLES from './data/catalog-tables.json' with { type: 'json' };
import CATALOG_18 from './data/catalog-18.json' with { type: 'json' };
import CATALOG_VIEWS from './data/catalog-views.json' with { type: 'json' };
import INFORMATION_SCHEMA from './data/information-schema.json' with { type: 'json' };
import { INFORMATION_QUERIES } from './information-queries.ts';
import type { ServerVersion } from './server-version.ts';
import type { ViewQuery } from './view-query.ts';
import { viewSql } from './view-query.ts';
import { TEMPORARY_SCHEMA } from '../temporary/temporary-ids.ts';
import { systemColumnAcl } from './system-privileges.ts';

export type SystemRelation = TableDescriptor | ViewDescriptor;

/** A relation as the data files list it. Its columns are separated by spaces. */
interface Listed {
  readonly name: string;
  readonly oid: number;
  readonly columns: string;
  readonly indexes?: readonly (Listed & { readonly kind: string })[];
}

/** The views that Quorate adds to PostgreSQL's. */
const OWN_VIEWS: readonly Listed[] = [
  { name: 'quorate_subscriptions', oid: 12950, columns: SUBSCRIPTION_COLUMNS.join(' ') },
  {
    name: 'quorate_table_modes',
    oid: 12922,
    columns: serverSetColumns('quorate_get_table_modes').join(' '),
  },
  { name: 'quorate_trace', oid: 12926, columns: serverSetColumns('quorate_get_trace').join(' ') },
  {
    name: 'pg_stat_conflicts',
    oid: 12900,
    columns: serverSetColumns('pg_stat_get_conflicts').join(' '),
  },
  {
    name: 'pg_stat_queries',
    oid: 12910,
    columns: serverSetColumns('pg_stat_get_queries').join(' '),
  },
  {
    name: 'pg_stat_index_suggestions',
    oid: 12914,
    columns: serverSetColumns('pg_stat_get_index_suggestions').join(' '),
  },
  {
    name: 'pg_stat_query_nodes',
    oid: 12918,
    columns: serverSetColumns('pg_stat_get_query_nodes').join(' '),
  },
];

/** The columns that Quorate adds to the end of PostgreSQL's views. */
const OWN_COLUMNS: Readonly<Record<string, string>> = {
  pg_stat_activity: 'reservation_reason:text',
};

const CATALOG_VIEWS_WITH_OWN: readonly Listed[] = [
  ...CATALOG_VIEWS.data.map((view) =>
    view.name in OWN_COLUMNS
      ? { ...view, columns: `${view.columns} ${OWN_COLUMNS[view.name]}` }
      : view,
  ),
  ...OWN_VIEWS,
];

interface Definition {
  readonly schema: string;
  readonly version: ServerVersion;
  readonly isView: boolean;
  readonly listed: Listed;
  readonly query: ViewQuery | undefined;
  /** Built on first use, because most system relations are never read. */
  relation: SystemRelation | undefined;
}

const DEFINITIONS: ReadonlyMap<string, Definition> = new Map([
  ...definitions('pg_catalog', CATALOG_TABLES.data, false, {}),
  ...definitions('pg_catalog', CATALOG_VIEWS_WITH_OWN, true, CATALOG_QUERIES),
  ...definitions('information_schema', INFORMATION_SCHEMA.data, true, INFORMATION_QUERIES),
]);

/** The views that are new in PostgreSQL 18 have OIDs there that other views have in 15. */
const FIRST_NEWER_VIEW = 12_960;

const definitionsOf18 = lazy(() => {
  const all = new Map<string, Definition>();
  for (const [key, each] of DEFINITIONS)
    all.set(key, { ...each, version: 18, relation: undefined });
  let oid = FIRST_NEWER_VIEW;
  for (const { name, columns } of CATALOG_18.data) {
    const older = all.get(`pg_catalog.${name}`);
    // Two NOT NULL constraints can have the same OID (part-oids.ts). A dump must still see both.
    const indexes = (older?.listed.indexes ?? []).map((index) =>
      index.name === 'pg_constraint_oid_index' ? { ...index, columns: 'oid conrelid' } : index,
    );
    const listed = { name, oid: older?.listed.oid ?? oid++, columns, indexes };
    const { isView = true, query = CATALOG_QUERIES[name] } = older ?? {};
    all.set(`pg_catalog.${name}`, {
      schema: 'pg_catalog',
      version: 18,
      isView,
      listed,
      query,
      relation: undefined,
    });
  }
  return all;
});

function definitionsOf(version: number): ReadonlyMap<string, Definition> {
  return version === 18 ? definitionsOf18() : DEFINITIONS;
}

function definitions(
  schema: string,
  relations: readonly Listed[],
  isView: boolean,
  queries: Readonly<Record<string, ViewQuery>>,
): (readonly [string, Definition])[] {
  return relations.map((listed) => [
    `${schema}.${listed.name}`,
    { schema, version: 15, isView, listed, query: queries[listed.name], relation: undefined },
  ]);
}

export function isSystemRelation({ id }: { readonly id: number }): boolean {
  return id < FIRST_OBJECT_ID;
}

export function systemRelation(
  schema: string,
  name: string,
  version: ServerVersion = 15,
): SystemRelation | undefined {
  const definition = definitionsOf(version).get(`${schema}.${name}`);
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
  version?: ServerVersion,
): SystemRelation | undefined {
  if (schema !== undefined) return systemRelation(schema, name, version);
  const first = path[0] === TEMPORARY_SCHEMA ? 1 : 0;
  return path.indexOf('pg_catalog') > first
    ? undefined
    : systemRelation('pg_catalog', name, version);
}

/** Resolves an unqualified name in pg_catalog after no other schema of the search path had it. */
export function systemRelationAfterPath(
  schema: string | undefined,
  name: string,
  version?: ServerVersion,
): SystemRelation | undefined {
  return schema === undefined ? systemRelation('pg_catalog', name, version) : undefined;
}

export function systemRelations(version: ServerVersion = 15): readonly SystemRelation[] {
  return [...definitionsOf(version).values()].map(relationOf);
}

/** Checks whether a system relation is a view in PostgreSQL, even if it is represented as an empty table here. */
export function isSystemView({ schema, name, version }: SystemRelation): boolean {
  return definitionsOf(version).get(`${schema}.${name}`)?.isView === true;
}

function relationOf(definition: Definition): SystemRelation {
  definition.relation ??=
    definition.query === undefined ? tableOf(definition) : viewOf(definition, definition.query);
  return definition.relation;
}

function viewOf({ schema, version, listed }: Definition, query: ViewQuery): ViewDescriptor {
  return {
    kind: 'view',
    id: listed.oid,
    schema,
    name: listed.name,
    version,
    sql: viewSql(query),
    options: query.isBarrier === true ? ['security_barrier=true'] : undefined,
    columns: listed.columns.split(' ').map(columnOfText),
  };
}

function tableOf({ schema, version, listed }: Definition): TableDescriptor {
  const builder = TableBuilder.create(listed.oid, schema, listed.name);
  for (const column of listed.columns.split(' ')) builder.addColumn(columnOfText(column));
  for (const { name, oid, kind, columns: names } of listed.indexes ?? []) {
    const columns = names.split(' ').map((column) => ascending(builder.requireColumn(column).id));
    if (kind === 'primary') {
      builder.setPrimaryKey(name, columns, true);
      builder.primary = { ...builder.primary, oid, isConstraint: false };
    } else {
      builder.addIndex({ name, isUnique: kind === 'unique', columns, isConstraint: false, oid });
    }
  }
  const table = builder.finish();
  const columns = table.columns.map((column) => {
    const acl = systemColumnAcl(table.name, column.name);
    return acl === undefined ? column : { ...column, acl };
  });
  return { ...table, version, columns };
}
