/** Extended statistics objects as catalog objects. */
import type { Steps } from '../../../base/steps.ts';
import type { Dependency } from '../../catalog/dependencies.ts';
import { addressAt, dependency } from '../../catalog/dependencies.ts';
import type { Ownable, TableDescriptor } from '../../catalog/descriptors.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { ColumnGroup } from '../../catalog/tables/tuning.ts';
import type { ObjectKind } from '../../ddl/object-kind.ts';
import { changeTable } from '../table/partitions/inheritance-links.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { Part } from '../common-operations.ts';
import { partOperations, withoutPart, withPart } from '../common-operations.ts';

function changeGroups(
  editor: SchemaEditor,
  { id }: Ownable,
  change: (groups: readonly ColumnGroup[]) => readonly ColumnGroup[],
): Steps<void> {
  return changeTable(editor, id, (builder) => {
    builder.setTraits({ columnGroups: change(builder.traits?.columnGroups ?? []) });
  });
}

export const STATISTICS_KIND: ObjectKind<Part<ColumnGroup>> = {
  ...partOperations(CLASS.statistics, (holder) =>
    holder.kind === 'table' ? holder.traits?.columnGroups : [],
  ),
  describe: (editor, { holder, part }) =>
    `statistics object ${editor.displayName({ schema: holder.schema, name: part.name })}`,
  drop: (editor, { holder, part }) =>
    changeGroups(editor, holder, (all) => withoutPart(all, part.oid)),
  setComment: (editor, { holder, part }, comment) =>
    changeGroups(editor, holder, (all) => withPart(all, part.oid, { comment })),
};

export function statisticsReferences({ id, traits }: TableDescriptor): Dependency[] {
  return (traits?.columnGroups ?? []).flatMap(({ oid, columnIds }) =>
    columnIds.map((column) =>
      dependency(addressAt('statistics', id, oid), addressAt('column', id, column), 'auto'),
    ),
  );
}
