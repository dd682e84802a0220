/** Copies the roles that the database needs, in an open transaction. A role that exists in Quorate is not changed. */
import { quoteAlways, quoteIdentifier, quoteLiteral } from '../../../../sql/parser/print/print.ts';
import type { Finding } from '../check/findings.ts';
import { problem, warning } from '../check/findings.ts';
import type { Queries } from '../server.ts';
import { APPLICATION_NAME } from '../server.ts';
import { attempt } from './load-schema.ts';

const ATTRIBUTES = {
  rolsuper: 'SUPERUSER',
  rolinherit: 'INHERIT',
  rolcreaterole: 'CREATEROLE',
  rolcreatedb: 'CREATEDB',
  rolcanlogin: 'LOGIN',
  rolreplication: 'REPLICATION',
  rolbypassrls: 'BYPASSRLS',
} as const;

type Role = Record<
  keyof typeof ATTRIBUTES | 'oid' | 'rolname' | 'rolconnlimit' | 'rolvaliduntil',
  string
>;

/**
 * The roles that the database names, that are connected to it or that may read or write all its tables, their members,
 * and the roles that any of these belong to. `pg_shdepend` omits the bootstrap superuser, whose OID is 10.
 */
const NEEDED_ROLES = `
  WITH RECURSIVE this AS (SELECT oid FROM pg_database WHERE datname = current_database()),
  named (role) AS (
    SELECT refobjid FROM pg_shdepend, this WHERE refclassid = 'pg_authid'::regclass
      AND (dbid = this.oid OR classid = 'pg_database'::regclass AND objid = this.oid)
    UNION SELECT setrole FROM pg_db_role_setting, this WHERE setdatabase = this.oid
    UNION SELECT usesysid FROM pg_stat_activity, this WHERE datid = this.oid
      AND application_name <> '${APPLICATION_NAME}'
    UNION SELECT member FROM pg_auth_members, this WHERE has_database_privilege(member, this.oid, 'CONNECT')
      AND pg_get_userbyid(roleid) IN ('pg_read_all_data', 'pg_write_all_data')
    UNION SELECT 10::oid
    UNION SELECT member FROM pg_auth_members JOIN named ON roleid = role),
  needed (role) AS (SELECT role FROM named UNION SELECT roleid FROM pg_auth_members JOIN needed ON member = role)
  SELECT * FROM pg_roles WHERE oid IN (SELECT role FROM needed) AND rolname !~ '^pg_' ORDER BY rolname`;

export interface CopiedRoles {
  readonly findings: readonly Finding[];
  readonly created: readonly string[];
}

export async function copyRoles(postgres: Queries, transaction: Queries): Promise<CopiedRoles> {
  const roles = await postgres.rows<keyof Role>(NEEDED_ROLES);
  const existing = new Set(await transaction.values('SELECT rolname FROM pg_roles'));
  const verifiers = await readVerifiers(postgres);
  const findings: Finding[] = [];
  const created: string[] = [];
  for (const role of roles) {
    const object = `role ${quoteIdentifier(role.rolname)}`;
    if (existing.has(role.rolname)) {
      if (role.oid === '10') continue;
      const text = 'The role already exists in Quorate, and keeps its attributes and password.';
      findings.push(warning(object, text, 'Check that it stands for the same user.'));
      continue;
    }
    const verifier = verifiers?.get(role.oid);
    const isCopied = verifier?.startsWith('SCRAM-SHA-256$') === true;
    const error = await attempt(transaction, [createRole(role, isCopied ? verifier : undefined)]);
    if (error !== undefined) {
      findings.push(problem(object, `Quorate refuses it: ${error.reason}`, 'Rename the role.'));
      continue;
    }
    created.push(role.rolname);
    findings.push(creationOf(role, isCopied, verifiers === undefined, verifier !== ''));
  }
  findings.push(...(await copyMemberships(postgres, transaction, roles, created)));
  const others = await postgres.values(
    `SELECT rolname FROM pg_roles WHERE rolcanlogin AND has_database_privilege(oid, current_database(), 'CONNECT')
       AND rolname <> current_user ORDER BY rolname`,
  );
  const copied = new Set(roles.map(({ rolname }) => rolname));
  for (const name of others.filter((each) => !existing.has(each) && !copied.has(each))) {
    const text =
      'The role can log in to the database, but has no privileges of its own there. It is not copied.';
    findings.push(
      warning(
        `role ${quoteIdentifier(name)}`,
        text,
        'Create it in Quorate if it uses this database.',
      ),
    );
  }
  return { findings, created };
}

