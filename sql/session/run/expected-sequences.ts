/** Lets a transaction block borrow, at its first data statement, the sequences that it will probably use (TXN-37). */
import { BlockSequences } from '../../sequences/sequence-forecasts.ts';
import type { BlockStatement } from '../conflicts/block-statement.ts';
import type { SessionContext } from '../state/session-context.ts';

/** A statement that the block has kept only in part is identified by its first characters. */
const HEAD_LENGTH = 64;

/** `length` is that of the whole statement. */
export function expectSequences(
  { block, shared }: SessionContext,
  { text }: BlockStatement,
  length: number,
): void {
  if (block?.isExplicit !== true || block.isReadOnly) return;
  if (block.sequences !== undefined) {
    block.sequences.noteNextStatement();
    return;
  }
  block.sequences = new BlockSequences(shared.sequences.forecasts, () =>
    text.length < length ? text.slice(0, HEAD_LENGTH) : shared.fingerprints.of(text).id,
  );
}
