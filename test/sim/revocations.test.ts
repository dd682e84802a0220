/**
 * Tests ACCESS-1: a statement that begins after a revocation has returned cannot use the old rights, even on a node
 * that has received no message since before the revocation.
 */
import { describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { AccessExecutor } from '../../cluster/gateway/access/access-executor.ts';
import { CatalogCache } from '../../sql/catalog/store/catalog-cache.ts';
import { NodeRoles } from '../../sql/catalog/store/node-roles.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import {
  AS_BOB,
  MEMBERSHIP,
  REVOKE,
  runUnnoticed,
  withoutInvalidations,
} from './mutants/access.ts';
import { Stage, increment, read } from './mutants/stage.ts';
import { LEFT } from './reshaping.ts';
import { nodeId } from '../../base/ids.ts';
import type { EtcdCall } from '../../src/app/etcd/etcd-api.ts';
import { put, range, remove, watching } from '../support/etcd-requests.ts';
import { ReplicationConsumer } from '../support/replication-consumer.ts';
import { EtcdSetting, callBy } from './etcd-setting.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { simulate } from '../../src/app/sim/simulation.ts';
import { privileges } from '../../src/app/sim/workloads/privileges.ts';
import type { Workload } from '../../src/app/sim/workload.ts';
import { SchemaInvalidations } from '../../cluster/gateway/schema-invalidations.ts';

const DENIED = '42501';
const SECRET = 'UPDATE t SET n = 7';
const ROWS = "SELECT string_agg(id || ':' || n, ' ' ORDER BY id) FROM t";
const UNTOUCHED = '-1:7 1:7 2:7 101:7 102:7';

async function start(nodes: number, ...setUp: string[]): Promise<Stage> {
  const stage = await Stage.start(nodes);
  await stage.leadEverything(1);
  await stage.sql(1, ...setUp);
  return stage;
}

/** Each list is one session's last statements. Every route of a statement occurs. */
const USES: readonly (readonly string[])[] = [
  [read(1)],
  ['SELECT sum(n) FROM t WHERE id BETWEEN 1 AND 2'],
  ['SELECT sum(n) FROM t'],
  ['EXECUTE lookup(101)'],
  ['COPY t TO STDOUT'],
  ['SELECT total()'],
  [`${increment(2)} RETURNING n`],
  [increment(1, 101)],
  ['INSERT INTO t VALUES (3, 0)'],
  ['INSERT INTO t VALUES (4, 0), (104, 0)'],
  ['DELETE FROM t WHERE id = 102'],
  ['BEGIN', read(1)],
  ['BEGIN', `${read(-1)} FOR UPDATE`],
  ['BEGIN', 'DECLARE c CURSOR FOR TABLE t', 'FETCH ALL FROM c'],
  ['CREATE TEMP TABLE copied AS TABLE t'],
];
const TOTAL = `CREATE FUNCTION total() RETURNS bigint LANGUAGE plpgsql
  AS 'BEGIN RETURN (SELECT sum(n) FROM t); END'`;

const REVOCATIONS: readonly (readonly [granted: string, revoked: string])[] = [
  [MEMBERSHIP, REVOKE],
  [MEMBERSHIP, 'ALTER ROLE bob NOINHERIT'],
  ['CREATE ROLE bob SUPERUSER', 'ALTER ROLE bob NOSUPERUSER'],
  ['CREATE ROLE bob IN ROLE pg_read_all_data, pg_write_all_data', 'DROP ROLE bob'],
  ['CREATE ROLE bob; GRANT ALL ON t TO bob', 'REVOKE ALL ON t FROM bob'],
  ['CREATE ROLE bob; ALTER TABLE t OWNER TO bob', 'ALTER TABLE t OWNER TO postgres'],
  ['CREATE ROLE bob; GRANT ALL ON t TO bob', 'REVOKE USAGE ON SCHEMA public FROM PUBLIC'],
  [
    'CREATE ROLE bob BYPASSRLS; GRANT ALL ON t TO bob; ALTER TABLE t ENABLE ROW LEVEL SECURITY',
    'ALTER ROLE bob NOBYPASSRLS',
  ],
  ['CREATE ROLE bob; GRANT ALL ON t TO bob', 'ALTER TABLE t ENABLE ROW LEVEL SECURITY'],
];

