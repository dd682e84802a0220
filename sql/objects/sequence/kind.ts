/** Sequences as catalog objects. The edge from an owned sequence to its column is declared by the table. */
import { addressAt } from '../../catalog/dependencies.ts';
import type { SequenceDescriptor } from '../../catalog/descriptors.ts';
import type { DescriptorKind } from '../../ddl/object-kind.ts';
import { disown } from './sequence-change.ts';
import {
  descriptorOperations,
  checkUsualAlter,
  checkUsualOwner,
  replaceRelation,
} from '../common-operations.ts';
import { dropSequence } from './stored-sequences.ts';
import { ownedSequenceIds } from '../../catalog/descriptors.ts';
import type { Steps } from '../../../base/steps.ts';
import { notSupported } from '../../errors/sql-error.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

export const SEQUENCE_KIND: DescriptorKind<SequenceDescriptor> = {
  ...descriptorOperations('sequence'),
  references: () => [],
  checkMove: (editor, _sequence, { schema, name }) => editor.requireFreeName(schema, name),
  replace: replaceRelation,

  *checkAlter(editor, sequence, form) {
    if (form === 'set schema')
      yield* rejectIfOwnedByColumn(
        editor,
        sequence,
        'cannot move an owned sequence into another schema',
      );
    yield* checkUsualAlter(editor, sequence, form);
  },

  *checkOwner(editor, sequence, owner, form) {
    if (form === 'reassign') return;
    yield* rejectIfOwnedByColumn(
      editor,
      sequence,
      `cannot change owner of sequence "${sequence.name}"`,
    );
    yield* checkUsualOwner(editor, sequence, owner);
  },

  *check({ id, ownedBy }, { byId }) {
    if (ownedBy === undefined) return;
    const table = byId(ownedBy.tableId);
    const columns = table?.kind === 'table' ? table.columns : [];
    if (
      !columns.some((each) => each.id === ownedBy.columnId && ownedSequenceIds(each).includes(id))
    )
      yield 'is not listed by the column that owns it';
  },

  *drop(editor, sequence, isDropped) {
    const { ownedBy } = sequence;
    if (ownedBy && !isDropped(addressAt('column', ownedBy.tableId, ownedBy.columnId)))
      yield* disown(editor, sequence);
    yield* dropSequence(editor, sequence);
  },

  remap(sequence, ids) {
    const { id, ownedBy } = sequence;
    return {
      ...sequence,
      id: ids(id),
      ownedBy: ownedBy && { ...ownedBy, tableId: ids(ownedBy.tableId) },
    };
  },
};

function* rejectIfOwnedByColumn(
  editor: SchemaEditor,
  { name, ownedBy }: SequenceDescriptor,
  message: string,
): Steps<void> {
  if (ownedBy === undefined) return;
  const table = yield* editor.descriptor(ownedBy.tableId);
  throw notSupported(message).with({
    detail: `Sequence "${name}" is linked to table "${table?.name}".`,
  });
}
