/**
 * Resolves polymorphic types in a call, by PostgreSQL's rules (section 38.2.5 of its manual).
 *
 * - `any` accepts an argument of any type unchanged.
 * - `anyelement` and `anyarray` stand for exactly one type T and for T[].
 * - `anyenum` stands for one enum type.
 * - `anyrange` and `anymultirange` stand for a range of T and its multirange.
 * - `anycompatible` and its variants stand for a common type to which all such arguments can be cast. A range argument
 *   fixes that type.
 */
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { commonType } from '../types/casts/casts.ts';
import {
  hasTypeDefinition,
  RECORD,
  elementOf,
  isArrayType,
  isUnknown,
  subtypeOf,
  withModifier,
  withoutDomain,
} from '../types/sql-type.ts';
import { arrayOf, displayName, multirangeTypeOf } from '../types/type-registry.ts';
import { isFixedOid } from '../types/enumeration.ts';
import type { SqlType } from '../types/sql-type.ts';
import { must } from '../../base/assert.ts';
import { isAnonymous } from '../types/records/mixed-records.ts';

type PolymorphicType =
  | 'any'
  | 'anyelement'
  | 'anyarray'
  | 'anynonarray'
  | 'anyenum'
  | 'anyrange'
  | 'anymultirange'
  | 'anycompatible'
  | 'anycompatiblenonarray'
  | 'anycompatiblearray'
  | 'anycompatiblerange'
  | 'anycompatiblemultirange';

export type DeclaredType = SqlType | PolymorphicType;

const OF_ONE_TYPE = new Set([
  'anyarray',
  'anyelement',
  'anyenum',
  'anyrange',
  'anymultirange',
  'anycompatiblerange',
  'anycompatiblemultirange',
]);

/**
 * The concrete types that the polymorphic types stand for in one call. A field is undefined if no argument determines
 * it.
 */
interface TypeBindings {
  /** The type of `anyarray`. It is not always `arrayOf(element)`, because `int2vector` is also an array type. */
  readonly array: SqlType | undefined;
  readonly element: SqlType | undefined;
  readonly range: SqlType | undefined;
  readonly compatible: SqlType;
  readonly compatibleRange: SqlType | undefined;
}

/**
 * Returns the concrete types to which the arguments must be cast, or undefined if the given types are inconsistent with
 * the declaration.
 */
export function resolveArgTypes(
  declared: readonly DeclaredType[],
  given: readonly SqlType[],
): readonly SqlType[] | undefined {
  if (declared.every((type) => typeof type !== 'string')) return declared.map(withFields(given));
  const meaning = typeBindingsOf(declared, given);
  return meaning === undefined
    ? undefined
    : declared.map((type, i) => concreteType(type, meaning, given[i]) ?? (given[i] as SqlType));
}

/**
 * Prefers the argument's own type where it has details that the declared type lacks, such as the fields of a row or the
 * catalog data of citext.
 */
function withFields(given: readonly SqlType[]): (type: SqlType, i: number) => SqlType {
  return (type, i) => {
    const own = given[i];
    if (own === undefined || !hasTypeDefinition(own) || type.domain !== undefined) return type;
    const isSameType = type.oid === RECORD.oid ? own.name === 'record' : own.oid === type.oid;
    return isSameType && hasTypeDefinition(type) ? withModifier(withoutDomain(own), -1) : type;
  };
}

/**
 * Resolves the result type from the argument types that `resolveArgTypes` returned. Throws 42804 if they do not determine
 * it.
 */
export function resolveResultType(
  result: DeclaredType,
  declared: readonly DeclaredType[],
  argTypes: readonly SqlType[],
): SqlType {
  const isOpen = declared.some((type, i) => {
    const isOne = typeof type === 'string' && OF_ONE_TYPE.has(type);
    return isOne && argTypes[i]?.name === 'unknown';
  });
  const meaning = typeof result === 'string' ? typeBindingsOf(declared, argTypes) : undefined;
  const type =
    meaning === undefined
      ? withOwnParts(result, argTypes)
      : concreteType(result, meaning, undefined);
  if (!isOpen && type !== undefined && typeof type !== 'string') return requireKind(result, type);
  if (result === 'anyarray' && meaning?.element !== undefined) throw noArrayType(meaning.element);
  if (result === 'anycompatiblearray' && !isOpen && meaning !== undefined)
    throw noArrayType(meaning.compatible);
  throw new SqlError(
    SQLSTATE.DATATYPE_MISMATCH,
    'could not determine polymorphic type because input has type unknown',
  );
}

function requireKind(result: DeclaredType, type: SqlType): SqlType {
  const mismatch = (declared: string, what: string): SqlError =>
    new SqlError(
      SQLSTATE.DATATYPE_MISMATCH,
      `type matched to ${declared} ${what}: ${displayName(type)}`,
    );
  if (result === 'anyenum' && type.name !== 'enum') throw mismatch(result, 'is not an enum type');
  if ((result === 'anynonarray' || result === 'anycompatiblenonarray') && isArrayType(type)) {
    throw mismatch(result, 'is an array type');
  }
  return type;
}

