/**
 * Finds the values that format version 1 stored without a checksum, so that `CheckedEngine` can seal them once.
 *
 * Later releases left such values beside sealed ones, so a value without a header may also be a damaged one. It counts
 * as format 1 only if it has the layout that format 1 gave to its kind of key. Any other value is left as it is, and
 * its reads report the damage. The layouts are spelled out here because they must not follow changes of mvcc-key.ts.
 */
import { ByteWriter } from '../../base/bytes.ts';
import { threshold } from '../../base/thresholds.ts';
import type { Engine, EngineEntry, EngineWrite } from './engine.ts';
import { hasSealTraces } from './sealed-value.ts';

const BATCH_BYTES = threshold('format-1-values.BATCH_BYTES', 4 << 20, 1);
const READ_ENTRIES = threshold('format-1-values.READ_ENTRIES', 1_000, 1);

/** Format 1 had no key at or above this one. */
const KEYS_END = '\x06';
const TIMESTAMP_BYTES = 7;
const ATTEMPT_ID_BYTES = 13;
const LENGTH_BYTES = 4;

/** Yields the values in batches of bounded size. No cursor is open meanwhile, so replaced values can be compacted. */
export async function* format1Values(engine: Engine): AsyncGenerator<EngineWrite[]> {
  for (let start: string | undefined = ''; start !== undefined;) {
    const { values, next } = await readBatch(engine, start);
    if (values.length > 0) yield values;
    start = next;
  }
}

interface Batch {
  readonly values: EngineWrite[];
  /** Undefined after the last batch. */
  readonly next: string | undefined;
}

async function readBatch(engine: Engine, start: string): Promise<Batch> {
  const cursor = engine.iterate(start, KEYS_END);
  const values: EngineWrite[] = [];
  let bytes = 0;
  try {
    for (;;) {
      const entries = await cursor.nextBatch(READ_ENTRIES.value);
      if (entries.length === 0) return { values, next: undefined };
      for (const [key, value] of entries.filter(isFormat1)) {
        values.push({ key, value });
        bytes += key.length + value.length;
        if (bytes >= BATCH_BYTES.value) return { values, next: `${key}\0` };
      }
    }
  } finally {
    await cursor.close();
  }
}

function isFormat1([key, value]: EngineEntry): boolean {
  return !hasSealTraces(key, value) && hasLayout(key, value);
}

function hasLayout(key: string, value: Buffer): boolean {
  switch (key[0]) {
    case '\x00':
      return isLocalState(key.slice(1), value);
    case '\x01':
      return isVersion(value, 1 + TIMESTAMP_BYTES + ATTEMPT_ID_BYTES) && hasTimestampAt(value, 1);
    case '\x02':
      return isVersion(value, 1);
    case '\x03':
      // A staged part begins with its number of writes.
      return value.length > 1 && value[0] !== 0;
    case '\x04':
      return value.length === TIMESTAMP_BYTES && hasTimestampAt(value, 0);
    default:
      return isGarbageList(value);
  }
}

/** A range's state begins with the range's id. The marker of a snapshot that is being installed is the byte 1. */
function isLocalState(name: string, value: Buffer): boolean {
  const [, range, kind] = /^local\/(\d+)\/(state|installing)$/.exec(name) ?? [];
  if (kind !== 'state') return kind !== undefined && value.length === 1 && value[0] === 1;
  const id = new ByteWriter(8);
  id.varint(Number(range));
  return id.view().equals(value.subarray(0, id.length));
}

/** The flag is 0 for a tombstone, which has no data, and 1 for a value. */
function isVersion(value: Buffer, headerBytes: number): boolean {
  if (value[0] === 0) return value.length === headerBytes;
  return value[0] === 1 && value.length >= headerBytes;
}

/** Timestamps are below 2^53. */
function hasTimestampAt(value: Buffer, offset: number): boolean {
  return value.length >= offset + TIMESTAMP_BYTES && value.readUInt8(offset) < 0x20;
}

/** A timestamp, and then one or more keys, each after its length. */
function isGarbageList(value: Buffer): boolean {
  let at = TIMESTAMP_BYTES;
  do {
    if (at + LENGTH_BYTES > value.length || value.readUInt32BE(at) === 0) return false;
    at += LENGTH_BYTES + value.readUInt32BE(at);
  } while (at < value.length);
  return at === value.length && hasTimestampAt(value, 0);
}
