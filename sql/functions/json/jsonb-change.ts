/**
 * The jsonb operators `||` and `-`, which add or remove top-level members. The other members are copied without
 * decoding.
 */
import { invalidParameterValue } from '../../errors/sql-error.ts';
import type { JsonbNode } from '../../types/json/jsonb-node.ts';
import type { JsonbEntry, WriteJsonb } from '../../types/json/jsonb-writer.ts';
import { JsonbWriter } from '../../types/json/jsonb-writer.ts';

export const copyOf =
  (node: JsonbNode): WriteJsonb =>
  (out) =>
    out.copy(node);

export function elementsOf(node: JsonbNode): WriteJsonb[] {
  return Array.from(node.elements(), copyOf);
}

export function entriesOf(node: JsonbNode): JsonbEntry[] {
  return Array.from(node.entries(), ([key, value]) => [key, copyOf(value)]);
}

/**
 * Implements `||`. Two objects are merged, and the right one wins for duplicate keys. Any other operands are combined
 * into one array.
 */
export function concatenateJsonb(left: JsonbNode, right: JsonbNode): Uint8Array {
  if (left.kind === 'object' && right.kind === 'object')
    return JsonbWriter.make((out) => out.merged(left, right));
  const members = (node: JsonbNode): readonly WriteJsonb[] =>
    node.kind === 'array' ? elementsOf(node) : [copyOf(node)];
  return JsonbWriter.make((out) => out.array([...members(left), ...members(right)]));
}

export function withoutKey(node: JsonbNode, key: string): Uint8Array {
  return withoutKeys(node, [key]);
}

/** Removes the given keys from an object, or the given strings from an array. */
export function withoutKeys(node: JsonbNode, keys: readonly (string | null)[]): Uint8Array {
  refuseScalar(node);
  const unwanted = new Set(keys);
  if (node.kind === 'object') {
    const entries = entriesOf(node).filter(([key]) => !unwanted.has(key));
    return JsonbWriter.make((out) => out.object(entries));
  }
  const elements = [...node.elements()].filter((each) => {
    return each.kind !== 'string' || !unwanted.has(each.text);
  });
  return JsonbWriter.make((out) => out.array(elements.map(copyOf)));
}

export function withoutIndex(node: JsonbNode, place: number): Uint8Array {
  refuseScalar(node);
  if (node.kind === 'object')
    throw invalidParameterValue('cannot delete from object using integer index');
  const at = place < 0 ? place + node.count : place;
  return JsonbWriter.make((out) => out.array(elementsOf(node).filter((_each, i) => i !== at)));
}

function refuseScalar(node: JsonbNode): void {
  if (!node.isContainer) throw invalidParameterValue('cannot delete from scalar');
}
