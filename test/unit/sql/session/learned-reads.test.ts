/** Tests how read sites are identified, and kept across restarts. */
import { describe, expect, it } from 'vitest';
import { Fingerprints } from '../../../../sql/session/conflicts/fingerprints.ts';
import { createCluster } from '../../../../src/testing/index.ts';

describe('learned reads', () => {
  it('identify a statement without its values and the lengths of its lists', () => {
    const id = (text: string): string => new Fingerprints().of(text).id;
    expect(id('select a from t where k in ($1, $2)')).toBe(id('SELECT a FROM t WHERE k IN (7);'));
    expect(id("insert into t values (1, 'a'), (2, 'b')")).toBe(id('insert into t values ($1, $2)'));
    expect(id('select a from t where k = 1')).not.toBe(id('select a from t where j = 1'));
  });

  it('survive a restart of the whole cluster', async () => {
    const cluster = await createCluster({ time: 'virtual' });
    const [read, write] = ['select v from t where k = 1', 'update t set v = 1 where k = 1'];
    await cluster.query('create table t (k int primary key, v int); insert into t values (1, 0)');
    await cluster.transaction(async (tx) => [await tx.query(read), await tx.query(write)]);
    await cluster.advance('5 seconds');
    for (const node of cluster.nodes) await cluster.crash(node);
    for (const node of cluster.nodes) await cluster.restart(node);
    await cluster.advance('15 seconds');
    const [holder, waiter] = [await cluster.node(2).connect(), await cluster.node(3).connect()];
    for (const text of ['begin', read]) await holder.query(text);
    await waiter.query('begin');
    await expect(waiter.query(`set statement_timeout = 300; ${read}`)).rejects.toMatchObject({
      code: '57014',
    });
    await cluster.close();
  });
});
