/** The types `macaddr` and `macaddr8`. A datum is the six or eight bytes of the address. */
import { SqlError, invalidTextRepresentation } from '../../errors/sql-error.ts';
import { trimSpace } from '../text/characters.ts';
import type { Datum } from '../datum.ts';
import { moduleType } from './type-module.ts';
import type { TypeModule } from './type-module.ts';

const SINGLE_OCTETS = /^[0-9a-f]+([:-])[0-9a-f]+(\1[0-9a-f]+){4}$/i;
const GROUPED_OCTETS = /^[0-9a-f]{6}[:-]?[0-9a-f]{6}$|^[0-9a-f]{4}([.-])[0-9a-f]{4}\1[0-9a-f]{4}$/i;
const PAIRS = /^([0-9a-f]{2}[:.-]?){6}(([0-9a-f]{2}[:.-]?){2})?$/i;

function digitsOf(text: string): Buffer {
  return Buffer.from(text.replace(/[:.-]/g, ''), 'hex');
}

function readSix(text: string): Uint8Array {
  const trimmed = trimSpace(text);
  if (GROUPED_OCTETS.test(trimmed)) return digitsOf(trimmed);
  if (!SINGLE_OCTETS.test(trimmed)) throw invalidTextRepresentation('macaddr', text);
  const octets = trimmed.split(/[:-]/).map((octet) => parseInt(octet, 16));
  if (octets.every((octet) => octet < 256)) return Buffer.from(octets);
  throw new SqlError('22003', `invalid octet value in "macaddr" value: "${text}"`);
}

function readEight(text: string): Uint8Array {
  const trimmed = trimSpace(text);
  if (!PAIRS.test(trimmed) || new Set(trimmed.match(/[:.-]/g)).size > 1) {
    throw invalidTextRepresentation('macaddr8', text);
  }
  return widened(digitsOf(trimmed));
}

function widened(datum: Datum): Uint8Array {
  const bytes = datum as Uint8Array;
  if (bytes.length === 8) return Buffer.from(bytes);
  return Buffer.of(...bytes.subarray(0, 3), 0xff, 0xfe, ...bytes.subarray(3));
}

function narrowed(datum: Datum): Uint8Array {
  const bytes = datum as Uint8Array;
  if (bytes[3] === 0xff && bytes[4] === 0xfe) {
    return Buffer.of(...bytes.subarray(0, 3), ...bytes.subarray(5));
  }
  throw new SqlError('22003', 'macaddr8 data out of range to convert to macaddr', {
    hint:
      'Only addresses that have FF and FE as values in the 4th and 5th bytes from the left, ' +
      'for example xx:xx:xx:ff:fe:xx:xx:xx, are eligible to be converted from macaddr8 to macaddr.',
  });
}

const SIX: TypeModule<Uint8Array> = {
  type: moduleType(829),
  arrayOid: 1040,
  operatorClassOid: 10104,
  name: 'macaddr',
  category: 'U',
  length: 6,
  representation: 'bytea',
  order: 'natural',
  read: readSix,
  print: (datum) => Array.from(datum, (octet) => octet.toString(16).padStart(2, '0')).join(':'),
  receive: (input) => Buffer.from(input.bytes(6)),
  send: (datum, writer) => writer.raw(datum),
};

const EIGHT: TypeModule<Uint8Array> = {
  ...SIX,
  type: moduleType(774),
  arrayOid: 775,
  operatorClassOid: 10105,
  name: 'macaddr8',
  length: 8,
  alignment: 'i',
  read: readEight,
  receive: (input) => widened(input.bytes(input.remaining === 6 ? 6 : 8)),
  casts: [
    { from: 'macaddr', to: 'macaddr8', context: 'implicit', convert: widened },
    { from: 'macaddr8', to: 'macaddr', context: 'implicit', convert: narrowed },
  ],
};

export const MAC_ADDRESS_TYPES = [SIX, EIGHT];
export const MACADDR = SIX.type;
export const MACADDR8 = EIGHT.type;
