/** Compiles ORDER BY keys into functions that extract and compare sort values. */
import type { ScalarFrame } from '../../compile/frame.ts';
import { lazy } from '../../../base/lazy.ts';
import type { SortKeyRel } from '../../algebra/rel.ts';
import { isVolatile, mayWait } from '../../algebra/walk.ts';
import type { SelectionOrder } from '../../exec/vectors/first-rows.ts';
import type { SortKey } from '../../exec/key-order.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { sortOrderFor } from '../../types/compare.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { evaluateIn } from '../../compile/row-env.ts';
import { compileSelectionOrder } from '../scans/selection-order.ts';

export function compileSortKeys(
  keys: readonly SortKeyRel[],
  env: RowEnv,
): ((frame: ScalarFrame) => SortKey)[] {
  const isAbbreviated = isRewriteOn('abbreviated keys');
  return keys.map((key) => {
    const compiled = env.compile(key.expr);
    const { keyOf, compare, abbreviate } = sortOrderFor(key.expr.type);
    const { isDescending, isNullsFirst } = key;
    // Most sorts never see a selection, so this is compiled on first use.
    const ofSelection = lazy(() => compileSelectionOrder(key, env));
    const isRepeatable = !mayWait(key.expr) && !isVolatile(key.expr);
    return (frame) => {
      const evaluate = evaluateIn(compiled, frame);
      let order: SelectionOrder | undefined;
      const sortKey: SortKey = {
        compare,
        abbreviate: isAbbreviated ? abbreviate : undefined,
        isDescending,
        isNullsFirst,
        evaluate: (row) => keyOf(evaluate(row)),
        selectionOrder: isRepeatable
          ? (selection, cutoff) => (order ??= ofSelection()(sortKey, frame))(selection, cutoff)
          : undefined,
      };
      return sortKey;
    };
  });
}
