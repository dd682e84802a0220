/**
 * Copies a row that its own transaction has written and is about to delete, so that replication slots can send it
 * (transient-rows.ts). The copy is an ordinary write, which a savepoint or a replay undoes.
 *
 * The recorder cannot tell an inserted row from an updated one. The feed leaves out the latter (transient-changes.ts).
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
import { NEWEST_SLOT_KEY } from '../../catalog/replication/slot-rows.ts';
import { SlotStore } from '../../catalog/replication/slot-store.ts';
import {
  columnIdsOf,
  encodeTransientRow,
  TransientKeys,
} from '../../catalog/replication/transient-rows.ts';
import { isExclusion } from '../../catalog/tables/exclusion.ts';
import { isTemporaryId } from '../../catalog/temporary/temporary-ids.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { uniqueKeysOf } from '../../exec/tables/row-entries.ts';
import type { TableCodec } from '../../exec/tables/table-codec.ts';
import type { TransientRows } from '../../exec/tables/table-writer.ts';
import type { Row } from '../../types/datum.ts';
import type { SessionWith } from '../state/session-context.ts';

type RecorderContext = SessionWith<'block' | 'signal' | 'shared.kv' | 'shared.catalogCache'>;

interface SlotCheck {
  readonly txnId: string;
  readonly ts: Timestamp | undefined;
  readonly hasSlots: boolean;
}

export class TransientRecorder implements TransientRows {
  readonly #ctx: RecorderContext;
  #lastCheck: SlotCheck | undefined;

  constructor(ctx: RecorderContext) {
    this.#ctx = ctx;
  }

  mayBeTransient(key: Key): boolean {
    return this.#ctx.block?.txn.wrote(key) === true && !isTemporaryId(must(tableIdOf(key)));
  }

  *record(codec: TableCodec, key: Key, row: Row): Steps<void> {
    const { kv, catalogCache } = this.#ctx.shared;
    const { txn } = must(this.#ctx.block);
    const { table } = codec;
    if (!isPublishable(table) || table.indexes.some(hasNoUniqueEntries)) return;
    if (kv.clusterVersion() < SAFE_DEFAULTS_VERSION || !(yield* this.#hasSlots(txn))) return;
    const keys = new TransientKeys(catalogCache.database);
    const uniqueKeys = uniqueKeysOf(codec, row).filter((each) => !each.startsWith(codec.prefix));
    const markers = uniqueKeys.map((each) => keys.marker(each));
    // All copies are sent as inserts before the first is deleted, so no two of them may share a unique key.
    if ([keys.copy(key), ...markers].some((each) => txn.wrote(each))) return;
    const value = yield* wait(txn.get(key, codec.keyFence));
    // Only the update of an older row has references.
    if (value === undefined || value[0] === WITH_REFERENCES) return;
    if (value.length > MESSAGE_BYTES_MAX) throw tooLarge(table.name);
    const copy = encodeTransientRow({ columnIds: columnIdsOf(table), uniqueKeys, value });
    yield* wait(txn.put(keys.copy(key), copy, undefined));
    for (const marker of markers) yield* wait(txn.delete(marker, undefined));
  }

  /** If the answer is no, a slot that is created after the snapshot conflicts with the transaction. */
  *#hasSlots(txn: SessionTxn): Steps<boolean> {
    const last = this.#lastCheck;
    if (last?.txnId === txn.txnId && (last.hasSlots || last.ts === txn.snapshotTs)) {
      // A restart of the statement may have dropped the read.
      if (!last.hasSlots) txn.dependOn(pointSpan(NEWEST_SLOT_KEY));
      return last.hasSlots;
    }
    const { shared, signal } = this.#ctx;
    const hadSlots = (yield* wait(txn.get(NEWEST_SLOT_KEY, undefined))) !== undefined;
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

function tooLarge(name: string): SqlError {
  const message = `cannot delete a row of more than ${MESSAGE_BYTES_MAX} bytes from "${name}" in the transaction that wrote it`;
  return new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message, {
    detail: 'The replication slots of the database could not send the row.',
    hint: 'Delete the row in a later transaction.',
  });
}
