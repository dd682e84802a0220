/**
 * Types that an overload leaves open, as Postgres' polymorphic functions do (chapter 38.2.5), and what they are in a
 * call. 'any' takes an argument as it is. Of the others, `anyelement` and `anyarray` stand for exactly one type T and T[],
 * `anyenum` for one enum type, `anyrange` and `anymultirange` for a range of T and its multirange,
 * `anycompatible` and `anycompatiblearray` for a type that all these arguments can become.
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

type OpenType =
  | 'any'
  | 'anyelement'
  | 'anyarray'
  | 'anynonarray'
  | 'anyenum'
  | 'anyrange'
  | 'anymultirange'
  | 'anycompatible'
  | 'anycompatiblearray';

export type DeclaredType = SqlType | OpenType;

const OF_ONE_TYPE = new Set(['anyarray', 'anyelement', 'anyenum', 'anyrange', 'anymultirange']);

/** What the open types are in a call; undefined where no argument says it. */
interface Meaning {
  /** Of anyarray; not always `arrayOf(element)`: int2vector is an array, too. */
  readonly array: SqlType | undefined;
  readonly element: SqlType | undefined;
  readonly range: SqlType | undefined;
  readonly compatible: SqlType;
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
  if (!isOpen && type !== undefined && typeof type !== 'string') return type;
  if (result === 'anyarray' && meaning?.element !== undefined) throw noArrayType(meaning.element);
  throw new SqlError(
    SQLSTATE.DATATYPE_MISMATCH,
    'could not determine polymorphic type because input has type unknown',
  );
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
  { array, element, range, compatible }: Meaning,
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
    case 'anycompatible':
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
  const multiranges = of('anymultirange');
  if (multiranges.some(({ name }) => name !== 'multirange')) return undefined;
  const ranges = [...of('anyrange').map(withoutDomain), ...multiranges.map(subtypeOf)];
  if (ranges.some(({ name }) => name !== 'range') || !isOneType(ranges)) return undefined;
  const parts = [...arrays.map(elementOf), ...ranges.map(subtypeOf)];
  const elements = [...of('anyelement'), ...single, ...enums, ...parts];
  if (!isOneType(arrays) || !isOneType(elements)) return undefined;
  // In the order of the arguments: of equals the first type stays.
  const compatible = sharedType(
    given.flatMap((type, i) => {
      if (isUnknown(type)) return [];
      if (declared[i] === 'anycompatible') return [withModifier(type, -1)];
      return declared[i] === 'anycompatiblearray' ? [withModifier(elementOf(type), -1)] : [];
    }),
  );
  if (compatible === undefined || arrayOf(compatible) === undefined) return undefined;
  return { array: arrays[0], element: elements[0], range: ranges[0], compatible };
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
