/** The calls of the privilege matrix for coordination, replication and backups, each with the rights that it needs. */
import { serialize } from 'pg-protocol';
import type { EtcdApi, EtcdCall, LeaderResponse, LeaseId } from '../../src/app/etcd/etcd-api.ts';
import type { EtcdServices } from '../../src/app/etcd/services/etcd-services.ts';
import { must } from '../../base/assert.ts';
import { bytes, modifiedAt, put, range, remove, watching } from '../support/etcd-requests.ts';
import type { ReplicationConsumer } from '../support/replication-consumer.ts';
import { Received, ROOT, WatchClient } from './etcd-setting.ts';

export type Right =
  | 'login'
  | 'connect'
  | 'coord usage'
  | 'execute'
  | 'select keys'
  | 'insert keys'
  | 'update keys'
  | 'delete keys'
  | 'all keys'
  | 'app usage'
  | 'select table'
  | 'all rows'
  | 'lock names'
  | 'lease owner'
  | 'replication'
  | 'backup'
  | 'superuser';

/** What a call works with. `ann` is the role under test, and has logged in while it had all rights. */
export interface Scene {
  readonly api: EtcdServices;
  readonly ann: EtcdCall;
  /** A name that no other call uses. */
  readonly name: string;
  /** A lease of a role that `ann` is a member of, and one of a superuser. */
  readonly lease: bigint;
  readonly otherLease: bigint;
  readonly tableOid: string;
  /** These return the values of the last result, and throw an error with the SQLSTATE as its `code`. */
  sql(text: string): Promise<string>;
  admin(text: string): Promise<string>;
  /** Opens a replication connection as `ann`. Unlike the other members, it and its result run the simulation. */
  replication(): Promise<ReplicationConsumer>;
  settle<T>(work: T | Promise<T>): Promise<T>;
  pass(ms: number): Promise<void>;
}

/** `begin` runs before a right is taken away. The function that it returns runs afterwards, and fails if refused. */
export interface AccessCall {
  readonly needs: readonly Right[];
  readonly begin: (scene: Scene) => Promise<() => Promise<unknown>>;
}

const ETCD: readonly Right[] = ['login', 'connect', 'coord usage'];
const READ: readonly Right[] = [...ETCD, 'select keys', 'all keys'];
const PUT: readonly Right[] = [...ETCD, 'insert keys', 'update keys', 'all keys'];
const DELETE: readonly Right[] = [...ETCD, 'delete keys', 'all keys'];
const ALL = [...READ, ...PUT, ...DELETE];
const FUNCTION: readonly Right[] = ['coord usage', 'execute'];
const WATCH: readonly Right[] = [...FUNCTION, 'app usage', 'select table', 'all rows'];
const LOCK: readonly Right[] = [...FUNCTION, 'lease owner', 'lock names'];

type Step = (scene: Scene) => unknown;

function call(needs: readonly Right[], run: Step, prepare?: Step): AccessCall {
  return {
    needs,
    async begin(scene) {
      await scene.settle(prepare?.(scene));
      return async () => scene.settle(run(scene));
    },
  };
}

/** A call that is waiting when the right is taken away, and that `wake` then lets finish. */
function waiting(needs: readonly Right[], prepare: Step, run: Step, wake: Step): AccessCall {
  return {
    needs,
    async begin(scene) {
      await scene.settle(prepare(scene));
      const state = { isDone: false };
      const result = Promise.resolve(run(scene)).finally(() => (state.isDone = true));
      result.catch(() => undefined);
      await scene.pass(30);
      if (state.isDone) throw new Error('the call does not wait');
      return async () => {
        await scene.settle(wake(scene));
        return scene.settle(result);
      };
    },
  };
}

function refusal(): Error {
  return Object.assign(new Error('refused'), { code: '42501' });
}

async function requireAnswer(answer: Promise<string[]>): Promise<void> {
  if ((await answer).includes('42501')) throw refusal();
}

