/** Copies what pg_dump leaves out: the owner, privileges and settings of the database, and the settings of roles. */
import { quoteAlways, quoteIdentifier, quoteLiteral } from '../../../../sql/parser/print/print.ts';
import type { Finding } from '../check/findings.ts';
import { warning } from '../check/findings.ts';
import type { Migration } from '../migration.ts';
import type { Queries, Server } from '../server.ts';
import { FORMER_LIMIT_SETTING, READ_ONLY_SETTING } from '../write-fence.ts';
import { attempt } from './load-schema.ts';

/** The defaults that change the results of an application's statements. */
const VISIBLE_DEFAULTS = [
  'TimeZone',
  'DateStyle',
  'IntervalStyle',
  'search_path',
  'default_text_search_config',
  'bytea_output',
  'extra_float_digits',
  'array_nulls',
  'standard_conforming_strings',
  'timezone_abbreviations',
  'transform_null_equals',
];

/** `createdRoles` also get the settings that they have in all databases. */
export async function copyDatabaseSettings(
  { postgres, quorate }: Migration,
  transaction: Queries,
  createdRoles: readonly string[],
): Promise<Finding[]> {
  const database = quoteAlways(await quorate.databaseName());
  const findings: Finding[] = [];
  const copy = async (object: string, statements: readonly string[]): Promise<void> => {
    const error = await attempt(transaction, statements);
    if (error === undefined) return;
    const text = `It is not copied, because Quorate refuses it: ${error.reason}`;
    findings.push(warning(object, text, 'The application must not need it.'));
  };
  await copy('the owner and privileges of the database', await privilegesOf(postgres, database));

  const settings = await postgres.rows<'role' | 'is_global' | 'setting'>(
    `SELECT rolname AS role, setdatabase = 0 AS is_global, unnest(setconfig) AS setting
     FROM pg_db_role_setting LEFT JOIN pg_roles r ON r.oid = setrole
     WHERE setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
     ORDER BY setdatabase, setrole`,
  );
  for (const { role, is_global: isGlobal, setting } of settings) {
    if (isGlobal === 't' && role !== '' && !createdRoles.includes(role)) continue;
    const [, name = '', value = ''] = /^([^=]*)=(.*)$/s.exec(setting) ?? [];
    // An earlier cut-over has left these settings behind.
    if (role === '' && [READ_ONLY_SETTING, FORMER_LIMIT_SETTING].includes(name)) continue;
    const scope = isGlobal === 't' ? '' : ` IN DATABASE ${database}`;
    const owner = role === '' ? `DATABASE ${database}` : `ROLE ${quoteAlways(role)}${scope}`;
    await copy(
      `setting ${name} of ${role === '' ? 'the database' : `role ${quoteIdentifier(role)}`}`,
      [`ALTER ${owner} SET ${quoteAlways(...name.split('.'))} TO ${valueOf(name, value)}`],
    );
  }
  return findings;
}

async function privilegesOf(postgres: Queries, database: string): Promise<string[]> {
  const from = 'FROM pg_database WHERE datname = current_database()';
  const owner = (await postgres.value(`SELECT pg_get_userbyid(datdba) ${from}`)) ?? '';
  const grants = await postgres.rows<'rolname' | 'privilege_type' | 'is_grantable'>(
    `SELECT rolname, privilege_type, is_grantable
     FROM aclexplode((SELECT datacl ${from})) LEFT JOIN pg_roles r ON r.oid = grantee`,
  );
  // Before version 15, every role may create objects in `public`. The pg_dump of such a version does not say so.
  const isOpen = await postgres.value(
    "SELECT has_schema_privilege('public', oid, 'CREATE') FROM pg_namespace WHERE nspname = 'public'",
  );
  return [
    `ALTER DATABASE ${database} OWNER TO ${quoteAlways(owner)}`,
    ...(grants.length === 0 ? [] : [`REVOKE ALL ON DATABASE ${database} FROM PUBLIC`]),
    ...grants.map(
      ({ rolname, privilege_type: privilege, is_grantable: isGrantable }) =>
        `GRANT ${privilege} ON DATABASE ${database} TO ${rolname === '' ? 'PUBLIC' : quoteAlways(rolname)}` +
        (isGrantable === 't' ? ' WITH GRANT OPTION' : ''),
    ),
    ...(isOpen === 't' ? ['GRANT CREATE ON SCHEMA public TO PUBLIC'] : []),
  ];
}

/** `search_path` is stored as a list of quoted names, and must be set as a list. */
function valueOf(name: string, value: string): string {
  if (name !== 'search_path') return quoteLiteral(value);
  const schemas = [...value.matchAll(/"((?:[^"]|"")*)"|[^\s,]+/g)].map(
    ([bare, inQuotes]) => inQuotes?.replaceAll('""', '"') ?? bare.toLowerCase(),
  );
  return schemas.map(quoteLiteral).join(', ') || "''";
}

/** Reports the defaults that come from the configuration of the PostgreSQL server, and differ in Quorate. */
export async function checkServerDefaults({
  postgres,
  quorate,
  signal,
}: Migration): Promise<Finding[]> {
  const read = (server: Server): Promise<Record<'name' | 'setting' | 'source', string>[]> =>
    server.withSession(
      signal,
      // The query has no operator or function, because other roles can put their own on this search path.
      (session) => session.rows('SELECT name, setting, source FROM pg_catalog.pg_settings'),
      { kind: 'defaults' },
    );
  const comparable = (value = ''): string => value.replace(/^(?:Etc\/)?(?:UTC|GMT)$/, 'UTC');
  const inQuorate = new Map((await read(quorate)).map(({ name, setting }) => [name, setting]));
  const database = quoteIdentifier(await quorate.databaseName());
  return (await read(postgres))
    .filter(({ name }) => VISIBLE_DEFAULTS.includes(name))
    .filter(({ source }) => /^(?:configuration file|command line|environment)/.test(source))
    .filter(({ name, setting }) => comparable(setting) !== comparable(inQuorate.get(name)))
    .map(({ name, setting }) =>
      warning(
        `setting ${name}`,
        "The default comes from PostgreSQL's configuration, and is different in Quorate.",
        'If the application relies on it, run in Quorate:',
        `ALTER DATABASE ${database} SET ${name} TO ${valueOf(name, setting)}`,
      ),
    );
}
