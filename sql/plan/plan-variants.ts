/**
 * A statement has a generic plan, and variants of it for values that need another plan. This file classifies the values
 * of an execution: by their estimates (optimize/expected-values.ts), and by the outcomes of the expressions that decide
 * which indexes apply (optimize/parameter-cases.ts). The session caches one variant for each class.
 */
import type { Rel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { relsIn } from '../algebra/walk.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { isBounded } from '../optimize/access-path.ts';
import { isAnalyzed, isLarge } from '../optimize/estimate.ts';
import type { Probe, ValueOf, ValueSample } from '../optimize/expected-values.ts';
import { classOf, valuesIn } from '../optimize/expected-values.ts';
import { isSingle } from '../optimize/index-conditions.ts';
import type { ParameterCases } from '../optimize/parameter-cases.ts';
import {
  comparedParameters,
  nullCasesOf,
  outcomesOf,
  parameterCasesOf,
  withOutcomes,
} from '../optimize/parameter-cases.ts';
import { isRewriteOn } from '../optimize/rewrites.ts';
import { noteBuilt } from '../parser/statement-size.ts';
import type { ScanNode } from './build/build-scan.ts';

/** Returns the class of an execution's values, or undefined if the generic plan suits them. */
export type Classifier = (sample: ValueSample) => string | undefined;

const PROBE_BYTES = 1024;

/** Collects how a plan depends on values while it is made. */
export class ValueUses {
  readonly probes = new Map<string, Probe>();
  /** Set by `simplified` if the plan is valid only for some values. */
  admits: ((sample: ValueSample) => boolean) | undefined;

  /** For a variant, returns the statement as simplified for the sample's class. */
  simplified(bound: Rel, sample: ValueSample | undefined): Rel {
    if (sample?.parameters === undefined) return bound;
    const evaluate = valuesIn(sample);
    const cases = new Map([...nullCasesOf(bound, evaluate), ...parameterCasesOf(bound)]);
    if (cases.size === 0) return bound;
    // Each expression is evaluated once, so that the plan and its check agree even if memory runs short in between.
    const values = new Map([...cases.keys()].map((scalar) => [scalar, evaluate(scalar)]));
    const valueOf: ValueOf = (scalar) => values.get(scalar);
    this.admits = outcomeCheck(cases, outcomesOf(cases, valueOf));
    return withOutcomes(bound, cases, valueOf);
  }

  /** Returns undefined if all values can share the plan. Its executions then pay nothing. */
  classifier(bound: Rel, optimized: Rel, scans: readonly ScanNode[]): Classifier | undefined {
    const rels = relsIn(optimized);
    const isPoint =
      scans.every(({ path }) => path.isPoint && path.equal.every(isSingle)) &&
      !rels.some(({ kind }) => kind === 'function');
    // All pages of a vector search must have the same plan.
    const probes = scans.some(({ isApproximate }) => isApproximate)
      ? []
      : [...this.probes.values()];
    if (isPoint || !rels.some(mayBeLarge) || !isRewriteOn('plan variants')) return undefined;
    const cases = parameterCasesOf(bound);
    noteBuilt((probes.length + cases.size) * PROBE_BYTES);
    const compared = comparedParameters(bound);
    const mayAvoidScan = compared.length > 0 && scans.some(({ path }) => !isBounded(path));
    if (probes.length + cases.size === 0 && !mayAvoidScan) return undefined;
    return classifierOf(probes, cases, compared);
  }
}

function mayBeLarge(rel: Rel): boolean {
  return rel.kind === 'scan' && !isSystemRelation(rel.table) && (isLarge(rel) || !isAnalyzed(rel));
}

function outcomeCheck(cases: ParameterCases, outcomes: string): (sample: ValueSample) => boolean {
  return (sample) => outcomesOf(cases, valuesIn(sample)) === outcomes;
}

function classifierOf(
  probes: readonly Probe[],
  cases: ParameterCases,
  compared: readonly Scalar[],
): Classifier {
  return (sample) => {
    const valueOf = valuesIn(sample);
    let name = cases.size === 0 ? '' : outcomesOf(cases, valueOf);
    for (let i = 0; i < compared.length; i++) {
      if (valueOf(compared[i] as Scalar) === null) name += `${i}:null,`;
    }
    for (let i = 0; i < probes.length; i++) {
      const steps = classOf(probes[i] as Probe, valueOf, sample.classRatio);
      if (steps !== 0) name += `${i}:${steps},`;
    }
    return name === '' ? undefined : name;
  };
}
