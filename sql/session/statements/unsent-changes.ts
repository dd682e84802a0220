/**
 * Refuses a schema change that would keep earlier changes of its transaction from a replication slot. A stream decodes
 * a transaction with the catalog as of its commit, so it cannot send the rows of a table that is gone by then.
 *
 * The checks read the transaction's buffered writes, so they ignore what a savepoint has undone. A table that the
 * transaction has created is exempt, because no consumer knows it yet.
 */
import { must } from '../../../base/assert.ts';
import { indexPrefix } from '../../../base/kv/keyspace.ts';
import { keyAfter, prefixSpan, type Key, type Span } from '../../../base/span.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { threshold } from '../../../base/thresholds.ts';
import { type Descriptor, type TableDescriptor, storageIdOf } from '../../catalog/descriptors.ts';
import {
  effectiveFilter,
  isPublishable,
  NO_SCHEMA,
  publishedAs,
  type PublicationDescriptor,
} from '../../catalog/publications.ts';
import type { SlotDefinition } from '../../catalog/replication/slot-rows.ts';
import { columnIdsOf, TransientKeys } from '../../catalog/replication/transient-rows.ts';
import { readAnywhere } from '../../catalog/store/catalog-reads.ts';
import { mayChangeRefusals } from '../../catalog/tables/replica-identity.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import {
  existedBefore,
  readLineage,
  refuseUnsent,
  sendsAllTables,
  slotForInserts,
  usableSlots,
  type SlotContext,
} from '../run/slot-reach.ts';

/** The size of the writes whose keys are looked up in one request. */
const LOOKUP_BYTES = threshold('unsent-changes.LOOKUP_BYTES', 1 << 18, 1);

/** The descriptors from before a statement, for the ids that it has written or removed. */
type Replaced = ReadonlyMap<number, Descriptor | undefined>;

/** Call this at the end of a schema statement. */
export function* requireChangesSendable(ctx: SlotContext, replaced: Replaced): Steps<void> {
  const { txn, catalog } = must(ctx.block);
  const olds = [...replaced.values()];
  const changesPublication = olds.some((each) => each?.kind === 'publication');
  for (const { tableId, how } of changesPublication ? txn.tableUses() : []) {
    const used = how === 'read' ? undefined : (yield* readAnywhere(txn, tableId))?.descriptor;
    if (used !== undefined && !replaced.has(used.id)) olds.push(used);
  }
  for (const old of olds) {
    if (old?.kind !== 'table' || !isPublishable(old)) continue;
    const prefix = indexPrefix(storageIdOf(old), old.primary.id);
    if (!(yield* hasWrites(ctx, prefixSpan(prefix))) && !catalog.hasTruncated(old.id)) continue;
    if (catalog.hasCreated(old.id)) continue;
    const found = yield* catalog.descriptorInTxn(old.id);
    const table = found?.kind === 'table' ? found : undefined;
    if (table === undefined || changesPublication || mayChangeRefusals(old, table)) {
      const slot = yield* slotThatLoses(ctx, replaced, old, table);
      if (slot !== undefined)
        refuseUnsent(
          ctx,
          unsentChanges(table === undefined ? 'drop' : 'stop publishing', old, slot),
        );
    }
    if (table === undefined) continue;
    if (table.primary.id === old.primary.id && columnIdsOf(table) === columnIdsOf(old)) continue;
    const keys = new TransientKeys(catalog.database);
    const rowKeyOf = (copy: Key): Key => must(keys.rowKeyOf(copy));
    const slot = yield* slotForNewRows(ctx, old, prefixSpan(keys.copy(prefix)), rowKeyOf);
    if (slot !== undefined) refuseUnsent(ctx, unsentChanges('alter', old, slot));
  }
}

