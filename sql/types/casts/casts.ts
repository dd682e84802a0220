/**
 * Decides which built-in casts exist and in which context each is allowed. The contexts are PostgreSQL's:
 * - implicit: in any expression (int4 to int8, varchar to text, date to timestamp)
 * - assignment: also when a value is stored in a column (int8 to int4, any type to text)
 * - explicit: also when the cast is written out (text to any type, bool to int4)
 *
 * Arrays are cast element by element. A cast to the same type with a different modifier changes the length or scale.
 * UNKNOWN, the type of an untyped literal, casts implicitly to any type by parsing its text.
 */
import { SqlError } from '../../errors/sql-error.ts';
import {
  isCacheable,
  REGCLASS,
  TEXT,
  UNKNOWN,
  elementOf,
  fieldsOf,
  hasFields,
  isArrayType,
  sameType,
  withModifier,
  withoutDomain,
  REGOPER,
  REGOPERATOR,
  REGPROC,
  REGPROCEDURE,
} from '../sql-type.ts';
import { IDENTITY, castFunction } from './cast-functions.ts';
import type { CastFunction } from './cast-functions.ts';
import { categoryOf, formatType, isPreferredType } from '../type-registry.ts';
import type { SqlType, TypeName } from '../sql-type.ts';
import { moduleCast, moduleOf } from '../modules/all-modules.ts';
import { isSameShape, mixedType } from '../records/mixed-records.ts';
import { ProcessCache } from '../../../base/cache/process-cache.ts';

export type CastContext = 'implicit' | 'assignment' | 'explicit';

export interface Cast {
  readonly from: SqlType;
  readonly to: SqlType;
  /** True when the value does not change and `apply` is the identity. */
  readonly isRelabel: boolean;
  /**
   * False if the result depends on the session, such as its time zone or 'now'. Such a cast must not be
   * constant-folded.
   */
  readonly isImmutable: boolean;
  /** Never called with null. */
  readonly apply: CastFunction;
  /** The context that was passed to `findCast`. Missing for a user-defined cast. */
  readonly context?: CastContext;
}

const CONTEXTS: readonly CastContext[] = ['implicit', 'assignment', 'explicit'];
const RANK: Readonly<Record<CastContext, number>> = { implicit: 0, assignment: 1, explicit: 2 };

/**
 * Maps each source type to its target types, by context. Casts to and from string types need no entry: they use the
 * text format.
 */
const CASTS: Readonly<
  Partial<Record<TypeName, Readonly<Record<CastContext, readonly TypeName[]>>>>
> = {
  bool: { implicit: [], assignment: ['text', 'varchar', 'bpchar'], explicit: ['int4'] },
  int2: {
    implicit: ['int4', 'int8', 'numeric', 'float4', 'float8', 'oid', 'reg'],
    assignment: [],
    explicit: ['bytea'],
  },
  int4: {
    implicit: ['int8', 'numeric', 'float4', 'float8', 'oid', 'reg'],
    assignment: ['int2'],
    explicit: ['bool', 'char', 'bytea'],
  },
  int8: {
    implicit: ['numeric', 'float4', 'float8', 'oid', 'reg'],
    assignment: ['int2', 'int4'],
    explicit: ['bytea'],
  },
  bytea: { implicit: [], assignment: [], explicit: ['int2', 'int4', 'int8'] },
  numeric: { implicit: ['float4', 'float8'], assignment: ['int2', 'int4', 'int8'], explicit: [] },
  float4: { implicit: ['float8'], assignment: ['int2', 'int4', 'int8', 'numeric'], explicit: [] },
  float8: { implicit: [], assignment: ['int2', 'int4', 'int8', 'numeric', 'float4'], explicit: [] },
  oid: { implicit: ['reg'], assignment: ['int4', 'int8'], explicit: [] },
  reg: { implicit: ['oid'], assignment: ['int4', 'int8'], explicit: [] },
  char: { implicit: ['text'], assignment: ['varchar', 'bpchar'], explicit: ['int4'] },
  text: { implicit: ['varchar', 'bpchar', 'name'], assignment: ['char'], explicit: [] },
  varchar: { implicit: ['text', 'bpchar', 'name'], assignment: ['char'], explicit: [] },
  bpchar: { implicit: ['text', 'varchar', 'name'], assignment: ['char'], explicit: [] },
  citext: { implicit: ['text', 'varchar'], assignment: [], explicit: [] },
  name: { implicit: ['text'], assignment: ['varchar', 'bpchar'], explicit: [] },
  date: { implicit: ['timestamp', 'timestamptz'], assignment: [], explicit: [] },
  time: { implicit: ['interval', 'timetz'], assignment: [], explicit: [] },
  timetz: { implicit: [], assignment: ['time'], explicit: [] },
  timestamp: { implicit: ['timestamptz'], assignment: ['date', 'time'], explicit: [] },
  timestamptz: { implicit: [], assignment: ['date', 'time', 'timetz', 'timestamp'], explicit: [] },
  interval: { implicit: [], assignment: ['time'], explicit: [] },
  json: { implicit: [], assignment: ['jsonb'], explicit: [] },
  jsonb: {
    implicit: [],
    assignment: ['json'],
    explicit: ['bool', 'int2', 'int4', 'int8', 'numeric', 'float4', 'float8'],
  },
};

