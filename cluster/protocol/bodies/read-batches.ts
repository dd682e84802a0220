/** Many snapshot reads for one node, in one message. They may be for any of the ranges that it leads. */
import { UINT, list, record, sized } from '../fields.ts';
import { REPLY, REQUEST_BODY } from '../range-codec.ts';
import type { RangeReply } from '../replies.ts';
import type { RangeRequest } from '../requests.ts';

export interface ReadBatch {
  readonly reads: readonly RangeRequest[];
  /** The node answers only the first reads whose replies fit in this size together. */
  readonly bytesMax: number;
}

export const READ_BATCH = record<ReadBatch>({ reads: list(sized(REQUEST_BODY)), bytesMax: UINT });
export const BATCH_REPLIES = list(REPLY);

/** The memory that a decoded row takes in addition to its key and value. */
const ROW_OVERHEAD_BYTES = 128;

export function replyBytes(reply: RangeReply): number {
  let bytes = ROW_OVERHEAD_BYTES;
  if (reply.kind === 'values')
    for (const value of reply.values) bytes += ROW_OVERHEAD_BYTES + (value?.length ?? 0);
  if (reply.kind === 'rows')
    for (const { key, value } of reply.rows)
      bytes += ROW_OVERHEAD_BYTES + key.length + value.length;
  return bytes;
}
