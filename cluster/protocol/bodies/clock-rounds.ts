/** The messages of the quorum clock. Both the request and the reply of a round are its number and a timestamp. */
import type { AttemptId, NodeId } from '../../../base/ids.ts';
import { readList } from '../../../base/kv/field-codec.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { BodyCodec } from '../../transport/body-codec.ts';
import { readNodeId, readTs } from '../codec-parts.ts';

export interface RoundRequest {
  readonly round: number;
  /** The timestamp to publish, or 0 for a plain gather. */
  readonly ts: Timestamp;
  /** The number of other nodes' rounds that a delegate's round serves. */
  readonly served?: number;
}

export interface RoundAnswer {
  readonly round: number;
  readonly ts: Timestamp;
}

export const ROUND_CODEC: BodyCodec<RoundRequest & RoundAnswer> = {
  write: (out, { round, ts, served = 0 }) => {
    out.varint(round);
    out.f64(ts);
    if (served > 0) out.varint(served);
  },
  read: (reader) => ({
    round: reader.varint(),
    ts: reader.f64() as Timestamp,
    served: reader.remaining > 0 ? reader.varint() : 0,
  }),
};

/** The timestamp of a prepare record that has just been proposed. */
export interface PrepareNotice {
  readonly attemptId: AttemptId;
  readonly ts: Timestamp;
}

export const NOTICES_CODEC: BodyCodec<readonly PrepareNotice[]> = {
  write: (out, notices) => {
    out.varint(notices.length);
    for (const { attemptId, ts } of notices) {
      out.key(attemptId);
      out.f64(ts);
    }
  },
  read: (reader) =>
    readList(reader, (from) => ({
      attemptId: from.key() as string as AttemptId,
      ts: readTs(from),
    })),
};

/** Asks an acceptor to send its clock to `leader` (CLOCK-7). The acceptor passes the same body on. */
export interface Relay {
  readonly ticket: number;
  readonly leader: NodeId;
  /** The generation of the acceptors, as the gateway knows it. */
  readonly generation: number;
}

export const RELAY_CODEC: BodyCodec<Relay> = {
  write: (out, { ticket, leader, generation }) => {
    out.f64(ticket);
    out.varint(leader);
    out.varint(generation);
  },
  read: (reader) => ({
    ticket: reader.f64(),
    leader: readNodeId(reader),
    generation: reader.varint(),
  }),
};
