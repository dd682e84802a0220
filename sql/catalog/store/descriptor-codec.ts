/**
 * Encodes descriptors as JSON with a format number. A node rejects a format that it does not know, so each descriptor
 * uses the lowest format that covers its features. Built-in types are stored as OID and modifier, user-defined types in
 * full, and big integers as text. A column's `missing` value is stored as an encoded one-column row.
 */
import { internalError } from '../../errors/sql-error.ts';
import { compileRowDecoder, compileRowEncoder } from '../../rowcodec/row-value.ts';
import type { Datum } from '../../types/datum.ts';
import { hasTypeDefinition, recordOf } from '../../types/sql-type.ts';
import type { Embedded, SqlType } from '../../types/sql-type.ts';
import { typeOfOid } from '../../types/type-registry.ts';
import type {
  ColumnDescriptor,
  Descriptor,
  TableDescriptor,
  ViewDescriptor,
} from '../descriptors.ts';
import { hasDeferrableKeys, isPlainIndex, typeOf } from '../descriptors.ts';
import { withUnqualifiedChecks } from '../tables/own-references.ts';
import { withDerivedOids } from '../tables/part-oids.ts';
import { embedsType, isType, partsOf, userTypesIn } from '../../types/user-types.ts';
import { typesEmbeddedIn } from '../types/embedded-types.ts';
import { isExclusion } from '../tables/exclusion.ts';
import { isSearchObject } from '../types/search-objects.ts';
import { routinesAmong } from '../routines/called-routines.ts';
import { must } from '../../../base/assert.ts';
import type { RoutineDescriptor } from '../routines/routines.ts';

const FORMAT = 1;
/**
 * Format of tables that have foreign keys or are referenced by one. An older node would write without enforcing them.
 */
const FORMAT_WITH_REFERENCES = 2;
/** Format of views. An older node would not protect the objects that a view depends on. */
const FORMAT_OF_VIEWS = 3;
/** Format of tables with deferrable keys. An older node would treat them as non-unique indexes. */
const FORMAT_WITH_DEFERRABLE_KEYS = 4;
/** Format of tables with expression indexes or partial indexes. An older node would not maintain them correctly. */
const FORMAT_WITH_INDEX_EXPRESSIONS = 5;
/** Format of enum types and of relations with enum columns. */
const FORMAT_WITH_ENUMS = 6;
/** Format of the roles descriptor. An older node would not check any privileges. */
const FORMAT_OF_ROLES = 7;

/** Format of tables with row security. An older node would show all rows to every role. */
const FORMAT_WITH_ROW_SECURITY = 8;

/** Format of collations and of relations with collated columns. An older node would sort by code point. */
const FORMAT_WITH_COLLATIONS = 9;

/** Format of routines and of relations that use triggers or routines. An older node would not fire the triggers. */
const FORMAT_OF_ROUTINES = 10;

/** Format of domains, composite types and objects that embed them. An older node would not check their constraints. */
const FORMAT_WITH_USER_TYPES = 11;

/** Format of objects that use range types, extension types or exclusion constraints. */
const FORMAT_WITH_MODULE_AND_RANGE_TYPES = 12;

/**
 * Format of text search objects and of tables with inverted indexes. An older node would maintain those as ordered
 * indexes.
 */
const FORMAT_WITH_INVERTED = 13;

/**
 * Format for generated columns, NULLS NOT DISTINCT, INCLUDE, materialized views and view defaults. An older node would
 * allow invalid writes.
 */
const FORMAT_WITH_DERIVED = 14;

/**
 * Format of tables that use partitioning or inheritance. An older node would miss rows or store them in the wrong
 * table.
 */
const FORMAT_WITH_INHERITANCE = 15;
/** Format of publications, and of tables that refuse writes because of one. An older node would allow the writes. */
const FORMAT_OF_PUBLICATIONS = 16;

