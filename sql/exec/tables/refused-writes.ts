/** Refuses the updates and deletes that a publication could not send (sql/catalog/tables/replica-identity.ts). */
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { RefusableOperation } from '../../catalog/tables/replica-identity.ts';
import { refusalOf, requireNotRefused } from '../../catalog/tables/replica-identity.ts';
import { noRowKey } from './partition-routes.ts';
import { codecOf } from './table-codec.ts';

/**
 * Throws if the table refuses the operation, even if it has no rows. The schema fence is read first, because the
 * descriptor may come from a cache and the refusal may have ended since.
 */
export function* checkNotRefused(
  txn: Pick<KvTxn, 'get'>,
  table: TableDescriptor,
  operation: RefusableOperation,
): Steps<void> {
  if (refusalOf(table, operation) === undefined) return;
  yield* wait(txn.get(noRowKey(table), codecOf(table).fence));
  requireNotRefused(table, operation);
}
