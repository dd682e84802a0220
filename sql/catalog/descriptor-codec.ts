/**
 * Descriptors to bytes and back: JSON with a version, so that later formats can be told apart. Types are kept by oid
 * and modifier, enum types whole, big integers as text, and the `missing` value of a column as a row of one column.
 */
import { internalError } from '../errors/sql-error.ts';
import { compileRowDecoder, compileRowEncoder } from '../rowcodec/row-value.ts';
import type { Datum } from '../types/datum.ts';
import { hasOwnParts } from '../types/enumeration.ts';
import type { SqlType } from '../types/sql-type.ts';
import { typeOfOid } from '../types/sql-type.ts';
import type {
  ColumnDescriptor,
  Descriptor,
  TableDescriptor,
  ViewDescriptor,
} from './descriptors.ts';
import { hasDeferrableKeys, isPlainIndex, typeOf } from './descriptors.ts';
import { withDerivedOids } from './part-oids.ts';
import { holdsType, madeTypesIn, partsOf } from '../types/made-types.ts';
import { typesHeldBy } from './held-types.ts';
import { isExclusion } from './exclusion.ts';
import { isSearchObject } from './search-objects.ts';
import { routinesAmong } from './called-routines.ts';

const FORMAT = 1;
/** Of tables with foreign keys, or that others refer to: whoever does not know what these ask of writers is not to write. */
const FORMAT_WITH_REFERENCES = 2;
/** Of views: who does not know them would not keep what they read. */
const FORMAT_OF_VIEWS = 3;
/** Of tables with deferrable keys: to others these are keys that need not be unique. */
const FORMAT_WITH_DEFERRABLE_KEYS = 4;
/** Of tables with indexes over expressions, or with a condition: others would not keep them as they are. */
const FORMAT_WITH_PARTS = 5;
/** Of enum types, and of what has columns of them. */
const FORMAT_WITH_ENUMS = 6;
/** Of roles: who does not know them would let everybody do everything. */
const FORMAT_OF_ROLES = 7;

/** Of tables with row security: who does not know it would show all rows to everybody. */
const FORMAT_WITH_ROW_SECURITY = 8;

/** Of what has columns with a collation: who does not know them would sort by code points. */
const FORMAT_WITH_COLLATIONS = 9;

/** Of routines, and of what has triggers: who does not know them would fire none. */
const FORMAT_OF_ROUTINES = 10;

/** Of domains and composite types, and of what has them within: who does not know them would check nothing. */
const FORMAT_WITH_OWN_TYPES = 11;

/** Of what has columns of ranges or of the types of modules, or exclusion constraints. */
const FORMAT_WITH_MORE_TYPES = 12;

/** Of tables with inverted indexes, which others would keep as ordered ones; and of the objects of text search. */
const FORMAT_WITH_INVERTED = 13;

/** Of generated columns, unique NULLs, materialized views, defaults of views: others would write what they must not. */
const FORMAT_WITH_DERIVED = 14;

/** Of partitions and other tables with parents or children: who does not know them would miss rows, or misplace them. */
const FORMAT_OF_FAMILIES = 15;

/** What a name stands for. An index is found through its table. */
export interface NameEntry {
  readonly kind:
    'table' | 'sequence' | 'index' | 'view' | 'type' | 'collation' | 'search' | 'overloads';
  /** The descriptor's id: of the table for an index. */
  readonly id: number;
}

export function encodeDescriptor(descriptor: Descriptor): Uint8Array {
  const text = JSON.stringify(
    { format: formatOf(descriptor), descriptor },
    function (this: unknown, key, value) {
      if (typeof value === 'bigint' && key !== 'missing') return { bigint: value.toString() };
      if (key === 'missing') return encodeMissing((this as ColumnDescriptor).type, this);
      return value as unknown;
    },
  );
  return Buffer.from(text, 'utf8');
}

/** XX000 for what a later version has written: it is refused, and all else goes on. */
export function decodeDescriptor(bytes: Uint8Array): Descriptor {
  const parsed: unknown = JSON.parse(Buffer.from(bytes).toString('utf8'), function (_key, value) {
    return revive(value);
  });
  const { format, descriptor } = parsed as { format: number; descriptor: Descriptor };
  if (format < FORMAT || format > FORMAT_OF_FAMILIES)
    throw internalError(`descriptor of unknown format ${format}`);
  return descriptor.kind === 'table' ? withDerivedOids(descriptor) : descriptor;
}

function hasToDoWithRoutines(relation: TableDescriptor | ViewDescriptor): boolean {
  if (relation.triggers !== undefined || routinesAmong(typesHeldBy(relation)).length > 0)
    return true;
  return relation.kind === 'table' && relation.ignoresForeignKeys === true;
}