describe.each([3, 5])('the last of %i nodes', (nodes) => {
  it.each(REVOCATIONS)('enforces the end of "%s" by "%s"', async (granted, revoked) => {
    const stage = await start(nodes, granted, TOTAL);
    const sessions = [];
    for (const texts of USES) {
      const bob = await stage.connect(nodes, AS_BOB, 'SET row_security = off');
      await bob.run('PREPARE lookup AS SELECT n FROM t WHERE id = $1');
      // This caches the plan, and shows that the statements were allowed.
      expect(await bob.run('BEGIN', ...texts), texts.join()).not.toMatch(/^\d\w{4}$/);
      await bob.run('ROLLBACK');
      sessions.push({ bob, texts });
    }
    await runUnnoticed(stage, revoked, SECRET);
    const results = await stage.finish(
      Promise.all(sessions.map(({ bob, texts }) => bob.send(...texts))),
    );
    // Without USAGE on its schema, a name does not resolve.
    const refusals = /SCHEMA|DROP/.test(revoked) ? /^(42P01|42883)$/ : /^42501$/;
    for (const [i, result] of results.entries())
      expect.soft(result, USES[i]?.join('; ')).toMatch(refusals);
    for (const { bob } of sessions) await bob.run('ROLLBACK');
    expect(await stage.sql(1, ROWS)).toBe(UNTOUCHED);
    expect(stage.cluster.fatal).toEqual([]);
  });
});

