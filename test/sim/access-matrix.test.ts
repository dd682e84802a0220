/**
 * Tests every call of access-calls.ts against every way to take a right away. A call must be refused if it needs that
 * right, and must succeed otherwise. All calls begin while the role still has every right, so sessions, streams and
 * waits date from before the change.
 */
import { expect, it } from 'vitest';
import { FUNCTIONS } from '../../sql/coord-extension/all-functions.ts';
import { must } from '../../base/assert.ts';
import { ReplicationConsumer } from '../support/replication-consumer.ts';
import { ACCESS_CALLS, type Right, type Scene } from './access-calls.ts';
import { callBy, EtcdSetting } from './etcd-setting.ts';
import type { Client } from './setting.ts';

/** The privileges go to PUBLIC, because a dropped role must lose those too. */
const SCHEMA = `
  CREATE ROLE owners LOGIN; CREATE ROLE ann LOGIN REPLICATION IN ROLE owners;
  CREATE SCHEMA app; CREATE TABLE app.t (name text PRIMARY KEY);
  GRANT USAGE ON SCHEMA coord, app TO PUBLIC;
  GRANT SELECT, INSERT, UPDATE, DELETE ON coord.kv, app.t TO PUBLIC;
  GRANT EXECUTE ON FUNCTION pg_backup_start TO PUBLIC`;

const DENIALS: readonly (readonly [Right | 'nothing' | 'everything', string])[] = [
  ['nothing', 'ALTER ROLE ann RENAME TO anna; CREATE ROLE ann'],
  ['everything', 'DROP ROLE ann'],
  ['everything', 'DROP ROLE ann; CREATE ROLE ann LOGIN SUPERUSER'],
  ['login', 'ALTER ROLE ann NOLOGIN'],
  ['connect', 'REVOKE CONNECT ON DATABASE quorate FROM PUBLIC'],
  ['coord usage', 'REVOKE USAGE ON SCHEMA coord FROM PUBLIC'],
  ['execute', 'REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA coord FROM PUBLIC'],
  ['select keys', 'REVOKE SELECT ON coord.kv FROM PUBLIC'],
  ['insert keys', 'REVOKE INSERT ON coord.kv FROM PUBLIC'],
  ['update keys', 'REVOKE UPDATE ON coord.kv FROM PUBLIC'],
  ['delete keys', 'REVOKE DELETE ON coord.kv FROM PUBLIC'],
  ['all keys', 'ALTER TABLE coord.kv ENABLE ROW LEVEL SECURITY'],
  ['app usage', 'REVOKE USAGE ON SCHEMA app FROM PUBLIC'],
  ['select table', 'REVOKE SELECT ON app.t FROM PUBLIC'],
  ['all rows', 'ALTER TABLE app.t ENABLE ROW LEVEL SECURITY'],
  ['lock names', 'ALTER TABLE coord.locks ENABLE ROW LEVEL SECURITY'],
  ['lease owner', 'REVOKE owners FROM ann'],
  ['replication', 'ALTER ROLE ann NOREPLICATION'],
  ['backup', 'REVOKE EXECUTE ON FUNCTION pg_backup_start FROM PUBLIC'],
];

/** Only a sample of the calls that a denial must not affect runs, to keep the test short. */
const SAMPLE_STEP = 5;

async function ask(client: Client, text: string): Promise<string> {
  const answer = await client.run(text);
  if (/^\w{5}$/.test(answer) && /\d/.test(answer))
    throw Object.assign(new Error(text), { code: answer });
  return answer.replace(/^SELECT \d+ ?/, '');
}

/** Returns a function that makes the scene of one call. */
async function start(etcd: EtcdSetting): Promise<(name: string) => Promise<Scene>> {
  const { setting } = etcd;
  const api = etcd.at(1);
  await etcd.put(1, '~', '');
  let processId = 1000;
  const connect = (user: string): Promise<Client> =>
    etcd.settle(setting.connect(1, 'quorate', user, ++processId));
  const root = await connect('postgres');
  const admin = (text: string): Promise<string> => ask(root, text);
  await etcd.settle(admin(SCHEMA));
  await etcd.settle(admin(`BACKUP TO 'file:nightly'`));
  const oids = `SELECT 'ann'::regrole::oid, 'owners'::regrole::oid, 'app.t'::regclass::oid`;
  const [annOid, ownersOid, tableOid = ''] = (await etcd.settle(admin(oids))).split(' ');
  const grant = async (roleOid?: number): Promise<bigint> =>
    (await etcd.settle(api.leaseGrant({ id: 0n, ttl: 1000 }, callBy(roleOid)))).id;
  return async (name) => {
    const session = await connect('ann');
    return {
      api,
      ann: callBy(Number(annOid)),
      name,
      lease: await grant(Number(ownersOid)),
      otherLease: await grant(),
      tableOid,
      sql: (text) => ask(session, text),
      admin,
      async replication() {
        const consumer = new ReplicationConsumer(setting.world, must(setting.cluster.at(1).node));
        expect(await consumer.login({ user: 'ann' })).toEqual([]);
        return consumer;
      },
      settle: (work) => etcd.settle(work),
      pass: (ms) => etcd.pass(ms),
    };
  };
}

function verdictOf(error: unknown): string {
  const { code, status } = (error ?? {}) as { code?: string; status?: string };
  return code === '42501' || status === 'PERMISSION_DENIED'
    ? 'refused'
    : `${code} ${String(error)}`;
}

it.each(DENIALS)('refuses the calls that need %s after %s', async (right, denial) => {
  const etcd = await EtcdSetting.start({}, 1);
  const sceneOf = await start(etcd);
  const begun = [];
  for (const [i, [name, { needs, begin }]] of ACCESS_CALLS.entries()) {
    const isNeeded =
      right === 'everything' || needs.some((each) => each === right || each === 'superuser');
    if (!isNeeded && right !== 'nothing' && i % SAMPLE_STEP !== 0) continue;
    begun.push({ name, isNeeded, finish: await begin(await sceneOf(`call_${i}_`)) });
  }
  expect((await etcd.sql(denial)).join()).toMatch(/^[A-Z]/);
  const wrong: string[] = [];
  for (const { name, isNeeded, finish } of begun) {
    const verdict = await finish().then(() => 'allowed', verdictOf);
    if (verdict !== (isNeeded ? 'refused' : 'allowed')) wrong.push(`${name}: ${verdict}`);
  }
  expect(wrong).toEqual([]);
});

it('has a call for every function of the extension', () => {
  const symbols = FUNCTIONS.map(({ symbol }) => symbol);
  const words = ACCESS_CALLS.flatMap(([name]) => name.split(' '));
  expect(words).toEqual(expect.arrayContaining(symbols));
  expect(symbols).toContain('watch');
});
