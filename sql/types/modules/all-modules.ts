/** The list of all scalar types, each defined by a type module (see type-module.ts). */
import { assert, must } from '../../../base/assert.ts';
import type { SqlType } from '../sql-type.ts';
import { NETWORK_TYPES } from './inet.ts';
import { MAC_ADDRESS_TYPES } from './mac-address.ts';
import type { ModuleCast, TypeModule } from './type-module.ts';
import { BIT_TYPES } from './bit-string.ts';
import { GEOMETRIC_TYPES } from './geometry.ts';
import { MONEY_TYPE } from './money.ts';
import { POSITION_TYPES } from './positions.ts';
import { XML_TYPE } from './xml.ts';
import { TEXT_SEARCH_TYPES } from './text-search.ts';
import { HSTORE_TYPE } from './hstore.ts';
import { REFCURSOR_TYPE } from './refcursor.ts';
import { ACLITEM_TYPE } from './acl-item.ts';
import { BOOL_TYPE } from './boolean.ts';
import { BYTEA_TYPE } from './bytea.ts';
import { DATETIME_TYPES } from './datetimes.ts';
import { ENUM_TYPE } from './enums.ts';
import { FLOAT_TYPES } from './floats.ts';
import { INTEGER_TYPES } from './integers.ts';
import { JSON_TYPES } from './json-types.ts';
import { NUMERIC_TYPE } from './numeric.ts';
import { OID_ALIAS_TYPES } from './oid-aliases.ts';
import { OPAQUE_TYPES } from './opaque.ts';
import { SINGLE_BYTE_TYPE, STRING_TYPES } from './strings.ts';
import { UUID_TYPE } from './uuid.ts';
import { XID8_TYPE } from './xid8.ts';
import { XID_TYPE } from './xid.ts';
import { PG_SNAPSHOT_TYPE, TXID_SNAPSHOT_TYPE } from './id-snapshots.ts';

export const MODULES: readonly TypeModule[] = [
  BOOL_TYPE,
  BYTEA_TYPE,
  SINGLE_BYTE_TYPE,
  ...INTEGER_TYPES,
  ...FLOAT_TYPES,
  NUMERIC_TYPE,
  ...STRING_TYPES,
  ...DATETIME_TYPES,
  UUID_TYPE,
  ...JSON_TYPES,
  ...OID_ALIAS_TYPES,
  ACLITEM_TYPE,
  XID_TYPE,
  XID8_TYPE,
  PG_SNAPSHOT_TYPE,
  TXID_SNAPSHOT_TYPE,
  ...NETWORK_TYPES,
  ...TEXT_SEARCH_TYPES,
  ...MAC_ADDRESS_TYPES,
  ...BIT_TYPES,
  MONEY_TYPE,
  REFCURSOR_TYPE,
  XML_TYPE,
  ...GEOMETRIC_TYPES,
  ...POSITION_TYPES,
  HSTORE_TYPE,
  ...OPAQUE_TYPES,
];

const BY_OID = new Map(MODULES.map((module) => [module.type.oid, module]));

/** The modules of all scalar types but enums, by the OID of the type. */
export const MODULES_BY_OID: ReadonlyMap<number, TypeModule> = BY_OID;

const CASTS = new Map(
  MODULES.flatMap(({ casts = [] }) => casts.map((cast) => [`${cast.from} ${cast.to}`, cast])),
);

/** Makes the formats and casts of an extension's type known. */
export function registerModule(module: TypeModule): void {
  assert(!BY_OID.has(module.type.oid), 'two types have the same OID');
  BY_OID.set(module.type.oid, module);
  for (const cast of module.casts ?? []) CASTS.set(`${cast.from} ${cast.to}`, cast);
}

/** Returns the module of a scalar type. Code that handles many values of one type should call it only once. */
export function moduleOf(type: SqlType): TypeModule {
  return (
    BY_OID.get(type.oid) ?? must(type.name === 'enum' ? ENUM_TYPE : undefined, 'not a scalar type')
  );
}

/** Returns the cast that a module declares, if any. The casts between types with a `TypeName` are in casts.ts. */
export function moduleCast(from: SqlType, to: SqlType): ModuleCast | undefined {
  if (from.name !== 'module' && to.name !== 'module' && to.name !== 'opaque') return undefined;
  return CASTS.get(`${nameOf(from)} ${nameOf(to)}`);
}

function nameOf(type: SqlType): string {
  if (type.name === 'array') return `_${nameOf(must(type.element))}`;
  return (type.name === 'module' || type.name === 'opaque' ? moduleOf(type) : type).name;
}
