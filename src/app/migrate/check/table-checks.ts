/** Checks that tables can be published and copied, without harm to the application that writes them. */
import { quoteIdentifier } from '../../../../sql/parser/print/print.ts';
import type { Relation } from '../relations.ts';
import { listRelations } from '../relations.ts';
import type { Queries, Server } from '../server.ts';
import type { Finding } from './findings.ts';
import { problem, shellArgument, warning } from './findings.ts';
import { currentRole } from './server-checks.ts';

/** The conditions below are on the row `c` of `pg_class`. */
const IDENTITY_INDEX = `SELECT FROM pg_index WHERE indrelid = c.oid AND indisvalid AND indimmediate
  AND CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident ELSE false END`;
const NEEDS_FULL = `NOT EXISTS (${IDENTITY_INDEX})`;
const LACKS_IDENTITY = `relreplident <> 'f' AND ${NEEDS_FULL}`;
const HAS_DEFERRABLE_KEY = `c.oid IN (SELECT indrelid FROM pg_index WHERE indisprimary AND NOT indimmediate)`;
const COLUMNS =
  'SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped';

/** The types whose hash partitioning is the same in Quorate. */
const HASHED_ALIKE = `'{int2, int4, int8, numeric, bool, text, varchar, bpchar, bytea, uuid, date, time, timestamp,
  timestamptz}'::regtype[]`;

/** The text of an expression tree has the OID of each function that it calls. */
const HAS_CHANGING_CHECK = String.raw`c.oid IN (
  SELECT conrelid FROM pg_constraint WHERE contype = 'c' AND convalidated AND (conbin::text ~ '\{SQLVALUEFUNCTION'
    OR EXISTS (SELECT FROM regexp_matches(conbin::text, ':funcid (\d+)', 'g') m JOIN pg_proc p ON p.oid = m[1]::oid
      WHERE provolatile <> 'i'
        AND (pronamespace <> 'pg_catalog'::regnamespace OR proname ~ '^now$|^\w+_timestamp$' AND pronargs = 0))))`;

const SKIP_ROWS = 'leave it empty with --skip-rows';

type Check = (condition: string, finding: (table: Relation) => Finding) => Promise<void>;

function checker(server: Server, excluded: readonly string[], findings: Finding[]): Check {
  return async (condition, finding) => {
    for (const relation of await listRelations(server, condition)) {
      if (!excluded.includes(relation.name)) findings.push(finding(relation));
    }
  };
}

/** `publisher` can be either server. */
export async function checkPublishing(
  publisher: Server,
  excluded: readonly string[],
): Promise<Finding[]> {
  const findings: Finding[] = [];
  const check = checker(publisher, excluded, findings);
  const indexes = await identityCandidates(publisher);
  const setIdentity =
    (text: string) =>
    ({ oid, name }: Relation): Finding => {
      const index = indexes.get(oid);
      return problem(
        `table ${name}`,
        `${text} Publishing would make the application's UPDATE and DELETE fail.`,
        `Add a primary key that is not deferrable, or run in ${publisher.name}:`,
        `ALTER TABLE ${name} REPLICA IDENTITY ${index === undefined ? 'FULL' : `USING INDEX ${index}`}`,
      );
    };
  const isLogged = "relkind = 'r' AND relpersistence = 'p'";
  await check(
    `relkind = 'r' AND ${LACKS_IDENTITY} AND NOT ${HAS_DEFERRABLE_KEY}`,
    setIdentity('No replica identity is set.'),
  );
  await check(
    `relkind = 'r' AND ${LACKS_IDENTITY} AND ${HAS_DEFERRABLE_KEY}`,
    setIdentity('The primary key is deferrable, and so cannot be the replica identity.'),
  );
  // PostgreSQL 18 rejects updates if even a FULL identity has a generated column that is not published.
  const isFullAffected = (await publisher.majorVersion()) >= 18;
  await check(
    `${isLogged} AND EXISTS (${COLUMNS} AND attgenerated <> '' AND (${NEEDS_FULL} AND ${isFullAffected}
       OR EXISTS (${IDENTITY_INDEX} AND attnum = ANY (indkey::int2[]))))`,
    ({ name }) =>
      problem(
        `table ${name}`,
        'The replica identity includes a generated column, which is not replicated.',
        'Give the table a primary key or a replica identity index without generated columns.',
      ),
  );
  await check("relkind = 'r' AND relpersistence = 'u'", ({ name }) =>
    problem(
      `table ${name}`,
      'The table is unlogged, so its changes cannot be replicated.',
      `Either ${SKIP_ROWS}, or run in ${publisher.name}:`,
      `ALTER TABLE ${name} SET LOGGED`,
    ),
  );
  return findings;
}

