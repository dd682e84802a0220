/**
 * The snapshot of CREATE_REPLICATION_SLOT, from which a consumer copies the tables. It is a historical read at the
 * slot's consistent point. While it is in use, the session renews the slot's protection, so the copy has no time limit.
 */
import { must } from '../../../base/assert.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CreateSlotCommand } from './command-parser.ts';
import type { Slot } from '../../catalog/replication/slot-rows.ts';
import { SlotStore } from '../../catalog/replication/slot-store.ts';
import { modesOf } from '../../session/settings/transaction-modes.ts';
import type { SessionContext } from '../../session/state/session-context.ts';
import { replaceWithHistorical } from '../../session/statements/transaction-statements.ts';
import { snapshotId } from '../../session/transaction/exported-snapshots.ts';
import type { SessionSlots } from './session-slots.ts';

const RENEWAL_MS = 1000;

type SnapshotAction = CreateSlotCommand['snapshot'];

export function checkSnapshotAction(ctx: SessionContext, action: SnapshotAction): void {
  const problem = problemOf(ctx, action);
  if (problem === undefined) return;
  const state = ctx.block ? SQLSTATE.ACTIVE_SQL_TRANSACTION : SQLSTATE.NO_ACTIVE_SQL_TRANSACTION;
  throw new SqlError(state, `CREATE_REPLICATION_SLOT ... (SNAPSHOT '${action}') must ${problem}`);
}

function problemOf(ctx: SessionContext, action: SnapshotAction): string | undefined {
  const { block } = ctx;
  if (action === 'export') return block && 'not be called inside a transaction';
  if (action === 'nothing') return undefined;
  if (block === undefined) return 'be called inside a transaction';
  if (modesOf(ctx).isolation !== 'repeatable read')
    return 'be called in REPEATABLE READ isolation mode transaction';
  if (!block.isFresh) return 'be called before any query';
  return block.hasSavepoints ? 'not be called in a subtransaction' : undefined;
}

/** An exported snapshot lasts until the connection's next command, and a used one until its transaction ends. */
export function startSnapshot(
  ctx: SessionContext,
  slots: SessionSlots,
  slot: Slot,
  action: 'export' | 'use',
): void {
  const ts = slot.createdTs;
  if (action === 'use') {
    const block = replaceWithHistorical(ctx, must(ctx.block), ts);
    block.isFresh = false;
    renewWhile(ctx, slot, () => ctx.block === block);
    return;
  }
  const exported = { id: snapshotId(ctx, ts), ts, isSerializable: true, isReadOnly: false };
  slots.exported = exported;
  renewWhile(ctx, slot, () => slots.exported === exported);
}

function renewWhile(ctx: SessionContext, slot: Slot, isInUse: () => boolean): void {
  const { kv, env } = ctx.shared;
  const again = (): void => renewWhile(ctx, slot, isInUse);
  env.scheduler.after(RENEWAL_MS, () => {
    if (!isInUse()) return;
    const store = new SlotStore(kv, new AbortController().signal);
    // Any other error means that the slot is dropped or lost. A read that needs collected versions then fails.
    store.keepSnapshot(slot).then(again, (error: unknown) => {
      if (error instanceof KvError) again();
    });
  });
}
