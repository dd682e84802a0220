/** Builds the error for two rows that violate an exclusion constraint. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvReads } from '../../../base/kv/kv-txn.ts';
import { asWritten } from '../../catalog/tables/exclusion.ts';
import { indexedType } from '../../catalog/tables/index-classes.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { DetailContext } from './constraint-details.ts';
import { keyText } from './constraint-details.ts';
import type { Conflict } from './exclusion.ts';
import { IndexCodec, codecOf } from '../tables/table-codec.ts';

interface ViolationContext {
  readonly format: DetailContext;
  /** Whether the violation was found in existing rows while the constraint was being added. */
  readonly isNew: boolean;
}

export function* exclusionViolation(
  txn: KvReads,
  { table, index }: IndexCodec,
  keys: Conflict,
  { format, isNew }: ViolationContext,
): Steps<SqlError> {
  const written = new IndexCodec(table, asWritten(index));
  const { columns } = written.index;
  const codec = codecOf(table);
  const types = columns.map((column) => indexedType(table, column));
  const stored = yield* wait(txn.getMany(keys, codec.fence));
  const [own, other] = stored.map((value, i) => {
    const values = written.values(codec.readRow({ key: must(keys[i]), value: must(value) }));
    return keyText(table, { columns, types, values }, format);
  });
  const what = isNew ? 'could not create' : 'conflicting key value violates';
  return new SqlError(
    SQLSTATE.EXCLUSION_VIOLATION,
    `${what} exclusion constraint "${index.name}"`,
    {
      schema: table.schema,
      table: table.name,
      constraint: index.name,
      detail: conflictDetail(own, other, isNew),
    },
  );
}

function conflictDetail(
  own: string | undefined,
  other: string | undefined,
  isNew: boolean,
): string {
  if (own === undefined || other === undefined) {
    return isNew ? 'Key conflicts exist.' : 'Key conflicts with existing key.';
  }
  return `Key ${own} conflicts with ${isNew ? '' : 'existing '}key ${other}.`;
}
