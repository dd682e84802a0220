/**
 * Code shared by the plans of data-modifying statements: locating the target rows, creating row writers, and running
 * triggers and foreign key actions.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Assignment, Change } from '../../algebra/change.ts';
import { stepsOfChange } from '../../algebra/change-parts.ts';
import type { ColumnId } from '../../algebra/scalar.ts';
import type { Rel, ScanRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import { columnsIn, hasSubquery } from '../../algebra/walk.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { routineReadsOf } from '../execution.ts';
import type { Frame } from '../frame.ts';
import { txnOf } from '../frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import type { RowShapes } from '../../exec/constraints/constraint-details.ts';
import { ReferentialWork } from '../../exec/constraints/referential-work.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { RowWatcher, RowWriter } from '../../exec/tables/table-writer.ts';
import { TableWriter } from '../../exec/tables/table-writer.ts';
import type { Changed, TargetSlots } from './change-rows.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';
import type { ChangeScope, TableChange } from '../../exec/triggers/statement-triggers.ts';
import { type TriggerHost, isStatementError } from '../../exec/triggers/trigger-host.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import type { TableCheck } from '../../compile/table-checks.ts';
import { compiledChecks } from '../../exec/tables/row-entries.ts';
import type { SetWork } from './later-rows.ts';

export function compileSet(set: readonly Assignment[], env: RowEnv): SetWork[] {
  const offloads = mayOffload(set.map(({ expr }) => expr));
  return set.map(({ ordinal, expr }) => ({
    ordinal,
    value: env.compileOffloading(expr, offloads),
    hasSubquery: hasSubquery(expr),
  }));
}

export type WriterIn = (
  frame: Frame,
  work: ReferentialWork,
  scope: ChangeScope,
) => Steps<RowWriter>;

interface WatchedChange {
  readonly named: TableChange;
  readonly writerOf: WriterIn;
  readonly write: (frame: Frame, writer: RowWriter) => Steps<Changed>;
}

/**
 * Runs a change between its statement-level triggers, and then runs the queued foreign key actions and AFTER triggers.
 */
export function* withReferences(change: WatchedChange, frame: Frame): Steps<Changed> {
  const work = referentialWork(frame);
  const scope = work.scopeOf(change.named);
  frame.execution.firstWriteCount ??= work.ports.tables.triggers.writeCount;
  yield* scope.begin();
  const writing = change.write(frame, yield* change.writerOf(frame, work, scope));
  const { triggers } = work.ports.tables;
  scope.settlesLater =
    frame.execution.together === undefined &&
    frame.execution.isInterleaved === true &&
    isRewriteOn('keep inserts buffered');
  const changed = yield* scope.settlesLater ? thenSettle(writing, triggers) : writing;
  scope.end();
  if (frame.execution.together === undefined) yield* work.finish();
  return changed;
}

/** Writes the rows that BEFORE triggers have buffered. A duplicate key among them precedes an error of the change. */
function* thenSettle(writing: Steps<Changed>, triggers: TriggerHost): Steps<Changed> {
  let changed: Changed;
  try {
    changed = yield* writing;
  } catch (error) {
    if (isStatementError(error)) yield* triggers.settle();
    throw error;
  }
  yield* triggers.settle();
  return changed;
}

/** Describes the change for its triggers: the table, the events and the updated columns. */
export function tableChangeOf(change: Change): TableChange {
  const { table, tree } = change.kind === 'insert' ? change : change.scan;
  const steps = stepsOfChange(change);
  const set = steps.flatMap((step) => (step.kind === 'update' ? step.set : []));
  return {
    table,
    tree,
    events: EVENTS.filter((event) => steps.some(({ kind }) => kind === event)),
    columns: set.map(({ ordinal }) => must(table.columns[ordinal]).name),
    isMerge: change.kind === 'merge',
  };
}

const EVENTS = ['insert', 'update', 'delete'] as const;

