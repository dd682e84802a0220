/** What a transaction must know before it refuses a statement whose changes a replication slot would miss. */
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { Descriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { lineageOf, NO_SCHEMA, publishedAs } from '../../catalog/publications.ts';
import { NEWEST_SLOT_KEY, type SlotDefinition } from '../../catalog/replication/slot-rows.ts';
import { SlotStore } from '../../catalog/replication/slot-store.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import type { SessionWith } from '../state/session-context.ts';

export type SlotContext = SessionWith<'block' | 'signal' | 'shared.kv' | 'shared.catalogCache'>;

/** Returns the database's slots that can still be read. A slot that is created later conflicts with the transaction. */
export function* usableSlots({ block, shared, signal }: SlotContext): Steps<SlotDefinition[]> {
  yield* wait(must(block).txn.get(NEWEST_SLOT_KEY, undefined));
  const slots = yield* wait(new SlotStore(shared.kv, signal).list());
  return slots.filter(
    ({ database, loss }) => database === shared.catalogCache.database && loss === undefined,
  );
}

/** Throws the refusal, except in a transaction that cannot be divided, such as one that a subscription applies. */
export function refuseUnsent({ block }: SlotContext, refusal: SqlError): void {
  const { onUnsentChanges } = must(block).outermost;
  if (onUnsentChanges === undefined) throw refusal;
  onUnsentChanges(refusal);
}

/** Only `pgoutput` is limited to publications. Its consumer may name any of them when it starts a stream. */
export function sendsAllTables({ plugin }: SlotDefinition): boolean {
  return plugin !== 'pgoutput';
}

/** Returns a slot that could send the inserts into a permanent table. */
export function* slotForInserts(
  ctx: SlotContext,
  table: TableDescriptor,
): Steps<SlotDefinition | undefined> {
  const slots = yield* usableSlots(ctx);
  if (slots.length === 0 || slots.some(sendsAllTables)) return slots.find(sendsAllTables);
  const { catalog } = must(ctx.block);
  const lineage = yield* readLineage(table, (id) => catalog.byId(id));
  const isPublished = (yield* catalog.scans.descriptorsIn(NO_SCHEMA, 'publication')).some(
    (each) => each.operations.includes('insert') && publishedAs(each, lineage) !== undefined,
  );
  return isPublished ? slots[0] : undefined;
}

/** Like `lineageOf`, but reads the ancestors. */
export function* readLineage(
  table: TableDescriptor,
  read: (id: number) => Steps<Descriptor | undefined>,
): Steps<TableDescriptor[]> {
  const ancestors = new Map<number, Descriptor | undefined>();
  for (const { parentId } of table.family?.places ?? [])
    ancestors.set(parentId, yield* read(parentId));
  return lineageOf(table, (id) => ancestors.get(id));
}

/** Returns which of the keys have a value at the transaction's snapshot, without its own writes. */
export function* existedBefore(ctx: SlotContext, keys: readonly Key[]): Steps<boolean[]> {
  const asOf = yield* wait(must(ctx.block).txn.takeSnapshot());
  const past = ctx.shared.kv.begin({ txnMaxBytes: 1, signal: ctx.signal, asOf, largeColumns: [] });
  try {
    return (yield* wait(past.getMany(keys, undefined))).map((value) => value !== undefined);
  } finally {
    past.rollback();
  }
}
