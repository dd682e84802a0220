/**
 * Plans by statement and parameter types, shared by the sessions of a node. A plan is used as long as the tables and
 * views it was made with are the newest the node knows; a request that meets another version drops what is known, and
 * with it the plan. Bounded by count and bytes, with few places for those whose texts are long.
 */
import type { CatalogCache } from '../../catalog/catalog-cache.ts';
import type { Descriptor } from '../../catalog/descriptors.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { typeOfOid, typeOid } from '../../types/sql-type.ts';
import type { CacheMemory } from './cache-memory.ts';
import { SizedCache } from './cache-memory.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { SessionContext } from '../session-context.ts';
import type { TableStatistics } from '../../catalog/statistics.ts';

const PLANS_MAX = 4096;
/** What a plan takes beside its expressions, and what it takes for each table. */
const PLAN_BYTES = 2048;
const SHORT_TEXT_MAX = 2048;
const LONG_PLANS_MAX = 32;
const LONG_TEXT_MAX = 256 * 1024;

/** What says whether plans still hold. */
export type PlanBasis = Pick<
  CatalogCache,
  'generation' | 'byId' | 'statisticsOf' | 'overloadedNames'
>;

/** A plan that holds as long as all that it was made with is the newest that the node knows. */
export class KnownPlan {
  readonly plan: Plan;
  readonly bytes: number;
  readonly #catalog: PlanBasis;
  readonly #madeWith: readonly Descriptor[];
  /** Of its tables. */
  readonly #statistics: readonly (TableStatistics | undefined)[];
  readonly #overloadedNames: readonly string[];
  /** Of the catalog cache, when the plan was last seen to hold. */
  #generation: number | undefined;

  constructor(plan: Plan, madeWith: readonly Descriptor[], catalog: PlanBasis, bytes: number) {
    this.plan = plan;
    this.bytes = bytes;
    this.#madeWith = madeWith;
    this.#overloadedNames = catalog.overloadedNames;
    this.#catalog = catalog;
    // NB: one row is found by its key whatever they say, and other nodes count on the plans of row programs being here.
    const isPoint = plan.rowProgram !== undefined || plan.pointRead !== undefined;
    this.#statistics = isPoint ? [] : plan.tables.map(catalog.statisticsOf);
  }

  get holds(): boolean {
    const { generation } = this.#catalog;
    if (this.#generation === generation) return true;
    if (this.#overloadedNames !== this.#catalog.overloadedNames) return false;
    if (!this.#madeWith.every((each) => this.#catalog.byId(each.id) === each)) return false;
    const newest = this.plan.tables.map(this.#catalog.statisticsOf);
    if (this.#statistics.some((each, i) => each !== newest[i])) return false;
    this.#generation = generation;
    return true;
  }
}

/** A plan that a statement was run with, and can be run with again without being looked up. */
export interface ReadyPlan {
  readonly known: KnownPlan;
  /** Compared as an object: sessions share equal ones if their users may do the same. */
  readonly searchPath: readonly string[];
  /** Under which other nodes have it in their caches. */
  readonly planKey: string;
}

export function isReady(
  { known, searchPath }: ReadyPlan,
  { settings }: Pick<SessionContext, 'settings'>,
): boolean {
  return searchPath === settings.config.searchPath && known.holds;
}

export interface PlanKey {
  readonly searchPath: readonly string[];
  readonly text: string;
  /** The same without the user's rights, which its own node has asked for: other nodes know it by this. */
  readonly shared: string;
}

export class PlanCache {
  readonly #short: SizedCache<KnownPlan>;
  readonly #long: SizedCache<KnownPlan>;
  readonly #catalog: PlanBasis;

  constructor(catalog: PlanBasis, memory: CacheMemory, plansMax = PLANS_MAX) {
    this.#short = new SizedCache(plansMax, memory);
    this.#long = new SizedCache(LONG_PLANS_MAX, memory);
    this.#catalog = catalog;
  }

  get(key: string): KnownPlan | undefined {
    // Each statement of a script has the whole script in its key, and a lookup would copy it.
    if (key.length > LONG_TEXT_MAX) return undefined;
    const known = this.#cacheOf(key).get(key);
    if (known === undefined || known.holds) return known;
    this.delete(key);
    return undefined;
  }

  /** `others`: what else went into it: types that the statement names, and the roles where rights were asked for. */
  set(key: string, plan: Plan, others: readonly Descriptor[], builtBytes: number): void {
    if (key.length > LONG_TEXT_MAX) return;
    const madeWith = [...plan.tables, ...plan.views, ...others];
    const bytes = PLAN_BYTES * (1 + plan.tables.length) + key.length + builtBytes;
    this.#cacheOf(key).set(key, new KnownPlan(plan, madeWith, this.#catalog, bytes));
  }

  delete(key: string): void {
    this.#cacheOf(key).delete(key);
  }

  clear(): void {
    this.#short.clear();
    this.#long.clear();
  }

  #cacheOf(key: string): SizedCache<KnownPlan> {
    return key.length <= SHORT_TEXT_MAX ? this.#short : this.#long;
  }
}

/** What a plan depends on besides the catalog. `rights`: whose were asked for when it was made, if any. */
export function planKey(
  source: {
    readonly text: string;
    readonly start?: number | undefined;
    readonly declaredTypes: readonly (SqlType | undefined)[];
    readonly isCursor?: boolean | undefined;
  },
  searchPath: readonly string[],
  rights = '',
): string {
  const { text, start = 0, declaredTypes, isCursor = false } = source;
  const types = declaredTypes.map((t) => (t === undefined ? '0' : `${typeOid(t)}.${t.modifier}`));
  // NB: a text may hold several statements, whose errors name positions in the whole of it.
  const place = isCursor ? `${start} cursor` : start;
  const key = `${searchPath.join(',')}\0${types.join(',')}\0${place}`;
  return `${key}${rights && `@${rights}`}\0${text}`;
}

/** What `planKey` was made of, where it can be told, and the statement is all of its text. */
export function sourceOfKey(key: string):
  | {
      readonly searchPath: readonly string[];
      readonly declaredTypes: readonly (SqlType | undefined)[];
      readonly text: string;
    }
  | undefined {
  const [path = '', types = '', start, ...rest] = key.split('\0');
  const text = rest.join('\0');
  const searchPath = path.split(',');
  const declaredTypes = types === '' ? [] : types.split(',').map((type) => typeOfPiece(type));
  const isSame = start === '0' && planKey({ text, declaredTypes }, searchPath) === key;
  return isSame ? { searchPath, declaredTypes, text } : undefined;
}

function typeOfPiece(piece: string): SqlType | undefined {
  const [oid, modifier] = piece.split('.').map(Number);
  const type = oid === undefined || oid === 0 ? undefined : typeOfOid(oid);
  return type === undefined ? undefined : { ...type, modifier: modifier ?? type.modifier };
}
