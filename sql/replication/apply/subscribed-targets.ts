/** Resolves the tables that a publisher names to the local tables of a subscription. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { tablesOf } from '../../catalog/partitions/inheritance-tree.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { ColumnMapping } from './column-mapping.ts';
import type { SourceRelation } from './source-messages.ts';
import { TargetTable } from './target-table.ts';
import type { SubscribedTable } from '../../catalog/replication/subscription-rows.ts';
import { withTree } from './replica-writers.ts';
import type { WorkerSession } from './worker-session.ts';

export class SubscribedTargets {
  readonly #session: WorkerSession;
  /** For each subscribed table, the position of its initial copy. */
  readonly #copiedBelow: ReadonlyMap<number, bigint>;
  readonly #targets = new WeakMap<SourceRelation, TargetTable>();

  constructor(session: WorkerSession, tables: readonly SubscribedTable[]) {
    this.#session = session;
    const ready = tables.filter(({ state }) => state === 'r');
    this.#copiedBelow = new Map(ready.map(({ tableId, lsn }) => [tableId, lsn ?? 0n]));
  }

  /** Returns the local table with the relation's name, as the current transaction sees it. */
  *tableOf({ schema, name }: SourceRelation): Steps<TableDescriptor> {
    const table = yield* must(this.#session.ctx.block).catalog.inPath([schema], name);
    if (table !== undefined) this.#session.usedTables.add(table.id);
    if (table?.kind === 'table') return table;
    throw new SqlError(
      SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
      `logical replication target relation "${schema}.${name}" ${table === undefined ? 'does not exist' : 'is not a table'}`,
      {
        schema,
        table: name,
        hint: 'Create the table, and run ALTER SUBSCRIPTION ... REFRESH PUBLICATION.',
      },
    );
  }

  /** Whether the table is subscribed, and its initial copy does not contain this transaction. */
  receives(table: TableDescriptor, commitLsn: bigint): boolean {
    return commitLsn >= (this.#copiedBelow.get(table.id) ?? Infinity);
  }

  *targetOf(relation: SourceRelation, table: TableDescriptor): Steps<TargetTable> {
    const written = yield* withTree(this.#session.ctx, table);
    const known = this.#targets.get(relation);
    for (const { id } of tablesOf(written)) this.#session.usedTables.add(id);
    if (known?.table === table && known.tree === written.tree) return known;
    const target = new TargetTable(new ColumnMapping(relation, table), written.tree);
    this.#targets.set(relation, target);
    return target;
  }
}
