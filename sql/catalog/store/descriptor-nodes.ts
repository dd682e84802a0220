/** Rewrites the copies of types and functions that a descriptor embeds, wherever they are. */

/** Applies `change` to every object in a descriptor, innermost first. Unchanged objects are not copied. */
export function mapNodes<T>(node: T, change: (node: object) => object): T {
  if (typeof node !== 'object' || node === null) return node;
  if (Array.isArray(node)) {
    const items = node.map((each: unknown) => mapNodes(each, change));
    return (items.every((each, i) => each === node[i]) ? node : items) as T;
  }
  let fields = node as Record<string, unknown>;
  for (const key in node) {
    // A column's `missing` is a value of the user's.
    const field = key === 'missing' ? fields[key] : mapNodes(fields[key], change);
    if (field !== fields[key]) fields = { ...fields, [key]: field };
  }
  return change(fields) as T;
}
