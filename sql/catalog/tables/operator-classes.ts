/**
 * Index access methods and their operator classes, under PostgreSQL's names. They map to two implementations: an
 * ordered index, with one entry per row, and an inverted index, with one entry per key extracted from a value. The
 * operator class determines those keys.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { KeyKind } from '../../functions/inverted/key-kinds.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { ExtensionClass } from '../../extensions/extension.ts';
import type { KeyRules } from '../../functions/inverted/key-query.ts';
import { EXTENSIONS } from '../../extensions/all-extensions.ts';
import { displayName } from '../../types/type-registry.ts';
import { HSTORE_OID } from '../../types/enumeration.ts';
import { keyRulesOf } from '../../functions/inverted/key-kinds.ts';
import { isComparable } from '../../types/compare.ts';

export const METHOD_OIDS = {
  btree: 403,
  hash: 405,
  gist: 783,
  gin: 2742,
  brin: 3580,
  spgist: 4000,
  hnsw: 11_590,
  ivfflat: 11_591,
} as const;

export type IndexMethod = keyof typeof METHOD_OIDS;

export interface OperatorClass extends Pick<ExtensionClass, 'exclusionOperators' | 'parameters'> {
  readonly oid: number;
  readonly method: IndexMethod;
  readonly name: string;
  /** The indexed type. A class from sql/extensions has its OID here. */
  readonly type: ClassType | number;
  readonly isDefault: boolean;
  /**
   * The kind of keys that the class extracts. `value` indexes the value itself in its sort order, and `none` produces
   * no entries.
   */
  readonly keys: KeyKind | KeyRules | 'value' | 'none';
  /** The extension that provides the class, or undefined if it is built in. */
  readonly extension: string | undefined;
}

/** The types that have operator classes, with their OIDs. 0 marks a type whose OID comes from its extension. */
// prettier-ignore
export const CLASS_TYPES = {
  bool: 16, bytea: 17, char: 18, name: 19, int8: 20, int2: 21, int4: 23, text: 25, oid: 26,
  oidvector: 30, point: 600, box: 603, poly: 604, float4: 700, float8: 701, circle: 718,
  macaddr8: 774, money: 790, macaddr: 829, inet: 869, bpchar: 1042, date: 1082, time: 1083,
  timestamp: 1114, timestamptz: 1184, interval: 1186, timetz: 1266, bit: 1560, varbit: 1562,
  numeric: 1700, record: 2249, array: 2277, uuid: 2950, enum: 3500, tsvector: 3614,
  tsquery: 3615, jsonb: 3802, range: 3831, multirange: 4537, citext: 0, hstore: 0,
} as const;

type ClassType = keyof typeof CLASS_TYPES;

// prettier-ignore
const SCALARS: readonly ClassType[] = [
  'bit', 'bpchar', 'bytea', 'date', 'float4', 'float8', 'inet', 'int2', 'int4',
  'int8', 'interval', 'macaddr', 'macaddr8', 'numeric', 'oid', 'text', 'time',
  'timestamp', 'timestamptz', 'timetz', 'uuid', 'varbit',
];
// prettier-ignore
const ORDERED: readonly ClassType[] = [
  ...SCALARS,
  'array', 'bool', 'char', 'citext', 'enum', 'hstore', 'jsonb', 'money',
  'multirange', 'name', 'oidvector', 'range', 'record',
];
const OTHER_NAMES: Partial<Record<ClassType, string>> = { money: 'cash', varbit: 'vbit' };

type Listed = Omit<OperatorClass, 'oid'>;

function classes(
  method: IndexMethod,
  types: readonly ClassType[],
  nameOf: string | ((type: ClassType) => string),
  { isDefault = true, keys = 'value', extension }: Partial<Listed> = {},
): Listed[] {
  return types.map((type) => {
    const name = typeof nameOf === 'string' ? nameOf : nameOf(type);
    const own = CLASS_TYPES[type] === 0 ? type : undefined;
    return { method, name, type, isDefault, keys, extension: extension ?? own };
  });
}

const plain = (type: ClassType): string => `${type}_ops`;
const OTHER = { isDefault: false } as const;
const TRIGRAMS = { ...OTHER, keys: 'trigrams', extension: 'pg_trgm' } as const;
const NO_KEYS = { keys: 'none' } as const;
const BRIN_TYPES: readonly ClassType[] = [...SCALARS, 'char', 'name'];
const FIRST_OID = 10_200;