const cache = new ProcessCache<Cast | null>();

/** Returns the cast, or undefined if the context allows none. The cast also applies the target's type modifier. */
export function findCast(from: SqlType, to: SqlType, context: CastContext): Cast | undefined {
  if (!isCacheable(from) || !isCacheable(to)) return makeCast(from, to, context);
  const key = `${from.oid},${from.modifier},${to.oid},${to.modifier},${context}`;
  const known = cache.get(key);
  if (known !== undefined) return known ?? undefined;
  const cast = makeCast(from, to, context);
  cache.set(key, cast ?? null);
  return cast;
}

/**
 * Yields the rows of `pg_cast`: the casts that do not use the text format, each with the most implicit context that
 * allows it.
 */
export function* listedCasts(types: readonly SqlType[]): Iterable<{
  readonly cast: Cast;
  readonly context: CastContext;
}> {
  for (const from of types) {
    const listed = CASTS[from.name];
    for (const to of types) {
      const context =
        moduleCast(from, to)?.context ?? CONTEXTS.find((each) => listed?.[each].includes(to.name));
      const cast = context === undefined ? undefined : findCast(from, to, context);
      if (context !== undefined && cast !== undefined) yield { cast, context };
    }
  }
}

/** Returns the cast, or throws 42846 (`cannot cast type boolean to date`) if the context allows none. */
export function mustFindCast(from: SqlType, to: SqlType, context: CastContext): Cast {
  const cast = findCast(from, to, context);
  if (cast === undefined) {
    throw new SqlError('42846', `cannot cast type ${formatBare(from)} to ${formatBare(to)}`);
  }
  return cast;
}

/** Whether PostgreSQL 15 lacks this built-in cast. A user-defined cast between the same types then takes precedence. */
export function isNewerCast(from: SqlType, to: SqlType): boolean {
  const other = from.name === 'bytea' ? to : to.name === 'bytea' ? from : undefined;
  return other !== undefined && categoryOf(other) === 'N';
}

/** Returns whether a cast that is declared for the context `least` may be used in `context`. */
export function isAllowedIn(least: CastContext, context: CastContext): boolean {
  return RANK[context] >= RANK[least];
}

export function canCoerce(from: SqlType, to: SqlType, context: CastContext): boolean {
  if (from.oid === to.oid || from.name === 'unknown') return true;
  return RANK[context] >= neededRank(from, to);
}

/**
 * Resolves the common type of the branches of CASE, COALESCE, UNION, VALUES, IN or GREATEST. If all branches are
 * UNKNOWN, the result is `text`. Throws 42804 (`CASE types text and integer cannot be matched`), with `what` naming the
 * construct.
 */
