/** What the session must know about a kind of statement, apart from how to run it. */

export interface StatementTraits {
  readonly isAllowedInFailedBlock: boolean;
  /**
   * True for COMMIT and ROLLBACK. The next statement is in a new transaction, even if AND CHAIN leaves a block open.
   */
  readonly endsBlock: boolean;
  /** True if it reads nothing but settings, so that its transaction block can still be retried transparently. */
  readonly keepsBlockFresh: boolean;
  /**
   * What a replay of its transaction block does with it (TXN-21). `replay-rules.ts` classifies functions.
   *
   * - `repeated`: a rollback undoes its effects. The statements and functions that it runs are checked separately.
   * - `left out`: it reads no data, and a rollback does not undo it. Inside a routine, it prevents a replay.
   * - `forbidden`: it makes the block not replayable.
   */
  readonly replay: 'repeated' | 'left out' | 'forbidden';
  /** The kind of data statement, whose reads may take reservations. A `query` can be stopped and run again. */
  readonly dataStatement: 'query' | 'with effects' | undefined;
  /** True if it may read or write rows without first taking a table lock, which would advance the snapshot. */
  readonly usesRows: boolean;
  /** False if the statement statistics leave it out. */
  readonly isTracked: boolean;
  /**
   * Whether a routine may run it. `session state` is refused only in a security-restricted operation, and
   * `transaction control`, `copy` and `top level` are always refused.
   */
  readonly inRoutine: 'allowed' | 'session state' | 'transaction control' | 'copy' | 'top level';
  /** True if it writes nothing itself, so that a function that is not volatile may run it. A plan is checked too. */
  readonly isReadOnly: boolean;
  /**
   * How current the node's roles must be when it begins (ACCESS-1).
   *
   * - `cached`: it touches no data, and must work while the roles cannot be read.
   * - `refreshed`: they are not stale. Its own reads and commits then reveal a revocation that the node has missed.
   * - `confirmed`: a majority has confirmed them, because it acts outside the session's transaction.
   */
  readonly roles: 'cached' | 'refreshed' | 'confirmed';
}

/** The traits of a statement that declares none. */
export const DEFAULT_TRAITS: StatementTraits = {
  isAllowedInFailedBlock: false,
  endsBlock: false,
  keepsBlockFresh: false,
  replay: 'forbidden',
  dataStatement: undefined,
  usesRows: false,
  isTracked: true,
  inRoutine: 'allowed',
  isReadOnly: false,
  roles: 'refreshed',
};

/** The traits of a query. A row program that runs without being parsed uses them too. */
export const QUERY_TRAITS: StatementTraits = {
  isAllowedInFailedBlock: false,
  endsBlock: false,
  keepsBlockFresh: false,
  replay: 'repeated',
  dataStatement: 'query',
  usesRows: true,
  isTracked: true,
  inRoutine: 'allowed',
  isReadOnly: true,
  roles: 'refreshed',
};
