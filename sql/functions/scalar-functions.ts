/**
 * The registry of scalar and set-returning functions, and overload resolution for calls. Names are lowercase and
 * unqualified. The binder handles COALESCE, NULLIF, GREATEST and LEAST itself. The parser rewrites other special syntax
 * to ordinary calls:
 *
 * - `EXTRACT(f FROM x)` becomes `extract('f', x)`.
 * - `x AT TIME ZONE z` becomes `timezone(z, x)`.
 * - `(a, b) OVERLAPS (c, d)` becomes `overlaps(a, b, c, d)`.
 * - `SUBSTRING(x FROM a FOR b)` becomes `substring(x, a, b)`.
 * - `POSITION(a IN b)` becomes `position(b, a)`.
 * - `TRIM` becomes `btrim`, `ltrim` or `rtrim`, and `OVERLAY` becomes `overlay`.
 * - `LIKE` with `ESCAPE` uses `like_escape`.
 */
import { ambiguousFunction, undefinedFunction } from '../errors/sql-error.ts';
import { displayName } from '../types/type-registry.ts';
import type { SqlType } from '../types/sql-type.ts';
import { canCoerce, findCast } from '../types/casts/casts.ts';
import { ARRAY_FUNCTIONS } from './arrays/array-functions.ts';
import { EVENT_TRIGGER_FUNCTIONS, EVENT_TRIGGER_SETS } from './system/event-trigger-functions.ts';
import { BINARY_FUNCTIONS } from './text/binary-functions.ts';
import { resolveResultType } from './polymorphic-types.ts';
import { chooseOverload } from './resolve-overload.ts';
import type { Candidate } from './resolve-overload.ts';
import type { Declaration, FunctionEntry, SetEntry } from './function-entry.ts';
import type { ResolvedFunction, ResolvedSetFunction, Signature } from './function-types.ts';
import { JSON_BUILDERS } from './json/json-build.ts';
import { JSON_FUNCTIONS } from './json/json-functions.ts';
import { JSON_RECORDS, RECORD_VALIDITY } from './json/json-records.ts';
import { PATH_FUNCTIONS, PATH_SETS } from './json/path-functions.ts';
import { JSON_SETS } from './json/json-sets.ts';
import { MATH_FUNCTIONS } from './math/math-functions.ts';
import { NUMBER_FORMAT_FUNCTIONS } from './formatting/number-format-functions.ts';
import { OVERLAPS } from './datetime/overlaps.ts';
import { CATALOG_FUNCTIONS } from './system/catalog-functions.ts';
import { CATALOG_SETS } from './system/catalog-sets.ts';
import { CITEXT_FUNCTIONS, CITEXT_SETS } from './text/citext-functions.ts';
import { RANDOM_FUNCTIONS } from './math/random-functions.ts';
import { ARRAY_ORDER_FUNCTIONS } from './arrays/array-order.ts';
import { GET_ACL } from './system/object-acl.ts';
import { ZONED_FUNCTIONS } from './datetime/zoned-functions.ts';
import { TYPE_FUNCTIONS } from './system/type-functions.ts';
import { SPECIAL_FUNCTIONS } from './math/special-functions.ts';
import { UUID_FUNCTIONS } from './system/uuid-functions.ts';
import { EXTENSION_FUNCTIONS, EXTENSION_SETS } from './extension-functions.ts';
import { ENCODING_FUNCTIONS } from './text/encoding-functions.ts';
import { LARGE_OBJECT_FUNCTIONS } from './system/large-object-functions.ts';
import { ADVISORY_FUNCTIONS } from './system/advisory-functions.ts';
import { ENUM_FUNCTIONS } from './operators/enum-functions.ts';
import { SESSION_FUNCTIONS } from './system/session-functions.ts';
import { SIZE_FUNCTIONS } from './formatting/size-functions.ts';
import { SERVER_SETS } from './system/server-sets.ts';
import { SET_FUNCTIONS } from './set-functions.ts';
import { STATISTICS_FUNCTIONS } from './system/statistics-functions.ts';
import { STORED_SIZE_FUNCTIONS } from './system/stored-size-functions.ts';
import { TEMPORAL_FUNCTIONS } from './datetime/temporal-functions.ts';
import { TEXT_FUNCTIONS } from './text/text-functions.ts';
import { TEXT_LIST_FUNCTIONS } from './text/text-lists.ts';
import { UNICODE_FUNCTIONS } from './text/unicode-functions.ts';
import { setWithVariadicArray, withVariadicArray } from './variadic.ts';
import { FUNCTION_GROUPS } from './groups/all-groups.ts';
import { OPERATOR_FUNCTIONS } from './operators/operator-functions.ts';
import { overloadsOf } from './function-entry.ts';
import { lazy } from '../../base/lazy.ts';
import { SLOT_FUNCTIONS, SLOT_SETS } from './system/slot-functions.ts';
import { TRANSACTION_FUNCTIONS, TRANSACTION_SETS } from './system/transaction-functions.ts';
import { XID } from '../types/sql-type.ts';
import { orderedType } from '../types/text/collation.ts';

