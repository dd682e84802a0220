/**
 * Classifies statements for replay (TXN-21). Any kind that is not listed here makes its transaction block not
 * replayable, such as DDL, COPY and the cursor statements. `replayable-functions.ts` classifies functions.
 */
import type { Statement } from '../../parser/ast/ast-statement.ts';

type Kinds = ReadonlySet<Statement['kind']>;

/** Statements whose effects a rollback undoes. The statements and functions that they run are checked separately. */
export const REPLAYABLE: Kinds = new Set([
  'query',
  'insert',
  'update',
  'delete',
  'merge',
  'execute',
  'call',
  'do',
  'begin',
  'savepoint',
  'release savepoint',
  'rollback to savepoint',
  'set',
  'set transaction',
  'set constraints',
  'reset',
  'show',
  'lock table',
  'listen',
  'unlisten',
  'notify',
]);

/**
 * Statements that read no data, and whose effects outlast a rollback. A replay leaves them out if the client sent them
 * itself. Some drivers deallocate each statement after using it.
 */
export const LEFT_OUT: Kinds = new Set(['prepare', 'deallocate']);

/**
 * Statements after which a transaction block can still be retried transparently, because they read nothing but
 * settings.
 */
export const KEEPS_FRESH: Kinds = new Set([
  'begin',
  'set',
  'set transaction',
  'reset',
  'show',
  'savepoint',
  'release savepoint',
  // With AND CHAIN, these leave a new, unused transaction block.
  'commit',
  'rollback',
]);
