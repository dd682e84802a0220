/**
 * Builds the plans for INSERT, UPDATE and DELETE. Sources, values and constraints are compiled once here and executed
 * by change-rows.ts.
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
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import type { ChangeRel, Rel, ScanRel } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import { columnsIn, hasSubquery, mayWait, relsIn } from '../../algebra/walk.ts';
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
import type { RowWriter, TableWriter } from '../../exec/tables/table-writer.ts';
import type { Changed, ConflictWork, DeleteWork, InsertWork, UpdateWork } from './change-rows.ts';
import { deleteRows, insertRows, updateRows } from './change-rows.ts';
import type { Frame } from '../frame.ts';
import type { TableCheck, WriterIn, WriterOf, RowRules } from './change-writing.ts';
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
import type { BufferedInsert } from '../points/point-plan.ts';
import { planRowInsert } from '../points/point-insert.ts';
import type { PlannedWrite } from '../statement-planner.ts';
import type { CompiledPolicy } from './policy-checks.ts';
import { compilePolicies } from './policy-checks.ts';
import { rowShapesOf } from './row-shapes.ts';
import {
  bufferedInsert,
  plannedProgram,
  pointDelete,
  pointUpdate,
  pointUpsert,
} from '../points/point-plan.ts';
import { isBeforeRow, pointTriggers, triggersOfChange } from '../points/point-triggers.ts';
import { RowsOperator } from '../../exec/operators/row-operators.ts';
import { createInheritanceWriter, treeOfChange } from './inheritance-writing.ts';
import { wait } from '../../../base/steps.ts';
import { fencedBy } from '../../catalog/tables/fenced-by.ts';
import { isTableOfView } from '../../catalog/tables/triggered-views.ts';
import { ViewWriter } from '../../exec/triggers/view-writer.ts';
import { usesCtid } from '../../binder/ctid-column.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import { notSupported } from '../../errors/sql-error.ts';
import type { TableChange } from '../../exec/triggers/statement-triggers.ts';
import { withRefusals } from './refused-changes.ts';

export interface ChangeNode {
  readonly source: PlanNode;
  readonly title: string;
  readonly details: readonly string[];
  run(frame: Frame): Steps<Changed>;
  /** Set if the statement changes at most one row, and can run without operators. */
  readonly point: PlannedWrite | undefined;
  /** Set for an INSERT of one row. It may be used only if the plan has `isBareInsert`. */
  readonly buffered?: BufferedInsert | undefined;
}

/** A compiled data-modifying statement whose `RowWriter` has not been chosen yet. */
export interface ChangeParts extends Omit<ChangeNode, 'run'> {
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
  const ofViews = viewChecks(builder, change);
  const shapes = rowShapesOf(change);
  const rules = { checks: [...builder.checksOf(table), ...ofViews], shapes };
  const { isLinked, write, ...parts } = partsOf(builder, change, rules);
  // A row program may run at a leader, which does not know the transaction's fencing tokens.
  const node = fencedBy(table) === undefined ? parts : { ...parts, point: undefined };
  const runWith = (writerOf: WriterIn): ChangeNode['run'] => {
    const change = { named, writerOf, write };
    return (frame) => withReferences(change, frame);
  };
  if (isTableOfView(table)) {
    const run = runWith((_frame, _work, scope) => wait(new ViewWriter(table, scope)));
    return { ...node, point: undefined, run };
  }
  if (tree !== undefined) {
    const isOnlyInserting = change.kind === 'insert' && change.onConflict?.update === undefined;
    const family = {
      tree,
      isOnlyInserting,
      isUpserting: change.kind === 'insert' && !isOnlyInserting,
      checksOf: builder.checksOf,
      viewChecks: ofViews,
      shapes,
    };
    const run = runWith((...given) => wait(createInheritanceWriter(family, ...given)));
    return { ...node, point: undefined, run };
  }
  if (!isLinked && table.triggers === undefined) {
    const run = (frame: Frame): Steps<Changed> =>
      write(frame, writerFor(table, rules, frame, undefined));
    return { ...node, run: (frame) => counted(run(frame), table, frame) };
  }
  const run = runWith(function* (frame, work, scope): Steps<RowWriter> {
    return writerFor(table, rules, frame, yield* work.watcherOf(scope, table));
  });
  // The row program of an UPDATE fires its triggers itself.
  const isPoint = change.kind === 'update' || triggersOfChange(named).length === 0;
  return {
    ...node,
    point: isPoint ? node.point : undefined,
    run: (frame) => counted(run(frame), table, frame),
  };
}

