/** Checks, in virtual time, how soon a change feed delivers: on demand, and after the loss of a leader. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import type { KvFeed } from '../../base/kv/kv-feed.ts';
import { Setting } from './setting.ts';

const ROWS = 12;

/** Starts a cluster with one quiescent range for each row, and a feed at a node that leads none of them. */
async function start(seed: number, isPrompt: boolean) {
  const at = await Setting.start(seed);
  const [reader] = at.others;
  const client = await at.world.settle(at.connect(reader));
  const ids = Array.from({ length: ROWS }, (_, i) => `(${i + 1})`).join(', ');
  await at.all(client, [
    'CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0)',
    `INSERT INTO t (id) VALUES ${ids}`,
    `ALTER TABLE t SPLIT AT VALUES ${ids}`,
  ]);
  await at.world.run(8000);
  const kv = must(at.cluster.kv(reader));
  const { signal } = new AbortController();
  const feed = kv.feed({ spans: [TABLES_SPAN], after: kv.now(), isPrompt, signal });
  return { at, client, feed, reader };
}

async function nextChanges(feed: KvFeed): Promise<number> {
  for (;;) {
    const { changes } = await feed.next();
    if (changes.length > 0) return changes.length;
  }
}

it('a prompt feed delivers a commit within a few round trips, and wakes no other range', async () => {
  const { at, client, feed, reader } = await start(1, true);
  const awake = (): number => must(at.cluster.at(reader).node).store.quiet.awakeCount;
  for (let round = 0; round < 5; round++) {
    const delivered = nextChanges(feed);
    await at.world.run(170);
    await at.all(client, ['UPDATE t SET n = n + 1 WHERE id = 5']);
    const committedMs = at.world.nowMs;
    expect(await at.world.settle(delivered)).toBe(1);
    expect(at.world.nowMs - committedMs).toBeLessThan(20);
  }
  expect(awake()).toBeLessThanOrEqual(2);
});

it.each([false, true])(
  'a feed goes on as soon as writes do after losing a leader (prompt: %s)',
  async (isPrompt) => {
    const { at, client, feed, reader } = await start(2, isPrompt);
    const delivered = nextChanges(feed);
    await at.world.run(1000);
    const groups = [...must(at.cluster.at(reader).node).store.groups()];
    at.cluster.crash(must(groups.map(({ raft }) => raft.leader).find((id) => id !== reader)));
    const updated = client.run('UPDATE t SET n = n + 1');
    expect(await at.world.settle(updated)).toBe(`UPDATE ${ROWS}`);
    const updatedMs = at.world.nowMs;
    expect(await at.world.settle(delivered)).toBe(ROWS);
    expect(at.world.nowMs - updatedMs).toBeLessThan(isPrompt ? 300 : 1000);
  },
);
