/** Aggregations and sorts cannot wait in the middle of a row, so calls that may be offloaded are computed before them. */
import type { ProjectItem } from '../../algebra/rel.ts';
import type { ColumnId } from '../../algebra/scalar.ts';
import type { Frame } from '../frame.ts';
import type { RowEnv, Evaluate } from '../../compile/row-env.ts';
import { evaluateIn } from '../../compile/row-env.ts';
import type { Operator } from '../../exec/operator.ts';
import { ProjectOperator } from '../../exec/operators/row-operators.ts';

/** Appends the values of `made` to rows that have `columns`. */
export function withCostlyColumns(
  columns: readonly ColumnId[],
  made: readonly ProjectItem[],
  env: RowEnv,
): (rows: Operator, frame: Frame) => Operator {
  if (made.length === 0) return (rows) => rows;
  const passed = columns.map(
    (_, slot): Evaluate =>
      (row) =>
        row[slot] ?? null,
  );
  const compiled = made.map(({ expr }) => env.compileOffloading(expr));
  return (rows, frame) => {
    const values = [...passed, ...compiled.map((each) => evaluateIn(each, frame))];
    return new ProjectOperator(rows, values, 'for offloaded calls', frame.execution);
  };
}