describe('a node that has missed a revocation', () => {
  const THROUGH = `CREATE ROLE hr; CREATE ROLE keeper IN ROLE hr; CREATE ROLE bob; GRANT ALL ON t TO hr;
    CREATE VIEW v AS TABLE t; ALTER VIEW v OWNER TO keeper; GRANT SELECT ON v TO bob;
    ${TOTAL} SECURITY DEFINER; ALTER FUNCTION total OWNER TO keeper`;

  it.each(
    [
      [THROUGH, 'REVOKE hr FROM keeper', 'SELECT n FROM v WHERE id = 1'],
      [THROUGH, 'REVOKE hr FROM keeper', 'SELECT total()'],
      [THROUGH, 'REVOKE SELECT ON v FROM bob', 'SELECT n FROM v WHERE id = 1'],
      [THROUGH, 'REVOKE EXECUTE ON FUNCTION total FROM PUBLIC', 'SELECT total()'],
      [
        'CREATE ROLE bob; GRANT SELECT (id, n) ON t TO bob',
        'REVOKE SELECT (n) ON t FROM bob',
        read(1),
      ],
      [`${MEMBERSHIP}; CREATE SEQUENCE s; GRANT ALL ON s TO hr`, REVOKE, "SELECT nextval('s')"],
      [
        `${MEMBERSHIP}; CREATE SEQUENCE s; GRANT ALL ON s TO hr`,
        REVOKE,
        'SELECT last_value FROM s',
      ],
      [
        'CREATE ROLE bob; CREATE SEQUENCE s; GRANT ALL ON s TO bob',
        'REVOKE ALL ON s FROM bob',
        "SELECT nextval('s')",
      ],
      [
        'CREATE ROLE bob; CREATE SEQUENCE s; GRANT ALL ON s TO bob',
        'REVOKE ALL ON s FROM bob',
        'SELECT last_value FROM s',
      ],
      [
        'CREATE ROLE bob SUPERUSER',
        'ALTER ROLE bob NOSUPERUSER',
        `ALTER RANGE ${LEFT} TRANSFER LEADER TO 1`,
      ],
      ['CREATE ROLE bob SUPERUSER', 'ALTER ROLE bob NOSUPERUSER', 'ALTER ROLE bob SUPERUSER'],
      ['CREATE ROLE bob SUPERUSER', 'ALTER ROLE bob NOSUPERUSER', 'SELECT count(*) FROM pg_authid'],
      [
        "CREATE ROLE bob REPLICATION; SELECT pg_create_logical_replication_slot('s', 'test_decoding')",
        'ALTER ROLE bob NOREPLICATION',
        "SELECT count(*) FROM pg_logical_slot_peek_changes('s', NULL, NULL)",
      ],
    ].map(([granted = '', revoked = '', text = '']) => ({ granted, revoked, text })),
  )('refuses "$text" after "$revoked"', async ({ granted, revoked, text }) => {
    const stage = await start(3, ...granted.split(/; (?=SELECT pg_)/));
    const bob = await stage.connect(3, AS_BOB, text);
    await runUnnoticed(stage, revoked, SECRET);
    expect(await stage.finish(bob.send(text))).toBe(DENIED);
  });

  it.each([REVOKE, 'REVOKE ALL ON s FROM hr'])(
    'does not set a sequence after "%s"',
    async (revoked) => {
      const stage = await start(3, MEMBERSHIP, 'CREATE SEQUENCE s; GRANT ALL ON s TO hr');
      const bob = await stage.connect(3, AS_BOB, "SELECT setval('s', 5)");
      await runUnnoticed(stage, revoked);
      // A statement that calls setval() is not retried.
      expect(await stage.finish(bob.send("SELECT setval('s', 99)"))).toBe('40001');
      expect(await bob.run("SELECT setval('s', 99)")).toBe(DENIED);
      expect(await stage.sql(1, 'SELECT last_value FROM s')).toBe('5');
    },
  );

  it('refuses pipelined statements', async () => {
    const stage = await start(3, MEMBERSHIP);
    const { world, cluster } = stage;
    const sends = [];
    for (const text of ['SELECT n FROM t WHERE id = $1', 'UPDATE t SET n = n + 1 WHERE id = $1']) {
      const bob = await world.settle(SimClient.connect(world, cluster, 3, [DENIED]));
      await world.settle(bob.query(AS_BOB));
      const send = () => bob.pipeline({ name: 'p', text }, [[1], [2]]);
      await world.settle(send());
      sends.push(send);
    }
    await runUnnoticed(stage, REVOKE, SECRET);
    const outcomes = await stage.finish(Promise.all(sends.map((send) => send())));
    expect(outcomes.flat()).toMatchObject(Array(4).fill({ kind: 'fail', sqlState: DENIED }));
    expect(await stage.sql(1, ROWS)).toBe(UNTOUCHED);
  });

  it('does not let a lock move an older snapshot past it', async () => {
    const stage = await start(3, MEMBERSHIP);
    const bob = await stage.connect(3, AS_BOB, 'BEGIN', 'SELECT count(*) FROM pg_class');
    await runUnnoticed(stage, REVOKE, SECRET);
    expect(await stage.finish(bob.send(`${read(1)} FOR UPDATE`))).toBe(DENIED);
  });

  it.each([read(1), 'SELECT max(n) FROM t WHERE id BETWEEN 1 AND 2'])(
    'refuses "%s" in a block whose snapshot is ahead of the other clocks',
    async (text) => {
      const stage = await start(5, MEMBERSHIP);
      const bob = await stage.connect(5, AS_BOB, text, 'BEGIN');
      // A gather can return a clock that no majority has seen, so that later commits lie below the snapshot.
      vi.spyOn(AccessExecutor.prototype, 'open').mockImplementationOnce(() => {
        stage.holdLinks([5], [1, 2, 3, 4]);
        return stage.leap(5);
      });
      expect(await bob.run("SELECT pg_export_snapshot() > ''")).toBe('t');
      await runUnnoticed(stage, REVOKE, SECRET);
      // A transaction that has exported its snapshot cannot be replayed.
      expect(await stage.finish(bob.send(text))).toBe('40001');
    },
  );

  it('takes the privileges from a role that was assumed meanwhile', async () => {
    const stage = await start(3, MEMBERSHIP);
    const bob = await stage.connect(3, AS_BOB);
    await runUnnoticed(stage, REVOKE, SECRET);
    expect(await bob.run('SET ROLE hr')).toBe('SET');
    const query = 'SELECT n FROM public.t WHERE id = 1';
    expect(await stage.finish(bob.send(query))).toBe(DENIED);
    expect(await bob.run(query)).toBe(DENIED);
    expect(await bob.run('RESET ROLE', 'SELECT current_user')).toBe('bob');
  });

  it('refuses a read of a time after the revocation', async () => {
    const stage = await start(3, MEMBERSHIP);
    const bob = await stage.connect(3, AS_BOB, read(1));
    await runUnnoticed(stage, REVOKE, SECRET);
    await stage.world.run(100);
    expect(
      await stage.finish(bob.send(read(1).replace('WHERE', "AS OF SYSTEM TIME '-1 ms' WHERE"))),
    ).toBe(DENIED);
  });

  it('learns of it when a statement that changes nothing is repeated', async () => {
    const stage = await start(3, MEMBERSHIP);
    const bob = await stage.connect(3, AS_BOB, read(1));
    // The first gateway fails between its commit and the publication.
    vi.spyOn(stage.at.node(1).kv.revocations, 'publish').mockResolvedValueOnce();
    await runUnnoticed(stage, REVOKE, REVOKE, SECRET);
    expect(await stage.finish(bob.send(read(1)))).toBe(DENIED);
  });

  it('revokes a privilege whose GRANT it has missed too', async () => {
    const stage = await start(3, 'CREATE ROLE bob; CREATE SCHEMA s');
    const admin = await stage.connect(3, read(1));
    await runUnnoticed(stage, 'GRANT USAGE ON SCHEMA s TO bob');
    expect(await stage.finish(admin.send('REVOKE USAGE ON SCHEMA s FROM bob'))).toBe('REVOKE');
    expect(await stage.sql(1, "SELECT has_schema_privilege('bob', 's', 'USAGE')")).toBe('f');
  });

  it('lets the statements of other roles finish', async () => {
    const stage = await start(3, MEMBERSHIP, 'CREATE ROLE ann; GRANT ALL ON t TO ann');
    const ann = await stage.connect(
      3,
      'SET SESSION AUTHORIZATION ann',
      'SET transaction_replay = off',
    );
    await ann.run('BEGIN', 'SELECT count(*) FROM pg_class');
    await runUnnoticed(stage, REVOKE, SECRET);
    expect(await stage.finish(ann.send(`${increment(1)} RETURNING n`))).toBe('UPDATE 1 8');
    expect(await ann.run('COMMIT')).toBe('COMMIT');
  });

  it('withholds a row from between a REVOKE and a new GRANT', async () => {
    const stage = await start(3, MEMBERSHIP);
    const bob = await stage.connect(3, AS_BOB, read(1), read(1));
    await runUnnoticed(stage, REVOKE, SECRET);
    // The node reads the roles only after the secret is gone, and bob is a member again.
    const granted = Promise.withResolvers<undefined>();
    const delayed = vi.spyOn(NodeRoles.prototype, 'read');
    delayed.mockImplementationOnce(function (this: NodeRoles) {
      return granted.promise.then(() => this.read());
    });
    const reading = bob.send(read(1));
    stage.heal();
    await stage.world.run(2000, () => delayed.mock.calls.length > 0);
    await withoutInvalidations(() => stage.sql(1, 'UPDATE t SET n = 3', 'GRANT hr TO bob'));
    granted.resolve(undefined);
    expect(await stage.finish(reading)).toBe('3');
  });

  it('lets a session switch to a role that it has not heard of', async () => {
    const stage = await start(3, MEMBERSHIP);
    const client = await stage.connect(3);
    await runUnnoticed(stage, 'CREATE ROLE ann');
    expect(await stage.finish(client.send('SET ROLE ann'))).toBe('SET');
  });

  it('knows the roles while its cache is cleared', async () => {
    const stage = await start(3, MEMBERSHIP);
    const puts = vi.spyOn(CatalogCache.prototype, 'put');
    const client = await stage.connect(3);
    for (const cache of new Set(puts.mock.contexts as CatalogCache[])) cache.clear();
    expect(await client.run(AS_BOB)).toBe('SET');
  });

  it('refuses a login, also while it has no majority', async () => {
    const stage = await start(3, MEMBERSHIP);
    const sessions = must(stage.cluster.at(3).sessions);
    const logIn = async () => {
      await sessions.confirmRoles();
      return (await sessions.applicant('bob')).checkLogin('quorate', true);
    };
    await stage.world.settle(logIn());
    await runUnnoticed(stage, 'ALTER ROLE bob NOLOGIN');
    await expect(stage.finish(logIn())).rejects.toMatchObject({ sqlState: '28000' });
    await stage.sql(1, 'ALTER ROLE bob LOGIN');
    stage.at.cutOff([3]);
    await expect(stage.world.settle(logIn())).rejects.toMatchObject({ sqlState: '57P03' });
  });

  it.each([
    ['SELECT', 'SELECT 1'],
    ['ALTER ROLE watcher NOLOGIN', '57P01'],
  ])('shows a monitor only the status without a majority, across %s', async (meanwhile, answer) => {
    const roles = 'CREATE ROLE watcher LOGIN IN ROLE pg_monitor; CREATE ROLE ann LOGIN';
    const stage = await start(3, roles);
    const connect = () => new ReplicationConsumer(stage.world, must(stage.cluster.at(3).node));
    stage.at.cutOff([3]);
    await stage.sql(1, meanwhile);
    expect(await connect().login({ user: 'ann', replication: 'false' })).toEqual(['57P03']);
    expect(await connect().login()).toEqual(['57P03']);
    const watcher = connect();
    expect(await watcher.login({ user: 'watcher', replication: 'false' })).toEqual([]);
    expect((await watcher.query('SHOW NODES')).at(-1)).toMatch(/^SHOW/);
    expect(await watcher.query('SELECT')).toEqual(['58000']);
    stage.cluster.net.heal();
    await stage.world.run(3000);
    expect((await watcher.query('SELECT')).at(-1)).toBe(answer);
  });

  it('ends an unconfirmed login that only shows the status', async () => {
    const stage = await start(3, 'CREATE ROLE ann LOGIN SUPERUSER');
    stage.at.cutOff([3]);
    await stage.sql(1, 'ALTER ROLE ann NOLOGIN');
    const ann = new ReplicationConsumer(stage.world, must(stage.cluster.at(3).node));
    expect(await ann.login({ user: 'ann', replication: 'false' })).toEqual([]);
    stage.cluster.net.heal();
    await stage.world.run(3000);
    expect((await ann.query('SHOW NODES')).at(-1)).toBe('57P01');
  });

  it('omits the range boundaries without a majority, if its roles are outdated', async () => {
    const stage = await start(3, MEMBERSHIP);
    const admin = await stage.connect(3);
    stage.at.cutOff([3]);
    await stage.world.run(8000);
    const ranges = 'SHOW RANGES';
    const shown = await admin.run(ranges);
    const stale = vi.spyOn(NodeRoles.prototype, 'isStale', 'get').mockReturnValue(true);
    const hidden = await admin.run(ranges).finally(() => stale.mockRestore());
    expect([shown.includes('<max>'), hidden.includes('<max>')]).toEqual([true, false]);
    expect(hidden).toContain('1,2,3');
  });

  it('shows a former owner no newer range boundary', async () => {
    const stage = await start(3, MEMBERSHIP, 'ALTER TABLE t OWNER TO hr');
    const show = 'SHOW RANGES FROM TABLE t';
    const bob = await stage.connect(3, AS_BOB, show);
    await runUnnoticed(stage, REVOKE, 'ALTER TABLE t SPLIT AT VALUES (777)');
    expect(await stage.finish(bob.send(show))).toBe(DENIED);
  });
});

