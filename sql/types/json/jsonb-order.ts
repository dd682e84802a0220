/**
 * The sort order of `jsonb`, as in PostgreSQL: object > array > boolean > number > string > null. A container with more
 * members is greater. Containers of equal size are compared member by member, including keys. As an exception, a
 * top-level empty array is less than every other value.
 */
import type { JsonKind } from './json-document.ts';
import { numberKey } from './json-number.ts';
import type { JsonbNode } from './jsonb-node.ts';

export const JSONB_RANK: Readonly<Record<JsonKind, number>> = {
  null: 1,
  string: 2,
  number: 3,
  false: 4,
  true: 5,
  array: 6,
  object: 7,
};

/** Returns whether the node is an empty array, which sorts before all other values when it is the whole document. */
export function isLeast({ kind, count }: JsonbNode): boolean {
  return kind === 'array' && count === 0;
}

export function compareJsonb(a: JsonbNode, b: JsonbNode): number {
  if (isLeast(a) || isLeast(b)) return (isLeast(a) ? 0 : 1) - (isLeast(b) ? 0 : 1);
  return compareMembers(a, b);
}

function compareMembers(a: JsonbNode, b: JsonbNode): number {
  if (a.kind !== b.kind) return JSONB_RANK[a.kind] - JSONB_RANK[b.kind];
  switch (a.kind) {
    case 'string':
      return a.compareText(b);
    case 'number':
      return a.compareNumber(b);
    case 'array':
    case 'object':
      break;
    default:
      return 0;
  }
  if (a.count !== b.count) return a.count - b.count;
  for (let i = 0; i < a.count; i++) {
    const order =
      a.kind === 'array'
        ? compareMembers(a.elementAt(i), b.elementAt(i))
        : a.compareKeys(b, i) || compareMembers(a.valueAt(i), b.valueAt(i));
    if (order !== 0) return order;
  }
  return 0;
}

/** Returns a hash key that is equal exactly for values that compare equal. */
export function jsonbKey(node: JsonbNode): string {
  switch (node.kind) {
    case 'string':
      return JSON.stringify(node.text);
    case 'number':
      return numberKey(node.content);
    case 'array':
      return `[${Array.from(node.elements(), jsonbKey).join()}]`;
    case 'object': {
      const pairs = Array.from(node.entries(), ([key, value]) => {
        return `${JSON.stringify(key)}:${jsonbKey(value)}`;
      });
      return `{${pairs.join()}}`;
    }
    default:
      return node.kind;
  }
}
