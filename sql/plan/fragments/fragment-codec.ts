/**
 * Serializes a plan fragment as a scan program for another node, which may run a different release. The layout is:
 *
 *   format, table id and version, the fragment as JSON, its parameters as a row (datum-codec.ts)
 *
 * A fragment is not encoded if scalar-codec.ts cannot name one of its parts. Increment `FRAGMENT_FORMAT` on any change to the
 * encoding of a fragment or its result, including the fields of expressions and aggregate states.
 * test/unit/sql/plan/fragments.test.ts lists those fields.
 */
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { readRow, writeRow } from '../../exec/spill/datum-codec.ts';
import { jsonReplacer, jsonReviver } from '../../compile/scalar-codec.ts';
import type { Row } from '../../types/datum.ts';
import type { Fragment } from './fragment.ts';
import { threshold } from '../../../base/thresholds.ts';

export const FRAGMENT_FORMAT = 1;
/** The size is limited because the program is sent with every scan step. */
const PROGRAM_BYTES_MAX = threshold('fragment-codec.PROGRAM_BYTES_MAX', 64 << 10, 128);

export interface ScanProgram {
  readonly table: TableFence;
  readonly fragment: Fragment;
  readonly parameters: Row;
}

/** Returns undefined if the program cannot be encoded or is too large. */
export function encodeProgram({
  table,
  fragment,
  parameters,
}: ScanProgram): Uint8Array | undefined {
  const out = new ByteWriter();
  out.u8(FRAGMENT_FORMAT);
  out.varint(table.tableId);
  out.varint(table.version);
  try {
    out.text(JSON.stringify(fragment, jsonReplacer));
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
  writeRow(out, parameters);
  return out.length > PROGRAM_BYTES_MAX.value ? undefined : out.copy();
}

/** Throws `SqlError` if the program uses a format or an object that this release does not know. */
export function decodeProgram(bytes: Uint8Array): ScanProgram {
  const reader = new ByteReader(bytes);
  if (reader.u8() !== FRAGMENT_FORMAT)
    throw notSupported('the plan fragment has an unknown format');
  const table = { tableId: reader.varint(), version: reader.varint() };
  const fragment = JSON.parse(reader.text(), jsonReviver) as Fragment;
  return { table, fragment, parameters: readRow(reader) };
}
