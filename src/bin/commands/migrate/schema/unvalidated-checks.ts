/**
 * Keeps `NOT VALID` check constraints out of Quorate while it receives rows that may violate them. A table's constraint
 * returns after the copy, because PostgreSQL checks it in every later update. A domain's constraint returns at the
 * cut-over, because an update of another column sends the old value again.
 */
import { loadValue, saveValue } from '../record.ts';
import { IS_USER_SCHEMA } from '../relations.ts';
import type { Queries } from '../server.ts';

type Kind = 'TABLE' | 'DOMAIN';

const KEY = 'unvalidated checks';

/** A constraint that a table inherits is added and dropped with that of its parent. */
const CHECKS = `
  SELECT kind, owner, name, kind || ' ' || owner || ' ' || name AS id, convalidated,
    regexp_replace(pg_get_constraintdef(oid), ' NOT VALID$', '') AS definition,
    quote_nullable(obj_description(oid, 'pg_constraint')) AS comment
  FROM (SELECT c.oid, convalidated, CASE conrelid WHEN 0 THEN 'DOMAIN' ELSE 'TABLE' END AS kind,
      quote_ident(conname) AS name,
      CASE conrelid WHEN 0 THEN contypid::regtype::text ELSE conrelid::regclass::text END AS owner
    FROM pg_constraint c JOIN pg_namespace n ON n.oid = connamespace
    WHERE contype = 'c' AND coninhcount = 0 AND ${IS_USER_SCHEMA}) checks`;
type Check = Record<
  'kind' | 'owner' | 'name' | 'id' | 'convalidated' | 'definition' | 'comment',
  string
>;

/** Records and drops the constraints, in the transaction that has created the schema. */
export async function withholdChecks(transaction: Queries): Promise<void> {
  const checks = await transaction.rows<keyof Check>(`${CHECKS} WHERE NOT convalidated`);
  await saveValue(
    transaction,
    KEY,
    checks.map(({ id }) => id),
  );
  await drop(transaction, checks);
}

/** Drops the constraints of domains again, before Quorate follows PostgreSQL after a cut-over. */
export async function withholdDomainChecks(quorate: Queries): Promise<void> {
  await drop(quorate, await recorded(quorate, quorate, 'DOMAIN'));
}

/** Adds the missing constraints as PostgreSQL defines them now, and returns their number. It reads no rows. */
export async function addWithheldChecks(
  postgres: Queries,
  quorate: Queries,
  kind: Kind,
): Promise<number> {
  const present = new Set((await recorded(quorate, quorate, kind)).map(({ id }) => id));
  const missing = (await recorded(postgres, quorate, kind)).filter(({ id }) => !present.has(id));
  for (const { owner, name, definition, comment } of missing) {
    await quorate.run(
      `ALTER ${kind} ${owner} ADD CONSTRAINT ${name} ${definition} NOT VALID;
       COMMENT ON CONSTRAINT ${name} ON ${kind === 'DOMAIN' ? kind : ''} ${owner} IS ${comment}`,
    );
  }
  return missing.length;
}

/** Returns those of the recorded constraints that `server` has. */
async function recorded(server: Queries, quorate: Queries, kind: Kind): Promise<Check[]> {
  // A migration that an older release began has no such list.
  const ids = ((await loadValue(quorate, KEY, [])) as string[]).filter((id) => id.startsWith(kind));
  if (ids.length === 0) return [];
  return (await server.rows<keyof Check>(CHECKS)).filter(({ id }) => ids.includes(id));
}

async function drop(quorate: Queries, checks: readonly Check[]): Promise<void> {
  for (const { kind, owner, name } of checks)
    await quorate.run(`ALTER ${kind} ${owner} DROP CONSTRAINT ${name}`);
}
