/**
 * Operator resolution: chooses the implementation of an operator symbol for its operand types, by PostgreSQL's rules.
 * Resolution is a pure function, so its results are cached.
 */
import { SqlError, notSupported, undefinedOperator } from '../../errors/sql-error.ts';
import { findCast } from '../../types/casts/casts.ts';
import type { Cast } from '../../types/casts/casts.ts';
import { HSTORE_OID } from '../../types/enumeration.ts';
import { isCacheable, BOOL, RECORD, TEXT, withoutDomain } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { BinaryOperator, UnaryOperator } from '../function-types.ts';
import { resolveResultType } from '../polymorphic-types.ts';
import { typeOperators } from './type-operators.ts';
import { operatorTable } from './operator-table.ts';
import { compareRows } from './row-operators.ts';
import { chooseOverload } from '../resolve-overload.ts';
import { isUnsupportedGeometryOperator } from '../groups/geometry.ts';
import { isSameShape } from '../../types/records/mixed-records.ts';
import type { InfixOperator } from './operator-entry.ts';
import { COMPARISONS } from '../../types/comparisons.ts';
import { ProcessCache } from '../../../base/cache/process-cache.ts';

const binaryCache = new ProcessCache<BinaryOperator>();

/** Alternative spellings of operators, mapped to their canonical symbols. */
const ALIASES: Readonly<Record<string, string>> = {
  '!=': '<>',
  LIKE: '~~',
  'NOT LIKE': '!~~',
  ILIKE: '~~*',
  'NOT ILIKE': '!~~*',
};

/**
 * Resolves a binary operator (such as `+`, `||`, or `~~` for LIKE) for the operand types. An untyped literal or
 * parameter has the type UNKNOWN. Throws 42883 if no operator matches and 42725 if the choice is ambiguous. These
 * errors carry no position.
 */
export function resolveBinary(symbol: string, left: SqlType, right: SqlType): BinaryOperator {
  if (!isCacheable(left) || !isCacheable(right))
    return findBinary(ALIASES[symbol] ?? symbol, left, right);
  const key = `${symbol} ${left.oid},${left.modifier} ${right.oid},${right.modifier}`;
  const cached = binaryCache.get(key);
  if (cached !== undefined) return cached;
  const operator = findBinary(ALIASES[symbol] ?? symbol, left, right);
  binaryCache.set(key, operator);
  return operator;
}

/** Resolves a prefix operator, such as `-`, `~`, `@` or `|/`. */
export function resolveUnary(symbol: string, arg: SqlType): UnaryOperator {
  const entries = operatorTable().unary.get(symbol) ?? [];
  const choice = chooseOverload(entries, [arg]);
  if (choice.kind !== 'found') throw noOperator(`${symbol} ${displayName(arg)}`, choice.kind, true);
  const { overload } = choice;
  return {
    symbol,
    argType: overload.argTypes[0],
    resultType: overload.resultType,
    isStrict: true,
    volatility: 'immutable',
    impl: overload.impl,
  };
}

/**
 * Returns true for a comparison between operands of the same type, which therefore agrees with that type's sort
 * comparator.
 */
export function isPlainComparison(operator: BinaryOperator): boolean {
  return (
    operator.resultType.oid === BOOL.oid &&
    isSameShape(operator.leftType, operator.rightType) &&
    COMPARISONS.has(operator.symbol)
  );
}

/**
 * Returns the operator that gives the same result with swapped operands (`>` for `<`), or undefined if there is none.
 */
export function commutatorOf(symbol: string): string | undefined {
  switch (symbol) {
    case '=':
    case '<>':
    case '+':
    case '*':
    case '&':
    case '|':
    case '#':
      return symbol;
    case '<':
      return '>';
    case '<=':
      return '>=';
    case '>':
      return '<';
    case '>=':
      return '<=';
    default:
      return undefined;
  }
}

/** Returns the operator that gives the opposite result (`>=` for `<`), or undefined if there is none. */
export function negatorOf(symbol: string): string | undefined {
  const pairs = [
    ['=', '<>'],
    ['<', '>='],
    ['>', '<='],
    ['~~', '!~~'],
    ['~~*', '!~~*'],
    ['~', '!~'],
    ['~*', '!~*'],
  ];
  for (const [a, b] of pairs) {
    if (symbol === a) return b;
    if (symbol === b) return a;
  }
  return undefined;
}

