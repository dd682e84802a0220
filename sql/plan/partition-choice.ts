/**
 * Partition plans. A statement on a partitioned table often uses a single partition, which its parameters determine, as
 * in `WHERE tenant = $1`. It can then run with a plan for that partition alone, and gets the row program or the latest
 * read that it would have on an ordinary table. Names, privileges, defaults and policies remain those of the parent,
 * because the partition replaces the parent only after the statement has been bound.
 */
import { must } from '../../base/assert.ts';
import type { Change, InsertChange } from '../algebra/change.ts';
import { stepsOfChange } from '../algebra/change-parts.ts';
import { mentionsCtid } from '../algebra/ctid.ts';
import type { Rel, ScanRel } from '../algebra/rel.ts';
import { outputColumns } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import {
  columnsIn,
  hasSubquery,
  isImmutable,
  isSettingChange,
  mapInputs,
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
import { rowSourceOf } from './programs/row-source.ts';

/** Returns the only partition that an execution uses, or undefined if the statement's own plan must run. */
export type PartitionChoice = (parameters: readonly Datum[]) => TableDescriptor | undefined;

/** Returns the position of the only partition that an execution uses. */
type Router = (frame: ScalarFrame) => number | undefined;

/** Returns undefined if the optimized statement `rel` can never have a partition plan. */
export function partitionChoiceOf(ctx: BindContext, rel: Rel): PartitionChoice | undefined {
  const target = targetOf(ctx, rel);
  const tree = target?.tree;
  if (target === undefined || tree === undefined) return undefined;
  const route = target.kind === 'insert' ? insertRouter(target) : scanRouter(target, rel);
  if (route === undefined) return undefined;
  const change = rel.kind === 'change' ? rel.change : undefined;
  const partitions = tree.children.map((child) =>
    canReplace(child, tree.table, change) ? child.table : undefined,
  );
  return (parameters) => {
    try {
      const frame = {
        execution: undefined,
        parameters,
        ctx: FOLD_CONTEXT,
        outer: NO_ROW,
        memo: NO_MEMO,
      };
      return partitions[route(frame) ?? -1];
    } catch (error) {
      // The statement's own plan reports the error.
      if (error instanceof SqlError) return undefined;
      throw error;
    }
  };
}

/**
 * Replaces the partitioned table of a bound statement with the partition that its `PartitionChoice` returned. Changes
 * nothing if the schema has changed since then.
 */
export function onPartition(ctx: BindContext, root: Rel, table: TableDescriptor | undefined): Rel {
  const tree = table && targetOf(ctx, root)?.tree;
  const member = tree?.children.find((child) => child.table === table);
  const change = root.kind === 'change' ? root.change : undefined;
  if (!table || !tree || !member || !canReplace(member, tree.table, change)) return root;
  const partition = { table, tree: undefined, routedFrom: tree.table };
  const scanOf = (scan: ScanRel): ScanRel => ({
    ...scan,
    ...partition,
    alias: scan.alias === scan.table.name ? table.name : scan.alias,
  });
  const changeOf = (each: Change): Change => {
    if (each.kind !== 'insert') return { ...each, scan: scanOf(each.scan) };
    const rule = each.onConflict;
    const arbiters = rule?.arbiters && new Set(arbitersIn(table, each));
    return { ...each, ...partition, onConflict: rule && { ...rule, arbiters } };
  };
  const rewrite = (given: Rel): Rel => {
    const rel = mapInputs(given, rewrite);
    if (rel.kind === 'scan') return scanOf(rel);
    if (rel.kind === 'change') return { ...rel, change: changeOf(rel.change) };
    if (rel.kind !== 'lock') return rel;
    return { ...rel, targets: rel.targets.map((each) => ({ ...each, table, tree: undefined })) };
  };
  return rewrite(root);
}

/** Returns the statement's only use of a table, if that is a partitioned table and the statement is simple enough. */
function targetOf(ctx: BindContext, root: Rel): ScanRel | InsertChange | undefined {
  const parts = relsIn(root);
  const [target, other] = parts.flatMap((part): (ScanRel | InsertChange)[] => {
    if (part.kind === 'change' && part.change.kind === 'insert') return [part.change];
    return part.kind === 'scan' ? [part] : [];
  });
  if (target?.tree === undefined || other !== undefined) return undefined;
  const isPlain =
    isPartitioned(target.table) &&
    !isPartition(target.table) &&
    !isTemporary(target.table) &&
    (target.kind === 'insert' || target.asOf === undefined) &&
    parts.every(({ kind }) => kind !== 'with') &&
    (root.kind !== 'change' || root.change.kind !== 'merge') &&
    ctx.views.length === 0 &&
    ctx.isWithoutRoutines &&
    !mentionsCtid(ctx.text) &&
    !someInRel(root, hasSubquery) &&
    !someInRel(root, isSettingChange);
  return isPlain ? target : undefined;
}

function scanRouter(scan: ScanRel, root: Rel): Router | undefined {
  const filters = relsIn(root).flatMap((part) =>
    part.kind === 'filter' && part.input === scan ? conjunctsOf(part.condition) : [],
  );
  const usable = [...conjunctsOf(scan.guard), ...filters].filter(needsNoSession);
  const { candidates, choose, values } = pruning(scan, usable, BY_SLOT);
  if (values.length === 0 || values.some((value) => columnsIn(value).size > 0)) return undefined;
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
  return isImmutable(scalar) && !mayWait(scalar) && !mayOffload([scalar]);
}

/** Returns true if the statement has the same effect on the partition as through its parent. */
function canReplace(
  { table, ordinals }: Member,
  parent: TableDescriptor,
  change: Change | undefined,
): boolean {
  const hasSameColumns =
    table.columns.length === parent.columns.length &&
    ordinals.every(
      (ordinal, i) =>
        ordinal === i && table.columns[i]?.generatedSql === parent.columns[i]?.generatedSql,
    );
  if (!hasSameColumns || isPartitioned(table) || !confirms(table, parent)) return false;
  if (change === undefined) return true;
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