export function commonType(
  types: readonly SqlType[],
  what: string,
  onMismatch: (index: number) => void = () => undefined,
): SqlType {
  const [first] = types;
  if (first !== undefined && types.some(({ domain }) => domain !== undefined)) {
    const isOne = types.every(({ domain }) => domain?.oid === first.domain?.oid);
    return isOne ? first : commonType(types.map(withoutDomain), what, onMismatch);
  }
  let chosen: SqlType | undefined;
  for (const [i, type] of types.entries()) {
    if (type.name === 'unknown') continue;
    if (chosen?.oid === type.oid && !isSameShape(chosen, type)) {
      chosen = mixedType(chosen, type);
      continue;
    }
    if (chosen === undefined || sameType(chosen, type)) {
      chosen = type;
      continue;
    }
    if (chosen.oid === type.oid) {
      chosen = withModifier(type, -1);
      continue;
    }
    if (categoryOf(chosen) !== categoryOf(type)) {
      onMismatch(i);
      throw new SqlError(
        '42804',
        `${what} types ${formatBare(chosen)} and ${formatBare(type)} cannot be matched`,
      );
    }
    if (isPreferredType(chosen)) continue;
    if (canCoerce(chosen, type, 'implicit') && !canCoerce(type, chosen, 'implicit')) {
      chosen = withModifier(type, -1);
    } else {
      chosen = withModifier(chosen, -1);
    }
  }
  if (chosen === undefined) return TEXT;
  return requireCoercible(types, chosen, what, onMismatch);
}

function requireCoercible(
  types: readonly SqlType[],
  chosen: SqlType,
  what: string,
  onMismatch: (index: number) => void,
): SqlType {
  for (const [i, type] of types.entries()) {
    if (!canCoerce(type, chosen, 'implicit')) {
      onMismatch(i);
      throw new SqlError(
        '42846',
        `${what} could not convert type ${formatBare(type)} to ${formatBare(chosen)}`,
      );
    }
  }
  const same = types.every((type) => type.oid === chosen.oid && type.modifier === chosen.modifier);
  return same || chosen.modifier < 0 ? chosen : withModifier(chosen, sharedModifier(types, chosen));
}

/** Returns the type modifier if every branch has the same type and modifier, and -1 otherwise. */
function sharedModifier(types: readonly SqlType[], chosen: SqlType): number {
  const isShared = types.every(
    (type) => type.oid === chosen.oid && type.modifier === chosen.modifier,
  );
  return isShared ? chosen.modifier : -1;
}

function formatBare(type: SqlType): string {
  return formatType(withModifier(type, -1))
    .replace(/^bpchar/, 'character')
    .replace(/^"bit"/, 'bit');
}

/** Pairs of OID alias types that identify the same object, either by name or by signature. */
const NAME_AND_SIGNATURE = [
  [REGPROC.oid, REGPROCEDURE.oid],
  [REGOPER.oid, REGOPERATOR.oid],
];

/**
 * Returns the rank of the most implicit context that allows the cast: 0 for implicit, 1 for assignment, 2 for explicit,
 * or 3 if there is no cast.
 */
function neededRank(from: SqlType, to: SqlType): number {
  if (to.name === 'array' && isArrayType(from)) {
    const [source, target] = [elementOf(from), elementOf(to)];
    return source.oid === target.oid ? 0 : neededRank(source, target);
  }
  if (from.name === 'record' && to.name === 'record') return neededRankOfRows(from, to);
  // A string with a relation's name is accepted wherever a `regclass` is expected.
  if (to.oid === REGCLASS.oid && (from.name === 'text' || from.name === 'varchar')) return 0;
  if (NAME_AND_SIGNATURE.some((pair) => pair.includes(from.oid) && pair.includes(to.oid))) return 0;
  const listed = moduleCast(from, to);
  if (listed !== undefined) return RANK[listed.context];
  if (to.name === 'multirange' && to.subtype?.oid === from.oid) return 2;
  const row = CASTS[from.name];
  if (row !== undefined) {
    if (row.implicit.includes(to.name)) return 0;
    if (row.assignment.includes(to.name)) return 1;
    if (row.explicit.includes(to.name)) return 2;
  }
  if (to.name === 'void' || to.name === 'unknown') return 3;
  // I/O conversion casts are assignment casts to a string type, and explicit casts from a string type.
  if (categoryOf(to) === 'S') return 1;
  return categoryOf(from) === 'S' ? 2 : 3;
}

