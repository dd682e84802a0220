/**
 * Encodes descriptors as JSON with a format number. Built-in types are stored as OID and modifier, user-defined types
 * in full, and big integers as text. A column's `missing` value is stored as an encoded one-column row.
 */
import { internalError } from '../../errors/sql-error.ts';
import { compileRowEncoder } from '../../rowcodec/row-value.ts';
import { hasTypeDefinition, type SqlType } from '../../types/sql-type.ts';
import { typeOfOid } from '../../types/type-registry.ts';
import type { ColumnDescriptor, Descriptor } from '../descriptors.ts';
import { type RoutineAsRecord, inCurrentForm, routineOfRecord } from './older-descriptors.ts';
import { decodeBoundValue } from '../partitions/partition-map.ts';

/**
 * A node rejects a higher format, and so never writes to a table whose rules it cannot enforce. Give a higher number
 * only to the descriptors that use a feature which the previous release would ignore. Lower formats lack only features.
 */
const FORMAT = 16;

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
    | 'event'
    | 'publication';
  /** The descriptor's id. For an index, this is the id of its table. */
  readonly id: number;
}

export function encodeDescriptor(descriptor: Descriptor): Uint8Array {
  const text = JSON.stringify({ format: FORMAT, descriptor: storedForm(descriptor) });
  return Buffer.from(text, 'utf8');
}

/**
 * Decodes a descriptor. Fails with XX000 if a newer version wrote it in an unknown format. Other objects remain usable.
 */
export function decodeDescriptor(bytes: Uint8Array): Descriptor {
  const parsed = revive(JSON.parse(Buffer.from(bytes).toString('utf8')));
  const { format, descriptor } = parsed as { format: number; descriptor: Descriptor };
  if (format < 1 || format > FORMAT) throw internalError(`descriptor has unknown format ${format}`);
  return inCurrentForm(descriptor);
}

export function encodeName(entry: NameEntry): Uint8Array {
  return Buffer.from(`${entry.kind} ${entry.id}`, 'latin1');
}

export function decodeName(bytes: Uint8Array): NameEntry {
  const [kind = '', id = ''] = Buffer.from(bytes).toString('latin1').split(' ');
  return { kind: kind as NameEntry['kind'], id: Number(id) };
}

/** The parts of a descriptor are immutable, and its next version shares most of them. */
const storedForms = new WeakMap<object, object>();

/**
 * Replaces the values that JSON cannot hold, and copies only the objects that contain one. This and `revive` walk the
 * tree themselves, because a callback makes `JSON.stringify` and `JSON.parse` several times slower.
 */
function storedForm(value: unknown): unknown {
  if (typeof value === 'bigint') return { bigint: value.toString() };
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) {
    const items = value.map(storedForm);
    return items.every((item, i) => item === value[i]) ? value : items;
  }
  const known = storedForms.get(value);
  if (known !== undefined) return known;
  let fields = value as Record<string, unknown>;
  for (const key in value) {
    const field = fields[key];
    if (key !== 'missing' && typeof field !== 'object' && typeof field !== 'bigint') continue;
    const stored = key === 'missing' ? encodeMissing(value as ColumnDescriptor) : storedForm(field);
    if (stored !== field) fields = { ...fields, [key]: stored };
  }
  storedForms.set(value, fields);
  return fields;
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
    if ('routine' in value) return routineOfRecord(value as RoutineAsRecord);
    if (hasTypeDefinition(value as SqlType)) return value;
    const { oid, modifier, collation } = value as SqlType;
    const type = typeOfOid(oid, modifier);
    if (type === undefined) throw internalError(`unknown type ${oid}`);
    return collation === undefined ? type : { ...type, collation };
  }
  if ('missing' in value && 'type' in value) {
    const { missing, type } = value as { missing: string | null; type: SqlType };
    if (missing !== null) fields['missing'] = decodeBoundValue(type, missing);
  }
  return value;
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
