/** The values in the reply to a `get` request with `isVersioned`: the commit timestamp, followed by the stored bytes. */
import { asBuffer } from '../../base/bytes.ts';
import type { KvVersion } from '../../base/kv/kv-txn.ts';
import type { Timestamp } from '../../base/timestamp.ts';

const TIMESTAMP_BYTES = 8;

export function encodeVersioned(value: Uint8Array, ts: Timestamp): Uint8Array {
  const bytes = Buffer.allocUnsafe(TIMESTAMP_BYTES + value.length);
  bytes.writeDoubleLE(ts);
  bytes.set(value, TIMESTAMP_BYTES);
  return bytes;
}

export function decodeVersioned(bytes: Uint8Array): KvVersion {
  const ts = asBuffer(bytes).readDoubleLE() as Timestamp;
  return { value: bytes.subarray(TIMESTAMP_BYTES), ts };
}
