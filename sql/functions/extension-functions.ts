/**
 * Functions of built-in extensions: uuid-ossp, pgcrypto, tablefunc, and `pg_stat_statements_reset`. They are available
 * even without CREATE EXTENSION.
 */
import type { DigestName } from './crypto/digests.ts';
import { DIGEST_NAMES, digest, hmac } from './crypto/digests.ts';
import { SqlError } from '../errors/sql-error.ts';
import { uuidOfVersion, formatUuid } from '../types/text/uuid.ts';
import { BYTEA, INT4, INT8, OID, TEXT, UUID, VOID } from '../types/sql-type.ts';
import type { ClockContext, RandomContext } from './eval-context.ts';
import { entry } from './function-entry.ts';
import type { FunctionEntry, SetEntry } from './function-entry.ts';
import { PASSWORD_FUNCTIONS } from './crypto/password-functions.ts';
import { ARMOR_HEADERS, ENCRYPTION_FUNCTIONS } from './crypto/encryption-functions.ts';
import { TRIGRAM_GROUP } from './groups/trigrams.ts';
import { isHstoreFunction } from './groups/hstore.ts';
import { NORMAL_RAND, QUERYING_SETS } from './tablefunc/table-functions.ts';
import { optional } from './signature.ts';

const VOLATILE = { volatility: 'volatile' } as const;
/** Time from the UUID epoch (1582-10-15) to PostgreSQL's epoch (2000-01-01), in units of 100 ns. */
const GREGORIAN_TICKS = 131_659_776_000_000_000n;
const RANDOM_BYTES_MAX = 1024;

/** Generates a time-based (version 1) UUID. The MAC address field is random, which its multicast bit indicates. */
function timeUuid(ctx: ClockContext & RandomContext): string {
  const ticks = ctx.clockMicros() * 10n + GREGORIAN_TICKS;
  const bytes = Buffer.alloc(16);
  bytes.writeUInt32BE(Number(ticks & 0xffff_ffffn), 0);
  bytes.writeUInt16BE(Number((ticks >> 32n) & 0xffffn), 4);
  bytes.writeUInt16BE(Number((ticks >> 48n) & 0x0fffn), 6);
  bytes.set(ctx.randomBytes(8), 8);
  bytes[10] = (bytes[10] ?? 0) | 1;
  return uuidOfVersion(bytes, 1);
}

function named(hash: DigestName, version: number) {
  return (space: string, name: string): string => {
    const head = Buffer.from(space.replaceAll('-', ''), 'hex');
    return uuidOfVersion(digest(hash, Buffer.concat([head, Buffer.from(name, 'utf8')])), version);
  };
}

const SPACES = { dns: '0', url: '1', oid: '2', x500: '4' } as const;

const UUIDS: readonly FunctionEntry[] = [
  entry('uuid_generate_v1', [], UUID, (ctx) => timeUuid(ctx), VOLATILE),
  entry('uuid_generate_v1mc', [], UUID, (ctx) => timeUuid(ctx), VOLATILE),
  entry('uuid_generate_v4', [], UUID, (ctx) => uuidOfVersion(ctx.randomBytes(16), 4), VOLATILE),
  entry('uuid_generate_v3', [UUID, TEXT], UUID, named('md5', 3)),
  entry('uuid_generate_v5', [UUID, TEXT], UUID, named('sha1', 5)),
  entry('uuid_nil', [], UUID, () => formatUuid(Buffer.alloc(16))),
  ...Object.entries(SPACES).map(([name, digit]) =>
    entry(`uuid_ns_${name}`, [], UUID, () => `6ba7b81${digit}-9dad-11d1-80b4-00c04fd430c8`),
  ),
];

function digestOf(name: string): DigestName {
  const found = DIGEST_NAMES.find((each) => each === name.toLowerCase());
  if (found !== undefined) return found;
  throw new SqlError('22023', `Cannot use "${name}": No such hash algorithm`);
}

function bytesOf(value: string | Uint8Array): Uint8Array {
  return typeof value === 'string' ? Buffer.from(value, 'utf8') : value;
}

const CRYPTO: readonly FunctionEntry[] = [
  ...[TEXT, BYTEA].flatMap((type) => [
    entry('digest', [type, TEXT], BYTEA, (message, name) =>
      digest(digestOf(name), bytesOf(message)),
    ),
    entry('hmac', [type, type, TEXT], BYTEA, (message, key, name) =>
      hmac(digestOf(name), bytesOf(key), bytesOf(message)),
    ),
  ]),
  entry(
    'gen_random_bytes',
    [INT4],
    BYTEA,
    (count, ctx) => {
      if (count >= 1 && count <= RANDOM_BYTES_MAX) {
        return ctx.randomBytes(count);
      }
      throw new SqlError('22023', 'Length not in range');
    },
    VOLATILE,
  ),
];

const RESET = entry(
  'pg_stat_statements_reset',
  [optional(OID), optional(OID), optional(INT8)],
  VOID,
  (user, database, query, ctx) => {
    ctx.serverRows(
      'pg_stat_statements_reset',
      [user, database, query].filter((id) => id !== undefined),
    );
    return '';
  },
  VOLATILE,
);

export const EXTENSION_FUNCTIONS: readonly FunctionEntry[] = [
  ...UUIDS,
  ...CRYPTO,
  ...PASSWORD_FUNCTIONS,
  ...ENCRYPTION_FUNCTIONS,
  RESET,
];
export const EXTENSION_SETS: readonly SetEntry[] = [ARMOR_HEADERS, NORMAL_RAND, ...QUERYING_SETS];
const NAMES: Readonly<Record<string, readonly { readonly name: string }[]>> = {
  'uuid-ossp': UUIDS,
  pgcrypto: [...CRYPTO, ...PASSWORD_FUNCTIONS, ...ENCRYPTION_FUNCTIONS, ARMOR_HEADERS],
  tablefunc: [NORMAL_RAND, ...QUERYING_SETS],
  pg_trgm: TRIGRAM_GROUP.functions ?? [],
  unaccent: [{ name: 'unaccent' }],
};
const EXTENSION_OF = new Map(
  Object.entries(NAMES).flatMap(([extension, functions]) =>
    functions.map(({ name }) => [name, extension] as const),
  ),
);

export function extensionOfFunction(name: string): string | undefined {
  if (isHstoreFunction(name)) return 'hstore';
  return name.startsWith('pg_stat_statements') ? 'pg_stat_statements' : EXTENSION_OF.get(name);
}

/**
 * Returns true if the function belongs to an extension. A call may qualify such a function with the extension's schema.
 */
export function isExtensionFunction(name: string): boolean {
  return extensionOfFunction(name) !== undefined;
}

/** Operator symbols of pg_trgm, citext and hstore. */
const SYMBOLS = /^(<*%[>%#]*|<*<->+|[<>]=?|=|<>|!?~~?\*?|->?|\?[&|]?|@>|<@|\|\||#=)$/;

/**
 * Returns true if an extension defines the operator, which may then be qualified with a schema other than `pg_catalog`.
 */
export function isExtensionOperator(symbol: string): boolean {
  return SYMBOLS.test(symbol);
}
