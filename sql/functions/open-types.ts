/**
 * Types that an overload leaves open, as Postgres' polymorphic functions do (chapter 38.2.5), and what they are in a
 * call. 'any' takes an argument as it is. Of the others, `anyelement` and `anyarray` stand for exactly one type T and T[],
 * `anyenum` for one enum type, `anyrange` and `anymultirange` for a range of T and its multirange,
 * `anycompatible` and its variants for a type that all these arguments can become; a range among them fixes that type.
 */
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { commonType } from '../types/casts.ts';
import { hasOwnParts, isFixedOid } from '../types/enumeration.ts';
import type { SqlType } from '../types/sql-type.ts';
import {
  RECORD,
  arrayOf,
  displayName,
  elementOf,
  isArrayType,
  isUnknown,
  multirangeTypeOf,
  subtypeOf,
  withModifier,
  withoutDomain,
} from '../types/sql-type.ts';
import { must } from '../../src/base/assert.ts';
import { isAnonymous } from '../types/mixed-records.ts';

type OpenType =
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

export type DeclaredType = SqlType | OpenType;

const OF_ONE_TYPE = new Set([
  'anyarray',
  'anyelement',
  'anyenum',
  'anyrange',
  'anymultirange',
  'anycompatiblerange',
  'anycompatiblemultirange',
]);

/** What the open types are in a call; undefined where no argument says it. */
interface Meaning {
  /** Of anyarray; not always `arrayOf(element)`: int2vector is an array, too. */
  readonly array: SqlType | undefined;
  readonly element: SqlType | undefined;
  readonly range: SqlType | undefined;
  readonly compatible: SqlType;
  readonly compatibleRange: SqlType | undefined;
}

/** The types that the arguments have to become; undefined if the given ones do not go together. */
export function closeTypes(
  declared: readonly DeclaredType[],
  given: readonly SqlType[],
): readonly SqlType[] | undefined {
  if (declared.every((type) => typeof type !== 'string')) return declared.map(withFields(given));
  const meaning = meaningOf(declared, given);
  return meaning === undefined
    ? undefined
    : declared.map((type, i) => closed(type, meaning, given[i]) ?? (given[i] as SqlType));
}

/** A row is taken with the fields it has, citext with what the catalog says of it. */
function withFields(given: readonly SqlType[]): (type: SqlType, i: number) => SqlType {
  return (type, i) => {
    const own = given[i];
    if (own === undefined || !hasOwnParts(own) || type.domain !== undefined) return type;
    const isMeant = type.oid === RECORD.oid ? own.name === 'record' : own.oid === type.oid;
    return isMeant && hasOwnParts(type) ? withoutDomain(own) : type;
  };
}

/** The type of a result, by the types that `closeTypes` has given the arguments. 42804 if they do not say it. */
export function closeResult(
  result: DeclaredType,
  declared: readonly DeclaredType[],
  argTypes: readonly SqlType[],
): SqlType {
  const isOpen = declared.some((type, i) => {
    const isOne = typeof type === 'string' && OF_ONE_TYPE.has(type);
    return isOne && argTypes[i]?.name === 'unknown';
  });
  const meaning = typeof result === 'string' ? meaningOf(declared, argTypes) : undefined;
  const type =
    meaning === undefined ? withOwnParts(result, argTypes) : closed(result, meaning, undefined);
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

/** Arrays have no arrays of their own. */
export function noArrayType(element: SqlType): SqlError {
  const message = `could not find array type for data type ${displayName(element)}`;
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
}

function closed(
  type: DeclaredType,
  { array, element, range, compatible, compatibleRange }: Meaning,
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

function meaningOf(
  declared: readonly DeclaredType[],
  given: readonly SqlType[],
): Meaning | undefined {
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
  // In the order of the arguments: of equals the first type stays.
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

/** The type of `anyarray`: that of the argument, unless records of several shapes have made `element` a mixed type. */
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

/** Text, if there are none. */
function sharedType(types: readonly SqlType[]): SqlType | undefined {
  try {
    return withModifier(commonType(types, ''), -1);
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}
