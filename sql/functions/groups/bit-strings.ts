/** Operators and functions of bit strings (section 9.6 of PostgreSQL's manual). */
import { SqlError } from '../../errors/sql-error.ts';
import {
  BIT,
  VARBIT,
  bitsOf,
  checkBitLength,
  numberOfBits,
} from '../../types/modules/bit-string.ts';
import { INT4, INT8 } from '../../types/sql-type.ts';
import { entry } from '../function-entry.ts';
import type { FunctionGroup } from './function-group.ts';
import { infix, prefix } from '../operators/operator-entry.ts';
import { optional } from '../signature.ts';
import { aggregate, folding } from '../aggregates/aggregate-steps.ts';
import { findText } from '../../types/text/find-text.ts';

const LOGIC = [
  ['&', 'AND', (a: bigint, b: bigint) => a & b],
  ['|', 'OR', (a: bigint, b: bigint) => a | b],
  ['#', 'XOR', (a: bigint, b: bigint) => a ^ b],
] as const;

function combining([, verb, combine]: (typeof LOGIC)[number]): (a: string, b: string) => string {
  return (a, b) => {
    if (a.length === b.length) {
      return bitsOf(combine(numberOfBits(a), numberOfBits(b)), a.length);
    }
    throw new SqlError('22026', `cannot ${verb} bit strings of different sizes`);
  };
}

function shiftedLeft(bits: string, by: number): string {
  if (by >= 0) return bits.slice(by).padEnd(bits.length, '0');
  return bits.slice(0, by).padStart(bits.length, '0');
}

function joined(...parts: readonly string[]): string {
  checkBitLength(parts.reduce((sum, part) => sum + part.length, 0));
  return parts.join('');
}

function substring(bits: string, from: number, count = Infinity): string {
  if (count < 0) throw new SqlError('22011', 'negative substring length not allowed');
  return bits.slice(Math.max(from - 1, 0), Math.max(from - 1 + count, 0));
}

function overlay(bits: string, part: string, from: number, count = part.length): string {
  return joined(substring(bits, 1, from - 1), part, substring(bits, from + count));
}

function placeIn(bits: string, place: number): number {
  if (place >= 0 && place < bits.length) return place;
  throw new SqlError('2202E', `bit index ${place} out of valid range (0..${bits.length - 1})`);
}

function withBit(bits: string, place: number, bit: number): string {
  const before = bits.slice(0, placeIn(bits, place));
  if (bit !== 0 && bit !== 1) throw new SqlError('22023', 'new bit must be 0 or 1');
  return `${before}${bit}${bits.slice(place + 1)}`;
}

export const BIT_GROUP: FunctionGroup = {
  operators: [
    ...LOGIC.map((logic) => infix(logic[0], [BIT, BIT, BIT], combining(logic))),
    infix('||', [VARBIT, VARBIT, VARBIT], (a, b) => joined(a, b)),
    infix('<<', [BIT, INT4, BIT], (bits, by) => shiftedLeft(bits, by)),
    infix('>>', [BIT, INT4, BIT], (bits, by) => shiftedLeft(bits, -by)),
  ],
  prefixOperators: [prefix('~', [BIT, BIT], (bits) => bitsOf(~numberOfBits(bits), bits.length))],
  functions: [
    ...['length', 'bit_length'].map((name) => entry(name, [BIT], INT4, (bits) => bits.length)),
    entry('octet_length', [BIT], INT4, (bits) => Math.ceil(bits.length / 8)),
    entry('bit_count', [BIT], INT8, (bits) => BigInt(onesIn(bits))),
    entry('position', [BIT, BIT], INT4, (bits, part) => {
      return bits === '' ? 0 : findText(bits, part) + 1;
    }),
    entry('substring', [BIT, INT4, optional(INT4)], BIT, substring),
    entry('overlay', [BIT, BIT, INT4, optional(INT4)], BIT, overlay),
    entry('get_bit', [BIT, INT4], INT4, (bits, place) => {
      return Number(bits[placeIn(bits, place)]);
    }),
    entry('set_bit', [BIT, INT4, INT4], BIT, withBit),
  ],
  aggregates: LOGIC.map((logic) =>
    aggregate(`bit_${logic[1].toLowerCase()}`, [BIT], BIT, folding(combining(logic))),
  ),
};

function onesIn(bits: string): number {
  let count = 0;
  for (let i = 0; i < bits.length; i++) if (bits[i] === '1') count++;
  return count;
}
