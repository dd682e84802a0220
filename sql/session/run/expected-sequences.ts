/** Lets a transaction borrow, at its first data statement, the sequences that it will probably use (TXN-37). */
import { BlockSequences } from '../../sequences/sequence-forecasts.ts';
import type { BlockStatement } from '../conflicts/block-statement.ts';
import type { SessionContext } from '../state/session-context.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A statement that the block has kept only in part is identified by its first characters. */
const HEAD_LENGTH = threshold('expected-sequences.HEAD_LENGTH', 64, 4);
/** An autocommit statement of this length may have been cut, and gets no fingerprint either. */
const LONG_TEXT = threshold('expected-sequences.LONG_TEXT', 1024, 16);

/** `length` is that of the whole statement. */
export function expectSequences(
  { block, shared }: SessionContext,
  { text }: BlockStatement,
  length: number,
): void {
  if (block?.isExplicit !== true || block.isReadOnly) return;
  if (block.sequences === undefined) block.sequences = sequencesAfter(shared, text, length);
  else block.sequences.noteNextStatement();
}

function sequencesAfter(
  shared: SessionContext['shared'],
  text: string,
  length: number,
): BlockSequences {
  return new BlockSequences(shared.sequences.forecasts, () =>
    text.length < length ? text.slice(0, HEAD_LENGTH.value) : shared.fingerprints.of(text).id,
  );
}

/** Called when a statement that may write has begun an implicit transaction. Its triggers may need sequences. */
export function expectImplicitSequences({ block, shared, statement }: SessionContext): void {
  if (statement === undefined || block?.txn.hasSeveralRanges !== true) return;
  const { text } = statement;
  // The prefix separates this forecast from that of a block which begins with this statement.
  block.sequences = new BlockSequences(
    shared.sequences.forecasts,
    () =>
      `;${text.length < LONG_TEXT.value ? shared.fingerprints.of(text).id : text.slice(0, HEAD_LENGTH.value)}`,
  );
}
