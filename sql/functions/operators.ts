/**
 * Operators: which implementation an operator symbol means for two operand types, by Postgres' rules. Resolutions are
 * cached; they are pure.
 */
import { SqlError, notSupported, undefinedOperator } from '../errors/sql-error.ts';
import { findCast } from '../types/casts.ts';
import type { Cast } from '../types/casts.ts';
import { HSTORE_OID, hasOwnParts } from '../types/enumeration.ts';
import { BOOL, RECORD, TEXT, displayName, withoutDomain } from '../types/sql-type.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { BinaryOperator, UnaryOperator } from './function-types.ts';
import { closeResult } from './open-types.ts';
import { BINARY, UNARY } from './operator-table.ts';
import { compareRows } from './row-operators.ts';
import type { BinaryEntry } from './operator-table.ts';
import { chooseOverload } from './resolve-overload.ts';
import { isGeometryNotThere } from './families/geometry.ts';
import { isSameShape } from '../types/mixed-records.ts';

const MAX_CACHED = 4096;
const binaryCache = new Map<string, BinaryOperator>();

/** Other spellings. */
const ALIASES: Readonly<Record<string, string>> = {
  '!=': '<>',
  LIKE: '~~',
  'NOT LIKE': '!~~',
  ILIKE: '~~*',
  'NOT ILIKE': '!~~*',
};

/**
 * The operator `symbol` (`+`, `=`, `<>`, `||`, `~~` for LIKE, `!~~`, `~~*`, `!~~*`, `~`, `~*`, `!~`, `!~*` ...) for the
 * operand types; an untyped literal or parameter has type UNKNOWN. Throws 42883 or 42725 (without position).
 */
export function resolveBinary(symbol: string, left: SqlType, right: SqlType): BinaryOperator {
  if (hasOwnParts(left) || hasOwnParts(right))
    return findBinary(ALIASES[symbol] ?? symbol, left, right);
  const key = `${symbol} ${left.oid},${left.modifier} ${right.oid},${right.modifier}`;
  const cached = binaryCache.get(key);
  if (cached !== undefined) return cached;
  const operator = findBinary(ALIASES[symbol] ?? symbol, left, right);
  if (binaryCache.size >= MAX_CACHED) binaryCache.clear();
  binaryCache.set(key, operator);
  return operator;
}

/** Prefix operators: `-`, `+`, `~`, `@`, `|/`, `||/`. */
export function resolveUnary(symbol: string, arg: SqlType): UnaryOperator {
  const entries = UNARY.get(symbol) ?? [];
  const choice = chooseOverload(entries, [arg]);
  if (choice.kind !== 'found') throw noOperator(`${symbol} ${displayName(arg)}`, choice.kind, true);
  const { overload } = choice;
  return {
    symbol,
    argType: overload.argTypes[0],
    resultType: overload.resultType,
    argCast: castOrNone(arg, overload.argTypes[0]),
    isStrict: true,
    volatility: 'immutable',
    impl: overload.impl,
  };
}

/** Whether `=` and `<` on two operands of these types compare as the comparator of `left`'s type does. */
export function isPlainComparison(operator: BinaryOperator): boolean {
  return (
    operator.resultType.oid === BOOL.oid &&
    isSameShape(operator.leftType, operator.rightType) &&
    ['=', '<>', '<', '<=', '>', '>='].includes(operator.symbol)
  );
}

/** The symbol with its operands exchanged, or undefined: `<` gives `>`. */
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

/** The symbol whose result is the opposite, or undefined: `<` gives `>=`. */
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
  // Operands without types mean what they do where there is no hstore.
  const hasHstore = left.oid === HSTORE_OID || right.oid === HSTORE_OID || symbol === '#=';
  const entries = (BINARY.get(symbol) ?? []).filter(({ argTypes }) => {
    return (
      hasHstore || !argTypes.some((type) => typeof type !== 'string' && type.oid === HSTORE_OID)
    );
  });
  const signature = `${displayName(left)} ${symbol} ${displayName(right)}`;
  const entry = exactEntry(entries, left, right);
  if (entry !== undefined) return operatorOf(entry, entry.argTypes, [left, right]);
  const choice = chooseOverload(entries, [left, right]);
  if (choice.kind !== 'found') {
    if (choice.kind === 'none' && isGeometryNotThere(symbol, [left, right])) {
      throw notSupported(`operator ${signature} is not supported`);
    }
    throw noOperator(signature, choice.kind);
  }
  return operatorOf(choice.overload, choice.argTypes, [left, right]);
}

/** Both types as they are; an untyped operand is first taken to have the other's type. */
function exactEntry(
  entries: readonly BinaryEntry[],
  left: SqlType,
  right: SqlType,
): (BinaryEntry & { readonly argTypes: readonly [SqlType, SqlType] }) | undefined {
  const l = left.name === 'unknown' ? right : left;
  const r = right.name === 'unknown' ? left : right;
  return entries.find((entry): entry is BinaryEntry & { argTypes: [SqlType, SqlType] } => {
    const [first, second] = entry.argTypes;
    if (typeof first === 'string' || typeof second === 'string') return false;
    return first.oid === l.oid && second.oid === r.oid;
  });
}

function operatorOf(
  entry: BinaryEntry,
  argTypes: readonly SqlType[],
  given: readonly [SqlType, SqlType],
): BinaryOperator {
  const [leftType = given[0], rightType = given[1]] = argTypes.map(withoutDomain);
  const impl = entry.implFor(leftType, rightType);
  return {
    symbol: entry.symbol,
    leftType,
    rightType,
    resultType: closeResult(entry.resultType, entry.argTypes, [leftType, rightType]),
    leftCast: castOrNone(given[0], leftType),
    rightCast: castOrNone(given[1], rightType),
    isStrict: entry.isStrict,
    volatility: isTextCatenation(entry, leftType, rightType) ? 'immutable' : entry.volatility,
    impl,
    builtInImpl: impl,
  };
}

/** Of a text and a value whose text does not depend on settings. */
function isTextCatenation({ symbol, argTypes }: BinaryEntry, ...types: SqlType[]): boolean {
  const other = symbol === '||' ? types[argTypes.indexOf('anynonarray')] : undefined;
  return other !== undefined && findCast(other, TEXT, 'assignment')?.isImmutable === true;
}

export function castOrNone(from: SqlType, to: SqlType): Cast | undefined {
  return from.oid === to.oid ? undefined : findCast(from, to, 'implicit');
}

function noOperator(signature: string, kind: 'none' | 'ambiguous', isUnary = false): SqlError {
  if (kind === 'none') return undefinedOperator(signature, isUnary);
  return new SqlError('42725', `operator is not unique: ${signature}`, {
    hint:
      'Could not choose a best candidate operator. ' + 'You might need to add explicit type casts.',
  });
}
