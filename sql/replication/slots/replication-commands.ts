/** Runs the commands of a `replication=database` connection, apart from SQL and START_REPLICATION. */
import { asBuffer } from '../../../base/bytes.ts';
import { ROW_END, SYSTEM_SPAN } from '../../../base/kv/keyspace.ts';
import { publishedTimestamp, runTransaction } from '../../../base/kv/run-transaction.ts';
import type { Key } from '../../../base/span.ts';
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

/** Consumers compare the identifier with the one that they have stored, to notice that they face another cluster. */
const SYSTEM_ID_KEY = `${SYSTEM_SPAN.start}system-identifier${ROW_END}` as Key;
const TIMELINE = 1;

export function* runReplicationCommand(
  ctx: SessionContext,
  slots: SessionSlots,
  text: string,
  sink: ResultSink,
): Steps<void> {
  const command = parseReplicationCommand(text);
  if (ctx.block?.isFailed === true) throw inFailedTransaction();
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
  const transaction = { txnMaxBytes: 1024, signal, retry: 'ambiguous' } as const;
  const id = await runTransaction(shared.kv, transaction, async (txn) => {
    const stored = await txn.get(SYSTEM_ID_KEY, undefined);
    const bytes = stored ?? shared.env.random.bytes(8);
    if (stored === undefined) await txn.put(SYSTEM_ID_KEY, bytes, undefined);
    return asBuffer(bytes).readBigUInt64BE() >> 1n;
  });
  await sendRow(sink, {
    systemid: String(id),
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
