/**
 * Finds the expressions over parameters that decide which indexes a statement can use, and simplifies the statement for
 * one outcome of each. For example, `$1 IS NULL OR owner = $1` becomes `owner = $1`. The expressions are immutable, so
 * the result is equivalent for all values that have the same outcomes.
 */
import { columnUnder, withoutLosslessCasts } from '../algebra/lossless-casts.ts';
import type { Rel, ScanRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import {
  columnsIn,
  isImmutable,
  mapInputs,
  mapScalars,
  operandsOf,
  relsIn,
  rewriteScalar,
  scalarsOf,
  someScalar,
} from '../algebra/walk.ts';
import { constant } from '../binder/expressions/coerce.ts';
import { tablesOf } from '../catalog/partitions/inheritance-tree.ts';
import type { Datum } from '../types/datum.ts';
import { isIdentical } from '../types/identity.ts';
import { isUnknown } from '../types/sql-type.ts';
import { activeCollation } from '../types/text/collation.ts';
import type { ValueOf } from './expected-values.ts';
import { hasParameter, isKnownAhead } from './expected-values.ts';
import { predicateOf } from './index-terms.ts';
import { threshold } from '../../base/thresholds.ts';

/** Maps a value that is not NULL to its outcome. Any outcome but `ANY_VALUE` must identify the value. */
type OutcomeOf = (value: Datum) => string;
/** The deciding expressions of a statement. */
export type ParameterCases = ReadonlyMap<Scalar, OutcomeOf>;

const ANY_VALUE = '*';
/** Further expressions of a statement stay as they are. */
const CASES_MAX = threshold('parameter-cases.CASES_MAX', 32, 1);
/** The combinations of a longer list's values would need too many variants. */
const LISTED_MAX = threshold('parameter-cases.LISTED_MAX', 4, 1);

const truthOf: OutcomeOf = (value) => (value === true ? 't' : 'f');
const anyValue: OutcomeOf = () => ANY_VALUE;

export function parameterCasesOf(rel: Rel): ParameterCases {
  const rels = relsIn(rel);
  const literals = indexedLiterals(rels);
  const ofLiteral: OutcomeOf = (value) => {
    const at = literals.indexOf(`${value as string | number}`);
    return at < 0 ? ANY_VALUE : `${at}`;
  };
  const inPredicates = predicateValues(rels);
  const cases = new Map<Scalar, OutcomeOf>();
  const add = (part: Scalar | undefined, outcomeOf: OutcomeOf): void => {
    if (part && cases.size < CASES_MAX.value && isFixed(part)) cases.set(part, outcomeOf);
  };
  const visit = (part: Scalar, isInOr: boolean): void => {
    if (cases.has(part)) return;
    const operands = operandsOf(part);
    const isBranching = part.kind === 'or' || (part.kind === 'and' && isInOr);
    if (isBranching) for (const each of operands) add(each, truthOf);
    else if (part.kind === 'case') for (const { when } of part.branches) add(when, truthOf);
    else if (part.kind === 'coalesce' && columnsIn(part).size > 0) add(operands[0], anyValue);
    // As in `data ->> $1`, which matches an index on `data ->> 'kind'` for one value.
    if (literals.length > 0 && part.type.name !== 'bool' && columnsIn(part).size > 0)
      for (const each of operands) if (mayBeLiteral(each)) add(each, ofLiteral);
    // As in `state = $1`, which matches an index with `WHERE state = 'open'` for one value.
    for (const [name, value] of inPredicates.size === 0 ? [] : equalitiesIn(part)) {
      const values = inPredicates.get(name);
      if (values !== undefined) add(value, positionIn(values));
    }
    for (const each of operands) visit(each, isBranching);
  };
  for (const scalar of rels.filter(isSearching).flatMap(scalarsOf)) visit(scalar, false);
  return cases;
}

/** Returns the parameters that are compared with a column. If one is NULL, constant folding removes its comparison. */
export function comparedParameters(rel: Rel): Scalar[] {
  const inCondition = (part: Scalar): Scalar[] => {
    if (part.kind === 'and' || part.kind === 'or') return part.operands.flatMap(inCondition);
    if (part.kind !== 'binary' || !part.operator.isStrict || columnsIn(part).size === 0) return [];
    return [part.left, part.right]
      .map(withoutLosslessCasts)
      .filter((side) => side.kind === 'parameter' && !isUnknown(side.type));
  };
  return relsIn(rel)
    .filter(isSearching)
    .flatMap(scalarsOf)
    .flatMap(inCondition)
    .slice(0, CASES_MAX.value);
}

/** Returns the cases of the compared parameters that are NULL. Other values need no variant. */
export function nullCasesOf(rel: Rel, valueOf: ValueOf): ParameterCases {
  const nulls = comparedParameters(rel).filter((each) => valueOf(each) === null);
  return new Map(nulls.map((each) => [each, anyValue]));
}

function isSearching({ kind }: Rel): boolean {
  return kind === 'filter' || kind === 'join' || kind === 'sort';
}

function isFixed(scalar: Scalar): boolean {
  return (
    !isUnknown(scalar.type) && isKnownAhead(scalar) && hasParameter(scalar) && isAlwaysSame(scalar)
  );
}

/** The body of a function may use the session although the function is declared IMMUTABLE. */
function isAlwaysSame(scalar: Scalar): boolean {
  return (
    isImmutable(scalar) &&
    !someScalar(scalar, (part) => part.kind === 'call' && part.body !== undefined)
  );
}

/** Returns the strings and integers in the expressions of the tables' indexes. */
function indexedLiterals(rels: readonly Rel[]): string[] {
  const literals = rels
    .flatMap((rel) => (rel.kind === 'scan' ? tablesOf(rel) : []))
    .flatMap(({ indexes }) => indexes.flatMap(({ columns }) => columns))
    .flatMap(({ expression }) => [...(expression?.sql.matchAll(/'([^']*)'|\b\d+\b/g) ?? [])])
    .map(([whole, quoted]) => quoted ?? whole);
  return [...new Set(literals)];
}

/** Returns the name of the column and each value that a condition such as `a = 1` or `a IN (1, 2)` compares. */
function equalitiesIn(part: Scalar): [string, Scalar][] {
  const pairs = (tested: Scalar, values: readonly Scalar[]): [string, Scalar][] => {
    const name = columnUnder(tested)?.name;
    return name === undefined ? [] : values.map((value) => [name, value]);
  };
  if (part.kind === 'in')
    return part.items.length > LISTED_MAX.value ? [] : pairs(part.operand, part.items);
  if (part.kind !== 'binary' || !['=', '<>'].includes(part.operator.symbol)) return [];
  return [...pairs(part.left, [part.right]), ...pairs(part.right, [part.left])];
}

/**
 * Returns the constants that the predicates of partial indexes compare with each column. Columns are matched by name,
 * which also works through most views. A wrong match only costs a plan variant.
 */
function predicateValues(rels: readonly Rel[]): Map<string, Datum[]> {
  const found = new Map<string, Datum[]>();
  const note = (name: string, value: Datum): void => {
    const values = found.get(name) ?? [];
    if (values.length < CASES_MAX.value && !values.includes(value))
      found.set(name, [...values, value]);
  };
  const visit = (part: Scalar): void => {
    if (part.kind === 'column' && part.type.name === 'bool')
      for (const value of [true, false]) note(part.name, value);
    for (const [name, value] of equalitiesIn(part))
      if (value.kind === 'constant') note(name, value.value);
    operandsOf(part).forEach(visit);
  };
  for (const scan of rels.filter((rel): rel is ScanRel => rel.kind === 'scan'))
    scan.table.indexes.flatMap((index) => predicateOf(scan, index) ?? []).forEach(visit);
  return found;
}

/** An integer also matches a constant of another width. */
function positionIn(values: readonly Datum[]): OutcomeOf {
  const widened = (value: Datum): Datum =>
    typeof value === 'number' && Number.isInteger(value) && !Object.is(value, -0)
      ? BigInt(value)
      : value;
  const known = values.filter((value) => typeof value !== 'object').map(widened);
  return (value) => {
    const at = known.findIndex((each) => isIdentical(each, widened(value)));
    return at < 0 ? ANY_VALUE : `${at}`;
  };
}

function mayBeLiteral({ type }: Scalar): boolean {
  return ['text', 'varchar', 'int4'].includes(type.name);
}

/** Returns a string that is equal for two executions only if every deciding expression has the same outcome. */
export function outcomesOf(cases: ParameterCases, valueOf: ValueOf): string {
  let outcomes = '';
  for (const [scalar, outcomeOf] of cases) {
    const value = valueOf(scalar);
    outcomes += value === undefined ? '?,' : value === null ? 'n,' : `${outcomeOf(value)},`;
  }
  return outcomes;
}

/** Simplifies a statement for the outcomes of these values. Constant folding completes the work. */
export function withOutcomes(rel: Rel, cases: ParameterCases, valueOf: ValueOf): Rel {
  const known = (part: Scalar | undefined): Datum | undefined =>
    part && cases.has(part) ? valueOf(part) : undefined;
  const simplify = (scalar: Scalar): Scalar => rewriteScalar(scalar, decided, change);
  const decided = (part: Scalar): Scalar | undefined => {
    const value = known(part);
    if (value === null || (value !== undefined && cases.get(part)?.(value) !== ANY_VALUE))
      return constant(part.type, value);
    const branch = branchTaken(part, known);
    // The expression as a whole may have another collation than its branch.
    const isPlain =
      branch && (activeCollation(part.type) ?? activeCollation(branch.type)) === undefined;
    return isPlain && branch.type.oid === part.type.oid ? simplify(branch) : undefined;
  };
  const change = (each: Rel): Rel => mapScalars(mapInputs(each, change), simplify);
  return change(rel);
}

/** Returns the operand that gives the result of a COALESCE or a CASE, if that is known. */
function branchTaken(
  scalar: Scalar,
  known: (part: Scalar | undefined) => Datum | undefined,
): Scalar | undefined {
  if (scalar.kind === 'coalesce') {
    const [first, second, third] = scalar.operands;
    const value = known(first);
    if (value === null) return third === undefined ? second : undefined;
    return value === undefined ? undefined : first;
  }
  if (scalar.kind !== 'case' || scalar.operand !== undefined) return undefined;
  for (const { when, then } of scalar.branches) {
    const value = known(when);
    if (value !== false && value !== null) return value === true ? then : undefined;
  }
  return scalar.otherwise;
}
