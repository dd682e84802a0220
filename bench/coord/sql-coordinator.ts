/** The measured operations through Quorate's `coord` extension. Keys are rows of ordinary tables. */
import { QuorateError } from '../../base/errors.ts';
import { sqlOf } from '../driver/database.ts';
import type { DriverSession, Target } from '../driver/target.ts';
import { rangesOf } from '../layouts/layouts.ts';
import type { Field, Session, Statement } from '../workload.ts';
import type { Coordinator, OnFailure, Watcher } from './coordinator.ts';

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

export function sqlCoordinator(target: Target, table: KeyTable, onFailure: OnFailure): Coordinator {
  const opened: Promise<DriverSession>[] = [];
  const connect = (member: number): Promise<DriverSession> => {
    const opening = target.connect(member);
    opened.push(opening);
    return opening;
  };
  return {
    async leaderOf(data) {
      const sql = sqlOf(await connect(0));
      const [range] = await rangesOf(sql, data === 'keys' ? table : 'coord.locks');
      return range?.leader === undefined ? undefined : range.leader - 1;
    },
    async writer(member) {
      const session = await connect(member);
      return (key, value) => session.execute(PUT, [key, value]).then(() => undefined);
    },
    async watch(member, watchers) {
      const session = await connect(member);
      poll(session, table, await valueOf(session, REVISION, []), watchers).catch(onFailure);
    },
    async grantLease(member, ttlSeconds) {
      const session = await connect(member);
      const lease = await valueOf(session, GRANT, [`${ttlSeconds} s`]);
      return {
        lock: async (name) => {
          const token = await valueOf(session, LOCK, [name, lease]);
          const unlock = () =>
            requireTrue(session, UNLOCK, [name, token]).then(() => Number(token) + 1);
          return { revision: Number(token), unlock };
        },
        createKey: (key) => session.execute(PUT_LEASED, [key, lease]),
        renew: () => requireTrue(session, RENEW, [lease]),
        revoke: () => requireTrue(session, REVOKE, [lease]),
      };
    },
    close() {
      for (const each of opened) each.then((session) => session.close()).catch(onFailure);
    },
  };
}

/** Passes events to the watchers until the session is closed, and then rejects. */
async function poll(session: Session, table: KeyTable, from: Field, watchers: readonly Watcher[]) {
  const text = `SELECT revision, op, key->>'key', new->>'value' FROM coord.watch('${table}', after => $1)`;
  const statement = { name: 'watch', text };
  for (let after = from; ;) {
    const { rows } = await session.execute(statement, [after]);
    for (const [revision = null, op, key, text] of rows) {
      after = revision;
      const value = Buffer.from(text ?? '');
      const event = { isDelete: op === 'delete', revision: Number(revision), value };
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
