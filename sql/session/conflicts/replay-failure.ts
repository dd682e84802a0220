/** Records on a serialization conflict why a replay did not resolve it, for the error that the client receives. */
import type { SqlError } from '../../errors/sql-error.ts';
import type { BlockStatement } from './block-statement.ts';

export type ReplayFailure =
  /** The replay of `statement` gave a different response than the client had received. */
  | {
      readonly kind: 'differed';
      readonly statement: BlockStatement;
      /** Set if the statement had succeeded, and now violates a unique or foreign key. */
      readonly violation?: SqlError | undefined;
    }
  /**
   * The block was not replayed, or its replay was given up. `reason` completes the sentence "The transaction could not
   * be replayed because ...".
   */
  | { readonly kind: 'refused'; readonly reason: string };

const failures = new WeakMap<object, ReplayFailure>();

export function noteReplayFailure(conflict: Error, failure: ReplayFailure): void {
  failures.set(conflict, failure);
}

/**
 * Takes the `KvError` of a conflict, which is the `cause` of its `SqlError`. Returns undefined if no replay applied.
 */
export function replayFailureOf(conflict: unknown): ReplayFailure | undefined {
  return conflict instanceof Error ? failures.get(conflict) : undefined;
}

/** Ends a replay from inside a statement. It is not an `SqlError`, so a routine's exception handler cannot catch it. */
export class ReplayStopped extends Error {
  override readonly name = 'ReplayStopped';
  readonly failure: ReplayFailure;

  constructor(failure: ReplayFailure) {
    super('the replay of the transaction was stopped');
    this.failure = failure;
  }
}
