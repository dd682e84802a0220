/**
 * The stored form of replication slots. A slot is a row in the system span, so every node sees it and no backup
 * includes it. Its protection is a second row, which is always written in the same transaction.
 */
import { must } from '../../../base/assert.ts';
import { asBuffer } from '../../../base/bytes.ts';
import {
  encodeId,
  RECOVERY_KEY,
  ROW_END,
  SYSTEM_SPAN,
  tablePrefix,
} from '../../../base/kv/keyspace.ts';
import type { KvRow, KvTxn } from '../../../base/kv/kv-txn.ts';
import { protectionIn, releaseIn } from '../../../base/kv/protection-rows.ts';
import { slotProtectionOwner, type Protection } from '../../../base/kv/protections.ts';
import { prefixSpan, type Key } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { lsnOf } from './lsn.ts';

export const PLUGIN_NAMES = ['pgoutput', 'wal2json', 'test_decoding'] as const;

export type PluginName = (typeof PLUGIN_NAMES)[number];

const SLOTS_SPAN = prefixSpan(`${SYSTEM_SPAN.start}replication-slots/` as Key);
/**
 * Every creation of a slot writes this key, so a transaction that reads it conflicts with a new slot. A scan of the
 * slots would also conflict with the progress of every consumer.
 */
export const NEWEST_SLOT_KEY = `${SYSTEM_SPAN.start}newest-replication-slot${ROW_END}` as Key;
/** The OID of `pg_replication_origin` in PostgreSQL, which no stored table has. */
const MARKER_TABLE_ID = 6000;
/**
 * Every creation of a slot also deletes this key, which is never stored. It lies in the span of a table, so a read lease
 * (TXN-38) can validate it in place of its range's vote. The system span has no read leases.
 */
export const NEW_SLOT_MARKER = `${tablePrefix(MARKER_TABLE_ID)}${encodeId(1)}${ROW_END}` as Key;

/** The properties of a slot that never change. */
export interface SlotDefinition {
  readonly name: string;
  /** Eight random bytes in hexadecimal. They name the slot's lock, and tell it from an earlier namesake. */
  readonly id: string;
  readonly database: number;
  readonly plugin: PluginName;
  readonly isTemporary: boolean;
  /** The value of `RECOVERY_KEY` at the creation. A recovery can lose commits, so it ends the slot. */
  readonly recovery: string | undefined;
}

export interface SlotProgress {
  /** The position that the consumer has acknowledged. */
  readonly confirmed: bigint;
  /** A stream begins after this timestamp. It is above `confirmed` only if no message lay between the two. */
  readonly after: Timestamp;
  /** The transactions and bytes that were sent, including repeated ones. */
  readonly sentTxns: number;
  readonly sentBytes: number;
}

export interface Slot extends SlotDefinition, SlotProgress {
  /** The commit timestamp of the creation, which is the consistent point. */
  readonly createdTs: Timestamp;
  /** The fencing token of the newest consumer. No other consumer can store progress. */
  readonly token: string | undefined;
  /** Until this time, the protection stays at `createdTs`, because sessions read the snapshot there. */
  readonly snapshotUntilTs: Timestamp | undefined;
  /** Set if RESTORE has added rows that the slot cannot decode. */
  readonly missesRestoredRows?: boolean | undefined;
}

export type SlotLoss = NonNullable<Protection['lost']> | 'recovered' | 'restored' | 'removed';

/** A new row cannot contain its own commit timestamp. The next write stores the positions that derive from it. */
export type NewSlot = SlotDefinition & Partial<Slot>;

type StoredSlot = Omit<NewSlot, 'confirmed'> & { readonly confirmed?: string };

function keyOf(name: string): Key {
  return (SLOTS_SPAN.start + Buffer.from(name).toString('latin1') + ROW_END) as Key;
}

function decode(value: Uint8Array): StoredSlot {
  return JSON.parse(asBuffer(value).toString()) as StoredSlot;
}

/** Returns the slots with these names that exist. The transaction must not have written them. */
export async function readSlots(txn: KvTxn, names: readonly string[]): Promise<Slot[]> {
  const versions = names.length === 0 ? [] : await txn.getVersions(names.map(keyOf), undefined);
  return versions.flatMap((version) => {
    if (version === undefined) return [];
    const stored = decode(version.value);
    const { createdTs = must(version.ts), after = createdTs, token, snapshotUntilTs } = stored;
    const { sentTxns = 0, sentBytes = 0 } = stored;
    const confirmed = stored.confirmed === undefined ? lsnOf(createdTs) : BigInt(stored.confirmed);
    return { ...stored, createdTs, after, confirmed, token, snapshotUntilTs, sentTxns, sentBytes };
  });
}

/** Returns all slots in the order of their names. */
export async function slotDefinitions(txn: KvTxn): Promise<SlotDefinition[]> {
  const rows: KvRow[] = [];
  const cursor = txn.scan(SLOTS_SPAN, undefined);
  for (let batch = await cursor.next(); batch; batch = await cursor.next()) rows.push(...batch);
  return rows.map(({ value }) => decode(value));
}

export async function writeSlot(txn: KvTxn, slot: NewSlot): Promise<void> {
  const stored = { ...slot, confirmed: slot.confirmed?.toString() };
  await txn.put(keyOf(slot.name), Buffer.from(JSON.stringify(stored)), undefined);
}

/** Deletes the slot and its protection, unless the name now belongs to another slot. */
export async function deleteSlot(
  txn: KvTxn,
  { name, id }: Pick<SlotDefinition, 'name' | 'id'>,
): Promise<void> {
  const value = await txn.get(keyOf(name), undefined);
  if (value !== undefined && decode(value).id !== id) return;
  await txn.delete(keyOf(name), undefined);
  await releaseIn(txn, slotProtectionOwner(name));
}

/** Release 8 ignores the new field, but also takes a slot without a protection to be lost. */
export async function invalidateForRestore(txn: KvTxn, slot: Slot): Promise<void> {
  await writeSlot(txn, { ...slot, missesRestoredRows: true });
  await releaseIn(txn, slotProtectionOwner(slot.name));
}

export async function currentRecovery(txn: KvTxn): Promise<string | undefined> {
  const value = await txn.get(RECOVERY_KEY, undefined);
  return value && asBuffer(value).toString('hex');
}

/** Returns why the slot can no longer be used, or undefined if it can. */
export async function lossOf(txn: KvTxn, slot: Slot): Promise<SlotLoss | undefined> {
  if (slot.missesRestoredRows === true) return 'restored';
  if (slot.recovery !== (await currentRecovery(txn))) return 'recovered';
  const protection = await protectionIn(txn, slotProtectionOwner(slot.name));
  // The row of a lost protection is removed after a while.
  return protection === undefined ? 'removed' : protection.lost;
}