function withOwnParts(result: DeclaredType, argTypes: readonly SqlType[]): DeclaredType {
  if (typeof result === 'string' || !isFixedOid(result.oid)) return result;
  if (result.domain !== undefined) return result;
  return withoutDomain(argTypes.find(({ oid }) => oid === result.oid) ?? result);
}

/** Returns the error for an element type that has no array type, such as a type that is itself an array. */
export function noArrayType(element: SqlType): SqlError {
  const message = `could not find array type for data type ${displayName(element)}`;
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
}

function concreteType(
  type: DeclaredType,
  { array, element, range, compatible, compatibleRange }: TypeBindings,
  given: SqlType | undefined,
): SqlType | undefined {
  switch (type) {
    case 'any':
      return given;
    case 'anyelement':
    case 'anynonarray':
    case 'anyenum':
      return element ?? given;
    case 'anyarray':
      return array ?? (element === undefined ? given : arrayOf(element));
    case 'anyrange':
      return range;
    case 'anymultirange':
      return range && multirangeTypeOf(range);
    case 'anycompatiblerange':
      return compatibleRange;
    case 'anycompatiblemultirange':
      return compatibleRange && multirangeTypeOf(compatibleRange);
    case 'anycompatible':
    case 'anycompatiblenonarray':
      return compatible;
    case 'anycompatiblearray':
      return arrayOf(compatible);
    default:
      return type;
  }
}

function typeBindingsOf(
  declared: readonly DeclaredType[],
  given: readonly SqlType[],
): TypeBindings | undefined {
  const of = (open: DeclaredType): SqlType[] =>
    given.flatMap((type, i) =>
      declared[i] === open && !isUnknown(type) ? [withModifier(type, -1)] : [],
    );
  const arrays = of('anyarray').map(withoutDomain);
  const single = of('anynonarray');
  if (![...arrays, ...of('anycompatiblearray')].every(isArrayType) || single.some(isArrayType)) {
    return undefined;
  }
  const enums = of('anyenum');
  const isWithout = enums.length === 0 && declared.includes('anyenum');
  if (isWithout || !enums.every(({ name, domain }) => name === 'enum' && domain === undefined))
    return undefined;
  const ranges = rangesAmong(of('anyrange'), of('anymultirange'));
  const compatibleRanges = rangesAmong(of('anycompatiblerange'), of('anycompatiblemultirange'));
  if (ranges === undefined || compatibleRanges === undefined) return undefined;
  const parts = [...arrays.map(elementOf), ...ranges.map(subtypeOf)];
  const elements = [...of('anyelement'), ...single, ...enums, ...parts];
  if (!isOneType(arrays) || !isOneType(elements)) return undefined;
  const [first] = elements;
  const element = first !== undefined && isAnonymous(first) ? commonType(elements, '') : first;
  const [compatibleRange] = compatibleRanges;
  // Keep the types in argument order, because the first one wins a tie.
  const compatible = sharedType([
    ...given.flatMap((type, i) => {
      if (isUnknown(type)) return [];
      if (declared[i] === 'anycompatible' || declared[i] === 'anycompatiblenonarray')
        return [withModifier(type, -1)];
      return declared[i] === 'anycompatiblearray' ? [withModifier(elementOf(type), -1)] : [];
    }),
    ...compatibleRanges.map(subtypeOf),
  ]);
  if (compatible === undefined) return undefined;
  if (compatibleRange !== undefined && subtypeOf(compatibleRange).oid !== compatible.oid)
    return undefined;
  const needsElement =
    declared.includes('anycompatiblenonarray') || declared.includes('anycompatiblearray');
  if (needsElement && arrayOf(compatible) === undefined) return undefined;
  return {
    array: arrays.length === 0 ? undefined : arrayFor(must(arrays[0]), must(element)),
    element,
    range: ranges[0],
    compatible,
    compatibleRange,
  };
}

/**
 * Returns the type of `anyarray`. It is the argument's type, unless `element` combines anonymous record types of
 * several shapes (`variants`).
 */
function arrayFor(given: SqlType, element: SqlType): SqlType | undefined {
  return element.variants === undefined ? given : arrayOf(element);
}

/** The range types of range and multirange arguments. Undefined unless they all are the same range type. */
function rangesAmong(
  ranges: readonly SqlType[],
  multiranges: readonly SqlType[],
): SqlType[] | undefined {
  if (multiranges.some(({ name }) => name !== 'multirange')) return undefined;
  const all = [...ranges.map(withoutDomain), ...multiranges.map(subtypeOf)];
  return all.every(({ name }) => name === 'range') && isOneType(all) ? all : undefined;
}

function isOneType(types: readonly SqlType[]): boolean {
  return types.every((type) => type.oid === types[0]?.oid);
}

/** Returns the common type of `types`, or undefined if they have none. An empty list resolves to `text`. */
function sharedType(types: readonly SqlType[]): SqlType | undefined {
  try {
    return withModifier(commonType(types, ''), -1);
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}
