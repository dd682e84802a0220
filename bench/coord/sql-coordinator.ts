/** The measured operations through Quorate's `coord` extension. Keys are rows of ordinary tables. */
import { QuorateError } from '../../base/errors.ts';
import type { DriverSession, Target } from '../driver/target.ts';
import type { Field, Session, Statement } from '../workload.ts';
import type { Contender, Coordinator, Lease, OnFailure, Watcher, Write } from './coordinator.ts';
import { MEMBERS } from './coordinator.ts';

/** The table that is watched. Leased keys have their own, so that other writes do not pay for the foreign key. */
export type KeyTable = 'bench_keys' | 'bench_leased';

export const SQL_SCHEMA = [
  'CREATE EXTENSION IF NOT EXISTS coord',
  'CREATE TABLE bench_keys (key text PRIMARY KEY, value text)',
  'CREATE TABLE bench_leased (key text PRIMARY KEY, lease bigint REFERENCES coord.leases ON DELETE CASCADE)',
  'CREATE INDEX ON bench_leased (lease)',
];

const PUT = {
  name: 'put',
  text: 'INSERT INTO bench_keys VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = excluded.value',
};
const PUT_LEASED = { name: 'put_leased', text: 'INSERT INTO bench_leased VALUES ($1, $2)' };
const REVISION = { name: 'revision', text: 'SELECT coord.revision()' };
const GRANT = { name: 'grant', text: 'SELECT coord.grant_lease($1)' };
const RENEW = { name: 'renew', text: 'SELECT coord.renew_lease($1)' };
const REVOKE = { name: 'revoke', text: 'SELECT coord.revoke_lease($1)' };
const LOCK = { name: 'lock', text: 'SELECT coord.lock($1, $2)' };
const UNLOCK = { name: 'unlock', text: 'SELECT coord.unlock($1, $2)' };

export class SqlCoordinator implements Coordinator {
  readonly #target: Target;
  readonly #table: KeyTable;
  readonly #onFailure: OnFailure;
  readonly #opened: Promise<DriverSession>[] = [];

  constructor(target: Target, table: KeyTable, onFailure: OnFailure) {
    this.#table = table;
    this.#target = target;
    this.#onFailure = onFailure;
  }

  async leaderOf(data: 'keys' | 'locks'): Promise<number | undefined> {
    const table = data === 'keys' ? this.#table : 'coord.locks';
    const [ranges] = await (await this.#connect(0)).query(`SHOW RANGES FROM TABLE ${table}`);
    const [, , , nodeId] = ranges?.rows[0] ?? [];
    return Number(nodeId) > 0 ? Number(nodeId) - 1 : undefined;
  }

  async writer(member: number): Promise<Write> {
    const session = await this.#connect(member);
    return (key, value) => session.execute(PUT, [key, value]).then(() => undefined);
  }

  async watch(member: number, watchers: readonly Watcher[]): Promise<void> {
    const session = await this.#connect(member);
    const from = await valueOf(session, REVISION, []);
    poll(session, this.#table, from, watchers).catch(this.#onFailure);
  }

  async contender(member: number, lockName: string, ttlSeconds: number): Promise<Contender> {
    const session = await this.#connect(member);
    const lease = await valueOf(session, GRANT, [`${ttlSeconds} s`]);
    return {
      lock: async () => {
        const token = await valueOf(session, LOCK, [lockName, lease]);
        const unlock = async (): Promise<number> => {
          await requireTrue(session, UNLOCK, [lockName, token]);
          return Number(token) + 1;
        };
        return { revision: Number(token), unlock };
      },
      revokeLease: () => requireTrue(session, REVOKE, [lease]),
    };
  }

  async leasedKey(member: number, key: string, ttlSeconds: number): Promise<Lease> {
    const session = await this.#connect(member);
    const lease = await valueOf(session, GRANT, [`${ttlSeconds} s`]);
    await session.execute(PUT_LEASED, [key, lease]);
    return { renew: () => requireTrue(session, RENEW, [lease]) };
  }

  close(): void {
    for (const opening of this.#opened) {
      opening.then((session) => session.close()).catch(this.#onFailure);
    }
  }

  #connect(member: number): Promise<DriverSession> {
    const opening = this.#target.connect(member, MEMBERS);
    this.#opened.push(opening);
    return opening;
  }
}

/** Passes events to the watchers until the session is closed, and then rejects. */
async function poll(
  session: Session,
  table: KeyTable,
  from: Field,
  watchers: readonly Watcher[],
): Promise<never> {
  const text = `SELECT revision, op, key->>'key', new->>'value' FROM coord.watch('${table}', after => $1)`;
  const statement = { name: 'watch', text };
  for (let after = from; ;) {
    const { rows } = await session.execute(statement, [after]);
    for (const [revision = null, op, key, value] of rows) {
      after = revision;
      const event = {
        isDelete: op === 'delete',
        revision: Number(revision),
        value: Buffer.from(value ?? ''),
      };
      for (const watcher of watchers) if (watcher.key === key) watcher.onEvent(event);
    }
  }
}

async function valueOf(session: Session, statement: Statement, values: Field[]): Promise<Field> {
  return (await session.execute(statement, values)).rows[0]?.[0] ?? null;
}

async function requireTrue(session: Session, statement: Statement, values: Field[]): Promise<void> {
  if ((await valueOf(session, statement, values)) !== 't')
    throw new QuorateError('bench', `"${statement.text}" did not return true`);
}
