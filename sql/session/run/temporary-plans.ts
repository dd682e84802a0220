/**
 * The plan caches of a session that has temporary objects. They are private because a name may resolve to a different
 * table than in other sessions. Creating or dropping a temporary object invalidates no plan of another session, and
 * only those of this session that involve its name.
 */
import type { CatalogCache } from '../../catalog/store/catalog-cache.ts';
import type { Descriptor } from '../../catalog/descriptors.ts';
import { keyNameOf } from '../../catalog/namespaces.ts';
import { isTemporaryId } from '../../catalog/temporary/temporary-ids.ts';
import type { TemporaryStore } from '../../catalog/temporary/temporary-store.ts';
import { sharedTypeIds, withCurrentTypes } from '../../catalog/temporary/type-refresh.ts';
import type { PlanBasis } from './plan-dependencies.ts';
import { PlanCache } from './plan-cache.ts';
import { ProgramTexts } from './program-texts.ts';
import { UnnamedStatements } from './unnamed-statements.ts';
import type { CachePool } from '../../../base/cache/cache-pool.ts';
import { threshold } from '../../../base/thresholds.ts';

const PLANS_MAX = threshold('temporary-plans.PLANS_MAX', 256, 1);

export interface PlanCaches {
  readonly plans: PlanCache;
  readonly programTexts: ProgramTexts;
  readonly unnamed: UnnamedStatements;
}

export function clearPlans({ plans, programTexts, unnamed }: PlanCaches): void {
  plans.clear();
  programTexts.clear();
  unnamed.clear();
}

export function temporaryPlans(
  cache: CatalogCache,
  store: TemporaryStore,
  pool: CachePool,
): PlanCaches {
  const basis: PlanBasis = {
    get generation(): number {
      return cache.generation + store.version;
    },
    get overloadedNames(): readonly string[] {
      return cache.overloadedNames;
    },
    statisticsOf: cache.statisticsOf,
    byId(id: number): Descriptor | undefined {
      if (isTemporaryId(id)) return ifCurrent(store.byId(id), cache);
      const known = cache.byId(id);
      return known === undefined || store.byName(keyNameOf(known)) ? undefined : known;
    },
  };
  return {
    plans: new PlanCache(basis, pool, PLANS_MAX.value),
    programTexts: new ProgramTexts(pool, PLANS_MAX.value),
    unnamed: new UnnamedStatements(pool, PLANS_MAX.value),
  };
}

/** Returns the temporary descriptor, or undefined for a table whose embedded types another session may have changed. */
function ifCurrent(own: Descriptor | undefined, cache: CatalogCache): Descriptor | undefined {
  if (own?.kind !== 'table') return own;
  const types = sharedTypeIds(own).map((id) => cache.byId(id));
  return types.includes(undefined) || withCurrentTypes(own, types) !== own ? undefined : own;
}
