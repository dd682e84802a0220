/**
 * Proves that conditions imply a predicate: whenever they are all true, so is the predicate. A partial index may serve
 * a query only then. The rules follow PostgreSQL's `predtest.c`. They are incomplete, so false means "not proven".
 *
 * Both sides are rewritten as AND and OR over comparisons and NULL tests, with every NOT moved into those. This keeps
 * the rows for which an expression is true. It need not keep the difference between false and NULL.
 */
import type { BinaryOperator } from '../functions/function-types.ts';
import { commutatorOf, negatorOf } from '../functions/operators/operators.ts';
import { comparatorFor, isComparable } from '../types/compare.ts';
import { COMPARISONS } from '../types/comparisons.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import { decimalOfBigint } from '../types/numeric/decimal.ts';
import { type SqlType, BOOL, FLOAT8, NUMERIC, TEXT, isIntegerType } from '../types/sql-type.ts';
import type { Scalar } from './scalar.ts';
import { scalarKey } from './scalar-key.ts';
import { operandsOf } from './walk.ts';
import { isNondeterministic, orderName } from '../types/text/collation.ts';

/** A longer list of values is treated as one opaque condition. */
const LIST_VALUES_MAX = 100;
/** Limit on the pairs of subexpressions that one proof examines. */
const PROOF_STEPS_MAX = 30_000;

/** Stands for a value that is not known yet, and is assumed to be whatever the proof needs. */
export const SUITABLE = Symbol('a suitable value');

type Value = Datum | typeof SUITABLE;
/** Returns the value of an expression other than a constant, or undefined if it may differ between rows. */
export type ValueOf = (scalar: Scalar) => Value | undefined;

/** The values that can be compared with each other. No domain has a nondeterministic collation. */
interface Domain {
  readonly id: number;
  /** The type whose comparator orders the values, with the collation if there is one. */
  readonly type: SqlType;
}

interface Comparison {
  readonly kind: 'comparison';
  readonly left: Scalar;
  readonly symbol: string;
  readonly right: { readonly value: NonNullable<Value> } | { readonly scalar: Scalar };
  readonly domain: Domain;
}

type Atom = Comparison | { readonly kind: 'null' | 'not null'; readonly left: Scalar };
type Formula = Atom | { readonly kind: 'and' | 'or'; readonly parts: readonly Formula[] };

const NEVER: Formula = { kind: 'or', parts: [] };
const ALWAYS: Formula = { kind: 'and', parts: [] };
const NOTHING_KNOWN: ValueOf = () => undefined;

const predicates = new WeakMap<Scalar, Formula>();

/** `valueOf` applies to the conditions. The predicate must be immutable. */
export function implies(
  conditions: readonly Scalar[],
  predicate: Scalar,
  valueOf = NOTHING_KNOWN,
): boolean {
  const key = scalarKey(predicate);
  if (conditions.some((condition) => scalarKey(condition) === key)) return true;
  const needed = predicates.getOrInsertComputed(predicate, () =>
    formulaOf(predicate, true, NOTHING_KNOWN),
  );
  const parts = conditions.map((condition) => formulaOf(condition, true, valueOf));
  return proves({ kind: 'and', parts }, needed, { stepsLeft: PROOF_STEPS_MAX });
}

function proves(given: Formula, needed: Formula, budget: { stepsLeft: number }): boolean {
  if (budget.stepsLeft-- <= 0) return false;
  if (needed.kind === 'and') return needed.parts.every((part) => proves(given, part, budget));
  if (given.kind === 'or') return given.parts.every((part) => proves(part, needed, budget));
  if ('parts' in given && given.parts.some((part) => proves(part, needed, budget))) return true;
  if ('parts' in needed) return needed.parts.some((part) => proves(given, part, budget));
  return !('parts' in given) && provesAtom(given, needed);
}

/* ---------- formulas ---------- */

/** Returns a formula that is true exactly if the expression has the value `wanted`. */
function formulaOf(scalar: Scalar, wanted: boolean, valueOf: ValueOf): Formula {
  return (
    structureOf(scalar, wanted, valueOf) ?? {
      kind: 'comparison',
      left: scalar,
      symbol: '=',
      right: { value: wanted },
      domain: { id: BOOL.oid, type: BOOL },
    }
  );
}