function findBinary(symbol: string, left: SqlType, right: SqlType): BinaryOperator {
  const asRow = (type: SqlType): SqlType =>
    type.name === 'unknown' ? RECORD : withoutDomain(type);
  const isOfRows = left.name === 'record' || right.name === 'record';
  if (isOfRows && asRow(left).name === asRow(right).name) {
    const comparison = compareRows(symbol, asRow(left), asRow(right));
    if (comparison !== undefined) return comparison;
  }
  // Consider hstore operators only where hstore is clearly meant, so that untyped operands resolve as they would
  // without the extension.
  const hasHstore = left.oid === HSTORE_OID || right.oid === HSTORE_OID || symbol === '#=';
  const entries = (operatorTable().binary.get(symbol) ?? []).filter(({ argTypes }) => {
    return (
      hasHstore || !argTypes.some((type) => typeof type !== 'string' && type.oid === HSTORE_OID)
    );
  });
  entries.push(...typeOperators(symbol, left, right));
  const signature = `${displayName(left)} ${symbol} ${displayName(right)}`;
  const entry = exactEntry(entries, left, right);
  if (entry !== undefined) return operatorOf(entry, entry.argTypes, [left, right]);
  const choice = chooseOverload(entries, [left, right]);
  if (choice.kind !== 'found') {
    if (choice.kind === 'none' && isUnsupportedGeometryOperator(symbol, [left, right])) {
      throw notSupported(`operator ${signature} is not supported`);
    }
    throw noOperator(signature, choice.kind);
  }
  return operatorOf(choice.overload, choice.argTypes, [left, right]);
}

/**
 * Finds the operator that matches both operand types exactly. An untyped operand is assumed to have the other operand's
 * type.
 */
function exactEntry(
  entries: readonly InfixOperator[],
  left: SqlType,
  right: SqlType,
): (InfixOperator & { readonly argTypes: readonly [SqlType, SqlType] }) | undefined {
  const l = left.name === 'unknown' ? right : left;
  const r = right.name === 'unknown' ? left : right;
  return entries.find((entry): entry is InfixOperator & { argTypes: [SqlType, SqlType] } => {
    const [first, second] = entry.argTypes;
    if (typeof first === 'string' || typeof second === 'string') return false;
    return first.oid === l.oid && second.oid === r.oid;
  });
}

export function operatorOf(
  entry: InfixOperator,
  argTypes: readonly SqlType[],
  given: readonly [SqlType, SqlType],
): BinaryOperator {
  const [leftType = given[0], rightType = given[1]] = argTypes.map(withoutDomain);
  const impl = entry.implFor(leftType, rightType);
  return {
    symbol: entry.symbol,
    leftType,
    rightType,
    resultType: resolveResultType(entry.resultType, entry.argTypes, [leftType, rightType]),
    leftCast: castOrNone(given[0], leftType),
    rightCast: castOrNone(given[1], rightType),
    isStrict: entry.isStrict,
    volatility: isTextCatenation(entry, leftType, rightType) ? 'immutable' : entry.volatility,
    impl,
    builtInImpl: impl,
  };
}

/**
 * Returns true for `||` between a text and a value whose text form does not depend on settings. Such a concatenation is
 * immutable.
 */
function isTextCatenation({ symbol, argTypes }: InfixOperator, ...types: SqlType[]): boolean {
  const other = symbol === '||' ? types[argTypes.indexOf('anynonarray')] : undefined;
  return other !== undefined && findCast(other, TEXT, 'assignment')?.isImmutable === true;
}

function castOrNone(from: SqlType, to: SqlType): Cast | undefined {
  return from.oid === to.oid ? undefined : findCast(from, to, 'implicit');
}

function noOperator(signature: string, kind: 'none' | 'ambiguous', isUnary = false): SqlError {
  if (kind === 'none') return undefinedOperator(signature, isUnary);
  return new SqlError('42725', `operator is not unique: ${signature}`, {
    hint:
      'Could not choose a best candidate operator. ' + 'You might need to add explicit type casts.',
  });
}
