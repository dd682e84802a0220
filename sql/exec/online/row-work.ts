/**
 * Two variants of `TableRewrite` for a statement that may run online. `SmallRewrite` does the work in the transaction,
 * but stops if there is too much. `RowWork` only records the work, for table-copy.ts to do.
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { LockOptions } from '../../../base/kv/kv-txn.ts';
import { NO_STEPS, type Steps } from '../../../base/steps.ts';
import type {
  IndexDescriptor,
  TableDescriptor,
  VectorTraining,
} from '../../catalog/descriptors.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { eachPart } from '../tables/packed-parts.ts';
import type { ForeignKeyCheck } from '../tables/schema-rows.ts';
import { TableRewrite, type RewritePorts } from '../tables/table-rewrite.ts';
import { NeedsOneTransaction } from './copy-ports.ts';

export class TooManyRows extends Error {
  override readonly name = 'TooManyRows';
}

type RowChange = (row: Row) => Datum[];

/** One step of the work on each row. `table` describes the rows that it takes. */
export type RowStep =
  | {
      readonly kind: 'rewrite';
      readonly table: TableDescriptor;
      readonly to: TableDescriptor;
      readonly change: RowChange;
      readonly isConverting: boolean;
    }
  | {
      readonly kind: 'check';
      readonly table: TableDescriptor;
      readonly name: string;
      readonly verify: (row: Row) => void;
      /** The columns of `table` whose large values it needs. */
      readonly ordinals: readonly number[];
    };

export interface TableWork {
  /** A version of the table that can read the committed rows. */
  readonly source: TableDescriptor;
  readonly steps: RowStep[];
  /** The ids of the new indexes. */
  readonly filled: Set<number>;
}

function hasStoredRows(table: TableDescriptor): boolean {
  return !isPartitioned(table) && !isTemporary(table);
}

/** Throws `TooManyRows` before it starts on a table that brings the statement above `onlineRowsMin` rows. */
export class SmallRewrite extends TableRewrite {
  readonly #counted = new Set<number>();
  readonly #mayStop: () => boolean;
  #rowCount = 0;

  constructor(ports: RewritePorts, mayStop: () => boolean) {
    super(ports);
    this.#mayStop = mayStop;
  }

  get hasRows(): boolean {
    return this.#rowCount > 0;
  }

  override *fillIndex(table: TableDescriptor, index: IndexDescriptor): Steps<void> {
    yield* this.#admit(table);
    yield* super.fillIndex(table, index);
  }

  override *rewrite(
    from: TableDescriptor,
    to: TableDescriptor,
    change: RowChange,
    isConverting: boolean,
  ): Steps<void> {
    yield* this.#admit(from);
    yield* super.rewrite(from, to, change, isConverting);
  }

  override *copyRows(table: TableDescriptor, tableId: number): Steps<void> {
    yield* this.#admit(table);
    yield* super.copyRows(table, tableId);
  }

  protected override *lockForTraining(table: TableDescriptor, lock: LockOptions): Steps<void> {
    yield* super.lockForTraining(table, lock);
    yield* this.#admit(table);
  }

  *#admit(table: TableDescriptor): Steps<void> {
    if (!hasStoredRows(table) || this.#counted.has(table.id) || !this.#mayStop()) return;
    this.#counted.add(table.id);
    const limit = bulkSizes.onlineRowsMin.value + 1 - this.#rowCount;
    let count = 0;
    yield* eachPart(this.scanKeys(table, limit), ({ from, to }) => {
      count += to - from;
      return NO_STEPS;
    });
    this.#rowCount += count;
    if (this.#rowCount > bulkSizes.onlineRowsMin.value) throw new TooManyRows();
  }
}

/** The centroids that the first run of a statement has computed, by table id and index name. */
export type Trainings = Map<string, VectorTraining | undefined>;

export class RowWork extends TableRewrite {
  /** By table id, in the order of the statement. */
  readonly tables = new Map<number, TableWork>();
  readonly clones: { readonly table: TableDescriptor; readonly tableId: number }[] = [];
  readonly foreignKeys: ForeignKeyCheck[] = [];
  readonly #trainings: Trainings;

  constructor(ports: RewritePorts, trainings: Trainings) {
    super(ports);
    this.#trainings = trainings;
  }

  /** A later run must get the centroids that the copy was filled with, even if rows have changed. */
  override *train(
    table: TableDescriptor,
    index: IndexDescriptor,
    lock: LockOptions | undefined,
  ): Steps<VectorTraining | undefined> {
    const key = `${table.id} ${index.name}`;
    if (!this.#trainings.has(key))
      this.#trainings.set(
        key,
        yield* super.train(table, index, hasStoredRows(table) ? undefined : lock),
      );
    return this.#trainings.get(key);
  }

  override *fillIndex(table: TableDescriptor, index: IndexDescriptor): Steps<void> {
    if (hasStoredRows(table)) this.#workOn(table).filled.add(index.id);
    else yield* super.fillIndex(table, index);
  }

  override *rewrite(
    table: TableDescriptor,
    to: TableDescriptor,
    change: RowChange,
    isConverting: boolean,
  ): Steps<void> {
    if (hasStoredRows(table))
      this.#workOn(table).steps.push({ kind: 'rewrite', table, to, change, isConverting });
    else yield* super.rewrite(table, to, change, isConverting);
  }

  override *copyRows(table: TableDescriptor, tableId: number): Steps<void> {
    if (hasStoredRows(table)) this.clones.push({ table, tableId });
  }

  override *verifyColumn(
    table: TableDescriptor,
    ordinal: number,
    verify: (value: Datum) => void,
  ): Steps<void> {
    if (!hasStoredRows(table)) return yield* super.verifyColumn(table, ordinal, verify);
    const { name } = must(table.columns[ordinal]);
    this.#workOn(table).steps.push({
      kind: 'check',
      table,
      name,
      verify: (row) => verify(row[ordinal] ?? null),
      ordinals: [ordinal],
    });
  }

  protected override *verifyRows(
    table: TableDescriptor,
    name: string,
    verify: (row: Row) => void,
    ordinals: Iterable<number> = table.columns.keys(),
  ): Steps<void> {
    if (!hasStoredRows(table)) return yield* super.verifyRows(table, name, verify, ordinals);
    this.#workOn(table).steps.push({ kind: 'check', table, name, verify, ordinals: [...ordinals] });
  }

  override *verifyForeignKey(check: ForeignKeyCheck): Steps<void> {
    if (hasStoredRows(check.table)) this.foreignKeys.push(check);
    else yield* super.verifyForeignKey(check);
  }

  override *allRowsSatisfy(table: TableDescriptor, holds: (row: Row) => boolean): Steps<boolean> {
    // The caller needs the answer now, but the rewritten rows do not exist yet.
    if (this.tables.get(table.id)?.steps.some(({ kind }) => kind === 'rewrite') === true)
      throw new NeedsOneTransaction();
    return yield* super.allRowsSatisfy(table, holds);
  }

  override isEmpty(table: TableDescriptor): Steps<boolean> {
    return super.isEmpty(this.tables.get(table.id)?.source ?? table);
  }

  #workOn(table: TableDescriptor): TableWork {
    return this.tables.getOrInsertComputed(table.id, () => ({
      source: table,
      steps: [],
      filled: new Set(),
    }));
  }
}
