/**
 * The transactions on replication slots. Each changes a slot and its protection atomically, and is safe to repeat after
 * an ambiguous commit. The caller takes the slot's lock (slot-lock.ts).
 */
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { advanceIn, protectIn } from '../../../base/kv/protection-rows.ts';
import { slotProtectionOwner } from '../../../base/kv/protections.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';
import { addMs, maxTimestamp, TS_ZERO, type Timestamp } from '../../../base/timestamp.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { slotInUse, slotLost, undefinedSlot } from './slot-errors.ts';
import type { Slot, SlotDefinition, SlotLoss, SlotProgress } from './slot-rows.ts';
import {
  NEW_SLOT_MARKER,
  NEWEST_SLOT_KEY,
  currentRecovery,
  deleteSlot,
  lossOf,
  readSlots,
  slotDefinitions,
  writeSlot,
} from './slot-rows.ts';

export const SLOTS_MAX = 100;
/** How long a slot keeps its snapshot after the last `keepSnapshot`. */
const SNAPSHOT_LEASE_MS = 60_000;
const TXN_BYTES = 1 << 20;

export interface SlotRequest extends Omit<SlotDefinition, 'recovery'> {
  /** True if sessions will read the snapshot at the consistent point. */
  readonly hasSnapshot: boolean;
  /** The slot whose position the new one gets. */
  readonly source: SlotDefinition | undefined;
}

export interface ListedSlot extends Slot {
  readonly loss: SlotLoss | undefined;
}

export class SlotStore {
  readonly #kv: Pick<KvClient, 'begin'>;
  readonly #signal: AbortSignal;

  constructor(kv: Pick<KvClient, 'begin'>, signal: AbortSignal) {
    this.#kv = kv;
    this.#signal = signal;
  }

  find(name: string): Promise<Slot | undefined> {
    return this.#run(async (txn) => (await readSlots(txn, [name]))[0]);
  }

  definitions(): Promise<readonly SlotDefinition[]> {
    return this.#run(slotDefinitions);
  }

  list(): Promise<readonly ListedSlot[]> {
    return this.#run(async (txn) => {
      const names = (await slotDefinitions(txn)).map(({ name }) => name);
      const listed: ListedSlot[] = [];
      for (const slot of await readSlots(txn, names))
        listed.push({ ...slot, loss: await lossOf(txn, slot) });
      return listed;
    });
  }

  async create({ hasSnapshot, source, ...definition }: SlotRequest): Promise<Slot> {
    const { name, id } = definition;
    await this.#run(async (txn) => {
      const others = await slotDefinitions(txn);
      if (others.some((other) => other.id === id)) return;
      checkRoomFor(name, others);
      const from = source && (await requireUsable(txn, source));
      await writeSlot(txn, {
        ...definition,
        ...(from && { confirmed: from.confirmed, after: from.after }),
        recovery: await currentRecovery(txn),
        snapshotUntilTs: hasSnapshot ? await snapshotLease(txn) : undefined,
      });
      await txn.put(NEWEST_SLOT_KEY, Buffer.from(id), undefined);
      await txn.delete(NEW_SLOT_MARKER, undefined);
      await protectIn(txn, slotProtectionOwner(name), from?.after);
    });
    return this.#run((txn) => requireUsable(txn, definition));
  }

  /** Makes `token` the only one with which progress can be stored, and returns the slot as of that moment. */
  claim(definition: SlotDefinition, token: string): Promise<Slot> {
    return this.#run(async (txn) => {
      const slot = { ...(await requireUsable(txn, definition)), token };
      await writeSlot(txn, slot);
      return slot;
    });
  }

  /** Stores a consumer's progress, and restarts the count toward `--feed-retention`. Positions never fall. */
  advance(claimed: Slot, progress: SlotProgress): Promise<void> {
    return this.#run(async (txn) => {
      const slot = await requireUsable(txn, claimed);
      if (slot.token !== claimed.token) throw slotInUse(slot.name, undefined);
      const confirmed = progress.confirmed > slot.confirmed ? progress.confirmed : slot.confirmed;
      const after = maxTimestamp(slot.after, progress.after);
      await writeSlot(txn, { ...slot, ...progress, confirmed, after });
      const isSnapshotRead = (await txn.takeSnapshot()) < (slot.snapshotUntilTs ?? TS_ZERO);
      await advanceIn(txn, slotProtectionOwner(slot.name), isSnapshotRead ? slot.createdTs : after);
    });
  }

  /** Keeps the slot alive, and its snapshot readable even if a consumer advances the slot meanwhile. */
  keepSnapshot(definition: SlotDefinition): Promise<void> {
    return this.#run(async (txn) => {
      const slot = await requireUsable(txn, definition);
      await writeSlot(txn, { ...slot, snapshotUntilTs: await snapshotLease(txn) });
      await advanceIn(txn, slotProtectionOwner(slot.name), slot.createdTs);
    });
  }

  /** Throws if the slot was dropped or is lost. */
  async check(definition: SlotDefinition): Promise<void> {
    await this.#run((txn) => requireUsable(txn, definition));
  }

  drop(definition: Pick<SlotDefinition, 'name' | 'id'>): Promise<void> {
    return this.#run((txn) => deleteSlot(txn, definition));
  }

  #run<T>(work: (txn: SessionTxn) => Promise<T>): Promise<T> {
    const options = { txnMaxBytes: TXN_BYTES, signal: this.#signal, retry: 'ambiguous' } as const;
    return runTransaction(this.#kv, options, work);
  }
}

function checkRoomFor(name: string, others: readonly SlotDefinition[]): void {
  if (others.some((other) => other.name === name))
    throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, `replication slot "${name}" already exists`);
  if (others.length < SLOTS_MAX) return;
  throw new SqlError(SQLSTATE.CONFIGURATION_LIMIT_EXCEEDED, 'all replication slots are in use', {
    hint: `A cluster can have at most ${SLOTS_MAX} replication slots. Drop one that is no longer needed.`,
  });
}

async function requireUsable(
  txn: SessionTxn,
  { name, id }: Pick<SlotDefinition, 'name' | 'id'>,
): Promise<Slot> {
  const [slot] = await readSlots(txn, [name]);
  if (slot?.id !== id) throw undefinedSlot(name);
  const loss = await lossOf(txn, slot);
  if (loss !== undefined) throw slotLost(name, loss);
  return slot;
}

async function snapshotLease(txn: SessionTxn): Promise<Timestamp> {
  return addMs(await txn.takeSnapshot(), SNAPSHOT_LEASE_MS);
}
