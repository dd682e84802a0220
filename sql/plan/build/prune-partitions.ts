/**
 * Partition pruning. The partition key is treated as an index, and a partition is read only if its bounds overlap the
 * keys or spans that the conditions select in that index. Constants prune at plan time. Parameters and outer columns
 * prune at run time.
 */
import type { ScalarFrame } from '../../compile/frame.ts';
import { must } from '../../../base/assert.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { indexOfKey, partitionMapOf } from '../../catalog/partitions/partition-map.ts';
import { FOLD_CONTEXT } from '../../compile/fold-context.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { frameOf } from '../../compile/frame.ts';
import { isBounded, pathByIndex } from '../../optimize/access-path.ts';
import { compileAccess } from '../scans/compile-access.ts';

/** The result of pruning. Partitions are identified by their positions in `Family.children`, in ascending order. */
export interface Pruning {
  readonly candidates: readonly number[];
  /**
   * Selects the candidates that one execution reads. Undefined if all candidates are always read. May throw
   * `EvaluationWait`.
   */
  readonly choose: ((frame: ScalarFrame) => readonly number[]) | undefined;
}

/** Prunes the partitions of the partitioned table that `scan` reads. `env` must have no columns. */
export function pruning(scan: ScanRel, conjuncts: readonly Scalar[], env: RowEnv): Pruning {
  const { table } = scan;
  const { key, children } = must(table.family);
  const all = [...children.keys()];
  const path = pathByIndex(scan, indexOfKey(must(key)), conjuncts);
  if (path === undefined || !isBounded(path)) return { candidates: all, choose: undefined };
  const map = partitionMapOf(table);
  const access = compileAccess(table, path, env);
  const choose = (frame: ScalarFrame): readonly number[] => {
    const asked = access(frame);
    const found =
      asked.kind === 'points'
        ? asked.keys.flatMap((each) => map.findEntry(each) ?? [])
        : asked.spans.flatMap((span) => map.findSpan(span));
    return [...new Set(found)].sort((a, b) => a - b);
  };
  const values = [...path.equal.flatMap((part) => part.values), path.low?.expr, path.high?.expr];
  return values.every((value) => value === undefined || value.kind === 'constant')
    ? { candidates: choose(frameOf(FOLD_CONTEXT)), choose: undefined }
    : { candidates: all, choose };
}
