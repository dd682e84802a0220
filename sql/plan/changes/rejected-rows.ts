/**
 * An INSERT can fail on a constraint, a policy or a column type before it has made any request, so no schema fence has
 * confirmed its plan. The plan may be older than the newest schema, or newer than the snapshot. The error would then
 * show the client a schema that does not belong to its transaction (TXN-26).
 */
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { isTemporaryId } from '../../catalog/temporary/temporary-ids.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { noRowKey } from '../../exec/tables/partition-routes.ts';
import type { Execution } from '../execution.ts';

/** Errors of types, NOT NULL, CHECK, policies and triggers. A unique or foreign key violation has read with a fence. */
const REJECTIONS = /^(22|23502|23514|42501|P0)/;

/** Throws `SchemaMismatch` if `error` may come from another version of the table than the transaction sees. */
export function* checkSchemaOfRejection(
  error: unknown,
  table: TableFence,
  { txn, kv, signal }: Pick<Execution, 'txn' | 'kv' | 'signal'>,
): Steps<void> {
  if (!(error instanceof SqlError) || !REJECTIONS.test(error.sqlState)) return;
  if (isTemporaryId(table.tableId)) return;
  const key = noRowKey({ id: table.tableId });
  yield* wait(txn === undefined ? kv.latestGet(key, table, signal) : txn.get(key, table));
}
