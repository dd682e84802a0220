/** The types `pg_snapshot` and `txid_snapshot`. A datum is the binary format: a count, `xmin`, `xmax` and the ids. */
import { asBuffer } from '../../../base/bytes.ts';
import { SqlError, invalidTextRepresentation } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { BinaryInput } from '../binary-input.ts';
import { moduleType } from './type-module.ts';
import type { TypeModule } from './type-module.ts';

/** All transactions below `xmin` have ended. Those from `xmax` on, and those in the ascending list `open`, have not. */
export interface IdSnapshot {
  readonly xmin: bigint;
  readonly xmax: bigint;
  readonly open: readonly bigint[];
}

const OPEN_IDS_MAX = 100_000;
const ID_MAX = 2n ** 64n - 1n;

export function encodeSnapshot({ xmin, xmax, open }: IdSnapshot): Uint8Array {
  const bytes = Buffer.alloc(20 + 8 * open.length);
  bytes.writeUInt32BE(open.length);
  [xmin, xmax, ...open].forEach((id, i) => bytes.writeBigUInt64BE(id, 4 + 8 * i));
  return bytes;
}

export function snapshotXmin(datum: Uint8Array): bigint {
  return asBuffer(datum).readBigUInt64BE(4);
}

export function snapshotXmax(datum: Uint8Array): bigint {
  return asBuffer(datum).readBigUInt64BE(12);
}

export function openIdsOf(datum: Uint8Array): bigint[] {
  const bytes = asBuffer(datum);
  return Array.from({ length: bytes.readUInt32BE() }, (_, i) => bytes.readBigUInt64BE(20 + 8 * i));
}

export function isVisibleIn(id: bigint, datum: Uint8Array): boolean {
  const bytes = asBuffer(datum);
  for (let low = 0, high = bytes.readUInt32BE(); low < high;) {
    const middle = (low + high) >>> 1;
    const open = bytes.readBigUInt64BE(20 + 8 * middle);
    if (open === id) return false;
    if (open < id) low = middle + 1;
    else high = middle;
  }
  return id < snapshotXmax(datum);
}

/** Returns undefined unless the numbers are in order. Duplicates are dropped. */
function validated([xmin = 0n, xmax = 0n, ...ids]: readonly bigint[]): Uint8Array | undefined {
  if (BigInt.asUintN(32, xmin) === 0n || BigInt.asUintN(32, xmax) === 0n || xmax < xmin)
    return undefined;
  if (ids.some((id, i) => id < (ids[i - 1] ?? xmin) || id >= xmax)) return undefined;
  return encodeSnapshot({ xmin, xmax, open: ids.filter((id, i) => id !== ids[i - 1]) });
}

function requireWithinLimit(count: number): void {
  if (count <= OPEN_IDS_MAX) return;
  const message = `a snapshot cannot list more than ${OPEN_IDS_MAX} transactions`;
  throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
}

/** Reads a number as C's `strtoull` does. Returns 0, which no snapshot contains, for anything else. */
function parseId(text: string): bigint {
  const [, sign, digits = '0'] = /^[ \t-\r]*([+-]?)(\d+)$/.exec(text) ?? [];
  const id = BigInt(digits.replace(/^0+/, '').slice(0, 21));
  return id > ID_MAX ? ID_MAX : BigInt.asUintN(64, sign === '-' ? -id : id);
}

function read(text: string): Uint8Array {
  const parts = text.split(':', 4);
  const [xmin = '', xmax = '', list = ''] = parts;
  const ids = list.split(',', OPEN_IDS_MAX + 2);
  if (ids.at(-1) === '') ids.pop();
  requireWithinLimit(ids.length);
  const datum = parts.length === 3 ? validated([xmin, xmax, ...ids].map(parseId)) : undefined;
  if (datum === undefined) throw invalidTextRepresentation('pg_snapshot', text);
  return datum;
}

function receive(input: BinaryInput): Uint8Array {
  const count = input.i32();
  requireWithinLimit(count);
  const length = count < 0 ? 0 : count + 2;
  const datum = validated(Array.from({ length }, () => BigInt.asUintN(64, input.i64())));
  if (datum !== undefined) return datum;
  throw new SqlError(SQLSTATE.INVALID_BINARY_REPRESENTATION, 'invalid external pg_snapshot data');
}

function snapshotType(name: string, oid: number, arrayOid: number): TypeModule<Uint8Array> {
  return {
    type: moduleType(oid),
    arrayOid,
    name,
    category: 'U',
    alignment: 'd',
    representation: 'bytea',
    order: 'none',
    read,
    print: (datum) => `${snapshotXmin(datum)}:${snapshotXmax(datum)}:${openIdsOf(datum).join()}`,
    receive,
    send: (datum, writer) => writer.raw(datum),
  };
}

export const PG_SNAPSHOT_TYPE = snapshotType('pg_snapshot', 5038, 5039);
export const TXID_SNAPSHOT_TYPE = snapshotType('txid_snapshot', 2970, 2949);