/** Returns undefined for an expression that can only be matched as a whole. */
function structureOf(scalar: Scalar, wanted: boolean, valueOf: ValueOf): Formula | undefined {
  const known = valueIn(scalar, valueOf);
  if (known !== undefined) return known === wanted ? ALWAYS : NEVER;
  switch (scalar.kind) {
    case 'and':
    case 'or': {
      const parts = scalar.operands.map((operand) => formulaOf(operand, wanted, valueOf));
      return { kind: (scalar.kind === 'and') === wanted ? 'and' : 'or', parts };
    }
    case 'not':
      return formulaOf(scalar.operand, !wanted, valueOf);
    case 'is null': {
      const isNull = scalar.negated !== wanted;
      const value = valueIn(scalar.operand, valueOf);
      if (value === undefined) return { kind: isNull ? 'null' : 'not null', left: scalar.operand };
      return value !== SUITABLE && (value === null) === isNull ? ALWAYS : NEVER;
    }
    case 'is boolean': {
      const { operand, value, negated } = scalar;
      if (negated !== wanted) return formulaOf(operand, value, valueOf);
      return orNull(formulaOf(operand, !value, valueOf), operand);
    }
    case 'binary':
      return comparisonOf(scalar.left, scalar.operator, scalar.right, wanted, valueOf);
    case 'is distinct': {
      const { left, operator, right, negated } = scalar;
      const value = valueIn(right, valueOf);
      if (value === undefined || value === null) return undefined;
      const isSame = negated === wanted;
      const compared = comparisonOf(left, operator, right, isSame, valueOf);
      return isSame ? compared : compared && orNull(compared, left);
    }
    case 'in': {
      const { operand, items, negated } = scalar;
      if (items.length > LIST_VALUES_MAX) return undefined;
      const values = items.map((item) => valueIn(item, valueOf));
      const isAny = negated !== wanted;
      const domain = domainOf(operand.type, operand.type);
      return listOf(isAny, values, (value) =>
        withValue(operand, isAny ? '=' : '<>', value, domain),
      );
    }
    case 'quantified': {
      const { left, operator, right, quantifier } = scalar;
      const array = valueIn(right, valueOf);
      const domain = domainOfOperator(operator);
      const symbol = wanted ? operator.symbol : negatorOf(operator.symbol);
      if (symbol === undefined) return undefined;
      if (array === null) return NEVER;
      const values =
        array === SUITABLE
          ? ([SUITABLE] as const)
          : ((array as ArrayValue | undefined)?.elements ?? constantsIn(right));
      if (values === undefined || values.length > LIST_VALUES_MAX) return undefined;
      const isAny = (quantifier === 'any') === wanted;
      return listOf(isAny, values, (value) => withValue(left, symbol, value, domain));
    }
    default:
      return undefined;
  }
}

function valueIn(scalar: Scalar, valueOf: ValueOf): Value | undefined {
  if (scalar.kind === 'constant') return scalar.value;
  const isSame = scalar.kind === 'collate' || (scalar.kind === 'cast' && scalar.cast.isRelabel);
  return isSame ? valueIn(scalar.operand, valueOf) : valueOf(scalar);
}

/** Returns the elements of `ARRAY[...]`. ON CONFLICT needs its proof before constants are folded. */
function constantsIn(scalar: Scalar): readonly (Value | undefined)[] | undefined {
  if (scalar.kind === 'collate') return constantsIn(scalar.operand);
  if (scalar.kind !== 'call' || scalar.fn.name !== 'array' || scalar.fn.routine !== undefined)
    return undefined;
  return scalar.args.map((each) =>
    each.type.element === undefined ? valueIn(each, NOTHING_KNOWN) : undefined,
  );
}

function orNull(formula: Formula, left: Scalar): Formula {
  return { kind: 'or', parts: [formula, { kind: 'null', left }] };
}

function listOf(
  isAny: boolean,
  values: readonly (Value | undefined)[],
  partOf: (value: Value) => Formula | undefined,
): Formula | undefined {
  const parts = values.map((value) => (value === undefined ? undefined : partOf(value)));
  return parts.every((part) => part !== undefined)
    ? { kind: isAny ? 'or' : 'and', parts }
    : undefined;
}

function comparisonOf(
  left: Scalar,
  operator: BinaryOperator,
  right: Scalar,
  wanted: boolean,
  valueOf: ValueOf,
): Formula | undefined {
  const domain = domainOfOperator(operator);
  const symbol = wanted ? operator.symbol : negatorOf(operator.symbol);
  const swapped = symbol && commutatorOf(symbol);
  if (domain === undefined || symbol === undefined || swapped === undefined) return undefined;
  const ofLeft = valueIn(left, valueOf);
  const ofRight = valueIn(right, valueOf);
  const value: Value | undefined = ofRight === undefined ? ofLeft : ofRight;
  const isSwapped = ofRight === undefined && (ofLeft !== undefined || keyOf(left) > keyOf(right));
  const [first, own, second] = isSwapped ? [right, swapped, left] : [left, symbol, right];
  if (value === undefined) {
    return { kind: 'comparison', left: first, symbol: own, right: { scalar: second }, domain };
  }
  if (typeof value === 'boolean' && isEquality(own)) {
    return formulaOf(first, value === (own === '='), valueOf);
  }
  return withValue(first, own, value, domain);
}

function withValue(
  left: Scalar,
  symbol: string,
  given: Value,
  domain: Domain | undefined,
): Formula | undefined {
  if (domain === undefined) return undefined;
  if (given === null) return NEVER;
  const isInteger = typeof given === 'number' || typeof given === 'bigint';
  const value = domain.type === NUMERIC && isInteger ? decimalOfBigint(BigInt(given)) : given;
  return { kind: 'comparison', left, symbol, right: { value }, domain };
}

