/**
 * Moves a partition into its group (partition-moves.ts), outside the client's transactions. An empty table takes one
 * transaction. Any other is copied online, however small it is, because change feeds must not see its rows again.
 */
import { ignoreKvError } from '../../../base/kv/kv-errors.ts';
import { isTransient } from '../../exec/online/retrying.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { NeedsOneTransaction } from '../../exec/online/copy-ports.ts';
import { migrateCatalog } from '../../migrations/catalog-migration.ts';
import { moveManualSplits } from '../../objects/table/online/manual-splits.ts';
import { propagateToChildren } from '../../objects/table/partitions/inheritance-propagation.ts';
import { neededMove, tryMove } from '../../objects/table/partitions/partition-moves.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { translateError } from '../run/statement-failure.ts';
import { restarting } from '../run/statement-restart.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { Applied, RunHooks } from './online-change.ts';
import { tryOnline } from './online-change.ts';
import { makeEditor } from './session-editor.ts';
import { commitBlock, rollBackAndWait } from './transaction-statements.ts';

const TRIES_MAX = 10;

/** Moves the table after the session's transaction has committed. */
export function scheduleMove(ctx: SessionContext, table: TableDescriptor): void {
  // The move must respect a SET LOCAL, although that ends with the commit.
  const { lockTimeoutMs } = ctx.settings.config;
  const tasks = (ctx.ensureBlock().afterCommit ??= new Map());
  tasks.set(table.id, () => moveAfterCommit(ctx, table, lockTimeoutMs));
}

/** A failure becomes a notice, because an error would tell the client that its transaction has not committed. */
function* moveAfterCommit(
  ctx: SessionContext,
  table: TableDescriptor,
  lockTimeoutMs: number,
): Steps<void> {
  const { lastCommitTs, settings } = ctx;
  const before = settings.mark();
  try {
    settings.set('lock_timeout', String(lockTimeoutMs), false);
    yield* moveIntoGroup(ctx, table);
  } catch (error) {
    const failure = translateError(ctx, error);
    if (!(failure instanceof SqlError)) throw failure;
    noteNotMoved(ctx, table, failure.message);
  } finally {
    settings.rollbackTo(before);
  }
  // The client may ask for the timestamp of its own commit.
  if (lastCommitTs !== undefined) ctx.lastCommitTs = lastCommitTs;
}

/** Does nothing unless the table is a partition outside its group. No transaction may be open. */
export function* moveIntoGroup(ctx: SessionContext, table: TableDescriptor): Steps<void> {
  const mover = new Mover(ctx, table.id);
  try {
    yield* mover.run();
  } finally {
    yield* rollBackAndWait(ctx);
  }
  if (mover.obstacle !== undefined) noteNotMoved(ctx, table, mover.obstacle);
}

function noteNotMoved(
  ctx: SessionContext,
  { schema, name }: TableDescriptor,
  reason: string,
): void {
  if (ctx.sink === undefined) return;
  ctx.notice(ctx.sink, {
    severity: 'NOTICE',
    sqlState: SQLSTATE.SUCCESSFUL_COMPLETION,
    message: `partition "${name}" was not moved into its partition group: ${reason}`,
    hint: `It is attached and usable. To move it later, run VACUUM FULL ${quoteIdentifier(schema)}.${quoteIdentifier(name)}.`,
  });
}

class Mover {
  /** Why the table is still outside its group. */
  obstacle: string | undefined;
  readonly #ctx: SessionContext;
  readonly #id: number;
  /** The table before and after the latest attempt, if that has moved it. */
  #moved: readonly [TableDescriptor, TableDescriptor] | undefined;
  #hasRows = false;

  constructor(ctx: SessionContext, id: number) {
    this.#ctx = ctx;
    this.#id = id;
  }

  *run(): Steps<void> {
    const { shared, signal } = this.#ctx;
    yield* this.#moveIfEmpty();
    if (this.#hasRows) yield* this.#moveOnline();
    if (this.#moved !== undefined)
      yield* wait(moveManualSplits(shared.kv, signal, [this.#moved]).catch(ignoreKvError));
  }

  *#moveIfEmpty(): Steps<void> {
    for (let tries = 1; ; tries++) {
      try {
        yield* this.#apply(() => ({ buildLater: undefined }), false);
        return yield* this.#moved ? commitBlock(this.#ctx) : rollBackAndWait(this.#ctx);
      } catch (error) {
        if (!isTransient(error) || tries >= TRIES_MAX) throw error;
        yield* rollBackAndWait(this.#ctx);
      }
    }
  }

  *#moveOnline(): Steps<void> {
    const statement = {
      tag: 'ALTER TABLE',
      // Any later move of the table may resume this one.
      text: `move ${this.#id}`,
      events: undefined,
      run: (hooks: RunHooks) => this.#apply(hooks, true),
    };
    if ((yield* tryOnline(this.#ctx, statement, false)) !== undefined) return;
    if (this.#moved !== undefined) this.obstacle = 'other schema changes kept changing the table';
    this.#moved = undefined;
  }

  #apply(hooks: RunHooks, isOnline: boolean): Steps<Applied> {
    const ctx = this.#ctx;
    const block = ctx.ensureBlock();
    return restarting(ctx, () => {
      const editor = makeEditor(ctx, block, { text: '' }, { ...hooks(), note: () => undefined });
      return this.#attempt(editor, isOnline);
    });
  }

  *#attempt(editor: SchemaEditor, isOnline: boolean): Steps<Applied> {
    const { rows } = editor.ports;
    this.obstacle = this.#moved = undefined;
    yield* migrateCatalog(editor);
    const move = yield* neededMove(editor, this.#id);
    this.#hasRows = move !== undefined && (isOnline || !(yield* rows.isEmpty(move.table)));
    if (move !== undefined && (isOnline || !this.#hasRows)) {
      const result = yield* tryMove(editor, move);
      if ('obstacle' in result) this.obstacle = result.obstacle;
      else this.#moved = [move.table, result.after];
      yield* propagateToChildren(editor);
    }
    if (isOnline) {
      // This ends the online change, and discards its copy.
      if (this.#moved === undefined) throw new NeedsOneTransaction();
      yield* rows.copyRows(this.#moved[0], storageIdOf(this.#moved[1]));
    }
    return { editor, notices: [] };
  }
}
