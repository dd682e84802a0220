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
import type { CompileEnv } from '../../compile/compile-scalar.ts';
import { frameOf } from '../../compile/frame.ts';
import { isBounded, pathByIndex } from '../../optimize/access-path.ts';
import { compileAccess } from '../scans/compile-access.ts';
import { appended } from '../../../base/short-list.ts';

/** Partitions of a table, by their positions in `Family.children`, in ascending order. */
export interface Selection {
  readonly partitions: readonly number[];
  /** True if the conditions name single keys, and each has a partition. A further partition cannot have such rows. */
  readonly isClosed: boolean;
}

export interface Pruning {
  readonly candidates: Selection;
  /**
   * Selects the candidates that one execution reads. Undefined if all candidates are always read. May throw
   * `EvaluationWait`.
   */
  readonly choose: ((frame: ScalarFrame) => Selection) | undefined;
  /** The expressions that the partition key is compared with. Empty if nothing is pruned. */
  readonly values: readonly Scalar[];
}

/** Prunes the partitions of the partitioned table that `scan` reads. `env` must have no columns. */
export function pruning(scan: ScanRel, conjuncts: readonly Scalar[], env: CompileEnv): Pruning {
  const { table } = scan;
  const { key, children } = must(table.family);
  const all = { partitions: [...children.keys()], isClosed: false };
  const path = pathByIndex(scan, indexOfKey(must(key)), conjuncts);
  if (path === undefined || !isBounded(path))
    return { candidates: all, choose: undefined, values: [] };
  const map = partitionMapOf(table);
  const access = compileAccess(table, path, env);
  const choose = (frame: ScalarFrame): Selection => {
    const asked = access(frame);
    if (asked.kind === 'spans')
      return selection(
        asked.spans.flatMap((span) => map.findSpan(span)),
        false,
      );
    let found: number[] = [];
    for (const each of asked.keys) {
      const partition = map.findEntry(each);
      if (partition !== undefined) found = appended(found, partition);
    }
    return selection(found, found.length > 0 && found.length === asked.keys.length);
  };
  const values = [
    ...path.equal.flatMap((part) => part.values),
    path.low?.expr,
    path.high?.expr,
  ].filter((value) => value !== undefined);
  return values.every(({ kind }) => kind === 'constant')
    ? { candidates: choose(frameOf(FOLD_CONTEXT)), choose: undefined, values }
    : { candidates: all, choose, values };
}

function selection(found: readonly number[], isClosed: boolean): Selection {
  const partitions = found.length < 2 ? found : [...new Set(found)].sort((a, b) => a - b);
  return { partitions, isClosed };
}
