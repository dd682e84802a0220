/** Tests how read sites are identified, scored, bounded and kept across restarts. */
import { describe, expect, it } from 'vitest';
import { LearnedReads, SITES_MAX } from '../../../../sql/session/conflicts/learned-reads.ts';
import { Fingerprints } from '../../../../sql/session/conflicts/fingerprints.ts';
import { createCluster } from '../../../../src/testing/index.ts';
import { NO_PEERS } from '../../../support/no-peers.ts';

function learner(): { reads: LearnedReads; time: { ms: number } } {
  const time = { ms: 0 };
  const clock = { wallMs: () => time.ms, monotonicMs: () => time.ms };
  const scheduler = { after: () => ({ cancel: () => undefined }), defer: () => undefined };
  const kv = { peers: NO_PEERS };
  return { reads: new LearnedReads(kv, { clock, scheduler }), time };
}

describe('learned reads', () => {
  it('identify a statement without its values and the lengths of its lists', () => {
    const id = (text: string): string => new Fingerprints().of(text).id;
    expect(id('select a from t where k in ($1, $2)')).toBe(id('SELECT a FROM t WHERE k IN (7);'));
    expect(id("insert into t values (1, 'a'), (2, 'b')")).toBe(id('insert into t values ($1, $2)'));
    expect(id('select a from t where k = 1')).not.toBe(id('select a from t where j = 1'));
  });

  /** Ends 32 writing transactions for each window, of which so many abort. Returns the mode after each window. */
  function afterWindows(
    made: ReturnType<typeof learner>,
    aborts: number[],
    stepMs = 33,
  ): unknown[] {
    return aborts.map((count) => {
      for (let i = 0; i < 32; i++) {
        made.time.ms += stepMs;
        made.reads.noteWriterEnd(1, i < count);
      }
      return made.reads.modeOf('s', 1) ?? 'none';
    });
  }

  it('are suspended on all nodes for as long as they do not prevent failures', () => {
    const [made, peer] = [learner(), learner()];
    made.reads.noteContention(1);
    expect(afterWindows(made, [30, 20, 4, 8, 8])).not.toContain('none');
    expect(afterWindows(made, [8, ...Array(30).fill(12)])).not.toContain('shared');
    peer.time.ms = made.time.ms;
    peer.reads.merge(made.reads.all());
    expect(peer.reads.modeOf('s', 1)).toBeUndefined();
    // Failures without reservations are no reason for the peer to extend the suspension.
    expect(afterWindows(peer, Array(10).fill(12)).at(-1)).toBe('shared');
  });

  it('resume if aborts become much more frequent, and are then suspended less readily', () => {
    const made = learner();
    made.reads.noteContention(1);
    expect(afterWindows(made, [6, 6, 6])).toEqual(['shared', 'shared', 'none']);
    expect(afterWindows(made, Array(100).fill(6))).not.toContain('shared');
    expect(afterWindows(made, Array(11).fill(30))).toContain('shared');
    afterWindows(made, [0, 0]);
    expect(afterWindows(made, Array(5).fill(6))).not.toContain('none');
    expect(afterWindows(made, [6, 6])).toContain('none');
  });

  it('are not suspended by one burst of aborts', () => {
    const made = learner();
    made.reads.noteContention(1);
    expect(afterWindows(made, Array(20).fill(30), 1)).not.toContain('none');
    expect(afterWindows(made, Array(10).fill(0))).not.toContain('none');
  });

  it('expire', () => {
    const { reads, time } = learner();
    reads.learn('s', 1, 'reader');
    expect(reads.modeOf('s', 1)).toBe('shared');
    time.ms += 25 * 3_600_000;
    expect([reads.modeOf('s', 1), reads.all()]).toEqual([undefined, []]);
  });

  it('reserve a read that is seldom written only after a conflict', () => {
    const { reads } = learner();
    reads.learn('s', 1, 'write');
    for (let i = 0; i < 50; i++) reads.noteEnd('s', 1, i % 5 === 0 ? 'written' : 'read only');
    expect(reads.modeOf('s', 1)).toBeUndefined();
    reads.learn('s', 1, 'writer');
    expect(reads.modeOf('s', 1)).toBe('exclusive');
  });

  it('reserve other reads of a contended table, until they turn out to be read-only', () => {
    const { reads, time } = learner();
    reads.noteContention(1);
    expect([reads.modeOf('s', 1), reads.modeOf('s', 2)]).toEqual(['shared', undefined]);
    for (let i = 0; i < 2; i++) reads.noteEnd('s', 1, 'read only');
    for (let i = 0; i < 9; i++) reads.noteEnd('t', 1, 'unwritten');
    expect([reads.modeOf('s', 1), reads.modeOf('t', 1)]).toEqual([undefined, 'shared']);
    reads.learn('t', 1, 'write');
    time.ms += 2 * 3_600_000;
    expect([reads.modeOf('t', 1), reads.modeOf('u', 1)]).toEqual(['exclusive', undefined]);
  });

  it('are bounded', () => {
    const { reads } = learner();
    for (let table = 0; table <= SITES_MAX; table++) reads.learn('s', table, 'write');
    expect([reads.all().length, reads.hasTable(0)]).toEqual([SITES_MAX, false]);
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
