/** etcd's Lease, Lock and Election services on a simulated cluster. */
import { describe, expect, it, vi } from 'vitest';
import type { Headed, LeaderResponse, LeaseWithTtl } from '../../src/app/etcd/etcd-api.ts';
import { Candidates } from '../../src/app/etcd/services/candidates.ts';
import { must } from '../../base/assert.ts';
import { bytes, pairOf, put, range, textOf, watching } from '../support/etcd-requests.ts';
import { callBy, EtcdSetting, Received, ROOT } from './etcd-setting.ts';

const name = bytes('job');

async function grant(etcd: EtcdSetting, ids: readonly bigint[], ttl = 600): Promise<void> {
  for (const id of ids) await etcd.settle(etcd.at(1).leaseGrant({ id, ttl }, ROOT));
}

describe("etcd's leases", () => {
  it.each([
    ['natively', 'SELECT 1'],
    [
      'by a cascade',
      'CREATE TABLE members (lease bigint REFERENCES coord.leases ON DELETE CASCADE)',
    ],
  ])(
    'deletes the keys of an expired lease in one revision, %s and under load',
    async (_, setup) => {
      const etcd = await EtcdSetting.start();
      const { world, cluster } = etcd.setting;
      for (const machine of cluster.machines) machine.syncDelayMs = () => 3;
      await etcd.revision(1);
      await etcd.sql(setup);
      await etcd.pass(3000);
      const lease = await etcd.settle(etcd.at(2).leaseGrant({ id: -7n, ttl: 1 }, ROOT));
      expect(lease).toMatchObject({ id: -7n, ttl: 2 });
      for (const key of 'abc') await etcd.put(2, key, '', -7n);
      await etcd.put(2, 'c', 'kept');
      const described = await etcd.settle(
        etcd.at(3).leaseTimeToLive({ id: -7n, keys: true }, ROOT),
      );
      expect([described.grantedTtl, ...described.keys.map(textOf)]).toEqual([2, 'a', 'b']);
      const watch = await etcd.watch(3, watching('a..d'));

      const renewals = new Received<Headed & LeaseWithTtl>();
      const stream = etcd.at(2).leaseKeepAlive(renewals, ROOT);
      await etcd.pass(1500);
      const renewedMs = world.nowMs;
      for (const id of [-7n, 8n]) void stream.onRequest({ id });
      stream.onEnd();
      await etcd.pass(2150);
      expect(renewals.all.map(({ id, ttl }) => [id, ttl])).toEqual([
        [-7n, 2],
        [8n, 0],
      ]);
      expect([renewals.ended, watch.texts]).toEqual([{ error: undefined }, []]);

      const write = async (id: number): Promise<void> => {
        while (watch.texts.length === 0 && world.nowMs < renewedMs + 2700)
          await etcd.at(id).put(put(`x${id}`, ''), ROOT);
      };
      await etcd.settle(Promise.all([1, 2, 3, 1].map(write)));
      expect(watch.all.slice(1)).toMatchObject([
        { events: [{ type: 'DELETE' }, { type: 'DELETE' }] },
      ]);
      await expect(etcd.put(1, 'a', '', -7n)).rejects.toThrow('requested lease not found');
    },
  );
});

