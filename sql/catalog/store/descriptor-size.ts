/** Estimates the heap that descriptors use. */
import type { Descriptor } from '../descriptors.ts';

const OBJECT_BYTES = 32;
const FIELD_BYTES = 8;

/** Sizes of what is derived from a descriptor, and lives as long as it does: codecs, syntax trees and compiled code. */
const DERIVED_BYTES = {
  object: 1024,
  column: 300,
  part: 2500,
  viewCharacter: 30,
  bodyCharacter: 150,
};

/** Returns the size of plain data. An object that occurs twice counts twice. Those in `shared` do not count. */
export function dataBytes(value: unknown, shared?: ReadonlySet<unknown>): number {
  if (typeof value === 'string') return 2 * FIELD_BYTES + value.length;
  if (typeof value !== 'object' || value === null || shared?.has(value) === true) return 0;
  if (ArrayBuffer.isView(value)) return OBJECT_BYTES + value.byteLength;
  let bytes = OBJECT_BYTES;
  for (const field of Object.values(value)) bytes += FIELD_BYTES + dataBytes(field, shared);
  return bytes;
}

/** Returns the size of a descriptor that statements have used. */
export function usedDescriptorBytes(descriptor: Descriptor): number {
  return dataBytes(descriptor) + DERIVED_BYTES.object + derivedBytes(descriptor);
}

function derivedBytes(descriptor: Descriptor): number {
  if (descriptor.kind === 'view') return descriptor.sql.length * DERIVED_BYTES.viewCharacter;
  if (descriptor.kind === 'routine') return descriptor.body.length * DERIVED_BYTES.bodyCharacter;
  if (descriptor.kind !== 'table') return 0;
  const { columns, indexes, checks, foreignKeys, triggers = [] } = descriptor;
  const parts = 1 + indexes.length + checks.length + foreignKeys.length + triggers.length;
  return columns.length * DERIVED_BYTES.column + parts * DERIVED_BYTES.part;
}
