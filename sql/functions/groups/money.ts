/** Arithmetic of `money`. */
import { divisionByZero, outOfRange } from '../../errors/sql-error.ts';
import type { Value } from '../../types/datum.ts';
import { MONEY } from '../../types/modules/money.ts';
import { roundHalfEven } from '../../types/numeric/rounding.ts';
import { FLOAT4, FLOAT8, INT2, INT4, INT8 } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { FunctionGroup } from './function-group.ts';
import type { InfixOperator } from '../operators/operator-entry.ts';
import { infix } from '../operators/operator-entry.ts';
import { aggregate, folding } from '../aggregates/aggregate-steps.ts';

type Arithmetic<By> = (cents: bigint, by: By) => bigint;

function checked(cents: bigint): bigint {
  if (cents === BigInt.asIntN(64, cents)) return cents;
  throw outOfRange('money');
}

function rounded(cents: number): bigint {
  if (!Number.isFinite(cents)) throw outOfRange('money');
  return checked(BigInt(roundHalfEven(cents)));
}

function divisor(datum: number | bigint): number | bigint {
  if (Number(datum) === 0) throw divisionByZero();
  return datum;
}

const add: Arithmetic<bigint> = (a, b) => checked(a + b);

function scaling<By extends Value>(
  types: readonly SqlType<By>[],
  times: Arithmetic<By>,
  over: Arithmetic<By>,
): InfixOperator[] {
  return types.flatMap((type) => [
    infix('*', [MONEY, type, MONEY], times),
    infix('*', [type, MONEY, MONEY], (by, cents) => times(cents, by)),
    infix('/', [MONEY, type, MONEY], over),
  ]);
}

export const MONEY_GROUP: FunctionGroup = {
  operators: [
    infix('+', [MONEY, MONEY, MONEY], add),
    infix('-', [MONEY, MONEY, MONEY], (a, b) => add(a, -b)),
    infix('/', [MONEY, MONEY, FLOAT8], (a, b) => Number(a) / Number(divisor(b))),
    ...scaling<number | bigint>(
      [INT2, INT4, INT8],
      (cents, by) => checked(cents * BigInt(by)),
      (cents, by) => checked(cents / BigInt(divisor(by))),
    ),
    ...scaling(
      [FLOAT4, FLOAT8],
      (cents, by) => rounded(Number(cents) * by),
      (cents, by) => rounded(Number(cents) / Number(divisor(by))),
    ),
  ],
  aggregates: [aggregate('sum', [MONEY], MONEY, folding(add))],
  extremes: [MONEY],
};
