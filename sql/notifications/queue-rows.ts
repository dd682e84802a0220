/**
 * The rows of the notification queue, and the append to it.
 *
 *   0x04 s                  start and end of the queue, as byte offsets
 *   0x04 e <offset>         a notification
 *   0x04 p <node>           the offset up to which a node has read
 *
 * An append locks `s` and advances the end. Offsets therefore increase in commit order, regardless of timestamps, and a
 * node that has read to the end has missed no earlier commit.
 */
import { type ByteReader, ByteWriter } from '../../base/bytes.ts';
import { readList } from '../../base/kv/field-codec.ts';
import { NOTIFICATIONS_SPAN } from '../../base/kv/keyspace.ts';
import type { LockOptions } from '../../base/kv/kv-txn.ts';
import { type BoundProgram, PROGRAM_TAG, type RowTxn } from '../../base/kv/row-programs.ts';
import type { Key } from '../../base/span.ts';
import { run, type Steps, wait } from '../../base/steps.ts';

/** A message sent by NOTIFY. */
export interface Notification {
  /** Process id of the sending session. */
  readonly processId: number;
  readonly channel: string;
  readonly payload: string;
}

const { start: PREFIX } = NOTIFICATIONS_SPAN;
export const STATE = `${PREFIX}s` as Key;
const ENTRIES = `${PREFIX}e` as Key;
export const POSITIONS = `${PREFIX}p` as Key;

export const QUEUE_BYTES_MAX = 64 << 20;
/** Overhead counted for each entry, in addition to its text. */
const ENTRY_BYTES = 64;
export const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 0, isFinal: true };

/**
 * The queue's bounds: `tail` is the offset of the oldest entry, and `head` is the offset that the next entry will get.
 */
interface Extent {
  readonly tail: number;
  readonly head: number;
}

/** Returns false if the queue is full. The transaction must then not commit. */
export function* append(txn: RowTxn, entries: readonly Uint8Array[]): Steps<boolean> {
  const [state] = yield* wait(txn.lock([STATE], undefined, LOCK));
  const { tail, head } = extentOf(state?.value);
  let next = head;
  for (const bytes of entries) {
    yield* wait(txn.put(entryKey(next), bytes, undefined));
    next += bytes.length + ENTRY_BYTES;
  }
  yield* wait(txn.put(STATE, textOf(`${tail} ${next}`), undefined));
  return next - tail <= QUEUE_BYTES_MAX;
}

/** Returns the append as a row program. Its encoding is the tag, followed by the list of entries. */
export function appendProgram(entries: readonly Uint8Array[]): BoundProgram {
  return {
    keys: [STATE],
    spans: [NOTIFICATIONS_SPAN],
    lockTimeoutMs: 0,
    run: (txn) => run(append(txn, entries)),
    encode: () => {
      const out = new ByteWriter(256);
      out.u8(PROGRAM_TAG.notify);
      out.varint(entries.length);
      for (const bytes of entries) out.bytes(bytes);
      return out.copy();
    },
  };
}

/** Reads what follows the tag. */
export function readEntries(reader: ByteReader): readonly Uint8Array[] {
  return readList(reader, () => reader.bytes());
}

export function extentOf(value: Uint8Array | undefined): Extent {
  if (value === undefined) return { tail: 0, head: 0 };
  const [tail = 0, head = 0] = Buffer.from(value).toString().split(' ').map(Number);
  return { tail, head };
}

/** Offsets are padded to 16 digits so that the keys sort in numeric order. */
export function entryKey(offset: number): Key {
  return (ENTRIES + String(offset).padStart(16, '0')) as Key;
}

export function offsetOf(key: Key): number {
  return Number(key.slice(ENTRIES.length));
}

export function positionKey(node: number): Key {
  return (POSITIONS + String(node)) as Key;
}

export function textOf(text: string): Uint8Array {
  return Buffer.from(text);
}

export function encode({ processId, channel, payload }: Notification): Uint8Array {
  return textOf(JSON.stringify([processId, channel, payload]));
}

export function decode(value: Uint8Array): Notification {
  const parts = JSON.parse(Buffer.from(value).toString()) as [number, string, string];
  const [processId, channel, payload] = parts;
  return { processId, channel, payload };
}