/** Returns undefined if the command's role may not read the password verifiers. */
async function readVerifiers(postgres: Queries): Promise<Map<string, string> | undefined> {
  const mayRead = await postgres.value("SELECT has_table_privilege('pg_authid', 'SELECT')");
  if (mayRead !== 't') return undefined;
  const rows = await postgres.rows<'oid' | 'rolpassword'>('SELECT oid, rolpassword FROM pg_authid');
  return new Map(rows.map(({ oid, rolpassword }) => [oid, rolpassword]));
}

function createRole(role: Role, verifier: string | undefined): string {
  const attributes = Object.entries(ATTRIBUTES).map(([column, word]) =>
    role[column as keyof Role] === 't' ? word : `NO${word}`,
  );
  return [
    `CREATE ROLE ${quoteAlways(role.rolname)}`,
    ...attributes,
    `CONNECTION LIMIT ${role.rolconnlimit}`,
    ...(role.rolvaliduntil === '' ? [] : [`VALID UNTIL ${quoteLiteral(role.rolvaliduntil)}`]),
    ...(verifier === undefined ? [] : [`PASSWORD ${quoteLiteral(verifier)}`]),
  ].join(' ');
}

function creationOf(
  role: Role,
  isCopied: boolean,
  isHidden: boolean,
  hasPassword: boolean,
): Finding {
  const name = quoteIdentifier(role.rolname);
  const missing = 'The role is missing in Quorate. The migration creates it';
  if (isCopied || role.rolcanlogin === 'f' || !hasPassword) {
    return warning(
      `role ${name}`,
      `${missing} with the same attributes, and ${isCopied ? 'the same' : 'no'} password.`,
      'Roles belong to the whole cluster.',
    );
  }
  const why = isHidden ? 'only a superuser can read passwords' : 'Quorate cannot use an MD5 hash';
  return warning(
    `role ${name}`,
    `${missing} without a password, because ${why}.`,
    'Before the cut-over, run in Quorate:',
    `ALTER ROLE ${name} PASSWORD '...'`,
  );
}

async function copyMemberships(
  postgres: Queries,
  transaction: Queries,
  roles: readonly Role[],
  created: readonly string[],
): Promise<Finding[]> {
  // Since PostgreSQL 16, a membership can exist only to administer the role. It must not pass on privileges here.
  const memberships = `
    SELECT pg_get_userbyid(roleid) AS role, pg_get_userbyid(member) AS member, concat_ws(', ',
      CASE WHEN bool_or(admin_option) THEN 'ADMIN OPTION' END,
      'INHERIT ' || nullif(bool_or((to_jsonb(m) ->> 'inherit_option')::bool), bool_or(rolinherit)),
      'SET ' || nullif(bool_or((to_jsonb(m) ->> 'set_option')::bool), true)) AS options
    FROM pg_auth_members m JOIN pg_roles r ON r.oid = member`;
  const wanted = await postgres.rows<'role' | 'member' | 'options'>(
    `${memberships} WHERE member = ANY ('{${roles.map(({ oid }) => oid).join()}}')
       AND NOT to_jsonb(m) @> '{"inherit_option": false, "set_option": false}' GROUP BY 1, 2 ORDER BY 1, 2`,
  );
  const present = await transaction.rows<'role' | 'member'>(`${memberships} GROUP BY 1, 2`);
  const isPresent = new Set(present.map(({ role, member }) => quoteAlways(role, member)));
  const findings: Finding[] = [];
  for (const { role, member, options } of wanted) {
    if (isPresent.has(quoteAlways(role, member))) continue;
    const [group, user] = [quoteIdentifier(role), quoteIdentifier(member)];
    const object = `membership of ${user} in ${group}`;
    const grant = `GRANT ${group} TO ${user}${options === '' ? '' : ` WITH ${options}`}`;
    if (!created.includes(role) && !created.includes(member)) {
      const text = 'It is not copied, because the member already exists in Quorate.';
      findings.push(warning(object, text, 'If it is needed, run in Quorate:', grant));
      continue;
    }
    const error = await attempt(transaction, [grant]);
    if (error === undefined) continue;
    const text = `It is not copied, because Quorate refuses it: ${error.reason}`;
    findings.push(warning(object, text, 'Grant the privileges in another way if they are needed.'));
  }
  return findings;
}