const scalars = lazy(() =>
  byName<FunctionEntry>([
    ...ARRAY_FUNCTIONS,
    ...MATH_FUNCTIONS,
    GET_ACL,
    ...TYPE_FUNCTIONS,
    ...ARRAY_ORDER_FUNCTIONS,
    ...SPECIAL_FUNCTIONS,
    ...RANDOM_FUNCTIONS,
    ...UUID_FUNCTIONS,
    ...NUMBER_FORMAT_FUNCTIONS,
    ...SIZE_FUNCTIONS,
    ...TEXT_FUNCTIONS,
    ...TEXT_LIST_FUNCTIONS,
    ...UNICODE_FUNCTIONS,
    ...TEMPORAL_FUNCTIONS,
    ...OVERLAPS,
    ...ZONED_FUNCTIONS,
    ...ENCODING_FUNCTIONS,
    ...BINARY_FUNCTIONS,
    ...SESSION_FUNCTIONS,
    ...TRANSACTION_FUNCTIONS,
    ...CATALOG_FUNCTIONS,
    ...JSON_BUILDERS,
    ...JSON_FUNCTIONS,
    RECORD_VALIDITY,
    ...ADVISORY_FUNCTIONS,
    ...LARGE_OBJECT_FUNCTIONS,
    ...SLOT_FUNCTIONS,
    ...EVENT_TRIGGER_FUNCTIONS,
    ...ENUM_FUNCTIONS,
    ...OPERATOR_FUNCTIONS,
    ...STORED_SIZE_FUNCTIONS,
    ...STATISTICS_FUNCTIONS,
    ...PATH_FUNCTIONS,
    ...EXTENSION_FUNCTIONS,
    ...CITEXT_FUNCTIONS,
    ...FUNCTION_GROUPS.flatMap(({ functions = [] }) => functions),
  ]),
);
const sets = lazy(() =>
  byName([
    ...SET_FUNCTIONS,
    ...CATALOG_SETS,
    ...SERVER_SETS,
    ...TRANSACTION_SETS,
    ...SLOT_SETS,
    ...EVENT_TRIGGER_SETS,
    ...EXTENSION_SETS,
    ...JSON_SETS,
    ...JSON_RECORDS,
    ...PATH_SETS,
    ...CITEXT_SETS,
    ...FUNCTION_GROUPS.flatMap((group) => group.sets ?? []),
  ]),
);

function byName<T extends Declaration>(entries: readonly T[]): Map<string, T[]> {
  const map = new Map<string, T[]>();
  for (const item of entries) {
    const list = map.getOrInsert(item.name, []);
    if (item.optionalCount === 0) list.push(item);
    else list.push(...overloadsOf(item));
  }
  return map;
}

export function* functionSignatures(): Iterable<Signature & { readonly isSet: boolean }> {
  for (const entries of scalars().values()) {
    for (const each of entries) yield { ...each, isSet: false };
  }
  for (const entries of sets().values()) {
    for (const each of entries) {
      yield { ...each, isSet: true };
    }
  }
}

export function functionsWhere(test: (name: string) => boolean): {
  functions: FunctionEntry[];
  sets: SetEntry[];
} {
  const among = <T>(all: Map<string, T[]>): T[] =>
    [...all].flatMap(([name, entries]) => (test(name) ? entries : []));
  return { functions: among(scalars()), sets: among(sets()) };
}

