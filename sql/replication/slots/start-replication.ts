/** START_REPLICATION: claims the slot, opens its decoder, and ties the stream's end to the session's. */
import { must } from '../../../base/assert.ts';
import { publishedTimestamp } from '../../../base/kv/run-transaction.ts';
import { invalidParameterValue } from '../../errors/sql-error.ts';
import { confirmedBy, formatLsn, lsnOf } from '../../catalog/replication/lsn.ts';
import type { StartCommand } from './command-parser.ts';
import { ConsumerProgress } from './consumer-progress.ts';
import { WalSender } from './wal-sender.ts';
import { terminated } from '../../session/evaluation/backend-signals.ts';
import type { ResultSink } from '../../session/session-api.ts';
import { durationMs } from '../../session/settings/setting-kinds.ts';
import type { SessionContext } from '../../session/state/session-context.ts';
import { insideTransactionBlock } from '../../session/statements/block-checks.ts';
import { openDecoder, requireReplicationLogin } from './slot-access.ts';
import type { SessionSlots } from './session-slots.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';

export async function startReplication(
  ctx: SessionContext,
  slots: SessionSlots,
  { name, position, options }: StartCommand,
  sink: ResultSink,
): Promise<void> {
  if (ctx.block !== undefined) throw insideTransactionBlock('START_REPLICATION');
  const { kv, env } = ctx.shared;
  await slots.consume(name, async ({ slot, store }) => {
    const startedTs = await publishedTimestamp(kv, ctx.signal);
    if (confirmedBy(position) > startedTs) throw aheadOfClock(position, lsnOf(startedTs));
    const progress = new ConsumerProgress(slot, position);
    const sender = new WalSender({
      kv,
      clock: env.clock,
      scheduler: env.scheduler,
      channel: must(sink.replicationChannel?.()),
      progress,
      store,
      checkAccess: () =>
        thenMaybe(ctx.shared.nodeRoles.refresh(ctx.signal), () => requireReplicationLogin(ctx)),
      timeoutMs: durationMs(ctx.settings.show('wal_sender_timeout')),
      startedTs,
    });
    const { signal } = sender;
    stopOnAbort(sender, ctx.signal, (reason) => reason);
    stopOnAbort(sender, ctx.closing, terminated);
    let decoder;
    try {
      const request = { after: progress.resolved, requested: position, options, signal };
      decoder = await openDecoder(ctx, slot, request);
      decoder.resolveSoon(startedTs);
      slots.sender = { slotId: slot.id, stream: sender };
      await sender.run(decoder);
    } finally {
      slots.sender = undefined;
      sender.stop();
      decoder?.close();
    }
  });
  // The slot is free by now, so a consumer that has seen the end can use it again at once.
  sink.copyDone();
  sink.complete('COPY 0');
}

function stopOnAbort(
  sender: WalSender,
  signal: AbortSignal,
  errorOf: (reason: unknown) => unknown,
): void {
  const stop = (): void => sender.stop(errorOf(signal.reason));
  if (signal.aborted) stop();
  else signal.addEventListener('abort', stop, { once: true, signal: sender.signal });
}

function aheadOfClock(requested: bigint, current: bigint): Error {
  return invalidParameterValue(
    `requested starting point ${formatLsn(requested)} is ahead of the WAL flush position of this server ${formatLsn(current)}`,
    {
      hint: "The position may come from another server. Start at 0/0 to continue from the slot's confirmed position.",
    },
  );
}