const leaderKey = ({ name, lease }: Scene) => ({
  name: bytes(name),
  key: bytes(name),
  rev: 0,
  lease,
});
const candidacy = ({ name }: Scene, lease: bigint) => ({
  name: bytes(name),
  lease,
  value: bytes(''),
});
const campaignAsRoot: Step = (s) => s.api.campaign(candidacy(s, s.otherLease), ROOT);
const resignAsRoot: Step = (s) => s.api.leaseRevoke({ id: s.otherLease }, ROOT);
const takeLock: Step = (s) => s.admin(`SELECT coord.lock('${s.name}', ${s.lease})`);
const lockAsRoot: Step = (s) => s.admin(`SELECT coord.lock('${s.name}', ${s.otherLease})`);
const unlockAsRoot: Step = (s) => s.admin(`SELECT coord.unlock('${s.name}')`);
const insertRow: Step = (s) => s.admin(`INSERT INTO app.t VALUES ('${s.name}')`);
const nothing: Step = () => undefined;
const createSlot = (name: string): string =>
  `SELECT pg_create_logical_replication_slot('${name}', 'test_decoding')`;
const withSlot: Step = (s) => s.admin(createSlot(s.name));

/** The type requires an entry for each call of the API. Status needs only the login, which the server checks. */
const ETCD_CALLS: Readonly<
  Record<Capitalize<Exclude<keyof EtcdApi, 'status'>> | `${string} ${string}`, AccessCall>
> = {
  Range: call(READ, (s) => s.api.range(range(s.name), s.ann)),
  Put: call(PUT, (s) => s.api.put(put(s.name, ''), s.ann)),
  'Put with prev_kv': call([...PUT, ...READ], (s) =>
    s.api.put(put(s.name, '', { prevKv: true }), s.ann),
  ),
  DeleteRange: call(DELETE, (s) => s.api.deleteRange(remove(s.name), s.ann)),
  'DeleteRange with prev_kv': call([...DELETE, ...READ], (s) =>
    s.api.deleteRange(remove(s.name, true), s.ann),
  ),
  // The nested branch does not run.
  Txn: call([...READ, ...DELETE], (s) => {
    const requestTxn = {
      compare: [],
      success: [{ requestDeleteRange: remove(s.name) }],
      failure: [],
    };
    return s.api.txn(
      { compare: [modifiedAt(s.name, 0)], success: [], failure: [{ requestTxn }] },
      s.ann,
    );
  }),
  Compact: call(DELETE, async (s) => {
    const { revision } = (await s.api.put(put(s.name, ''), ROOT)).header;
    return s.api.compact({ revision }, s.ann);
  }),
  LeaseGrant: call(ETCD, (s) => s.api.leaseGrant({ id: 0n, ttl: 1000 }, s.ann)),
  LeaseRevoke: call([...ETCD, 'lease owner'], (s) => s.api.leaseRevoke({ id: s.lease }, s.ann)),
  LeaseLeases: call(ETCD, (s) => s.api.leaseLeases({}, s.ann)),
  LeaseTimeToLive: call([...READ, 'lease owner'], (s) =>
    s.api.leaseTimeToLive({ id: s.lease, keys: true }, s.ann),
  ),
  Lock: call(ALL, (s) => s.api.lock(candidacy(s, s.lease), s.ann)),
  Campaign: call(ALL, (s) => s.api.campaign(candidacy(s, s.lease), s.ann)),
  Unlock: call(DELETE, (s) => s.api.unlock({ key: bytes(s.name) }, s.ann)),
  Leader: call(READ, (s) => s.api.leader({ name: bytes(s.name) }, s.ann), campaignAsRoot),
  Proclaim: call([...READ, ...PUT], (s) =>
    s.api.proclaim({ leader: leaderKey(s), value: bytes('') }, s.ann),
  ),
  Resign: call([...READ, ...DELETE], (s) => s.api.resign({ leader: leaderKey(s) }, s.ann)),
  'a waiting Lock': waiting(
    ALL,
    campaignAsRoot,
    (s) => s.api.lock(candidacy(s, s.lease), s.ann),
    resignAsRoot,
  ),
  'a waiting Campaign': waiting(
    ALL,
    campaignAsRoot,
    (s) => s.api.campaign(candidacy(s, s.lease), s.ann),
    resignAsRoot,
  ),
  Watch: {
    needs: READ,
    async begin(s) {
      const watch = new WatchClient(s.api, s.ann);
      await s.settle(watch.ask({ createRequest: watching(s.name) }));
      return async () => {
        await s.settle(s.api.put(put(s.name, ''), ROOT));
        await s.pass(30);
        if (watch.events.length === 0 && watch.last.canceled === true) throw refusal();
        must(watch.events[0]);
      };
    },
  },
  Observe: {
    needs: READ,
    async begin(s) {
      const leaders = new Received<LeaderResponse>();
      const observing = s.api.observe(leaders, s.ann).onRequest({ name: bytes(s.name) });
      Promise.resolve(observing).catch((error: unknown) => leaders.end(error));
      await s.pass(30);
      return async () => {
        await s.settle(campaignAsRoot(s));
        await s.pass(30);
        if (leaders.all.length === 0) throw leaders.ended?.error;
      };
    },
  },
  LeaseKeepAlive: {
    needs: [...ETCD, 'lease owner'],
    async begin(s) {
      const renewals = new Received<LeaseId>();
      const stream = s.api.leaseKeepAlive(renewals, s.ann);
      const renew = async (): Promise<void> => {
        await s.settle(stream.onRequest({ id: s.lease }));
        await s.pass(30);
      };
      await renew();
      return async () => {
        await renew();
        if (renewals.all.length < 2) throw renewals.ended?.error;
      };
    },
  },
};

