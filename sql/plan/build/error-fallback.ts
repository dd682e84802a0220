/**
 * Protects a query from errors that only its join order causes. If its plan fails, a plan with deferred errors
 * (defer-errors.ts) takes its place. That plan is built for the one execution, so other queries do not pay for it. Both
 * read the same snapshot and have no side effects, and the reads of both are validated. A function
 * in a condition may therefore run twice for a row, and repeat its notices.
 */
import type { Rel } from '../../algebra/rel.ts';
import { canRepeat, freeColumns, mayBeObservedRel, relsIn } from '../../algebra/walk.ts';
import type { Operator } from '../../exec/operator.ts';
import { ErrorFallbackOperator } from '../../exec/operators/error-fallback-operator.ts';
import { ProjectOperator } from '../../exec/operators/row-operators.ts';
import { deferErrors, withoutEarlyCalls } from '../../optimize/defer-errors.ts';
import type { Row } from '../../types/datum.ts';
import type { Frame } from '../frame.ts';
import { rootFrame } from '../frame.ts';
import type { Needs, PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';
import { withCacheCleanup } from './build-shared.ts';

/** Checks whether a second plan can compute the relation without any state of the first, such as the rows of a CTE. */
export function isSelfContained(rel: Rel): boolean {
  if (mayBeObservedRel(withoutEarlyCalls(rel)) || freeColumns(rel).size > 0 || !canRepeat(rel))
    return false;
  const parts = relsIn(rel);
  const queries = parts.flatMap((part) => (part.kind === 'with' ? part.queries : []));
  const recursions = parts.filter((part) => part.kind === 'recursion');
  return parts.every((part) => {
    if (part.kind === 'shared') return queries.some(({ id }) => id === part.id);
    return part.kind !== 'working' || recursions.some(({ id }) => id === part.id);
  });
}

export function withErrorFallback(
  node: PlanNode,
  rel: Rel,
  { columns, limit, goal }: Needs,
  newBuilder: () => PlanBuilder,
): PlanNode {
  const build = (): PlanNode => {
    const builder = newBuilder();
    return builder.build(deferErrors(rel, builder.search), columns, undefined, limit, goal);
  };
  const shown = node.measured && build();
  const openSecond = ({ execution, outer }: Frame): Operator => {
    const second = withCacheCleanup(shown ?? build());
    const picks = node.columns.map((id) => {
      const slot = second.columns.indexOf(id);
      return (row: Row) => row[slot] ?? null;
    });
    return new ProjectOperator(second.open({ ...rootFrame(execution), outer }), picks, 'never');
  };
  return {
    ...node,
    fallbacks: shown ? [...(node.fallbacks ?? []), shown] : node.fallbacks,
    open: (frame, sieve) => {
      const { execution, skipping } = frame;
      // SKIP LOCKED tracks the candidates of a single scan, and the errors of a runahead task are discarded.
      if (skipping !== undefined || execution.speculation !== undefined)
        return node.open(frame, sieve);
      const plans = {
        rows: goal?.at(frame) ?? limit,
        first: () => node.open(frame, sieve),
        second: () => openSecond(frame),
      };
      return new ErrorFallbackOperator(plans, execution);
    },
  };
}
