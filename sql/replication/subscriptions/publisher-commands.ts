/** The commands that subscription statements send to a publisher. Every failure is thrown as a `SqlError`. */
import type { PublisherConnection, PublisherRow } from '../../../base/publishers.ts';
import { PublisherError } from '../../../base/publishers.ts';
import { roleWithOid } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import type { Subscription } from '../../catalog/roles/subscriptions.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import type { SqlState } from '../../errors/sqlstate.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { RelationName } from '../../objects/subscription/subscription-changes.ts';
import { quoteAlways, quoteLiteral } from '../../parser/print/print.ts';
import type { SharedState } from '../../session/node/shared-state.ts';

type Node = Pick<SharedState, 'publishers'>;

export function checkConnectionString({ publishers }: Node, text: string): void {
  try {
    publishers?.check(text);
  } catch (error) {
    throw asSqlError(error);
  }
}

export class PublisherCommands {
  readonly #connection: PublisherConnection;

  private constructor(connection: PublisherConnection) {
    this.#connection = connection;
  }

  /** Aborting the signal closes the connection. */
  static async connect(
    { publishers }: Node,
    { connection, name, owner }: Subscription,
    { roles, signal }: { readonly roles: RolesDescriptor; readonly signal: AbortSignal },
    purpose?: string,
  ): Promise<PublisherCommands> {
    if (publishers === undefined) throw notSupported('this node cannot connect to publishers');
    const user = roleWithOid(roles, owner)?.name ?? '';
    try {
      return new PublisherCommands(
        await publishers.connect(connection, { user, applicationName: name, purpose, signal }),
      );
    } catch (error) {
      throw asSqlError(error);
    }
  }

  close(): void {
    this.#connection.close();
  }

  /** `purpose` completes "could not" in the error message. */
  async query(text: string, purpose: string, mayBlock = false): Promise<readonly PublisherRow[]> {
    try {
      return await this.#connection.query(text, { mayBlock });
    } catch (error) {
      throw asSqlError(error, `could not ${purpose}: `);
    }
  }

  async missingPublications(names: readonly string[]): Promise<string[]> {
    const rows = await this.query(
      `SELECT pubname FROM pg_catalog.pg_publication WHERE pubname IN (${listOf(names)})`,
      'receive list of publications from the publisher',
    );
    return names.filter((name) => !rows.some(([found]) => found === name));
  }

  async tables(publications: readonly string[]): Promise<RelationName[]> {
    const rows = await this.query(
      `SELECT DISTINCT schemaname, tablename FROM pg_catalog.pg_publication_tables
       WHERE pubname IN (${listOf(publications)}) ORDER BY 1, 2`,
      'receive list of replicated tables from the publisher',
    );
    return rows.map(relationNameOf);
  }

  async hasSlot(name: string): Promise<boolean> {
    const rows = await this.query(
      `SELECT 1 FROM pg_catalog.pg_replication_slots WHERE slot_name = ${quoteLiteral(name)}`,
      'receive list of replication slots from the publisher',
    );
    return rows.length > 0;
  }

  async processId(): Promise<number> {
    const [row] = await this.query('SELECT pg_catalog.pg_backend_pid()', 'query the publisher');
    return Number(row?.[0]);
  }

  /** It has no time limit, because PostgreSQL waits for all open transactions that have written something. */
  async createSlot(name: string): Promise<void> {
    await this.query(
      `CREATE_REPLICATION_SLOT ${quoteAlways(name)} LOGICAL pgoutput NOEXPORT_SNAPSHOT`,
      `create replication slot "${name}"`,
      true,
    );
  }

  /** Waits for the slot's consumer to disconnect. */
  async dropSlot(name: string): Promise<void> {
    await this.query(
      `DROP_REPLICATION_SLOT ${quoteAlways(name)} WAIT`,
      `drop replication slot "${name}" on publisher`,
    );
  }

  /** Ends the process if it is still creating the slot. It would not notice a closed connection until it is done. */
  async interruptCreation(name: string, processId: number): Promise<void> {
    await this.query(
      `SELECT pg_catalog.pg_terminate_backend(active_pid) FROM pg_catalog.pg_replication_slots
       WHERE slot_name = ${quoteLiteral(name)} AND active_pid = ${processId}`,
      `interrupt the creation of replication slot "${name}"`,
    );
  }
}

export function relationNameOf([schema, name]: PublisherRow): RelationName {
  return { schema: schema ?? '', name: name ?? '' };
}

function listOf(names: readonly string[]): string {
  return names.map(quoteLiteral).join(', ');
}

function asSqlError(error: unknown, prefix = ''): unknown {
  if (!(error instanceof PublisherError)) return error;
  const { code, message, detail, hint } = error;
  // These classes would tell the client that its own transaction or session has ended.
  const sqlState = /^(40|57)/.test(code) ? SQLSTATE.CONNECTION_FAILURE : (code as SqlState);
  return new SqlError(sqlState, prefix + message, { detail, hint });
}