/** The object that a catalog name refers to. The name of an index leads to its table. */
export interface NameEntry {
  readonly kind:
    | 'table'
    | 'sequence'
    | 'index'
    | 'view'
    | 'type'
    | 'collation'
    | 'search'
    | 'overloads'
    | 'publication';
  /** The descriptor's id. For an index, this is the id of its table. */
  readonly id: number;
}

export function encodeDescriptor(descriptor: Descriptor): Uint8Array {
  const text = JSON.stringify({ format: formatOf(descriptor), descriptor: storedForm(descriptor) });
  return Buffer.from(text, 'utf8');
}

/**
 * Decodes a descriptor. Fails with XX000 if a newer version wrote it in an unknown format. Other objects remain usable.
 */
export function decodeDescriptor(bytes: Uint8Array): Descriptor {
  const parsed = revive(JSON.parse(Buffer.from(bytes).toString('utf8')));
  const { format, descriptor } = parsed as { format: number; descriptor: Descriptor };
  if (format < FORMAT || format > FORMAT_OF_PUBLICATIONS)
    throw internalError(`descriptor has unknown format ${format}`);
  return descriptor.kind === 'table'
    ? withUnqualifiedChecks(withDerivedOids(descriptor))
    : descriptor;
}

function usesRoutines(relation: TableDescriptor | ViewDescriptor): boolean {
  if (relation.triggers !== undefined || routinesAmong(typesEmbeddedIn(relation)).length > 0)
    return true;
  return relation.kind === 'table' && relation.ignoresForeignKeys === true;
}

/** Returns the highest format that any part of the descriptor needs. */
function formatOf(descriptor: Descriptor): number {
  if (descriptor.kind === 'roles') return FORMAT_OF_ROLES;
  if (descriptor.kind === 'type') {
    if (hasModuleOrRangeType(typeOf(descriptor))) return FORMAT_WITH_MODULE_AND_RANGE_TYPES;
    return (descriptor.domain ?? descriptor.attributes)
      ? FORMAT_WITH_USER_TYPES
      : FORMAT_WITH_ENUMS;
  }
  if (descriptor.kind === 'collation') return FORMAT_WITH_COLLATIONS;
  if (descriptor.kind === 'publication') return FORMAT_OF_PUBLICATIONS;
  if (descriptor.kind === 'sequence') return FORMAT;
  if (isSearchObject(descriptor)) return FORMAT_WITH_INVERTED;
  if (descriptor.kind === 'routine' || descriptor.kind === 'overloads') return FORMAT_OF_ROUTINES;
  const ofParts = [
    hasDerivedParts(descriptor) && FORMAT_WITH_DERIVED,
    descriptor.columns.some(({ type }) => hasModuleOrRangeType(type)) &&
      FORMAT_WITH_MODULE_AND_RANGE_TYPES,
    hasUserTypes(descriptor) && FORMAT_WITH_USER_TYPES,
    usesRoutines(descriptor) && FORMAT_OF_ROUTINES,
    descriptor.columns.some(({ type }) => type.collation !== undefined) && FORMAT_WITH_COLLATIONS,
    descriptor.columns.some(({ type }) => hasTypeDefinition(type)) && FORMAT_WITH_ENUMS,
    ...(descriptor.kind === 'view' ? [FORMAT_OF_VIEWS] : formatsOfTable(descriptor)),
  ];
  return Math.max(FORMAT, ...ofParts.filter((format) => format !== false));
}

