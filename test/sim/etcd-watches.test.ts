/** etcd's Watch service on a simulated cluster, with a test for each mistake that etcd or kine once shipped. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import { put, range, remove, watching } from '../support/etcd-requests.ts';
import { EtcdSetting, ROOT, WatchClient } from './etcd-setting.ts';

const PROGRESS = { progressRequest: {} };

describe("etcd's watches", () => {
  it('answers a progress request on a new watch of an empty store, and never with 0', async () => {
    const etcd = await EtcdSetting.start();
    const revision = await etcd.revision(1);
    expect(revision).toBeGreaterThan(1);
    for (const startRevision of [0, 1, revision, revision + 1]) {
      const watch = await etcd.watch(2, watching('a', { startRevision }));
      await etcd.settle(watch.ask(PROGRESS));
      expect(watch.all).toMatchObject([{ created: true }, { header: { revision }, watchId: -1n }]);
    }
    const notified = await etcd.watch(2, watching('a', { progressNotify: true }));
    const later = await etcd.put(1, 'other', '');
    await etcd.pass(6000);
    expect(notified.last).toEqual({ header: { revision: later }, watchId: 0n });
  });

  it('reports no progress below the start of a watch', async () => {
    const etcd = await EtcdSetting.start({}, 1);
    const startRevision = (await etcd.revision(1)) + 2;
    const watch = await etcd.watch(1, watching('a', { startRevision, progressNotify: true }));
    await etcd.settle(watch.ask({ createRequest: watching('b') }));
    await etcd.settle(watch.ask(PROGRESS));
    await etcd.pass(6000);
    expect(watch.all).toMatchObject([{ created: true }, { created: true }]);
    const revision = await etcd.put(1, 'other', '');
    await etcd.settle(watch.ask(PROGRESS));
    expect(watch.last).toEqual({ header: { revision }, watchId: -1n });
  });

  it('keeps progress in step with the events of all watches of a stream', async () => {
    const etcd = await EtcdSetting.start();
    const written: number[] = [];
    for (let i = 0; i < 5; i++) written.push(await etcd.put(1, 'k', `${i}`));
    await etcd.pass(5000);
    const watch = await etcd.watch(2, watching('k', { startRevision: must(written.at(-1)) + 1 }));
    const writing = (async () => {
      for (let i = 0; i < 60; i++)
        written.push((await etcd.at(1 + (i % 3)).put(put('k', ''), ROOT)).header.revision);
    })();
    for (let i = 0; i < 6; i++) {
      void watch.ask({ createRequest: watching('k', { startRevision: 1 }) });
      void watch.ask(PROGRESS);
    }
    await etcd.settle(writing);
    await etcd.settle(watch.ask(PROGRESS));

    // A client resumes each watch after the last header that applies to it.
    const positions = new Map<bigint, number>();
    const delivered = new Map<bigint, number>([[0n, 5]]);
    for (const { header, watchId, events = [] } of watch.all) {
      for (const { kv } of events) {
        const count = delivered.get(watchId) ?? 0;
        expect(kv.modRevision).toBe(written[count]);
        delivered.set(watchId, count + 1);
      }
      for (const id of watchId === -1n ? positions.keys() : [watchId]) {
        expect(header.revision).toBeGreaterThanOrEqual(positions.get(id) ?? 1);
        expect(delivered.get(id) ?? 0).toBe(
          written.filter((each) => each <= header.revision).length,
        );
        positions.set(id, header.revision);
      }
    }
    expect(watch.all.filter(({ watchId }) => watchId === -1n)).toHaveLength(7);
    expect([...delivered.values()]).toEqual(new Array(7).fill(65));
  });

  it('loses no event of a slow stream, and does not delay other streams', async () => {
    const etcd = await EtcdSetting.start({}, 1);
    const slow = await etcd.watch(1, watching('k..l'));
    const fast = await etcd.watch(1, watching('k..l'));
    slow.stall();
    const revisions: number[] = [];
    // Together with the old values, this is more than the shared buffer has.
    for (let i = 0; i < 12; i++) revisions.push(await etcd.put(1, 'k', 'x'.repeat(1 << 20)));
    await etcd.pass(100);
    expect([slow.events.length, fast.events.length]).toEqual([1, 12]);
    expect(slow.events[0]).toBe(fast.events[0]);
    slow.resume();
    await etcd.settle(slow.ask(PROGRESS));
    expect(slow.events.map(({ kv }) => kv.modRevision)).toEqual(revisions);
  });

  it('sends a large revision whole, or in fragments', async () => {
    const etcd = await EtcdSetting.start({}, 1);
    for (const key of 'abcd') await etcd.put(1, key, 'x'.repeat(600_000));
    const { header } = await etcd.settle(etcd.at(1).deleteRange(remove('a..'), ROOT));
    await etcd.pass(5000);
    const sizes = [];
    for (const fragment of [false, true]) {
      const request = watching('a..', { startRevision: header.revision, prevKv: true, fragment });
      const watch = await etcd.watch(1, request);
      await etcd.pass(500);
      sizes.push(
        watch.all.slice(1).map((each) => `${each.events?.length}${each.fragment ? '+' : ''}`),
      );
    }
    expect(sizes).toEqual([['4'], ['1+', '1+', '1+', '1']]);
  });

  it('delivers the deletes of the compaction revision, and refuses earlier starts', async () => {
    const etcd = await EtcdSetting.start({ historyMs: 1000, retentionMs: 5000 }, 1);
    const first = await etcd.put(1, 'a', '1');
    await etcd.pass(10);
    const { revision } = (await etcd.settle(etcd.at(1).deleteRange(remove('a'), ROOT))).header;
    await etcd.put(1, 'a', '2');
    await etcd.settle(etcd.at(1).compact({ revision }, ROOT));
    await etcd.collectGarbage();
    const at = await etcd.watch(1, watching('a', { startRevision: revision }));
    const below = await etcd.watch(1, watching('a', { startRevision: revision - 1 }));
    await etcd.pass(500);
    expect(at.texts).toEqual(['-a', 'a=2']);
    expect(below.all).toMatchObject([
      { created: true },
      { canceled: true, compactRevision: revision },
    ]);
    await expect(etcd.pairs(1, 'a', first)).rejects.toThrow('has been compacted');

    const future = revision + 2 ** 40;
    await expect(etcd.pairs(1, 'a', future)).rejects.toThrow('is a future revision');
    await etcd.watch(1, watching('a', { startRevision: future }));
    expect(await etcd.put(1, 'a', '3')).toBeLessThan(future);
  });

  it('does not go back on a node that was cut off', async () => {
    const etcd = await EtcdSetting.start();
    const { net } = etcd.setting.cluster;
    const [cut, other] = await etcd.nodes();
    const old = await etcd.watch(cut, watching('a', { progressNotify: true }));
    net.isolate(nodeId(cut));
    await etcd.pass(8000);
    const revision = await etcd.put(other, 'a', '1');
    const resumed = new WatchClient(etcd.at(cut), ROOT);
    void resumed.ask({ createRequest: watching('a', { startRevision: revision + 1 }) });
    await etcd.settle(resumed.ask(PROGRESS));
    expect(resumed.all).toEqual([]);
    expect(resumed.ended?.error).toMatchObject({ code: 'unavailable' });

    net.heal();
    await etcd.pass(3000);
    await etcd.put(other, 'a', '2');
    await etcd.pass(1000);
    expect(old.texts).toEqual(['a=1', 'a=2']);
    const headers = old.all.map(({ header }) => header.revision);
    expect(headers).toEqual(headers.toSorted((a, b) => a - b));
  });

  it('does not take revisions back in a restore', async () => {
    const etcd = await EtcdSetting.start({}, 1);
    await etcd.put(1, 'a', 'saved');
    await etcd.sql(`BACKUP TO 'file:keys'`);
    const lost = await etcd.put(1, 'a', 'lost');
    const output = await etcd.sql(`RESTORE DATABASE quorate AS restored FROM 'file:keys'`);
    expect(output[0]).toMatch(/^RESTORE/);

    const api = etcd.serve(1, 'restored');
    const { header, kvs } = await etcd.settle(api.range(range('a'), ROOT));
    expect(kvs[0]?.modRevision).toBeGreaterThan(lost);
    expect(header.revision).toBeGreaterThanOrEqual(must(kvs[0]).modRevision);
    const watch = new WatchClient(api, ROOT);
    await etcd.settle(watch.ask({ createRequest: watching('a', { startRevision: lost + 1 }) }));
    expect(watch.last.compactRevision).toBeGreaterThan(lost);
  });

  it('chooses, refuses and cancels watch ids as etcd does', async () => {
    const etcd = await EtcdSetting.start({}, 1);
    const watch = await etcd.watch(1, watching('a', { watchId: 1n, filters: ['NOPUT'] }));
    for (const createRequest of [
      watching('b'),
      watching('c'),
      watching('d', { watchId: 1n }),
      watching('b..a'),
    ])
      void watch.ask({ createRequest });
    void watch.ask({ cancelRequest: { watchId: 9n } });
    await etcd.settle(watch.ask({ cancelRequest: { watchId: 0n } }));
    expect(watch.all.map((each) => each.cancelReason ?? each.watchId)).toEqual([
      1n,
      0n,
      2n,
      'mvcc: duplicate watch ID provided on the WatchStream',
      'mvcc: watcher range is empty',
      0n,
    ]);
    await etcd.put(1, 'a', '');
    await etcd.put(1, 'b', '');
    await etcd.settle(etcd.at(1).deleteRange(remove('a..'), ROOT));
    await etcd.settle(watch.ask(PROGRESS));
    expect(watch.texts).toEqual(['-a']);
  });
});
