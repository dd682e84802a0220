/**
 * Warns of the replication slots that miss restored rows. The rows are loaded before their tables exist, so no slot
 * decodes them, but it does decode their later changes. An empty table counts too: DROP TABLE is not decoded either, so
 * a consumer may still have the rows of its predecessor.
 */
import type { KvTxn } from '../../base/kv/kv-txn.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { isPublishable } from '../catalog/publications.ts';
import { slotDefinitions } from '../catalog/replication/slot-rows.ts';
import type { Restore, TableLoad } from './restore-plan.ts';

/** Runs in the publishing transaction, so a slot that it does not see has the rows in its snapshot. */
export function* warnOfSlots(
  txn: KvTxn,
  { warnings }: Restore,
  restored: readonly TableLoad[],
): Steps<void> {
  const tables = restored.filter(({ after }) => isPublishable(after));
  if (tables.length === 0) return;
  for (const { name, database } of yield* wait(slotDefinitions(txn))) {
    const [first, ...others] = tables.filter((each) => each.database === database);
    if (first === undefined) continue;
    const more = others.length === 0 ? '' : ` and ${others.length} more`;
    warnings.set(
      `replication slot "${name}" does not receive the restored rows of table "${first.after.name}"${more}`,
      "If its consumer follows the table, empty the consumer's copy and copy the table again.",
    );
  }
}