/** Returns undefined unless the operator compares in the order of a type. */
function domainOfOperator(operator: BinaryOperator): Domain | undefined {
  const { symbol, leftType, rightType, impl, builtInImpl } = operator;
  const domain = COMPARISONS.has(symbol) ? domainOf(leftType, rightType) : undefined;
  if (domain === undefined) return undefined;
  if (operator.isCollated === true) return { id: domain.id, type: leftType };
  return impl === builtInImpl ? domain : undefined;
}

function domainOf(left: SqlType, right: SqlType): Domain | undefined {
  if (isExact(left) && isExact(right)) return { id: NUMERIC.oid, type: NUMERIC };
  if (isFloat(left) && isFloat(right)) return { id: FLOAT8.oid, type: FLOAT8 };
  // The comparisons of geometric types and the like are not total orders.
  if (left.oid !== right.oid || !isComparable(left) || left.name === 'record') return undefined;
  if (isNondeterministic(left)) return undefined;
  const { collation: _, ...plain } = left;
  const type: SqlType = left.name === 'varchar' ? TEXT : plain;
  return { id: type.oid, type };
}

function isExact(type: SqlType): boolean {
  return isIntegerType(type) || type.name === 'numeric';
}

export function isFloat({ name }: SqlType): boolean {
  return name === 'float4' || name === 'float8';
}

function isEquality(symbol: string): boolean {
  return symbol === '=' || symbol === '<>';
}

/* ---------- atoms ---------- */

/** Identifies an expression, without the conversions that keep its value. */
function keyOf(scalar: Scalar): string {
  if (scalar.kind === 'collate') return keyOf(scalar.operand);
  if (scalar.kind !== 'cast') return scalarKey(scalar);
  const { operand, type, cast } = scalar;
  const isWidened = isIntegerType(operand.type) && isExact(type) && type.modifier < 0;
  return cast.isRelabel || isWidened ? keyOf(operand) : scalarKey(scalar);
}

function provesAtom(given: Atom, needed: Atom): boolean {
  const key = keyOf(needed.left);
  if (needed.kind === 'not null') {
    const right =
      given.kind === 'comparison' && 'scalar' in given.right ? [given.right.scalar] : [];
    return given.kind !== 'null' && [given.left, ...right].some((each) => isNullWith(each, key));
  }
  if (keyOf(given.left) !== key) return false;
  if (given.kind !== 'comparison' || needed.kind !== 'comparison')
    return given.kind === needed.kind;
  const order = orderOf(given, needed);
  if (order === undefined) return false;
  if (order === SUITABLE)
    return [-1, 0, 1].some((each) => follows(given.symbol, needed.symbol, each));
  return follows(given.symbol, needed.symbol, order);
}

/** Compares the right operands of two comparisons. Returns undefined if that is impossible. */
function orderOf(given: Comparison, needed: Comparison): number | typeof SUITABLE | undefined {
  const [{ right: a }, { right: b }] = [given, needed];
  const { type } = isEquality(given.symbol) ? needed.domain : given.domain;
  const isSameOrder =
    isEquality(needed.symbol) ||
    orderName(type.collation) === orderName(needed.domain.type.collation);
  if (given.domain.id !== needed.domain.id || !isSameOrder) return undefined;
  if ('scalar' in a) return 'scalar' in b && keyOf(a.scalar) === keyOf(b.scalar) ? 0 : undefined;
  if ('scalar' in b) return undefined;
  if (a.value === SUITABLE || b.value === SUITABLE) return SUITABLE;
  return comparatorFor(type)(a.value, b.value);
}

/** Checks whether `x given a` implies `x needed b`, where `order` is the result of comparing `a` with `b`. */
function follows(given: string, needed: string, order: number): boolean {
  if (given === '=') return COMPARISONS.get(needed)?.(order) === true;
  if (given === '<>') return needed === '<>' && order === 0;
  if (needed !== '<>' && needed[0] !== given[0]) return false;
  const margin = given.startsWith('<') ? -order : order;
  const mayTouch = given.endsWith('=') && !needed.endsWith('=');
  return mayTouch ? margin > 0 : margin >= 0;
}

/** Checks whether an expression is NULL whenever the one with `key` is. */
function isNullWith(scalar: Scalar, key: string): boolean {
  return keyOf(scalar) === key || strictOperandsOf(scalar).some((each) => isNullWith(each, key));
}

function strictOperandsOf(scalar: Scalar): readonly Scalar[] {
  switch (scalar.kind) {
    case 'cast':
    case 'collate':
    case 'unary':
    case 'not':
    case 'in':
      return [scalar.operand];
    case 'binary':
      return scalar.operator.isStrict ? operandsOf(scalar) : [];
    case 'chain':
      return scalar.steps.every(({ operator }) => operator.isStrict) ? operandsOf(scalar) : [];
    case 'call':
      return scalar.fn.isStrict ? scalar.args : [];
    default:
      return [];
  }
}
