/** States uniqueness and foreign key checks as presumptions (TXN-34), each with the error of the ordinary check. */
import type { LockOptions } from '../../../base/kv/kv-txn.ts';
import type { Presumption, Presumptions } from '../../../base/kv/presumptions.ts';
import type { Key } from '../../../base/span.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Row } from '../../types/datum.ts';
import { EvaluationWait } from '../evaluation-wait.ts';
import { duplicateKey, uniqueKeysOf } from '../tables/row-entries.ts';
import type { TableCodec } from '../tables/table-codec.ts';
import type { DetailContext } from './constraint-details.ts';
import type { ForeignKeyLink } from './foreign-key-link.ts';

export function unusedKey(
  codec: TableCodec,
  key: Key,
  row: Row,
  { format, lock }: { readonly format: DetailContext; readonly lock: LockOptions },
): Presumption {
  const failure = (): Error => duplicateKey(codec, key, row, format);
  return { key, table: codec.keyFence, expects: 'unused', lock, failure };
}

export function referencedRow(
  link: ForeignKeyLink,
  key: Key,
  row: Row,
  ctx: Parameters<ForeignKeyLink['notPresent']>[1],
): Presumption {
  const failure = (): Error => link.notPresent(row, ctx);
  const isDeferred = link.key.timing === 'deferred';
  return {
    key,
    table: link.fenced(key).table,
    expects: 'row',
    isDeferred,
    lock: undefined,
    failure,
  };
}

/**
 * Presumes that the unique keys of new rows are unused. Returns false if they must be read instead, which includes rows
 * that duplicate each other or whose keys cannot be computed.
 */
export function presumeNewRows(
  presumptions: Presumptions,
  rows: readonly { readonly writer: { readonly codec: TableCodec }; readonly row: Row }[],
  options: Parameters<typeof unusedKey>[3],
): boolean {
  let checks: Presumption[];
  try {
    checks = rows.flatMap(({ writer: { codec }, row }) =>
      uniqueKeysOf(codec, row).map((key) => unusedKey(codec, key, row, options)),
    );
  } catch (error) {
    if (error instanceof SqlError || error instanceof EvaluationWait) return false;
    throw error;
  }
  return (
    new Set(checks.map(({ key }) => key)).size === checks.length && presumptions.tryAdd(checks)
  );
}
