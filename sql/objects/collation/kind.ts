/** Collations as catalog objects. */
import { must } from '../../../base/assert.ts';
import type { CollationDescriptor } from '../../catalog/descriptors.ts';
import { collationOfDescriptor } from '../../catalog/descriptors.ts';
import { descriptorsEmbedding } from '../../ddl/dependency-graph.ts';
import type { DescriptorKind } from '../../ddl/object-kind.ts';
import type { Collation } from '../../types/text/collation.ts';
import { descriptorOperations, requireFreePlace } from '../common-operations.ts';

export const COLLATION_KIND: DescriptorKind<CollationDescriptor> = {
  ...descriptorOperations('collation'),
  references: () => [],
  remap: (collation, ids) => ({ ...collation, id: ids(collation.id) }),
  checkMove: requireFreePlace,

  *replace(editor, before, after) {
    yield* editor.write(after);
    if (before.schema === after.schema && before.name === after.name) return;
    for (const { id } of yield* descriptorsEmbedding(editor, after)) {
      // Changing a type changes the descriptors that embed it, so each one is read again.
      const holder = must(yield* editor.descriptor(id));
      const changed = withCollation(holder, collationOfDescriptor(after));
      if (changed.kind !== 'roles')
        yield* editor.write({ ...changed, version: holder.version + 1 });
    }
  },
};

/** Replaces every copy of a collation in a descriptor. */
function withCollation<T>(node: T, now: Collation): T {
  if (typeof node !== 'object' || node === null || ArrayBuffer.isView(node)) return node;
  if (Array.isArray(node)) return node.map((each: unknown) => withCollation(each, now)) as T;
  const entries = Object.entries(node).map(([key, part]: [string, unknown]) => {
    const isCopy = key === 'collation' && (part as Collation | undefined)?.oid === now.oid;
    return [key, isCopy ? now : key === 'missing' ? part : withCollation(part, now)];
  });
  return Object.fromEntries(entries) as T;
}
