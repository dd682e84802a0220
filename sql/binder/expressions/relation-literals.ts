/**
 * Relations that are named in strings: `'t'::regclass`, `nextval('s')`. In text that the catalog stores, such a name is
 * resolved when the text is stored, like a name in FROM. In any other statement it is looked up when the statement runs.
 */
import type { RelationDescriptor } from '../../catalog/descriptors.ts';
import { relationOfText } from '../../parser/names/relation-names.ts';
import type { BindContext } from '../bind-context.ts';

/**
 * Resolves the relation that a string names. Returns undefined if the lookup is left to execution. That includes names
 * of indexes, which the binder cannot look up.
 */
export function relationOfLiteral(
  ctx: BindContext,
  text: string,
  position: number,
): RelationDescriptor | undefined {
  const { catalog, notes } = ctx;
  const isStored = notes !== undefined || catalog.relationInString !== undefined;
  if (!isStored || /^(\d+|-)$/.test(text)) return undefined;
  return ctx.at(position, () => {
    const { schema, name } = relationOfText(text, (each) => catalog.isCurrentDatabase?.(each));
    if (notes === undefined) return catalog.relationInString?.(schema, name);
    const found = catalog.relation(schema, name);
    if (found !== undefined) notes.literal(position, found);
    return found;
  });
}
