/**
 * Extracts the literal prefix that every matching text starts with. The prefix is empty unless the expression is
 * anchored at the start of the text.
 */
import type { Node } from './syntax.ts';

export function prefixOf(root: Node): string {
  const [first, ...others] = partsOf(root);
  if (first?.kind !== 'edge' || first.edge !== 'textStart') return '';
  let prefix = '';
  for (const part of others) {
    if (part.kind !== 'set' || part.set.only === undefined) break;
    prefix += part.set.only;
  }
  return prefix;
}

/** Yields the concatenated parts of `node` in order, flattening groups. */
export function* partsOf(node: Node): Generator<Node> {
  if (node.kind === 'sequence') for (const part of node.parts) yield* partsOf(part);
  else if (node.kind === 'group') yield* partsOf(node.node);
  else if (node.kind === 'concat') {
    yield* partsOf(node.left);
    yield* partsOf(node.right);
  } else yield node;
}
