/**
 * The choice among overloads, by Postgres' rules (chapter 10.2 and 10.3): exact match; else what is reachable by
 * implicit casts; then most exact matches, most preferred types, and for untyped arguments the string category, the
 * shared category, or the type of the other arguments.
 */
import { canCoerce } from '../types/casts.ts';
import { categoryOf, isPreferredType } from '../types/sql-type.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { TypeCategory } from '../types/type-facts.ts';
import type { DeclaredType } from './open-types.ts';
import { closeTypes } from './open-types.ts';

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
  /** As the overload has them. */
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
    const argTypes = declared === undefined ? undefined : closeTypes(declared, given);
    if (declared === undefined || argTypes === undefined) continue;
    candidates.push({ overload, argTypes, declared });
  }
  const exacts = candidates.filter((candidate) => countExact(candidate, given) === given.length);
  // A domain itself comes before its base type.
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
  // Unlike PostgreSQL: `trunc($1)` meant a number before there were addresses to truncate, and has to go on doing so.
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

/** What is declared for each of `count` arguments, or undefined when the number does not fit. */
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

/** An argument that is taken as it is, whatever it is, matches nothing exactly. */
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

/** String if any candidate takes one here, else the category that all share. */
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