async function etcdUser(at: EtcdSetting): Promise<EtcdCall> {
  const [, found = ''] = await at.sql(
    `CREATE ROLE hr; CREATE ROLE bob LOGIN IN ROLE hr;
      GRANT USAGE ON SCHEMA coord TO hr; GRANT ALL ON coord.kv TO hr`,
    "SELECT 'bob'::regrole::oid",
  );
  return callBy(Number(found.split(' ').at(-1)));
}

describe.each([REVOKE, 'REVOKE ALL ON coord.kv FROM hr', 'ALTER ROLE bob NOLOGIN'])(
  'etcd\'s API after "%s"',
  (revoked) => {
    it('refuses reads and writes, and ends watches', async () => {
      const at = await EtcdSetting.start();
      const [leader, other, last] = await at.nodes();
      const bob = await etcdUser(at);
      const api = at.at(last);
      const watch = await at.watch(last, watching('k'), bob);
      await at.settle(api.put(put('k', 'old'), bob));
      await at.pass(100);
      const admin = await at.settle(at.setting.connect(leader));
      for (const id of [leader, other]) at.setting.cluster.net.hold(nodeId(id), nodeId(last));
      await withoutInvalidations(() => at.setting.all(admin, [revoked]));
      await at.put(leader, 'k', 'secret');
      const calls = Promise.allSettled([
        api.range(range('k'), bob),
        api.put(put('k', 'mine', { prevKv: true }), bob),
        api.deleteRange(remove('k'), bob),
      ]);
      await at.pass(10);
      at.setting.cluster.net.heal();
      const denied = { status: 'rejected', reason: { status: 'PERMISSION_DENIED' } };
      expect(await at.settle(calls)).toMatchObject([denied, denied, denied]);
      await at.pass(2000);
      expect([watch.texts, watch.last.canceled]).toEqual([['k=old'], true]);
      expect(await at.pairs(leader, 'k')).toEqual(['k=secret']);
    });

    it('ends a watch although no call reveals the change', async () => {
      const at = await EtcdSetting.start();
      const [leader, , last] = await at.nodes();
      const watch = await at.watch(last, watching('k'), await etcdUser(at));
      const admin = await at.settle(at.setting.connect(leader));
      await withoutInvalidations(() => at.setting.all(admin, [revoked]));
      await at.put(leader, 'k', 'secret');
      await at.pass(2000);
      expect([watch.texts, watch.last.canceled]).toEqual([[], true]);
    });
  },
);

