/**
 * The row writers of a subscription's worker. They enforce constraints and maintain indexes like those of any
 * statement. Statement-level triggers do not fire.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { ownerOf } from '../../catalog/roles/role-privileges.ts';
import { isCheckedAfterwards } from '../../catalog/tables/exclusion.ts';
import { defaultSqlOf } from '../../catalog/types/embedded-types.ts';
import { currentPartitionTree } from '../../exec/constraints/partition-references.ts';
import type { ReferentialWork } from '../../exec/constraints/referential-work.ts';
import type { CopyTarget } from '../../exec/copy/copy-from.ts';
import { InheritanceWriter } from '../../exec/tables/inheritance-writer.ts';
import type { RowWriter, WriterPorts } from '../../exec/tables/table-writer.ts';
import { TableWriter } from '../../exec/tables/table-writer.ts';
import type { TriggerEvent } from '../../parser/ast/ast-routine.ts';
import { firesInReplicaRole } from './target-table.ts';
import { SessionEvalContext } from '../../session/evaluation/session-eval-context.ts';
import { lockOptions } from '../../session/run/execution.ts';
import type { SessionContext } from '../../session/state/session-context.ts';
import { withReferentialWork } from '../../session/statements/deferred-checks.ts';

export interface WrittenTable {
  readonly table: TableDescriptor;
  /** The partition tree, if the table is partitioned. */
  readonly tree: Member | undefined;
}

/** The events of a statement that may write in every way. */
const EVENTS: readonly TriggerEvent[] = ['insert', 'update', 'delete'];

/** The writers of one statement. Its AFTER triggers and exclusion checks run when it ends. */
export class ReplicaStatement {
  readonly #ctx: SessionContext;
  readonly #work: ReferentialWork;
  readonly #reads: WriterPorts['reads'];
  readonly #writers = new Map<WrittenTable, RowWriter>();

  private constructor(ctx: SessionContext, work: ReferentialWork, reads: WriterPorts['reads']) {
    this.#ctx = ctx;
    this.#work = work;
    this.#reads = reads;
  }

  static run<T>(
    ctx: SessionContext,
    reads: WriterPorts['reads'],
    write: (statement: ReplicaStatement) => Steps<T>,
  ): Steps<T> {
    return withReferentialWork(ctx, must(ctx.block), (work) =>
      ctx.routines.around([], new ReplicaStatement(ctx, work, reads).#run(write)),
    );
  }

  *#run<T>(write: (statement: ReplicaStatement) => Steps<T>): Steps<T> {
    const result = yield* write(this);
    yield* this.#work.finish();
    return result;
  }

  /** `ordinals` are the columns that the publisher sends, for UPDATE OF triggers. */
  *writerOf(written: WrittenTable, ordinals: readonly number[]): Steps<RowWriter> {
    const known = this.#writers.get(written);
    if (known !== undefined) return known;
    const writer = yield* this.#newWriter(written, ordinals);
    this.#writers.set(written, writer);
    return writer;
  }

  *#newWriter({ table, tree }: WrittenTable, ordinals: readonly number[]): Steps<RowWriter> {
    const [ctx, work] = [this.#ctx, this.#work];
    const { txn, changes } = must(ctx.block);
    const columns = ordinals.map((ordinal) => must(table.columns[ordinal]).name);
    const scope = work.scopeOf({
      table: withRowTriggersOnly(table),
      tree,
      events: EVENTS,
      columns,
    });
    yield* scope.begin();
    const shape = { table, supplied: columns };
    const format = work.ports.ctx;
    const { lockGuard, transientRows } = ctx.related;
    const ports = {
      txn,
      reads: this.#reads,
      lock: lockOptions(ctx),
      format,
      isInBlock: false,
      lockGuard,
      transientRows,
    };
    const shapes = { insert: shape, update: shape };
    const writerOf = function* (each: TableDescriptor): Steps<TableWriter> {
      const isWatched = firesInReplicaRole(each) || each.indexes.some(isCheckedAfterwards);
      const watcher = isWatched ? yield* work.watcherOf(scope, each) : undefined;
      return new TableWriter(each, {
        ...ports,
        shapes,
        checks: ctx.related.checksOf(each, format),
        watcher,
      });
    };
    if (tree === undefined) return yield* writerOf(table);
    return new InheritanceWriter(tree, {
      ...ports,
      shapes,
      scope,
      checks: [],
      writerOf,
      newRowId: () => ctx.shared.kv.uniqueInt(),
      count: (tableId, kind, rows) => changes.add(tableId, kind, rows),
    });
  }
}

export function* withTree(ctx: SessionContext, table: TableDescriptor): Steps<WrittenTable> {
  if (!isPartitioned(table)) return { table, tree: undefined };
  return { table, tree: yield* currentPartitionTree(table, ctx.related, must(ctx.block).txn) };
}

/** Returns the defaults of the columns that the publisher does not send. Each must run within `evaluating`. */
export function defaultsOf(
  ctx: SessionContext,
  table: TableDescriptor,
  sent: readonly number[],
): CopyTarget['defaults'] {
  const evalContext = new SessionEvalContext(ctx);
  return table.columns.flatMap((column, ordinal) => {
    if (sent.includes(ordinal) || column.generatedSql !== undefined) return [];
    if (column.isHidden) return [{ ordinal, evaluate: () => ctx.shared.kv.uniqueInt() }];
    const sql = defaultSqlOf(column);
    if (sql === undefined) return [];
    const computed = ctx.shared.planner.columnDefault(sql, column.type, column.defaultTypes);
    return [{ ordinal, evaluate: () => computed(evalContext) }];
  });
}

/**
 * Runs `steps` as the table's owner, so that the functions in its checks and defaults do not get the privileges of the
 * subscription's owner.
 */
export function asOwnerOf<T>(
  ctx: SessionContext,
  table: TableDescriptor,
  steps: Steps<T>,
): Steps<T> {
  return ownerOf(table) === ctx.settings.config.user.oid ? steps : asOtherOwner(ctx, table, steps);
}

function* asOtherOwner<T>(ctx: SessionContext, table: TableDescriptor, steps: Steps<T>): Steps<T> {
  const leave = yield* ctx.triggers.asOwnerOf(table);
  try {
    return yield* steps;
  } finally {
    leave();
  }
}

function withRowTriggersOnly(table: TableDescriptor): TableDescriptor {
  if (table.triggers?.some(({ isForEachRow }) => !isForEachRow) !== true) return table;
  return { ...table, triggers: table.triggers.filter(({ isForEachRow }) => isForEachRow) };
}