/** The highest format that any part of the descriptor needs. */
function formatOf(descriptor: Descriptor): number {
  if (descriptor.kind === 'roles') return FORMAT_OF_ROLES;
  if (descriptor.kind === 'type') {
    if (isOfMoreTypes(typeOf(descriptor))) return FORMAT_WITH_MORE_TYPES;
    return (descriptor.domain ?? descriptor.attributes) ? FORMAT_WITH_OWN_TYPES : FORMAT_WITH_ENUMS;
  }
  if (descriptor.kind === 'collation') return FORMAT_WITH_COLLATIONS;
  if (descriptor.kind === 'sequence') return FORMAT;
  if (isSearchObject(descriptor)) return FORMAT_WITH_INVERTED;
  if (descriptor.kind === 'routine' || descriptor.kind === 'overloads') return FORMAT_OF_ROUTINES;
  const ofParts = [
    hasDerivedParts(descriptor) && FORMAT_WITH_DERIVED,
    descriptor.columns.some(({ type }) => isOfMoreTypes(type)) && FORMAT_WITH_MORE_TYPES,
    hasOwnTypes(descriptor) && FORMAT_WITH_OWN_TYPES,
    hasToDoWithRoutines(descriptor) && FORMAT_OF_ROUTINES,
    descriptor.columns.some(({ type }) => type.collation !== undefined) && FORMAT_WITH_COLLATIONS,
    descriptor.columns.some(({ type }) => hasOwnParts(type)) && FORMAT_WITH_ENUMS,
    ...(descriptor.kind === 'view' ? [FORMAT_OF_VIEWS] : formatsOfTable(descriptor)),
  ];
  return Math.max(FORMAT, ...ofParts.filter((format) => format !== false));
}

function formatsOfTable(table: TableDescriptor): readonly (number | false)[] {
  const { indexes } = table;
  return [
    table.family !== undefined && FORMAT_OF_FAMILIES,
    indexes.some((index) => index.isInverted) && FORMAT_WITH_INVERTED,
    indexes.some(isExclusion) && FORMAT_WITH_MORE_TYPES,
    table.rowSecurity !== undefined && FORMAT_WITH_ROW_SECURITY,
    !indexes.every(isPlainIndex) && FORMAT_WITH_PARTS,
    hasDeferrableKeys(table) && FORMAT_WITH_DEFERRABLE_KEYS,
    (table.foreignKeys.length > 0 || table.referencedBy !== undefined) && FORMAT_WITH_REFERENCES,
  ];
}

function hasDerivedParts(relation: TableDescriptor | ViewDescriptor): boolean {
  if (relation.kind === 'view')
    return relation.columns.some((column) => column.defaultSql !== undefined);
  return (
    relation.traits?.materialized !== undefined ||
    relation.columns.some((column) => column.generatedSql !== undefined) ||
    relation.indexes.some(
      (index) => index.areNullsEqual === true || index.includedIds !== undefined,
    ) ||
    relation.primary.includedIds !== undefined
  );
}

function isOfMoreTypes(type: SqlType): boolean {
  return type.name === 'module' || type.subtype !== undefined || partsOf(type).some(isOfMoreTypes);
}

function hasOwnTypes(relation: TableDescriptor | ViewDescriptor): boolean {
  if (relation.kind === 'table' && relation.traits?.ofTypeId !== undefined) return true;
  const isOfColumn = ({ oid }: SqlType): boolean =>
    relation.columns.some(({ type }) => holdsType(type, oid));
  return madeTypesIn(typesHeldBy(relation)).some((type) => {
    return type.enumeration === undefined || type.domain !== undefined || !isOfColumn(type);
  });
}

export function encodeName(entry: NameEntry): Uint8Array {
  return Buffer.from(`${entry.kind} ${entry.id}`, 'latin1');
}

export function decodeName(bytes: Uint8Array): NameEntry {
  const [kind = '', id = ''] = Buffer.from(bytes).toString('latin1').split(' ');
  return { kind: kind as NameEntry['kind'], id: Number(id) };
}

function encodeMissing(type: SqlType, holder: unknown): string | null {
  // JSON.stringify hands over a bigint only before toJSON; the holder still has the value itself.
  const { missing } = holder as { missing: Datum };
  if (missing === null) return null;
  const encode = compileRowEncoder([{ id: 1, type }], [0]);
  return encode([missing]).toString('base64');
}

function revive(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if ('bigint' in value) return BigInt((value as { bigint: string }).bigint);
  if ('oid' in value && 'modifier' in value) {
    if (hasOwnParts(value as SqlType)) return value;
    const { oid, modifier, collation } = value as SqlType;
    const type = typeOfOid(oid, modifier);
    if (type === undefined) throw internalError(`no type ${oid}`);
    return collation === undefined ? type : { ...type, collation };
  }
  if ('missing' in value && 'type' in value) {
    const { missing, type } = value as { missing: string | null; type: SqlType };
    return { ...value, missing: missing === null ? null : decodeMissing(type, missing) };
  }
  return value;
}

function decodeMissing(type: SqlType, text: string): Datum {
  const out: Datum[] = [null];
  compileRowDecoder([{ id: 1, type }], [0])(Buffer.from(text, 'base64'), out);
  return out[0] ?? null;
}

/** An index that nothing refers to any more. */
export interface Garbage {
  readonly tableId: number;
  readonly indexId: number;
}

export function encodeGarbage({ tableId, indexId }: Garbage): Uint8Array {
  return Buffer.from(`${tableId} ${indexId}`, 'latin1');
}

export function decodeGarbage(bytes: Uint8Array): Garbage {
  const [tableId = NaN, indexId = NaN] = Buffer.from(bytes)
    .toString('latin1')
    .split(' ')
    .map(Number);
  return { tableId, indexId };
}
