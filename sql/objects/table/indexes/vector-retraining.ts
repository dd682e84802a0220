/**
 * Rebuilds a vector index in the background once its lists have become too long. Applications usually create the index
 * on an empty table, and centroids also go out of date as the data grows or drifts.
 *
 * The replacement is an ordinary online build (index-build.ts) of a second index, as for REINDEX CONCURRENTLY in
 * PostgreSQL. The old index then takes over its entries and centroids. A rebuild needs the lists to have grown by a
 * constant factor, so all rebuilds of a growing table together cost about as much as the last one.
 */
import { KvError } from '../../../../base/kv/kv-errors.ts';
import type { KvCursor } from '../../../../base/kv/kv-txn.ts';
import { type Span, prefixSpan } from '../../../../base/span.ts';
import { type Steps, run, wait } from '../../../../base/steps.ts';
import type {
  IndexDescriptor,
  TableDescriptor,
  VectorTraining,
} from '../../../catalog/descriptors.ts';
import { buildKey } from '../../../catalog/store/catalog-keys.ts';
import { TableBuilder } from '../../../catalog/tables/table-builder.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { fillIndex } from '../../../exec/indexes/index-filler.ts';
import type { EntryPorts } from '../../../exec/indexes/index-entries.ts';
import { TRAINING_ROWS_MIN, train, typicalSize } from '../../../exec/nearest/training.ts';
import { LIST_MARK_BYTES } from '../../../exec/nearest/vector-lists.ts';
import { Yielder } from '../../../exec/operator.ts';
import { eachPart } from '../../../exec/tables/packed-parts.ts';
import { IndexCodec, codecOf } from '../../../exec/tables/table-codec.ts';
import { BuildLock, changeTable, dropIndex, noteBuild } from './index-build.ts';
import { threshold } from '../../../../base/thresholds.ts';

const LIST_GROWTH_MAX = 3;
/** Writers queue behind a schema change that waits for the table, so it waits only briefly, and tries again later. */
const LOCK_TIMEOUT_MS = 200;
const LOCK_RETRY_MS = 2000;
const LOCK_TRIES_MAX = 30;
/** The build lock is renewed at every so many pauses, in case a leader failure has lost it. */
const PAUSES_PER_RENEWAL = threshold('vector-retraining.PAUSES_PER_RENEWAL', 200, 1);

export interface RetrainingPorts extends EntryPorts {
  sleep(ms: number): Promise<void>;
  /** Called after each change of the table's descriptor, which this node's cache does not learn of otherwise. */
  onChange(): void;
}

/** Measures the lists of the index, and rebuilds it if necessary. */
export async function retrainIfDue(
  ports: RetrainingPorts,
  table: TableDescriptor,
  index: IndexDescriptor,
): Promise<void> {
  const codec = new IndexCodec(table, index);
  const trained = codec.lists?.centroids.count === 1 ? 0 : (index.training?.listRows ?? 0);
  if (
    (await listRowsOf(ports, codec)) < Math.max(TRAINING_ROWS_MIN.value, trained * LIST_GROWTH_MAX)
  )
    return;
  const training = await scanning(ports, codecOf(table).span, (rows) => train(rows, codec, ports));
  if (training === undefined) return;
  const added = await change(ports, table.id, (editor, now) =>
    addReplacement(editor, now, index.id, training),
  );
  if (added === undefined) return;
  const lock = new BuildLock(ports.kv, ports.signal, buildKey(table.id, added.id));
  let pauses = 0;
  const pause = async (): Promise<void> => {
    if (++pauses % PAUSES_PER_RENEWAL.value === 0) await lock.renew();
    await ports.pause();
  };
  try {
    await lock.renew();
    if (!(await run(fillIndex({ ...ports, pause }, { tableId: table.id, indexId: added.id }))))
      return;
    // The measured size replaces the estimate, so that data which cannot be divided evenly is not rebuilt again.
    const listRows = await listRowsOf(ports, new IndexCodec(table, { ...index, id: added.id }));
    await finishReplacement(ports, table.id, { ...added, training: { ...training, listRows } });
  } finally {
    // After a failure, the garbage sweeper drops the abandoned build.
    lock.release();
  }
}

function* addReplacement(
  editor: SchemaEditor,
  table: TableDescriptor,
  indexId: number,
  training: VectorTraining,
): Steps<IndexDescriptor | undefined> {
  const old = table.indexes.find(({ id }) => id === indexId);
  if (old === undefined || table.indexes.some(({ replacesOid }) => replacesOid === old.oid))
    return undefined;
  const name = yield* editor.freeName(table.schema, {
    table: old.name,
    columns: [],
    label: 'ccnew',
  });
  const builder = TableBuilder.change(table);
  const own = { oid: undefined, parentOid: undefined, comment: undefined, isClustered: undefined };
  const added = builder.addIndex({
    ...old,
    ...own,
    name,
    training,
    isBuilding: true,
    replacesOid: old.oid,
  });
  yield* editor.takeName(table.schema, name, { kind: 'index', id: table.id });
  yield* editor.write(builder.finish());
  yield* noteBuild(editor, { tableId: table.id, indexId: added.id });
  return added;
}

/** Gives the entries of a filled replacement to the index that it replaces, if that still exists, and drops the rest. */
export function finishReplacement(
  ports: RetrainingPorts,
  tableId: number,
  { id, training }: IndexDescriptor,
): Promise<void> {
  return change(ports, tableId, function* (editor, table): Steps<void> {
    const filled = table.indexes.find((each) => each.id === id);
    if (filled?.replacesOid === undefined) return;
    yield* wait(editor.ports.txn.delete(buildKey(tableId, id), undefined));
    const old = table.indexes.find(({ oid }) => oid === filled.replacesOid);
    const dropped = { ...filled, id: old?.id ?? id };
    const indexes = table.indexes.map((each) =>
      each === old ? { ...old, id, training } : each === filled ? dropped : each,
    );
    yield* dropIndex(editor, { ...table, indexes }, dropped);
  });
}

async function change<T>(
  ports: RetrainingPorts,
  tableId: number,
  edit: (editor: SchemaEditor, table: TableDescriptor) => Steps<T>,
): Promise<T | undefined> {
  for (let tries = 1; ; tries++) {
    ports.signal.throwIfAborted();
    try {
      return await changeTable(ports.kv, { tableId, lockTimeoutMs: LOCK_TIMEOUT_MS }, edit);
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'lock_timeout' || tries === LOCK_TRIES_MAX)
        throw error;
    } finally {
      ports.onChange();
    }
    await ports.sleep(LOCK_RETRY_MS);
  }
}

function listRowsOf(ports: RetrainingPorts, { prefix }: IndexCodec): Promise<number> {
  return scanning(ports, prefixSpan(prefix), function* (entries): Steps<number> {
    const sizes = new Map<string, number>();
    const yielder = new Yielder(ports);
    yield* eachPart(entries, ({ rows, from, to }) => {
      for (let at = from; at < to; at++) {
        const mark = rows.key(at).slice(prefix.length, prefix.length + LIST_MARK_BYTES);
        sizes.set(mark, (sizes.get(mark) ?? 0) + 1);
      }
      return yielder.after(to - from);
    });
    return Math.ceil(typicalSize([...sizes.values()]));
  });
}

async function scanning<T>(
  { kv, signal }: RetrainingPorts,
  span: Span,
  read: (cursor: KvCursor) => Steps<T>,
): Promise<T> {
  const txn = kv.begin({ txnMaxBytes: 1, signal });
  try {
    return await run(read(txn.scan(span, undefined)));
  } finally {
    txn.rollback();
  }
}
