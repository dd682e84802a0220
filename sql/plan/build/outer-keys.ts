/**
 * Finds the equalities that correlate a relation with values from an outer query, such as `t.id = outer.id`. They
 * become the keys by which build-keyed.ts looks up the relation's cached rows.
 */
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import { columnsIn, isVolatile, mayWait, someScalar } from '../../algebra/walk.ts';
import type { Frame } from '../frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { KeptKey, Probe } from '../../exec/operators/keyed-rows.ts';
import { ANY_KEY } from '../../exec/operators/keyed-rows.ts';
import { rowKeyFor } from '../../exec/row-keys.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import type { ArrayValue, Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { elementOf } from '../../types/sql-type.ts';
import { keyType } from './equi-keys.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import { COMPARISONS } from '../../types/comparisons.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface OuterEquality {
  readonly inner: Scalar;
  readonly outer: Scalar;
  readonly type: SqlType;
  /**
   * 'equal' is `=`. 'same' is `IS NOT DISTINCT FROM`, so NULL matches NULL. 'element' is `= ANY` with an array as
   * `outer`, and is always the only part of its `LookupKey`.
   */
  readonly kind: 'equal' | 'same' | 'element';
}

/** A lookup key: equalities that are combined with AND. */
export type LookupKey = readonly OuterEquality[];

export interface OuterKeys {
  /**
   * Alternative lookup keys. Every row that satisfies the conditions is found by at least one of them. Empty if any row
   * may match.
   */
  readonly ways: readonly LookupKey[];
  /** Conditions that every row found by key satisfies, so they need not be evaluated again. */
  readonly covered: ReadonlySet<Scalar>;
}

/** Maximum number of alternative keys. Each one takes memory for every cached row. */
const LOOKUP_KEYS_MAX = threshold('outer-keys.LOOKUP_KEYS_MAX', 8, 1);

/**
 * Extracts lookup keys from the conditions on a relation. `own` contains the relation's columns. All other columns are
 * outer columns.
 */
export function outerKeysIn(conjuncts: readonly Scalar[], own: ReadonlySet<ColumnId>): OuterKeys {
  const ties: OuterEquality[] = [];
  const covered = new Set<Scalar>();
  for (const conjunct of conjuncts) {
    const tie = outerEqualityOf(conjunct, own);
    if (tie === undefined) continue;
    ties.push(tie);
    covered.add(conjunct);
  }
  // If computing one part of a key fails, the lookup ignores the other parts too. So when any part can fail, all
  // conditions must be evaluated again.
  if (![...covered].every(cannotFail)) covered.clear();
  if (ties.length > 0) return { ways: [ties], covered };
  const found = conjuncts.map((conjunct) => alternativesOf(conjunct, own));
  return {
    ways: found.find(({ length }) => length > 0 && length <= LOOKUP_KEYS_MAX.value) ?? [],
    covered,
  };
}

function outerEqualityOf(scalar: Scalar, own: ReadonlySet<ColumnId>): OuterEquality | undefined {
  const isEqual = scalar.kind === 'binary' && scalar.operator.symbol === '=';
  if (!isEqual && !(scalar.kind === 'is distinct' && scalar.negated)) return undefined;
  const { left, right } = scalar;
  const kind = isEqual ? 'equal' : 'same';
  return (
    outerEqualityBetween(left, right, kind, own) ?? outerEqualityBetween(right, left, kind, own)
  );
}

function alternativesOf(scalar: Scalar, own: ReadonlySet<ColumnId>): readonly LookupKey[] {
  const alone = (tie: OuterEquality | undefined): LookupKey[] => (tie === undefined ? [] : [[tie]]);
  const ofAll = (each: readonly (readonly LookupKey[])[]): readonly LookupKey[] =>
    each.some(({ length }) => length === 0) ? [] : each.flat();
  switch (scalar.kind) {
    case 'or':
      return ofAll(scalar.operands.map((operand) => outerKeysIn(conjunctsOf(operand), own).ways));
    case 'in': {
      if (scalar.negated || scalar.items.length > LOOKUP_KEYS_MAX.value) return [];
      const { operand, items } = scalar;
      const tie = (item: Scalar): OuterEquality | undefined =>
        outerEqualityBetween(operand, item, 'equal', own) ??
        outerEqualityBetween(item, operand, 'equal', own);
      return ofAll(items.map((item) => alone(tie(item))));
    }
    case 'quantified':
      if (scalar.quantifier !== 'any' || scalar.operator.symbol !== '=') return [];
      return alone(outerEqualityBetween(scalar.left, scalar.right, 'element', own));
    default:
      return [];
  }
}

