/** What is said of rows that an exclusion constraint does not allow together. */
import { must } from '../../src/base/assert.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { KvTxn } from '../../src/kv/kv-client.ts';
import { asWritten } from '../catalog/exclusion.ts';
import { indexedType } from '../catalog/index-classes.ts';
import { shownColumn } from '../catalog/index-parts.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { FormatContext } from '../types/format-context.ts';
import { encodeText } from '../types/text-format.ts';
import type { Conflict } from './exclusion.ts';
import { IndexCodec, codecOf } from './table-codec.ts';

interface Occasion {
  readonly format: FormatContext;
  /** The constraint is being added. */
  readonly isNew: boolean;
  /** False: the other row may be one that is not for the user to see. */
  readonly showsValues: boolean;
}

export function* exclusionViolation(
  txn: KvTxn,
  { table, index }: IndexCodec,
  keys: Conflict,
  { format, isNew, showsValues }: Occasion,
): Steps<SqlError> {
  const written = new IndexCodec(table, asWritten(index));
  const { columns } = written.index;
  const codec = codecOf(table);
  const stored = showsValues ? yield* wait(txn.getMany(keys, codec.fence)) : [];
  const [own = '', other = ''] = stored.map((value, i) => {
    const values = written.values(codec.readRow({ key: must(keys[i]), value: must(value) }));
    const names = columns.map((column) => shownColumn(table, column));
    const texts = columns.map((of, at) =>
      encodeText(indexedType(table, of), values[at] ?? null, format),
    );
    return ` (${names.join(', ')})=(${texts.join(', ')})`;
  });
  const what = isNew ? 'could not create' : 'conflicting key value violates';
  return new SqlError(
    SQLSTATE.EXCLUSION_VIOLATION,
    `${what} exclusion constraint "${index.name}"`,
    {
      schema: table.schema,
      table: table.name,
      constraint: index.name,
      detail: `Key${own} conflicts with ${isNew ? '' : 'existing '}key${other}.`,
    },
  );
}
