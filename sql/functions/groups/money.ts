/** Arithmetic of `money`. */
import { divisionByZero, outOfRange } from '../../errors/sql-error.ts';
import type { Datum } from '../../types/datum.ts';
import { MONEY } from '../../types/modules/money.ts';
import { roundHalfEven } from '../../types/numeric/rounding.ts';
import { FLOAT4, FLOAT8, INT2, INT4, INT8 } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { folding, infix } from './function-group.ts';
import type { FunctionGroup, InfixOperator } from './function-group.ts';

type Arithmetic = (cents: Datum, by: Datum) => Datum;

function checked(cents: bigint): bigint {
  if (cents === BigInt.asIntN(64, cents)) return cents;
  throw outOfRange('money');
}

function rounded(cents: number): bigint {
  if (!Number.isFinite(cents)) throw outOfRange('money');
  return checked(BigInt(roundHalfEven(cents)));
}

function divisor(datum: Datum): number | bigint {
  if (Number(datum) === 0) throw divisionByZero();
  return datum as number | bigint;
}

const add: Arithmetic = (a, b) => checked((a as bigint) + (b as bigint));

function scaling(types: readonly SqlType[], times: Arithmetic, over: Arithmetic): InfixOperator[] {
  return types.flatMap((type) => [
    infix('*', [MONEY, type, MONEY], times),
    infix('*', [type, MONEY, MONEY], (by, cents) => times(cents, by)),
    infix('/', [MONEY, type, MONEY], over),
  ]);
}

export const MONEY_GROUP: FunctionGroup = {
  operators: [
    infix('+', [MONEY, MONEY, MONEY], add),
    infix('-', [MONEY, MONEY, MONEY], (a, b) => add(a, -(b as bigint))),
    infix('/', [MONEY, MONEY, FLOAT8], (a, b) => Number(a) / Number(divisor(b))),
    ...scaling(
      [INT2, INT4, INT8],
      (cents, by) => checked((cents as bigint) * BigInt(by as number | bigint)),
      (cents, by) => checked((cents as bigint) / BigInt(divisor(by))),
    ),
    ...scaling(
      [FLOAT4, FLOAT8],
      (cents, by) => rounded(Number(cents) * (by as number)),
      (cents, by) => rounded(Number(cents) / Number(divisor(by))),
    ),
  ],
  aggregates: [{ name: 'sum', types: [MONEY, MONEY], stepsFor: () => folding(add) }],
  extremes: [MONEY],
};
