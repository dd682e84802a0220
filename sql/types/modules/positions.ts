/**
 * The types `pg_lsn` and `tid`, which identify positions in PostgreSQL's write-ahead log and heap files. Applications
 * can store them in columns. For Quorate's own LSNs, see sql/catalog/replication/lsn.ts. For the `ctid` of rows, see
 * ctid-numbers.ts.
 */
import { invalidTextRepresentation } from '../../errors/sql-error.ts';
import { sendInt8, moduleType } from './type-module.ts';
import type { TypeModule } from './type-module.ts';

/** A `pg_lsn` is unsigned. Its datum is the value minus this bias, so that it sorts correctly as a signed int8. */
export const LSN_BIAS = 2n ** 63n;

const LSN: TypeModule<bigint> = {
  type: moduleType(3220),
  arrayOid: 3221,
  operatorClassOid: 10109,
  name: 'pg_lsn',
  category: 'U',
  length: 8,
  representation: 'int8',
  order: 'natural',
  read(text) {
    const [, high, low = ''] = /^([0-9a-f]{1,8})\/([0-9a-f]{1,8})$/i.exec(text) ?? [];
    if (high === undefined) throw invalidTextRepresentation('pg_lsn', text);
    return BigInt(`0x${high}${low.padStart(8, '0')}`) - LSN_BIAS;
  },
  print(datum) {
    const halves = [(datum + LSN_BIAS) >> 32n, BigInt.asUintN(32, datum)];
    return halves.map((half) => half.toString(16).toUpperCase()).join('/');
  },
  receive: (input) => BigInt.asUintN(64, input.i64()) - LSN_BIAS,
  send: (datum, writer) => sendInt8(datum + LSN_BIAS, writer),
};

/** A `tid` datum is its binary wire format: a four-byte block number and a two-byte offset. */
const TID_MODULE: TypeModule<Uint8Array> = {
  type: moduleType(27),
  arrayOid: 1010,
  operatorClassOid: 10110,
  name: 'tid',
  category: 'U',
  length: 6,
  representation: 'bytea',
  order: 'natural',
  read(text) {
    const [, block = NaN, place = NaN] =
      /^\s*\(\s*(\d+),\s*(\d+)\)\s*$/.exec(text)?.map(Number) ?? [];
    if (!(block < 2 ** 32 && place < 2 ** 16)) throw invalidTextRepresentation('tid', text);
    return tidOf(block, place);
  },
  print: formatTid,
  receive: (input) => Buffer.from(input.bytes(6)),
  send: (datum, writer) => writer.raw(datum),
};

export function tidOf(block: number, offset: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(6);
  bytes.writeUIntBE(block * 2 ** 16 + offset, 0, 6);
  return bytes;
}

export function tidParts(tid: Uint8Array): { readonly block: number; readonly offset: number } {
  const bytes = Buffer.from(tid);
  return { block: bytes.readUInt32BE(0), offset: bytes.readUInt16BE(4) };
}

export function formatTid(tid: Uint8Array): string {
  const { block, offset } = tidParts(tid);
  return `(${block},${offset})`;
}

export const POSITION_TYPES = [LSN, TID_MODULE];
export const TID = TID_MODULE.type;
export const PG_LSN = LSN.type;
