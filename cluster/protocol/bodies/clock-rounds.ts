/** The rounds of the quorum clock. Both the request and the reply consist of a round number and a timestamp. */
import type { Timestamp } from '../../../base/timestamp.ts';
import type { BodyCodec } from '../../transport/body-codec.ts';

export interface RoundRequest {
  readonly round: number;
  /** The timestamp to publish, or 0 for a plain gather. */
  readonly ts: Timestamp;
}

export interface RoundAnswer {
  readonly round: number;
  readonly ts: Timestamp;
}

export const ROUND_CODEC: BodyCodec<RoundRequest & RoundAnswer> = {
  write: (out, { round, ts }) => {
    out.varint(round);
    out.f64(ts);
  },
  read: (reader) => ({ round: reader.varint(), ts: reader.f64() as Timestamp }),
};
