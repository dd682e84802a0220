/**
 * Finds the scanned columns whose contents a statement does not need, so that their large values stay unfetched
 * (unfetched-values.ts). Such a column may pass through operators, be tested for NULL, counted or measured in bytes,
 * and be written back into its row. Any other use needs the contents.
 */
import type { Change } from '../algebra/change.ts';
import { stepsOfChange } from '../algebra/change-parts.ts';
import { addContentUses, countedColumnOf } from '../algebra/content-uses.ts';
import type { Rel, RelColumn } from '../algebra/rel.ts';
import { outputColumns } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { relsIn, scalarsOf, scalarsOfCall } from '../algebra/walk.ts';
import { membersOf } from '../catalog/partitions/inheritance-tree.ts';
import { isTableOfView } from '../catalog/tables/triggered-views.ts';
import { neededByDelete, neededByUpdate } from '../exec/tables/needed-values.ts';
import { isRewriteOn } from '../optimize/rewrites.ts';
import { unreachable } from '../../base/assert.ts';

/** Tells whether a scan may leave the large values of a column unfetched. */
export type IsUnread = (id: ColumnId) => boolean;

export const READS_ALL: IsUnread = () => false;

/** The caller needs the contents of `outputs`. */
export function unreadColumns(rel: Rel, outputs: readonly ColumnId[]): IsUnread {
  if (!isRewriteOn('unfetched large values')) return READS_ALL;
  const used = new Set(outputs);
  /** The columns that are copies of others. */
  const sources = new Map<ColumnId, ColumnId[]>();
  const copy = (id: ColumnId, of: ColumnId): void => void sources.getOrInsert(id, []).push(of);
  const useAll = (columns: readonly RelColumn[]): void => columns.forEach(({ id }) => used.add(id));
  const scanned = new Set<ColumnId>();
  for (const part of relsIn(rel)) {
    for (const scalar of evaluatedBy(part)) addContentUses(scalar, used);
    for (const input of comparedBy(part)) useAll(outputColumns(input));
    if (part.kind === 'scan')
      for (let i = 0; i < part.columns.length; i++) {
        const { id } = part.columns[i] as RelColumn;
        scanned.add(id);
      }
    if (part.kind === 'project') {
      for (let i = 0; i < part.items.length; i++) {
        const { column, expr } = part.items[i] as (typeof part.items)[number];
        if (expr.kind === 'column') copy(column.id, expr.id);
      }
    } else if (part.kind === 'change') {
      for (const { column, of } of part.change.outcome?.old ?? []) copy(column.id, of.id);
      for (const { id } of targetColumns(part.change)) scanned.add(id);
      useAll(neededByChange(part.change));
    }
  }
  // The loop also visits the ids that it adds.
  for (const id of used) for (const source of sources.get(id) ?? []) used.add(source);
  return (id) => scanned.has(id) && !used.has(id);
}

/** Returns the expressions of a relation, except for the columns that it merely passes on or counts. */
function evaluatedBy(rel: Rel): readonly Scalar[] {
  if (rel.kind === 'project') return scalarsOf(rel).filter(({ kind }) => kind !== 'column');
  if (rel.kind !== 'aggregate') return scalarsOf(rel);
  const calls = rel.calls.flatMap((call) =>
    scalarsOfCall(countedColumnOf(call) === undefined ? call : { ...call, args: [] }),
  );
  return [...rel.groupBy.map(({ expr }) => expr), ...calls];
}

/** Returns the inputs whose columns a relation uses by position. */
function comparedBy(rel: Rel): readonly Rel[] {
  switch (rel.kind) {
    case 'set operation':
      return rel.inputs;
    case 'recursion':
      return [rel.start, rel.step];
    case 'with':
      return rel.queries.map((query) => query.rel);
    case 'distinct':
      return rel.on === undefined ? [rel.input] : [];
    case 'scan':
    case 'values':
    case 'function':
    case 'project set':
    case 'filter':
    case 'project':
    case 'join':
    case 'aggregate':
    case 'window':
    case 'sort':
    case 'limit':
    case 'lock':
    case 'shared':
    case 'working':
    case 'change':
      return [];
    default:
      return unreachable(rel);
  }
}

function targetColumns(change: Change): readonly RelColumn[] {
  return change.kind === 'insert' ? change.columns : change.scan.columns;
}

/** Returns the columns of the target that the rules of its tables need. Triggers fetch what they use themselves. */
function neededByChange(change: Change): readonly RelColumn[] {
  const { table, tree } = change.kind === 'insert' ? change : change.scan;
  const columns = targetColumns(change);
  if (isTableOfView(table) || ('viewChecks' in change && change.viewChecks.length > 0))
    return columns;
  const members = tree ? membersOf(tree) : [{ table, ordinals: [...columns.keys()] }];
  const steps = change.kind === 'delete' ? [change] : stepsOfChange(change);
  return members.flatMap(({ table: own, ordinals }) =>
    steps.flatMap((step) => {
      if (step.kind !== 'update' && step.kind !== 'delete') return [];
      const needed =
        step.kind === 'update'
          ? neededByUpdate(
              own,
              step.set.map(({ ordinal }) => ordinals.indexOf(ordinal)),
            )
          : neededByDelete(own);
      return [...needed].flatMap((ordinal) => columns[ordinals[ordinal] ?? -1] ?? []);
    }),
  );
}