export function referentialWork(frame: Frame): ReferentialWork {
  const { execution } = frame;
  const { signal, workMemBytes, lock, isInBlock, evalContext: ctx, related: tables } = execution;
  const { together } = execution;
  const work =
    together?.references ??
    new ReferentialWork({
      signal,
      workMemBytes,
      lock,
      isInBlock,
      ctx,
      tables,
      txn: txnOf(frame),
      reads: routineReadsOf(execution),
      hasSeveralChanges: together !== undefined,
      newRowId: () => execution.kv.uniqueInt(),
      pause: () => execution.pause(),
      slice: execution.slice,
      tally: execution.tally,
      memory: execution.memory,
      scratch: execution.scratch,
    });
  // The changes of one statement share this work, because constraints are checked against their combined result.
  if (together !== undefined) together.references = work;
  return work;
}

/** Checks whether the assignments write a referencing column of a foreign key. */
export function assignsForeignKey(table: TableDescriptor, set: readonly Assignment[]): boolean {
  return set.some(({ ordinal }) =>
    table.foreignKeys.some((key) => key.columnIds.includes(must(table.columns[ordinal]).id)),
  );
}

/** Checks whether the assignments write a column of the primary key or of an index. */
export function assignsIndexedColumn(table: TableDescriptor, set: readonly Assignment[]): boolean {
  const { primaryOrdinals, indexes } = codecOf(table);
  return set.some(
    ({ ordinal }) =>
      primaryOrdinals.includes(ordinal) ||
      indexes.some((index) => index.ordinals.includes(ordinal)),
  );
}

/** Whether the change may lock new unique keys. */
export function mayClaimKeys(change: Change): boolean {
  if (change.kind !== 'update') return change.kind !== 'delete';
  const { table } = change.scan;
  const { primaryOrdinals, indexes } = codecOf(table);
  const isInKey = (ordinal: number): boolean =>
    primaryOrdinals.includes(ordinal) ||
    indexes.some(({ index, ordinals }) => index.isUnique && ordinals.includes(ordinal));
  return change.set.some(({ ordinal }) => isInKey(ordinal));
}

/** Builds the source of a change with the columns that it needs, and locates the target table's columns in its rows. */
export function locatedSource(
  builder: PlanBuilder,
  change: Exclude<Change, { kind: 'insert' }>,
  needed: Set<ColumnId>,
): { readonly source: PlanNode; readonly env: RowEnv; readonly target: TargetSlots } {
  needed.add(change.scan.keyColumn.id);
  const given = outputIds(change.source);
  for (const { expr } of change.returning ?? []) columnsIn(expr, needed);
  for (const { column, of } of change.outcome?.old ?? [])
    if (needed.has(column.id)) needed.add(of.id);
  const wanted = new Set([...needed].filter((id) => given.has(id)));
  const source = builder.build(change.source, wanted);
  const env = builder.env(source.columns);
  return { source, env, target: targetSlots(change.scan, change.source, env) };
}

function isOneScan(rel: Rel): boolean {
  return rel.kind === 'filter' || rel.kind === 'lock' ? isOneScan(rel.input) : rel.kind === 'scan';
}

function targetSlots(scan: ScanRel, source: Rel, env: RowEnv): TargetSlots {
  return {
    columns: scan.columns.map((column) => env.slotOf(column.id) ?? -1),
    key: must(env.slotOf(scan.keyColumn.id)),
    mayRepeat: !isOneScan(source) || !isRewriteOn('distinct target rows'),
  };
}

/** The checks that written rows must satisfy, and how a failing row is shown in an error. */
export interface RowRules {
  readonly checks: readonly TableCheck[];
  readonly shapes: RowShapes | undefined;
}

export function writerFor(
  table: TableDescriptor,
  { checks, shapes }: RowRules,
  frame: Frame,
  watcher: RowWatcher | undefined,
): TableWriter {
  const { execution } = frame;
  return new TableWriter(table, {
    txn: txnOf(frame),
    lockGuard: execution.related.lockGuard,
    keyChanges: execution.related.keyChanges,
    transientRows: execution.related.transientRows,
    exclusionFilter: execution.related.exclusionFilter,
    lock: execution.lock,
    format: execution.evalContext,
    shapes,
    isInBlock: execution.isInBlock,
    watcher,
    yielding: execution,
    written: execution.together?.written,
    checks: compiledChecks(checks, frame),
  });
}
