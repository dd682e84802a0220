/** The types `bit` and `bit varying`. A datum is a string of the characters `0` and `1`. */
import { SqlError, outOfRange } from '../../errors/sql-error.ts';
import type { BinaryInput } from '../binary-input.ts';
import type { Datum } from '../datum.ts';
import { moduleType, onlyNumber } from './type-module.ts';
import type { ModuleCast, TypeModule } from './type-module.ts';

const LENGTH_MAX = 83_886_080;

/** Parses binary digits, or `x` followed by hexadecimal digits. */
function read(text: string): string {
  const isHex = /^x/i.test(text);
  const digits = text.replace(/^[bx]/i, '');
  const bad = (isHex ? /[^0-9a-f]/iu : /[^01]/u).exec(digits)?.[0];
  if (bad !== undefined) {
    const what = isHex ? 'hexadecimal' : 'binary';
    throw new SqlError('22P02', `"${bad}" is not a valid ${what} digit`);
  }
  if (!isHex) return digits;
  checkBitLength(digits.length * 4);
  return digits === '' ? '' : bitsOf(BigInt(`0x${digits}`), digits.length * 4);
}

export function checkBitLength(length: number): void {
  if (length <= LENGTH_MAX) return;
  throw new SqlError('54000', `bit string length exceeds the maximum allowed (${LENGTH_MAX})`);
}

/** Returns the low `length` bits of a number in two's complement. */
export function bitsOf(value: bigint, length: number): string {
  return length === 0 ? '' : BigInt.asUintN(length, value).toString(2).padStart(length, '0');
}

export function numberOfBits(bits: Datum): bigint {
  return BigInt(`0b0${bits as string}`);
}

function receive(input: BinaryInput): string {
  const length = input.i32();
  if (length < 0 || length > LENGTH_MAX) {
    throw new SqlError('22P03', 'invalid length in external bit string');
  }
  return read(`x${input.bytes(Math.ceil(length / 8)).toString('hex')}`).slice(0, length);
}

function checkLength(name: string, length: number): number {
  if (length >= 1 && length <= LENGTH_MAX) return length;
  const limit = length < 1 ? 'must be at least 1' : `cannot exceed ${LENGTH_MAX}`;
  throw new SqlError('22023', `length for type ${name} ${limit}`);
}

function integerCasts(name: string, shown: string, width: number): ModuleCast[] {
  const toInteger = (bits: Datum): Datum => {
    if ((bits as string).length > width) throw outOfRange(shown);
    const value = BigInt.asIntN(width, numberOfBits(bits));
    return width === 32 ? Number(value) : value;
  };
  const toBits = (value: Datum, length: number): Datum =>
    bitsOf(BigInt(value as number | bigint), Math.max(length, 1));
  return [
    { from: 'bit', to: name, context: 'explicit', convert: toInteger },
    { from: name, to: 'bit', context: 'explicit', convert: toBits },
  ];
}

const FIXED: TypeModule<string> = {
  type: moduleType(1560),
  arrayOid: 1561,
  operatorClassOid: 10106,
  name: 'bit',
  category: 'V',
  representation: 'text',
  order: 'natural',
  read,
  print: (bits) => bits,
  receive,
  send(bits, writer) {
    const length = Math.ceil(bits.length / 8) * 8;
    const hex = numberOfBits(bits.padEnd(length, '0')).toString(16);
    writer.u32(bits.length);
    writer.raw(Buffer.from(hex.padStart(length / 4, '0'), 'hex'));
  },
  modifier: {
    parse: (numbers) => checkLength('bit', onlyNumber(numbers)),
    format: (length) => `bit(${length})`,
    unmodifiedName: '"bit"',
    fit(bits, length, isExplicit) {
      if (isExplicit || bits.length === length) return bits.slice(0, length).padEnd(length, '0');
      const message = `bit string length ${bits.length} does not match type bit(${length})`;
      throw new SqlError('22026', message);
    },
  },
  casts: [...integerCasts('int4', 'integer', 32), ...integerCasts('int8', 'bigint', 64)],
};

const VARYING: TypeModule<string> = {
  ...FIXED,
  type: moduleType(1562),
  arrayOid: 1563,
  operatorClassOid: 10107,
  name: 'varbit',
  display: 'bit varying',
  isPreferred: true,
  modifier: {
    parse: (numbers) => checkLength('varbit', onlyNumber(numbers)),
    format: (length) => `bit varying(${length})`,
    fit(bits, length, isExplicit) {
      if (isExplicit || bits.length <= length) return bits.slice(0, length);
      throw new SqlError('22001', `bit string too long for type bit varying(${length})`);
    },
  },
  casts: [
    { from: 'bit', to: 'varbit', context: 'implicit' },
    { from: 'varbit', to: 'bit', context: 'implicit' },
  ],
};

export const BIT_TYPES = [FIXED, VARYING];
export const BIT = FIXED.type;
export const VARBIT = VARYING.type;
