/** Answers a batch of snapshot reads. Each is evaluated exactly as if it had arrived alone. */
import { assert } from '../../base/assert.ts';
import type { Env } from '../../base/env/env.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import type { ReadBatch } from '../protocol/bodies/read-batches.ts';
import { replyBytes } from '../protocol/bodies/read-batches.ts';
import type { RangeReply } from '../protocol/replies.ts';
import type { CallContext } from '../transport/transport.ts';
import type { Store } from './store.ts';
import { threshold } from '../../base/thresholds.ts';

/** The event loop gets a turn after this many reads. */
const READS_PER_TURN = threshold('read-batches.READS_PER_TURN', 64, 1);

export function* answerReadBatch(
  store: Pick<Store, 'answer'>,
  { scheduler }: Pick<Env, 'scheduler'>,
  { reads, bytesMax }: ReadBatch,
  context: CallContext,
): Steps<readonly RangeReply[]> {
  const replies: RangeReply[] = [];
  const cancellation = context.cancellation();
  let bytes = 0;
  for (const read of reads) {
    const isRead = read.kind === 'get' || (read.kind === 'scan' && read.isPacked !== true);
    assert(isRead, 'a batch may contain only reads');
    const reply = yield* wait(store.answer(read, undefined, context.from));
    bytes += replyBytes(reply);
    if (bytes > bytesMax || cancellation.isCancelled) break;
    if (replies.push(reply) % READS_PER_TURN.value === 0)
      yield* wait(new Promise<void>((resolve) => scheduler.defer(resolve)));
  }
  return replies;
}
