/**
 * Which partitions may have rows that fulfil some conditions: those whose bounds meet what an index over the partition key
 * would be asked for. Constants decide it when the statement is planned, parameters and columns from outside when it runs.
 */
import { must } from '../../src/base/assert.ts';
import type { ScanRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { indexOfKey, partitionMapOf } from '../catalog/partition-map.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import type { Frame } from '../compile/frame.ts';
import type { RowEnv } from '../compile/row-env.ts';
import { frameOf } from '../compile/row-expressions.ts';
import { isBounded, pathByIndex } from '../optimize/access-path.ts';
import { compileAccess } from './compile-access.ts';

/** Partitions are known by their places in `Family.children`, and come in that order. */
export interface Pruning {
  readonly candidates: readonly number[];
  /** Those of them that one execution reads; undefined: all. May throw `EvaluationWait`. */
  readonly choose: ((frame: Frame) => readonly number[]) | undefined;
}

/** `scan`: of a partitioned table; `env`: without columns. */
export function pruning(scan: ScanRel, conjuncts: readonly Scalar[], env: RowEnv): Pruning {
  const { table } = scan;
  const { key, children } = must(table.family);
  const all = [...children.keys()];
  const path = pathByIndex(scan, indexOfKey(must(key)), conjuncts);
  if (path === undefined || !isBounded(path)) return { candidates: all, choose: undefined };
  const map = partitionMapOf(table);
  const access = compileAccess(table, path, env);
  const choose = (frame: Frame): readonly number[] => {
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
