/**
 * Overload resolution by PostgreSQL's rules (sections 10.2 and 10.3 of its manual). An exact match wins. Otherwise the
 * candidates reachable by implicit casts are narrowed in this order:
 *
 * - Keep those with the most exact argument matches.
 * - Keep those with the most preferred types.
 * - For untyped arguments, prefer the string category, then a category that all candidates share, then the type of the
 *   other arguments.
 */
import { canCoerce } from '../types/casts/casts.ts';
import { categoryOf, isPreferredType } from '../types/type-registry.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { TypeCategory } from '../types/modules/type-module.ts';
import type { DeclaredType } from './polymorphic-types.ts';
import { resolveArgTypes } from './polymorphic-types.ts';

export interface Overload {
  readonly argTypes: readonly DeclaredType[];
  readonly variadicType?: DeclaredType | undefined;
}

export type Choice<T> =
  | ({ readonly kind: 'found' } & Candidate<T>)
  | { readonly kind: 'none' }
  | { readonly kind: 'ambiguous' };

export interface Candidate<T> {
  readonly overload: T;
  readonly argTypes: readonly SqlType[];
  /** The argument types as declared, with polymorphic types unresolved. */
  readonly declared: readonly DeclaredType[];
}

const NONE = { kind: 'none' } as const;

export function chooseOverload<T extends Overload>(
  overloads: readonly T[],
  given: readonly SqlType[],
): Choice<T> {
  let candidates: Candidate<T>[] = [];
  for (const overload of overloads) {
    const declared = expandArguments(overload, given.length);
    const argTypes = declared === undefined ? undefined : resolveArgTypes(declared, given);
    if (declared === undefined || argTypes === undefined) continue;
    candidates.push({ overload, argTypes, declared });
  }
  const exacts = candidates.filter((candidate) => countExact(candidate, given) === given.length);
  // Prefer an overload declared for a domain to one declared for its base type.
  const [exact] = keepBest(
    exacts,
    ({ argTypes }) => argTypes.filter(({ domain }) => domain).length,
  );
  if (exact !== undefined) return { kind: 'found', ...exact };

  candidates = candidates.filter(({ argTypes }) =>
    argTypes.every((type, i) => canCoerce(given[i] ?? type, type, 'implicit')),
  );
  if (candidates.length === 0) return NONE;
  const choice = bestOf(candidates, given);
  if (choice.kind === 'found') return choice;
  // Unlike PostgreSQL, break a tie by dropping overloads on types that a type module defines, such as `macaddr`. This
  // keeps `trunc($1)` numeric.
  const older = candidates.filter(({ argTypes }) =>
    argTypes.every(({ name }) => name !== 'module'),
  );
  return bestOf(older, given);
}

function bestOf<T>(fitting: Candidate<T>[], given: readonly SqlType[]): Choice<T> {
  let candidates = keepBest(fitting, (candidate) => countExact(candidate, given));
  candidates = keepBest(candidates, (candidate) => countPreferred(candidate, given));
  if (candidates.length > 1) candidates = resolveUnknowns(candidates, given);
  const [chosen] = candidates;
  return chosen === undefined || candidates.length > 1
    ? { kind: 'ambiguous' }
    : { kind: 'found', ...chosen };
}

/**
 * Returns the declared type of each of `count` arguments, expanding a variadic parameter. Returns undefined if the
 * overload does not take that many.
 */
function expandArguments(overload: Overload, count: number): readonly DeclaredType[] | undefined {
  const { argTypes, variadicType } = overload;
  if (variadicType === undefined) return argTypes.length === count ? argTypes : undefined;
  if (count <= argTypes.length) return undefined;
  return [...argTypes, ...new Array<DeclaredType>(count - argTypes.length).fill(variadicType)];
}

function keepBest<T>(candidates: T[], score: (candidate: T) => number): T[] {
  if (candidates.length < 2) return candidates;
  const scores = candidates.map(score);
  const best = Math.max(...scores);
  return candidates.filter((_candidate, i) => scores[i] === best);
}

/** Counts the arguments whose types match exactly. A polymorphic parameter never counts as an exact match. */
function countExact<T>({ declared }: Candidate<T>, given: readonly SqlType[]): number {
  return declared.filter((type, i) => {
    if (typeof type === 'string' || type.name === 'unknown') return false;
    return type.domain ? type.domain.oid === given[i]?.domain?.oid : type.oid === given[i]?.oid;
  }).length;
}

function countPreferred<T>({ declared }: Candidate<T>, given: readonly SqlType[]): number {
  return declared.filter((type, i) => {
    const from = given[i];
    if (typeof type === 'string' || from === undefined || from.name === 'unknown') return false;
    return (
      from.oid === type.oid || (categoryOf(from) === categoryOf(type) && isPreferredType(type))
    );
  }).length;
}

function resolveUnknowns<T>(candidates: Candidate<T>[], given: readonly SqlType[]): Candidate<T>[] {
  const unknowns = given.flatMap((type, i) => (type.name === 'unknown' ? [i] : []));
  if (unknowns.length === 0) return candidates;
  const byCategory = resolveByCategory(candidates, unknowns);
  if (byCategory.length === 1) return byCategory;

  // If all typed arguments have one type, try it for the untyped ones.
  const known = given.find((type) => type.name !== 'unknown');
  if (known === undefined || given.some((t) => t.name !== 'unknown' && t.oid !== known.oid)) {
    return byCategory;
  }
  const fitting = byCategory.filter(({ argTypes }) =>
    argTypes.every((type) => canCoerce(known, type, 'implicit')),
  );
  return fitting.length === 1 ? fitting : byCategory;
}

function resolveByCategory<T>(
  candidates: Candidate<T>[],
  unknowns: readonly number[],
): Candidate<T>[] {
  const categories = new Map<number, TypeCategory>();
  for (const i of unknowns) {
    const category = unknownCategory(candidates, i);
    if (category === undefined) return candidates;
    categories.set(i, category);
  }
  const preferred = new Set(
    unknowns.filter((i) =>
      candidates.some((candidate) => {
        return categoryAt(candidate, i) === categories.get(i) && isPreferredAt(candidate, i);
      }),
    ),
  );
  const kept = candidates.filter((candidate) =>
    unknowns.every((i) => {
      if (categoryAt(candidate, i) !== categories.get(i)) return false;
      return !preferred.has(i) || isPreferredAt(candidate, i);
    }),
  );
  return kept.length > 0 ? kept : candidates;
}

/**
 * Chooses the type category for untyped argument `i`: string if any candidate accepts it, otherwise the category that
 * all candidates share.
 */
function unknownCategory<T>(candidates: Candidate<T>[], i: number): TypeCategory | undefined {
  const categories = new Set(candidates.map((candidate) => categoryAt(candidate, i)));
  if (categories.has('S')) return 'S';
  return categories.size === 1 ? [...categories][0] : undefined;
}

function categoryAt<T>({ declared }: Candidate<T>, i: number): TypeCategory {
  const type = declared[i];
  return type === undefined || typeof type === 'string' ? 'P' : categoryOf(type);
}

function isPreferredAt<T>({ declared }: Candidate<T>, i: number): boolean {
  const type = declared[i];
  return type !== undefined && typeof type !== 'string' && isPreferredType(type);
}
