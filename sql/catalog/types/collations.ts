/** Resolves the collation names in COLLATE and lists the built-in collations. */
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Collation, CollationDefinition } from '../../types/text/collation.ts';
import type { FindCollation } from '../catalog-names.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import ICU_LOCALES from '../data/icu-locales.json' with { type: 'json' };
import { isCollatable, POSIX_OID } from '../../types/text/collation.ts';
import { lazy } from '../../../base/lazy.ts';

/** The OIDs of the collations that sort by code point. `default` comes first. */
const BY_CODE_POINT = new Map([
  ['default', 100],
  ['C', 950],
  ['POSIX', POSIX_OID],
  ['ucs_basic', 12340],
]);
const SAME_AS_C = /^(c|posix|c\.utf-?8)$/i;
const FIRST_ICU_OID = 12342;
const FIRST_LIBC_OID = 14000;
/** The built-in collations that came with PostgreSQL 16 to 18. */
const NEWER = [
  { oid: 811, name: 'pg_c_utf8', provider: 'builtin', ctype: 'C.UTF-8' },
  { oid: 963, name: 'unicode', locale: 'und' },
  { oid: 6411, name: 'pg_unicode_fast', provider: 'builtin', ctype: 'PG_UNICODE_FAST' },
] as const;

export const systemCollations = lazy((): ReadonlyMap<string, Collation> => {
  const locales = ICU_LOCALES.data.locales.split(' ');
  const regional = locales.flatMap(
    (locale) => /^([a-z]{2})-(?:\w{4}-)?([A-Z]{2})$/.exec(locale)?.slice(1).join('_') ?? [],
  );
  const all = [
    ...[...BY_CODE_POINT].map(([name, oid]) => ({ oid, name })),
    ...NEWER,
    ...locales.map((locale, i) => ({ oid: FIRST_ICU_OID + i, name: `${locale}-x-icu`, locale })),
    ...[...new Set(regional)].flatMap((short, i) => {
      const locale = `${short}.utf8`;
      const definition = { provider: 'libc', locale, ctype: locale } as const;
      return [locale, short].map((name, j) => ({
        oid: FIRST_LIBC_OID + 2 * i + j,
        name,
        ...definition,
      }));
    }),
  ];
  return new Map(all.map((each) => [each.name, { ...each, schema: 'pg_catalog' }]));
});

function systemCollation(name: string): Collation | undefined {
  return systemCollations().get(
    name !== 'POSIX' && SAME_AS_C.test(name) ? 'C' : name.replace(/\.UTF-8$/, '.utf8'),
  );
}

/** Whether a built-in collation hides user-defined ones of this name. Those that earlier releases lacked do not. */
export function isReservedCollation(name: string): boolean {
  return (
    BY_CODE_POINT.has(name) ||
    SAME_AS_C.test(name) ||
    (name.endsWith('-x-icu') && systemCollations().has(name))
  );
}

export function isCodePointLocale(name: string): boolean {
  return SAME_AS_C.test(name);
}

/** Accepts names such as `C`, `en_US` and `de_DE.UTF-8`, if the language is known. */
export function isLibcLocale(name: string): boolean {
  const language = /^([a-z]{2,3})[_-][A-Z]{2}(\.[\w-]{1,16})?(@\w{1,16})?$/.exec(name)?.[1];
  return SAME_AS_C.test(name) || systemCollations().has(`${language}-x-icu`);
}

/** Returns the canonical name of a locale of the provider `builtin`. */
export function builtinLocale(name: string): string {
  if (/^(C|C\.UTF-?8|PG_UNICODE_FAST)$/.test(name)) return name.replace('UTF8', 'UTF-8');
  throw new SqlError(
    SQLSTATE.WRONG_OBJECT_TYPE,
    `invalid locale name "${name}" for builtin provider`,
  );
}

export function customRulesError(): SqlError {
  return notSupported(
    'custom ICU rules are not supported',
    'Use the attributes of a locale, as in "en-u-kf-upper".',
  );
}

/** Returns the columns of `pg_collation` that show a definition. */
export function collationColumns({
  locale,
  provider,
  ctype = 'C',
  isNondeterministic,
}: CollationDefinition): Readonly<Record<string, string | boolean>> {
  const collisdeterministic = isNondeterministic !== true;
  if (provider === 'builtin')
    return { collisdeterministic, collprovider: 'b', colliculocale: ctype };
  if (provider === undefined && locale !== undefined)
    return { collisdeterministic, collprovider: 'i', colliculocale: locale };
  return { collisdeterministic, collprovider: 'c', collcollate: locale ?? 'C', collctype: ctype };
}

/**
 * A collation lookup that rejects user-defined collations. It is for stored text that must keep its meaning but has no
 * list of dependencies.
 */
export const SYSTEM_ONLY: FindCollation = (_schema, name) => {
  if (systemCollation(name) !== undefined) return undefined;
  const hint = 'Declare the column with this collation instead.';
  throw notSupported(`user-defined collation "${name}" cannot be used in this expression`, hint);
};

export function requireCollatable(type: SqlType): void {
  if (!isCollatable(type)) {
    throw new SqlError(
      SQLSTATE.DATATYPE_MISMATCH,
      `collations are not supported by type ${displayName(type)}`,
    );
  }
}

/**
 * Returns the collation that `COLLATE name` selects for a value of `type`. `made` is the user-defined collation of that
 * name, if any.
 */
export function collationFor(name: string, type: SqlType, made?: Collation): Collation {
  requireCollatable(type);
  const found = (isReservedCollation(name) ? undefined : made) ?? systemCollation(name);
  if (found !== undefined) return found;
  throw new SqlError(
    SQLSTATE.UNDEFINED_OBJECT,
    `collation "${name}" for encoding "UTF8" does not exist`,
  );
}
