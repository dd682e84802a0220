/** Parsing and matching of IP addresses and CIDR ranges, as used by the client access rules. */

export interface IpAddress {
  readonly version: 4 | 6;
  readonly value: bigint;
}

export interface IpRange extends IpAddress {
  /** The netmask: the bits that an address must share with `value` to be in the range. */
  readonly mask: bigint;
}

const BITS = { 4: 32, 6: 128 } as const;
const GROUPS = 8;
/** The prefix of IPv4-mapped addresses, such as `::ffff:10.0.0.1`. An IPv6 socket reports IPv4 clients in this form. */
const MAPPED = 0xffffn << 32n;

/**
 * Parses an IP address, or returns undefined if the text is not one. The zone of a link-local address (`%eth0`) is
 * ignored.
 */
export function parseIp(text: string): IpAddress | undefined {
  const value = parseIpv4(text);
  if (value !== undefined) return { version: 4, value };
  const long = parseIpv6(text.replace(/%[^%]+$/, ''));
  if (long === undefined) return undefined;
  const isMapped = long >> 32n === MAPPED >> 32n;
  return isMapped ? { version: 4, value: long & 0xffffffffn } : { version: 6, value: long };
}

/** Formats an address as PostgreSQL does. In IPv6, the longest run of two or more zero groups becomes `::`. */
export function formatIp({ version, value }: IpAddress): string {
  const bits = version === 4 ? 8n : 16n;
  const parts = Array.from({ length: version === 4 ? 4 : GROUPS }, (_, i) => {
    const part = (value >> (bits * BigInt(i))) & ((1n << bits) - 1n);
    return part.toString(version === 4 ? 10 : 16);
  }).reverse();
  if (version === 4) return parts.join('.');
  const text = parts.join(':');
  const rows = text.match(/\b0(:0\b)+/g) ?? [];
  const longest = rows.reduce((best, row) => (row.length > best.length ? row : best), '');
  if (longest === '') return text;
  const at = text.search(new RegExp(`\\b${longest}\\b`));
  const before = text.slice(0, at).replace(/:$/, '');
  return `${before}::${text.slice(at + longest.length).replace(/^:/, '')}`;
}

/** Returns the range of all addresses that share their first `prefixBits` bits with this address. */
export function rangeOf({ version, value }: IpAddress, prefixBits: number): IpRange {
  const bits = BITS[version];
  const mask = ((1n << BigInt(prefixBits)) - 1n) << BigInt(bits - prefixBits);
  return { version, value, mask };
}

/** Parses a range such as `10.0.0.0/8`, or a single address. Returns undefined if the text is neither. */
export function parseRange(text: string): IpRange | undefined {
  const [, name = '', prefix] = /^([^/]*)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const address = parseIp(name);
  if (address === undefined) return undefined;
  const bits = BITS[address.version];
  const prefixBits = prefix === undefined ? bits : Number(prefix);
  return prefixBits > bits ? undefined : rangeOf(address, prefixBits);
}

export function isInRange({ version, value }: IpAddress, range: IpRange): boolean {
  return version === range.version && (value & range.mask) === (range.value & range.mask);
}

const LOOPBACK: readonly IpRange[] = [
  { version: 4, value: 127n << 24n, mask: 0xffn << 24n },
  { version: 6, value: 1n, mask: (1n << 128n) - 1n },
];

/** Returns whether every address in the range is a loopback address. */
export function isLoopback(range: IpRange): boolean {
  return LOOPBACK.some((own) => isInRange(range, own) && (range.mask & own.mask) === own.mask);
}

/** Returns whether the host is `localhost` or a loopback address. */
export function isOwnMachine(host: string): boolean {
  const range = parseRange(host);
  return range === undefined ? host === 'localhost' : isLoopback(range);
}

function parseIpv4(text: string): bigint | undefined {
  const parts = text.split('.');
  if (parts.length !== 4) return undefined;
  let value = 0n;
  for (const part of parts) {
    // Reject leading zeros, which some programs read as octal.
    if (!/^(0|[1-9]\d{0,2})$/.test(part) || Number(part) > 255) return undefined;
    value = (value << 8n) | BigInt(part);
  }
  return value;
}

function parseIpv6(text: string): bigint | undefined {
  const halves = text.split('::');
  if (halves.length > 2) return undefined;
  const head = groupsOf(halves[0] ?? '', halves.length === 1);
  const tail = groupsOf(halves[1] ?? '', true);
  if (head === undefined || tail === undefined) return undefined;
  const missing = GROUPS - head.length - tail.length;
  if (halves.length === 1 ? missing !== 0 : missing < 1) return undefined;
  const groups = [...head, ...Array.from({ length: missing }, () => 0), ...tail];
  return groups.reduce((value, group) => (value << 16n) | BigInt(group), 0n);
}

/** Parses colon-separated 16-bit groups. The last two groups of an address may be written in IPv4 notation. */
function groupsOf(text: string, isLast: boolean): number[] | undefined {
  if (text === '') return [];
  const parts = text.split(':');
  const groups: number[] = [];
  for (const [i, part] of parts.entries()) {
    if (isLast && i === parts.length - 1 && part.includes('.')) {
      const value = parseIpv4(part);
      if (value === undefined) return undefined;
      groups.push(Number(value >> 16n), Number(value & 0xffffn));
    } else if (/^[0-9a-f]{1,4}$/i.test(part)) groups.push(Number.parseInt(part, 16));
    else return undefined;
  }
  return groups;
}

/** Formats `host:port` as in a URL, with an IPv6 address in brackets. */
export function withPort(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}
