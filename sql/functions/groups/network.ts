/** Operators and functions of network addresses (section 9.12 of PostgreSQL's manual). */
import { SqlError } from '../../errors/sql-error.ts';
import type { Value } from '../../types/datum.ts';
import { CIDR, INET, packIp, unpackIp } from '../../types/modules/inet.ts';
import { formatHost, formatShort, hostMask, networkOf } from '../../types/modules/ip-address.ts';
import type { IpAddress } from '../../types/modules/ip-address.ts';
import { MACADDR, MACADDR8 } from '../../types/modules/mac-address.ts';
import { BOOL, INT4, INT8, TEXT } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { FunctionGroup } from './function-group.ts';
import type { InfixOperator } from '../operators/operator-entry.ts';
import { infix, prefix } from '../operators/operator-entry.ts';

/** Returns true if the network of `outer` contains or equals the network of `inner`. */
function contains(outer: IpAddress, inner: IpAddress): boolean {
  if (outer.width !== inner.width || outer.bits > inner.bits) return false;
  return (outer.address ^ inner.address) >> BigInt(outer.width - outer.bits) === 0n;
}

function ofTwo<T extends Value>(
  symbol: string,
  result: SqlType<T>,
  impl: (a: IpAddress, b: IpAddress) => NoInfer<T>,
): InfixOperator {
  return infix(symbol, [INET, INET, result], (a, b) => impl(unpackIp(a), unpackIp(b)));
}

function ofOne<T extends Value>(
  name: string,
  result: SqlType<T>,
  impl: (ip: IpAddress) => NoInfer<T>,
): FunctionEntry {
  return entry(name, [INET], result, (ip) => impl(unpackIp(ip)));
}

function withAddress({ width, bits }: IpAddress, address: bigint, length = bits): Uint8Array {
  return packIp({ width, address: BigInt.asUintN(width, address), bits: length });
}

function requireSameSize(verb: string, a: IpAddress, b: IpAddress): void {
  if (a.width === b.width) return;
  throw new SqlError('22023', `cannot ${verb} inet values of different sizes`);
}

function bitwise(
  symbol: string,
  verb: string,
  of: (a: bigint, b: bigint) => bigint,
): InfixOperator {
  return ofTwo(symbol, INET, (a, b) => {
    requireSameSize(verb, a, b);
    return withAddress(a, of(a.address, b.address), Math.max(a.bits, b.bits));
  });
}

function inRange(value: bigint, wrapped: bigint): bigint {
  if (value === wrapped) return value;
  throw new SqlError('22003', 'result is out of range');
}

function shifted(datum: Uint8Array, by: bigint): Uint8Array {
  const ip = unpackIp(datum);
  return withAddress(ip, inRange(ip.address + by, BigInt.asUintN(ip.width, ip.address + by)));
}

function withLength(datum: Uint8Array, length: number): IpAddress {
  const { width, address } = unpackIp(datum);
  const bits = length === -1 ? width : length;
  if (bits < 0 || bits > width) throw new SqlError('22023', `invalid mask length: ${bits}`);
  return { width, address, bits };
}

function merged(left: Uint8Array, right: Uint8Array): Uint8Array {
  const [a, b] = [unpackIp(left), unpackIp(right)];
  if (a.width !== b.width) {
    throw new SqlError('22023', 'cannot merge addresses from different families');
  }
  const differing = a.address === b.address ? 0 : (a.address ^ b.address).toString(2).length;
  return packIp(networkOf({ ...a, bits: Math.min(a.bits, b.bits, a.width - differing) }));
}

function mapOctets(datum: Uint8Array, of: (octet: number, i: number) => number): Uint8Array {
  return Buffer.from(Array.from(datum, of));
}

const MAC_ADDRESSES = [MACADDR, MACADDR8];

export const NETWORK_GROUP: FunctionGroup = {
  operators: [
    ofTwo('<<', BOOL, (a, b) => a.bits > b.bits && contains(b, a)),
    ofTwo('<<=', BOOL, (a, b) => contains(b, a)),
    ofTwo('>>', BOOL, (a, b) => a.bits < b.bits && contains(a, b)),
    ofTwo('>>=', BOOL, contains),
    ofTwo('&&', BOOL, (a, b) => contains(a, b) || contains(b, a)),
    bitwise('&', 'AND', (a, b) => a & b),
    bitwise('|', 'OR', (a, b) => a | b),
    infix('+', [INET, INT8, INET], (ip, by) => shifted(ip, by)),
    infix('+', [INT8, INET, INET], (by, ip) => shifted(ip, by)),
    infix('-', [INET, INT8, INET], (ip, by) => shifted(ip, -by)),
    ofTwo('-', INT8, (a, b) => {
      requireSameSize('subtract', a, b);
      return inRange(a.address - b.address, BigInt.asIntN(64, a.address - b.address));
    }),
    ...MAC_ADDRESSES.flatMap((type) => [
      infix('&', [type, type, type], (a, b) => {
        return mapOctets(a, (octet, i) => octet & (b[i] ?? 0));
      }),
      infix('|', [type, type, type], (a, b) => {
        return mapOctets(a, (octet, i) => octet | (b[i] ?? 0));
      }),
    ]),
  ],
  prefixOperators: [
    prefix('~', [INET, INET], (ip) => withAddress(unpackIp(ip), ~unpackIp(ip).address)),
    ...MAC_ADDRESSES.map((type) =>
      prefix('~', [type, type], (datum) => mapOctets(datum, (octet) => octet ^ 255)),
    ),
  ],
  functions: [
    entry('abbrev', [INET], TEXT, (ip, ctx) => encodeText(INET, ip, ctx)),
    entry('abbrev', [CIDR], TEXT, (ip) => formatShort(unpackIp(ip))),
    ofOne('broadcast', INET, (ip) => withAddress(ip, ip.address | hostMask(ip))),
    ofOne('family', INT4, ({ width }) => (width === 32 ? 4 : 6)),
    ofOne('host', TEXT, formatHost),
    ofOne('hostmask', INET, (ip) => withAddress(ip, hostMask(ip), ip.width)),
    ofOne('masklen', INT4, ({ bits }) => bits),
    ofOne('netmask', INET, (ip) => withAddress(ip, ~hostMask(ip), ip.width)),
    ofOne('network', CIDR, (ip) => packIp(networkOf(ip))),
    entry('inet_merge', [INET, INET], CIDR, merged),
    entry('inet_same_family', [INET, INET], BOOL, (a, b) => {
      return unpackIp(a).width === unpackIp(b).width;
    }),
    entry('set_masklen', [INET, INT4], INET, (ip, length) => packIp(withLength(ip, length))),
    entry('set_masklen', [CIDR, INT4], CIDR, (ip, length) =>
      packIp(networkOf(withLength(ip, length))),
    ),
    ...MAC_ADDRESSES.map((type) =>
      entry('trunc', [type], type, (mac) => mapOctets(mac, (octet, i) => (i < 3 ? octet : 0))),
    ),
    entry('macaddr8_set7bit', [MACADDR8], MACADDR8, (mac) =>
      mapOctets(mac, (octet, i) => (i === 0 ? octet | 2 : octet)),
    ),
  ],
  extremes: [INET],
};