/** A truncate stands for the updates and deletes before it, but not for inserts, which may be events of an outbox. */
export function* requireNoUnsentInserts(ctx: SlotContext, table: TableDescriptor): Steps<void> {
  if (!isPublishable(table) || must(ctx.block).catalog.hasCreated(table.id)) return;
  const slot = yield* slotForNewRows(ctx, table, codecOf(table).span, (key) => key);
  if (slot !== undefined) refuseUnsent(ctx, unsentChanges('truncate', table, slot));
}

function* hasWrites({ block }: SlotContext, span: Span): Steps<boolean> {
  return (yield* wait(must(block).txn.ownWrites(span, 1))).length > 0;
}

/** Returns a slot that could send the old table, but not all of the new one or not as a part of the same ancestor. */
function* slotThatLoses(
  ctx: SlotContext,
  replaced: Replaced,
  old: TableDescriptor,
  table: TableDescriptor | undefined,
): Steps<SlotDefinition | undefined> {
  const slots = yield* usableSlots(ctx);
  if (slots.some(sendsAllTables) && (table === undefined || !isPublishable(table)))
    return slots.find(sendsAllTables);
  const slot = slots.find((each) => !sendsAllTables(each));
  if (slot === undefined) return undefined;
  const { catalog } = must(ctx.block);
  const oldLineage = yield* readLineage(old, (id) => readOld(ctx, replaced, id));
  const lineage = table ? yield* readLineage(table, (id) => catalog.descriptorInTxn(id)) : [];
  const publications = yield* catalog.scans.descriptorsIn(NO_SCHEMA, 'publication');
  for (const before of [
    ...replaced.values(),
    ...publications.filter(({ id }) => !replaced.has(id)),
  ]) {
    if (before?.kind !== 'publication' || before.operations.length === 0) continue;
    const as = publishedAs(before, oldLineage);
    if (as === undefined) continue;
    const after = publications.find(({ id }) => id === before.id);
    const isSent = after !== undefined && publishedAs(after, lineage) !== undefined;
    if (!isSent || lineage.every(({ id }) => id !== as.id)) return slot;
    if (maySendLess(before, after, as)) return slot;
  }
  return undefined;
}

function maySendLess(
  before: PublicationDescriptor,
  after: PublicationDescriptor,
  table: TableDescriptor,
): boolean {
  if (before.operations.some((each) => !after.operations.includes(each))) return true;
  const filter = effectiveFilter(after, table);
  return filter !== undefined && filter.sql !== effectiveFilter(before, table)?.sql;
}

function* readOld(ctx: SlotContext, replaced: Replaced, id: number): Steps<Descriptor | undefined> {
  return replaced.has(id) ? replaced.get(id) : yield* must(ctx.block).catalog.descriptorInTxn(id);
}

/** Returns a slot for the table's inserts, if a write in `span` belongs to a row that the transaction has inserted. */
function* slotForNewRows(
  ctx: SlotContext,
  table: TableDescriptor,
  { start, end }: Span,
  rowKeyOf: (written: Key) => Key,
): Steps<SlotDefinition | undefined> {
  if (!(yield* hasWrites(ctx, { start, end }))) return undefined;
  const slot = yield* slotForInserts(ctx, table);
  if (slot === undefined) return undefined;
  for (let from = start; ;) {
    const span = { start: from, end };
    const writes = yield* wait(must(ctx.block).txn.ownWrites(span, LOOKUP_BYTES.value));
    if (writes.length === 0) return undefined;
    const rowKeys = writes.map(({ key }) => rowKeyOf(key));
    if ((yield* existedBefore(ctx, rowKeys)).includes(false)) return slot;
    from = keyAfter(must(writes.at(-1)).key);
  }
}

function unsentChanges(action: string, { name }: TableDescriptor, slot: SlotDefinition): SqlError {
  const message = `cannot ${action} table "${name}" because this transaction has changed its rows`;
  return new SqlError(SQLSTATE.OBJECT_IN_USE, message, {
    detail: `Replication slot "${slot.name}" would not get those changes.`,
    hint: 'Commit the changes first, and run this statement in a later transaction.',
  });
}
