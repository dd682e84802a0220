/** Resolves the collation names in COLLATE and lists the built-in collations. Operating system locales are rejected. */
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Collation } from '../../types/text/collation.ts';
import { checkLocale } from '../../types/text/collation.ts';
import type { FindCollation } from '../catalog-names.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import ICU_LOCALES from '../data/icu-locales.json' with { type: 'json' };

/** The OIDs of the collations that sort by code point. `default` comes first. */
const BY_CODE_POINT = new Map([
  ['default', 100],
  ['C', 950],
  ['POSIX', 951],
  ['ucs_basic', 12340],
]);
const SAME_AS_C = /^(c|posix|c\.utf-?8)$/i;
const FIRST_ICU_OID = 12342;
/** Matches operating system locale names, such as `en_US` and `de_DE.utf8`. */
const OS_LOCALE_PATTERN = /^[a-z]{2,3}_[A-Z]{2}([.@].*)?$/;
const COLLATABLE = new Set(['text', 'varchar', 'bpchar', 'citext', 'name', 'unknown']);

export const SYSTEM_COLLATIONS: ReadonlyMap<string, Collation> = new Map(
  [
    ...[...BY_CODE_POINT].map(([name, oid]) => ({ oid, name, locale: undefined })),
    ...ICU_LOCALES.data.locales.split(' ').map((locale, i) => {
      return { oid: FIRST_ICU_OID + i, name: `${locale}-x-icu`, locale };
    }),
  ].map((each) => [each.name, { ...each, schema: 'pg_catalog' }]),
);

/**
 * A collation lookup that rejects user-defined collations. It is for stored text that must keep its meaning but has no
 * list of dependencies.
 */
export const SYSTEM_ONLY: FindCollation = (_schema, name) => {
  const hint = 'Declare the column with this collation instead.';
  throw notSupported(`user-defined collation "${name}" cannot be used in this expression`, hint);
};

export function requireCollatable(type: SqlType): void {
  const isOfTexts = COLLATABLE.has((type.element ?? type).name);
  if (type.element !== undefined && isOfTexts) {
    throw notSupported(
      'COLLATE is not supported on arrays',
      'Apply COLLATE to an element of the array instead.',
    );
  }
  if (!isOfTexts) {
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
  const found = SYSTEM_COLLATIONS.get(SAME_AS_C.test(name) ? 'C' : name) ?? made;
  if (found === undefined) {
    if (OS_LOCALE_PATTERN.test(name)) {
      const hint = `Use an ICU collation, such as "${name.slice(0, name.indexOf('_'))}-x-icu".`;
      throw notSupported(`collation "${name}" is not supported`, hint);
    }
    const message = `collation "${name}" for encoding "UTF8" does not exist`;
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
  }
  if (found.locale === undefined) return found;
  if (type.name === 'citext') {
    const hint = 'Cast the value to text and compare lower(...) instead.';
    throw notSupported('ICU collations are not supported for type citext', hint);
  }
  checkLocale(found.locale);
  return found;
}
