/**
 * Checks that MVCC garbage collection removes old versions once no transaction can read them, and removes nothing else.
 */
import { describe, expect, it } from 'vitest';
import type { Key } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { KvTxn } from '../../base/kv/kv-txn.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { tablePrefix } from '../../base/kv/keyspace.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld } from '../../src/app/sim/world.ts';

const KEYS = 6;
const keyOf = (i: number): Key => `${tablePrefix(5)}k${i}` as Key;
const LOCK = { strength: 'update', wait: 'block', timeoutMs: 3000 } as const;
/** Allows for restarts: a node's clock jumps ahead by a few seconds when it restarts, and snapshots age by as much. */
const RETENTION_MS = 12_000;

function begin(cluster: EmbeddedCluster, id: number): KvTxn {
  return cluster.kv(id)!.begin({ txnMaxBytes: 1 << 20, signal: new AbortController().signal });
}

const numberIn = (value: Uint8Array | undefined): number => Number(Buffer.from(value ?? []));

/** Increments a counter. Returns false if the transaction failed, in which case it may still have committed. */
async function increment(cluster: EmbeddedCluster, id: number, key: Key): Promise<boolean> {
  const txn = begin(cluster, id);
  try {
    const [row] = await txn.lock([key], undefined, LOCK);
    const text = String(numberIn(row?.value) + 1);
    // Pad the value, so that memtables fill up.
    await txn.put(key, Buffer.from(text.padStart(200)), undefined);
    await txn.commit();
    return true;
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    return false;
  } finally {
    txn.rollback();
  }
}

async function takeSnapshot(txn: KvTxn): Promise<void> {
  await txn.get(keyOf(KEYS), undefined);
}

async function valuesIn(txn: KvTxn): Promise<number[]> {
  const keys = Array.from({ length: KEYS }, (_, i) => keyOf(i));
  const values = await txn.getMany(keys, undefined);
  await txn.commit();
  return values.map(numberIn);
}

const read = (cluster: EmbeddedCluster, id: number): Promise<number[]> =>
  valuesIn(begin(cluster, id));

describe('old versions', () => {
  it('are garbage collected on every replica despite crashes, and the newest version is kept', async () => {
    const world = new SimWorld(5);
    const cluster = new EmbeddedCluster(world, {
      size: 3,
      settings: {
        retentionMs: RETENTION_MS,
        historyMs: 0,
        memoryTableBytes: 20_000,
        checkpointSpreadMs: 200,
      },
    });
    await cluster.start();
    const added = Array.from({ length: KEYS }, () => 0);
    const round = async (count: number): Promise<void> => {
      for (let n = 0; n < count; n++) {
        const i = n % KEYS;
        const at = cluster.alive()[n % cluster.alive().length]!.id;
        while (!(await world.settle(increment(cluster, at, keyOf(i))))) await world.run(100);
        added[i]!++;
        await world.run(60);
      }
    };
    for (const victim of [3, 1]) {
      await round(200);
      cluster.crash(victim, 0.5);
      await round(100);
      await cluster.boot(victim);
    }
    const old = begin(cluster, 2);
    await world.settle(takeSnapshot(old));
    for (let n = 0; n < 4; n++) {
      const before = await world.settle(read(cluster, 2));
      const snapshot = begin(cluster, 2);
      await world.settle(takeSnapshot(snapshot));
      await round(120);
      expect(await world.settle(valuesIn(snapshot))).toEqual(before);
    }
    await world.run(5000);
    for (const id of [1, 2, 3]) {
      const values = await world.settle(read(cluster, id));
      // After a crash, an increment that was counted as failed may still have committed.
      values.forEach((value, i) => {
        expect(value).toBeGreaterThanOrEqual(added[i]!);
        expect(value).toBeLessThan(added[i]! + 10);
      });
      expect(cluster.at(id).node!.status().counters.versionsCollected).toBeGreaterThan(50);
    }
    const late = world.settle(valuesIn(old));
    await expect(late).rejects.toMatchObject({ code: 'too_old' });
    old.rollback();
    expect(cluster.fatal).toEqual([]);
  });

  it('are written to disk only if an open transaction can read them', async () => {
    const world = new SimWorld(6);
    const cluster = new EmbeddedCluster(world, {
      size: 3,
      settings: { historyMs: 0, memoryTableBytes: 20_000, checkpointSpreadMs: 200 },
    });
    await cluster.start();
    const round = async (): Promise<void> => {
      for (let n = 0; n < 300; n++) {
        await world.settle(increment(cluster, 1 + (n % 3), keyOf(n % KEYS)));
        await world.run(60);
      }
    };
    const versions = async (id: number): Promise<number> => {
      const [group] = cluster.at(id).node!.store.groups();
      const span = { start: keyOf(0), end: keyOf(9) };
      const stream = group!.replica.host.mvcc.versions(span);
      let count = 0;
      for (;;) {
        const batch = await world.settle(stream.next());
        if (batch === undefined) break;
        count += batch.length;
      }
      await world.settle(stream.close());
      return count;
    };
    await round();
    const before = await world.settle(read(cluster, 2));
    // Only versions in the memtables and from the last few seconds remain, rather than all three hundred.
    for (const id of [1, 2, 3]) expect(await versions(id)).toBeLessThan(200);
    const snapshot = begin(cluster, 3);
    await world.settle(takeSnapshot(snapshot));
    await round();
    for (const id of [1, 2, 3]) expect(await versions(id)).toBeGreaterThan(300);
    expect(await world.settle(valuesIn(snapshot))).toEqual(before);
    expect(cluster.fatal).toEqual([]);
  });

  it('are kept for the history window, and a historical read sees all rows or fails', async () => {
    const world = new SimWorld(7);
    const cluster = new EmbeddedCluster(world, {
      size: 3,
      settings: { historyMs: 8000, memoryTableBytes: 20_000, checkpointSpreadMs: 200 },
    });
    await cluster.start();
    const options = { txnMaxBytes: 1 << 20, signal: new AbortController().signal };
    const now = (): Timestamp => cluster.kv(2)!.now();
    const readAt = (asOf: Timestamp): Promise<number[]> =>
      valuesIn(cluster.kv(2)!.begin({ ...options, asOf }));
    const round = async (): Promise<void> => {
      for (let n = 0; n < 60; n++) {
        await world.settle(increment(cluster, 1 + (n % 3), keyOf(n % KEYS)));
        await world.run(100);
      }
    };
    await round();
    const then = now();
    const values = await world.settle(read(cluster, 2));
    await world.run(1000);
    const held = cluster.kv(2)!.begin({ ...options, asOf: then });
    await round();
    expect(await world.settle(readAt(then))).toEqual(values);
    for (let n = 0; n < 4; n++) await round();
    // `held` began before its timestamp left the history window, so it keeps those versions from being collected.
    expect(await world.settle(readAt(then))).toEqual(values);
    expect(await world.settle(valuesIn(held))).toEqual(values);
    for (let n = 0; n < 3; n++) await round();
    await expect(world.settle(readAt(then))).rejects.toMatchObject({ code: 'too_old' });
    expect(cluster.fatal).toEqual([]);
  });
});
