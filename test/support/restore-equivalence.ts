/** Restores the final state of a golden script in all three ways, and compares catalogs and rows by name. */
import { ID_COUNTER_KEY } from '../../sql/catalog/store/catalog-keys.ts';
import { SqlError } from '../../sql/errors/sql-error.ts';
import type { Session } from '../../sql/session/session-api.ts';
import { CATALOG_SPAN } from '../../base/kv/keyspace.ts';
import { restoringHarness } from './local-backups.ts';
import { hostOf } from './script-host.ts';
import { replay } from './sql-golden.ts';
import type { Harness } from './sql-harness.ts';
import { linesOf } from './sql-harness.ts';

const OWN = 'oid >= 16384';
const CATALOG_QUERIES = [
  `SELECT oid::regclass, relkind, relowner::regrole, relacl, reloptions, relrowsecurity,
     pg_get_expr(relpartbound, oid), obj_description(oid, 'pg_class') FROM pg_class WHERE ${OWN}`,
  `SELECT attrelid::regclass, attname, format_type(atttypid, atttypmod), attnotnull, attacl, attidentity,
     attcollation::regcollation, col_description(attrelid, attnum) FROM pg_attribute WHERE attrelid >= 16384`,
  'SELECT adrelid::regclass, adnum, pg_get_expr(adbin, adrelid) FROM pg_attrdef',
  `SELECT conname, conrelid::regclass, pg_get_constraintdef(oid) FROM pg_constraint WHERE ${OWN}`,
  'SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid >= 16384',
  'SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE NOT tgisinternal',
  'SELECT inhrelid::regclass, inhparent::regclass FROM pg_inherits',
  'SELECT * FROM pg_policies',
  'SELECT evtname, evtevent, evtowner::regrole, evtfoid::regproc, evtenabled, evttags FROM pg_event_trigger',
  'SELECT pubname, pubowner::regrole, puballtables, pubupdate, pubviaroot FROM pg_publication',
  'SELECT * FROM pg_publication_tables',
  `SELECT oid::regclass, pg_get_viewdef(oid) FROM pg_class WHERE ${OWN} AND relkind IN ('v', 'm')`,
  `SELECT oid::regtype, typtype, typowner::regrole, typacl, typbasetype::regtype FROM pg_type WHERE ${OWN}`,
  'SELECT enumtypid::regtype, enumlabel FROM pg_enum',
  `SELECT oid::regprocedure, proowner::regrole, proacl, prosecdef, prosrc FROM pg_proc
     WHERE ${OWN} AND oid < 1000000000`,
  `SELECT nspname, nspowner::regrole, nspacl, obj_description(oid, 'pg_namespace') FROM pg_namespace`,
  `SELECT extname, extowner::regrole, obj_description(oid, 'pg_extension') FROM pg_extension`,
  'SELECT defaclrole::regrole, defaclnamespace::regnamespace, defaclacl FROM pg_default_acl',
  `SELECT subname, subowner::regrole, subconninfo, subpublications, obj_description(s.oid, 'pg_subscription')
     FROM pg_subscription s JOIN pg_database d ON d.oid = subdbid WHERE datname = current_database()`,
  'SELECT * FROM pg_sequences',
  `SELECT oid, lomowner::regrole, lomacl, obj_description(oid, 'pg_largeobject') FROM pg_largeobject_metadata`,
  'SELECT loid, pageno, md5(data) FROM pg_largeobject',
  `SELECT pg_describe_object(classid, objid, objsubid), pg_describe_object(refclassid, refobjid, refobjsubid),
     deptype FROM pg_depend WHERE objid >= 16384 AND classid <> 'pg_trigger'::regclass`,
  'SELECT * FROM quorate_check_catalog()',
];
const CLUSTER_QUERIES = [
  `SELECT rolname, rolsuper, rolcanlogin, rolpassword, shobj_description(oid, 'pg_authid') FROM pg_authid`,
  'SELECT roleid::regrole, member::regrole, admin_option FROM pg_auth_members',
  `SELECT datname, datdba::regrole, datacl, shobj_description(oid, 'pg_database') FROM pg_database`,
  `SELECT datname, setrole::regrole, setconfig FROM pg_db_role_setting
     LEFT JOIN pg_database d ON d.oid = setdatabase`,
];
const TABLES = `SELECT format('%I.%I', nspname, relname) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE c.${OWN} AND relkind IN ('r', 'p') ORDER BY c.oid`;
/** The first id of a new cluster. It is above all ids of a script, so that an id that was not replaced stands out. */
const FIRST_NEW_ID = 1_000_000;
/** RESTORE TABLE may refuse a table that depends on a view or on a row type. */
const MAY_REFUSE = /^cannot restore .* does not exist$/;