const COORD_CALLS: Readonly<Record<string, AccessCall>> = {
  grant_lease: call(FUNCTION, (s) => s.sql(`SELECT coord.grant_lease('1 h')`)),
  renew_lease: call([...FUNCTION, 'lease owner'], (s) =>
    s.sql(`SELECT coord.renew_lease(${s.lease})`),
  ),
  revoke_lease: call([...FUNCTION, 'lease owner'], (s) =>
    s.sql(`SELECT coord.revoke_lease(${s.lease})`),
  ),
  try_lock: call(LOCK, (s) => s.sql(`SELECT coord.try_lock('${s.name}', ${s.lease})`)),
  unlock: call(LOCK, (s) => s.sql(`SELECT coord.unlock('${s.name}')`), takeLock),
  fence: call([...FUNCTION, 'lease owner'], async (s) =>
    s.sql(`SELECT coord.fence('${s.name}', ${String(await takeLock(s))})`),
  ),
  next: call(FUNCTION, (s) => s.sql(`SELECT coord.next('${s.name}')`)),
  name_transaction: call(FUNCTION, (s) => s.sql(`SELECT coord.name_transaction('${s.name}')`)),
  transaction_outcome: call(FUNCTION, (s) =>
    s.sql(`SELECT coord.transaction_outcome('${s.name}')`),
  ),
  revision: call(FUNCTION, (s) => s.sql('SELECT coord.revision()')),
  last_revision: call(FUNCTION, (s) => s.sql('SELECT coord.last_revision()')),
  'the table of outcomes': call(['coord usage'], (s) => s.sql('TABLE coord.outcomes')),
  'a waiting lock': waiting(
    LOCK,
    lockAsRoot,
    (s) => s.sql(`SELECT coord.lock('${s.name}', ${s.lease})`),
    unlockAsRoot,
  ),
  'a long poll for a lock': waiting(
    LOCK,
    lockAsRoot,
    (s) => s.sql(`SELECT coord.lock('${s.name}', ${s.lease}, timeout => '1 h')`),
    unlockAsRoot,
  ),
};

const TABLE_ARGUMENTS: Readonly<Record<string, (scene: Scene) => string>> = {
  name: () => `'app.t'`,
  OID: ({ tableOid }) => `${tableOid}::oid`,
  'an array of regclass': ({ tableOid }) => `ARRAY[${tableOid}]::regclass[]`,
};

