/**
 * Finds what the locale of the PostgreSQL database changes. Quorate takes over its order if it can (text-order.ts),
 * follows Unicode for letters and their case, and formats numbers, money and dates as the locale `C` does.
 */
import { quoteAlways, quoteIdentifier, quoteLiteral } from '../../../../sql/parser/print/print.ts';
import type { Migration } from '../migration.ts';
import { IS_USER_SCHEMA, listRelations } from '../relations.ts';
import type { Queries } from '../server.ts';
import { StatementError } from '../server.ts';
import type { Finding } from './findings.ts';
import { problem, warning } from './findings.ts';
import type { TextOrder } from './text-order.ts';

/** A search for rows that would stop the copy gives up after this time. The warning remains. */
const SEARCH_MAX_MS = 30_000;
const FIRST_USER_OID = 16_384;

/** One way in which the locale makes text behave differently. */
interface Difference {
  readonly what: string;
  /** Matches the names of the built-in functions that it affects, including those behind operators. */
  readonly functions: RegExp;
  /** Matches the text of a definition that may be affected in another way. */
  readonly words: RegExp;
}

const ORDER: Difference = {
  what: 'the order of text',
  functions: /^(?!.*pattern).*(?:lt|le|gt|ge|cmp|larger|smaller)$/,
  words: /[^-=<>#@]([<>]=?)[^<>@]|\b(?:between|order\s+by|min|max|least|greatest)\b/i,
};

const LETTER_RULES: readonly (Difference & { readonly probe: string })[] = [
  {
    what: 'the case of letters',
    probe: String.raw`lower(U&'\00C9I') || upper(U&'\00E9i')`,
    functions: /^(?:lower|upper|initcap|casefold|to_tsvector)$|icn?like|icregex/,
    words: /\b(?:lower|upper|initcap|ilike|to_tsvector)\b|~\*/i,
  },
  {
    what: 'special upper-case forms, such as "SS" for "ß"',
    probe: String.raw`upper(U&'\00DF')`,
    functions: /^upper$/,
    words: /\bupper\b/i,
  },
  {
    what: 'the character classes of regular expressions',
    probe: String.raw`U&'\00C9' ~ '\w'`,
    functions: /^$/,
    words: /\\[wWmMyY]|\[:(?:alpha|alnum|upper|lower|word):\]/,
  },
];

const FORMATS: Readonly<Record<string, readonly [probe: string, what: string]>> = {
  lc_monetary: ['(-1234.5)::money::text', 'money, and the pattern L of to_char'],
  lc_numeric: ["to_char(1234.5, '9G999D9')", 'the patterns G and D of to_char and to_number'],
  lc_time: ["to_char(date '2001-03-05', 'TMMonth TMDay')", 'the prefix TM of to_char and to_date'],
};

/** The expressions whose results decide what is stored. `test` is true for a row that would stop the migration. */
const EXPRESSIONS = `
  SELECT 'constraint ' || conname || ' of ' AS object, conrelid AS relation, nullif(contypid, 0)::regtype AS domain,
      conbin::text AS tree, pg_get_expr(conbin, conrelid) AS sql, CASE WHEN convalidated THEN 'IS FALSE' END AS test
    FROM pg_constraint JOIN pg_namespace n ON n.oid = connamespace WHERE contype = 'c' AND ${IS_USER_SCHEMA}
  UNION ALL SELECT CASE attgenerated WHEN '' THEN 'the default of' ELSE 'generated' END
      || ' column ' || attname || ' of ',
      adrelid, NULL, adbin::text, pg_get_expr(adbin, adrelid), CASE attgenerated WHEN 's' THEN
        format('::%s::text IS DISTINCT FROM %I::text', format_type(atttypid, atttypmod), attname) END
    FROM pg_attrdef JOIN pg_attribute ON attrelid = adrelid AND attnum = adnum
  UNION ALL SELECT 'index ' || relname || ' of ', indrelid, NULL, concat(indexprs, indpred),
      pg_get_indexdef(indexrelid), NULL
    FROM pg_index JOIN pg_class c ON c.oid = indexrelid
    WHERE (indisunique OR indisexclusion) AND (indexprs IS NOT NULL OR indpred IS NOT NULL)
  UNION ALL SELECT 'policy ' || polname || ' of ', polrelid, NULL, concat(polqual, polwithcheck),
      concat(pg_get_expr(polqual, polrelid), ' ', pg_get_expr(polwithcheck, polrelid)), NULL FROM pg_policy
  UNION ALL SELECT 'the partition key of ', partrelid, NULL, partexprs::text, pg_get_partkeydef(partrelid), NULL
    FROM pg_partitioned_table WHERE partexprs IS NOT NULL
  ORDER BY relation, object`;
type Expression = Record<'object' | 'relation' | 'domain' | 'tree' | 'sql' | 'test', string>;

/**
 * A node of an expression tree that uses the default collation, whose OID is 100. Its function is missing for LEAST.
 */
const COLLATED_NODE =
  /\{(?:MINMAXEXPR|ROWCOMPAREEXPR|\w+[^{}]*? :(?:op)?funcid (\d+))[^{}]*? :inputcollid(?:s \(o[ \d]*?)? 100\b/g;

export async function checkLocale(
  migration: Migration,
  transaction: Queries,
  order: TextOrder,
  excluded: readonly string[],
): Promise<Finding[]> {
  const { postgres } = migration;
  const object = `database ${quoteIdentifier(await postgres.databaseName())}`;
  const findings: Finding[] = [];
  const differences: Difference[] = [];
  for (const rule of LETTER_RULES) {
    const theirs = await tryValue(postgres, `SELECT ${rule.probe}`);
    // An encoding that lacks the probe's letters has none to which the rule applies.
    if (theirs !== undefined && theirs !== (await transaction.value(`SELECT ${rule.probe}`)))
      differences.push(rule);
  }
  if (differences.length > 0) {
    findings.push(
      warning(
        object,
        `Its locale (LC_CTYPE) and Quorate differ in ${differences.map(({ what }) => what).join(', and in ')}.\n` +
          'Outside ASCII, lower, upper, initcap, ILIKE, regular expressions and text search can give other results.',
        'Where that matters, give the column a collation: "C" for ASCII rules, or an ICU collation such as "tr-x-icu".',
      ),
    );
  }
  findings.push(...order.findings);
  if (order.differs) {
    differences.push(ORDER);
    findings.push(...(await checkRangePartitions(postgres)));
  }
  if (differences.length > 0)
    findings.push(...(await checkExpressions(migration, differences, order, excluded)));
  return [...findings, ...(await checkFormats(migration, excluded))];
}

async function checkRangePartitions(postgres: Queries): Promise<Finding[]> {
  const tables = await listRelations(
    postgres,
    "c.oid IN (SELECT partrelid FROM pg_partitioned_table WHERE partstrat = 'r' AND 100 = ANY (partcollation::oid[]))",
  );
  return tables.map(({ name }) =>
    warning(
      `table ${name}`,
      'The table is partitioned by ranges of text, which Quorate sorts differently.',
      "Check that every row also fits its partition in Quorate's order. Any other row stops the copy.",
    ),
  );
}

async function checkExpressions(
  migration: Migration,
  differences: readonly Difference[],
  { isByCodePoint }: TextOrder,
  excluded: readonly string[],
): Promise<Finding[]> {
  const { postgres } = migration;
  const tables = new Map(
    (await listRelations(postgres, "relkind IN ('r', 'p')")).map((each) => [each.oid, each]),
  );
  const rows = await postgres.rows<'oid' | 'proname' | 'body'>(
    `SELECT p.oid, proname,
       CASE WHEN lanname IN ('sql', 'plpgsql') AND ${IS_USER_SCHEMA} THEN pg_get_functiondef(p.oid) END AS body
     FROM pg_proc p JOIN pg_language l ON l.oid = prolang JOIN pg_namespace n ON n.oid = pronamespace
     WHERE prokind = 'f'`,
  );
  const functions = new Map(rows.map((row) => [row.oid, row]));
  const isAffected = ({ tree, sql }: Expression, difference: Difference): boolean =>
    [...tree.matchAll(COLLATED_NODE)].some(([, oid]) => {
      const called = functions.get(oid ?? '');
      if (called === undefined) return difference === ORDER;
      if (called.body !== '') return difference.words.test(called.body);
      const hasPattern = difference !== ORDER && /regex/.test(called.proname);
      return (
        difference.functions.test(called.proname) || (hasPattern && difference.words.test(sql))
      );
    });
  const findings: Finding[] = [];
  for (const expression of await postgres.rows<keyof Expression>(EXPRESSIONS)) {
    const table = tables.get(expression.relation);
    const affecting = differences.filter((each) => isAffected(expression, each));
    if (affecting.length === 0 || (table === undefined && expression.domain === '')) continue;
    const object =
      expression.object +
      (table === undefined ? `domain ${expression.domain}` : `table ${table.name}`);
    const text = `It depends on ${affecting.map(({ what }) => what).join(', and on ')}, which differs in Quorate.`;
    const advice =
      'In PostgreSQL, give the column or the expression a collation that Quorate has, such as "C" or "en-x-icu".';
    const isStopping =
      isByCodePoint &&
      table !== undefined &&
      !excluded.includes(table.name) &&
      (await hasDifferingRow(
        migration,
        table.sql,
        expression,
        affecting.every((each) => each === ORDER),
      ));
    findings.push(
      isStopping
        ? problem(object, `${text} Existing rows would stop the copy, or get other values.`, advice)
        : warning(object, `${text} A row can be refused there, or be treated differently.`, advice),
    );
  }
  return findings;
}

/** Evaluates the expression in PostgreSQL under a collation that behaves like Quorate's default. */
async function hasDifferingRow(
  { postgres, signal }: Migration,
  table: string,
  { relation, tree, sql, test }: Expression,
  isOrderOnly: boolean,
): Promise<boolean> {
  const collation = isOrderOnly
    ? 'C'
    : await postgres.value(
        "SELECT collname FROM pg_collation WHERE collname IN ('pg_c_utf8', 'C.utf8', 'C.UTF-8') ORDER BY 1 DESC",
      );
  if (test === '' || collation === undefined) return false;
  if (!(await isBuiltIn(postgres, relation, tree))) return false;
  const columns = await postgres.values(
    `SELECT format(CASE attcollation WHEN 100 THEN '%1$I COLLATE %2$s AS %1$I' ELSE '%1$I' END, attname,
       ${quoteLiteral(quoteAlways('pg_catalog', collation))})
     FROM pg_attribute WHERE attrelid = ${relation} AND attnum > 0 AND NOT attisdropped`,
  );
  const search = `SET statement_timeout = ${SEARCH_MAX_MS}; SET constraint_exclusion = off;
    SELECT EXISTS (SELECT FROM (SELECT ${columns.join()} FROM ONLY ${table}) t WHERE (${sql}) ${test})`;
  return (await postgres.withSession(signal, (session) => tryValue(session, search))) === 't';
}

/**
 * Whether a query can evaluate the expression without running code that another role wrote. The planner also evaluates
 * parts of the table's index and statistics expressions. A user-defined type can bring a constraint or a cast.
 */
async function isBuiltIn(postgres: Queries, relation: string, tree: string): Promise<boolean> {
  const others = await postgres.values(
    `SELECT concat(indexprs, indpred) FROM pg_index WHERE indrelid = ${relation}
     UNION ALL SELECT to_jsonb(s) ->> 'stxexprs' FROM pg_statistic_ext s WHERE stxrelid = ${relation}`,
  );
  const oids = (field: RegExp): number[] =>
    [...[tree, ...others].join().matchAll(field)].map(([, oid]) => Number(oid));
  const functions = oids(/:(?:op)?funcid (\d+)/g);
  const types = oids(/:(?:vartype|consttype|resulttype|array_typeid|row_typeid) (\d+)/g);
  if ([...functions, ...types].some((oid) => oid >= FIRST_USER_OID)) return false;
  const mutable = `SELECT 1 FROM pg_proc WHERE oid = ANY ('{${functions.join()}}') AND provolatile <> 'i'`;
  return (await postgres.value(mutable)) === undefined;
}

/** Compares the formats under each locale that the server, the database or a role sets. */
async function checkFormats(
  { postgres, quorate, signal }: Migration,
  excluded: readonly string[],
): Promise<Finding[]> {
  const findings: Finding[] = [];
  const read = async (session: Queries): Promise<void> => {
    for (const [setting, [probe, what]] of Object.entries(FORMATS)) {
      const locales = await session.values(
        `SELECT reset_val FROM pg_settings WHERE name = '${setting}'
         UNION SELECT split_part(s, '=', 2) FROM pg_db_role_setting, unnest(setconfig) s
         WHERE starts_with(s, '${setting}=')
           AND (setdatabase = 0 AND setrole <> 0
             OR setdatabase = (SELECT oid FROM pg_database WHERE datname = current_database()))
         ORDER BY 1`,
      );
      const ours = await quorate.value(`SELECT ${probe}`);
      for (const locale of locales) {
        const set = `SET ${setting} = ${quoteLiteral(locale)}`;
        if (((await tryValue(session, `${set}; SELECT ${probe}`)) ?? ours) === ours) continue;
        const text = `${setting} is ${locale}, and Quorate does not apply that locale. It changes the text of ${what}.`;
        findings.push(
          warning(`setting ${setting}`, text, 'Format and parse such values in the application.'),
        );
        if (setting !== 'lc_monetary') continue;
        const digits = await session.value('SELECT scale(1::money::numeric)');
        findings.push(...(await checkMoney(postgres, locale, digits ?? '', excluded)));
      }
    }
  };
  await postgres.withSession(signal, read);
  return findings;
}

/** `money` is stored as a count of the locale's smallest unit, and the migration copies that count. */
export async function checkMoney(
  postgres: Queries,
  locale: string,
  digits: string,
  excluded: readonly string[],
): Promise<Finding[]> {
  const tables = await listRelations(
    postgres,
    `relkind = 'r' AND reltype IN (
       WITH RECURSIVE parts (whole, part) AS (
         SELECT oid, unnest(ARRAY[typelem, typbasetype]) FROM pg_type
         UNION ALL SELECT rngtypid, rngsubtype FROM pg_range
         UNION ALL SELECT reltype, atttypid FROM pg_attribute JOIN pg_class r ON r.oid = attrelid WHERE reltype <> 0),
       monetary (type) AS (SELECT 'money'::regtype::oid UNION SELECT whole FROM parts JOIN monetary ON part = type)
       TABLE monetary)`,
  );
  const advice = 'In PostgreSQL, change the columns of type money to numeric.';
  return tables
    .filter(({ name }) => !excluded.includes(name))
    .map(({ name }) =>
      digits === '2'
        ? warning(
            `table ${name}`,
            `With lc_monetary = ${locale}, PostgreSQL may refuse or misread money that is replicated back.`,
            advice,
          )
        : problem(
            `table ${name}`,
            `Every amount of money would change: lc_monetary = ${locale} has ${digits} decimals, and Quorate has 2.`,
            advice,
          ),
    );
}

/** Returns undefined if the statement fails or times out. */
function tryValue(server: Queries, sql: string): Promise<string | undefined> {
  return server.value(sql).catch((error: unknown) => {
    if (error instanceof StatementError && (!error.isTransient || error.code === '57014'))
      return undefined;
    throw error;
  });
}
