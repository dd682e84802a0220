/**
 * Keeps the live sequences that restored tables use from repeating values. A live sequence can be behind its namesake
 * in the backup because it was created again, restarted or set back, or because it belongs to another cluster.
 */
import type { Steps } from '../../base/steps.ts';
import { otherEnd } from '../catalog/dependencies.ts';
import type { Descriptor, SequenceDescriptor, SequenceValue } from '../catalog/descriptors.ts';
import { referencesOf } from '../ddl/object-kind.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { fullName } from '../parser/names/relation-names.ts';
import type { BackupDatabase } from './backup-catalog.ts';
import type { LiveObjects } from './live-objects.ts';
import type { Restore } from './restore-plan.ts';
import type { Needed } from './table-selection.ts';
import { lockSequence, restartSequence } from '../objects/sequence/stored-sequences.ts';

export interface ReusedSequence {
  readonly stored: SequenceDescriptor;
  readonly storedValue: SequenceValue;
  readonly live: SequenceDescriptor;
}

/** Includes the sequences of reused domains and functions. Fails with 55000 if one cannot be advanced far enough. */
export function* reusedSequences(
  { ports }: SchemaEditor,
  source: BackupDatabase,
  { reused, created }: Needed,
  objects: LiveObjects,
): Steps<ReusedSequence[]> {
  const found: ReusedSequence[] = [];
  const ids = new Set(reused.keys());
  // The loop also visits the objects that it adds.
  for (const id of ids) {
    const stored: Descriptor | undefined = source.descriptors.get(id);
    if (stored?.kind === 'type' || stored?.kind === 'routine')
      for (const edge of referencesOf(ports.kinds, stored)) ids.add(otherEnd(edge, id));
    if (stored?.kind !== 'sequence' || created.has(id)) continue;
    const live = yield* objects.namesake(id);
    if (live?.kind !== 'sequence') continue;
    const sequence = { stored, storedValue: source.sequenceValue(stored), live };
    restartValue(sequence, yield* ports.lastNumber(live));
    found.push(sequence);
  }
  return found;
}

export function* advanceSequence(
  editor: SchemaEditor,
  { notices }: Restore,
  sequence: ReusedSequence,
): Steps<void> {
  const { live } = sequence;
  const first = restartValue(sequence, yield* lockSequence(editor, live));
  if (first === undefined) return;
  yield* restartSequence(editor, live, { first });
  notices.add(
    `sequence ${fullName(live)} continues at ${first}, so that it repeats no restored value`,
  );
}

/** Returns the value at which the live sequence must continue, or undefined if it can stay as it is. */
function restartValue(
  { stored, storedValue, live }: ReusedSequence,
  { last, isCalled }: SequenceValue,
): bigint | undefined {
  const isSame = stored.id === live.id && stored.stateId === live.stateId;
  // A cycling sequence that seems to be behind its own past may have wrapped around.
  if (isSame && live.cycles) return undefined;
  // All values before the next one count as used, also those before START: imported rows often have them.
  const newest = storedValue.last - (storedValue.isCalled ? 0n : stored.increment > 0n ? 1n : -1n);
  const used = stored.increment > 0n ? [stored.min, newest] : [newest, stored.max];
  // Multiplying by the sign lets a descending sequence be treated as an ascending one.
  const sign = live.increment > 0n ? 1n : -1n;
  const [low = 0n, high = 0n] = sign > 0n ? used : used.map((each) => -each).toReversed();
  const [step, end] = [sign * live.increment, sign > 0n ? live.max : -live.min];
  const next = sign * last + (isCalled ? step : 0n);
  if (high < low || end < low || next > end || next > high) return undefined;
  const first = next + ((high - next) / step + 1n) * step;
  if (first <= end) return sign * first;
  if (live.cycles) return undefined;
  throw new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `cannot restore because sequence ${fullName(live)} would repeat restored values`,
    {
      detail: `The sequence must continue after ${sign * high}, but it ends at ${sign * end}.`,
      hint: `Change its ${sign > 0n ? 'MAXVALUE' : 'MINVALUE'}. Or rename it, so that the backup's sequence is restored.`,
    },
  );
}
