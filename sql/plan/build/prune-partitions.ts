/**
 * Partition pruning. The partition key is treated as an index, and a partition is read only if its bounds overlap the
 * keys or spans that the conditions select in that index. Constants prune at plan time. Parameters, outer columns
 * and comparisons that depend on the time zone prune at run time.
 */
import type { ScalarFrame } from '../../compile/frame.ts';
import { must } from '../../../base/assert.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { indexOfKey, partitionMapOf } from '../../catalog/partitions/partition-map.ts';
import { FOLD_CONTEXT } from '../../compile/fold-context.ts';
import type { CompileEnv } from '../../compile/compile-scalar.ts';
import { frameOf } from '../../compile/frame.ts';
import { isBounded, pathByIndex } from '../../optimize/access-path.ts';
import { isImmutable, someScalar } from '../../algebra/walk.ts';
import { searchValuesOf } from '../../optimize/key-search.ts';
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
  const values = searchValuesOf(path);
  const served = [...path.served];
  if (values.every(({ kind }) => kind === 'constant') && served.every(isImmutable))
    return { candidates: choose(frameOf(FOLD_CONTEXT)), choose: undefined, values };
  const own = outputIds(scan);
  const varies = (part: Scalar): boolean =>
    part.kind === 'parameter' ||
    part.kind === 'subquery' ||
    (part.kind === 'column' && !own.has(part.id));
  const fixed = served.filter((each) => isImmutable(each) && !someScalar(each, varies));
  if (fixed.length === 0 || fixed.length === served.length)
    return { candidates: all, choose, values };
  const { partitions } = pruning(scan, fixed, env).candidates;
  const planned = new Set(partitions);
  const chooseAmongPlanned = (frame: ScalarFrame): Selection => {
    const chosen = choose(frame);
    const kept = chosen.partitions.filter((each) => planned.has(each));
    return kept.length === chosen.partitions.length ? chosen : selection(kept, false);
  };
  return { candidates: { partitions, isClosed: false }, choose: chooseAmongPlanned, values };
}

function selection(found: readonly number[], isClosed: boolean): Selection {
  const partitions = found.length < 2 ? found : [...new Set(found)].sort((a, b) => a - b);
  return { partitions, isClosed };
}
