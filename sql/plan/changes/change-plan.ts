/**
 * Builds the plans for INSERT, UPDATE and DELETE. Sources, values and constraints are compiled once here and executed
 * by insert-rows.ts, update-rows.ts, delete-rows.ts and change-batches.ts.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type {
  Change,
  ConflictRule,
  DeleteChange,
  InsertChange,
  PolicyCheck,
  UpdateChange,
} from '../../algebra/change.ts';
import type { ChangeRel, Rel, ScanRel } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import {
  columnsIn,
  hasSubquery,
  mayBeObserved,
  relSeesOwnWrites,
  relsIn,
} from '../../algebra/walk.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import type { Operator } from '../../exec/operator.ts';
import { ChangeOperator } from '../../exec/operators/change-operator.ts';
import {
  checksKeys,
  checksNewRows,
  isReferredTo,
} from '../../exec/constraints/referential-work.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { RowWriter } from '../../exec/tables/table-writer.ts';
import type { Changed } from './change-rows.ts';
import type { ConflictWork, InsertWork } from './insert-rows.ts';
import type { DeleteWork } from './delete-rows.ts';
import type { UpdateWork } from './update-rows.ts';
import { insertRows } from './insert-rows.ts';
import { batchingOf, runDelete, runUpdate } from './change-batches.ts';
import type { Frame } from '../frame.ts';
import type { WriterIn } from './change-writing.ts';
import {
  compileSet,
  locatedSource,
  assignsIndexedColumn,
  assignsForeignKey,
  tableChangeOf,
  withReferences,
  writerFor,
} from './change-writing.ts';
import { buildMerge } from './build-merge.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';
import type { CompiledPolicy } from './policy-checks.ts';
import { compilePolicies } from './policy-checks.ts';
import { rowShapesOf } from './row-shapes.ts';
import { RowsOperator } from '../../exec/operators/row-operators.ts';
import { createInheritanceWriter, treeOfChange } from './inheritance-writing.ts';
import { wait } from '../../../base/steps.ts';
import { checksOf, type TableCheck } from '../../compile/table-checks.ts';
import { isTableOfView } from '../../catalog/tables/triggered-views.ts';
import { ViewWriter } from '../../exec/triggers/view-writer.ts';
import { usesCtid } from '../../binder/ctid-column.ts';
import { membersOf, tablesOf } from '../../catalog/partitions/inheritance-tree.ts';
import {
  type TableChange,
  concernsTriggers,
  hasDeleteTriggers,
} from '../../exec/triggers/statement-triggers.ts';
import { unlessCallingOut } from '../../exec/triggers/trigger-host.ts';
import { writesPlainly } from '../confinement.ts';
import { withRefusals } from './refused-changes.ts';
import { compileReturning, oldSlotsIn } from './row-outcome.ts';
import { revisionFormatOf } from '../../exec/operators/revision-operator.ts';
import { isPlainSource, mayBatchUpserts } from './upsert-batches.ts';
import { scalarsOfChange } from '../../algebra/change-parts.ts';
import { slotsOf } from '../../exec/tables/unfetched-values.ts';
import { mayBeLarge } from '../../rowcodec/row-value-read.ts';
import { insertsRowByRow } from './row-by-row.ts';

export interface ChangeNode {
  readonly source: PlanNode;
  readonly title: string;
  readonly details: readonly string[];
  /** True if the change fires no trigger, and has no foreign key or deferrable constraint to check. */
  readonly queuesNoEvents?: boolean;
  run(frame: Frame): Steps<Changed>;
}

/** A compiled data-modifying statement whose `RowWriter` has not been chosen yet. */
export interface ChangeParts extends Omit<ChangeNode, 'run' | 'queuesNoEvents'> {
  /** True if foreign keys must be checked or enforced. Meaningful only when a single table is changed. */
  readonly isLinked: boolean;
  readonly write: (frame: Frame, writer: RowWriter) => Steps<Changed>;
}

