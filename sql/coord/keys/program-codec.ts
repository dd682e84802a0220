/**
 * The encoding of a transaction for a leader on another node, and of its outcome. The transaction names only single
 * keys. Its range reads are left out, because the gateway evaluates them.
 */
import { must } from '../../../base/assert.ts';
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import type { Compare, KeyValue, RequestOp, TxnRequest } from './key-requests.ts';
import { NO_BYTES, type KeyCodecs } from './key-tables.ts';
import type { TxnOutcome } from './txn-evaluator.ts';
import { PROGRAM_TAG } from '../../../base/kv/row-programs.ts';
import { readList, readFence } from '../../../base/kv/field-codec.ts';

/** The second byte distinguished these programs from others in version 4. */
const MARK = [PROGRAM_TAG.etcd, 0x6b] as const;
const RESULTS = ['EQUAL', 'GREATER', 'LESS', 'NOT_EQUAL'] as const;
const TARGETS = ['VERSION', 'CREATE', 'MOD', 'VALUE', 'LEASE'] as const;
/** The bits of an operation's first byte. */
const [PUT, DELETE, PREVIOUS, IGNORE_VALUE, IGNORE_LEASE] = [1, 2, 4, 8, 16];
const NESTED = 0;

export interface EncodedProgram {
  readonly fences: Readonly<Record<keyof KeyCodecs, TableFence>>;
  readonly hasResult: boolean;
  readonly request: TxnRequest;
}

const out = new ByteWriter(1024);

export function encodeProgram(tables: KeyCodecs, request: TxnRequest, hasResult: boolean): Buffer {
  out.reset();
  for (const byte of MARK) out.u8(byte);
  for (const { fence } of [tables.keys, tables.state, tables.leases]) {
    out.varint(fence.tableId);
    out.varint(fence.version);
  }
  out.u8(Number(hasResult));
  writeTxn(request);
  return out.take();
}

export function decodeProgram(bytes: Uint8Array): EncodedProgram {
  const reader = new ByteReader(bytes, MARK.length);
  return {
    fences: { keys: readFence(reader), state: readFence(reader), leases: readFence(reader) },
    hasResult: reader.u8() === 1,
    request: readTxn(reader),
  };
}

export function encodeOutcome({ base, branches, writes }: TxnOutcome): Buffer {
  out.reset();
  out.f64(base);
  writeList(branches, (succeeded) => out.u8(Number(succeeded)));
  writeList(writes, ({ count, previous }) => {
    out.varint(count);
    writeList(previous, writeKeyValue);
  });
  return out.take();
}

export function decodeOutcome(bytes: Uint8Array): TxnOutcome {
  const reader = new ByteReader(bytes);
  return {
    base: reader.f64(),
    branches: readList(reader, () => reader.u8() === 1),
    writes: readList(reader, () => ({
      count: reader.varint(),
      previous: readList(reader, readKeyValue),
    })),
  };
}

function writeTxn({ compare, success, failure }: TxnRequest): void {
  writeList(compare, writeCompare);
  writeList(success.filter(isSent), writeOperation);
  writeList(failure.filter(isSent), writeOperation);
}

function isSent({ requestRange }: RequestOp): boolean {
  return requestRange === undefined;
}

function readTxn(reader: ByteReader): TxnRequest {
  return {
    compare: readList(reader, readCompare),
    success: readList(reader, readOperation),
    failure: readList(reader, readOperation),
  };
}

function writeCompare(compare: Compare): void {
  out.u8(RESULTS.indexOf(compare.result));
  out.u8(TARGETS.indexOf(compare.target));
  out.bytes(compare.key);
  out.f64(compare.version ?? 0);
  out.f64(compare.createRevision ?? 0);
  out.f64(compare.modRevision ?? 0);
  out.bytes(compare.value ?? NO_BYTES);
  writeLease(compare.lease ?? 0n);
}

function readCompare(reader: ByteReader): Compare {
  return {
    result: must(RESULTS[reader.u8()]),
    target: must(TARGETS[reader.u8()]),
    key: reader.bytes(),
    rangeEnd: NO_BYTES,
    version: reader.f64(),
    createRevision: reader.f64(),
    modRevision: reader.f64(),
    value: reader.bytes(),
    lease: readLease(reader),
  };
}

function writeOperation({ requestPut: put, requestDeleteRange, requestTxn }: RequestOp): void {
  if (put !== undefined) {
    const ignored = (put.ignoreValue ? IGNORE_VALUE : 0) | (put.ignoreLease ? IGNORE_LEASE : 0);
    out.u8(PUT | (put.prevKv ? PREVIOUS : 0) | ignored);
    out.bytes(put.key);
    out.bytes(put.value);
    writeLease(put.lease);
  } else if (requestDeleteRange !== undefined) {
    out.u8(DELETE | (requestDeleteRange.prevKv ? PREVIOUS : 0));
    out.bytes(requestDeleteRange.key);
  } else {
    out.u8(NESTED);
    writeTxn(must(requestTxn));
  }
}

function readOperation(reader: ByteReader): RequestOp {
  const flags = reader.u8();
  if (flags === NESTED) return { requestTxn: readTxn(reader) };
  const key = reader.bytes();
  const prevKv = (flags & PREVIOUS) !== 0;
  if ((flags & DELETE) !== 0) return { requestDeleteRange: { key, rangeEnd: NO_BYTES, prevKv } };
  return {
    requestPut: {
      key,
      value: reader.bytes(),
      lease: readLease(reader),
      prevKv,
      ignoreValue: (flags & IGNORE_VALUE) !== 0,
      ignoreLease: (flags & IGNORE_LEASE) !== 0,
    },
  };
}

function writeKeyValue(kv: KeyValue): void {
  out.bytes(kv.key);
  out.f64(kv.createRevision);
  out.f64(kv.modRevision);
  out.f64(kv.version);
  out.bytes(kv.value);
  writeLease(kv.lease);
}

function readKeyValue(reader: ByteReader): KeyValue {
  return {
    key: reader.bytes(),
    createRevision: reader.f64(),
    modRevision: reader.f64(),
    version: reader.f64(),
    value: reader.bytes(),
    lease: readLease(reader),
  };
}

function writeLease(lease: bigint): void {
  out.text(lease === 0n ? '' : String(lease));
}

function readLease(reader: ByteReader): bigint {
  const text = reader.text();
  return text === '' ? 0n : BigInt(text);
}

function writeList<T>(items: readonly T[], write: (item: T) => void): void {
  out.varint(items.length);
  for (const item of items) write(item);
}
