/**
 * Frees the values of dropped columns, for VACUUM FULL. A table that stores any is rewritten online, however small it
 * is, because replication slots must not get its rows again.
 */
import { hasOtherColumn } from '../../../base/kv/value-references.ts';
import { unpacked } from '../../../base/packed-rows.ts';
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { NeedsOneTransaction } from '../../exec/online/copy-ports.ts';
import { SnapshotReads, published } from '../../exec/online/snapshot-reads.ts';
import { Yielder } from '../../exec/operator.ts';
import { nextParts } from '../../exec/tables/packed-parts.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { migrateCatalog } from '../../migrations/catalog-migration.ts';
import { alterTableById } from '../../objects/table/alteration.ts';
import { tableWithId } from '../../objects/table/partitions/inheritance-links.ts';
import { propagateToChildren } from '../../objects/table/partitions/inheritance-propagation.ts';
import { translateError } from '../run/statement-failure.ts';
import { restarting } from '../run/statement-restart.ts';
import type { SessionContext } from '../state/session-context.ts';
import { execPorts } from '../run/execution.ts';
import type { Applied, RunHooks } from './online-change.ts';
import { tryOnline } from './online-change.ts';
import { makeEditor } from './session-editor.ts';
import { rollBackAndWait } from './transaction-statements.ts';

/** Does nothing unless a row has a value of a dropped column. If a transaction is open, the work follows its commit. */
export function* freeDroppedColumns(ctx: SessionContext, table: TableDescriptor): Steps<void> {
  if (isPartitioned(table) || table.columns.length === table.nextColumnId - 1) return;
  if (ctx.block === undefined) return yield* rewriteIfNeeded(ctx, table);
  // The key differs from that of the table's move.
  (ctx.block.afterCommit ??= new Map()).set(-table.id, () => afterCommit(ctx, table));
}

/** A failure becomes a warning, because an error would tell the client that its transaction has not committed. */
function* afterCommit(ctx: SessionContext, table: TableDescriptor): Steps<void> {
  try {
    yield* rewriteIfNeeded(ctx, table);
  } catch (error) {
    const failure = translateError(ctx, error);
    if (!(failure instanceof SqlError)) throw failure;
    warnNotFreed(ctx, table, failure.message);
  }
}

function warnNotFreed(ctx: SessionContext, { name }: TableDescriptor, reason: string): void {
  ctx.warn(SQLSTATE.WARNING, `the dropped columns of table "${name}" were not freed: ${reason}`);
}

function* rewriteIfNeeded(ctx: SessionContext, table: TableDescriptor): Steps<void> {
  if (!(yield* storesDroppedColumn(ctx, table))) return;
  const statement = {
    tag: 'VACUUM FULL',
    text: `vacuum ${table.id}`,
    events: undefined,
    keepsValues: true,
    run: (hooks: RunHooks): Steps<Applied> => {
      const block = ctx.ensureBlock();
      return restarting(ctx, () =>
        rewrite(
          makeEditor(ctx, block, { text: '' }, { ...hooks(), note: () => undefined }),
          table.id,
        ),
      );
    },
  };
  let applied: Applied | undefined;
  try {
    applied = yield* tryOnline(ctx, statement, false);
  } finally {
    yield* rollBackAndWait(ctx);
  }
  if (applied === undefined)
    warnNotFreed(ctx, table, 'other schema changes kept changing the table');
}

function* rewrite(editor: SchemaEditor, id: number): Steps<Applied> {
  yield* migrateCatalog(editor);
  const before = yield* editor.catalog.descriptorInTxn(id);
  // The table has been dropped. This ends the online change, and discards its copy.
  if (before?.kind !== 'table') throw new NeedsOneTransaction();
  yield* alterTableById(editor, id, () => undefined);
  yield* editor.ports.rows.rewrite(before, yield* tableWithId(editor, id), (row) => [...row], true);
  yield* propagateToChildren(editor);
  return { editor, notices: [] };
}

function* storesDroppedColumn(ctx: SessionContext, table: TableDescriptor): Steps<boolean> {
  const ports = { kv: ctx.shared.kv, scheduler: ctx.shared.env.scheduler, signal: ctx.signal };
  const ts = yield* published(ports);
  const { span, keyFence } = codecOf(table);
  const ids = new Set(table.columns.map(({ id }) => id));
  const yielder = new Yielder(execPorts(ctx));
  const cursor = new SnapshotReads(ports, () => ts).scan(span, keyFence);
  try {
    for (let parts = yield* nextParts(cursor); parts; parts = yield* nextParts(cursor)) {
      for (const part of parts) {
        if (
          unpacked(part).some(({ key, value }) => hasOtherColumn(key, value, (id) => ids.has(id)))
        )
          return true;
        yield* yielder.after(part.to - part.from);
      }
    }
    return false;
  } finally {
    cursor.close();
  }
}