export function tableOf(change: Change): TableDescriptor {
  return change.kind === 'insert' ? change.table : change.scan.table;
}

export function buildChange(builder: PlanBuilder, change: Change): ChangeNode {
  const named = tableChangeOf(change);
  return withRefusals(buildWrites(builder, change, named), named, change.kind === 'insert');
}

function buildWrites(builder: PlanBuilder, change: Change, named: TableChange): ChangeNode {
  const table = tableOf(change);
  const tree = treeOfChange(change);
  builder.isRowByRow ||= relSeesOwnWrites(change.source);
  const ofViews = viewChecks(builder, change);
  const shapes = rowShapesOf(change);
  const rules = { checks: [...checksOf(table), ...ofViews], shapes };
  const { isLinked, write, ...node } = partsOf(builder, change);
  const runWith = (writerOf: WriterIn): ChangeNode['run'] => {
    const change = { named, writerOf, write };
    return (frame) => withReferences(change, frame);
  };
  if (isTableOfView(table)) {
    const run = runWith((_frame, _work, scope) => wait(new ViewWriter(table, scope)));
    return { ...node, run };
  }
  if (tree !== undefined) {
    const isOnlyInserting = change.kind === 'insert' && change.onConflict?.update === undefined;
    const family = {
      tree,
      isOnlyInserting,
      isUpserting: change.kind === 'insert' && !isOnlyInserting,
      viewChecks: ofViews,
      shapes,
    };
    const run = runWith((...given) => wait(createInheritanceWriter(family, ...given)));
    return { ...node, run };
  }
  const runWatched = runWith(function* (frame, work, scope): Steps<RowWriter> {
    return writerFor(table, rules, frame, yield* work.watcherOf(scope, table));
  });
  const isWatched = isLinked || concernsTriggers(named);
  const run: ChangeNode['run'] = (frame) => {
    // Triggers that do not fire still order the change among the statement's routines and other changes.
    const { together, isInterleaved } = frame.execution;
    return isWatched || (table.triggers !== undefined && (together !== undefined || isInterleaved))
      ? runWatched(frame)
      : write(frame, writerFor(table, rules, frame, undefined));
  };
  return {
    ...node,
    queuesNoEvents: !isWatched,
    run: (frame) => counted(run(frame), change, frame),
  };
}

function* counted(run: Steps<Changed>, change: Change, frame: Frame): Steps<Changed> {
  const changed = yield* run;
  const { count, updated = 0, deleted = 0 } = changed;
  const { related } = frame.execution;
  const { id } = tableOf(change);
  related.countChanges(
    id,
    change.kind === 'merge' ? 'insert' : change.kind,
    count - updated - deleted,
  );
  if (updated > 0) related.countChanges(id, 'update', updated);
  if (deleted > 0) related.countChanges(id, 'delete', deleted);
  return changed;
}

function partsOf(builder: PlanBuilder, change: Change): ChangeParts {
  switch (change.kind) {
    case 'insert':
      return buildInsert(builder, change);
    case 'update':
      return buildUpdate(builder, change);
    case 'delete':
      return buildDelete(builder, change);
    case 'merge':
      return buildMerge(builder, change);
  }
}

/** Builds the node for a data-modifying statement in WITH. */
export function buildChangeNode(builder: PlanBuilder, rel: ChangeRel): PlanNode {
  const node = buildChange(builder, rel.change);
  const { source, title, details } = node;
  return {
    columns: outputColumns(rel).map(({ id }) => id),
    rows: source.rows,
    isOrdered: false,
    title,
    details,
    children: [source],
    open: (frame) =>
      new ChangeOperator({
        run: (reader) => returning(node.run({ ...frame, reader })),
        hasTriggers: () => frame.execution.together?.references?.hasTriggers === true,
        unwritten: frame.execution.related.triggers.unwritten,
      }),
  };
}

function* returning(run: Steps<Changed>): Steps<Changed['rows']> {
  return (yield* run).rows;
}