export function isSetFunctionName(name: string): boolean {
  return sets().has(name);
}

export function isScalarFunctionName(name: string): boolean {
  return scalars().has(name);
}

export function hasFunction(name: string, argTypes: readonly SqlType[]): boolean {
  return chooseOverload(scalars().get(name) ?? [], argTypes).kind === 'found';
}

/** Returns true if the function has an overload that is declared `VARIADIC "any"`. */
export function isVariadicAny(name: string): boolean {
  return (
    scalars()
      .get(name)
      ?.some((entry) => entry.variadicType === 'any') === true
  );
}

/**
 * Resolves a call of a scalar function. Returns undefined if no function has this name. Throws 42883 if no overload
 * matches and 42725 if the choice is ambiguous. `isVariadic` means that the call passes its variadic arguments as one
 * array.
 */
export function resolveFunction(
  name: string,
  argTypes: readonly SqlType[],
  isVariadic = false,
): ResolvedFunction | undefined {
  const all = scalars().get(name);
  const entries = isVariadic ? all?.map(withVariadicArray) : all;
  if (entries === undefined) return undefined;
  const { overload, argTypes: wanted, declared } = choose(name, entries, argTypes);
  // An array keeps the collation in which the binder wants its elements compared.
  const impl = overload.implFor(
    wanted.map((type, i) => {
      const collation = argTypes[i]?.collation;
      return collation?.isOrder === true && type.element !== undefined
        ? orderedType(type, collation)
        : type;
    }),
  );
  return {
    name,
    asksForNames: overload.asksForNames,
    argTypes: wanted,
    resultType: resolveResultType(overload.resultType, declared, wanted),
    isStrict: overload.isStrict,
    volatility: overload.volatility,
    impl,
    builtInImpl: isVariadic ? undefined : impl,
  };
}

/**
 * Resolves a call of a set-returning function. Returns undefined if no such function has this name. Throws 42883 or
 * 42725 unless exactly one overload fits best.
 */
export function resolveSetFunction(
  name: string,
  argTypes: readonly SqlType[],
  isVariadic = false,
): ResolvedSetFunction | undefined {
  const all = sets().get(name);
  const entries = isVariadic ? all?.map(setWithVariadicArray) : all;
  if (entries === undefined) return undefined;
  const { overload, argTypes: wanted, declared } = choose(name, entries, argTypes);
  const { rows, rowsAs, columnName } = overload;
  const strictly =
    (all: SetEntry['rows']): ResolvedSetFunction['rows'] =>
    (args, ctx) =>
      overload.isStrict && args.includes(null) ? [] : all(args, ctx);
  return {
    name,
    argTypes: wanted,
    resultType: resolveResultType(overload.resultType, declared, wanted),
    volatility: overload.volatility,
    columnName,
    rowsAs: rowsAs === undefined ? undefined : (type) => strictly(rowsAs(type)),
    rows: strictly(rows),
  };
}

/**
 * Returns true if a call named after a type, such as `int4('5')` or `text(1)`, is a valid function-style cast to that
 * type.
 */
export function isFunctionStyleCast(to: SqlType, argTypes: readonly SqlType[]): boolean {
  const [from] = argTypes;
  return argTypes.length === 1 && from !== undefined && canCoerce(from, to, 'explicit')
    ? findCast(from, to, 'explicit') !== undefined
    : false;
}

function choose<T extends Declaration>(
  name: string,
  entries: readonly T[],
  argTypes: readonly SqlType[],
): Candidate<T> {
  // `age('2020-01-01')` is ambiguous in PostgreSQL, but worked in the releases without `age(xid)`.
  const isOfTime = name === 'age' && argTypes[0]?.oid !== XID.oid;
  const candidates = isOfTime ? entries.filter((each) => each.argTypes[0] !== XID) : entries;
  const choice = chooseOverload(candidates, argTypes);
  if (choice.kind === 'found') return choice;
  const signature = `${name}(${argTypes.map(displayName).join(', ')})`;
  throw choice.kind === 'none' ? undefinedFunction(signature) : ambiguousFunction(signature);
}