/** Returns a line for each difference. */
export async function restoreDifferences(script: string): Promise<string[]> {
  const source = restoringHarness();
  await replay(script, hostOf(source));
  // This ends the reserves of sequences, which a restore would skip.
  await hostOf(source).advance(60_000);
  const found: string[] = [];
  const compare = (what: string, expected: string[], actual: string[]): void => {
    const [had, has] = [new Set(expected), new Set(actual)];
    found.push(...expected.filter((line) => !has.has(line)).map((line) => `${what} lacks ${line}`));
    found.push(...actual.filter((line) => !had.has(line)).map((line) => `${what} has ${line}`));
  };
  const original = await source.open();
  await linesOf(original, 'SET default_transaction_read_only = off');
  const tables = await linesOf(original, TABLES);
  const rows = await rowsOf(original, tables);
  const contents = [...(await answers(original, CATALOG_QUERIES)), ...rows];

  const cluster = newCluster(source);
  await linesOf(await cluster.open(), "RESTORE CLUSTER FROM 'file:b'");
  const restored = await cluster.open();
  compare('cluster', contents, await contentsOf(restored, tables));
  compare(
    'cluster',
    await answers(original, CLUSTER_QUERIES),
    await answers(restored, CLUSTER_QUERIES),
  );
  compare('cluster', [], oldIdsIn(cluster));

  await linesOf(original, "RESTORE DATABASE postgres AS copy FROM 'file:b'");
  compare('database', contents, await contentsOf(await source.open(undefined, 'copy'), tables));

  if (tables.length === 0) return found;
  const check = 'SELECT * FROM quorate_check_catalog()';
  const empty = newCluster(source);
  const bare = await empty.open();
  try {
    await linesOf(bare, `RESTORE TABLE ${tables.join(', ')} FROM 'file:b'`);
    compare('tables', rows, [...(await rowsOf(bare, tables)), ...(await linesOf(bare, check))]);
    compare('tables', [], oldIdsIn(empty));
  } catch (error) {
    if (!(error instanceof SqlError) || !MAY_REFUSE.test(error.message)) throw error;
  }
  const copies = tables.map((_, i) => `public.restored${i}`);
  const list = tables.map((table, i) => `${table} AS ${copies[i]}`).join(', ');
  await linesOf(original, `RESTORE TABLE ${list} FROM 'file:b'`);
  compare('copies', rows, [
    ...(await rowsOf(original, copies)),
    ...(await linesOf(original, check)),
  ]);
  return found;
}

function newCluster({ kv: source }: Harness): Harness {
  const harness = restoringHarness({ source });
  harness.kv.install([[ID_COUNTER_KEY, Buffer.from(String(FIRST_NEW_ID))]], []);
  return harness;
}

function oldIdsIn({ kv }: Harness): string[] {
  const found: string[] = [];
  kv.visit(CATALOG_SPAN, kv.now(), false, (_key, value) => {
    const ids = /"(\w*[oi]ds?|owner|grant\w+|roles?|member|routine|of)":\[?(\d+)/gi;
    for (const [text, , id] of Buffer.from(value).toString().matchAll(ids))
      if (Number(id) >= 16384 && Number(id) < FIRST_NEW_ID) found.push(text);
    return true;
  });
  return found;
}

async function contentsOf(session: Session, tables: readonly string[]): Promise<string[]> {
  return [...(await answers(session, CATALOG_QUERIES)), ...(await rowsOf(session, tables))];
}

async function rowsOf(session: Session, tables: readonly string[]): Promise<string[]> {
  const rows = tables.flatMap((table) => [`TABLE ONLY ${table}`, `SELECT count(*) FROM ${table}`]);
  return answers(session, rows);
}

async function answers(session: Session, queries: readonly string[]): Promise<string[]> {
  const lines: string[] = [];
  for (const [i, query] of queries.entries())
    for (const line of await linesOf(session, query)) lines.push(`${i}: ${line}`);
  return lines;
}