const WATCH_CALLS = Object.entries(TABLE_ARGUMENTS).flatMap(
  ([how, table]): [string, AccessCall][] => {
    const watch =
      (timeout: number): Step =>
      (s) =>
        s.sql(
          `SELECT * FROM coord.watch(${table(s)}, timeout => ${timeout}, prefix => '${s.name}')`,
        );
    return [
      [`watch by ${how}`, call(WATCH, watch(0))],
      [`a waiting watch by ${how}`, waiting(WATCH, nothing, watch(3600), insertRow)],
    ];
  },
);

const SLOT_CALLS: Readonly<Record<string, AccessCall>> = {
  'creating a slot': call(['replication'], (s) => s.sql(createSlot(s.name))),
  'reading a slot': call(
    ['replication'],
    (s) => s.sql(`SELECT pg_logical_slot_peek_changes('${s.name}', NULL, NULL)`),
    withSlot,
  ),
  'advancing a slot': call(
    ['replication'],
    (s) => s.sql(`SELECT pg_replication_slot_advance('${s.name}', pg_current_wal_lsn())`),
    withSlot,
  ),
  'copying a slot': call(
    ['replication'],
    (s) => s.sql(`SELECT pg_copy_logical_replication_slot('${s.name}', '${s.name}copy')`),
    withSlot,
  ),
  'dropping a slot': call(
    ['replication'],
    (s) => s.sql(`SELECT pg_drop_replication_slot('${s.name}')`),
    withSlot,
  ),
  'a replication command': {
    needs: ['replication'],
    async begin(s) {
      const consumer = await s.replication();
      return () => requireAnswer(consumer.query('IDENTIFY_SYSTEM'));
    },
  },
  'a running stream': {
    needs: ['replication'],
    async begin(s) {
      await s.settle(withSlot(s));
      const consumer = await s.replication();
      await consumer.query(`START_REPLICATION SLOT ${s.name} LOGICAL 0/0`);
      return async () => {
        await s.settle(insertRow(s));
        await s.pass(200);
        if (consumer.changes.some(({ text }) => text.includes(s.name))) return;
        await requireAnswer(consumer.request());
        throw new Error('the stream neither sent the change nor failed');
      };
    },
  },
  'a waiting DROP_REPLICATION_SLOT': {
    needs: ['replication'],
    async begin(s) {
      const [holder, dropper] = [await s.replication(), await s.replication()];
      await s.settle(withSlot(s));
      await holder.query(`START_REPLICATION SLOT ${s.name} LOGICAL 0/0`);
      // A stalled stream sends nothing, and so keeps its slot.
      holder.isStalled = true;
      await s.settle(insertRow(s));
      await s.pass(200);
      dropper.send(serialize.query(`DROP_REPLICATION_SLOT ${s.name} WAIT`));
      await s.pass(30);
      return () => {
        holder.disconnect();
        return requireAnswer(dropper.request());
      };
    },
  },
};

const BACKUP_STATEMENTS: readonly (readonly [Right, string])[] = [
  ['backup', 'SHOW BACKUP JOBS'],
  ['backup', `BACKUP TO 'file:nightly'`],
  ['backup', `SHOW BACKUPS IN 'file:nightly'`],
  ['backup', `VERIFY BACKUP 'file:nightly'`],
  ['superuser', `BACKUP TO 'file:elsewhere'`],
  ['superuser', `CANCEL BACKUP 'file:nightly'`],
  ['superuser', `RESTORE DATABASE quorate AS copy FROM 'file:nightly'`],
  ['superuser', `SHOW BACKUP TABLES IN 'file:nightly'`],
  ['superuser', `RESTORE TABLE app.t AS app.copy FROM 'file:nightly'`],
];

export const ACCESS_CALLS: readonly (readonly [string, AccessCall])[] = [
  ...Object.entries({ ...ETCD_CALLS, ...COORD_CALLS, ...SLOT_CALLS }),
  ...WATCH_CALLS,
  ...BACKUP_STATEMENTS.map(([right, text]) => [text, call([right], (s) => s.sql(text))] as const),
];
