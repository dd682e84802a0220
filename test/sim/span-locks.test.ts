/**
 * Tests lock escalation. After a number of row locks, a transaction gets span locks, which block other transactions as
 * row locks do.
 */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { simulate } from '../../src/app/sim/simulation.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';
import { WORKLOADS } from '../../src/app/sim/workloads/index.ts';
import { Reshaping } from './reshaping.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const SIZES = { rowLocks: 10, runBytes: 2000 };

interface Scene {
  readonly at: Setting;
  readonly big: Client;
  readonly other: Client;
  /** Returns the ids of the given rows that `other` cannot lock. */
  readonly locked: (...ids: number[]) => Promise<number[]>;
}

function scene(title: string, play: (scene: Scene) => Promise<void>): void {
  it(title, () =>
    withBulkSizes(SIZES, async () => {
      const at = await Setting.start(1);
      const big = await at.world.settle(at.connect(at.others[0]));
      const other = await at.world.settle(at.connect(at.others[1]));
      await at.all(big, [
        'create table t (id int primary key, n int)',
        'insert into t select g, 0 from generate_series(1, 300) g',
      ]);
      const locked = async (...ids: number[]): Promise<number[]> => {
        const texts = ids.map((id) => `select from t where id = ${id} for update nowait`);
        const output = await at.all(other, texts);
        return ids.filter((_, i) => output[i] === '55P03');
      };
      await play({ at, big, other, locked });
    }),
  );
}

function lockCount({ cluster }: Setting): number {
  const groups = cluster.machines.flatMap(({ node }) => [...must(node).store.groups()]);
  return groups.reduce((sum, { replica }) => sum + (replica.leaderState?.locks.lockCount ?? 0), 0);
}

const UPDATE = 'update t set n = n + 1 where id between 50 and 250';