it.each([REVOKE, 'REVOKE ALL ON t FROM hr'])(
  'a waiting coord.watch returns no change after "%s"',
  async (revoked) => {
    const stage = await start(
      3,
      MEMBERSHIP,
      'CREATE EXTENSION coord; GRANT USAGE ON SCHEMA coord TO bob',
    );
    const bob = await stage.connect(3, AS_BOB);
    const poll = bob.send("SELECT count(*) FROM coord.watch('t')");
    await stage.untilBlocked();
    await runUnnoticed(stage, revoked, SECRET);
    expect(await stage.finish(poll)).toBe(DENIED);
  },
);

it('a node that leads every range learns of a revocation that the other acceptors have published', async () => {
  const stage = await start(3, MEMBERSHIP);
  await stage.leadEverything(3);
  const bob = await stage.connect(3, AS_BOB, read(1));
  await withoutInvalidations(() => stage.sql(1, REVOKE));
  stage.holdLinks([1, 2], [3]);
  expect(await stage.finish(bob.send('BEGIN', read(1)))).toBe(DENIED);
});

it('a running query keeps its rights, and a restart of a node aborts nothing', async () => {
  const stage = await start(3, MEMBERSHIP);
  const bob = await stage.connect(2, AS_BOB, 'SET transaction_replay = off', 'BEGIN', read(1));
  const reading = bob.send(
    'SELECT sum((SELECT n FROM t WHERE id = g + length(pg_sleep(2)::text))) FROM generate_series(1, 2) g',
  );
  await stage.sql(1, REVOKE, SECRET);
  stage.cluster.crash(3);
  await stage.at.boot(3);
  expect(await stage.world.settle(reading)).toBe('0');
  expect(await bob.run(read(1))).toBe(DENIED);
});

it('the workload `privileges` fails without revocation marks, and passes with them', async () => {
  const failureOf = async (broken: Rule | undefined): Promise<string | undefined> => {
    const lost = vi.spyOn(SchemaInvalidations.prototype, 'broadcast');
    const whole = privileges();
    const setUp: Workload['setUp'] = async (client, context) => {
      await whole.setUp(client, context);
      lost.mockResolvedValue();
    };
    const options = { seed: 3, nodes: 3, faults: [], minutes: 0.05, calmMs: 0, thinkMs: 300 };
    try {
      return (
        await withBroken(broken, () => simulate({ ...options, workloads: [{ ...whole, setUp }] }))
      ).failure;
    } finally {
      lost.mockRestore();
    }
  };
  expect(await failureOf('ACCESS-1')).toMatch(/^privileges: /);
  expect(await failureOf(undefined)).toBeUndefined();
});
