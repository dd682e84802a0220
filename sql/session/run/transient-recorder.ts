/**
 * Copies a row that its own transaction has written and is about to delete, so that replication slots can send it
 * (transient-rows.ts). The copy is an ordinary write, which a savepoint or a replay undoes.
 *
 * Telling an inserted row from an updated one takes a read. The recorder makes it only if it may have to refuse the
 * deletion, because a subscriber could not apply the row. Otherwise the feed makes it (transient-changes.ts).
 */
import { must } from '../../../base/assert.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { WITH_REFERENCES } from '../../../base/kv/value-references.ts';
import { pointSpan, type Key } from '../../../base/span.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { SAFE_DEFAULTS_VERSION } from '../../../base/version.ts';
import type { IndexDescriptor } from '../../catalog/descriptors.ts';
import { isPublishable } from '../../catalog/publications.ts';
import { MESSAGE_BYTES_MAX } from '../../catalog/replication/message-rows.ts';
import { NEW_SLOT_MARKER, NEWEST_SLOT_KEY } from '../../catalog/replication/slot-rows.ts';
import { SlotStore } from '../../catalog/replication/slot-store.ts';
import {
  columnIdsOf,
  decodeTransientRow,
  encodeTransientRow,
  TransientKeys,
} from '../../catalog/replication/transient-rows.ts';
import { isExclusion } from '../../catalog/tables/exclusion.ts';
import { isTemporaryId } from '../../catalog/temporary/temporary-ids.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { indexOfKey, uniqueKeysOf } from '../../exec/tables/row-entries.ts';
import type { TableCodec } from '../../exec/tables/table-codec.ts';
import type { TransientRows } from '../../exec/tables/table-writer.ts';
import type { Row } from '../../types/datum.ts';
import { existedBefore, refuseUnsent, slotForInserts, type SlotContext } from './slot-reach.ts';

interface SlotCheck {
  readonly txnId: string;
  readonly ts: Timestamp | undefined;
  readonly hasSlots: boolean;
}

export class TransientRecorder implements TransientRows {
  readonly #ctx: SlotContext;
  #lastCheck: SlotCheck | undefined;

  constructor(ctx: SlotContext) {
    this.#ctx = ctx;
  }

  mayBeTransient(key: Key): boolean {
    return this.#ctx.block?.txn.wrote(key) === true && !isTemporaryId(must(tableIdOf(key)));
  }

  *record(codec: TableCodec, key: Key, row: Row): Steps<void> {
    const { kv, catalogCache } = this.#ctx.shared;
    const { txn } = must(this.#ctx.block);
    const { table } = codec;
    if (!isPublishable(table) || kv.clusterVersion() < SAFE_DEFAULTS_VERSION) return;
    if (!(yield* this.#hasSlots(txn))) return;
    const value = yield* wait(txn.get(key, codec.keyFence));
    // Only the update of an older row has references.
    if (value === undefined || value[0] === WITH_REFERENCES) return;
    const keys = new TransientKeys(catalogCache.database);
    const uniqueKeys = uniqueKeysOf(codec, row).filter((each) => !each.startsWith(codec.prefix));
    const copyKey = keys.copy(key);
    const earlier = txn.wrote(copyKey) ? yield* wait(txn.get(copyKey, undefined)) : undefined;
    const unchecked = table.indexes.find(hasNoUniqueEntries);
    const isTooLarge = value.length > MESSAGE_BYTES_MAX;
    if (uniqueKeys.length > 0 || unchecked !== undefined || isTooLarge) {
      const [isOlderRow, ...wereUsed] = yield* existedBefore(this.#ctx, [key, ...uniqueKeys]);
      if (isOlderRow === true) return;
      // The last copies are all sent as inserts before the first is deleted, so no two may share a unique key.
      const own = earlier === undefined ? [] : decodeTransientRow(earlier).uniqueKeys;
      const reused = uniqueKeys.find(
        (each, i) => wereUsed[i] === true || (txn.wrote(keys.marker(each)) && !own.includes(each)),
      );
      const index = unchecked ?? (reused === undefined ? undefined : indexOfKey(codec, reused));
      if (index !== undefined || isTooLarge) {
        const slot = yield* slotForInserts(this.#ctx, table);
        if (slot === undefined) return;
        const refusal = index
          ? mayCollide(table.name, index.name, slot.name)
          : tooLarge(table.name);
        refuseUnsent(this.#ctx, refusal);
        return;
      }
    }
    if (earlier !== undefined)
      yield* wait(txn.put(keys.earlierCopy(key, kv.uniqueInt()), earlier, undefined));
    const copy = encodeTransientRow({ columnIds: columnIdsOf(table), uniqueKeys, value });
    yield* wait(txn.put(copyKey, copy, undefined));
    for (const each of uniqueKeys) yield* wait(txn.delete(keys.marker(each), undefined));
  }

  /**
   * If the answer is no, a slot that is created after the snapshot conflicts with the transaction. Release 8 does not
   * write the marker, but only a transaction that began before the upgrade was finalized can overlap with it.
   */
  *#hasSlots(txn: SessionTxn): Steps<boolean> {
    const last = this.#lastCheck;
    if (last?.txnId === txn.txnId && (last.hasSlots || last.ts === txn.snapshotTs)) {
      // A restart of the statement may have dropped the read.
      if (!last.hasSlots) txn.dependOn(pointSpan(NEW_SLOT_MARKER));
      return last.hasSlots;
    }
    const { shared, signal } = this.#ctx;
    const { readCount } = txn;
    const hadSlots = (yield* wait(txn.get(NEWEST_SLOT_KEY, undefined))) !== undefined;
    txn.forgetReads({ readCount }, pointSpan(NEWEST_SLOT_KEY));
    txn.dependOn(pointSpan(NEW_SLOT_MARKER));
    const slots = hadSlots ? yield* wait(new SlotStore(shared.kv, signal).definitions()) : [];
    const hasSlots = slots.some(({ database }) => database === shared.catalogCache.database);
    this.#lastCheck = { txnId: txn.txnId, ts: txn.snapshotTs, hasSlots };
    return hasSlots;
  }
}

/** Whether a constraint can reject a row without an equal key, so that the feed could not rule out a collision. */
function hasNoUniqueEntries(index: IndexDescriptor): boolean {
  return index.timing !== undefined || isExclusion(index);
}

function mayCollide(table: string, index: string, slot: string): SqlError {
  const message = `cannot delete this row from "${table}" in the transaction that inserted it`;
  return new SqlError(SQLSTATE.OBJECT_IN_USE, message, {
    detail: `Replication slot "${slot}" could not send the row, because it might violate "${index}" at a subscriber.`,
    hint: 'Commit the insert first, and delete the row in a later transaction.',
  });
}

function tooLarge(name: string): SqlError {
  const message = `cannot delete a row of more than ${MESSAGE_BYTES_MAX} bytes from "${name}" in the transaction that wrote it`;
  return new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message, {
    detail: 'The replication slots of the database could not send the row.',
    hint: 'Delete the row in a later transaction.',
  });
}
