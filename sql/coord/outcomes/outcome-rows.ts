/**
 * The rows of `coord.outcomes`. A named transaction writes its row when it commits, and a question about a transaction
 * without a row commits a tombstone. Each reads the key's absence first, so at most one of them commits. Neither takes
 * a lock, so a question never waits for a session.
 */
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { TableCodec } from '../../exec/tables/table-codec.ts';
import type { Timestamp } from '../../../base/timestamp.ts';

/** The time for which an outcome is guaranteed to be kept. */
export const RETENTION_MS = 24 * 3_600_000;

/**
 * No transaction can have this id. The sweeper writes its row when it first deletes a commit of the role, and keeps it.
 * From then on, a missing row does not prove that a transaction has not committed.
 */
export const SWEPT_MARKER_ID = '';

export type Outcome = 'committed' | 'aborted';

export interface OutcomeId {
  /** OID of the role. Each role has its own ids. */
  readonly owner: number;
  readonly id: string;
}

export interface TransactionName extends OutcomeId {
  /** The id of `coord.outcomes`. */
  readonly tableId: number;
  /** When the name was given. */
  readonly ts: Timestamp;
}

export function outcomeKey(outcomes: TableCodec, { owner, id }: OutcomeId): Key {
  return outcomes.primaryKey([owner, id]);
}

export function decodeOutcome(
  outcomes: TableCodec,
  key: Key,
  value: Uint8Array | undefined,
): Outcome | undefined {
  return value && (outcomes.readRow({ key, value })[2] === true ? 'committed' : 'aborted');
}

/** Reads an outcome at the transaction's snapshot. */
export function* readOutcome(
  txn: KvTxn,
  outcomes: TableCodec,
  id: OutcomeId,
): Steps<Outcome | undefined> {
  const key = outcomeKey(outcomes, id);
  return decodeOutcome(outcomes, key, yield* wait(txn.get(key, outcomes.fence)));
}

/** Writes an outcome, after `readOutcome` has found none in the same transaction. */
export function* writeOutcome(
  txn: KvTxn,
  outcomes: TableCodec,
  id: OutcomeId,
  { outcome, micros }: { readonly outcome: Outcome; readonly micros: bigint },
): Steps<void> {
  const value = outcomes.encodeValue([id.owner, id.id, outcome === 'committed', micros]);
  yield* wait(txn.put(outcomeKey(outcomes, id), value, outcomes.fence));
}
