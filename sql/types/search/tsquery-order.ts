/** PostgreSQL's sort order for `tsquery` values, which also orders the operands of rewritten queries. */
import { ByteWriter } from '../../../base/bytes.ts';
import type { Query } from './tsquery.ts';
import { formatQuery, nodeCount, operandsIn } from './tsquery.ts';

const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ ((crc & 1) * 0xedb88320);
  return crc;
});

/**
 * Returns PostgreSQL's legacy CRC of a word as a signed integer. Unlike standard CRC-32, it indexes the reflected table
 * with the high byte.
 */
export function wordChecksum(bytes: Uint8Array): number {
  let crc = -1;
  for (const byte of bytes) crc = (CRC_TABLE[(crc >>> 24) ^ byte] ?? 0) ^ (crc << 8);
  return ~crc;
}

const RANKS = { phrase: 0, or: 1, and: 2, not: 3, operand: 4 } as const;

/** Writes the sort key of a query tree, ignoring weights and prefix flags. */
export function writeQueryKey(query: Query, writer: ByteWriter): void {
  if (query.kind === 'operand') {
    writer.u8(RANKS.operand);
    writer.u32(0x7fffffff - wordChecksum(query.bytes));
    writer.utf8(`${query.word}\0`);
    return;
  }
  for (const [i, operand] of query.operands.toReversed().entries()) {
    if (i === 0 || i < query.operands.length - 1) writer.u8(RANKS[query.kind]);
    writeQueryKey(operand, writer);
  }
  if (query.kind === 'phrase') for (const each of query.distances) writer.u16(0xffff - each);
}

export function querySortKey(query: Query | undefined): Uint8Array {
  const writer = new ByteWriter();
  writer.u32(nodeCount(query));
  writer.u32(operandsIn(query).reduce((sum, { bytes }) => sum + bytes.length, 0));
  if (query !== undefined) writeQueryKey(query, writer);
  // PostgreSQL treats queries as equal if they differ only in weights or prefix flags. Here the text breaks the tie,
  // because otherwise one such query could be substituted for the other.
  writer.utf8(formatQuery(query));
  return writer.copy();
}
