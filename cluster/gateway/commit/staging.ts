/** Sends the writes of a large transaction to a participant ahead of the prepare, in pipelined parts. */
import { BulkPacer } from '../../../base/bulk-pacer.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { AttemptId } from '../../../base/ids.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { yieldToEventLoop } from '../../../storage/mvcc/maintenance/batch-writer.ts';
import type { RangeReply, StageRequest, Unrouted } from '../../protocol/requests.ts';
import type { TxnServices } from '../txn-services.ts';
import { REQUEST_TIMEOUT_MS } from '../txn-services.ts';
import type { CommitInput, Participant } from './participants.ts';
import type { Vote } from './vote.ts';

/** The maximum number of stage requests in flight. */
const STAGING_MAX = 3;
/** The pause before a part is sent again to a range that is about to split. The leader limits that state in time. */
const SPLIT_PAUSE_MS = 250;

const REJECTED: Vote = {
  kind: 'refused',
  why: 'a range rejected part of the writes of this large transaction',
  isTransient: true,
};

export function isStaged(input: CommitInput, participant: Participant): boolean {
  return input.writes.isLarge && input.writes.touches(participant.descriptor);
}

/**
 * Returns undefined if all parts are staged, and otherwise the participant's no vote. A range accepts parts only in
 * order, so a part that arrives too early is resent.
 */
export async function stageParts(
  { router, env, bulkWindow }: TxnServices,
  input: CommitInput,
  participant: Participant,
  attemptId: AttemptId,
): Promise<Vote | undefined> {
  const { descriptor } = participant;
  const options = { timeoutMs: 4 * REQUEST_TIMEOUT_MS, meter: input.meter };
  const send = (request: Unrouted<StageRequest>): Promise<RangeReply> =>
    bulkWindow.run(request.chunk.length, () => router.send(descriptor, request, options));
  const sent: { readonly request: Unrouted<StageRequest>; readonly answer: Promise<RangeReply> }[] =
    [];
  const settle = async (left: number): Promise<Vote | undefined> => {
    for (const { request, answer } of sent.splice(0, Math.max(0, sent.length - left))) {
      let reply = await answer;
      if (reply.kind === 'refused' && reply.reason === 'stagedLost') {
        reached('commit: a staged part arrived out of order');
        reply = await send(request);
      }
      while (reply.kind === 'refused' && reply.reason === 'splitDue') {
        await env.scheduler.sleep(SPLIT_PAUSE_MS);
        input.checkActive();
        reply = await send(request);
      }
      if (reply.kind !== 'done') return reply.kind === 'moved' ? { kind: 'moved' } : REJECTED;
    }
    return undefined;
  };
  const pacer = new BulkPacer(env);
  for (const chunk of input.writes.chunks(descriptor, bulkSizes.partBytes)) {
    const part = participant.stagedParts++;
    const request = { kind: 'stage', attemptId, part, chunk, waitsForSplit: true } as const;
    const answer = send(request);
    // If an earlier part fails, this promise is never awaited. Avoid an unhandled rejection.
    answer.catch(() => undefined);
    sent.push({ request, answer });
    const refusal = await settle(STAGING_MAX - 1);
    if (refusal !== undefined) return refusal;
    await (pacer.pause() ?? yieldToEventLoop(env.scheduler));
  }
  return settle(0);
}
