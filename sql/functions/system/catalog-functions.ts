/**
 * System catalog information functions, such as `pg_get_indexdef` and `has_table_privilege`. They look objects up
 * through `EvalContext.objectNames`. For features that Quorate lacks, such as rules, they return what
 * PostgreSQL returns for an unknown OID.
 */
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue } from '../../types/datum.ts';
import {
  ACLITEM,
  BOOL,
  CHAR,
  INT2,
  INT4,
  NAME,
  OID,
  PG_NODE_TREE,
  REGCLASS,
  REGCOLLATION,
  REGNAMESPACE,
  REGOPER,
  REGOPERATOR,
  REGPROC,
  REGPROCEDURE,
  REGROLE,
  REGTYPE,
  TEXT,
  recordOf,
} from '../../types/sql-type.ts';
import { arrayOf } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { ObjectIdentity, PrivilegeHooks } from '../catalog-lookups.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { must } from '../../../base/assert.ts';
import { columnOfText } from '../../types/column-text.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { simpleNameOfText } from '../../parser/names/relation-names.ts';
import { PARTITION_FUNCTIONS } from './partition-functions.ts';
import { ROUTINE_FUNCTIONS } from './routine-functions.ts';
import type { Implementation, ParameterList, ResultOf } from '../signature.ts';
import { optional } from '../signature.ts';
import { PUBLICATION_FUNCTIONS } from './publication-functions.ts';

function catalogFunction<const A extends ParameterList, R extends SqlType>(
  name: string,
  parameters: A,
  resultType: R,
  impl: Implementation<A, ResultOf<R>>,
): FunctionEntry {
  return entry(name, parameters, resultType, impl, { volatility: 'stable', asksForNames: true });
}

function constantFunction<R extends SqlType>(
  name: string,
  parameters: ParameterList,
  resultType: R,
  value: ResultOf<R>,
): FunctionEntry {
  return entry(name, parameters, resultType, () => value, { volatility: 'stable' });
}

/** The properties of each index access method, keyed by the OIDs of btree, hash, gist, gin, brin and spgist. */
const ACCESS_METHOD_PROPERTIES: ReadonlyMap<number, readonly string[]> = new Map([
  [403, ['can_order', 'can_unique', 'can_multi_col', 'can_exclude', 'can_include']],
  [405, ['can_exclude']],
  [783, ['can_multi_col', 'can_exclude', 'can_include']],
  [2742, ['can_multi_col']],
  [3580, ['can_multi_col']],
  [4000, ['can_exclude', 'can_include']],
]);
const INDEX_PROPERTIES = new Set(['clusterable', 'index_scan', 'bitmap_scan', 'backward_scan']);

const DEFINITIONS: readonly FunctionEntry[] = [
  catalogFunction(
    'pg_get_expr',
    [PG_NODE_TREE, OID, optional(BOOL)],
    TEXT,
    (sql, table, isPretty, ctx) =>
      /^(FOR VALUES |DEFAULT$)/.test(sql)
        ? ctx.objectNames.partitions.bound(table, ctx)
        : ctx.objectNames.expressionText(sql, table, { isPretty: isPretty === true, format: ctx }),
  ),
  catalogFunction('pg_get_indexdef', [OID], TEXT, (index, ctx) =>
    ctx.objectNames.indexDefinition(index, 0, { isPretty: false, format: ctx }),
  ),
  catalogFunction('pg_get_indexdef', [OID, INT4, BOOL], TEXT, (index, column, isPretty, ctx) =>
    ctx.objectNames.indexDefinition(index, column, { isPretty, format: ctx }),
  ),

  catalogFunction(
    'pg_get_constraintdef',
    [OID, optional(BOOL)],
    TEXT,
    (constraint, isPretty, ctx) =>
      ctx.objectNames.constraintDefinition(constraint, {
        isPretty: isPretty === true,
        format: ctx,
      }),
  ),
  catalogFunction(
    'pg_get_viewdef',
    [OID, optional(BOOL)],
    TEXT,
    (view, _isPretty, { objectNames }) => objectNames.viewDefinition(view),
  ),
  catalogFunction('pg_get_viewdef', [OID, INT4], TEXT, (view, _width, { objectNames }) =>
    objectNames.viewDefinition(view),
  ),
  catalogFunction(
    'pg_get_viewdef',
    [TEXT, optional(BOOL)],
    TEXT,
    (view, _isPretty, { objectNames }) =>
      objectNames.viewDefinition(objectNames.oidOf(REGCLASS.oid, view)),
  ),
  catalogFunction('pg_get_userbyid', [OID], NAME, (role, { objectNames }) => {
    const name = objectNames.nameOf(REGROLE.oid, role);
    return /^\d+$/.test(name) ? `unknown (OID=${name})` : simpleNameOfText(name);
  }),
  catalogFunction('pg_get_ruledef', [OID, optional(BOOL)], TEXT, (rule, isPretty, ctx) =>
    ctx.objectNames.ruleDefinition(rule, isPretty === true),
  ),
  catalogFunction('pg_get_statisticsobjdef', [OID], TEXT, (id, { objectNames }) =>
    objectNames.statisticsDefinition(id, true),
  ),
  catalogFunction('pg_get_statisticsobjdef_columns', [OID], TEXT, (id, { objectNames }) =>
    objectNames.statisticsDefinition(id, false),
  ),
];

