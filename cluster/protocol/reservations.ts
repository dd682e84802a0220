/** What gateways and leaders must agree on about a read that carries a reservation (TXN-22), including its encoding. */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { TxnId } from '../../base/ids.ts';
import type { Key, Span } from '../../base/span.ts';
import { oneOf } from './codec-parts.ts';
import type { Reservation } from './requests.ts';

const MODES: readonly Reservation['mode'][] = ['shared', 'exclusive', 'active'];
const WHOLE_TABLE = 1;
const HAS_SNAPSHOT = 2;
const RESTRICTED = 4;
const NO_WAIT = 8;

/** A read waits for this many times `reservation_timeout` behind one holder that makes progress. */
const WAIT_FACTOR = 10;
/** The limit on a read's whole wait, in a queue that keeps advancing. */
export const WAIT_MAX_MS = 60_000;

export function readWaitMaxMs(timeoutMs: number): number {
  return Math.min(WAIT_FACTOR * timeoutMs, WAIT_MAX_MS);
}

/** Returns the part of `span` that a batch of a scan covers, which extends to the resume key. */
export function coveredPart(span: Span, resume: Key | undefined, isReverse: boolean): Span {
  if (resume === undefined) return span;
  return isReverse ? { start: resume, end: span.end } : { start: span.start, end: resume };
}

export function writeReservation(out: ByteWriter, reservation: Reservation): void {
  out.key(reservation.txnId);
  out.u8(MODES.indexOf(reservation.mode));
  out.varint(reservation.timeoutMs);
  out.u8(
    (reservation.isWholeTable ? WHOLE_TABLE : 0) |
      (reservation.isNoWait ? NO_WAIT : 0) |
      (reservation.hasSnapshot ? HAS_SNAPSHOT : 0) |
      (reservation.filter?.isRestricted === true ? RESTRICTED : 0),
  );
  if (reservation.filter === undefined) return;
  out.bytes(Buffer.from(reservation.filter.id, 'utf16le'));
  out.bytes(reservation.filter.bytes);
}

export function readReservation(reader: ByteReader): Reservation | undefined {
  if (reader.remaining === 0) return undefined;
  const txnId = reader.key() as string as TxnId;
  const mode = oneOf(MODES, reader.u8());
  const timeoutMs = reader.varint();
  const flags = reader.u8();
  return {
    txnId,
    mode,
    timeoutMs,
    isWholeTable: (flags & WHOLE_TABLE) !== 0,
    isNoWait: (flags & NO_WAIT) !== 0,
    hasSnapshot: (flags & HAS_SNAPSHOT) !== 0,
    filter:
      reader.remaining === 0
        ? undefined
        : {
            id: Buffer.from(reader.bytes()).toString('utf16le'),
            bytes: reader.bytes(),
            isRestricted: (flags & RESTRICTED) !== 0,
          },
  };
}
