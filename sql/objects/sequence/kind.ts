/** Sequences as catalog objects. The edge from an owned sequence to its column is declared by the table. */
import { addressAt } from '../../catalog/dependencies.ts';
import type { SequenceDescriptor } from '../../catalog/descriptors.ts';
import type { DescriptorKind } from '../../ddl/object-kind.ts';
import { disown } from './sequence-change.ts';
import { descriptorOperations } from '../common-operations.ts';

export const SEQUENCE_KIND: DescriptorKind<SequenceDescriptor> = {
  ...descriptorOperations('sequence'),
  references: () => [],
  checkMove: (editor, _sequence, { schema, name }) => editor.requireFreeName(schema, name),

  *drop(editor, sequence, isDropped) {
    const { ownedBy } = sequence;
    if (ownedBy && !isDropped(addressAt('column', ownedBy.tableId, ownedBy.columnId)))
      yield* disown(editor, sequence);
    yield* editor.dropSequence(sequence);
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
