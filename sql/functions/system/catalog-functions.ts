/**
 * System catalog information functions, such as `pg_get_indexdef` and `has_table_privilege`. They look objects up
 * through `EvalContext.objectNames`. For features that Quorate lacks, such as rules and publications, they return what
 * PostgreSQL returns for an unknown OID.
 */
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { parseExpression } from '../../parser/parse.ts';
import { deparseExpression } from '../../parser/print/print-pretty.ts';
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
  arrayOf,
  recordOf,
} from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { CatalogLookups, ObjectIdentity } from '../eval-context.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { must } from '../../../src/base/assert.ts';
import { columnOfText } from '../../types/column-text.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { simpleNameOfText } from '../../parser/names/relation-names.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { PARTITION_FUNCTIONS } from './partition-functions.ts';
import { ROUTINE_FUNCTIONS } from './routine-functions.ts';
import type { FunctionCall } from '../../parser/ast/ast.ts';

type Answer = (names: CatalogLookups, args: readonly Datum[], format: FormatContext) => Datum;

function catalogFunction(
  name: string,
  argTypes: readonly SqlType[],
  resultType: SqlType,
  answer: Answer,
): FunctionEntry {
  return entry(name, argTypes, resultType, (args, ctx) => answer(ctx.objectNames, args, ctx), {
    volatility: 'stable',
    asksForNames: true,
  });
}

function constantFunction(
  name: string,
  argTypes: readonly SqlType[],
  resultType: SqlType,
  value: Datum,
): FunctionEntry {
  return entry(name, argTypes, resultType, () => value, { volatility: 'stable' });
}

const oid = (value: Datum | undefined): number => value as number;
const text = (value: Datum | undefined): string => value as string;

/** The properties of each index access method, keyed by the OIDs of btree, hash, gist, gin, brin and spgist. */
const ACCESS_METHOD_PROPERTIES: ReadonlyMap<Datum, readonly string[]> = new Map([
  [403, ['can_order', 'can_unique', 'can_multi_col', 'can_exclude', 'can_include']],
  [405, ['can_exclude']],
  [783, ['can_multi_col', 'can_exclude', 'can_include']],
  [2742, ['can_multi_col']],
  [3580, ['can_multi_col']],
  [4000, ['can_exclude', 'can_include']],
]);
const INDEX_PROPERTIES = new Set(['clusterable', 'index_scan', 'bitmap_scan', 'backward_scan']);

/** Deparses a stored expression, or a comma-separated list of them, such as index expressions or parameter defaults. */
function deparseList(sql: string, isPretty: boolean): string {
  if (sql.startsWith('({QUERY ')) {
    const message = 'input is a query, not an expression';
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
  }
  const { args } = parseExpression(`list(${sql})`) as FunctionCall;
  return args.map((each) => deparseExpression(each, isPretty)).join(', ');
}

const DEFINITIONS: readonly FunctionEntry[] = [
  ...[
    [PG_NODE_TREE, OID],
    [PG_NODE_TREE, OID, BOOL],
  ].map((argTypes) =>
    catalogFunction('pg_get_expr', argTypes, TEXT, (names, [sql, table, isPretty], format) =>
      /^(FOR VALUES |DEFAULT$)/.test(text(sql))
        ? names.partitions.bound(oid(table), format)
        : names.unqualifiedSql(deparseList(text(sql), isPretty === true)),
    ),
  ),
  catalogFunction('pg_get_indexdef', [OID], TEXT, (names, [index]) =>
    names.indexDefinition(oid(index), 0, false),
  ),
  catalogFunction('pg_get_indexdef', [OID, INT4, BOOL], TEXT, (names, [index, column, isPretty]) =>
    names.indexDefinition(oid(index), column as number, isPretty === true),
  ),
  catalogFunction('pg_get_constraintdef', [OID], TEXT, (names, [constraint]) =>
    names.constraintDefinition(oid(constraint), false),
  ),
  catalogFunction('pg_get_constraintdef', [OID, BOOL], TEXT, (names, [constraint, isPretty]) =>
    names.constraintDefinition(oid(constraint), isPretty === true),
  ),
  ...[[OID], [OID, BOOL], [OID, INT4], [TEXT], [TEXT, BOOL]].map((argTypes) =>
    catalogFunction('pg_get_viewdef', argTypes, TEXT, (names, [view]) =>
      names.viewDefinition(typeof view === 'string' ? names.oidOf(REGCLASS.oid, view) : oid(view)),
    ),
  ),
  catalogFunction('pg_get_userbyid', [OID], NAME, (names, [role]) => {
    const name = names.nameOf(REGROLE.oid, oid(role));
    return /^\d+$/.test(name) ? `unknown (OID=${name})` : simpleNameOfText(name);
  }),
  constantFunction('pg_get_ruledef', [OID], TEXT, null),
  constantFunction('pg_get_ruledef', [OID, BOOL], TEXT, null),
  catalogFunction('pg_get_statisticsobjdef', [OID], TEXT, (names, [id]) =>
    names.statisticsDefinition(oid(id), true),
  ),
  catalogFunction('pg_get_statisticsobjdef_columns', [OID], TEXT, (names, [id]) =>
    names.statisticsDefinition(oid(id), false),
  ),
  constantFunction('pg_get_replica_identity_index', [REGCLASS], REGCLASS, null),
];

