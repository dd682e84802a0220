/**
 * Builds a scan whose `row_revision` is used. An ordinary scan applies the other conditions. The revisions of its rows
 * are then looked up, and the conditions on them are applied last.
 */
import { must } from '../../../base/assert.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import { columnsIn, hasSideEffects, mayWait } from '../../algebra/walk.ts';
import { and } from '../../binder/expressions/predicates.ts';
import { usesRevision } from '../../binder/revision-column.ts';
import { predicateIn, type RowEnv } from '../../compile/row-env.ts';
import { candidateRevisions } from '../../exec/operators/candidate-source.ts';
import type { RevisionSource } from '../../exec/operators/revision-operator.ts';
import {
  RevisionOperator,
  withRevisions,
  revisionFormatOf,
} from '../../exec/operators/revision-operator.ts';
import { FilterOperator } from '../../exec/operators/row-operators.ts';
import { codecsOf } from '../../exec/tables/partition-routes.ts';
import { FILTER_FRACTION } from '../../optimize/estimate.ts';
import { split } from '../../optimize/push-filters.ts';
import type { Row } from '../../types/datum.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import { candidatesOf, txnOf, type Frame } from '../frame.ts';
import type { PlanNode } from '../plan-node.ts';
import { goalBelow } from '../row-goal.ts';
import type { ScanNeeds } from '../scans/compile-scan.ts';
import { sourceAt } from '../scans/open-scan.ts';
import type { Stage } from '../lookups/row-look-ups.ts';
import { staged } from '../lookups/row-look-ups.ts';

type Needs = Pick<ScanNeeds, 'columns' | 'limit'> & Partial<Pick<ScanNeeds, 'order' | 'goal'>>;

interface RevisionBuilder {
  readonly makeEnv: (columns: readonly ColumnId[]) => RowEnv;
  readonly scanOf: (scan: ScanRel, conjuncts: readonly Scalar[], needs: Needs) => PlanNode;
}

export function needsRevision(scan: ScanRel, conjuncts: readonly Scalar[], needs: Needs): boolean {
  if (scan.revisionColumn === undefined) return false;
  const used = [...conjuncts, ...(needs.order?.keys ?? []).map(({ expr }) => expr)];
  return needs.columns.has(scan.revisionColumn.id) || used.some((each) => usesRevision(each, scan));
}

export function buildRevisionScan(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  needs: Needs,
  { makeEnv, scanOf }: RevisionBuilder,
): PlanNode {
  const { id } = must(scan.revisionColumn);
  const { yes: late, no: early } = split(conjuncts, (each) => usesRevision(each, scan));
  const wanted = new Set([...needs.columns, scan.keyColumn.id]);
  for (const each of late) columnsIn(each, wanted);
  wanted.delete(id);
  const isSortedByIt = needs.order?.keys.some(({ expr }) => usesRevision(expr, scan)) === true;
  const goal = late.length === 0 ? needs.goal : goalBelow(needs.goal, FILTER_FRACTION);
  const input = scanOf({ ...scan, revisionColumn: undefined }, early, {
    columns: wanted,
    order: isSortedByIt ? undefined : needs.order,
    limit: isSortedByIt || late.length > 0 ? Infinity : needs.limit,
    goal: isSortedByIt ? undefined : goal,
  });
  const columns = [...input.columns, id];
  const condition = late.length === 0 ? undefined : makeEnv(columns).compile(and(late));
  const how = { mayWait: late.some(mayWait), withSideEffects: late.some(hasSideEffects) };
  const passes = (row: Row, frame: Frame): boolean =>
    condition === undefined || condition(row, frame) === true;
  const codecAt = codecsOf(scan);
  const keySlot = input.columns.indexOf(scan.keyColumn.id);
  const datumOf = revisionFormatOf(scan.revisionColumn);
  const sourceIn = (frame: Frame): RevisionSource => {
    const { execution } = frame;
    const { reads = txnOf(frame) } = sourceAt(scan, execution) ?? execution;
    const candidates = candidatesOf(frame, scan.keyColumn.id);
    if (candidates === undefined) return { reads, codecAt, keySlot, datumOf };
    return {
      reads: candidateRevisions(reads, txnOf(frame), candidates),
      codecAt,
      keySlot,
      datumOf,
    };
  };
  const { lookUps }: Partial<PlanNode> = how.mayWait ? {} : input;
  return {
    columns,
    rows: Math.max(1, input.rows * (late.length === 0 ? 1 : FILTER_FRACTION)),
    isOrdered: input.isOrdered && !isSortedByIt,
    title: 'Row Revisions',
    details: late.length === 0 ? [] : [`Filter: ${late.map(formatScalar).join(' AND ')}`],
    children: [input],
    lookUps: lookUps && staged(lookUps, (...args) => addRevisions(sourceIn, passes, ...args)),
    isPointRead: input.isPointRead,
    open: (frame) => {
      const source = sourceIn(frame);
      const rows = new RevisionOperator(input.open(frame), source);
      if (condition === undefined) return rows;
      return new FilterOperator(rows, predicateIn(condition, frame), frame.execution, how);
    },
  };
}

function* addRevisions(
  sourceIn: (frame: Frame) => RevisionSource,
  passes: (row: Row, frame: Frame) => boolean,
  ...[frames, answers, batch]: Parameters<Stage>
): ReturnType<Stage> {
  if (frames[0] === undefined) return [];
  const all = yield* withRevisions(
    answers.flatMap((rows) => rows ?? []),
    sourceIn(frames[0]),
  );
  let at = 0;
  const lists = answers.map((rows) => rows && all.slice(at, (at += rows.length)));
  return yield* batch.map(frames, lists, (row, frame) => (passes(row, frame) ? row : undefined));
}
