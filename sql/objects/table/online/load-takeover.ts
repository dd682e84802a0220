/**
 * Takes over the load of an online schema change whose gateway has failed. One transaction moves its records and its
 * protection to a new key. To the old gateway, the load then looks discarded, so it can neither write nor publish nor
 * discard anything (SCHEMA-1). The load's lock only keeps two running statements from taking each other's work.
 *
 * The statement continues at the last checkpoint, and reports that in a notice. An unfinished index is built again.
 */
import { must } from '../../../../base/assert.ts';
import type { LockOptions, SessionTxn } from '../../../../base/kv/kv-txn.ts';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import { protectIn, protectionIn, releaseIn } from '../../../../base/kv/protection-rows.ts';
import { keyAfter, type Key } from '../../../../base/span.ts';
import { wait, type Steps } from '../../../../base/steps.ts';
import { LOAD_SPAN, stepKeyOf } from '../../../catalog/store/catalog-keys.ts';
import { rowsIn } from '../../../catalog/store/catalog-reads.ts';
import {
  endLoad,
  protectionOwnerOfLoad,
  readSteps,
  writeLoad,
  writeSteps,
  type StepRecord,
} from '../indexes/load-records.ts';

/** It exceeds the time after which a leader releases the locks of a failed gateway. */
const OWNER_WAIT_MS = 10_000;
const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: OWNER_WAIT_MS };

/** Returns the key of a load of the same statement that has a checkpoint, and that its gateway no longer locks. */
export function* findAbandonedLoad(txn: SessionTxn, statement: string): Steps<Key | undefined> {
  for (const { key } of yield* rowsIn(txn, LOAD_SPAN)) {
    const record = yield* wait(readSteps(txn, key));
    if (record?.checkpoint === undefined || record.origin.statement !== statement) continue;
    // The records may change during the wait. `moveLoad` reads them again.
    txn.forgetReads({ readCount: 0 });
    try {
      yield* wait(txn.lock([keyAfter(key)], undefined, LOCK));
      return key;
    } catch (error) {
      if (error instanceof KvError && error.code === 'lock_timeout') return undefined;
      throw error;
    }
  }
  return undefined;
}

/** Returns the load's step record, or undefined if it cannot be resumed. Safe to repeat after an ambiguous commit. */
export async function moveLoad(
  txn: SessionTxn,
  from: Key,
  to: Key,
): Promise<StepRecord | undefined> {
  const moved = await readSteps(txn, to);
  if (moved !== undefined) return moved;
  const record = await readSteps(txn, from);
  const protection = await protectionIn(txn, protectionOwnerOfLoad(from));
  if (record?.checkpoint === undefined || protection === undefined || protection.lost !== undefined)
    return undefined;
  await writeLoad(txn, to, must(await endLoad(txn, from)));
  await writeSteps(txn, to, record);
  await txn.delete(stepKeyOf(from), undefined);
  await protectIn(txn, protectionOwnerOfLoad(to), protection.ts);
  await releaseIn(txn, protectionOwnerOfLoad(from));
  return record;
}

/** Sequence states are written without the step record, so the old gateway must not share their keys. */
export async function moveSequenceStates(
  txn: SessionTxn,
  from: readonly Key[],
  to: readonly Key[],
): Promise<void> {
  for (const [i, key] of from.entries()) {
    const state = await txn.get(key, undefined);
    if (state === undefined) continue;
    await txn.delete(key, undefined);
    await txn.put(must(to[i]), state, undefined);
  }
}
