/**
 * The types `inet` and `cidr`. A datum is a byte string whose byte order is the SQL sort order. It contains the address
 * size in bytes, the network address, the prefix length and the full address.
 */
import { SqlError, invalidTextRepresentation } from '../../errors/sql-error.ts';
import type { BinaryInput } from '../binary-input.ts';
import type { Datum } from '../datum.ts';
import { formatHost, hostMask, networkOf, parseIp } from './ip-address.ts';
import type { IpAddress } from './ip-address.ts';
import { moduleType } from './type-module.ts';
import type { ModuleCast, TypeModule } from './type-module.ts';

/** Address family codes of the binary wire format, by address width. */
const FAMILY = { 32: 2, 128: 3 } as const;

export function packIp(ip: IpAddress): Uint8Array {
  const hex = (value: bigint | number, bits: number): string =>
    value.toString(16).padStart(bits / 4, '0');
  const { width, address, bits } = ip;
  const network = hex(networkOf(ip).address, width);
  return Buffer.from(hex(width / 8, 8) + network + hex(bits, 8) + hex(address, width), 'hex');
}

export function unpackIp(datum: Datum): IpAddress {
  const bytes = datum as Uint8Array;
  const size = bytes[0] ?? 0;
  return ipOf(bytes.subarray(size + 2), bytes[size + 1] ?? 0);
}

function ipOf(bytes: Uint8Array, bits: number): IpAddress {
  let address = 0n;
  for (let at = 0; at < bytes.length; at += 4) {
    let word = 0;
    for (let i = at; i < at + 4; i++) word = word * 256 + (bytes[i] ?? 0);
    address = at === 0 ? BigInt(word) : (address << 32n) | BigInt(word);
  }
  return { width: bytes.length === 4 ? 32 : 128, address, bits };
}

/**
 * Converts the address of a connection endpoint to `inet`, dropping any IPv6 zone ID. Returns NULL if it is not an IP
 * address.
 */
export function inetOfHost(host: string | undefined): Uint8Array | null {
  const ip = parseIp(host?.replace(/%.*/, '') ?? '', false);
  return ip === undefined ? null : packIp(ip);
}

function formatWithLength(datum: Datum): string {
  const ip = unpackIp(datum);
  return `${formatHost(ip)}/${ip.bits}`;
}

function hasHostBits(ip: IpAddress): boolean {
  return (ip.address & hostMask(ip)) !== 0n;
}

const HOST_BITS = { detail: 'Value has bits set to right of mask.' };

function read(name: string, text: string): Uint8Array {
  const ip = parseIp(text, name === 'cidr');
  if (ip === undefined) throw invalidTextRepresentation(name, text);
  if (name === 'cidr' && hasHostBits(ip)) {
    throw new SqlError('22P02', `invalid cidr value: "${text}"`, HOST_BITS);
  }
  return packIp(ip);
}

function receive(name: string, input: BinaryInput): Uint8Array {
  const invalid = (what: string): SqlError =>
    new SqlError('22P03', `invalid ${what} in external "${name}" value`);
  const family = input.u8();
  if (family !== FAMILY[32] && family !== FAMILY[128]) throw invalid('address family');
  const size = family === FAMILY[32] ? 4 : 16;
  const bits = input.u8();
  if (bits > size * 8) throw invalid('bits');
  // Skip the `is_cidr` flag, which is ignored.
  input.u8();
  if (input.u8() !== size) throw invalid('length');
  const ip = ipOf(input.bytes(size), bits);
  if (name === 'cidr' && hasHostBits(ip)) {
    throw new SqlError('22P03', 'invalid external "cidr" value', HOST_BITS);
  }
  return packIp(ip);
}

function common(name: string): Omit<TypeModule<Uint8Array>, 'type' | 'print'> {
  return {
    name,
    category: 'I',
    representation: 'bytea',
    order: 'natural',
    read: (text) => read(name, text),
    receive: (input) => receive(name, input),
    send(datum, writer) {
      const { width, bits } = unpackIp(datum);
      writer.raw(Uint8Array.of(FAMILY[width], bits, name === 'cidr' ? 1 : 0, width / 8));
      writer.raw(datum.subarray(width / 8 + 2));
    },
  };
}

const INET_MODULE: TypeModule<Uint8Array> = {
  ...common('inet'),
  type: moduleType(869),
  arrayOid: 1041,
  operatorClassOid: 10100,
  isPreferred: true,
  print(datum) {
    const ip = unpackIp(datum);
    return ip.bits === ip.width ? formatHost(ip) : formatWithLength(datum);
  },
  casts: ['text', 'varchar', 'bpchar'].map((to): ModuleCast => {
    return { from: 'inet', to, context: 'assignment', convert: formatWithLength };
  }),
};

const CIDR_MODULE: TypeModule<Uint8Array> = {
  ...common('cidr'),
  type: moduleType(650),
  arrayOid: 651,
  operatorClassOid: 10101,
  borrowsOperators: true,
  print: formatWithLength,
  casts: [
    { from: 'cidr', to: 'inet', context: 'implicit' },
    {
      from: 'inet',
      to: 'cidr',
      context: 'assignment',
      convert: (datum) => packIp(networkOf(unpackIp(datum))),
    },
  ],
};

export const NETWORK_TYPES = [INET_MODULE, CIDR_MODULE];
export const INET = INET_MODULE.type;
export const CIDR = CIDR_MODULE.type;
