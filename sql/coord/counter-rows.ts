/**
 * The rows of `coord.counters`. A counter's row stays locked until the transaction ends, so its numbers are in commit
 * order, and a rollback returns them.
 */
import type { KvTxn, LockOptions } from '../../base/kv/kv-txn.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { thenMaybe } from '../../base/maybe-promise.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { TableCodec } from '../exec/tables/table-codec.ts';
import type { Datum } from '../types/datum.ts';
import { nameArgument } from './name-argument.ts';

/** The symbol of `coord.next()`. */
export const NEXT = 'next';
const NAME_BYTES_MAX = 1024;
export const VALUE_MAX = 2n ** 63n - 1n;

export interface Increment {
  /** The counter's row with its new value. */
  readonly row: readonly [name: string, value: bigint];
  readonly isNew: boolean;
}

export function counterName(given: Datum | undefined): string {
  return nameArgument(given, 'counter name', NAME_BYTES_MAX);
}

/** Locks a counter, and computes its next value without writing it. */
export function lockCounter(
  txn: KvTxn,
  counters: TableCodec,
  given: Datum | undefined,
  options: LockOptions,
): MaybePromise<Increment> {
  const name = counterName(given);
  const key = counters.primaryKey([name]);
  return thenMaybe(txn.lock([key], counters.fence, options), ([locked]): Increment => {
    const value = locked?.value;
    const last = value === undefined ? 0n : (counters.readRow({ key, value })[1] as bigint);
    if (last < VALUE_MAX) return { row: [name, last + 1n], isNew: value === undefined };
    const message = `counter "${name}" has reached its maximum value (${VALUE_MAX})`;
    throw new SqlError(SQLSTATE.SEQUENCE_GENERATOR_LIMIT_EXCEEDED, message);
  });
}

export function writeCounter(
  txn: KvTxn,
  counters: TableCodec,
  { row }: Increment,
): MaybePromise<void> {
  return txn.put(counters.primaryKey(row), counters.encodeValue(row), counters.fence);
}
