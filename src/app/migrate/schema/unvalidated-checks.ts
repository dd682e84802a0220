/**
 * Keeps `NOT VALID` check and NOT NULL constraints out of Quorate while it receives rows that may violate them. A table's
 * constraint returns after the copy, because PostgreSQL checks it in every later update. A domain's constraint returns at
 * the cut-over, because an update of another column sends the old value again.
 */
import { VERSION_SETTING } from '../../../../sql/catalog/system/server-version.ts';
import { quoteLiteral } from '../../../../sql/parser/print/print.ts';
import { loadValue, saveValue } from '../record.ts';
import { IS_USER_SCHEMA } from '../relations.ts';
import type { Queries } from '../server.ts';

type Kind = 'TABLE' | 'DOMAIN';

const KEY = 'unvalidated checks';

/**
 * `id` is the same in both servers, which do not quote all names alike. A constraint that a table inherits is added and
 * dropped with that of its parent.
 */
const CHECKS = `
  SELECT c.oid, CASE conrelid WHEN 0 THEN 'DOMAIN' ELSE 'TABLE' END AS kind,
    quote_ident(nspname) || '.' || quote_ident(coalesce(relname, typname)) AS owner, quote_ident(conname) AS name,
    json_build_array(nspname, relname, typname, conname) AS id,
    regexp_replace(pg_get_constraintdef(c.oid), ' NOT VALID$', '') AS definition,
    quote_nullable(obj_description(c.oid, 'pg_constraint')) AS comment
  FROM pg_constraint c JOIN pg_namespace n ON n.oid = connamespace
    LEFT JOIN pg_class r ON r.oid = conrelid LEFT JOIN pg_type t ON t.oid = contypid
  WHERE contype IN ('c', 'n') AND coninhcount = 0 AND ${IS_USER_SCHEMA}`;
type Check = Record<'oid' | 'kind' | 'owner' | 'name' | 'id' | 'definition' | 'comment', string>;

/** Drops the constraints in the transaction that has created the schema. Returns their OIDs in PostgreSQL. */
export async function withholdChecks(postgres: Queries, transaction: Queries): Promise<string[]> {
  const unvalidated = `${CHECKS} AND NOT convalidated`;
  const created = await checksInQuorate(transaction, unvalidated);
  await drop(transaction, created);
  return (await postgres.rows<keyof Check>(unvalidated))
    .filter(isIn(created))
    .map(({ oid }) => oid);
}

/** The record has OIDs, so that a constraint also returns if its table has been renamed in both databases. */
export function saveWithheldChecks(transaction: Queries, oids: readonly string[]): Promise<void> {
  return saveValue(transaction, KEY, oids);
}

/** Drops the constraints of domains again, before Quorate follows PostgreSQL after a cut-over. */
export async function withholdDomainChecks(postgres: Queries, quorate: Queries): Promise<void> {
  const withheld = await recorded(postgres, quorate, 'DOMAIN');
  if (withheld.length === 0) return;
  await drop(quorate, (await checksInQuorate(quorate, CHECKS)).filter(isIn(withheld)));
}

/** Adds the missing constraints as PostgreSQL defines them now, and returns their number. It reads no rows. */
export async function addWithheldChecks(
  postgres: Queries,
  quorate: Queries,
  kind: Kind,
): Promise<number> {
  const withheld = await recorded(postgres, quorate, kind);
  if (withheld.length === 0) return 0;
  const isPresent = isIn(await checksInQuorate(quorate, CHECKS));
  const missing = withheld.filter((check) => !isPresent(check));
  for (const { owner, name, definition, comment } of missing) {
    await quorate.run(
      `ALTER ${kind} ${owner} ADD CONSTRAINT ${name} ${definition} NOT VALID;
       COMMENT ON CONSTRAINT ${name} ON ${kind === 'DOMAIN' ? kind : ''} ${owner} IS ${comment}`,
    );
  }
  return missing.length;
}

/** Returns the recorded constraints that PostgreSQL still has. */
async function recorded(postgres: Queries, quorate: Queries, kind: Kind): Promise<Check[]> {
  // A migration that an older release began has no such list.
  const oids = (await loadValue(quorate, KEY, [])) as string[];
  if (oids.length === 0) return [];
  const list = quoteLiteral(`{${oids.join()}}`);
  const checks = await postgres.rows<keyof Check>(`${CHECKS} AND c.oid = ANY (${list})`);
  return checks.filter((check) => check.kind === kind);
}

/** Only the catalogs of version 18 list NOT NULL constraints. */
async function checksInQuorate(quorate: Queries, query: string): Promise<Check[]> {
  await quorate.run(`SET ${VERSION_SETTING} = 18`);
  const checks = await quorate.rows<keyof Check>(query);
  await quorate.run(`RESET ${VERSION_SETTING}`);
  return checks;
}

function isIn(checks: readonly Check[]): (check: Check) => boolean {
  const ids = new Set(checks.map(({ id }) => id));
  return ({ id }) => ids.has(id);
}

async function drop(quorate: Queries, checks: readonly Check[]): Promise<void> {
  for (const { kind, owner, name } of checks)
    await quorate.run(`ALTER ${kind} ${owner} DROP CONSTRAINT ${name}`);
}
