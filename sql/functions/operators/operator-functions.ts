/**
 * The functions behind built-in operators, such as `int4pl` for `+`. CREATE AGGREGATE and CREATE OPERATOR refer to them
 * by these names.
 */
import { comparatorFor } from '../../types/compare.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { FLOAT4, FLOAT8, INT2, INT4, INT8, NUMERIC, TEXT } from '../../types/sql-type.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { entry } from '../function-entry.ts';
import { resolveBinary } from './operators.ts';

function ofOperator(name: string, symbol: string, type: SqlType): FunctionEntry {
  const { impl } = resolveBinary(symbol, type, type);
  return entry(name, [type, type], type, impl);
}

function ofNumbers(type: SqlType, prefix: string, plus = 'pl', minus = 'mi'): FunctionEntry[] {
  const compare = comparatorFor(type);
  const extreme = (name: string, sign: number): FunctionEntry =>
    entry(prefix + name, [type, type], type, (a, b) => (sign * compare(a, b) > 0 ? a : b));
  return [
    ofOperator(prefix + plus, '+', type),
    ofOperator(prefix + minus, '-', type),
    ofOperator(`${prefix}mul`, '*', type),
    ofOperator(`${prefix}div`, '/', type),
    extreme('larger', 1),
    extreme('smaller', -1),
  ];
}

export const OPERATOR_FUNCTIONS: readonly FunctionEntry[] = [
  ...[INT2, INT4, INT8, FLOAT4, FLOAT8].flatMap((type) => ofNumbers(type, type.name)),
  ...ofNumbers(NUMERIC, 'numeric_', 'add', 'sub'),
  ofOperator('textcat', '||', TEXT),
];
