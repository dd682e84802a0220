/** Checks when leases expire, and that nothing a client or a fault does makes them end early or late. */
import { describe, expect, it, vi } from 'vitest';
import { ClusterTxn } from '../../cluster/gateway/cluster-txn.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { must } from '../../base/assert.ts';
import { nodeId, type RangeId } from '../../base/ids.ts';
import { tableIdOf } from '../../base/kv/keyspace.ts';
import { LeaderChange } from '../../base/kv/kv-errors.ts';
import { CoordSetting, SUPERUSER } from './coord-setting.ts';

const MEMBERS = `CREATE TABLE members (n int PRIMARY KEY, lease bigint REFERENCES coord.leases ON DELETE CASCADE);`;
const LEASES = 'SELECT count(*) FROM coord.leases';
/** The latest time at which a lease of two seconds may end. */
const BOUND_MS = 2000 / 0.9 + 500;

function join(from: number, to = from, ttl = '2 s'): string {
  return `INSERT INTO members SELECT g, coord.grant_lease('${ttl}') FROM generate_series(${from}, ${to}) g`;
}

describe('the expiry of leases', () => {
  it.each([
    ['with', MEMBERS],
    ['without', 'CREATE TABLE members (n int, lease bigint)'],
  ])('is neither early nor late, %s ephemeral rows', async (_, schema) => {
    const coord = await CoordSetting.start(schema);
    const { world } = coord.setting;
    const client = await coord.connect(coord.setting.others[0]);
    await client.ask(`${join(1, 300)}; ${join(301, 310, '1 h')}`);
    await client.ask(`INSERT INTO coord.kv (key, value, lease) SELECT n::text::bytea, '', lease
      FROM members WHERE n <= 3`);
    const renewal = 'SELECT coord.renew_lease(lease) FROM members WHERE n = 1';
    await world.run(1700);
    const sentMs = world.nowMs;
    expect(await client.ask(renewal)).toBe('t');
    expect(await client.ask(LEASES)).toBe('310');
    await world.run(BOUND_MS - 1800);
    expect(await client.ask(`${LEASES} UNION ALL SELECT count(*) FROM coord.kv`)).toBe('11 1');
    await world.run(sentMs + 2200 - world.nowMs);
    expect(await client.ask(LEASES)).toBe('11');
    await world.run(sentMs + BOUND_MS - world.nowMs);
    expect(await client.ask(`${LEASES} UNION ALL SELECT count(*) FROM coord.lease_renewals`)).toBe(
      '10 0',
    );
    expect(await client.ask('SELECT count(*) FROM members')).toBe(
      schema === MEMBERS ? '10' : '310',
    );
    const counts = ['leasesExpired', 'leasesNow', 'leaseCascadeFailures'].map((c) =>
      coord.total(c),
    );
    expect([counts, coord.warnings]).toEqual([[300, 30, 0], []]);
  });

  it('is on time after all wall clocks have been set back', async () => {
    const coord = await CoordSetting.start();
    const { world, cluster } = coord.setting;
    const client = await coord.connect(1);
    for (const { clock } of cluster.machines) clock.skewMs -= 3_600_000;
    await world.run(2000);
    await client.ask(`SELECT coord.grant_lease('2 s')`);
    await world.run(BOUND_MS);
    expect(await client.ask(LEASES)).toBe('0');
  });

  it.each(['paused leader', 'lost quorum'])('spares a live lease after a %s', async (fault) => {
    const coord = await CoordSetting.start();
    const { world, cluster, leader, others } = coord.setting;
    const id = must(await world.settle(coord.leasesAt(others[0]).grant(SUPERUSER, 2000)));
    const renew = (): Promise<unknown> =>
      world.settle(coord.leasesAt(others[0]).renew(SUPERUSER, id));
    await world.run(600);
    if (fault === 'lost quorum') {
      for (const other of others) cluster.net.isolate(nodeId(other));
      await world.run(8000);
      cluster.net.heal();
      await world.run(5000, () =>
        must(cluster.kv(leader))
          .nodes()
          .every(({ isUp }) => isUp),
      );
      await world.settle(coord.leasesAt(leader).list(SUPERUSER));
    } else {
      cluster.at(leader).process?.pause();
      for (let i = 0; i < 8; i++) await renew().then(() => world.run(600));
      cluster.at(leader).process?.resume();
    }
    await world.run(600);
    expect(await renew()).toBe(2000);
  });

  it('is not delayed by changes of leader, or by a leader that has just started', async () => {
    const coord = await CoordSetting.start();
    const { world, cluster } = coord.setting;
    const moveLeader = (to: number): Promise<void> =>
      world.settle(must(cluster.kv(to)).transferLeader(1 as RangeId, nodeId(to), SUPERUSER.signal));
    await world.settle(coord.leasesAt(1).grant(SUPERUSER, 9000));
    const startMs = world.nowMs;
    await moveLeader(1);
    await world.run(1000);
    cluster.crash(3);
    await world.settle(cluster.boot(3));
    coord.startService(3);
    for (const to of [3, 1, 2, 1, 2, 1, 3]) await moveLeader(to).then(() => world.run(1000));
    expect(coord.total('leasesNow')).toBe(3);
    await world.run(startMs + 10_500 - world.nowMs);
    expect(coord.total('leasesNow')).toBe(0);
  });

  /** Writes the lease at the moment when the leader begins to expire it, so that the feed is too late. */
  async function survivesRace(write: 'renewal' | 'new grant'): Promise<boolean> {
    const coord = await CoordSetting.start();
    const { world, cluster, leader, others } = coord.setting;
    const kv = must(cluster.kv(leader));
    const begin = kv.begin.bind(kv);
    const leases = coord.leasesAt(others[0]);
    await world.settle(leases.grant(SUPERUSER, 2000, 7n));
    kv.begin = (options) => {
      kv.begin = begin;
      const txn = begin(options);
      const getVersions = txn.getVersions.bind(txn);
      txn.getVersions = async (keys, table) => {
        txn.getVersions = getVersions;
        if (write === 'renewal') await leases.renew(SUPERUSER, 7n);
        else await leases.revoke(SUPERUSER, 7n).then(() => leases.grant(SUPERUSER, 2000, 7n));
        return getVersions(keys, table);
      };
      return txn;
    };
    await world.run(3000);
    return (await world.settle(leases.describe(SUPERUSER, 7n))) !== undefined;
  }

  it.each(['renewal', 'new grant'] as const)(
    'yields to a concurrent %s (COORD-1)',
    async (write) => {
      expect(await survivesRace(write)).toBe(true);
      expect(await withBroken('COORD-1', () => survivesRace(write))).toBe(false);
    },
  );

  it.each([
    ['fails', `RAISE 'not now'`, BOUND_MS],
    ['is slow', 'PERFORM pg_sleep(100)', BOUND_MS + 21_000],
  ])('frees locks and keys if a trigger %s, and retries', async (_, obstacle, boundMs) => {
    const coord = await CoordSetting.start(`${MEMBERS} CREATE ROLE ann; CREATE TABLE log (who text);
      CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        IF OLD.n = 1 AND NOT EXISTS (SELECT FROM log WHERE who = 'go') THEN ${obstacle}; END IF;
        INSERT INTO log VALUES (current_user); RETURN NULL; END $$;
      CREATE TRIGGER t AFTER DELETE ON members FOR EACH ROW EXECUTE FUNCTION f();
      ALTER TABLE members OWNER TO ann; ALTER TABLE log OWNER TO ann`);
    const { world } = coord.setting;
    const client = await coord.connect(1);
    await client.ask(join(1, 4));
    const startMs = world.nowMs;
    const lease = await client.ask('SELECT lease FROM members WHERE n = 1');
    await client.ask(`SELECT coord.lock('x', ${lease})`);
    await client.ask(`INSERT INTO coord.kv (key, value, lease) VALUES ('k', '', ${lease})`);
    await world.run(startMs + boundMs - world.nowMs);
    const left = `SELECT n, ended FROM members JOIN coord.leases ON id = lease`;
    expect(await client.ask(left)).toBe('1 t');
    expect(await client.ask('SELECT 1 FROM coord.locks UNION SELECT 2 FROM coord.kv')).toBe('');
    expect(await client.ask(`SELECT coord.renew_lease(${lease})`)).toBe('55Q02');
    for (let i = 0; i < 3; i++)
      expect(await client.ask(`INSERT INTO members VALUES (9, ${lease})`)).toBe('23503');
    expect(coord.warnings.join()).toContain('could not delete the ephemeral rows of lease');
    await client.ask(`INSERT INTO log VALUES ('go')`);
    await world.run(22_000);
    expect(await client.ask(LEASES)).toBe('0');
    expect(await client.ask('SELECT who FROM log ORDER BY 1')).toBe('ann ann ann ann go');
  });

  it.each(['leader changes', 'renewals'])('does not blame a slow trigger for %s', async (cause) => {
    const coord = await CoordSetting.start(`${MEMBERS}
      CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(4); RETURN NULL; END $$;
      CREATE TRIGGER t AFTER DELETE ON members FOR EACH ROW EXECUTE FUNCTION f()`);
    const client = await coord.connect(1);
    const tableId = Number(await client.ask(`${join(1)}; SELECT 'members'::regclass::oid`));
    const renewalsId = Number(await client.ask(`SELECT 'coord.lease_renewals'::regclass::oid`));
    const commit = must(Object.getOwnPropertyDescriptor(ClusterTxn.prototype, 'commit'));
    let abortsLeft = 4;
    vi.spyOn(ClusterTxn.prototype, 'commit').mockImplementation(function (this: ClusterTxn) {
      if (abortsLeft === 0 || !this.footprint.reads.tables.includes(tableId))
        return (commit.value as ClusterTxn['commit']).call(this);
      abortsLeft--;
      if (cause === 'leader changes') throw new LeaderChange('a row lock was lost');
      const renewal = this.footprint.reads
        .spans()
        .find(({ start }) => tableIdOf(start) === renewalsId);
      throw this.footprint.reads.conflictAt(must(renewal).start);
    });
    await coord.setting.world.run(BOUND_MS + 22_000);
    expect([abortsLeft, coord.warnings, await client.ask(LEASES)]).toEqual([0, [], '0']);
  });

  it.each(['expiry', 'revocation'])(
    'frees a lock if a trigger makes every %s abort',
    async (how) => {
      const coord = await CoordSetting.start(`${MEMBERS} CREATE TABLE busy AS SELECT 0 AS n;
      CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        PERFORM n FROM busy; PERFORM pg_sleep(3.5); RETURN NULL; END $$;
      CREATE TRIGGER t AFTER DELETE ON members EXECUTE FUNCTION f()`);
      const [client, writer] = [await coord.connect(1), await coord.connect(2)];
      const lease = await client.ask(`SELECT coord.grant_lease('${how === 'expiry' ? 2 : 999} s')`);
      await client.ask(`SELECT coord.lock('x', ${lease})`);
      writer.begin(
        `DO $$ BEGIN LOOP UPDATE busy SET n = n + 1; COMMIT; PERFORM pg_sleep(2); END LOOP; END $$`,
      );
      if (how === 'expiry') await coord.setting.world.run(BOUND_MS + 13_000);
      else {
        const call = client.begin(`SELECT coord.revoke_lease(${lease})`);
        await coord.setting.world.run(40_000, () => call.result !== undefined);
        expect(call.result).toBe('t');
      }
      expect(
        await client.ask('SELECT ended FROM coord.leases UNION ALL SELECT false FROM coord.locks'),
      ).toBe('t');
    },
  );

  it('completes a revocation whose cascade was too slow for the statement', async () => {
    const coord = await CoordSetting.start(`${MEMBERS}
      CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(2); RETURN NULL; END $$;
      CREATE TRIGGER t AFTER DELETE ON members FOR EACH ROW EXECUTE FUNCTION f()`);
    const client = await coord.connect(1);
    await client.ask(`${join(1, 1, '1 h')}; SET statement_timeout = '1 s'`);
    const left = 'SELECT ended FROM members JOIN coord.leases ON id = lease';
    expect(await client.ask(`SELECT coord.revoke_lease(lease) FROM members; ${left}`)).toBe('t');
    await coord.setting.world.run(3000);
    expect(await client.ask(`${LEASES} UNION SELECT count(*) FROM members`)).toBe('0');
  });

  it('is not held up by a paused client, and neither are renewals', async () => {
    const coord = await CoordSetting.start(MEMBERS);
    const { world } = coord.setting;
    const [client, paused] = [await coord.connect(1), await coord.connect(2)];
    await client.ask(join(1, 2));
    const [one = '', two = ''] = (await client.ask('SELECT lease FROM members')).split(' ');
    await client.ask(`SELECT coord.lock('x', ${one}), coord.lock('y', ${two})`);
    const renewal = `SELECT coord.renew_lease(${one}), coord.renew_lease(${two})`;
    await paused.ask(
      'BEGIN; CREATE TABLE other (l bigint REFERENCES coord.leases ON DELETE CASCADE)',
    );
    expect(await client.ask(renewal)).toBe('t t');
    await paused.ask('ROLLBACK');
    // The first run teaches the nodes that this read is followed by a write, which normally makes it a reservation.
    for (const end of ['ROLLBACK', 'SELECT']) {
      await paused.ask(`BEGIN; SET LOCAL reservation_timeout = '1 min'`);
      await paused.ask('SELECT * FROM coord.leases');
      await paused.ask(`SELECT coord.revoke_lease(${two}) FROM members WHERE n = 1 FOR UPDATE`);
      await paused.ask(end);
    }
    expect(await client.ask(renewal)).toBe('t t');
    await world.run(BOUND_MS);
    const left = 'SELECT id FROM coord.leases UNION SELECT lease FROM members';
    expect(await client.ask(`${left} UNION SELECT lease FROM coord.locks`)).toBe('');
    expect([await paused.ask('COMMIT'), coord.warnings]).toEqual(['40001', []]);
  });

  it('deletes ephemeral rows in the same commit if that takes seconds', async () => {
    const coord = await CoordSetting.start(`${MEMBERS}
      CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(3); RETURN NULL; END $$;
      CREATE TRIGGER t AFTER DELETE ON members FOR EACH ROW EXECUTE FUNCTION f()`);
    const client = await coord.connect(1);
    await client.ask(join(1));
    const state = 'SELECT ended FROM coord.leases UNION ALL SELECT true FROM members';
    await coord.setting.world.run(BOUND_MS + 2000);
    expect(await client.ask(state)).toBe('f t');
    await coord.setting.world.run(1000);
    expect([await client.ask(state), coord.warnings]).toEqual(['', []]);
  });

  it('ends copied leases at once, follows a new installation, and lets ranges sleep', async () => {
    const coord = await CoordSetting.start('');
    const { world } = coord.setting;
    const client = await coord.connect(1);
    await client.ask('CREATE DATABASE original');
    const original = await coord.connect(1, 'original');
    await original.ask(`CREATE EXTENSION coord; ${MEMBERS} ${join(1, 1, '1 h')}`);
    await original.ask(`SELECT coord.try_lock('x', lease) FROM members`);
    original.session.close();
    expect(await client.ask('CREATE DATABASE copy TEMPLATE original')).toBe('CREATE DATABASE');
    await world.run(500);
    const rows = 'SELECT n FROM members UNION ALL SELECT 2 FROM coord.locks';
    expect(await (await coord.connect(2, 'copy')).ask(rows)).toBe('');
    expect(await (await coord.connect(2, 'original')).ask(rows)).toBe('1 2');
    await client.ask(
      `DROP EXTENSION coord; CREATE EXTENSION coord; SELECT coord.grant_lease('2 s')`,
    );
    expect(await client.ask(LEASES)).toBe('1');
    await world.run(BOUND_MS + 500);
    expect(await client.ask(LEASES)).toBe('0');
    // Other background work wakes the range now and then, so the test does not look at one fixed moment.
    await world.run(15_000, () =>
      coord.setting.cluster.alive().every(({ node }) => node?.store.quiet.awakeCount === 0),
    );
    expect([coord.total('rangesAwakeNow'), coord.warnings]).toEqual([0, []]);
  });
});
