/** What a transaction has drawn from the sources whose values rise with time (TXN-27, XID-4). */
import { TS_MAX, type Timestamp } from '../../../base/timestamp.ts';
import type { SequenceDescriptor } from '../../catalog/descriptors.ts';
import type { Moment } from '../state/message-time.ts';

/** When the transaction first drew from each source. `TS_MAX` means never. */
export interface Draws {
  /** The value of `now()` once that is used. Until then, a moment before the snapshot was taken. */
  readonly start: Moment;
  readonly nowTs: Timestamp;
  readonly clockTs: Timestamp;
  readonly sequences: readonly SequenceDraws[];
  /** The earliest of these timestamps. */
  readonly firstTs: Timestamp;
  /** The timestamp of the registration that gives the transaction its id. */
  readonly idTs: Timestamp;
}

export interface SequenceDraws {
  readonly sequence: SequenceDescriptor;
  readonly ts: Timestamp;
  /** The first and the last number that the transaction got. */
  readonly first: bigint;
  readonly last: bigint;
}

const NO_SEQUENCES: Draws['sequences'] = [];

export function noDraws(start: Moment): Draws {
  return {
    start,
    nowTs: TS_MAX,
    clockTs: TS_MAX,
    sequences: NO_SEQUENCES,
    firstTs: TS_MAX,
    idTs: TS_MAX,
  };
}
