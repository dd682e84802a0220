/**
 * Names a transaction, and asks for its outcome. A name belongs to a role and to one `coord.outcomes` table, and a
 * question anywhere else would be answered with `aborted`. So both are recorded by OID when the name is given, and the
 * question is only asked where they match. The statements do not depend on the settings of a pooled connection.
 */
import { onAnyConnection, type Connection } from './connection.ts';
import { CoordError, SQLSTATE } from './errors.ts';
import type { CallOptions, Pool } from './types.ts';

const OUTCOME_WAIT_MS = 30_000;

const ROLE = "pg_catalog.current_setting('role_oid')::pg_catalog.oid";
const TABLE = "pg_catalog.to_regclass('coord.outcomes')::pg_catalog.oid";

const NAME = `
  SELECT coord.name_transaction($1)::pg_catalog.text, ${ROLE}::pg_catalog.text, ${TABLE}::pg_catalog.text,
    pg_catalog.pg_backend_pid()::pg_catalog.text, pg_catalog.extract('epoch', pg_catalog.now())::pg_catalog.text`;
const BECOME = `
  SELECT set_config('role', rolname::text, true) FROM pg_roles WHERE oid = $1::oid AND oid IS DISTINCT FROM ${ROLE}`;
const ASK = `
  SELECT CASE WHEN ${ROLE} = $2::oid AND ${TABLE} = $3::oid
    THEN coord.transaction_outcome($1, to_timestamp($4::float8)) END`;

export interface NamedTransaction {
  readonly id: string;
  readonly roleOid: string | null;
  readonly tableOid: string | null;
  readonly pid: string;
  /** Unix time in seconds, on the server's clock. */
  readonly startedAt: string;
}

export async function nameTransaction(connection: Connection): Promise<NamedTransaction> {
  const id = crypto.randomUUID();
  const { rows } = await connection.ask(NAME, [id]);
  const [, roleOid = null, tableOid = null, pid, startedAt] = rows[0] ?? [];
  return { id, roleOid, tableOid, pid: String(pid), startedAt: String(startedAt) };
}

/** The caller's signal does not cancel the question, because a rejection must mean that nothing was committed. */
export async function hasCommitted(
  pool: Pool,
  named: NamedTransaction,
  onRetry: CallOptions['onRetry'],
): Promise<boolean> {
  const options = { signal: AbortSignal.timeout(OUTCOME_WAIT_MS), onRetry };
  try {
    return await onAnyConnection(pool, options, (connection) => askFor(connection, named));
  } catch (error) {
    const question = `coord.transaction_outcome('${named.id}') as the role with OID ${named.roleOid}`;
    const message = `the outcome of the transaction is not known; ask for it with ${question}`;
    throw new CoordError(SQLSTATE.OUTCOME_UNKNOWN, message, error);
  }
}

/** The rollback at the connection's release restores its settings, and does not undo the answer. */
async function askFor(connection: Connection, named: NamedTransaction): Promise<boolean> {
  const { id, roleOid, tableOid, startedAt } = named;
  await connection.beginAsLogin('READ WRITE');
  await connection.ask(BECOME, [roleOid]);
  const { rows } = await connection.ask(ASK, [id, roleOid, tableOid, startedAt]);
  const outcome = rows[0]?.[0];
  if (outcome === 'committed' || outcome === 'aborted') return outcome === 'committed';
  throw new Error("the transaction's role or the extension coord has been dropped");
}
