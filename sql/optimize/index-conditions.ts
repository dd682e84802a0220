/**
 * Finds the conditions of a scan that an index can serve: equalities and bounds on single columns. They come from
 * comparisons, IN lists, OR branches, pattern prefixes and containment in a network or range.
 */
import { must } from '../../base/assert.ts';
import type {
  BinaryScalar,
  ColumnId,
  ColumnScalar,
  LogicalScalar,
  QuantifiedScalar,
  Scalar,
} from '../algebra/scalar.ts';
import { scalarKey } from '../algebra/scalar-key.ts';
import type { ScanRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import { isVolatile, usesAny } from '../algebra/walk.ts';
import { constant } from '../binder/expressions/coerce.ts';
import { commutatorOf } from '../functions/operators/operators.ts';
import type { PatternMatch } from './prefix-bounds.ts';
import { nextText, patternMatchOf, prefixOf, rangeOfMatches } from './prefix-bounds.ts';
import { conjunctsOf } from './conditions.ts';
import type { ArrayValue } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { TEXT } from '../types/sql-type.ts';
import { CIDR, INET } from '../types/modules/inet.ts';
import { endsOfNetwork, containingNetworks } from './network-bounds.ts';
import { keyUnderRowKey } from '../algebra/ctid.ts';
import type { IndexColumn } from '../catalog/descriptors.ts';
import { hasCollatedFields } from '../types/user-types.ts';
import type { Collation } from '../types/text/collation.ts';
import { activeCollation, orderName, equalityName, holdsText } from '../types/text/collation.ts';
import { uncollated } from '../algebra/collated.ts';
import { comparedOperand, hasSameDatums } from '../algebra/lossless-casts.ts';
import { isAmbiguous, placerFor } from '../types/casts/key-placement.ts';
import { columnScalar } from '../binder/bind-context.ts';
import { isDeclaredNotNull } from './nullability.ts';
import { isRewriteOn } from './rewrites.ts';
import { threshold } from '../../base/thresholds.ts';

/**
 * The values to look up in one leading index column: one for `=`, several for IN. An undefined value stands for `IS
 * NULL`.
 */
export interface KeyPart {
  readonly values: readonly (Scalar | undefined)[];
  /** True for `= ANY (array)`. The single value is then an array, whose elements are the values to look up. */
  readonly isArray: boolean;
  /** True if the values do not stand for one key each. See `isAmbiguous` and `KeySearch`. */
  readonly isMultiple?: boolean;
}

export function isSingle({ values, isArray, isMultiple }: KeyPart): boolean {
  return values.length === 1 && !isArray && isMultiple !== true;
}

/** The number of keys that an array of unknown length counts as. A longer constant array is not expanded. */
export const ARRAY_COMBINATIONS = threshold('index-conditions.ARRAY_COMBINATIONS', 1000, 2);

/** An indexable condition, which compares one column with values that do not depend on the scanned row. */
export interface Condition extends KeyPart {
  readonly conjunct: Scalar;
  readonly kind: 'equal' | 'low' | 'high' | 'present';
  readonly isInclusive: boolean;
  /** False if the index bounds only approximate the condition, so it must be rechecked on each row. */
  readonly isExact: boolean;
  /** The collation of the comparison. Absent for code point order, and for a test of NULL. */
  readonly collation?: Collation | undefined;
  /** For an inclusive bound, further conditions that hold for the rows that are equal to it. */
  readonly atBound?: readonly ColumnCondition[] | undefined;
}

export type ConditionsByColumn = ReadonlyMap<ColumnId, readonly Condition[]>;

const NO_CONDITIONS: ConditionsByColumn = new Map();

/** `replace` substitutes virtual columns for indexed expressions. The conditions keep the conjuncts as given. */
export function conditionsByColumn(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  replace?: (conjunct: Scalar) => Scalar,
): ConditionsByColumn {
  if (conjuncts.length === 0) return NO_CONDITIONS;
  const own = outputIds(scan);
  const byColumn = new Map<ColumnId, Condition[]>();
  const add = (column: ColumnScalar, condition: Condition): void => {
    byColumn.getOrInsert(column.id, []).push(condition);
  };
  for (let i = 0; i < conjuncts.length; i++) {
    const conjunct = conjuncts[i] as Scalar;
    const found = conditionsOf(replace?.(conjunct) ?? conjunct, own);
    for (let at = 0; at < found.length; at++) {
      const { column, condition } = found[at] as ColumnCondition;
      add(column, replace === undefined ? condition : { ...condition, conjunct });
    }
  }
  const impossible = impossibleNullTest(scan, conjuncts);
  if (impossible !== undefined) add(impossible.column, impossible.condition);
  return byColumn;
}

/**
 * Treats IS NULL on a NOT NULL column as a search for NULL in the primary key, which finds no row either. Unlike a
 * constant false, that read checks the table's schema fence. Another node may have dropped the constraint.
 */
function impossibleNullTest(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
): ColumnCondition | undefined {
  const test = conjuncts.find((each) => {
    if (each.kind !== 'is null' || each.negated || each.operand.kind !== 'column') return false;
    return isDeclaredNotNull(scan, each.operand.id);
  });
  if (test === undefined || !isRewriteOn('impossible null tests')) return undefined;
  const { columns, primary } = scan.table;
  const key = scan.columns[columns.findIndex(({ id }) => id === primary.columns[0]?.columnId)];
  return key && equalityOn(columnScalar(key), test, [undefined]);
}

interface ColumnCondition {
  readonly column: ColumnScalar;
  readonly condition: Condition;
}

/** Whether the keys of an index column are in an order that the condition can search. */
export function fitsOrder({ kind, values, collation }: Condition, column: IndexColumn): boolean {
  const nameOf = kind === 'equal' ? equalityName : orderName;
  return (
    nameOf(collation) === nameOf(column.collation) || values.every((value) => value === undefined)
  );
}

function conditionsOf(conjunct: Scalar, own: ReadonlySet<ColumnId>): ColumnCondition[] {
  const found = comparisonsOf(conjunct, own);
  const isOperator = conjunct.kind === 'binary' || conjunct.kind === 'quantified';
  const type = isOperator
    ? conjunct.operator.leftType
    : conjunct.kind === 'in'
      ? conjunct.operand.type
      : undefined;
  if (type === undefined) return found;
  // No index on rows follows the collation of a single field.
  if (hasCollatedFields(type)) return [];
  const collation = activeCollation(type);
  return collation === undefined
    ? found
    : found.map(({ column, condition }) => ({ column, condition: { ...condition, collation } }));
}

function comparisonsOf(conjunct: Scalar, own: ReadonlySet<ColumnId>): ColumnCondition[] {
  const match = patternMatchOf(conjunct);
  if (match !== undefined) return prefixRange(conjunct, match, own);
  switch (conjunct.kind) {
    case 'column':
      // A bare boolean column.
      return own.has(conjunct.id)
        ? [equalityOn(conjunct, conjunct, [constant(conjunct.type, true)])]
        : [];
    case 'not': {
      const { operand } = conjunct;
      if (operand.kind !== 'column' || !own.has(operand.id)) return [];
      return [equalityOn(operand, conjunct, [constant(operand.type, false)])];
    }
    case 'is boolean': {
      const column = keyColumn(conjunct.operand, own);
      if (column === undefined) return [];
      const { value, negated } = conjunct;
      const wanted = constant(column.type, value !== negated);
      return [equalityOn(column, conjunct, negated ? [wanted, undefined] : [wanted])];
    }
    case 'is null': {
      const { operand, negated } = conjunct;
      if (operand.kind !== 'column' || !own.has(operand.id)) return [];
      const found = equalityOn(operand, conjunct, [undefined]);
      if (!negated) return [found];
      return [{ ...found, condition: { ...found.condition, kind: 'present', values: [] } }];
    }
    case 'in': {
      const column = keyColumn(conjunct.operand, own);
      const isUsable =
        column !== undefined &&
        !conjunct.negated &&
        conjunct.items.every(
          (item) => isIndependentOfRow(item, own) && fits(column.type, item.type),
        );
      return isUsable ? [equalityOn(column, conjunct, conjunct.items)] : [];
    }
    case 'quantified':
      return elements(conjunct, own);
    case 'binary':
      return comparison(conjunct, own);
    case 'or':
      return ofAlternatives(conjunct, own);
    default:
      return [];
  }
}

/**
 * Derives index conditions from an OR whose branches all constrain the same column. `a = 1 OR a = 2` gives a list of
 * two values. `a > 1 OR (a = 1 AND b > 2)`, the expansion of `(a, b) > (1, 2)`, gives `a >= 1`, and `b > 2`
 * where `a = 1`.
 */
function ofAlternatives(conjunct: LogicalScalar, own: ReadonlySet<ColumnId>): ColumnCondition[] {
  let together: Either[] = [];
  const branches: ColumnCondition[][] = [];
  for (const [i, operand] of conjunct.operands.entries()) {
    const found = conjunctsOf(operand).flatMap((each) => conditionsOf(each, own));
    branches.push(found);
    if (i === 0) together = found.map((each) => ({ ...each, values: [...each.condition.values] }));
    else together = together.flatMap((one) => orAnyOf(one, found) ?? []);
    if (together.length === 0) return [];
  }
  const isExact = conjunct.operands.every((operand) => operand.kind !== 'and');
  return together.map(({ column, condition, values }) => {
    const all = { ...condition, conjunct, values, isExact: isExact && condition.isExact };
    return { column, condition: { ...all, atBound: branchAtBound(column, all, branches) } };
  });
}

/** Returns the conditions of the only OR branch that admits rows equal to the bound, if there is just one. */
function branchAtBound(
  { id }: ColumnScalar,
  { kind, values: [value], collation }: Condition,
  branches: readonly ColumnCondition[][],
): readonly ColumnCondition[] | undefined {
  if ((kind !== 'low' && kind !== 'high') || value === undefined) return undefined;
  const key = scalarKey(uncollated(value));
  const excludesBound = ({ column, condition }: ColumnCondition): boolean =>
    column.id === id &&
    condition.kind === kind &&
    !condition.isInclusive &&
    orderName(condition.collation) === orderName(collation) &&
    scalarKey(uncollated(must(condition.values[0]))) === key;
  const admitting = branches.filter((branch) => !branch.some(excludesBound));
  return admitting.length === 1 ? admitting[0] : undefined;
}

interface Either extends ColumnCondition {
  /** The values collected from the OR branches seen so far. */
  readonly values: (Scalar | undefined)[];
}

function orAnyOf(one: Either, found: readonly ColumnCondition[]): Either | undefined {
  for (const { column, condition } of found) {
    const either = column.id === one.column.id ? eitherOf(one, condition) : undefined;
    if (either !== undefined) return { ...one, condition: either };
  }
  return undefined;
}

function eitherOf({ condition, values }: Either, other: Condition): Condition | undefined {
  if (condition.isArray || other.isArray) return undefined;
  const nameOf = condition.kind === 'equal' || other.kind === 'equal' ? equalityName : orderName;
  if (nameOf(condition.collation) !== nameOf(other.collation)) return undefined;
  if (condition.kind === 'equal' && other.kind === 'equal') {
    values.push(...other.values);
    const isMultiple = condition.isMultiple === true || other.isMultiple === true;
    return { ...condition, isMultiple, isExact: condition.isExact && other.isExact };
  }
  // An empty list, as in `= ANY ('{}')`, has no value to share with a bound.
  if (values.length === 0 || other.values.length === 0) return undefined;
  const [open, second] = condition.kind === 'equal' ? [other, condition] : [condition, other];
  const isBound = open.kind === 'low' || open.kind === 'high';
  if (!isBound || (second.kind !== 'equal' && second.kind !== open.kind)) return undefined;
  const keys = new Set(
    [...values, ...other.values].map((value) => value && scalarKey(uncollated(value))),
  );
  if (keys.size > 1 || keys.has(undefined)) return undefined;
  return {
    ...open,
    isInclusive: open.isInclusive || second.isInclusive,
    isExact: open.isExact && second.isExact,
  };
}

function equalityOn(
  column: ColumnScalar,
  conjunct: Scalar,
  values: readonly (Scalar | undefined)[],
  isArray = false,
): ColumnCondition {
  const type = values[0]?.type;
  const isMultiple = type !== undefined && isAmbiguous(column.type, type.element ?? type);
  return {
    column,
    condition: {
      conjunct,
      kind: 'equal',
      values,
      isArray,
      isMultiple,
      isInclusive: true,
      isExact: true,
    },
  };
}

/** Derives an index condition from `column = ANY (array)`. A small constant array is treated like an IN list. */
function elements(conjunct: QuantifiedScalar, own: ReadonlySet<ColumnId>): ColumnCondition[] {
  const { left, right, operator, quantifier } = conjunct;
  const type = operator.rightType;
  const column = keyColumn(left, own, type);
  if (quantifier !== 'any' || operator.symbol !== '=' || column === undefined) return [];
  if (!isIndependentOfRow(right, own) || !fits(column.type, type)) return [];
  const known = right.kind === 'constant' ? (right.value as ArrayValue | null) : null;
  if (known === null || known.elements.length > ARRAY_COMBINATIONS.value) {
    return [equalityOn(column, conjunct, [right], true)];
  }
  const values = known.elements.map((value) => constant(type, value));
  return [equalityOn(column, conjunct, values)];
}

function comparison(conjunct: BinaryScalar, own: ReadonlySet<ColumnId>): ColumnCondition[] {
  const { left, right, operator } = conjunct;
  if (operator.symbol === '<@') return withinRange(conjunct, left, right, own);
  if (operator.symbol === '@>') return withinRange(conjunct, right, left, own);
  if (operator.leftType.oid === INET.oid && /^(<<|>>)=?$/.test(operator.symbol))
    return containment(conjunct, own);
  const onLeft = keyColumn(left, own, right.type);
  const onRight = keyColumn(right, own, left.type);
  if (onLeft !== undefined && isIndependentOfRow(right, own) && fits(onLeft.type, right.type)) {
    return compared(onLeft, conjunct, operator.symbol, right);
  }
  const turned = commutatorOf(operator.symbol);
  if (turned === undefined || onRight === undefined) return [];
  if (!isIndependentOfRow(left, own) || !fits(onRight.type, left.type)) return [];
  return compared(onRight, conjunct, turned, left);
}

function compared(
  column: ColumnScalar,
  conjunct: Scalar,
  symbol: string,
  value: Scalar,
): ColumnCondition[] {
  if (symbol === '=') return [equalityOn(column, conjunct, [value])];
  const isHigh = symbol === '<' || symbol === '<=';
  if (!isHigh && symbol !== '>' && symbol !== '>=') return [];
  const condition: Condition = {
    conjunct,
    kind: isHigh ? 'high' : 'low',
    values: [value],
    isArray: false,
    isInclusive: symbol.endsWith('='),
    isExact: !isAmbiguous(column.type, value.type),
  };
  return [{ column, condition }];
}

function prefixRange(
  conjunct: Scalar,
  match: PatternMatch,
  own: ReadonlySet<ColumnId>,
): ColumnCondition[] {
  const { symbol, subject, pattern } = match;
  const column = keyColumn(subject, own);
  if (column === undefined || !hasSameDatums(pattern.type, TEXT)) return [];
  const isText = hasSameDatums(column.type, TEXT);
  if (!isText && column.type.name !== 'bpchar') return [];
  if (pattern.kind !== 'constant') {
    const range = isIndependentOfRow(pattern, own) ? rangeOfMatches(match) : undefined;
    return range === undefined ? [] : endsOfRange(column, conjunct, range);
  }
  const prefix = pattern.value === null ? '' : prefixOf(match, pattern.value as string);
  if (prefix === '') return [];
  // Unlike a range, an equality can also use an index that is in the order of a locale.
  if (isText && symbol === '~~' && prefix === pattern.value)
    return [equalityOn(column, conjunct, [pattern])];
  const base = { column, conjunct, isArray: false, isExact: false };
  const found: ColumnCondition[] = [
    {
      column,
      condition: { ...base, kind: 'low', values: [constant(TEXT, prefix)], isInclusive: true },
    },
  ];
  const next = nextText(prefix);
  if (next !== undefined) {
    const values = [constant(TEXT, next)];
    found.push({ column, condition: { ...base, kind: 'high', values, isInclusive: false } });
  }
  return found;
}

/**
 * Derives index conditions from a network containment test such as `address << network`, where one operand is a column.
 */
function containment(conjunct: BinaryScalar, own: ReadonlySet<ColumnId>): ColumnCondition[] {
  const { left, right, operator } = conjunct;
  const [inner, outer] = operator.symbol.startsWith('<') ? [left, right] : [right, left];
  const [address, network] = [keyColumn(inner, own), keyColumn(outer, own)];
  const base = { conjunct, isArray: false, isInclusive: true, isExact: false };
  if (address !== undefined && isIndependentOfRow(outer, own)) {
    const ends = endsOfNetwork(outer);
    return (['low', 'high'] as const).map((kind) => {
      return { column: address, condition: { ...base, kind, values: [ends[kind]] } };
    });
  }
  if (network?.type.oid !== CIDR.oid || !isIndependentOfRow(inner, own)) return [];
  const values = [containingNetworks(inner)];
  return [{ column: network, condition: { ...base, kind: 'equal', values, isArray: true } }];
}

/** Derives bounds from `column <@ range`. */
function withinRange(
  conjunct: Scalar,
  element: Scalar,
  range: Scalar,
  own: ReadonlySet<ColumnId>,
): ColumnCondition[] {
  const column = keyColumn(element, own);
  if (column === undefined || range.type.subtype?.oid !== column.type.oid || holdsText(column.type))
    return [];
  return isIndependentOfRow(range, own) && column.type.name !== 'range'
    ? endsOfRange(column, conjunct, range)
    : [];
}

/** The range itself is the value of both bounds (key-placement.ts). */
function endsOfRange(column: ColumnScalar, conjunct: Scalar, range: Scalar): ColumnCondition[] {
  if (!fits(column.type, range.type)) return [];
  const base = { conjunct, values: [range], isArray: false, isInclusive: true, isExact: false };
  return (['low', 'high'] as const).map((kind) => ({ column, condition: { ...base, kind } }));
}

/** Returns the scanned column that stands for the expression in a comparison with a value of type `other`. */
function keyColumn(
  scalar: Scalar,
  own: ReadonlySet<ColumnId>,
  other = scalar.type,
): ColumnScalar | undefined {
  const bare = comparedOperand(scalar, other);
  if (bare.kind === 'column') return own.has(bare.id) ? bare : undefined;
  const key = keyUnderRowKey(bare);
  return key?.kind === 'column' && own.has(key.id) ? { ...key, type: bare.type } : undefined;
}

function isIndependentOfRow(scalar: Scalar, own: ReadonlySet<ColumnId>): boolean {
  return !usesAny(scalar, own) && !isVolatile(scalar);
}

/** Returns true if an index on the column can be searched for values of type `value`. */
function fits(column: SqlType, value: SqlType): boolean {
  if (hasSameDatums(column, value)) return true;
  return placerFor(column, value) !== undefined && isRewriteOn('keys of other types');
}
