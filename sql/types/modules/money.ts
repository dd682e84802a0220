/** The `money` type, formatted in dollars as with `lc_monetary = C`. A datum is a number of cents. */
import { SqlError, invalidTextRepresentation, outOfRange } from '../../errors/sql-error.ts';
import type { Datum } from '../datum.ts';
import { decimalToBigint, exactProduct, makeDecimal } from '../numeric/decimal.ts';
import type { Decimal } from '../numeric/decimal.ts';
import { sendInt8, moduleType } from './type-module.ts';
import type { ModuleCast, TypeModule } from './type-module.ts';

const START = /^\s*(?:\$\s*)?(?:([-+(])\s*)?(?:\$\s*)?([\d,]*)(?:\.([\d,]*))?/;

function read(text: string): bigint {
  const [start = '', sign = '+', whole = '', fraction = ''] = START.exec(text) ?? [];
  const end = text.slice(start.length);
  if (/[^\s)$+-]/.test(end)) throw invalidTextRepresentation('money', text);
  const tenths = (whole + fraction.replaceAll(',', '').padEnd(3, '0').slice(0, 3)).replaceAll(
    ',',
    '',
  );
  const size = (BigInt(tenths.replace(/^0+/, '').slice(0, 30)) + 5n) / 10n;
  const cents = sign !== '+' || end.includes('-') ? -size : size;
  if (cents === BigInt.asIntN(64, cents)) return cents;
  throw new SqlError('22003', `value "${text}" is out of range for type money`);
}

function print(cents: bigint): string {
  const digits = (cents < 0n ? -cents : cents).toString().padStart(3, '0');
  const dollars = digits.slice(0, -2).replace(/\B(?=(\d{3})+$)/g, ',');
  return `${cents < 0n ? '-' : ''}$${dollars}.${digits.slice(-2)}`;
}

function checkRange(cents: bigint): bigint {
  if (cents === BigInt.asIntN(64, cents)) return cents;
  throw outOfRange('bigint');
}

function ofInteger(dollars: Datum): bigint {
  return checkRange(BigInt(dollars as number | bigint) * 100n);
}

function ofNumeric(dollars: Datum): bigint {
  return checkRange(
    decimalToBigint(exactProduct(dollars as Decimal, makeDecimal(100n, 0)), 'bigint'),
  );
}

function assignment(from: string, to: string, convert: (datum: Datum) => Datum): ModuleCast {
  return { from, to, context: 'assignment', convert };
}

export const MONEY_TYPE: TypeModule<bigint> = {
  type: moduleType(790),
  arrayOid: 791,
  operatorClassOid: 10108,
  name: 'money',
  category: 'N',
  length: 8,
  representation: 'int8',
  order: 'natural',
  read,
  print,
  receive: (input) => input.i64(),
  send: sendInt8,
  casts: [
    assignment('int4', 'money', ofInteger),
    assignment('int8', 'money', ofInteger),
    assignment('numeric', 'money', ofNumeric),
    assignment('money', 'numeric', (cents) => makeDecimal(cents as bigint, 2)),
  ],
};

export const MONEY = MONEY_TYPE.type;
