/**
 * Converts between the 16 bytes of a UUID and its datum, which is the canonical text: lower case with dashes. Every
 * result is a flat string, because V8 compares and hashes a concatenation several times more slowly.
 */
const UUID_BYTES = 16;
/** The position in the text of each byte's two digits. */
const DIGITS_AT = Uint8Array.of(0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34);
const DIGITS = Buffer.from('0123456789abcdef', 'latin1');

const text = Buffer.alloc(36, '-');
const bytes = Buffer.alloc(UUID_BYTES);

/** Formats the 16 bytes from `start` on. */
export function formatUuid(source: Uint8Array, start = 0): string {
  for (let i = 0; i < UUID_BYTES; i++) {
    const byte = source[start + i] ?? 0;
    const at = DIGITS_AT[i] ?? 0;
    text[at] = DIGITS[byte >>> 4] ?? 0;
    text[at + 1] = DIGITS[byte & 15] ?? 0;
  }
  return text.latin1Slice();
}

/** Returns the UUID with the first 16 bytes of `source`, apart from the bits of its version and its variant. */
export function uuidOfVersion(source: Uint8Array, version: number): string {
  for (let i = 0; i < UUID_BYTES; i++) bytes[i] = source[i] ?? 0;
  bytes[6] = ((bytes[6] ?? 0) & 0x0f) | (version << 4);
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
  return formatUuid(bytes);
}

/** Writes the 16 bytes of a UUID in canonical form from `start` on. */
export function writeUuid(uuid: string, target: Uint8Array, start: number): void {
  for (let i = 0; i < UUID_BYTES; i++) {
    const at = DIGITS_AT[i] ?? 0;
    const high = DIGIT_VALUES[uuid.charCodeAt(at)] ?? 0;
    target[start + i] = (high << 4) | (DIGIT_VALUES[uuid.charCodeAt(at + 1)] ?? 0);
  }
}

const CANONICAL = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/**
 * Returns the canonical form of a UUID, or undefined if the text is invalid. Like PostgreSQL, it accepts any case,
 * braces, and a dash after any group of four digits.
 */
export function normalizeUuid(given: string): string | undefined {
  if (CANONICAL.test(given)) return given;
  const hasBraces = given.startsWith('{') && given.endsWith('}');
  let at = hasBraces ? 1 : 0;
  const end = given.length - at;
  for (let i = 0; i < UUID_BYTES; i++, at += 2) {
    if (i > 0 && i % 2 === 0 && at < end && given[at] === '-') at++;
    if (at + 2 > end) return undefined;
    const high = DIGIT_VALUES[given.charCodeAt(at)] ?? -1;
    const low = DIGIT_VALUES[given.charCodeAt(at + 1)] ?? -1;
    if (high < 0 || low < 0) return undefined;
    bytes[i] = (high << 4) | low;
  }
  return at === end ? formatUuid(bytes) : undefined;
}

/** The value of each ASCII character as a hexadecimal digit, or -1. */
const DIGIT_VALUES = Int8Array.from({ length: 128 }, (_, code) =>
  DIGITS.indexOf(String.fromCharCode(code).toLowerCase()),
);
