/** The floating-point types `real` and `double precision`. */
import { SqlError, invalidTextRepresentation } from '../../errors/sql-error.ts';
import { formatFloat4, formatFloat8 } from '../numeric/float-format.ts';
import { FLOAT4, FLOAT8 } from '../sql-type.ts';
import type { SqlType } from '../sql-type.ts';
import { trimSpace } from '../text/characters.ts';
import type { TypeModule } from './type-module.ts';

function decodeFloat(text: string, type: 'real' | 'double precision'): number {
  const trimmed = trimSpace(text);
  if (/^[+-]?(\d+(?:\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(trimmed)) {
    const value = type === 'real' ? Math.fround(Number(trimmed)) : Number(trimmed);
    const isUnderflow = value === 0 && /[1-9]/.test(trimmed.replace(/e.*$/i, ''));
    if (!Number.isFinite(value) || isUnderflow) {
      throw new SqlError('22003', `"${text}" is out of range for type ${type}`);
    }
    return value;
  }
  if (/^[+-]?0x[\da-f]+$/i.test(trimmed)) {
    const value = Number(trimmed.replace(/^[+-]/, ''));
    return trimmed.startsWith('-') ? -value : value;
  }
  switch (trimmed.toLowerCase()) {
    case 'nan':
    case '+nan':
    case '-nan':
      return NaN;
    case 'inf':
    case '+inf':
    case 'infinity':
    case '+infinity':
      return Infinity;
    case '-inf':
    case '-infinity':
      return -Infinity;
    default:
      throw invalidTextRepresentation(type, text);
  }
}

/** Resolves `float(bits)`, which is one of the two types depending on its precision. */
export function floatOf(modifiers: readonly number[]): SqlType {
  const bits = modifiers[0];
  if (bits === undefined) return FLOAT8;
  if (bits < 1) throw new SqlError('22023', 'precision for type float must be at least 1 bit');
  if (bits > 53) throw new SqlError('22023', 'precision for type float must be less than 54 bits');
  return bits <= 24 ? FLOAT4 : FLOAT8;
}

const fourBytes = Buffer.alloc(4);

const REAL: TypeModule<number> = {
  type: FLOAT4,
  arrayOid: 1021,
  operatorClassOid: 10012,
  name: 'float4',
  display: 'real',
  aliases: ['real'],
  category: 'N',
  length: 4,
  representation: 'float4',
  order: 'natural',
  position: Number,
  dependsOnSession: 'output',
  read: (text) => decodeFloat(text, 'real'),
  print: (value, ctx) => formatFloat4(value, ctx.extraFloatDigits),
  receive: (input) => input.f32(),
  send(value, writer) {
    fourBytes.writeFloatBE(value);
    writer.raw(fourBytes);
  },
};

const DOUBLE: TypeModule<number> = {
  type: FLOAT8,
  arrayOid: 1022,
  operatorClassOid: 3123,
  name: 'float8',
  display: 'double precision',
  aliases: ['double precision'],
  category: 'N',
  isPreferred: true,
  length: 8,
  representation: 'float8',
  order: 'natural',
  position: Number,
  dependsOnSession: 'output',
  read: (text) => decodeFloat(text, 'double precision'),
  print: (value, ctx) => formatFloat8(value, ctx.extraFloatDigits),
  receive: (input) => input.f64(),
  send: (value, writer) => writer.f64(value),
};

export const FLOAT_TYPES = [REAL, DOUBLE];
