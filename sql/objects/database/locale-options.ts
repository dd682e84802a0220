/** The locale options of CREATE DATABASE. Quorate also accepts them in ALTER DATABASE, while a database is empty. */
import type { Steps } from '../../../base/steps.ts';
import { isScriptMember } from '../extension/members.ts';
import type { Database, DatabaseLocale } from '../../catalog/roles/roles-descriptor.ts';
import { DatabaseKeys } from '../../catalog/store/catalog-keys.ts';
import {
  builtinLocale,
  isCodePointLocale,
  isLibcLocale,
  customRulesError,
} from '../../catalog/types/collations.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { requireSortKeys, isSameBehavior } from '../../types/text/collation.ts';
import { storedIn } from './contents.ts';
import { libcNameOf } from './foreign-locales.ts';
import type { DatabaseOptions } from './options.ts';
import { defaultCollationOf, INITIAL_LOCALE } from '../../catalog/roles/database-locale.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { followsLocale } from '../type/range-types.ts';

export function* localeOfCopy(
  editor: SchemaEditor,
  options: DatabaseOptions,
  template: Database,
): Steps<DatabaseLocale | undefined> {
  const locale = chosenLocale(options, template.locale);
  const nameOf = ({ name, collate } = INITIAL_LOCALE): string => name ?? collate;
  if (yield* fitsContents(editor, template, locale)) return locale;
  const hint = 'Use the same collation as in the template database, or use template0 as template.';
  throw new SqlError(
    SQLSTATE.INVALID_PARAMETER_VALUE,
    `new collation (${nameOf(locale)}) is incompatible with the collation of the template database (${nameOf(template.locale)})`,
    { hint },
  );
}

export function* alteredLocale(
  editor: SchemaEditor,
  options: DatabaseOptions,
  database: Database,
): Steps<DatabaseLocale | undefined> {
  const locale = chosenLocale(options, database.locale);
  if (yield* fitsContents(editor, database, locale)) return locale;
  throw new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `cannot change the locale of database "${database.name}" because it has tables, domains or range types over text`,
    { hint: 'Create a database with that locale, and load a dump into it.' },
  );
}

/** Tables and the checks of domains keep a copy of the default collation. Ranges sort by code point. */
function* fitsContents(
  editor: SchemaEditor,
  database: Database,
  locale: DatabaseLocale | undefined,
): Steps<boolean> {
  if (isSameBehavior(defaultCollationOf(locale), defaultCollationOf(database.locale))) return true;
  const all = yield* storedIn(editor, new DatabaseKeys(database.oid));
  return !all.some((each) =>
    each.kind === 'table'
      ? !isScriptMember(each)
      : each.kind === 'type' &&
        (each.domain !== undefined ||
          (each.ranges !== undefined && followsLocale(each.ranges.subtype))),
  );
}

function chosenLocale(
  options: DatabaseOptions,
  before: DatabaseLocale | undefined,
): DatabaseLocale | undefined {
  const base = before ?? INITIAL_LOCALE;
  const written = options.value('locale_provider') ?? base.provider;
  const provider = written.toLowerCase();
  const invalid = (message: string): SqlError =>
    new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
  if (provider !== 'libc' && provider !== 'icu' && provider !== 'builtin')
    throw invalid(`unrecognized locale provider: ${written}`);
  if (provider !== 'icu' && options.value('icu_locale') !== undefined)
    throw invalid('ICU locale cannot be specified unless locale provider is ICU');
  if (provider !== 'builtin' && options.value('builtin_locale') !== undefined)
    throw invalid('BUILTIN_LOCALE cannot be specified unless locale provider is builtin');
  if (options.value('icu_rules') !== undefined) throw customRulesError();

  const all = options.value('locale');
  const [collate = base.collate, ctype = base.ctype] = ['lc_collate', 'lc_ctype'].map((option) => {
    const value = options.value(option) ?? all;
    if (value === undefined || isLibcLocale(value)) return value;
    // With another provider, LOCALE may be a name that only that provider knows.
    if (value === '' || (provider !== 'libc' && value === all)) return undefined;
    const known = libcNameOf(value);
    if (known !== undefined) return known;
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `invalid locale name: "${value}"`);
  });
  let name: string | undefined;
  if (provider !== 'libc') {
    name =
      options.value(`${provider}_locale`) ??
      all ??
      (provider === base.provider ? base.name : undefined);
    if (name === undefined)
      throw new SqlError(
        SQLSTATE.INVALID_PARAMETER_VALUE,
        `LOCALE or ${provider.toUpperCase()}_LOCALE must be specified`,
      );
    if (provider === 'builtin') name = builtinLocale(name);
    else if (isCodePointLocale(name)) name = 'en-US-u-va-posix';
    else requireSortKeys({ locale: name }, 'a database');
  }
  const locale: DatabaseLocale = { provider, collate, ctype, name };
  return JSON.stringify(locale) === JSON.stringify(base) ? before : locale;
}
