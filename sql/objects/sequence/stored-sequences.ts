/** Writes the descriptor of a sequence together with its state, which has a key of its own. */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type {
  ColumnDescriptor,
  SequenceDescriptor,
  SequenceValue,
} from '../../catalog/descriptors.ts';
import { ownedSequenceIds } from '../../catalog/descriptors.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

type SequenceChanges = Partial<Omit<SequenceDescriptor, 'kind' | 'id' | 'version'>>;

export function* changeSequence(
  editor: SchemaEditor,
  sequence: SequenceDescriptor,
  changes: SequenceChanges,
): Steps<SequenceDescriptor> {
  const changed = { ...sequence, ...changes, version: sequence.version + 1 };
  yield* editor.write(changed);
  return changed;
}

/** Locks a sequence and returns its last value. Other sessions cannot advance it until this transaction ends. */
export function* lockSequence(
  editor: SchemaEditor,
  sequence: SequenceDescriptor,
): Steps<SequenceValue> {
  const { catalog, txn, lock } = editor.ports;
  const key = catalog.keys.sequence(sequence.stateId);
  if (!isTemporary(sequence))
    yield* wait(txn.lock([key], undefined, { ...lock, strength: 'update' }));
  return yield* editor.ports.lastNumber(sequence);
}

/** Restarts a sequence at `changes.first`, or at its START value if that is absent. */
export function* restartSequence(
  editor: SchemaEditor,
  sequence: SequenceDescriptor,
  changes: SequenceChanges = {},
): Steps<SequenceDescriptor> {
  yield* forgetState(editor, sequence);
  const stateId = editor.newStateId();
  return yield* changeSequence(editor, sequence, { first: undefined, ...changes, stateId });
}

/** Returns the sequences that the columns own. */
export function* sequencesOf(
  editor: SchemaEditor,
  columns: readonly ColumnDescriptor[],
): Steps<readonly SequenceDescriptor[]> {
  const found: SequenceDescriptor[] = [];
  for (const id of columns.flatMap(ownedSequenceIds)) {
    const sequence = yield* editor.ports.catalog.descriptorInTxn(id);
    if (sequence?.kind === 'sequence') found.push(sequence);
  }
  return found;
}

export function* dropSequence(editor: SchemaEditor, sequence: SequenceDescriptor): Steps<void> {
  yield* editor.remove(sequence);
  yield* forgetState(editor, sequence);
}

function* forgetState(editor: SchemaEditor, sequence: SequenceDescriptor): Steps<void> {
  const { catalog, txn } = editor.ports;
  if (isTemporary(sequence)) return;
  yield* wait(txn.delete(catalog.keys.sequence(sequence.stateId), undefined));
}
