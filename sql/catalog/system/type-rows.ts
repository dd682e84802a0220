/** The built-in rows of pg_type and related catalogs: Quorate's types, under PostgreSQL's OIDs. */
import type { TypeDescriptor } from '../descriptors.ts';
import type { SqlType, TypeName } from '../../types/sql-type.ts';
import {
  allTypes,
  arrayOidOf,
  catalogNameOf,
  categoryOf,
  isPreferredType,
  delimiterOf,
} from '../../types/type-registry.ts';
import { isArrayType, typeOid, withoutDomain } from '../../types/sql-type.ts';
import { listedCasts } from '../../types/casts/casts.ts';
import type { RolesDescriptor } from '../roles/roles-descriptor.ts';
import { functionOid } from './function-oids.ts';
import { OWNER } from './oids.ts';
import { ownedColumnsOf } from './owned-columns.ts';
import type { SystemRow } from './system-row.ts';
import { OPERATOR_CLASSES, collationOf, typeLayout } from './type-facts.ts';
import { isDefaultCollation } from '../../types/text/collation.ts';
import { systemCollations, collationColumns } from '../types/collations.ts';

const CATALOG = 11;
const BTREE = 403;

const OWNED = { owner: 'typowner', acl: 'typacl' } as const;

export function* builtInTypeRows(roles: RolesDescriptor): Iterable<SystemRow> {
  for (const type of allTypes()) {
    yield { ...typeRow(type, CATALOG), ...ownedColumnsOf(roles, OWNED, 'T', type.oid) };
  }
}

export function enumRows({ id, labels }: TypeDescriptor): Iterable<SystemRow> {
  return labels.map(({ oid, name }, i) => {
    return { oid, enumtypid: id, enumsortorder: i + 1, enumlabel: name };
  });
}

const TYPE_KINDS: Partial<Record<TypeName, string>> = { enum: 'e', range: 'r', multirange: 'm' };

export function typeRow(type: SqlType, typnamespace: number): SystemRow {
  const { length, isByValue, align, storage } = typeLayout(type);
  const category = categoryOf(type);
  const { domain, element, relation } = type;
  const kind = relation === undefined ? TYPE_KINDS[type.name] : 'c';
  return {
    oid: typeOid(type),
    typname: catalogNameOf(type),
    typnamespace,
    typlen: length,
    typbyval: isByValue,
    typtype: domain ? 'd' : (kind ?? (category === 'P' || category === 'X' ? 'p' : 'b')),
    typrelid: kind === 'c' && !domain ? type.oid : 0,
    typcategory: category,
    typispreferred: isPreferredType(type) && !domain,
    typisdefined: true,
    typdelim: delimiterOf(type.element ?? type),
    typelem: element === undefined || domain ? 0 : typeOid(element),
    typarray: arrayOidOf(type),
    ...functionsOf(type),
    typalign: align,
    typstorage: storage,
    typtypmod: -1,
    typcollation: collationOf(type),
  };
}

/** Returns the names of a type's input, output, receive and send functions, such as `int4in` or `date_in`. */
export function typeFunctions(type: SqlType): readonly string[] {
  if (type.domain !== undefined) {
    const [, out = '', , send = ''] = typeFunctions(withoutDomain(type));
    return ['domain_in', out, 'domain_recv', send];
  }
  const isOwn = type.name === 'array' || type.name === 'record' || type.name in TYPE_KINDS;
  const name = isOwn ? type.name : catalogNameOf(type);
  const isPseudo = categoryOf(type) === 'P';
  const infix =
    isPseudo ||
    WITH_UNDERSCORE.has(name) ||
    (type.name === 'module' && !WITHOUT_UNDERSCORE.has(name))
      ? '_'
      : '';
  const isSent = !isPseudo || SENT_PSEUDO_TYPES.has(name);
  return ['in', 'out', ...(isSent ? ['recv', 'send'] : [])].map((what) => name + infix + what);
}

const SENT_PSEUDO_TYPES = new Set([
  'record',
  'cstring',
  'void',
  'anyarray',
  'anycompatiblearray',
  'pg_ddl_command',
]);
const WITH_UNDERSCORE = new Set([
  'array',
  'enum',
  'record',
  'range',
  'multirange',
  'date',
  'time',
  'timetz',
  'timestamp',
  'timestamptz',
  'interval',
  'numeric',
  'uuid',
  'json',
  'jsonb',
  'jsonpath',
  'pg_node_tree',
  'pg_ndistinct',
  'pg_dependencies',
  'pg_mcv_list',
]);
/** The module types whose I/O function names have no underscore. */
const WITHOUT_UNDERSCORE = new Set(['tsvector', 'tsquery', 'tid']);
export const WITH_MODIFIER: ReadonlySet<string> = new Set([
  'varchar',
  'bpchar',
  'bit',
  'varbit',
  'numeric',
  'time',
  'timetz',
  'timestamp',
  'timestamptz',
  'interval',
]);

function functionsOf(type: SqlType): SystemRow {
  const [typinput, typoutput, typreceive = 0, typsend = 0] = typeFunctions(type).map(functionOid);
  const base = type.name === 'array' ? (type.element ?? type) : type;
  const modifying = WITH_MODIFIER.has(catalogNameOf(base)) ? catalogNameOf(base) : undefined;
  return {
    typinput,
    typoutput,
    typreceive,
    typsend,
    typmodin: modifying && functionOid(`${modifying}typmodin`),
    typmodout: modifying && functionOid(`${modifying}typmodout`),
    typsubscript: isArrayType(type) && !type.domain ? functionOid('array_subscript_handler') : 0,
  };
}

export function* collationRows(): Iterable<SystemRow> {
  const common = {
    collnamespace: CATALOG,
    collowner: OWNER,
    collisdeterministic: true,
    collencoding: -1,
  };
  for (const collation of systemCollations().values()) {
    const columns = isDefaultCollation(collation)
      ? { collprovider: 'd' }
      : collationColumns(collation);
    yield { ...common, oid: collation.oid, collname: collation.name, ...columns };
  }
}

/** Built-in casts must have OIDs below 16384, because pg_dump treats higher ones as user-defined and dumps them. */
const FIRST_CAST = 10_000;

export function* castRows(): Iterable<SystemRow> {
  const types = [...allTypes()].filter((type) => !isArrayType(type));
  for (const [i, { cast, context }] of [...listedCasts(types)].entries()) {
    const { from, to, isRelabel } = cast;
    yield {
      oid: FIRST_CAST + i,
      castsource: from.oid,
      casttarget: to.oid,
      castfunc: 0,
      castcontext: context[0],
      castmethod: isRelabel ? 'b' : 'f',
    };
  }
}

export function* operatorClassRows(): Iterable<SystemRow> {
  for (const [oid, opcname, opcintype] of OPERATOR_CLASSES) {
    yield {
      oid,
      opcname,
      opcintype,
      opcmethod: BTREE,
      // `cidr` uses the class of `inet` by default.
      opcdefault: opcname !== 'cidr_ops',
      opcfamily: oid,
      opcnamespace: CATALOG,
      opcowner: OWNER,
    };
  }
}

export function* operatorFamilyRows(): Iterable<SystemRow> {
  for (const [oid, opfname] of OPERATOR_CLASSES) {
    yield { oid, opfname, opfmethod: BTREE, opfnamespace: CATALOG, opfowner: OWNER };
  }
}
