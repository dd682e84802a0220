/**
 * The part of COMMIT that locks the extension's tables whose descriptors a block has changed without a table lock
 * (`SchemaEditor.write`). The lock only keeps a stream of writers from starving the commit, so it is optional.
 */
import type { LockOptions } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { isScriptMember } from '../../objects/extension/members.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';

/** The wait is short, because revocations queue behind it. */
const LOCK: LockOptions = { strength: 'no key update', wait: 'block', timeoutMs: 50 };

export function* lockChangedMembers({ txn, catalog }: TransactionBlock): Steps<void> {
  const tables = catalog
    .mark()
    .changes.filter((each) => each.kind === 'table' && isScriptMember(each));
  for (const id of new Set(tables.map((table) => table.id))) {
    // After this mark, a read that has changed is a conflict, and not a reason to restart a statement.
    txn.mark();
    try {
      yield* wait(txn.lockTable(id, LOCK));
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'lock_timeout') throw error;
    }
  }
}
