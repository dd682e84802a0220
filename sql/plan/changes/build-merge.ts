/** Builds the plan for MERGE. Its WHEN clauses are compiled once here and executed by merge-rows.ts. */
import { must } from '../../../base/assert.ts';
import type { MergeChange, MergeRule } from '../../algebra/change.ts';
import type { ColumnId } from '../../algebra/scalar.ts';
import { scalarsOfChange } from '../../algebra/change-parts.ts';
import { columnsIn, hasSubquery } from '../../algebra/walk.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { checksKeys, isReferredTo } from '../../exec/constraints/referential-work.ts';
import type { ChangeParts } from './change-plan.ts';
import { compileSet, locatedSource, assignsIndexedColumn } from './change-writing.ts';
import type { CaseStep, CaseWork, MergeWork } from './merge-rows.ts';
import { mergeRows } from './merge-rows.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import { compilePolicies } from './policy-checks.ts';
import { rowShapesOf } from './row-shapes.ts';
import { compileReturning, oldSlotsIn } from './row-outcome.ts';
import { uncommittedRevision } from '../../algebra/row-version.ts';
import { tablesOf } from '../../catalog/partitions/inheritance-tree.ts';
import { mergesRowByRow } from './row-by-row.ts';

export function buildMerge(builder: PlanBuilder, change: MergeChange): ChangeParts {
  const { scan, cases, sourceMarker, returning = [] } = change;
  const { table } = scan;
  const needed = new Set<ColumnId>(scan.columns.map((column) => column.id));
  for (const scalar of scalarsOfChange(change)) columnsIn(scalar, needed);
  if (sourceMarker !== undefined) needed.add(sourceMarker.id);
  const { source, env, target } = locatedSource(builder, change, needed);
  const rowEnv = builder.env(scan.columns.map((column) => column.id));
  const work: MergeWork = {
    target,
    cases: cases.map((rule) => compileCase(change, rule, env, rowEnv)),
    sourceSlot: sourceMarker && must(env.slotOf(sourceMarker.id)),
    revisionSlot: scan.revisionColumn && env.slotOf(scan.revisionColumn.id),
    uncommittedRevision: uncommittedRevision(scan.revisionColumn),
    returning: compileReturning(builder, change, source.columns),
    oldSlots: oldSlotsIn(change, source.columns),
    hasSubqueries: scalarsOfChange(change).some(hasSubquery),
    isRowByRow: mergesRowByRow(change),
    hasAfterTriggers: tablesOf(scan).some(({ triggers }) =>
      triggers?.some(({ timing }) => timing === 'after'),
    ),
    returnsKey: returning.some(({ expr }) => columnsIn(expr).has(scan.keyColumn.id)),
  };
  const isLinked = checksKeys(table) || isReferredTo(table);
  return {
    source,
    title: `Merge on ${table.name}`,
    details: [],
    isLinked,
    write: (frame, writer) => mergeRows(source.open(frame), work, writer, frame),
  };
}

function compileCase(
  change: MergeChange,
  { match, condition, action, policyChecks }: MergeRule,
  env: RowEnv,
  rowEnv: RowEnv,
): CaseWork {
  const { scan } = change;
  const shape = rowShapesOf(change)[action.kind === 'insert' ? 'insert' : 'update'];
  const ofNew = policyChecks.filter(({ subject }) => subject === 'new row');
  const ofTarget = policyChecks.filter(({ subject }) => subject !== 'new row');
  const step = ((): CaseStep => {
    switch (action.kind) {
      case 'update': {
        const isMoving = scan.tree !== undefined || assignsIndexedColumn(scan.table, action.set);
        return { kind: 'update', set: compileSet(action.set, env), isMoving };
      }
      case 'insert':
        return { kind: 'insert', values: action.values.map((each) => each && env.compile(each)) };
      default:
        return { kind: action.kind };
    }
  })();
  return {
    match,
    condition: condition && env.compileOffloading(condition),
    step,
    ofTarget: compilePolicies(ofTarget, rowEnv, shape),
    ofNew: compilePolicies(ofNew, rowEnv, shape),
  };
}