describe('span locks', () => {
  for (const [text, tag] of [
    [UPDATE, 'UPDATE 201'],
    ['delete from t where id between 50 and 250', 'DELETE 201'],
    [
      'select count(*) from (select from t where id between 50 and 250 for share) s',
      'SELECT 1 201',
    ],
    [
      'select count(*) from (select from t where id between 50 and 250 for update skip locked) s',
      'SELECT 1 201',
    ],
    [
      'insert into t select generate_series(50, 250) on conflict (id) do update set n = 1',
      'INSERT 0 201',
    ],
    [
      'merge into t using generate_series(50, 250) g on id = g when matched then update set n = 1',
      'MERGE 201',
    ],
  ] as const) {
    scene(`take bounded room for: ${text}`, async ({ at, big, locked }) => {
      expect(await at.all(big, ['begin', text])).toEqual(['BEGIN', tag]);
      expect(lockCount(at)).toBeLessThanOrEqual(SIZES.rowLocks + 1);
      expect(await locked(49, 50, 150, 250, 251)).toEqual([50, 150, 250]);
      expect(await at.all(big, ['commit'])).toEqual(['COMMIT']);
      await at.world.run(100);
      expect(lockCount(at)).toBe(0);
    });
  }

  scene('make a writer wait, which then builds on the new value', async ({ at, big, other }) => {
    await at.all(big, ['begin', UPDATE]);
    const single = other.run('update t set n = n + 10 where id = 200');
    await at.world.run(1000);
    expect(await at.all(big, ['commit'])).toEqual(['COMMIT']);
    expect(await at.world.settle(single)).toBe('UPDATE 1');
    expect(await at.all(big, ['select n from t where id = 200'])).toEqual(['SELECT 1 11']);
  });

  scene('of two transactions on different rows do not meet', async ({ at, big, other }) => {
    await at.all(big, ['begin', 'update t set n = 1 where id <= 150']);
    await at.all(other, ['begin', 'update t set n = 2 where id > 150']);
    expect(await at.all(big, ['commit'])).toEqual(['COMMIT']);
    expect(await at.all(other, ['commit', 'select sum(n) from t'])).toEqual([
      'COMMIT',
      'SELECT 1 450',
    ]);
  });

  scene('take part in deadlock detection', async ({ at, big, other }) => {
    await at.all(big, ['begin', UPDATE]);
    await at.all(other, ['begin', 'update t set n = 1 where id = 300']);
    const waits = [
      big.run('update t set n = 1 where id = 300'),
      other.run('update t set n = 1 where id = 200'),
    ];
    expect(await at.world.settle(Promise.all(waits))).toEqual(['UPDATE 1', '40P01']);
  });

  scene('make a schema change wait', async ({ at, big, other }) => {
    await at.all(big, ['begin', UPDATE]);
    const alter = ["set lock_timeout = '1s'", 'alter table t add m int'];
    expect(await at.all(other, alter)).toEqual(['SET', '55P03']);
  });

  scene('end with a rollback to before the first', async ({ at, big, other, locked }) => {
    await at.all(big, ['begin', 'update t set n = 1 where id = 100', 'savepoint s', UPDATE]);
    const single = other.run('select from t where id = 200 for update');
    await at.world.run(200);
    await at.all(big, ['rollback to s']);
    expect(await at.world.settle(single)).toBe('SELECT 1');
    expect(await locked(50, 100, 150)).toEqual([100]);
    expect(await at.all(big, ['commit'])).toEqual(['COMMIT']);
  });

  scene('go along when the range splits and changes its leader', async (played) => {
    const { at, big, other, locked } = played;
    await at.all(big, ['begin', UPDATE]);
    const changes = [
      'alter table t split at values (150)',
      `alter range 1 transfer leader to ${at.others[0]}`,
    ];
    expect(await at.all(other, changes)).toEqual(['ALTER TABLE', 'ALTER RANGE']);
    expect(await locked(49, 50, 149, 150, 250, 251)).toEqual([50, 149, 150, 250]);
    expect(await at.all(big, ['commit', 'select sum(n) from t'])).toEqual([
      'COMMIT',
      'SELECT 1 201',
    ]);
  });

  it('are kept when two ranges merge', () =>
    withBulkSizes(SIZES, async () => {
      const test = await Reshaping.start({ joining: 0 });
      const big = await test.connect(2);
      await test.setting.all(big, ['begin', 'update t set n = 2 where id between 50 and 150']);
      expect(await test.world.settle((await test.beginMerge()).done)).toBeUndefined();
      const output = [];
      for (const id of [49, 99, 100, 150, 151]) {
        output.push(await test.sql(3, `select from t where id = ${id} for update nowait`));
      }
      expect(output).toEqual(['SELECT 1', '55P03', '55P03', '55P03', 'SELECT 1']);
      expect(await test.setting.all(big, ['commit'])).toEqual(['COMMIT']);
    }));

  scene('that are lost with their leader fail the commit', async ({ at, big }) => {
    await at.all(big, ['begin', 'select from t for update']);
    at.cluster.crash(at.leader);
    await at.world.run(3000);
    expect(await at.all(big, ['commit'])).toEqual(['40001']);
  });

  it('keep workloads serializable and queues exclusive under faults', async () => {
    const workloads = ['bank', 'queues'].flatMap((name) => WORKLOADS[name]?.() ?? []);
    const options = { seed: 3, minutes: 0.15, thinkMs: 400, workloads, rowLocks: 0 };
    const { failure, story, reached } = await simulate(options);
    expect(failure, story.join('\n')).toBeUndefined();
    expect(reached).toContain('bulk: row locks were escalated to span locks');
  });
});

describe('the keys of a large statement', () => {
  scene('are remembered beyond what is kept in memory', async ({ at, big }) => {
    const twice = '(select 1 + (g * 7) % 300 as g from generate_series(1, 600) g) s';
    const again = '(select generate_series(1, 300) as g union all select 290) s';
    expect(
      await at.all(big, [
        `update t set n = n + 1 from ${twice} where id = g`,
        `insert into t select g from ${again} on conflict (id) do update set n = 5`,
        `merge into t using ${again} on id = g when matched then update set n = 5`,
        'with u as (update t set n = n + 1 returning id) delete from t where id in (table u)',
        'select sum(n) from t',
      ]),
    ).toEqual(['UPDATE 300', '21000', '21000', 'DELETE 0', 'SELECT 1 600']);
  });
});
