/** Checks that a literal that depends on settings is parsed once per execution, not once per row. */
import { describe, expect, it } from 'vitest';
import type { Scalar } from '../../../../sql/algebra/scalar.ts';
import { compileScalar } from '../../../../sql/compile/compile-scalar.ts';
import { FOLD_CONTEXT } from '../../../../sql/compile/fold-context.ts';
import type { Frame } from '../../../../sql/plan/frame.ts';
import { pointFrame, rootFrame } from '../../../../sql/plan/frame.ts';
import { OuterColumns, RowEnv } from '../../../../sql/compile/row-env.ts';
import { resolveBinary } from '../../../../sql/functions/operators/operators.ts';
import type { Execution } from '../../../../sql/plan/execution.ts';
import { mustFindCast } from '../../../../sql/types/casts/casts.ts';
import { BOOL, DATE, TEXT } from '../../../../sql/types/sql-type.ts';

/** Compiles `day = $1::date` and counts the casts. */
function comparison() {
  const counts = { casts: 0 };
  const plain = mustFindCast(TEXT, DATE, 'explicit');
  const apply: typeof plain.apply = (value, ctx) => {
    counts.casts++;
    return plain.apply(value, ctx);
  };
  const operand = { kind: 'parameter', type: TEXT, index: 0 } as const;
  const scalar: Scalar = {
    kind: 'binary',
    type: BOOL,
    operator: resolveBinary('=', DATE, DATE),
    left: { kind: 'column', type: DATE, id: 1, name: 'day', position: 0 },
    right: { kind: 'cast', type: DATE, operand, cast: { ...plain, apply } },
  };
  const compiled = compileScalar(scalar, new RowEnv([1], new OuterColumns(), () => () => null));
  const run = (frameOf: (execution: Execution) => Frame, text: string) => {
    const frame = frameOf({
      parameters: [text],
      evalContext: FOLD_CONTEXT,
    } as unknown as Execution);
    return [0, 1, 2].map((day) => compiled([day], frame));
  };
  return { counts, run };
}

describe('invariant parts of an expression', () => {
  it('are evaluated once for each execution', () => {
    const { counts, run } = comparison();
    expect(run(rootFrame, '2000-01-01')).toEqual([true, false, false]);
    expect(run(rootFrame, '2000-01-03')).toEqual([false, false, true]);
    expect(counts.casts).toBe(2);
  });

  it('are not kept between the executions of a point plan', () => {
    const { run } = comparison();
    expect(run(pointFrame, '2000-01-01')).toEqual([true, false, false]);
    expect(run(pointFrame, '2000-01-03')).toEqual([false, false, true]);
  });
});
