/**
 * Marks the subqueries whose filtering protects a join condition from an error. In `v JOIN o ON o.id = v.ref::int`, a
 * join inside the view `v` may remove the rows whose `ref` is not a number. If `v` were merged, the join search could
 * evaluate the cast first.
 */
import { fallibleColumns } from '../algebra/partial-operations.ts';
import type { Rel } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { columnsIn, mapInputs, mayWait, relsIn } from '../algebra/walk.ts';
import { conjunctsOf } from './conditions.ts';

/** A view protects only join conditions. An inlined function protects all conditions, as its call would. */
export function markGuardingSubqueries(root: Rel): Rel {
  const rel = withMarks(root, 'subqueries');
  return relsIn(rel).some(isFunctionResult) ? withMarks(rel, 'functions') : rel;
}

function isFunctionResult(rel: Rel): boolean {
  return rel.kind === 'project' && rel.isFunctionResult === true;
}

function withMarks(root: Rel, on: 'subqueries' | 'functions'): Rel {
  const tested = new Set<ColumnId>();
  const fallible = new Set<ColumnId>();
  const note = (scalar: Scalar): void => {
    columnsIn(scalar, tested);
    fallibleColumns(scalar, fallible);
  };
  const marked = (rel: Rel): Rel => {
    if (rel.kind === 'filter' && rel.input.kind === 'scan') return rel;
    if (rel.kind === 'filter' || rel.kind === 'join')
      for (const each of conjunctsOf(rel.condition))
        if (on === 'functions' || columnsIn(each).size > 1 || mayWait(each)) note(each);
    if (rel.kind !== 'project') return mapInputs(rel, marked);
    let mayFail = false;
    for (const { column, expr } of rel.items) {
      if (!tested.has(column.id)) continue;
      note(expr);
      if (fallible.has(column.id)) columnsIn(expr, fallible);
      mayFail ||= fallible.has(column.id) || fallibleColumns(expr).size > 0;
    }
    const isGuarding =
      mayFail &&
      (on === 'subqueries' || isFunctionResult(rel)) &&
      relsIn(rel.input).some(filtersLate);
    return mapInputs(isGuarding ? { ...rel, isGuarding } : rel, marked);
  };
  return marked(root);
}

/** Any other filter is evaluated by its scan, before the join conditions. */
function filtersLate(rel: Rel): boolean {
  return rel.kind === 'join' || (rel.kind === 'filter' && mayWait(rel.condition));
}
