/** The messages of an opening round, which gathers a snapshot and closes ranges at it (TXN-29 to TXN-31). */
import type { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type { RangeId } from '../../../base/ids.ts';
import {
  readKeys,
  readList,
  readNumbers,
  readSpans,
  writeKeys,
  writeNumbers,
  writeSpans,
} from '../../../base/kv/field-codec.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { BodyCodec } from '../../transport/body-codec.ts';
import { readTs } from '../codec-parts.ts';

export interface OpeningRequest {
  /** The gateway's clock. */
  readonly ts: Timestamp;
  /** The ranges that a transaction is about to read. */
  readonly needed: readonly RangeId[];
  /** The ranges that a transaction may read later, including those that the gateway leads. */
  readonly likely: readonly RangeId[];
}

/** The keys of the writes that have a timestamp, but are neither prepare records nor applied and published. */
export interface InFlightWrites {
  readonly keys: readonly Key[];
  readonly spans: readonly Span[];
}

export interface RangeTerm {
  readonly rangeId: RangeId;
  readonly term: number;
}

export interface ClosedRange extends RangeTerm {
  readonly generation: number;
  /** The leader's applied index. Its entry is of the leader's term. */
  readonly index: number;
  readonly inFlight: InFlightWrites;
}

export interface OpeningReply {
  /** The node's clock, which its durable clock ceiling covers (CLOCK-1). */
  readonly ts: Timestamp;
  /** The node's contribution to the gather (`Hlc.highestSeen`). It is at or below `ts`. */
  readonly highestSeen: Timestamp;
  /** The requested ranges that the node leads and has closed at `ts`. */
  readonly closed: readonly ClosedRange[];
  /** The requested ranges in which the node follows the gateway. */
  readonly followed: readonly RangeTerm[];
  /** Whether the node is the gateway of an open transaction that locks or reserves rows to write them (TXN-34). */
  readonly hasWriters: boolean;
}

export const OPENING_REQUEST_CODEC: BodyCodec<OpeningRequest> = {
  write: (out, { ts, needed, likely }) => {
    out.f64(ts);
    writeNumbers(out, needed);
    writeNumbers(out, likely);
  },
  read: (reader) => ({
    ts: readTs(reader),
    needed: readNumbers(reader) as RangeId[],
    likely: readNumbers(reader) as RangeId[],
  }),
};

/** A node that cannot vouch for its clock at once replies with an empty body. */
export const OPENING_REPLY_CODEC: BodyCodec<OpeningReply | undefined> = {
  write: (out, reply) => {
    if (reply === undefined) return;
    out.f64(reply.ts);
    out.f64(reply.highestSeen);
    out.varint(reply.closed.length);
    for (let i = 0; i < reply.closed.length; i++) {
      const range = reply.closed[i] as ClosedRange;
      writeClosed(out, range);
    }
    out.varint(reply.followed.length);
    for (let i = 0; i < reply.followed.length; i++) {
      const range = reply.followed[i] as RangeTerm;
      writeTerm(out, range);
    }
    out.u8(reply.hasWriters ? 1 : 0);
  },
  read: (reader) => {
    if (reader.remaining === 0) return undefined;
    return {
      ts: readTs(reader),
      highestSeen: readTs(reader),
      closed: readList(reader, readClosed),
      followed: readList(reader, readTerm),
      hasWriters: reader.u8() === 1,
    };
  },
};

function writeTerm(out: ByteWriter, { rangeId, term }: RangeTerm): void {
  out.varint(rangeId);
  out.varint(term);
}

function readTerm(reader: ByteReader): RangeTerm {
  return { rangeId: reader.varint() as RangeId, term: reader.varint() };
}

function writeClosed(out: ByteWriter, range: ClosedRange): void {
  writeTerm(out, range);
  out.varint(range.generation);
  out.varint(range.index);
  writeKeys(out, range.inFlight.keys);
  writeSpans(out, range.inFlight.spans);
}

function readClosed(reader: ByteReader): ClosedRange {
  return {
    rangeId: reader.varint() as RangeId,
    term: reader.varint(),
    generation: reader.varint(),
    index: reader.varint(),
    inFlight: { keys: readKeys(reader), spans: readSpans(reader) },
  };
}
