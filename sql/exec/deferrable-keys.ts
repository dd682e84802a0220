/**
 * UNIQUE and PRIMARY KEY that are DEFERRABLE: rows of one key may be there for a while, so that nothing is refused when a
 * row is written. Afterwards their index is asked how many have it; that answer is in the read set, and who adds another
 * row of this key at the same time is in conflict with it.
 */
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { KvTxn } from '../../src/kv/kv-client.ts';
import type { SqlError } from '../errors/sql-error.ts';
import { uniqueViolation } from '../errors/sql-error.ts';
import type { Row } from '../types/datum.ts';
import type { DetailContext } from './constraint-details.ts';
import { keyDetail } from './constraint-details.ts';
import type { IndexCodec } from './table-codec.ts';
import { codecOf, indexSpan } from './table-codec.ts';

/** Whether more than one row has the key of this one. */
export function* isTaken(txn: KvTxn, index: IndexCodec, row: Row): Steps<boolean> {
  const values = index.values(row);
  const bound = { values, isInclusive: true };
  const span = indexSpan(index.prefix, index.columns, bound, bound);
  const cursor = txn.scan(span, codecOf(index.table).fence, { limit: 2 });
  let count = 0;
  for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
    count += rows.length;
    if (count > 1) break;
  }
  cursor.close();
  return count > 1;
}

export function duplicateKey(
  { table, index }: IndexCodec,
  row: Row,
  format: DetailContext,
): SqlError {
  return uniqueViolation(table, index.name, keyDetail(table, index, row, format));
}