function* counted(run: Steps<Changed>, { id }: TableDescriptor, frame: Frame): Steps<Changed> {
  const changed = yield* run;
  frame.execution.related.countChanges(id, changed.count);
  return changed;
}

function partsOf(builder: PlanBuilder, change: Change, rules: RowRules): ChangeParts {
  switch (change.kind) {
    case 'insert':
      return buildInsert(builder, change, rules);
    case 'update':
      return buildUpdate(builder, change, rules);
    case 'delete':
      return buildDelete(builder, change, { ...rules, checks: [] });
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

function buildInsert(builder: PlanBuilder, change: InsertChange, rules: RowRules): ChangeParts {
  const { table, returning } = change;
  builder.feedsInsert = true;
  const source = builder.build(change.source);
  const env = builder.env(source.columns);
  const rowEnv = builder.env(change.columns.map((column) => column.id));
  const returnsCtid = returning?.some(({ expr }) => usesCtid(expr, change)) === true;
  const returnedEnv = returnsCtid
    ? builder.env([...change.columns, change.keyColumn].map((column) => column.id))
    : rowEnv;
  const work: InsertWork = {
    values: change.values.map((value) => (value === undefined ? undefined : env.compile(value))),
    conflict:
      change.onConflict === undefined
        ? undefined
        : compileConflict(builder, change, change.onConflict),
    returning: returning && returnedEnv.compileAllOffloading(returning.map(({ expr }) => expr)),
    returnsCtid,
    policies: compilePolicies(change.policyChecks, rowEnv, rowShapesOf(change).insert),
    isSelfReading:
      change.policyChecks.some(({ condition }) => hasSubquery(condition)) ||
      relsIn(change.source).some((rel) => rel.kind === 'scan' && mayShareRows(rel.table, table)),
    // With ON CONFLICT, the resulting row is known only when it is written, so RETURNING cannot be evaluated early.
    isReading:
      change.onConflict === undefined && returning?.some(({ expr }) => hasSubquery(expr)) === true,
  };
  requireKeyKnown(change.tree, work);
  const writerOf: WriterOf = (frame) => writerFor(table, rules, frame, undefined);
  // An inserted row can only reference other rows. A row that ON CONFLICT updates may also be referenced by others.
  const isLinked = work.conflict === undefined ? checksNewRows(table) : checksKeys(table);
  return {
    source,
    title: `Insert on ${table.name}`,
    details: change.onConflict === undefined ? [] : ['On Conflict'],
    point:
      work.conflict === undefined
        ? planRowInsert(builder, change, work, writerOf)
        : isLinked
          ? undefined
          : planRowUpsert(change, source, work, writerOf),
    buffered: source.point && bufferedInsert(source.point, work, writerOf),
    isLinked,
    write: (frame, writer) => insertRows(source.open(frame), work, writer, frame),
  };
}

/** Subqueries make RETURNING run before the row is written, when its key in a partition or child table is unknown. */
function requireKeyKnown(tree: Member | undefined, work: InsertWork | UpdateWork): void {
  if (tree === undefined || !work.returnsCtid || !work.isReading) return;
  throw notSupported(
    'RETURNING ctid together with a subquery is not supported on a table with partitions or children',
  );
}

function mayShareRows(a: TableDescriptor, b: TableDescriptor): boolean {
  return a.id === b.id || (a.family !== undefined && b.family !== undefined);
}

function mayWaitIn(items: readonly { readonly expr: Scalar }[] = []): boolean {
  return items.some(({ expr }) => mayWait(expr));
}

function planRowUpsert(
  { table, values, returning, onConflict }: InsertChange,
  { point }: PlanNode,
  work: InsertWork,
  writerOf: (frame: Frame) => TableWriter,
): PlannedWrite | undefined {
  const waits = values.some((value) => value !== undefined && mayWait(value));
  const isPlain = !mayWaitIn(returning) && work.policies.length === 0 && !work.isSelfReading;
  if (point === undefined || !isPlain || waits || onConflict === undefined) return undefined;
  const { arbiters, update } = onConflict;
  const isByKey = arbiters === undefined || arbiters.has(table.primary.id);
  const hasOthers = table.indexes.some((index) => index.isUnique);
  if (!table.hasPrimaryKey || !isByKey || hasOthers || onConflict.looksFirst === true)
    return undefined;
  if (update !== undefined) {
    const scalars = update.set.map(({ expr }) => expr);
    if (update.where !== undefined) scalars.push(update.where);
    if (scalars.some(mayWait) || assignsIndexedColumn(table, update.set)) return undefined;
  }
  return plannedProgram(pointUpsert(point, work, must(work.conflict), writerOf), table, 'insert');
}

function compileConflict(
  builder: PlanBuilder,
  change: InsertChange,
  { arbiters, update, looksFirst = false }: ConflictRule,
): ConflictWork {
  if (update === undefined) return { arbiters, looksFirst, update: undefined };
  const columns = [...change.columns, ...update.excluded].map((column) => column.id);
  if (update.revision !== undefined) columns.push(update.revision.id);
  const env = builder.env(columns);
  const rowEnv = builder.env(change.columns.map((column) => column.id));
  const policiesWhere = (isMeant: (check: PolicyCheck) => boolean): CompiledPolicy[] =>
    compilePolicies(update.policyChecks.filter(isMeant), rowEnv, rowShapesOf(change).update);
  return {
    arbiters,
    looksFirst,
    update: {
      readsRevision: update.revision !== undefined,
      set: compileSet(update.set, env),
      where: update.where === undefined ? undefined : env.compile(update.where),
      ofOld: policiesWhere(({ subject }) => subject !== 'new row'),
      ofNew: policiesWhere(({ subject }) => subject === 'new row'),
    },
  };
}

function buildUpdate(builder: PlanBuilder, change: UpdateChange, rules: RowRules): ChangeParts {
  const { scan, returning } = change;
  // An update rewrites the whole row, so it needs all columns.
  const needed = new Set(scan.columns.map((column) => column.id));
  for (const { expr } of change.set) columnsIn(expr, needed);
  const { source, env, target } = locatedSource(builder, change, needed);
  const work: UpdateWork = {
    target,
    set: compileSet(change.set, env),
    policies: compilePolicies(
      change.policyChecks,
      builder.env(scan.columns.map((column) => column.id)),
      rowShapesOf(change).update,
    ),
    isReading: [
      ...[...change.set, ...(returning ?? [])].map(({ expr }) => expr),
      ...change.policyChecks.map(({ condition }) => condition),
    ].some(hasSubquery),
    returning: returning && env.compileAllOffloading(returning.map(({ expr }) => expr)),
    returnsCtid: returning?.some(({ expr }) => usesCtid(expr, scan)) === true,
  };
  requireKeyKnown(scan.tree, work);
  const { table } = scan;
  const writerOf: WriterOf = (frame) => writerFor(table, rules, frame, undefined);
  const isPlain = !mayWaitIn(returning) && work.policies.length === 0 && !mayWaitIn(change.set);
  // Referenced columns always have a unique index, so an update that changes them also sets `isMoving`.
  const isMoving = assignsIndexedColumn(table, change.set);
  const triggers = triggersOfChange(tableChangeOf(change));
  const isLinked = assignsForeignKey(table, change.set) || (isMoving && checksKeys(table));
  return {
    source,
    details: [],
    title: `Update on ${table.name}`,
    point:
      isPlain && source.point !== undefined && !isMoving && !isLinked && triggers.every(isBeforeRow)
        ? plannedProgram(
            pointUpdate(source.point, work, writerOf, pointTriggers(table, triggers)),
            table,
            'update',
            triggers.length > 0,
          )
        : undefined,
    isLinked,
    write: (frame, writer) => updateRows(source.open(frame), work, writer, frame),
  };
}

function buildDelete(builder: PlanBuilder, change: DeleteChange, rules: RowRules): ChangeParts {
  const { scan, returning } = change;
  const { table } = scan;
  const isLinked = isReferredTo(table);
  // Read the indexed columns, to delete the row's index entries, and the primary key if other rows may reference it.
  const needed = new Set<ColumnId>();
  const { indexes, primaryOrdinals } = codecOf(table);
  const ordinals = [...(isLinked ? primaryOrdinals : []), ...indexes.flatMap((i) => i.ordinals)];
  const isWhole = scan.tree !== undefined || table.triggers !== undefined;
  for (const ordinal of isWhole ? scan.columns.keys() : ordinals)
    needed.add(must(scan.columns[ordinal]).id);
  const { source, env, target } = locatedSource(builder, change, needed);
  const work: DeleteWork = {
    target,
    isReading: returning?.some(({ expr }) => hasSubquery(expr)) === true,
    returning: returning && env.compileAllOffloading(returning.map(({ expr }) => expr)),
  };
  const writerOf: WriterOf = (frame) => writerFor(table, rules, frame, undefined);
  return {
    source,
    details: [],
    title: `Delete on ${table.name}`,
    point:
      !mayWaitIn(returning) && source.point !== undefined && !isLinked
        ? plannedProgram(pointDelete(source.point, work, writerOf), table, 'delete')
        : undefined,
    isLinked,
    write: (frame, writer) => deleteRows(source.open(frame), work, writer, frame),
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
