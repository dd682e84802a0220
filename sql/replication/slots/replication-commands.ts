/** Runs the commands of a `replication=database` connection, apart from SQL and START_REPLICATION. */
import { publishedTimestamp } from '../../../base/kv/run-transaction.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { inFailedTransaction } from '../../errors/sql-error.ts';
import { formatLsn, lsnOf } from '../../catalog/replication/lsn.ts';
import type { CreateSlotCommand } from './command-parser.ts';
import { parseReplicationCommand } from './command-parser.ts';
import { INT4, TEXT } from '../../types/sql-type.ts';
import type { ResultSink } from '../../session/session-api.ts';
import type { SessionContext } from '../../session/state/session-context.ts';
import { requireReplicationLogin } from './slot-access.ts';
import { checkSnapshotAction, startSnapshot } from './slot-snapshots.ts';
import { startReplication } from './start-replication.ts';
import type { SessionSlots } from './session-slots.ts';
import { TIMELINE, systemIdentifier } from './control-data.ts';

export function* runReplicationCommand(
  ctx: SessionContext,
  slots: SessionSlots,
  text: string,
  sink: ResultSink,
): Steps<void> {
  const command = parseReplicationCommand(text);
  if (ctx.block?.isFailed === true) throw inFailedTransaction();
  yield* wait(ctx.shared.nodeRoles.confirm(ctx.signal));
  requireReplicationLogin(ctx);
  switch (command.kind) {
    case 'IDENTIFY_SYSTEM':
      yield* wait(identifySystem(ctx, sink));
      break;
    case 'CREATE_REPLICATION_SLOT':
      yield* wait(createSlot(ctx, slots, command, sink));
      break;
    case 'DROP_REPLICATION_SLOT':
      yield* wait(slots.drop(command.name, command.waits, () => requireReplicationLogin(ctx)));
      break;
    case 'START_REPLICATION':
      yield* wait(startReplication(ctx, slots, command, sink));
  }
  sink.complete(command.kind);
}

async function identifySystem(ctx: SessionContext, sink: ResultSink): Promise<void> {
  const { shared, signal, options } = ctx;
  await sendRow(sink, {
    systemid: String(await systemIdentifier(ctx)),
    timeline: TIMELINE,
    xlogpos: formatLsn(lsnOf(await publishedTimestamp(shared.kv, signal))),
    dbname: options.database,
  });
}

async function createSlot(
  ctx: SessionContext,
  slots: SessionSlots,
  command: CreateSlotCommand,
  sink: ResultSink,
): Promise<void> {
  const { snapshot } = command;
  checkSnapshotAction(ctx, snapshot);
  const slot = await slots.create({ ...command, hasSnapshot: snapshot !== 'nothing' });
  ctx.signal.throwIfAborted();
  if (snapshot !== 'nothing') startSnapshot(ctx, slots, slot, snapshot);
  await sendRow(sink, {
    slot_name: slot.name,
    consistent_point: formatLsn(lsnOf(slot.createdTs)),
    snapshot_name: slots.exported?.id ?? null,
    output_plugin: slot.plugin,
  });
}

async function sendRow(
  sink: ResultSink,
  row: Readonly<Record<string, string | number | null>>,
): Promise<void> {
  sink.columns(
    Object.entries(row).map(([name, value]) => {
      return { name, type: typeof value === 'number' ? INT4 : TEXT, tableId: 0, columnNumber: 0 };
    }),
  );
  await sink.row(Object.values(row));
}
