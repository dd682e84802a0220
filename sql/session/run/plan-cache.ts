/**
 * The plan cache, keyed by statement text and parameter types, and shared by the sessions of a node. A plan is valid
 * while its tables and views are the newest versions that the node has cached. A request that meets another version
 * invalidates the descriptor, and with it the plan. The cache is bounded by count and by bytes, and has only a few
 * slots for long texts.
 */
import type { Descriptor } from '../../catalog/descriptors.ts';
import { type SqlType, typeOid } from '../../types/sql-type.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import { type PlanBasis, PlanDependencies } from './plan-dependencies.ts';
import type { Settings } from '../settings/settings.ts';
import type { CachePool } from '../../../base/cache/cache-pool.ts';
import { SizedCache } from '../../../base/cache/sized-cache.ts';
import { threshold } from '../../../base/thresholds.ts';

const PLANS_MAX = threshold('plan-cache.PLANS_MAX', 4096, 1);
/** Estimated size of a plan apart from its expressions. It is counted once more for each table. */
export const PLAN_BYTES = 2048;
/** A plan's closures can keep the session that made it alive, so the first plan of each session pays for that. */
const SESSION_BYTES = 48 << 10;
const SHORT_TEXT_MAX = threshold('plan-cache.SHORT_TEXT_MAX', 2048, 16);
const LONG_PLANS_MAX = threshold('plan-cache.LONG_PLANS_MAX', 32, 1);
const LONG_TEXT_MAX = threshold('plan-cache.LONG_TEXT_MAX', 256 * 1024, 32);

export class CachedPlan {
  readonly plan: Plan;
  readonly bytes: number;
  readonly catalog: PlanBasis;
  readonly dependencies: PlanDependencies;

  constructor(plan: Plan, madeWith: readonly Descriptor[], catalog: PlanBasis, bytes: number) {
    this.plan = plan;
    this.bytes = bytes;
    this.catalog = catalog;
    this.dependencies = new PlanDependencies(catalog, madeWith, plan);
  }

  get isValid(): boolean {
    return this.dependencies.areCurrentIn(this.catalog);
  }
}

/** The plan that a statement last ran with, which can be reused without a cache lookup. */
export interface ReadyPlan {
  readonly known: CachedPlan;
  /**
   * Compared by identity. Sessions share one array if their paths are equal and their users have the same privileges.
   */
  readonly searchPath: readonly string[];
}

export function isReady({ known, searchPath }: ReadyPlan, settings: Settings): boolean {
  return (
    searchPath === settings.config.searchPath && known.dependencies.areCurrentIn(known.catalog)
  );
}

export interface PlanKey {
  readonly searchPath: readonly string[];
  readonly text: string;
}

export class PlanCache {
  readonly #short: SizedCache<CachedPlan>;
  readonly #long: SizedCache<CachedPlan>;
  /** Variants of generic plans (variant-plans.ts). */
  readonly #variants: SizedCache<Plan>;
  readonly #planners = new WeakSet<object>();
  readonly #catalog: PlanBasis;

  constructor(catalog: PlanBasis, pool: CachePool, plansMax = PLANS_MAX.value) {
    this.#short = new SizedCache(plansMax, pool, (known) => !known.isValid);
    this.#variants = new SizedCache(plansMax, pool);
    this.#long = new SizedCache(LONG_PLANS_MAX.value, pool, (known) => !known.isValid);
    this.#catalog = catalog;
  }

  get(key: string): CachedPlan | undefined {
    // Each statement of a script has the whole script in its key, and a lookup would copy that string.
    if (key.length > LONG_TEXT_MAX.value) return undefined;
    const known = this.#cacheOf(key).get(key);
    if (known === undefined || known.isValid) return known;
    this.delete(key);
    return undefined;
  }

  /**
   * Caches a plan. `others` lists its dependencies other than tables and views: the types that it names, and the roles
   * if privileges were checked.
   */
  set(
    key: string,
    plan: Plan,
    others: readonly Descriptor[],
    builtBytes: number,
    session: object,
  ): void {
    if (key.length > LONG_TEXT_MAX.value) return;
    const madeWith = [...plan.tables, ...plan.views, ...others];
    const bytes = PLAN_BYTES * (1 + plan.tables.length) + key.length + builtBytes;
    this.#cacheOf(key).set(
      key,
      new CachedPlan(plan, madeWith, this.#catalog, bytes),
      bytes + this.#bytesOfSession(session),
    );
  }

  variant(key: string): Plan | undefined {
    return this.#variants.get(key);
  }

  setVariant(key: string, plan: Plan, builtBytes: number, session: object): void {
    const bytes = PLAN_BYTES * (1 + plan.tables.length) + builtBytes;
    this.#variants.set(key, plan, bytes + this.#bytesOfSession(session));
  }

  deleteVariant(key: string): void {
    this.#variants.delete(key);
  }

  #bytesOfSession(session: object): number {
    if (this.#planners.has(session)) return 0;
    this.#planners.add(session);
    return SESSION_BYTES;
  }

  delete(key: string): void {
    this.#cacheOf(key).delete(key);
  }

  clear(): void {
    this.#short.clear();
    this.#long.clear();
    this.#variants.clear();
  }

  #cacheOf(key: string): SizedCache<CachedPlan> {
    return key.length <= SHORT_TEXT_MAX.value ? this.#short : this.#long;
  }
}

/**
 * Builds the cache key from everything that a plan depends on besides the catalog. `privileges` identifies the user whose
 * privileges were checked, if any.
 */
export function planKey(
  source: {
    readonly text: string;
    readonly start?: number | undefined;
    readonly declaredTypes: readonly (SqlType | undefined)[];
    readonly isCursor?: boolean | undefined;
    readonly isSuspending?: boolean | undefined;
  },
  searchPath: readonly string[],
  privileges: string,
): string {
  const { text, start = 0, declaredTypes, isCursor = false, isSuspending = false } = source;
  const types = declaredTypes.map((t) => (t === undefined ? '0' : `${typeOid(t)}.${t.modifier}`));
  // The key has the whole text and the statement's offset, because error positions refer to the whole of a
  // multi-statement text.
  const place = isCursor ? `${start} cursor` : isSuspending ? `${start} portal` : start;
  // A comma in a schema's name must not look like the separator.
  const path = searchPath.map((name) => name.replaceAll(',', '\0,')).join(',');
  const key = `${path}\0${types.join(',')}\0${place}`;
  return `${key}${privileges && `@${privileges}`}\0${text}`;
}