/** Returns for each table an index that can be its replica identity. */
async function identityCandidates(server: Server): Promise<Map<string, string>> {
  const rows = await server.rows<'indrelid' | 'relname'>(
    `SELECT indrelid, relname FROM pg_index JOIN pg_class c ON c.oid = indexrelid
     WHERE indisunique AND indimmediate AND indisvalid AND indpred IS NULL AND indexprs IS NULL
       AND indrelid NOT IN (SELECT attrelid FROM pg_attribute
         WHERE attrelid = indrelid AND attnum = ANY (indkey::int2[]) AND (NOT attnotnull OR attgenerated <> ''))
     ORDER BY indisprimary, relname DESC`,
  );
  return new Map(rows.map(({ indrelid, relname }) => [indrelid, quoteIdentifier(relname)]));
}

export async function checkTablePrivileges(
  postgres: Server,
  excluded: readonly string[],
): Promise<Finding[]> {
  const findings: Finding[] = [];
  const check = checker(postgres, excluded, findings);
  const role = await currentRole(postgres);
  await check("relkind = 'r' AND NOT pg_has_role(relowner, 'USAGE')", ({ name }) =>
    problem(
      `table ${name}`,
      `Only the owner can publish a table, and the role ${role} is not the owner.`,
      'Connect as a superuser, or grant the owning role to this role.',
    ),
  );
  await check(
    `relkind IN ('r', 'p', 'S')
     AND NOT (has_table_privilege(c.oid, 'SELECT') AND has_schema_privilege(relnamespace, 'USAGE'))`,
    ({ name }) =>
      problem(
        `relation ${name}`,
        `The role ${role} cannot read the table or sequence.`,
        'Connect as a superuser, or grant this role USAGE on the schema and SELECT on the object.',
      ),
  );
  await check("relkind = 'r' AND row_security_active(c.oid)", ({ name }) =>
    problem(
      `table ${name}`,
      `Row security hides rows from the role ${role}.`,
      'Connect as a superuser, or give this role the attribute BYPASSRLS.',
    ),
  );
  return findings;
}

/** Finds the tables whose rows could be stored or applied differently in the other database. */
export async function checkTableContents(
  postgres: Server,
  excluded: readonly string[],
): Promise<Finding[]> {
  const findings: Finding[] = [];
  const check = checker(postgres, excluded, findings);
  const hasPartitionKey = (strategy: string, condition: string): string =>
    `c.oid IN (SELECT partrelid FROM pg_partitioned_table LEFT JOIN pg_attribute
       ON attrelid = partrelid AND attnum = ANY (partattrs::int2[]) LEFT JOIN pg_type t ON t.oid = atttypid
     WHERE partstrat = '${strategy}' AND ${condition})`;
  await check(
    hasPartitionKey(
      'h',
      `(coalesce(nullif(typbasetype, 0), atttypid) <> ALL (${HASHED_ALIKE})
        OR partcollation::oid[] && ARRAY(SELECT oid FROM pg_collation WHERE NOT collisdeterministic))`,
    ),
    ({ name }) =>
      problem(
        `table ${name}`,
        'Quorate hashes the type or collation of the partition key differently, so rows would not fit their partitions.',
        'Partition the table by a number, text, uuid or time, or by range or list.',
      ),
  );

  await check(`relkind = 'r' AND ${HAS_CHANGING_CHECK}`, ({ name }) =>
    warning(
      `table ${name}`,
      'A check constraint reads the clock or calls a function that is not immutable. The copy evaluates it again.',
      'A row that violates it by then stops the copy. To avoid that, add the constraint again with NOT VALID.',
    ),
  );
  await check(
    "c.oid IN (SELECT tgrelid FROM pg_trigger WHERE tgenabled IN ('A', 'R'))",
    ({ name }) =>
      warning(
        `table ${name}`,
        'A trigger is enabled as ALWAYS or REPLICA, so it also fires for replicated rows.',
        'If the trigger writes to tables, enable it normally until the migration is finished.',
      ),
  );
  return findings;
}

