/**
 * The initial copy of one table. It commits in batches, so its size is not limited by that of a transaction. Each batch
 * reads and writes the table's row count, and journals the keys that it inserts (SUB-2).
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { tableIdOf, tablePrefix } from '../../../base/kv/keyspace.ts';
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import { PublisherError } from '../../../base/publishers.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { type Key, spanContains } from '../../../base/span.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { tablesOf, isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { type SqlState, SQLSTATE } from '../../errors/sqlstate.ts';
import { newCopyCounts } from '../../exec/copy/copy-counts.ts';
import { copyFrom } from '../../exec/copy/copy-from.ts';
import { resolveCopyOptions } from '../../exec/copy/copy-options.ts';
import { ROWS_PER_WRITE, Yielder } from '../../exec/operator.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { RowChanger } from '../../exec/triggers/row-changer.ts';
import type { CopyOptions } from '../../parser/ast/ast-statement.ts';
import { ordinalsByName } from './column-mapping.ts';
import { type CopyJournal, JournalEntry } from '../../catalog/replication/copy-journal.ts';
import { malformed } from './source-messages.ts';
import type { SourceSnapshot } from './source-snapshot.ts';
import { type SubscriptionRun, SubscriptionStopped } from '../subscriptions/worker-api.ts';
import { containsObjectNames } from '../../types/sql-type.ts';
import { SessionEvalContext } from '../../session/evaluation/session-eval-context.ts';
import { execPorts } from '../../session/run/execution.ts';
import type { TransactionBlock } from '../../session/transaction/transaction-block.ts';
import { runsOf } from './change-applier.ts';
import { asOwnerOf, defaultsOf, ReplicaStatement, withTree } from './replica-writers.ts';
import { type WorkerSession, isPermanent } from './worker-session.ts';
import { defaultCopyOptions } from '../../parser/grammar/commands/copy.ts';
import { readAnywhere } from '../../catalog/store/catalog-reads.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The rows of an interrupted copy are read in groups of about this size before they are deleted. */
const UNDO_READ_BYTES = threshold('table-copier.UNDO_READ_BYTES', 2 << 20, 64);
const UNDO_READ_ROWS_MAX = threshold('table-copier.UNDO_READ_ROWS_MAX', 1000, 2);
const UNDO_READ_ROWS_FIRST = threshold('table-copier.UNDO_READ_ROWS_FIRST', 16, 1);
const NEWLINE = 0x0a;

const TEXT_OPTIONS: CopyOptions = { ...defaultCopyOptions(), format: 'text' };

interface Batch {
  readonly number: number;
  readonly rowsBefore: number;
  readonly pieces: Buffer[];
  rows: number;
  bytes: number;
}

export class TableCopier {
  readonly #session: WorkerSession;
  readonly #run: SubscriptionRun;
  readonly #table: TableDescriptor;
  readonly #journal: CopyJournal;

  constructor(session: WorkerSession, run: SubscriptionRun, table: TableDescriptor) {
    this.#session = session;
    this.#run = run;
    this.#table = table;
    this.#journal = run.rows.journalOf(table.id);
  }