const TEXTS = must(arrayOf(TEXT));

function identityFunction<R extends SqlType>(
  name: string,
  resultType: R,
  answer: (found: ObjectIdentity) => ResultOf<R>,
): FunctionEntry {
  return catalogFunction(
    name,
    [OID, OID, INT4],
    resultType,
    (catalog, object, column, { objectNames }) => {
      const found = objectNames.identify({
        catalog,
        object,
        column,
      });
      return found === undefined ? null : answer(found);
    },
  );
}

function rowType(columns: string): SqlType<ArrayValue> {
  return recordOf(columns.split(' ').map(columnOfText));
}

function texts({ elements }: ArrayValue<string | null>): readonly string[] {
  if (elements.every((element) => element !== null)) return elements;
  throw new SqlError(
    SQLSTATE.INVALID_PARAMETER_VALUE,
    'name or argument lists may not contain nulls',
  );
}

const IDENTITIES: readonly FunctionEntry[] = [
  identityFunction('pg_describe_object', TEXT, ({ description }) => description),
  identityFunction(
    'pg_identify_object',
    rowType('type:text schema:text name:text identity:text'),
    ({ kind, schema, name, identity }) => {
      const quoted = [schema, name].map((each) =>
        each === undefined ? null : quoteIdentifier(each),
      );
      return listArray([kind, ...quoted, identity]);
    },
  ),
  identityFunction(
    'pg_identify_object_as_address',
    rowType('type:text object_names:text[] object_args:text[]'),
    ({ kind, names, args }) => listArray([kind, listArray(names), listArray(args)]),
  ),
  catalogFunction(
    'pg_get_object_address',
    [TEXT, TEXTS, TEXTS],
    rowType('classid:oid objid:oid objsubid:int4'),
    (kind, names, args, { objectNames }) => {
      const { catalog, object, column } = objectNames.addressOf(kind, texts(names), texts(args));
      return listArray([catalog, object, column]);
    },
  ),
];

const SHARED_CATALOGS = new Set(['pg_database', 'pg_authid', 'pg_tablespace']);

const COMMENTS: readonly FunctionEntry[] = [
  catalogFunction('obj_description', [OID, NAME], TEXT, (object, catalog, ctx) =>
    catalog === 'pg_largeobject'
      ? ctx.largeObjects.comment(object)
      : ctx.objectNames.comment(catalog, object, 0),
  ),
  catalogFunction('obj_description', [OID], TEXT, (object, { objectNames }) =>
    objectNames.comment(undefined, object, 0),
  ),
  catalogFunction('shobj_description', [OID, NAME], TEXT, (object, catalog, { objectNames }) =>
    SHARED_CATALOGS.has(catalog) ? objectNames.comment(catalog, object, 0) : null,
  ),
  catalogFunction('col_description', [OID, INT4], TEXT, (table, column, { objectNames }) =>
    objectNames.comment('pg_class', table, column),
  ),
];