const TEXTS = must(arrayOf(TEXT));

function identityFunction(
  name: string,
  resultType: SqlType,
  answer: (found: ObjectIdentity) => Datum,
): FunctionEntry {
  return catalogFunction(name, [OID, OID, INT4], resultType, (names, [catalog, object, column]) => {
    const found = names.identify({
      catalog: oid(catalog),
      object: oid(object),
      column: column as number,
    });
    return found === undefined ? null : answer(found);
  });
}

function rowType(columns: string): SqlType {
  return recordOf(columns.split(' ').map(columnOfText));
}

function texts(list: Datum | undefined): readonly string[] {
  const { elements } = list as ArrayValue;
  if (!elements.includes(null)) return elements as readonly string[];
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
    (answers, [kind, names, args]) => {
      const { catalog, object, column } = answers.addressOf(text(kind), texts(names), texts(args));
      return listArray([catalog, object, column]);
    },
  ),
];

const SHARED_CATALOGS = new Set(['pg_database', 'pg_authid', 'pg_tablespace']);

const COMMENTS: readonly FunctionEntry[] = [
  catalogFunction('obj_description', [OID, NAME], TEXT, (names, [object, catalog]) =>
    names.comment(text(catalog), oid(object), 0),
  ),
  catalogFunction('obj_description', [OID], TEXT, (names, [object]) =>
    names.comment(undefined, oid(object), 0),
  ),
  catalogFunction('shobj_description', [OID, NAME], TEXT, (names, [object, catalog]) =>
    SHARED_CATALOGS.has(text(catalog)) ? names.comment(text(catalog), oid(object), 0) : null,
  ),
  catalogFunction('col_description', [OID, INT4], TEXT, (names, [table, column]) =>
    names.comment('pg_class', oid(table), column as number),
  ),
];

/** The `pg_*_is_visible` functions. They return NULL for an unknown OID, and no conversions exist. */
const VISIBILITY: readonly FunctionEntry[] = [
  catalogFunction('pg_table_is_visible', [OID], BOOL, (names, [table]) =>
    names.isVisible(oid(table)),
  ),
  catalogFunction('pg_type_is_visible', [OID], BOOL, (names, [type]) =>
    names.isTypeVisible(oid(type)),
  ),
  catalogFunction('pg_operator_is_visible', [OID], BOOL, (names, [id]) =>
    names.isOperatorVisible(oid(id)),
  ),
  catalogFunction('pg_collation_is_visible', [OID], BOOL, (names, [id]) =>
    names.isCollationVisible(oid(id)),
  ),
  ...['opclass', 'opfamily'].map((what) =>
    catalogFunction(`pg_${what}_is_visible`, [OID], BOOL, (names, [id]) =>
      names.isOperatorClassVisible(oid(id)),
    ),
  ),
  constantFunction('pg_conversion_is_visible', [OID], BOOL, null),
  ...['config', 'dict', 'parser', 'template'].map((what) =>
    catalogFunction(`pg_ts_${what}_is_visible`, [OID], BOOL, (names, [object]) =>
      names.search.isVisible(oid(object)),
    ),
  ),
  catalogFunction('pg_statistics_obj_is_visible', [OID], BOOL, (names, [id]) =>
    names.isStatisticsVisible(oid(id)),
  ),
];