  /** Deletes the rows that an interrupted copy has committed. */
  async undo(): Promise<void> {
    try {
      while (await this.#session.transaction((block) => this.#undoBatch(block)));
      reached('subscription: an interrupted copy was undone');
    } catch (error) {
      throw this.#stopping(error);
    }
  }

  async copy(snapshot: SourceSnapshot): Promise<void> {
    const { status } = this.#run;
    try {
      const published = snapshot.published(this.#table);
      const ordinals = ordinalsByName(this.#table, published.columns);
      const columns = published.columns.filter(
        (_, i) => this.#table.columns[ordinals[i] ?? 0]?.generatedSql === undefined,
      );
      let batch: Batch = { number: 0, rowsBefore: 0, pieces: [], rows: 0, bytes: 0 };
      for await (const piece of snapshot.rows(published, columns)) {
        for (let rest = piece; rest.length > 0;) {
          if (isFull(batch)) {
            await this.#commit(batch, columns, undefined);
            const rowsBefore = batch.rowsBefore + batch.rows;
            batch = { number: batch.number + 1, rowsBefore, pieces: [], rows: 0, bytes: 0 };
          }
          rest = fill(batch, rest);
          status.rowsCopying = batch.rows;
        }
      }
      await this.#commit(batch, columns, snapshot.lsn);
    } catch (error) {
      throw this.#stopping(error);
    } finally {
      status.rowsCopying = 0;
    }
  }

  /** `lsn` is set for the last batch. */
  async #commit(batch: Batch, columns: readonly string[], lsn: bigint | undefined): Promise<void> {
    await this.#session.transaction((block) => this.#writeBatch(block, batch, columns, lsn));
    this.#run.status.rowsCopying = 0;
  }

  *#writeBatch(
    block: TransactionBlock,
    batch: Batch,
    columns: readonly string[],
    lsn: bigint | undefined,
  ): Steps<void> {
    const { rows, token } = this.#run;
    const { txn } = block;
    const tableId = this.#table.id;
    yield* rows.requireClaim(txn, token);
    const stored = must(yield* rows.table(txn, tableId));
    if (stored.state === 'r' || stored.rowsCopied > batch.rowsBefore) return;
    const entry = lsn === undefined ? new JournalEntry(batch.number) : undefined;
    const table = yield* this.#session.ctx.related.byId(tableId);
    // The next run of the worker leaves the table out.
    if (table === undefined)
      throw new SqlError(SQLSTATE.QUERY_CANCELED, `table "${this.#table.name}" was dropped`);
    yield* asOwnerOf(this.#session.ctx, table, this.#insert(table, batch, columns, entry));
    yield* entry === undefined
      ? this.#journal.clear(txn, batch.number)
      : this.#journal.write(txn, entry);
    const state = lsn === undefined ? 'd' : 'r';
    yield* rows.writeTable(txn, {
      ...stored,
      state,
      lsn,
      rowsCopied: batch.rowsBefore + batch.rows,
    });
  }

  *#insert(
    table: TableDescriptor,
    batch: Batch,
    columns: readonly string[],
    entry: JournalEntry | undefined,
  ): Steps<void> {
    const { ctx } = this.#session;
    const written = yield* withTree(ctx, table);
    const ordinals = ordinalsByName(table, columns);
    const format = new SessionEvalContext(ctx);
    if (table.columns.some(({ type }) => containsObjectNames(type))) yield* format.findObjects();
    const firstLine = { linesBefore: batch.rowsBefore };
    const ports = { ...execPorts(ctx), format, warn: () => undefined };
    const count = yield* ReplicaStatement.run(ctx, undefined, function* (statement) {
      const writer = yield* statement.writerOf(written, ordinals);
      const defaults = defaultsOf(ctx, table, ordinals);
      const onInserted = entry && ((key: Key) => entry.add(key));
      const target = {
        writer,
        ordinals,
        defaults,
        where: undefined,
        triggers: ctx.triggers,
        counts: newCopyCounts('from'),
        onInserted,
      };
      return yield* copyFrom(
        target,
        streamOf(batch.pieces),
        { ...resolveCopyOptions(TEXT_OPTIONS, 'from'), ...firstLine },
        ports,
      );
    });
    if (written.tree === undefined) must(ctx.block).changes.add(table.id, 'insert', count);
  }

  /** Returns false once nothing is left to delete. */
  *#undoBatch({ txn }: TransactionBlock): Steps<boolean> {
    const { rows, token } = this.#run;
    yield* rows.requireClaim(txn, token);
    const stored = must(yield* rows.table(txn, this.#table.id));
    const keys = yield* this.#journal.pop(txn);
    if (keys === undefined && stored.rowsCopied > 0) yield* this.#requireEmpty(txn);
    // The count stays positive while copied rows remain, because a backup has only the count.
    const isLast = yield* this.#journal.isEmpty(txn);
    if (isLast) yield* rows.writeTable(txn, { ...stored, rowsCopied: 0 });
    for (const run of runsOf(keys?.sort() ?? [], (a, b) => tableIdOf(a) === tableIdOf(b))) {
      const storageId = must(tableIdOf(must(run[0])));
      const owner = isPartitioned(this.#table)
        ? (yield* readAnywhere(txn, storageId))?.descriptor
        : this.#table;
      const table = owner && (yield* this.#session.ctx.related.byId(owner.id));
      if (table === undefined) continue;
      // The table may have moved since the keys were written. TRUNCATE gives it another span.
      const [from, to] = [tablePrefix(storageId), tablePrefix(storageIdOf(table))];
      const live = run
        .map((key) => (to + key.slice(from.length)) as Key)
        .filter((key) => spanContains(codecOf(table).span, key));
      yield* asOwnerOf(this.#session.ctx, table, this.#delete(table, live));
    }
    return !isLast;
  }

  /** A restore brings back the rows of an unfinished copy, but not its journal. */
  *#requireEmpty(txn: KvTxn): Steps<void> {
    for (const table of tablesOf(yield* withTree(this.#session.ctx, this.#table))) {
      const { span, fence } = codecOf(table);
      const cursor = txn.scan(span, fence, { limit: 1 });
      const found = yield* wait(cursor.next());
      cursor.close();
      if (found === undefined) continue;
      const message = 'it was restored from a backup that was taken during its initial copy';
      throw new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message, {
        hint: 'Empty the table with TRUNCATE.',
      });
    }
  }

  #delete(table: TableDescriptor, keys: readonly Key[]): Steps<void> {
    const { ctx } = this.#session;
    const { txn } = must(ctx.block);
    const yielder = new Yielder(execPorts(ctx), ROWS_PER_WRITE);
    return ReplicaStatement.run(ctx, undefined, function* (statement) {
      const writer = yield* statement.writerOf({ table, tree: undefined }, []);
      for (let from = 0, count = UNDO_READ_ROWS_FIRST.value; from < keys.length;) {
        const group = keys.slice(from, (from += count));
        const changer = new RowChanger(writer, txn, ctx.triggers);
        const values = yield* wait(txn.getMany(group, codecOf(table).fence));
        for (const [i, key] of group.entries()) {
          const value = values[i];
          const read = value && { key, row: writer.rowOf({ key, value }) };
          if (read !== undefined && (yield* changer.mayRemove(read)))
            yield* wait(writer.remove(key, read.row));
        }
        const bytes = values.reduce((sum, value) => sum + (value?.length ?? 0), 1);
        count = Math.min(
          Math.ceil((count * UNDO_READ_BYTES.value) / bytes),
          2 * count,
          UNDO_READ_ROWS_MAX.value,
        );
        yield* yielder.after(group.length);
      }
    });
  }

  #stopping(thrown: unknown): unknown {
    // The publisher would fail at the same row again, for example at one that is not valid in its encoding.
    const isBadRow = thrown instanceof PublisherError && thrown.code.startsWith('22');
    const error = isBadRow ? new SqlError(thrown.code as SqlState, thrown.message) : thrown;
    if (!isPermanent(error)) return error;
    const { schema, name } = this.#table;
    const message = `could not copy table "${schema}.${name}": ${error.message}`;
    return new SubscriptionStopped(error.with({ message, schema, table: name }));
  }
}

function isFull({ bytes, rows }: Batch): boolean {
  return bytes >= bulkSizes.copyBatchBytes.value || rows >= bulkSizes.copyBatchRows.value;
}

/** Adds rows of `piece` to the batch until that is full, and returns the others. */
function fill(batch: Batch, piece: Buffer): Buffer {
  let end = 0;
  while (end < piece.length && !isFull(batch)) {
    const start = end;
    end = piece.indexOf(NEWLINE, start) + 1;
    if (end === 0) throw malformed('a row of COPY does not end');
    batch.rows++;
    batch.bytes += end - start;
  }
  batch.pieces.push(piece.subarray(0, end));
  return piece.subarray(end);
}

function streamOf(pieces: readonly Buffer[]): AsyncIterable<Buffer> {
  const iterator = pieces.values();
  return { [Symbol.asyncIterator]: () => ({ next: () => Promise.resolve(iterator.next()) }) };
}