function outerEqualityBetween(
  inner: Scalar,
  outer: Scalar,
  kind: OuterEquality['kind'],
  own: ReadonlySet<ColumnId>,
): OuterEquality | undefined {
  const isOf = (scalar: Scalar, isOwn: boolean): boolean => {
    const ids = [...columnsIn(scalar)];
    const exists = ids.length > 0 && ids.every((id) => own.has(id) === isOwn);
    return exists && !mayWait(scalar) && !isVolatile(scalar);
  };
  if (!isOf(inner, true) || !isOf(outer, false)) return undefined;
  const type = keyType(inner.type, kind === 'element' ? elementOf(outer.type) : outer.type);
  return type && { inner, outer, type, kind };
}

/** Returns true if the expression cannot fail because it only compares and tests columns, constants and parameters. */
export function cannotFail(scalar: Scalar): boolean {
  return !someScalar(scalar, (part) => {
    switch (part.kind) {
      case 'constant':
      case 'parameter':
      case 'column':
      case 'collate':
      case 'and':
      case 'or':
      case 'not':
      case 'is null':
      case 'is boolean':
      case 'is distinct':
      case 'in':
        return false;
      case 'binary':
      case 'quantified':
        return !COMPARISONS.has(part.operator.symbol);
      case 'cast':
        return !part.cast.isRelabel;
      default:
        return true;
    }
  });
}

export function formatLookupKey(way: LookupKey): string {
  const shown = way.map(({ inner, outer, kind }) => {
    if (kind === 'element') return `${formatScalar(inner)} = ANY (${formatScalar(outer)})`;
    const symbol = kind === 'same' ? 'IS NOT DISTINCT FROM' : '=';
    return `${formatScalar(inner)} ${symbol} ${formatScalar(outer)}`;
  });
  return shown.join(' AND ');
}

export interface CompiledLookupKey {
  keyOf(row: Row, frame: Frame): KeptKey;
  /** Appends to `into` the keys to look up for the current outer row. */
  probe(frame: Frame, into: Probe[]): void;
}

/**
 * Compiles one lookup key. A key whose evaluation fails becomes `ANY_KEY`, which matches everything. The error is then
 * raised by the condition itself, unless other conditions reject the row first.
 */
export function compileLookupKey(ties: LookupKey, way: number, env: RowEnv): CompiledLookupKey {
  const inner = ties.map((tie) => env.compile(tie.inner));
  const outer = ties.map((tie) => env.compile(tie.outer));
  const keyOf = rowKeyFor(ties.map(({ type }) => type));
  const isOfElements = ties[0]?.kind === 'element';
  return {
    keyOf(row, frame) {
      try {
        return keyOf(inner.map((value) => value(row, frame)));
      } catch (error) {
        return anyKeyFor(error);
      }
    },
    probe(frame, into) {
      try {
        const values = outer.map((value) => value(NO_ROW, frame));
        if (values.some((value, i) => value === null && ties[i]?.kind !== 'same')) return;
        if (!isOfElements) into.push({ way, key: keyOf(values) });
        else {
          for (const element of (values[0] as ArrayValue).elements) {
            if (element !== null) into.push({ way, key: keyOf([element]) });
          }
        }
      } catch (error) {
        into.push({ way, key: anyKeyFor(error) });
      }
    },
  };
}

function anyKeyFor(error: unknown): typeof ANY_KEY {
  if (error instanceof SqlError) return ANY_KEY;
  throw error;
}
