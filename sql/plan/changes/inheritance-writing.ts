/**
 * Writes through a table with partitions or inheritance children. Each descendant gets the same writer as in a
 * statement that targets it directly.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Change } from '../../algebra/change.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import type { Frame } from '../frame.ts';
import { txnOf } from '../frame.ts';
import type { RowShapes } from '../../exec/constraints/constraint-details.ts';
import { InheritanceWriter } from '../../exec/tables/inheritance-writer.ts';
import { checksKeys, checksNewRows } from '../../exec/constraints/referential-work.ts';
import type { RowWriter, TableWriter } from '../../exec/tables/table-writer.ts';
import type { ChangeScope } from '../../exec/triggers/statement-triggers.ts';
import { checksOf, type TableCheck } from '../../compile/table-checks.ts';
import { compiledChecks } from '../../exec/tables/row-entries.ts';
import { writerFor } from './change-writing.ts';
import type { ReferentialWork } from '../../exec/constraints/referential-work.ts';
import { checkNotRefused } from '../../exec/tables/refused-writes.ts';

/** Returns the inheritance tree that the change targets, or undefined if it targets a single table. */
export function treeOfChange(change: Change): Member | undefined {
  return change.kind === 'insert' ? change.tree : change.scan.tree;
}

export interface InheritanceChange {
  readonly tree: Member;
  readonly isOnlyInserting: boolean;
  /** True for ON CONFLICT DO UPDATE. */
  readonly isUpserting: boolean;
  readonly viewChecks: readonly TableCheck[];
  readonly shapes: RowShapes;
}

export function createInheritanceWriter(
  { tree, isOnlyInserting, isUpserting, viewChecks, shapes }: InheritanceChange,
  frame: Frame,
  references: ReferentialWork,
  scope: ChangeScope,
): RowWriter {
  const { execution } = frame;
  return new InheritanceWriter(tree, {
    txn: txnOf(frame),
    lock: execution.lock,
    format: execution.evalContext,
    shapes,
    scope,
    isInBlock: execution.isInBlock,
    checks: compiledChecks(viewChecks, frame),
    newRowId: () => execution.kv.uniqueInt(),
    count: (tableId, kind, rows) => execution.related.countChanges(tableId, kind, rows),
    *writerOf(table): Steps<TableWriter> {
      if (isUpserting) yield* checkNotRefused(txnOf(frame), table, 'update');
      const isLinked = isOnlyInserting ? checksNewRows(table) : checksKeys(table);
      const isWatched = isLinked || scope.watches(table);
      const watcher = isWatched ? yield* references.watcherOf(scope, table) : undefined;
      return writerFor(table, { checks: checksOf(table), shapes }, frame, watcher);
    },
  });
}