describe("etcd's locks and elections", () => {
  it('hands a lock over in order, past waiters that have left', async () => {
    const etcd = await EtcdSetting.start();
    await grant(etcd, [10n, 11n, 12n, 13n, 14n]);
    const cancel = new AbortController();
    const outcomes: string[] = [];
    for (const lease of [14n, 13n, 12n, 11n, 10n]) {
      const call = lease === 13n ? callBy(undefined, cancel) : ROOT;
      void Promise.resolve(etcd.at(1 + Number(lease % 3n)).lock({ name, lease }, call)).then(
        ({ key }) => outcomes.push(textOf(key)),
        (error: unknown) => outcomes.push((error as Error).message),
      );
      await etcd.pass(300);
    }
    const after = async (step: () => unknown): Promise<string[]> => {
      await etcd.settle(step());
      await etcd.pass(200);
      return outcomes.splice(0);
    };
    const unlock = (key: string) => () => etcd.at(1).unlock({ key: bytes(key) }, ROOT);
    const revoke = (id: bigint) => () => etcd.at(1).leaseRevoke({ id }, ROOT);
    expect(outcomes.splice(0)).toEqual(['job/e']);
    expect(await after(() => cancel.abort())).toEqual(['the call was canceled']);
    expect(await after(unlock('job/e'))).toEqual(['job/c']);
    expect(await after(revoke(11n))).toEqual(['mutex: session is expired']);
    expect(await after(revoke(12n))).toEqual(['job/a']);
    expect(await etcd.pairs(1, 'job..')).toEqual(['job/a=']);
  });

  it.each(['lock', 'campaign'] as const)(
    'withdraws only the entry that an abandoned %s call still owns',
    async (method) => {
      const etcd = await EtcdSetting.start({}, 1);
      await grant(etcd, [1n, 2n]);
      const outcomes: string[] = [];
      /** Returns a function that cancels the call, and then lists the candidates. */
      const compete = async (lease: bigint): Promise<() => Promise<string[]>> => {
        const cancel = new AbortController();
        const request = { name, lease, value: bytes('') };
        void Promise.resolve(etcd.at(1)[method](request, callBy(undefined, cancel))).then(
          () => outcomes.push(`${lease} wins`),
          () => undefined,
        );
        await etcd.pass(300);
        return async () => {
          cancel.abort();
          await etcd.pass(300);
          return etcd.pairs(1, 'job..');
        };
      };
      const both = ['job/1=', 'job/2='];
      await compete(1n);
      const [first, retry] = [await compete(2n), await compete(2n)];
      expect(await first()).toEqual(both);
      expect(await retry()).toEqual(['job/1=']);

      // The holder asks again, and gives up before the answer.
      const cancel = new AbortController();
      const watch = await etcd.watch(1, watching('job/1'));
      const reads = vi.spyOn(Candidates.prototype, 'read').mockImplementationOnce(() => {
        cancel.abort();
        return Promise.reject(new Error('canceled'));
      });
      const again = etcd
        .at(1)
        [method]({ name, lease: 1n, value: bytes('') }, callBy(undefined, cancel));
      await expect(etcd.settle(again)).rejects.toThrow('canceled');
      reads.mockRestore();
      await compete(2n);
      expect([outcomes, watch.texts]).toEqual([['1 wins'], ['job/1=']]);
    },
  );

  it('leaves the entry of a retry to it, if an abandoned call starts late', async () => {
    const etcd = await EtcdSetting.start({}, 1);
    await grant(etcd, [1n, 2n]);
    const api = etcd.at(1);
    const { key } = await etcd.settle(api.lock({ name, lease: 1n }, ROOT));
    const retry = api.lock({ name, lease: 2n }, ROOT);
    await etcd.pass(300);
    const cancel = new AbortController();
    cancel.abort();
    const late = api.lock({ name, lease: 2n }, callBy(undefined, cancel));
    await expect(etcd.settle(late)).rejects.toThrow();
    await etcd.pass(300);
    await etcd.settle(api.unlock({ key }, ROOT));
    expect(textOf((await etcd.settle(retry)).key)).toBe('job/2');
  });

  it('withdraws a canceled call although the bootstrap superuser cannot log in', async () => {
    const etcd = await EtcdSetting.start({}, 1);
    const api = etcd.at(1);
    await grant(etcd, [1n, 2n]);
    const output = await etcd.sql(
      'CREATE ROLE admin SUPERUSER LOGIN',
      'ALTER ROLE postgres NOLOGIN',
      `SELECT oid FROM pg_roles WHERE rolname = 'admin'`,
    );
    const admin = Number(output.at(-1)?.split(' ').at(-1));
    await etcd.settle(api.lock({ name, lease: 1n }, callBy(admin)));
    const cancel = new AbortController();
    const waiting = api.lock({ name, lease: 2n }, callBy(admin, cancel));
    await etcd.pass(300);
    cancel.abort();
    await expect(etcd.settle(waiting)).rejects.toThrow('canceled');
    await etcd.pass(300);
    const { kvs } = await etcd.settle(api.range(range('job..'), callBy(admin)));
    expect(kvs.map(pairOf)).toEqual(['job/1=']);
  });

  it('reports each leader and proclamation to an observer', async () => {
    const etcd = await EtcdSetting.start({}, 1);
    const api = etcd.at(1);
    await grant(etcd, [1n, 2n]);
    await expect(etcd.settle(api.leader({ name }, ROOT))).rejects.toThrow('election: no leader');
    const seen = new Received<LeaderResponse>();
    void api.observe(seen, ROOT).onRequest({ name });
    const { leader } = await etcd.settle(
      api.campaign({ name, lease: 2n, value: bytes('a') }, ROOT),
    );
    const second = api.campaign({ name, lease: 1n, value: bytes('x') }, ROOT);
    await etcd.settle(api.proclaim({ leader, value: bytes('b') }, ROOT));
    await etcd.settle(api.campaign({ name, lease: 2n, value: bytes('c') }, ROOT));
    await etcd.settle(api.resign({ leader }, ROOT));
    const { rev } = (await etcd.settle(second)).leader;
    expect((await etcd.settle(api.leader({ name }, ROOT))).kv.createRevision).toBe(rev);
    const late = api.proclaim({ leader, value: bytes('late') }, ROOT);
    await expect(etcd.settle(late)).rejects.toThrow('election: not leader');
    await etcd.pass(100);
    expect(seen.all.map(({ kv }) => pairOf(kv))).toEqual([
      'job/2=a',
      'job/2=b',
      'job/2=c',
      'job/1=x',
    ]);
    expect(must(seen.all[0]).kv.createRevision).toBe(leader.rev);
  });
});
