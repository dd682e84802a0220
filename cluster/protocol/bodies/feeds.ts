/** The pulls of change feeds. Leaders keep no subscriptions: each pull says how far its reader has come. */
import { ByteReader, type ByteWriter } from '../../../base/bytes.ts';
import { rankOfChange, type FeedChange } from '../../../base/kv/kv-feed.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';

/** The longest time for which a node holds a pull that has nothing to report. */
export const HOLD_MS = 500;

export interface PulledSpan extends Span {
  /** The reader has all changes at or below this timestamp. */
  readonly after: Timestamp;
  /** True if the reader believes that the receiver leads the span, and therefore asks no other node. */
  readonly isExpected: boolean;
}

export interface FeedPull {
  /** In key order. */
  readonly spans: readonly PulledSpan[];
  readonly wantsOld: boolean;
  /** See `FeedOptions.wantsFences`. */
  readonly wantsFences?: boolean;
  /** The reader fetches large values itself. Without this field, release 8 would send them. */
  readonly keepsReferences: true;
  /** Whether the receiver should wait up to `HOLD_MS` for something to report. */
  readonly mayHold: boolean;
  /** A published timestamp that the receiver should close now (FEED-2), or 0. */
  readonly closeAt: Timestamp;
}

/** A part of the pulled spans that the answering node leads. */
export interface FeedSection extends Span {
  /** `changes` has everything above the pulled `after` and at or below this timestamp. */
  readonly resolved: Timestamp;
  /** The output of `writeChange` for each change, in order of key and timestamp. */
  readonly changes?: Uint8Array | undefined;
  /** Set if changes are missing because the GC threshold, which this is, has passed `after`. */
  readonly threshold?: Timestamp | undefined;
}

export interface FeedAnswer {
  /** In key order. */
  readonly sections: readonly FeedSection[];
  /** True if a size limit left changes out. */
  readonly hasMore: boolean;
  /** True if a transaction that holds a span back is being recovered, so that another pull will soon get further. */
  readonly isRecovering?: boolean;
}

const HAS_VALUE = 1;
const HAS_OLD = 2;

export function writeChange(out: ByteWriter, { key, ts, value, old, oldTs }: FeedChange): void {
  out.u8((value === undefined ? 0 : HAS_VALUE) | (old === undefined ? 0 : HAS_OLD));
  out.key(key);
  out.f64(ts);
  if (value !== undefined) out.bytes(value);
  if (old === undefined) return;
  out.bytes(old);
  out.f64(oldTs ?? 0);
}

/** The values are views into the reader's bytes. */
export function readChange(reader: ByteReader): FeedChange {
  const flags = reader.u8();
  return {
    key: reader.key(),
    ts: reader.f64() as Timestamp,
    value: (flags & HAS_VALUE) === 0 ? undefined : reader.bytes(),
    old: (flags & HAS_OLD) === 0 ? undefined : reader.bytes(),
    oldTs: (flags & HAS_OLD) === 0 ? undefined : (reader.f64() as Timestamp),
  };
}

/** Moves the reader past a change, and returns its timestamp. */
export function skipChange(reader: ByteReader): Timestamp {
  const flags = reader.u8();
  reader.skip(reader.varint());
  const ts = reader.f64() as Timestamp;
  if ((flags & HAS_VALUE) !== 0) reader.skip(reader.varint());
  if ((flags & HAS_OLD) !== 0) reader.skip(reader.varint() + Float64Array.BYTES_PER_ELEMENT);
  return ts;
}

export function rankOfEncoded(bytes: Uint8Array, offset: number, isInTable: boolean): number {
  const flags = bytes[offset] ?? 0;
  return rankOfChange(isInTable, (flags & HAS_VALUE) !== 0, (flags & HAS_OLD) !== 0);
}

export function keyOfChange(bytes: Uint8Array, offset: number): Key {
  return new ByteReader(bytes, offset + 1).key();
}
