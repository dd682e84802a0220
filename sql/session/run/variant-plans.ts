/**
 * Finds the variant of a generic plan that suits an execution's values (sql/plan/plan-variants.ts). A variant is
 * reachable only through its generic plan, so it needs no validity check of its own.
 */
import type { Steps } from '../../../base/steps.ts';
import type { ValueSample } from '../../optimize/expected-values.ts';
import { sizedSteps } from '../../parser/statement-size.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { Datum } from '../../types/datum.ts';
import { estimateContext } from '../evaluation/estimate-context.ts';
import type { SessionContext } from '../state/session-context.ts';
import { fit } from './bound-parameters.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A statement that needs more variants drops them all, and continues with wider classes. */
const VARIANTS_MAX = threshold('variant-plans.VARIANTS_MAX', 32, 1);
const FIRST_RATIO = 4;
const RATIO_MAX = threshold('variant-plans.RATIO_MAX', 4096, 8);

let lastId = 0;

class Variants {
  readonly id = ++lastId;
  /** The cache key of each class that has been planned. */
  readonly keys = new Map<string, string>();
  classRatio = FIRST_RATIO;
}

const ofPlans = new WeakMap<Plan, Variants>();

/** Returns the sample for a generic plan, whose estimates know stable expressions but no parameters. */
export function genericSample(ctx: SessionContext): ValueSample {
  return { context: estimateContext(ctx), parameters: undefined, classRatio: FIRST_RATIO };
}

export function sampleFor(
  ctx: SessionContext,
  generic: Plan,
  parameters: readonly Datum[],
): ValueSample {
  const classRatio = ofPlans.get(generic)?.classRatio ?? FIRST_RATIO;
  return { context: estimateContext(ctx), parameters, classRatio };
}

export interface VariantMaker {
  plan(sample: ValueSample): Steps<Plan>;
  /** Returns false if the generic plan is used only once. */
  isCached(): boolean;
}

/** Returns the plan to run with these parameters, which may be `generic` itself. */
export function* variantOf(
  ctx: SessionContext,
  generic: Plan,
  parameters: readonly Datum[],
  maker: VariantMaker,
): Steps<Plan> {
  const sample = sampleFor(ctx, generic, parameters);
  const name = generic.classify?.(sample);
  if (name === undefined) return generic;
  const known = plannedVariant(ctx, generic, name, sample);
  if (known !== undefined) return known;
  const { plans } = ctx.kept;
  const variants = ofPlans.get(generic) ?? new Variants();
  const knownKey = variants.keys.get(name);
  ofPlans.set(generic, variants);
  const { value: plan, bytes } = yield* sizedSteps(maker.plan(sample));
  // If the schema has just changed, the generic plan fails its schema fence, and the statement restarts.
  if (!hasSameSchema(plan, generic)) return generic;
  if (!maker.isCached() || variants.classRatio !== sample.classRatio) return plan;
  if (knownKey === undefined && variants.keys.size >= VARIANTS_MAX.value) {
    for (const key of variants.keys.values()) plans.deleteVariant(key);
    variants.keys.clear();
    variants.classRatio = Math.min(RATIO_MAX.value, variants.classRatio * FIRST_RATIO);
    return plan;
  }
  const key = `${variants.id} ${name}`;
  variants.keys.set(name, key);
  plans.setVariant(key, plan, bytes, ctx);
  return plan;
}

/** Like `variantOf`, but returns undefined if the variant has not been planned. */
export function cachedVariantOf(
  ctx: SessionContext,
  generic: Plan,
  parameters: readonly Datum[],
): Plan | undefined {
  if (generic.classify === undefined) return generic;
  const sample = sampleFor(ctx, generic, parameters);
  const name = generic.classify(sample);
  return name === undefined ? generic : plannedVariant(ctx, generic, name, sample);
}

function plannedVariant(
  ctx: SessionContext,
  generic: Plan,
  name: string,
  sample: ValueSample,
): Plan | undefined {
  const key = ofPlans.get(generic)?.keys.get(name);
  const known = key === undefined ? undefined : ctx.kept.plans.variant(key);
  return known?.admits?.(sample) === false ? generic : known;
}

function hasSameSchema(variant: Plan, generic: Plan): boolean {
  const versions = new Map(
    [...generic.tables, ...generic.views].map(({ id, version }) => [id, version]),
  );
  const [own, wanted] = [variant, generic].map(({ columns }) => columns?.map(({ type }) => type));
  return (
    [...variant.tables, ...variant.views].every(
      ({ id, version }) => versions.get(id) === version,
    ) && fit(own ?? [], wanted ?? [])
  );
}