/** Add new classes at the end, because OIDs are assigned by position. */
const CORE_CLASSES: readonly OperatorClass[] = [
  ...(['btree', 'hash'] as const).flatMap((method) => [
    ...classes(method, ORDERED, plain),
    ...classes(method, ['text', 'bpchar'], (type) => `${type}_pattern_ops`, OTHER),
    ...classes(method, ['text'], 'varchar_ops', OTHER),
    ...classes(method, ['text'], 'varchar_pattern_ops', OTHER),
    ...classes(method, ['inet'], 'cidr_ops', OTHER),
  ]),
  ...classes('btree', ['tsvector', 'tsquery'], plain),
  ...classes('gin', ['array'], plain, { keys: 'elements' }),
  ...classes('gin', ['jsonb'], plain, { keys: 'jsonb' }),
  ...classes('gin', ['jsonb'], 'jsonb_path_ops', { ...OTHER, keys: 'jsonb paths' }),
  ...classes('gin', [...BRIN_TYPES, 'bool', 'enum', 'money'], plain, { extension: 'btree_gin' }),
  ...classes('gin', ['text'], 'varchar_ops', { ...OTHER, extension: 'btree_gin' }),
  ...classes('gist', ['range', 'multirange', 'tsquery'], plain),
  ...classes('gist', ['inet'], plain, OTHER),
  ...classes('gist', ['point', 'box', 'poly', 'circle'], plain, NO_KEYS),
  ...classes(
    'gist',
    [...SCALARS, 'bool', 'enum', 'money'],
    (type) => `gist_${OTHER_NAMES[type] ?? type}_ops`,
    { extension: 'btree_gist' },
  ),
  ...classes('spgist', ['text', 'range', 'inet'], plain),
  ...classes('spgist', ['box', 'poly'], plain, NO_KEYS),
  ...classes('spgist', ['point'], 'quad_point_ops', NO_KEYS),
  ...classes('spgist', ['point'], 'kd_point_ops', { ...OTHER, ...NO_KEYS }),
  ...classes('brin', ['inet', 'range'], (type) => `${type}_inclusion_ops`),
  ...classes('brin', ['box'], 'box_inclusion_ops', NO_KEYS),
  ...classes('brin', BRIN_TYPES, (type) => `${type}_minmax_ops`),
  ...classes('brin', BRIN_TYPES, (type) => `${type}_minmax_multi_ops`, OTHER),
  ...classes('brin', BRIN_TYPES, (type) => `${type}_bloom_ops`, OTHER),
  ...(['gin', 'gist'] as const).flatMap((method) => [
    ...classes(method, ['tsvector'], plain, { keys: 'lexemes' }),
    ...classes(method, ['text'], `${method}_trgm_ops`, TRIGRAMS),
    ...classes(method, ['hstore'], `${method}_hstore_ops`, { keys: 'hstore' }),
  ]),
].map((each, i) => ({ ...each, oid: FIRST_OID + i }));

export const OPERATOR_CLASS_LIST: readonly OperatorClass[] = [
  ...CORE_CLASSES,
  ...[...EXTENSIONS.values()].flatMap(({ name: extension, operatorClasses = [] }) =>
    operatorClasses.map((each) => ({
      ...each,
      method: each.method as IndexMethod,
      type: each.type.oid,
      extension,
    })),
  ),
];

const TYPES_BY_OID: ReadonlyMap<number, ClassType> = new Map([
  ...Object.entries(CLASS_TYPES).map(([name, oid]) => [oid, name as ClassType] as const),
  [650, 'inet'],
  [HSTORE_OID, 'hstore'],
]);

function classTypeOf({ name, oid }: SqlType): string {
  if (name === 'varchar') return 'text';
  return name === 'reg' ? 'oid' : (TYPES_BY_OID.get(oid) ?? name);
}

export function defaultClassOf(method: IndexMethod, type: SqlType): OperatorClass | undefined {
  const own = classTypeOf(type);
  return OPERATOR_CLASS_LIST.find(
    (each) =>
      each.method === method && each.isDefault && (each.type === own || each.type === type.oid),
  );
}

/** Returns the rules by which a default GIN index splits values of the type into keys, if it does. */
export function defaultKeyRulesOf(type: SqlType): KeyRules | undefined {
  const { keys = 'none' } = defaultClassOf('gin', type) ?? {};
  return keys === 'none' || keys === 'value' || !isComparable(type) ? undefined : keyRulesOf(keys);
}

/**
 * Returns the named operator class for a column of `type`, or the default class if `name` is undefined. Fails with
 * 42704 if there is no such class, and with 42804 if it does not accept the type.
 */
export function operatorClassFor(
  method: IndexMethod,
  type: SqlType,
  name: string | undefined,
): OperatorClass {
  const own = classTypeOf(type);
  const found =
    name === undefined
      ? defaultClassOf(method, type)
      : OPERATOR_CLASS_LIST.find((each) => each.method === method && each.name === name);
  if (found === undefined) throw noOperatorClass(method, type, name);
  const isAlike =
    found.type === 'text' ? own === 'citext' : found.type === 'bpchar' && own === 'text';
  if (found.type === own || found.type === type.oid || isAlike) return found;
  throw new SqlError(
    SQLSTATE.DATATYPE_MISMATCH,
    `operator class "${found.name}" does not accept data type ${displayName(type)}`,
  );
}

export function noOperatorClass(
  method: IndexMethod,
  type: SqlType,
  name: string | undefined,
): SqlError {
  const of = `for access method "${method}"`;
  if (name !== undefined) {
    return new SqlError(SQLSTATE.UNDEFINED_OBJECT, `operator class "${name}" does not exist ${of}`);
  }
  const hint =
    'You must specify an operator class for the index ' +
    'or define a default operator class for the data type.';
  const message = `data type ${displayName(type)} has no default operator class ${of}`;
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, message, { hint });
}
