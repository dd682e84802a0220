/**
 * Gives the Quorate database the locale of the PostgreSQL database, and finds where the order of text can still differ.
 * Quorate imitates glibc with Unicode's tables, so a sample of the actual values is sorted in both databases.
 */
import type { Migration } from '../migration.ts';
import { attempt } from '../schema/load-schema.ts';
import type { Queries } from '../server.ts';
import { warning } from './findings.ts';
import type { Finding } from './findings.ts';
import { quoteAlways, quoteIdentifier, quoteLiteral } from '../../../../sql/parser/print/print.ts';
import { must } from '../../../../base/assert.ts';

const CODE_POINT_LOCALES = /^(?:C|POSIX|C\.UTF-?8|PG_UNICODE_FAST)$/i;
const SAMPLED_COLUMNS_MAX = 500;

type Locale = Record<'provider' | 'name' | 'datcollate' | 'datctype' | 'rules', string>;

export interface TextOrder {
  readonly findings: readonly Finding[];
  /** True if the databases are known to sort some text differently. */
  readonly differs: boolean;
  /** True if Quorate's database sorts by code point. */
  readonly isByCodePoint: boolean;
}

async function localeOf(server: Queries): Promise<Locale> {
  // The columns for other providers than libc are missing or have other names, depending on the version.
  const [locale] = await server.rows<keyof Locale>(
    `SELECT CASE j ->> 'datlocprovider' WHEN 'i' THEN 'icu' WHEN 'b' THEN 'builtin' ELSE 'libc' END AS provider,
       coalesce(j ->> 'datlocale', j ->> 'daticulocale', datcollate::text) AS name, datcollate, datctype,
       j ->> 'daticurules' AS rules
     FROM pg_database d, to_jsonb(d) j WHERE datname = current_database()`,
  );
  return must(locale);
}

function orderOf({ provider, name, rules }: Locale): string {
  if (CODE_POINT_LOCALES.test(name)) return 'code point';
  return `the ${provider} locale ${name.replace(/\.[^@]*/, '')}${rules && ' with custom rules'}`;
}

/** Must run before the schema is created. A language that the user has chosen for Quorate's database is kept. */
export async function copyLocale(
  { postgres, quorate }: Migration,
  transaction: Queries,
): Promise<TextOrder> {
  const theirs = await localeOf(postgres);
  const { provider, name, datcollate, datctype } = theirs;
  const options =
    `LOCALE_PROVIDER ${provider} LOCALE ${quoteLiteral(name)} ` +
    `LC_COLLATE ${quoteLiteral(datcollate)} LC_CTYPE ${quoteLiteral(datctype)}`;
  const isByCodePoint = (locale: Locale): boolean => CODE_POINT_LOCALES.test(locale.name);
  const error = isByCodePoint(await localeOf(transaction))
    ? await attempt(transaction, [
        `ALTER DATABASE ${quoteAlways(await quorate.databaseName())} ${options}`,
      ])
    : undefined;
  const ours = await localeOf(transaction);
  const object = `database ${quoteIdentifier(await postgres.databaseName())}`;
  if (orderOf(ours) !== orderOf(theirs)) {
    const text =
      `It sorts text by ${orderOf(theirs)}, and Quorate's database by ${orderOf(ours)}.\n` +
      'That changes ORDER BY, min and max, and the rows that <, > and BETWEEN find.' +
      (error === undefined ? '' : `\nQuorate refuses the locale: ${error.reason}`);
    const advice =
      'Move into a new database, or give columns a collation such as "en-x-icu" where the order matters.';
    return {
      findings: [warning(object, text, advice)],
      differs: true,
      isByCodePoint: isByCodePoint(ours),
    };
  }
  if (isByCodePoint(ours)) return { findings: [], differs: false, isByCodePoint: true };
  const findings = await compareSamples(postgres, transaction);
  const differs = findings.length > 0;
  if (provider === 'libc') {
    const text =
      `Quorate's database gets the locale ${name}, and imitates the order of glibc 2.36. The order can differ for\n` +
      'Asian scripts, combining accents, rare symbols, the special letters of languages other than English,\n' +
      'and among strings with the same letters and digits, such as "1-a" and "1A".';
    findings.unshift(
      warning(
        object,
        text,
        'Run ANALYZE in PostgreSQL. The check then names the columns whose sampled values sort differently.',
      ),
    );
  }
  return { findings, differs, isByCodePoint: false };
}

/** The bounds of a histogram are values of the column, in PostgreSQL's order. */
async function compareSamples(postgres: Queries, transaction: Queries): Promise<Finding[]> {
  const columns = await postgres.rows<'name' | 'bounds' | 'type'>(
    `SELECT format('%I of table %I.%I', s.attname, schemaname, tablename) AS name, histogram_bounds::text AS bounds, typname AS type
     FROM pg_stats s JOIN pg_namespace n ON nspname = schemaname
       JOIN pg_class c ON relnamespace = n.oid AND relname = tablename AND relkind = 'r'
       JOIN pg_attribute a ON attrelid = c.oid AND a.attname = s.attname JOIN pg_type t ON t.oid = atttypid
     WHERE attcollation = 100 AND atttypid IN (25, 1042, 1043) AND histogram_bounds IS NOT NULL AND NOT inherited
     ORDER BY reltuples DESC, 1 LIMIT ${SAMPLED_COLUMNS_MAX}`,
  );
  const findings: Finding[] = [];
  for (const { name, bounds, type } of columns) {
    const count = await transaction.value(
      `SELECT count(*) FROM (SELECT v < lag(v) OVER (ORDER BY i) AS is_early
         FROM unnest(${quoteLiteral(bounds)}::${type}[]) WITH ORDINALITY u (v, i)) s WHERE is_early`,
    );
    if (count === '0') continue;
    const advice =
      'Where the order matters, give the column an ICU collation such as "und-x-icu" in PostgreSQL.';
    findings.push(
      warning(`column ${name}`, 'Some of its sampled values sort differently in Quorate.', advice),
    );
  }
  return findings;
}
