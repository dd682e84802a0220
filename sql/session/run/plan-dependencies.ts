/** Decides whether a cached plan, or a cached binding in a routine, is still valid for the catalog. */
import type { CatalogCache } from '../../catalog/store/catalog-cache.ts';
import type { Descriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { TableStatistics } from '../../catalog/tables/statistics.ts';
import { disabledRewrites } from '../../optimize/rewrites.ts';

/** The parts of the catalog cache that determine whether a plan is still valid. */
export type PlanBasis = Pick<
  CatalogCache,
  'generation' | 'byId' | 'statisticsOf' | 'overloadedNames'
>;

export class PlanDependencies {
  readonly #descriptors: readonly Descriptor[];
  /** The statistics that the plan was chosen by. */
  readonly #statistics: readonly (readonly [TableDescriptor, TableStatistics | undefined])[];
  readonly #overloadedNames: readonly string[];
  readonly #disabledRewrites = disabledRewrites();
  /** Generation of the catalog cache at which the dependencies were last found current. */
  #generation: number | undefined;

  /** `plan` is undefined for the binding of an expression. */
  constructor(catalog: PlanBasis, descriptors: readonly Descriptor[], plan: Plan | undefined) {
    this.#descriptors = descriptors;
    this.#overloadedNames = catalog.overloadedNames;
    // Row programs do not depend on statistics.
    const isCosted = plan !== undefined && plan.program === undefined;
    this.#statistics = isCosted
      ? plan.tables.map((table) => [table, catalog.statisticsOf(table)])
      : [];
  }

  /** A new overload of a built-in name may change how a call resolves. */
  hasSameOverloads(catalog: PlanBasis): boolean {
    return this.#overloadedNames === catalog.overloadedNames;
  }

  /** Whether every descriptor and all statistics are still the newest that the node has cached. */
  areCurrentIn(catalog: PlanBasis): boolean {
    if (this.#disabledRewrites !== disabledRewrites()) return false;
    const { generation } = catalog;
    if (this.#generation === generation) return true;
    const areCurrent = this.#matches(catalog);
    if (areCurrent) this.#generation = generation;
    return areCurrent;
  }

  #matches(catalog: PlanBasis): boolean {
    return (
      this.hasSameOverloads(catalog) &&
      this.#descriptors.every((each) => catalog.byId(each.id) === each) &&
      this.#statistics.every(([table, statistics]) => catalog.statisticsOf(table) === statistics)
    );
  }
}