/**
 * Ranks a cast between row types. Any row casts implicitly to `record`. An anonymous row casts to a named composite
 * type in the context that its fields need.
 */
function neededRankOfRows(from: SqlType, to: SqlType): number {
  if (to.relation === undefined) return 0;
  if (from.relation !== undefined) return 3;
  const least = CONTEXTS.findIndex((context) => rowCastMismatch(from, to, context) === undefined);
  return least < 0 ? 3 : least;
}

function makeCast(from: SqlType, to: SqlType, context: CastContext): Cast | undefined {
  if (!canCoerce(from, to, context)) return undefined;
  const apply = castFunction(from, to, context === 'explicit');
  return {
    from,
    to,
    isRelabel: apply === IDENTITY,
    isImmutable: isImmutableCast(from, to),
    apply,
    context,
  };
}

/** Returns false if the cast depends on the session: its time zone, 'now', its output settings or the catalog. */
function isImmutableCast(from: SqlType, to: SqlType): boolean {
  if (hasFields(from) || hasFields(to)) return isImmutableRowCast(innermost(from), innermost(to));
  if (from.oid === to.oid) return true;
  // Object names depend on the catalog and on the search path.
  if (from.name === 'reg' || to.name === 'reg') return from.name === 'oid' || to.name === 'oid';
  if (innermost(from) !== from || innermost(to) !== to) {
    return isImmutableCast(innermost(from), innermost(to));
  }
  const readsText = categoryOf(from) === 'S' || from.name === UNKNOWN.name;
  const writesText = categoryOf(to) === 'S';
  // Enum labels can be renamed, but a literal keeps its enum value after a rename.
  if (to.name === 'enum' && from.name === UNKNOWN.name) return true;
  if (readsText) return (moduleOf(to).dependsOnSession ?? 'output') === 'output';
  if (writesText) return (moduleOf(from).dependsOnSession ?? 'input') === 'input';
  return !from.name.endsWith('tz') && !to.name.endsWith('tz');
}

/** Returns whether a cast between a row and another row or a string is immutable for every field. */
function isImmutableRowCast(from: SqlType, to: SqlType): boolean {
  if (to.variants !== undefined) return true;
  if (from.variants !== undefined)
    return from.variants.every((each) => isImmutableRowCast(each, to));
  const partOf = (type: SqlType, i: number): SqlType => type.fields?.[i]?.type ?? type;
  const count = Math.min(from.fields?.length ?? Infinity, to.fields?.length ?? Infinity);
  return (from.fields ?? to.fields ?? [])
    .slice(0, count)
    .every((_field, i) => isImmutableCast(partOf(from, i), partOf(to, i)));
}

/** Returns the reason why rows of type `from` cannot be cast to the composite type `to`, or undefined if they can. */
export function rowCastMismatch(
  from: SqlType,
  to: SqlType,
  context: CastContext,
): string | undefined {
  const given = fieldsOf(from);
  for (const [i, { type }] of fieldsOf(to).entries()) {
    const field = given[i]?.type;
    if (field === undefined) return 'Input has too few columns.';
    if (!canCoerce(field, type, context)) {
      return `Cannot cast type ${formatBare(field)} to ${formatBare(type)} in column ${i + 1}.`;
    }
  }
  return given.length > fieldsOf(to).length ? 'Input has too many columns.' : undefined;
}

function innermost(type: SqlType): SqlType {
  const part = isArrayType(type) ? elementOf(type) : type.subtype;
  return part === undefined ? type : innermost(part);
}
