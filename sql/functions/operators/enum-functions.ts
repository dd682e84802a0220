/**
 * Operators and functions of enum types. An enum value is represented by its rank, a string whose JavaScript order is
 * the enum order.
 */
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue } from '../../types/datum.ts';
import { BOOL, enumerationOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { typedEntry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { InfixOperator } from './operator-entry.ts';
import { infix } from './operator-entry.ts';

type Test = (a: string, b: string) => boolean;

function comparison(symbol: string, isTrue: Test): InfixOperator {
  return infix(symbol, ['anyenum', 'anyenum', BOOL], isTrue);
}

export const ENUM_OPERATORS = [
  comparison('=', (a, b) => a === b),
  comparison('<>', (a, b) => a !== b),
  comparison('<', (a, b) => a < b),
  comparison('<=', (a, b) => a <= b),
  comparison('>', (a, b) => a > b),
  comparison('>=', (a, b) => a >= b),
];

/** These functions are not strict, because they need only the type of their argument, which is usually NULL. */
const OF_TYPE = { isStrict: false, volatility: 'stable' } as const;

function ranksOf(type: SqlType): readonly string[] {
  return enumerationOf(type).labels.map(({ rank }) => rank);
}

function range(ranks: readonly string[], from: string | null, to: string | null): ArrayValue {
  const isWithin = (rank: string): boolean =>
    (from === null || rank >= from) && (to === null || rank <= to);
  return listArray(ranks.filter(isWithin));
}

export const ENUM_FUNCTIONS: readonly FunctionEntry[] = [
  typedEntry(
    'enum_first',
    ['anyenum'],
    'anyenum',
    ([type]) => {
      const first = ranksOf(type)[0] ?? null;
      return () => first;
    },
    OF_TYPE,
  ),
  typedEntry(
    'enum_last',
    ['anyenum'],
    'anyenum',
    ([type]) => {
      const last = ranksOf(type).at(-1) ?? null;
      return () => last;
    },
    OF_TYPE,
  ),
  typedEntry(
    'enum_range',
    ['anyenum'],
    'anyarray',
    ([type]) => {
      const all = range(ranksOf(type), null, null);
      return () => all;
    },
    OF_TYPE,
  ),
  typedEntry(
    'enum_range',
    ['anyenum', 'anyenum'],
    'anyarray',
    ([type]) => {
      const ranks = ranksOf(type);
      return (from, to) => range(ranks, from, to);
    },
    OF_TYPE,
  ),
];