/** Compiles the WITH CHECK OPTION conditions of views. They run after the table's own check constraints. */
function viewChecks(builder: PlanBuilder, change: Change): readonly TableCheck[] {
  if (!('viewChecks' in change) || change.viewChecks.length === 0) return [];
  const columns = change.kind === 'insert' ? change.columns : change.scan.columns;
  const env = builder.env(columns.map(({ id }) => id));
  return change.viewChecks.map(({ view, condition }) => {
    return { name: view, condition: env.compile(condition), isOfView: true };
  });
}

function buildInsert(builder: PlanBuilder, change: InsertChange): ChangeParts {
  const { table, returning } = change;
  const source = builder.build(change.source);
  const env = builder.env(source.columns);
  const rowEnv = builder.env(change.columns.map((column) => column.id));
  const returnsCtid = returning?.some(({ expr }) => usesCtid(expr, change)) === true;
  const returned = [...change.columns, ...(returnsCtid ? [change.keyColumn] : [])];
  const ofProposed = change.policyChecks.filter(
    ({ isOfView }) => change.onConflict === undefined || isOfView !== true,
  );
  const work: InsertWork = {
    values: change.values.map((value) => (value === undefined ? undefined : env.compile(value))),
    conflict:
      change.onConflict === undefined
        ? undefined
        : compileConflict(builder, change, change.onConflict),
    returning: compileReturning(
      builder,
      change,
      returned.map(({ id }) => id),
    ),
    oldSlots: change.outcome?.old.map((_, slot) => slot),
    returnsCtid,
    policies: compilePolicies(ofProposed, rowEnv, rowShapesOf(change).insert),
    hasSubqueries: scalarsOfChange(change).some(hasSubquery),
    flushesEachBatch: change.onConflict !== undefined && !isPlainSource(change),
    isRowByRow: insertsRowByRow(change),
    mayBatchUpserts: mayBatchUpserts(change),
    bufferedTable: writesPlainly(change) ? unlessCallingOut(table) : undefined,
  };
  // An inserted row can only reference other rows. A row that ON CONFLICT updates may also be referenced by others.
  const isLinked = work.conflict === undefined ? checksNewRows(table) : checksKeys(table);
  return {
    source,
    title: `Insert on ${table.name}`,
    details: change.onConflict === undefined ? [] : ['On Conflict'],
    isLinked,
    write: (frame, writer) => insertRows(source.open(frame), work, writer, frame),
  };
}

function compileConflict(
  builder: PlanBuilder,
  change: InsertChange,
  { arbiters, update, looksFirst = false }: ConflictRule,
): ConflictWork {
  const rowEnv = builder.env(change.columns.map((column) => column.id));
  const ofViews = change.policyChecks.filter(({ isOfView }) => isOfView === true);
  const ofInserted = compilePolicies(ofViews, rowEnv, rowShapesOf(change).insert);
  if (update === undefined) return { arbiters, looksFirst, ofInserted, update: undefined };
  const columns = [...change.columns, ...update.excluded].map((column) => column.id);
  if (update.revision !== undefined) columns.push(update.revision.id);
  const env = builder.env(columns);
  const policiesWhere = (isSelected: (check: PolicyCheck) => boolean): CompiledPolicy[] =>
    compilePolicies(update.policyChecks.filter(isSelected), rowEnv, rowShapesOf(change).update);
  return {
    arbiters,
    looksFirst,
    ofInserted,
    update: {
      fetched: slotsOf(change.columns).filter(
        ({ slot, type }) =>
          mayBeLarge(type) && !builder.found.isUnread(must(change.columns[slot]).id),
      ),
      readsRevision: update.revision !== undefined,
      revisionFormat: revisionFormatOf(update.revision ?? change.outcome?.old.at(-1)?.of),
      set: compileSet(update.set, env),
      where: update.where === undefined ? undefined : env.compile(update.where),
      ofOld: policiesWhere(({ subject }) => subject !== 'new row'),
      ofNew: policiesWhere(({ subject, isOfView }) => subject === 'new row' && isOfView !== true),
      ofWritten: policiesWhere(
        ({ subject, isOfView }) => subject === 'new row' && isOfView === true,
      ),
    },
  };
}