const REG_TYPES: readonly (readonly [string, SqlType])[] = [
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
    (names, [value]) => names.find(type.oid, text(value)) ?? null,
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
const ROLE_TYPES = [[], [NAME], [OID]] as const;

/**
 * Returns the optional leading role argument, or undefined for the current user. `others` is the number of remaining
 * arguments.
 */
function roleOf(args: readonly Datum[], others: number): ObjectName | undefined {
  return args.length > others ? (args[0] as ObjectName) : undefined;
}

function privilegeFunctions(what: string): FunctionEntry[] {
  const lists = ROLE_TYPES.flatMap((role) => [
    [...role, TEXT, TEXT],
    [...role, OID, TEXT],
  ]);
  return lists.map((argTypes) =>
    catalogFunction(`has_${what}_privilege`, argTypes, BOOL, ({ privileges }, args) => {
      const [object, list] = args.slice(-2);
      return privileges.has(what, roleOf(args, 2), object as ObjectName, text(list));
    }),
  );
}

function columnPrivileges(): FunctionEntry[] {
  const lists = ROLE_TYPES.flatMap((role) =>
    [TEXT, OID].flatMap((table) => [
      [...role, table, TEXT, TEXT],
      [...role, table, INT2, TEXT],
    ]),
  );
  return lists.map((argTypes) =>
    catalogFunction('has_column_privilege', argTypes, BOOL, ({ privileges }, args) => {
      const [table, column] = args.slice(-3) as ObjectName[];
      const list = text(args.at(-1));
      return privileges.hasColumn(roleOf(args, 3), table ?? 0, column ?? 0, list);
    }),
  );
}

const ACL = arrayOf(ACLITEM) ?? ACLITEM;

const ROLES: readonly FunctionEntry[] = [
  ...PRIVILEGES.flatMap(privilegeFunctions),
  ...columnPrivileges(),
  ...ROLE_TYPES.flatMap((member) =>
    [NAME, OID].map((role) =>
      catalogFunction('pg_has_role', [...member, role, TEXT], BOOL, ({ privileges }, args) => {
        const [wanted, list] = args.slice(-2);
        return privileges.hasRole(roleOf(args, 2), wanted as ObjectName, text(list));
      }),
    ),
  ),
  ...[OID, TEXT].map((type) =>
    catalogFunction('row_security_active', [type], BOOL, ({ privileges }, [table]) =>
      privileges.isRowSecurityActive(table as ObjectName),
    ),
  ),
  catalogFunction(
    'makeaclitem',
    [OID, OID, TEXT, BOOL],
    ACLITEM,
    ({ privileges }, [grantee, grantor, privilege, isGrantable]) =>
      privileges.makeItem(oid(grantee), oid(grantor), text(privilege), isGrantable === true),
  ),
  catalogFunction('acldefault', [CHAR, OID], ACL, ({ privileges }, [kind, owner]) =>
    listArray(privileges.defaultAcl(String.fromCharCode(kind as number), oid(owner))),
  ),
];

// -- properties -------------------------------------------------------------------------------------------------------

const PROPERTIES: readonly FunctionEntry[] = [
  catalogFunction('pg_index_has_property', [REGCLASS, TEXT], BOOL, (names, [index, property]) => {
    const isThere = names.indexDefinition(oid(index), 0, false) !== null;
    return isThere ? INDEX_PROPERTIES.has(text(property).toLowerCase()) || null : null;
  }),
  entry('pg_indexam_has_property', [OID, TEXT], BOOL, ([method = null, property]) => {
    const asked = text(property).toLowerCase();
    const isKnown = [...ACCESS_METHOD_PROPERTIES.values()].flat().includes(asked);
    return isKnown ? (ACCESS_METHOD_PROPERTIES.get(method)?.includes(asked) ?? null) : null;
  }),
  catalogFunction('pg_index_column_has_property', [REGCLASS, INT4, TEXT], BOOL, (names, args) =>
    names.indexColumnHas(oid(args[0]), args[1] as number, text(args[2])),
  ),
  catalogFunction(
    'pg_relation_is_updatable',
    [REGCLASS, BOOL],
    INT4,
    (names, [table, byTriggers]) => names.updatableEvents(oid(table), byTriggers === true),
  ),
  catalogFunction('pg_column_is_updatable', [REGCLASS, INT2, BOOL], BOOL, (names, args) =>
    names.isUpdatableColumn(oid(args[0]), args[1] as number, args[2] === true),
  ),
  constantFunction('pg_relation_is_publishable', [REGCLASS], BOOL, false),
  constantFunction('pg_relation_filenode', [REGCLASS], OID, null),
  constantFunction('pg_tablespace_location', [OID], TEXT, ''),
  catalogFunction(
    'pg_my_temp_schema',
    [],
    OID,
    (names) => names.find(REGNAMESPACE.oid, 'pg_temp_1') ?? 0,
  ),
  constantFunction('pg_is_other_temp_schema', [OID], BOOL, false),
];

export const CATALOG_FUNCTIONS: readonly FunctionEntry[] = [
  ...DEFINITIONS,
  ...PARTITION_FUNCTIONS,
  ...ROUTINE_FUNCTIONS,
  ...IDENTITIES,
  ...COMMENTS,
  ...VISIBILITY,
  ...LOOK_UPS,
  ...ROLES,
  ...PROPERTIES,
];