function formatsOfTable(table: TableDescriptor): readonly (number | false)[] {
  const { indexes } = table;
  return [
    table.traits?.writeRefusals !== undefined && FORMAT_OF_PUBLICATIONS,
    table.family !== undefined && FORMAT_WITH_INHERITANCE,
    indexes.some((index) => index.isInverted) && FORMAT_WITH_INVERTED,
    indexes.some(isExclusion) && FORMAT_WITH_MODULE_AND_RANGE_TYPES,
    table.rowSecurity !== undefined && FORMAT_WITH_ROW_SECURITY,
    !indexes.every(isPlainIndex) && FORMAT_WITH_INDEX_EXPRESSIONS,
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

function hasModuleOrRangeType(each: Embedded): boolean {
  if (isType(each) && (each.name === 'module' || each.subtype !== undefined)) return true;
  return partsOf(each).some(hasModuleOrRangeType);
}

function hasUserTypes(relation: TableDescriptor | ViewDescriptor): boolean {
  if (relation.kind === 'table' && relation.traits?.ofTypeId !== undefined) return true;
  const isOfColumn = ({ oid }: SqlType): boolean =>
    relation.columns.some(({ type }) => embedsType(type, oid));
  return userTypesIn(typesEmbeddedIn(relation)).some((type) => {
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

/**
 * Replaces the values that JSON cannot hold, and copies only the objects that contain one. This and `revive` walk the
 * tree themselves, because a callback makes `JSON.stringify` and `JSON.parse` several times slower.
 */
function storedForm(value: unknown): unknown {
  if (typeof value === 'bigint') return { bigint: value.toString() };
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) {
    const items = value.map((item: unknown) =>
      storedForm(isCalledRoutine(item) ? toStoredRoutine(item) : item),
    );
    return items.every((item, i) => item === value[i]) ? value : items;
  }
  let fields = value as Record<string, unknown>;
  for (const key in value) {
    const field = fields[key];
    const stored = key === 'missing' ? encodeMissing(value as ColumnDescriptor) : storedForm(field);
    if (stored !== field) fields = { ...fields, [key]: stored };
  }
  return fields;
}

/**
 * The stored form of an embedded function, as all releases read it: a record type whose fields are the signature. Older
 * releases apply a type change only to these fields, so they override the types in `routine`.
 */
interface StoredRoutine extends SqlType {
  readonly routine: RoutineDescriptor;
}

function isCalledRoutine(item: unknown): item is RoutineDescriptor {
  return (item as Partial<Descriptor> | null | undefined)?.kind === 'routine';
}

function toStoredRoutine(routine: RoutineDescriptor): StoredRoutine {
  const types = [...routine.parameters.map(({ type }) => type), routine.result];
  return { ...recordOf(types.map((type) => ({ name: '', type }))), routine };
}

function fromStoredRoutine({ routine, fields = [] }: StoredRoutine): RoutineDescriptor {
  const parameters = routine.parameters.map((each, i) => ({
    ...each,
    type: (fields[i] ?? each).type,
  }));
  return { ...routine, parameters, result: must(fields.at(-1)).type };
}

function encodeMissing({ type, missing }: ColumnDescriptor): string | null {
  if (missing === null) return null;
  const encode = compileRowEncoder([{ id: 1, type }], [0]);
  return encode([missing]).toString('base64');
}

function revive(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(revive);
  const fields = value as Record<string, unknown>;
  for (const key in fields) {
    const field = fields[key];
    if (typeof field === 'object') fields[key] = revive(field);
  }
  if ('bigint' in value) return BigInt((value as { bigint: string }).bigint);
  if ('oid' in value && 'modifier' in value) {
    if ('routine' in value) return fromStoredRoutine(value as StoredRoutine);
    if (hasTypeDefinition(value as SqlType)) return value;
    const { oid, modifier, collation } = value as SqlType;
    const type = typeOfOid(oid, modifier);
    if (type === undefined) throw internalError(`unknown type ${oid}`);
    return collation === undefined ? type : { ...type, collation };
  }
  if ('missing' in value && 'type' in value) {
    const { missing, type } = value as { missing: string | null; type: SqlType };
    if (missing !== null) fields['missing'] = decodeMissing(type, missing);
  }
  return value;
}

function decodeMissing(type: SqlType, text: string): Datum {
  const out: Datum[] = [null];
  compileRowDecoder([{ id: 1, type }], [0])(Buffer.from(text, 'base64'), out);
  return out[0] ?? null;
}

/** A dropped index whose entries are yet to be deleted. */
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
