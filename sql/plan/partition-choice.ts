/**
 * Partition plans. A statement often uses a single partition of each partitioned table, which its parameters determine,
 * as in `WHERE tenant = $1`. It can then run with a plan for those partitions alone, and gets the row program, latest
 * read or batched join that it would have on ordinary tables. Names, privileges, defaults and policies remain those of
 * the parent, because a partition replaces its parent only after the statement has been bound.
 */
import { must } from '../../base/assert.ts';
import type { Change, InsertChange } from '../algebra/change.ts';
import { stepsOfChange } from '../algebra/change-parts.ts';
import { mentionsCtid } from '../algebra/ctid.ts';
import type { LockTarget, Rel, ScanRel } from '../algebra/rel.ts';
import { outputColumns, outputIds } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import {
  columnsIn,
  hasSubquery,
  isImmutable,
  mayChangeSetting,
  mapInputs,
  mapScalars,
  mayWait,
  relsIn,
  rewriteScalar,
  someInRel,
} from '../algebra/walk.ts';
import type { BindContext } from '../binder/bind-context.ts';
import { columnScalar } from '../binder/bind-context.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { namedIndexes } from '../catalog/descriptors.ts';
import type { Member } from '../catalog/partitions/inheritance-tree.ts';
import { isPartition, isPartitioned } from '../catalog/partitions/inheritance-tree.ts';
import { confirms } from '../catalog/partitions/partition-groups.ts';
import { indexOfKey, partitionMapOf } from '../catalog/partitions/partition-map.ts';
import { usesColumn } from '../catalog/tables/index-parts.ts';
import { isTemporary } from '../catalog/temporary/temporary-ids.ts';
import { compileScalar } from '../compile/compile-scalar.ts';
import { mayOffload } from '../compile/costly-calls.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import { NO_MEMO, NO_ROW, type ScalarFrame } from '../compile/frame.ts';
import { SqlError } from '../errors/sql-error.ts';
import { ordinalOf } from '../exec/tables/table-codec.ts';
import { conjunctsOf } from '../optimize/conditions.ts';
import { BY_SLOT } from '../programs/slot-expressions.ts';
import type { Datum } from '../types/datum.ts';
import { pruning } from './build/prune-partitions.ts';
import { tableOf } from './changes/change-plan.ts';
import { rowSourceOf } from './programs/row-source.ts';
import { appended } from '../../base/short-list.ts';

/**
 * Returns the partitions that an execution uses, one for each table that a partition plan replaces. Returns undefined
 * if the statement's own plan must run.
 */
export type PartitionChoice = (
  parameters: readonly Datum[],
) => readonly TableDescriptor[] | undefined;

/** Returns the position of the only partition that one use of a table needs. */
type Router = (frame: ScalarFrame) => number | undefined;

type TableUse = ScanRel | InsertChange;

/**
 * Returns undefined if the optimized statement `rel` can never have a partition plan. A table is replaced only if all
 * its uses are restricted to the same partition. The result then cannot depend on its other partitions.
 */
export function partitionChoiceOf(ctx: BindContext, rel: Rel): PartitionChoice | undefined {
  const tables = [...usesOf(ctx, rel)].flatMap(([tree, uses]) => {
    const routers = uses.flatMap(
      (use) => (use.kind === 'insert' ? insertRouter(use) : scanRouter(use, rel)) ?? [],
    );
    const partitions = tree.children.map((child) =>
      canReplace(child, tree.table, rel) ? child.table : undefined,
    );
    const isRouted =
      routers.length === uses.length && partitions.some((each) => each !== undefined);
    return isRouted ? { routers, partitions } : [];
  });
  if (tables.length === 0) return undefined;
  return (parameters) => {
    const frame = {
      execution: undefined,
      parameters,
      ctx: FOLD_CONTEXT,
      outer: NO_ROW,
      memo: NO_MEMO,
    };
    let chosen: TableDescriptor[] = [];
    try {
      for (const { routers, partitions } of tables) {
        const position = must(routers[0])(frame);
        const partition = partitions[position ?? -1];
        if (partition === undefined) return undefined;
        for (let i = 1; i < routers.length; i++)
          if (routers[i]?.(frame) !== position) return undefined;
        chosen = appended(chosen, partition);
      }
      return chosen;
    } catch (error) {
      // The statement's own plan reports the error.
      if (error instanceof SqlError) return undefined;
      throw error;
    }
  };
}

/**
 * Replaces the partitioned tables of a bound statement with the partitions that its `PartitionChoice` returned. Changes
 * nothing if the schema has changed since then.
 */
export function onPartitions(
  ctx: BindContext,
  root: Rel,
  partitions: readonly TableDescriptor[] | undefined,
): Rel {
  if (partitions === undefined) return root;
  const chosen = new Map<Member | undefined, TableDescriptor>();
  for (const tree of usesOf(ctx, root).keys()) {
    const member = tree.children.find(({ table }) => partitions.includes(table));
    if (member !== undefined && canReplace(member, tree.table, root))
      chosen.set(tree, member.table);
  }
  if (chosen.size !== partitions.length) return root;
  const scanOf = (scan: ScanRel): ScanRel => {
    const table = chosen.get(scan.tree);
    if (table === undefined) return scan;
    const alias = scan.alias === scan.table.name ? table.name : scan.alias;
    return { ...scan, table, alias, tree: undefined, routedFrom: scan.table };
  };
  const changeOf = (change: Change): Change => {
    if (change.kind !== 'insert') return { ...change, scan: scanOf(change.scan) };
    const table = chosen.get(change.tree);
    if (table === undefined) return change;
    const rule = change.onConflict;
    const arbiters = rule?.arbiters && new Set(arbitersIn(table, change));
    const onConflict = rule && { ...rule, arbiters };
    return { ...change, table, tree: undefined, routedFrom: change.table, onConflict };
  };
  const targetOf = (target: LockTarget): LockTarget => {
    const table = chosen.get(target.tree);
    return table === undefined ? target : { ...target, table, tree: undefined };
  };
  const rewrite = (given: Rel): Rel => {
    const rel = mapScalars(mapInputs(given, rewrite), (each) =>
      rewriteScalar(each, () => undefined, rewrite),
    );
    if (rel.kind === 'scan') return scanOf(rel);
    if (rel.kind === 'change') return { ...rel, change: changeOf(rel.change) };
    return rel.kind === 'lock' ? { ...rel, targets: rel.targets.map(targetOf) } : rel;
  };
  return rewrite(root);
}