/** The `pg_*_is_visible` functions. They return NULL for an unknown OID, and no conversions exist. */
const VISIBILITY: readonly FunctionEntry[] = [
  catalogFunction('pg_table_is_visible', [OID], BOOL, (table, { objectNames }) =>
    objectNames.isVisible(table),
  ),
  catalogFunction('pg_type_is_visible', [OID], BOOL, (type, { objectNames }) =>
    objectNames.isTypeVisible(type),
  ),
  catalogFunction('pg_operator_is_visible', [OID], BOOL, (id, { objectNames }) =>
    objectNames.isOperatorVisible(id),
  ),
  catalogFunction('pg_collation_is_visible', [OID], BOOL, (id, { objectNames }) =>
    objectNames.isCollationVisible(id),
  ),
  ...['opclass', 'opfamily'].map((what) =>
    catalogFunction(`pg_${what}_is_visible`, [OID], BOOL, (id, { objectNames }) =>
      objectNames.isOperatorClassVisible(id),
    ),
  ),
  constantFunction('pg_conversion_is_visible', [OID], BOOL, null),
  ...['config', 'dict', 'parser', 'template'].map((what) =>
    catalogFunction(`pg_ts_${what}_is_visible`, [OID], BOOL, (object, { objectNames }) =>
      objectNames.search.isVisible(object),
    ),
  ),
  catalogFunction('pg_statistics_obj_is_visible', [OID], BOOL, (id, { objectNames }) =>
    objectNames.isStatisticsVisible(id),
  ),
];

const REG_TYPES: readonly (readonly [string, SqlType<number>])[] = [
  ['to_regclass', REGCLASS],
  ['to_regcollation', REGCOLLATION],
  ['to_regnamespace', REGNAMESPACE],
  ['to_regoper', REGOPER],
  ['to_regoperator', REGOPERATOR],
  ['to_regproc', REGPROC],
  ['to_regprocedure', REGPROCEDURE],
  ['to_regrole', REGROLE],
  ['to_regtype', REGTYPE],
];
const LOOK_UPS = REG_TYPES.map(([name, type]) =>
  catalogFunction(
    name,
    [TEXT],
    type,
    (value, { objectNames }) => objectNames.find(type.oid, value) ?? null,
  ),
);

// -- privileges -------------------------------------------------------------------------------------------------------

/** The object kinds that have a `has_<kind>_privilege` function. */
const PRIVILEGES = [
  'table',
  'sequence',
  'any_column',
  'schema',
  'type',
  'function',
  'database',
  'tablespace',
  'language',
  'server',
  'foreign_data_wrapper',
  'parameter',
];

type ObjectName = string | number;

/** The types by which a privilege function identifies a role. Without one, the function checks the current user. */
const ROLE_TYPES = [undefined, NAME, OID];

function privilegeFunctions(
  name: string,
  objectTypes: readonly SqlType<ObjectName>[],
  has: (
    privileges: PrivilegeHooks,
    role: ObjectName | undefined,
    object: ObjectName,
    list: string,
  ) => boolean | null,
): FunctionEntry[] {
  return ROLE_TYPES.flatMap((roleType) =>
    objectTypes.map((type) =>
      roleType === undefined
        ? catalogFunction(name, [type, TEXT], BOOL, (object, list, { objectNames }) =>
            has(objectNames.privileges, undefined, object, list),
          )
        : catalogFunction(
            name,
            [roleType, type, TEXT],
            BOOL,
            (role, object, list, { objectNames }) =>
              has(objectNames.privileges, role, object, list),
          ),
    ),
  );
}

function columnPrivileges(): FunctionEntry[] {
  const name = 'has_column_privilege';
  const lists = [TEXT, OID].flatMap((table) =>
    [TEXT, INT2].map((column) => [table, column, TEXT] as const),
  );
  return ROLE_TYPES.flatMap((roleType) =>
    lists.map((types) =>
      roleType === undefined
        ? catalogFunction(name, types, BOOL, (table, column, list, { objectNames }) =>
            objectNames.privileges.hasColumn(undefined, table, column, list),
          )
        : catalogFunction(
            name,
            [roleType, ...types],
            BOOL,
            (role, table, column, list, { objectNames }) =>
              objectNames.privileges.hasColumn(role, table, column, list),
          ),
    ),
  );
}

