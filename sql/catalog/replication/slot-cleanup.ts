/** Removes slots, or frees their history, after a node has died, a database was dropped or a recovery has run. */
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import { protectionIn, releaseIn } from '../../../base/kv/protection-rows.ts';
import { slotProtectionOwner } from '../../../base/kv/protections.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';
import { dropIfOrphaned } from './slot-lock.ts';
import { currentRecovery, deleteSlot, slotDefinitions } from './slot-rows.ts';
import { SlotStore } from './slot-store.ts';

const TXN_BYTES = 1 << 20;

/**
 * Drops the temporary slots of dead nodes, and releases the protections of slots that `quorate recover` has ended.
 * Every node calls it. While there is nothing to do, it only reads at the closed timestamp, which wakes no range.
 */
export async function sweepSlots(
  kv: KvClient,
  isResponsible: () => Promise<boolean>,
  signal: AbortSignal,
): Promise<void> {
  const options = { txnMaxBytes: TXN_BYTES, signal, retry: 'never' } as const;
  const past = { ...options, asOf: kv.closedTime() };
  const { temporary, isAnyEnded } = await runTransaction(kv, past, async (txn) => ({
    temporary: (await slotDefinitions(txn)).filter(({ isTemporary }) => isTemporary),
    isAnyEnded: (await protectionsBeforeRecovery(txn)).length > 0,
  }));
  if ((temporary.length === 0 && !isAnyEnded) || !(await isResponsible())) return;
  for (const slot of temporary) await dropIfOrphaned(kv, slot, signal);
  if (!isAnyEnded) return;
  await runTransaction(kv, options, async (txn) => {
    for (const owner of await protectionsBeforeRecovery(txn)) await releaseIn(txn, owner);
  });
}

async function protectionsBeforeRecovery(txn: KvTxn): Promise<string[]> {
  const owners: string[] = [];
  for (const { name, recovery } of await slotDefinitions(txn)) {
    if (recovery === (await currentRecovery(txn))) continue;
    const owner = slotProtectionOwner(name);
    if ((await protectionIn(txn, owner)) !== undefined) owners.push(owner);
  }
  return owners;
}

/** Deletes a database's slots in the transaction that drops the database. It has no sessions, so no slot is active. */
export async function deleteSlotsOf(
  kv: Pick<KvClient, 'begin'>,
  txn: KvTxn,
  { database, signal }: { readonly database: number; readonly signal: AbortSignal },
): Promise<void> {
  // A scan in `txn` would conflict with every acknowledgement in other databases.
  for (const slot of await new SlotStore(kv, signal).definitions())
    if (slot.database === database) await deleteSlot(txn, slot);
}