/** Finds the foreign keys in `subscriber` that lead from a table with rows to one that stays empty. */
export async function checkReferences(
  subscriber: Queries,
  empty: readonly string[],
): Promise<Finding[]> {
  if (empty.length === 0) return [];
  const names = new Map(
    (await listRelations(subscriber, "relkind = 'r'")).map(({ oid, name }) => [oid, name]),
  );
  const withPartitions = (table: string): string =>
    `array_to_string(ARRAY(SELECT relid::oid FROM pg_partition_tree(${table})) || ${table}, ' ')`;
  const keys = await subscriber.rows<'name' | 'referring' | 'referenced'>(
    `SELECT nspname || '.' || relname || ' ' || conname AS name, ${withPartitions('conrelid')} AS referring,
       ${withPartitions('confrelid')} AS referenced
     FROM pg_constraint JOIN pg_class c ON c.oid = conrelid JOIN pg_namespace n ON n.oid = relnamespace
     WHERE contype = 'f' AND conparentid = 0 ORDER BY 1`,
  );
  const tablesOf = (oids: string): string[] =>
    oids.split(' ').flatMap((oid) => names.get(oid) ?? []);
  return keys.flatMap(({ name, referring, referenced }) => {
    const parent = tablesOf(referenced).find((table) => empty.includes(table));
    const child = tablesOf(referring).find((table) => !empty.includes(table));
    if (parent === undefined || child === undefined) return [];
    const object = `fk constraint ${name}`;
    return problem(
      object,
      `The foreign key refers to ${parent}, whose rows are left out. The rows of ${child} would violate it.`,
      `Leave ${child} empty too, or leave the foreign key behind with --skip ${shellArgument(object)}.`,
    );
  });
}

/** Finds the tables that PostgreSQL could not keep up to date as a subscriber. */
export async function checkSubscribing(
  postgres: Server,
  excluded: readonly string[],
): Promise<Finding[]> {
  const findings: Finding[] = [];
  const types =
    "'json', 'jsonpath', 'xml', 'point', 'line', 'lseg', 'box', 'path', 'polygon', 'circle'";
  await checker(
    postgres,
    excluded,
    findings,
  )(
    `relkind = 'r' AND ${NEEDS_FULL}
     AND c.oid NOT IN (SELECT indrelid FROM pg_index WHERE indisprimary AND indimmediate)
     AND EXISTS (${COLUMNS} AND atttypid IN (SELECT oid FROM pg_type WHERE ltrim(typname, '_') IN (${types})))`,
    ({ name }) =>
      warning(
        `table ${name}`,
        'The table has no key, and PostgreSQL cannot compare the values of one of its columns.',
        'Add a primary key, or an UPDATE or DELETE in Quorate stops the replication back to PostgreSQL.',
      ),
  );
  await checker(
    postgres,
    excluded,
    findings,
  )(
    `relkind = 'r' AND EXISTS (${COLUMNS} AND atttypid IN (SELECT contypid FROM pg_constraint WHERE NOT convalidated))`,
    ({ name }) =>
      warning(
        `table ${name}`,
        "A column's domain has a NOT VALID constraint, which PostgreSQL checks in every row that is replicated back.",
        'Correct the old values that violate it, or an UPDATE of their rows in Quorate stops that replication.',
      ),
  );
  return findings;
}