const ACL = arrayOf(ACLITEM) ?? ACLITEM;

const ROLES: readonly FunctionEntry[] = [
  ...PRIVILEGES.flatMap((what) =>
    privilegeFunctions(`has_${what}_privilege`, [TEXT, OID], (privileges, role, object, list) =>
      privileges.has(what, role, object, list),
    ),
  ),
  ...columnPrivileges(),
  ...privilegeFunctions('pg_has_role', [NAME, OID], (privileges, member, role, list) =>
    privileges.hasRole(member, role, list),
  ),
  ...[OID, TEXT].map((type) =>
    catalogFunction('row_security_active', [type], BOOL, (table, { objectNames }) =>
      objectNames.privileges.isRowSecurityActive(table),
    ),
  ),
  catalogFunction(
    'makeaclitem',
    [OID, OID, TEXT, BOOL],
    ACLITEM,
    (grantee, grantor, privilege, isGrantable, { objectNames }) =>
      objectNames.privileges.makeItem(grantee, grantor, privilege, isGrantable),
  ),
  catalogFunction('acldefault', [CHAR, OID], ACL, (kind, owner, { objectNames }) =>
    listArray(objectNames.privileges.defaultAcl(String.fromCharCode(kind), owner)),
  ),
];

// -- properties -------------------------------------------------------------------------------------------------------

const PROPERTIES: readonly FunctionEntry[] = [
  catalogFunction(
    'pg_index_has_property',
    [REGCLASS, TEXT],
    BOOL,
    (index, property, { objectNames }) => {
      const exists = objectNames.indexColumnHas(index, 1, 'orderable') !== null;
      return exists ? INDEX_PROPERTIES.has(property.toLowerCase()) || null : null;
    },
  ),
  entry('pg_indexam_has_property', [OID, TEXT], BOOL, (method, property) => {
    const asked = property.toLowerCase();
    const isKnown = [...ACCESS_METHOD_PROPERTIES.values()].flat().includes(asked);
    return isKnown ? (ACCESS_METHOD_PROPERTIES.get(method)?.includes(asked) ?? null) : null;
  }),
  catalogFunction(
    'pg_index_column_has_property',
    [REGCLASS, INT4, TEXT],
    BOOL,
    (index, column, property, { objectNames }) =>
      objectNames.indexColumnHas(index, column, property),
  ),
  catalogFunction(
    'pg_relation_is_updatable',
    [REGCLASS, BOOL],
    INT4,
    (table, byTriggers, { objectNames }) => objectNames.updatableEvents(table, byTriggers),
  ),
  catalogFunction(
    'pg_column_is_updatable',
    [REGCLASS, INT2, BOOL],
    BOOL,
    (table, column, byTriggers, { objectNames }) =>
      objectNames.isUpdatableColumn(table, column, byTriggers),
  ),
  catalogFunction('pg_relation_filenode', [REGCLASS], OID, (relation, { objectNames }) =>
    objectNames.fileNodeOf(relation),
  ),
  constantFunction('pg_tablespace_location', [OID], TEXT, ''),
  catalogFunction(
    'pg_my_temp_schema',
    [],
    OID,
    ({ objectNames }) => objectNames.find(REGNAMESPACE.oid, 'pg_temp_1') ?? 0,
  ),
  constantFunction('pg_is_other_temp_schema', [OID], BOOL, false),
];

export const CATALOG_FUNCTIONS: readonly FunctionEntry[] = [
  ...DEFINITIONS,
  ...PARTITION_FUNCTIONS,
  ...PUBLICATION_FUNCTIONS,
  ...ROUTINE_FUNCTIONS,
  ...IDENTITIES,
  ...COMMENTS,
  ...VISIBILITY,
  ...LOOK_UPS,
  ...ROLES,
  ...PROPERTIES,
];