function buildUpdate(builder: PlanBuilder, change: UpdateChange): ChangeParts {
  const { scan, returning } = change;
  // An update rewrites the whole row, so it needs all columns.
  const needed = new Set(scan.columns.map((column) => column.id));
  for (const { expr } of change.set) columnsIn(expr, needed);
  const { source, env, target } = locatedSource(builder, change, needed);
  const set = compileSet(change.set, env);
  const work: UpdateWork = {
    target,
    set,
    keysBySubquery: set.filter((_, i) => {
      const assignment = must(change.set[i]);
      const { expr } = assignment;
      return (
        hasSubquery(expr) && !mayBeObserved(expr) && assignsIndexedColumn(scan.table, [assignment])
      );
    }),
    policies: compilePolicies(
      change.policyChecks,
      builder.env(scan.columns.map((column) => column.id)),
      rowShapesOf(change).update,
    ),
    hasSubqueries: scalarsOfChange(change).some(hasSubquery),
    returning: compileReturning(builder, change, source.columns),
    oldSlots: oldSlotsIn(change, source.columns),
    returnsCtid: returning?.some(({ expr }) => usesCtid(expr, scan)) === true,
  };
  const { table } = scan;
  // Referenced columns always have a unique index, so an update that changes them also sets `isMoving`.
  const isMoving = assignsIndexedColumn(table, change.set);
  const isLinked = assignsForeignKey(table, change.set) || (isMoving && checksKeys(table));
  const batching = batchingOf(change, source);
  return {
    source,
    details: [],
    title: `Update on ${table.name}`,
    isLinked,
    write: (frame, writer) =>
      runUpdate({ source: source.open(frame), batching, writer, frame }, work),
  };
}

/** A deletion reads the indexed columns, and the primary key if other rows may reference it. Triggers need all. */
function ordinalsToDelete(scan: ScanRel): readonly number[] {
  const { table, tree, columns } = scan;
  if (tablesOf(scan).some(hasDeleteTriggers)) return [...columns.keys()];
  const ordinalsOf = (each: TableDescriptor): number[] => {
    const { indexes, primaryOrdinals } = codecOf(each);
    return [...(isReferredTo(each) ? primaryOrdinals : []), ...indexes.flatMap((i) => i.ordinals)];
  };
  if (tree === undefined) return ordinalsOf(table);
  return membersOf(tree)
    .flatMap((member) => ordinalsOf(member.table).map((i) => must(member.ordinals[i])))
    .filter((ordinal) => ordinal >= 0);
}

function buildDelete(builder: PlanBuilder, change: DeleteChange): ChangeParts {
  const { scan, returning } = change;
  const { table } = scan;
  const isLinked = isReferredTo(table);
  const needed = new Set(ordinalsToDelete(scan).map((ordinal) => must(scan.columns[ordinal]).id));
  const { source, env, target } = locatedSource(builder, change, needed);
  const work: DeleteWork = {
    target,
    hasSubqueries: returning?.some(({ expr }) => hasSubquery(expr)) === true,
    returning: returning && env.compileAllOffloading(returning.map(({ expr }) => expr)),
  };
  const batching = batchingOf(change, source);
  return {
    source,
    details: [],
    title: `Delete on ${table.name}`,
    isLinked,
    write: (frame, writer) =>
      runDelete({ source: source.open(frame), batching, writer, frame }, work),
  };
}

/** Returns the scans of user tables in a relation, which are the plan's dependencies. */
export function scansIn(rel: Rel): ScanRel[] {
  return relsIn(rel).flatMap((part) => {
    return part.kind === 'scan' && !isSystemRelation(part.table) ? [part] : [];
  });
}

export function returnedRows({ rows }: Changed): Operator {
  return rows?.reader() ?? new RowsOperator([]);
}
