/**
 * Notices schema changes, which logical replication does not carry. A fingerprint has a hash of each object's
 * definition, and is compared only with an earlier one of the same database.
 */
import type { Migration } from '../migration.ts';
import { listed } from '../migration.ts';
import { loadValue, saveValue } from '../record.ts';
import type { Table } from '../relations.ts';
import { FENCE_NAME, IS_USER_SCHEMA, listTables } from '../relations.ts';
import type { Queries, ServerName } from '../server.ts';
import { MigrationError } from '../server.ts';

export type Fingerprint = Readonly<Record<string, string>>;

/** A table's OID counts, because a table that is dropped and created again is no longer in the publication. */
const FINGERPRINT = `
  WITH schemas AS (SELECT n.oid, nspname FROM pg_namespace n WHERE ${IS_USER_SCHEMA}),
  relations AS (
    SELECT c.oid, nspname || '.' || relname AS name, relkind, concat_ws(' ', relkind, relpersistence, relreplident,
      relrowsecurity, relforcerowsecurity, relowner, relacl, pg_get_expr(relpartbound, c.oid),
      CASE WHEN relkind = 'r' THEN c.oid::text END) AS definition
    FROM pg_class c JOIN schemas s ON s.oid = relnamespace WHERE relkind IN ('r', 'p', 'v', 'm', 'S', 'c', 'f')),
  objects (name, definition) AS (
    SELECT CASE relkind WHEN 'v' THEN 'view ' WHEN 'm' THEN 'view ' WHEN 'S' THEN 'sequence ' WHEN 'c' THEN 'type '
        ELSE 'table ' END || name,
      concat(definition, CASE WHEN relkind IN ('v', 'm') THEN pg_get_viewdef(oid) END) FROM relations
    UNION ALL SELECT 'column ' || name || '.' || attname, concat_ws(' ', format_type(atttypid, atttypmod), attnum,
        attnotnull, attidentity, attgenerated, attcollation, attacl, pg_get_expr(adbin, adrelid))
      FROM relations r JOIN pg_attribute ON attrelid = r.oid
        LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
      WHERE attnum > 0 AND NOT attisdropped AND relkind <> 'S'
    UNION ALL SELECT 'options of sequence ' || name, concat_ws(' ', seqtypid, seqincrement, seqmin, seqmax, seqcycle)
      FROM relations r JOIN pg_sequence ON seqrelid = r.oid
    UNION ALL SELECT 'constraint ' || conname || ' of ' || coalesce(name, format_type(contypid, NULL)),
        pg_get_constraintdef(c.oid)
      FROM pg_constraint c JOIN schemas s ON s.oid = connamespace LEFT JOIN relations r ON r.oid = conrelid
    UNION ALL SELECT 'index ' || indexrelid::regclass::text, pg_get_indexdef(indexrelid)
      FROM relations r JOIN pg_index ON indrelid = r.oid WHERE indisvalid
    UNION ALL SELECT 'trigger ' || tgname || ' on ' || name, concat(tgenabled, pg_get_triggerdef(t.oid))
      FROM relations r JOIN pg_trigger t ON tgrelid = r.oid WHERE NOT tgisinternal AND tgname <> '${FENCE_NAME}'
    UNION ALL SELECT 'policy ' || polname || ' on ' || name, concat_ws(' ', polcmd, polpermissive, polroles,
        pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid))
      FROM relations r JOIN pg_policy ON polrelid = r.oid
    UNION ALL SELECT 'function ' || p.oid::regprocedure::text,
        concat_ws(' ', proowner, proacl, CASE WHEN prokind <> 'a' THEN pg_get_functiondef(p.oid) END)
      FROM pg_proc p JOIN schemas s ON s.oid = pronamespace
    UNION ALL SELECT 'type ' || nspname || '.' || typname, concat_ws(' ', typbasetype, typnotnull, typdefault,
        (SELECT array_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid))
      FROM pg_type t JOIN schemas s ON s.oid = typnamespace WHERE typtype IN ('e', 'd', 'r')
    UNION ALL SELECT 'extension ' || extname, extversion FROM pg_extension WHERE extname <> 'plpgsql')
  SELECT name, left(encode(sha256(convert_to(coalesce(definition, ''), 'UTF8')), 'base64'), 11) AS hash FROM objects`;

const ADVICE = 'Make the same change in both databases, and then run "quorate migrate refresh".';

export async function takeFingerprint(server: Queries): Promise<Fingerprint> {
  const rows = await server.rows<'name' | 'hash'>(FINGERPRINT);
  return Object.fromEntries(rows.map(({ name, hash }) => [name, hash]));
}

export async function saveFingerprint(
  quorate: Queries,
  of: ServerName,
  fingerprint: Fingerprint,
): Promise<void> {
  await saveValue(quorate, `schema of ${of}`, fingerprint);
}

export async function requireUnchangedSchema(
  { quorate }: Migration,
  server: Queries,
): Promise<void> {
  const saved = (await loadValue(quorate, `schema of ${server.name}`)) as Fingerprint;
  // A migration that version 7 has started lists this extension, which every database has, for PostgreSQL.
  const { 'extension plpgsql': _always, ...before } = saved;
  const changes = differences(before, await takeFingerprint(server), ['dropped', 'changed', 'new']);
  if (changes.length === 0) return;
  throw new MigrationError(
    `the schema has changed in ${server.name}, and schema changes are not replicated: ${listed(changes)}.\n${ADVICE}`,
  );
}

/** Requires the same tables, with the same columns and types, in both databases. */
export async function requireSameTables(
  { postgres, quorate }: Migration,
  excluded: readonly string[],
): Promise<void> {
  const shapeOf = (tables: readonly Table[]): Fingerprint =>
    Object.fromEntries(
      tables.map(({ name, columns }) => [
        `table ${name}`,
        JSON.stringify(columns.map((column) => `${column.name} ${column.type}`).sort()),
      ]),
    );
  const found = differences(
    shapeOf(await listTables(postgres, excluded)),
    shapeOf(await listTables(quorate, excluded)),
    ['only in PostgreSQL', 'different columns', 'only in Quorate'],
  );
  if (found.length === 0) return;
  throw new MigrationError(
    `the databases have different tables: ${listed(found)}.\n${ADVICE} Its flag --skip-rows leaves a table out.`,
  );
}

function differences(
  first: Fingerprint,
  second: Fingerprint,
  [onlyFirst, different, onlySecond]: readonly [string, string, string],
): string[] {
  const names = [...new Set([...Object.keys(first), ...Object.keys(second)])];
  // Tables come first, because they explain the columns and constraints that follow.
  const rank = (name: string): number => (name.startsWith('table ') ? 0 : 1);
  return names
    .filter((name) => first[name] !== second[name])
    .sort((a, b) => rank(a) - rank(b) || (a < b ? -1 : 1))
    .map((name) => {
      if (first[name] === undefined) return `${name} (${onlySecond})`;
      return `${name} (${second[name] === undefined ? onlyFirst : different})`;
    });
}