/** Returns the uses of each partitioned table that could be replaced. There are none unless the statement is simple. */
function usesOf(ctx: BindContext, root: Rel): ReadonlyMap<Member, readonly TableUse[]> {
  const parts = relsIn(root);
  const uses = new Map<Member, TableUse[]>();
  for (const part of parts) {
    const use = part.kind === 'change' ? part.change : part;
    if (use.kind === 'merge' || use.kind === 'with') return new Map();
    if (use.kind === 'scan' && use.asOf !== undefined) return new Map();
    if ((use.kind !== 'scan' && use.kind !== 'insert') || use.tree === undefined) continue;
    if (isPartitioned(use.table) && !isPartition(use.table) && !isTemporary(use.table))
      uses.getOrInsert(use.tree, []).push(use);
  }
  const isPlain =
    uses.size > 0 &&
    ctx.views.length === 0 &&
    ctx.isWithoutRoutines &&
    !mentionsCtid(ctx.text) &&
    !someInRel(root, mayChangeSetting);
  return isPlain ? uses : new Map();
}

function scanRouter(scan: ScanRel, root: Rel): Router | undefined {
  const filters = relsIn(root).flatMap((part) =>
    part.kind === 'filter' && part.input === scan ? conjunctsOf(part.condition) : [],
  );
  const own = outputIds(scan);
  const usable = [...conjunctsOf(scan.guard), ...filters].filter(
    (each) => needsNoSession(each) && [...columnsIn(each)].every((id) => own.has(id)),
  );
  const { candidates, choose, values } = pruning(scan, usable, BY_SLOT);
  if (values.length === 0) return undefined;
  return (frame) => {
    const { partitions, isClosed } = choose?.(frame) ?? candidates;
    return isClosed && partitions.length === 1 ? partitions[0] : undefined;
  };
}

function insertRouter({ table, source, values }: InsertChange): Router | undefined {
  const { columns } = must(table.family?.key);
  const wanted = columns.flatMap(({ columnId, expression }) =>
    expression === undefined ? (values[ordinalOf(table, columnId)] ?? []) : [],
  );
  const key = wanted.length === columns.length ? valuesOfOnlyRow(source, wanted) : undefined;
  if (key?.every(needsNoSession) !== true) return undefined;
  const compiled = key.map((value) => compileScalar(value, BY_SLOT));
  const map = partitionMapOf(table);
  return (frame) => map.find(compiled.map((value) => value(NO_ROW, frame)));
}

/** Expresses `wanted` without the columns of `source`. Returns undefined unless that is one row of VALUES. */
function valuesOfOnlyRow(source: Rel, wanted: readonly Scalar[]): readonly Scalar[] | undefined {
  const columns = outputColumns(source);
  const outputs = rowSourceOf(source, columns.map(columnScalar), [])?.outputs;
  const valueOf = (part: Scalar): Scalar | undefined =>
    part.kind === 'column' ? outputs?.[columns.findIndex(({ id }) => id === part.id)] : undefined;
  return outputs && wanted.map((value) => rewriteScalar(value, valueOf));
}

function needsNoSession(scalar: Scalar): boolean {
  return isImmutable(scalar) && !hasSubquery(scalar) && !mayWait(scalar) && !mayOffload([scalar]);
}

/** Returns true if the statement has the same effect on the partition as through its parent. */
function canReplace({ table, ordinals }: Member, parent: TableDescriptor, root: Rel): boolean {
  const hasSameColumns =
    table.columns.length === parent.columns.length &&
    ordinals.every(
      (ordinal, i) =>
        ordinal === i && table.columns[i]?.generatedSql === parent.columns[i]?.generatedSql,
    );
  if (!hasSameColumns || isPartitioned(table) || !confirms(table, parent)) return false;
  const change = root.kind === 'change' ? root.change : undefined;
  if (change === undefined || tableOf(change) !== parent) return true;
  // A trigger or an assignment may move the row to another partition. Statement triggers belong to the parent.
  const key = indexOfKey(must(parent.family?.key));
  const movesRow = stepsOfChange(change).some(
    (step) =>
      step.kind === 'update' &&
      step.set.some(({ ordinal }) => usesColumn(key, must(parent.columns[ordinal]))),
  );
  const arbiters = change.kind === 'insert' ? change.onConflict?.arbiters : undefined;
  return (
    !movesRow &&
    [parent, table].every(({ triggers, traits }) => !triggers && !traits?.writeRefusals) &&
    (change.kind !== 'insert' || arbitersIn(table, change).length === (arbiters?.size ?? 0))
  );
}

/** Returns the ids of the partition's parts of the indexes that ON CONFLICT names. */
function arbitersIn(partition: TableDescriptor, { table, onConflict }: InsertChange): number[] {
  const named = namedIndexes(table).filter(({ id }) => onConflict?.arbiters?.has(id) === true);
  return namedIndexes(partition).flatMap(({ id, parentOid }) =>
    named.some(({ oid }) => oid === parentOid) ? id : [],
  );
}
