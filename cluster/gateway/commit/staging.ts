/** Sends the writes of a large transaction to a participant ahead of the prepare, in pipelined parts. */
import { BulkPacer } from '../../../base/bulk-pacer.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { yieldToEventLoop } from '../../../storage/mvcc/maintenance/batch-writer.ts';
import type { StageRequest, Unrouted } from '../../protocol/requests.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import { REQUEST_TIMEOUT_MS } from '../txn-services.ts';
import type { Participant } from './participants.ts';
import type { Refusal } from './vote.ts';
import { aborted, rangeMoved } from './vote.ts';
import type { TxnContext } from '../txn.ts';
import type { Footprint } from '../footprint.ts';
import { sessionWait } from '../../../base/waits.ts';
import { Cancellation } from '../../../base/cancellation.ts';
import { threshold } from '../../../base/thresholds.ts';

export type StagingTxn = TxnContext<'env' | 'router' | 'bulkWindow'> & {
  readonly footprint: Pick<Footprint, 'writes'>;
};

/** The maximum number of stage requests in flight. */
const STAGING_MAX = threshold('staging.STAGING_MAX', 3, 1);
/** The pause before a part is sent again to a range that is about to split. The leader limits that state in time. */
const SPLIT_PAUSE_MS = 250;

const REJECTED = 'a range rejected part of the writes of this large transaction';

/** Resolves to undefined if all writes are staged. */
export async function stageWrites(
  txn: StagingTxn,
  list: readonly Participant[],
): Promise<Refusal | undefined> {
  for (const participant of list) {
    const refusal = await stageParts(txn, participant);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

/** A range accepts parts only in order, so a part that arrives too early is resent. */
async function stageParts(
  txn: StagingTxn,
  { range, prepare }: Participant,
): Promise<Refusal | undefined> {
  const { router, env, bulkWindow } = txn.services;
  const { attemptId } = prepare;
  const cancellation = new Cancellation().onBehalfOf(txn.cancellation);
  const options = { timeoutMs: 4 * REQUEST_TIMEOUT_MS, cancellation };
  const send = (request: Unrouted<StageRequest>): Promise<RangeReply> =>
    bulkWindow.run(
      request.chunk.length,
      () => router.send(range, request, options),
      txn.cancellation,
    );
  const sent: { readonly request: Unrouted<StageRequest>; readonly answer: Promise<RangeReply> }[] =
    [];
  const settle = async (left: number): Promise<Refusal | undefined> => {
    for (const { request, answer } of sent.splice(0, Math.max(0, sent.length - left))) {
      let reply = await answer;
      if (reply.kind === 'refused' && reply.reason === 'stagedLost') {
        reached('commit: a staged part arrived out of order');
        reply = await send(request);
      }
      while (reply.kind === 'refused' && reply.reason === 'splitDue') {
        await sessionWait(txn.cancellation, 'leader wait', env.scheduler.sleep(SPLIT_PAUSE_MS));
        txn.checkActive();
        reply = await send(request);
      }
      if (reply.kind !== 'done') return reply.kind === 'moved' ? rangeMoved() : aborted(REJECTED);
    }
    return undefined;
  };
  const pacer = new BulkPacer(env);
  for (const chunk of txn.footprint.writes.chunks(range, bulkSizes.partBytes.value)) {
    const part = prepare.stagedParts++;
    const request = { kind: 'stage', attemptId, part, chunk } as const;
    const answer = send(request);
    // If an earlier part fails, this promise is never awaited. Avoid an unhandled rejection.
    answer.catch(() => undefined);
    sent.push({ request, answer });
    const refusal = await settle(STAGING_MAX.value - 1);
    if (refusal !== undefined) return refusal;
    await (pacer.pause() ?? yieldToEventLoop(env.scheduler));
  }
  return settle(0);
}
