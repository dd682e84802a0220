/** Tests the leader's side of a range on a single replica: reads, locks, votes and decisions. */
import { beforeEach, describe, expect, it } from 'vitest';
import type { PrepareRequest } from '../../../../cluster/protocol/requests.ts';
import type { RangeReply } from '../../../../cluster/protocol/replies.ts';
import type { AttemptId } from '../../../../base/ids.ts';
import { must } from '../../../../base/assert.ts';
import { makeAttemptId, nodeId } from '../../../../base/ids.ts';
import type { Key } from '../../../../base/span.ts';
import {
  KEY_MAX,
  KEY_MIN,
  key,
  keyAfter,
  pointSpan,
  existenceCheckOf,
} from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { TS_ZERO, addMs } from '../../../../base/timestamp.ts';
import { tablePrefix } from '../../../../base/kv/keyspace.ts';
import { commandKind } from '../../../../cluster/replica/command.ts';
import { ReplicaBench, txnNamed } from '../../../support/replica-bench.ts';

/** The range is not the only one, whose leader would never gather. */
const END = key('\xfe');
const a = key('\x10\x01\x05a');
const b = key('\x10\x01\x05b');
const value = (text: string): Uint8Array => Buffer.from(text);
let bench: ReplicaBench;
let counter = 0;

beforeEach(async () => {
  bench = await ReplicaBench.open(KEY_MIN, END);
  await bench.lead();
});

function newTxn(): AttemptId {
  return makeAttemptId(bench.hlc.read(), nodeId(1), ++counter);
}

function prepare(over: Partial<PrepareRequest>): Promise<RangeReply> {
  return bench.ask({
    kind: 'prepare',
    attemptId: newTxn(),
    txnId: txnNamed('lock'),
    onePhase: true,
    readTs: bench.hlc.read(),
    reads: [],
    fences: [],
    planned: [],
    writes: [],
    fenceWrites: [],
    deferred: [],
    lockedKeys: [],
    grants: [],
    stagedParts: 0,
    anchor: a,
    participants: undefined,
    span: { start: KEY_MIN, end: END },
    ...over,
  });
}

async function write(k: Key, text: string | null): Promise<RangeReply> {
  const reply = prepare({ writes: [{ key: k, value: text === null ? null : value(text) }] });
  await bench.settle();
  await bench.commit();
  return reply;
}

function read(k: Key, ts: Timestamp = TS_ZERO): Promise<RangeReply> {
  return bench.ask({ kind: 'get', keys: [k], ts, fences: [] });
}

async function settled(reply: Promise<RangeReply>): Promise<RangeReply | undefined> {
  let found: RangeReply | undefined;
  void reply.then((value) => (found = value));
  await bench.settle();
  return found;
}

describe('replica', () => {
  it('commits in one phase and reads it back', async () => {
    expect(await write(a, 'one')).toMatchObject({ kind: 'committed' });
    expect(await read(a)).toMatchObject({ kind: 'values', values: [value('one')] });
    expect(await read(b)).toMatchObject({ kind: 'values', values: [undefined] });
  });

  it('TXN-3: a latest read waits for a write in flight', async () => {
    void prepare({ writes: [{ key: a, value: value('x') }] });
    await bench.settle();
    const reading = read(a);
    expect(await settled(reading)).toBeUndefined();
    expect(await settled(read(b))).toMatchObject({ kind: 'values' });
    await bench.commit();
    expect(await reading).toMatchObject({ kind: 'values', values: [value('x')] });
  });

  it('TXN-3: a latest read needs a confirmation, a snapshot read does not', async () => {
    await write(a, 'one');
    bench.hasLease = false;
    expect(await read(a)).toMatchObject({ kind: 'notLeader' });
    const snapshot = read(a, bench.hlc.read());
    await bench.commit();
    expect(await snapshot).toMatchObject({ kind: 'values', values: [value('one')] });
  });

  it('RANGE-1: a snapshot read above the read ceiling waits until a new ceiling is replicated', async () => {
    const reading = read(a, bench.hlc.read());
    expect(await settled(reading)).toBeUndefined();
    await bench.commit();
    expect(await settled(reading)).toMatchObject({ kind: 'values' });
    expect(await settled(read(a, bench.hlc.read()))).toMatchObject({ kind: 'values' });
  });

  it('TXN-4: a write after a snapshot read gets a higher timestamp', async () => {
    const readTs = (bench.hlc.read() + 1000) as Timestamp;
    const reading = read(a, readTs);
    await bench.commit();
    await reading;
    const reply = await write(a, 'later');
    expect(reply.kind === 'committed' && reply.ts > readTs).toBe(true);
    expect(await read(a, readTs)).toMatchObject({ kind: 'values', values: [undefined] });
  });

  it('TXN-1: a first read opens no snapshot if the gateway and the leader are not a majority', async () => {
    await write(a, 'one');
    const ts = bench.hlc.read();
    const request = { kind: 'get', keys: [a], ts, fences: [], openedBy: nodeId(2) } as const;
    const reading = bench.ask(request);
    await bench.commit();
    const reply = await reading;
    expect(reply).toMatchObject({ kind: 'values', values: [value('one')] });
    expect(reply).toHaveProperty('openedAt', undefined);
  });

  it('TXN-5: a write after a latest read gathers the clock first, and blocks later latest reads', async () => {
    await read(a);
    const writing = prepare({ writes: [{ key: a, value: value('x') }] });
    const reading = read(a);
    expect(bench.log).toHaveLength(0);
    await bench.settle();
    expect(bench.log).toHaveLength(1);
    expect(await settled(reading)).toBeUndefined();
    await bench.commit();
    expect(await writing).toMatchObject({ kind: 'committed' });
    expect(await reading).toMatchObject({ kind: 'values', values: [value('x')] });
  });

  it('TXN-7: rejects a commit whose reads were overwritten, including by phantoms', async () => {
    const readTs = bench.hlc.read();
    await write(a, 'new');
    const span = { start: tablePrefix(5), end: KEY_MAX };
    for (const reads of [[pointSpan(a)], [span]]) {
      const reply = await prepare({ readTs, reads, writes: [{ key: b, value: value('x') }] });
      expect(reply).toMatchObject({ kind: 'refused', reason: 'conflict' });
    }
    expect(bench.log).toHaveLength(0);
  });

  it('TXN-7: a prepared read blocks writers until the decision', async () => {
    const attemptId = newTxn();
    const preparing = prepare({
      attemptId,
      onePhase: false,
      reads: [pointSpan(a)],
      writes: [{ key: b, value: value('b') }],
    });
    await bench.commit();
    expect(await preparing).toMatchObject({ kind: 'prepared' });
    const writing = prepare({ writes: [{ key: a, value: value('a') }] });
    expect(await settled(writing)).toBeUndefined();
    const readTs = bench.hlc.read();
    const span = { start: KEY_MIN, end: END };
    const deciding = bench.ask({ kind: 'resolve', attemptId, anchor: a, span, commitTs: readTs });
    await bench.commit();
    expect(await deciding).toMatchObject({ kind: 'committed', ts: readTs });
    await bench.commit();
    expect(await writing).toMatchObject({ kind: 'committed' });
    expect(await read(b)).toMatchObject({ kind: 'values', values: [value('b')] });
  });

  describe('a commit decision', () => {
    const span = { start: KEY_MIN, end: END };
    const logged = (): unknown[] => bench.log.map(({ data }) => commandKind(data));

    async function decide({ isInFlight = false, isAbort = false } = {}): Promise<void> {
      const attemptId = newTxn();
      void prepare({ attemptId, onePhase: false, writes: [{ key: a, value: value('a') }] });
      if (!isInFlight) await bench.commit();
      const commitTs = isAbort ? TS_ZERO : bench.hlc.read();
      void bench.ask({ kind: 'resolve', attemptId, anchor: a, span, commitTs });
    }

    it('is proposed before the next entry', async () => {
      await decide();
      expect(logged()).toEqual([]);
      void prepare({ writes: [{ key: b, value: value('b') }] });
      expect(logged()).toEqual(['resolve', 'commit']);
    });

    it('is proposed after a delay if no entry follows', async () => {
      await decide({ isInFlight: true });
      expect(logged()).toEqual(['prepare']);
      bench.advance(10);
      expect(logged()).toEqual(['prepare', 'resolve']);
      await bench.commit();
      expect(await read(a)).toMatchObject({ values: [value('a')] });
    });

    it('is proposed at once for a read that needs it', async () => {
      await decide();
      const reading = read(a);
      await bench.commit();
      expect(await reading).toMatchObject({ values: [value('a')] });
    });

    it('lets a younger prepare wait', async () => {
      await decide();
      const voting = prepare({ onePhase: false, writes: [{ key: a, value: value('b') }] });
      await bench.commit();
      await bench.commit();
      expect(await voting).toMatchObject({ kind: 'prepared' });
    });

    it('is not delayed if it is an abort', async () => {
      await decide({ isAbort: true });
      expect(logged()).toEqual(['resolve']);
    });
  });

  it('TXN-18: an existence check allows concurrent updates of the row, but not its deletion', async () => {
    await write(a, 'one');
    const readTs = bench.hlc.read();
    await write(a, 'two');
    const attemptId = newTxn();
    const reads = [existenceCheckOf(a)];
    const writes = [{ key: b, value: value('b') }];
    const preparing = prepare({ attemptId, readTs, onePhase: false, reads, writes });
    await bench.commit();
    expect(await preparing).toMatchObject({ kind: 'prepared' });
    expect(await write(a, 'three')).toMatchObject({ kind: 'committed' });
    const deleting = prepare({ writes: [{ key: a, value: null }] });
    expect(await settled(deleting)).toBeUndefined();
    const span = { start: KEY_MIN, end: END };
    const commitTs = bench.hlc.read();
    const deciding = bench.ask({ kind: 'resolve', attemptId, anchor: a, span, commitTs });
    await bench.commit();
    await deciding;
    await bench.settle();
    const late = { readTs, reads, writes: [{ key: key('\x10\x01\x05c'), value: value('c') }] };
    // The conflict is detected both while the deletion is in flight and after it is applied.
    expect(await prepare(late)).toMatchObject({ kind: 'refused', reason: 'conflict' });
    await bench.commit();
    expect(await deleting).toMatchObject({ kind: 'committed' });
    expect(await prepare(late)).toMatchObject({ kind: 'refused', reason: 'conflict' });
  });

  it('TXN-11: a vote without a prepare record persists an abort, which rejects a late prepare', async () => {
    const attemptId = newTxn();
    const span = { start: KEY_MIN, end: END };
    const voting = bench.ask({ kind: 'vote', attemptId, anchor: a, span });
    await bench.commit();
    expect(await voting).toMatchObject({ kind: 'vote', vote: 'aborted' });
    const late = await prepare({ attemptId, writes: [{ key: a, value: value('x') }] });
    expect(late).toEqual({ kind: 'aborted' });
    expect(await read(a)).toMatchObject({ kind: 'values', values: [undefined] });
  });

  it('TXN-11: a repeated commit is answered with its outcome, also after a change of leader', async () => {
    const attemptId = newTxn();
    const request = { attemptId, writes: [{ key: a, value: value('x') }] };
    const first = prepare(request);
    await bench.settle();
    await bench.commit();
    const answer = await first;
    expect(await prepare(request)).toEqual(answer);
    await bench.lead();
    expect(await prepare(request)).toEqual(answer);
  });

  it('a write in flight when leadership ends is reported as lost', async () => {
    const writing = prepare({ writes: [{ key: a, value: value('x') }] });
    await bench.settle();
    bench.replica.onFollower();
    expect(await writing).toEqual({ kind: 'lost' });
    expect(await read(a)).toMatchObject({ kind: 'notLeader' });
  });

  it("TXN-6: lock requests queue, and the next holder reads the previous holder's commit", async () => {
    const lock = (txnId: string, readTs: Timestamp): Promise<RangeReply> =>
      bench.ask({
        kind: 'lock',
        txnId: txnNamed(txnId),
        keys: [a],
        strength: 'update',
        wait: 'block',
        limitRows: 0,
        timeoutMs: 0,
        readTs,
        isOpening: false,
        revalidate: [],
        fences: [],
        fenceLocks: [],
        alsoRead: [],
      });
    const readTs = bench.hlc.read();
    const asked = lock('one', readTs);
    // RANGE-1: the lock waits for the read ceiling. Otherwise a deposed leader could return a row that was overwritten
    // below the snapshot.
    expect(await settled(asked)).toBeUndefined();
    await bench.commit();
    const first = await asked;
    expect(first).toMatchObject({ kind: 'locked', newestTs: 0 });
    const second = lock('two', readTs);
    expect(await settled(second)).toBeUndefined();
    void prepare({
      txnId: txnNamed('one'),
      grants: first.kind === 'locked' ? [first.grant] : [],
      reads: [pointSpan(a)],
      writes: [{ key: a, value: value('x') }],
    });
    await bench.settle();
    await bench.commit();
    await bench.commit();
    const got = await second;
    expect(got).toMatchObject({ kind: 'locked', isRevalidated: true });
    expect(got.kind === 'locked' && got.rows[0]?.value).toEqual(value('x'));
    expect(got.kind === 'locked' && got.newestTs > readTs && got.hlc >= got.newestTs).toBe(true);
  });

  it('TXN-6: only a confirmed leader says that the locks are still held', async () => {
    const txnId = txnNamed('one');
    const asked = bench.ask({
      kind: 'lock',
      txnId,
      keys: [a],
      strength: 'update',
      wait: 'block',
      limitRows: 0,
      timeoutMs: 0,
      readTs: bench.hlc.read(),
      isOpening: false,
      revalidate: [],
      fences: [],
      fenceLocks: [],
      alsoRead: [],
    });
    await bench.commit();
    const locked = await asked;
    const grant = must(locked.kind === 'locked' ? locked.grant : undefined);
    expect(await bench.ask({ kind: 'checkGrant', txnId, grant })).toEqual({ kind: 'done' });
    bench.hasLease = false;
    expect(await bench.ask({ kind: 'checkGrant', txnId, grant })).toMatchObject({
      kind: 'notLeader',
    });
  });
  it('TXN-6: a grant does not outlive its term', async () => {
    const grant = { rangeId: 1, generation: 0, term: 1, epoch: 1 };
    await bench.lead();
    const reply = await prepare({ grants: [grant], writes: [{ key: a, value: value('x') }] });
    expect(reply).toMatchObject({ kind: 'refused', reason: 'lockLost' });
  });

  it('rejects a read if a version may have been garbage collected during the disk read', async () => {
    await write(a, 'one');
    const old = bench.hlc.read();
    await write(a, 'two');
    for (let i = 0; i < 2; i++) await bench.mvcc.checkpoint(() => []);
    const get = (): Promise<RangeReply> => read(a, old);
    const scan = (): Promise<RangeReply> => {
      const limits = { limitRows: 9, limitBytes: 999 };
      const span = pointSpan(a);
      return bench.ask({ kind: 'scan', span, ts: old, reverse: false, fences: [], ...limits });
    };
    const first = get();
    await bench.settle();
    await bench.commit();
    expect(await first).toMatchObject({ kind: 'values', values: [value('one')] });
    expect(await scan()).toMatchObject({ kind: 'rows', rows: [{ key: a, value: value('one') }] });
    const both = [get(), scan()];
    bench.replica.state.threshold = bench.hlc.read();
    expect(await Promise.all(both)).toEqual([{ kind: 'tooOld' }, { kind: 'tooOld' }]);
  });

  it('raises its GC threshold to just below the oldest open snapshot, or by age', async () => {
    const thresholds = async (): Promise<number> => {
      bench.tick();
      await bench.commit();
      return bench.replica.state.threshold;
    };
    const secondsLater = (ts: Timestamp, seconds: number): Timestamp => addMs(ts, seconds * 1000);
    await write(a, 'one');
    const began = bench.hlc.read();
    expect(await thresholds()).toBe(TS_ZERO);
    bench.advance(60_000);
    bench.snapshotFloor = secondsLater(began, 10);
    await write(a, 'two');
    expect(await thresholds()).toBe(secondsLater(began, 9));
    // The GC threshold advances only in steps of at least two seconds.
    bench.snapshotFloor = secondsLater(began, 11.9);
    expect(await thresholds()).toBe(secondsLater(began, 9));
    bench.snapshotFloor = secondsLater(began, 12);
    expect(await thresholds()).toBe(secondsLater(began, 11));
    bench.snapshotFloor = undefined;
    bench.advance(3_600_000);
    await write(a, 'three');
    expect(await thresholds()).toBeGreaterThan(secondsLater(began, 50));
    expect(bench.replica.state.threshold).toBeLessThan(secondsLater(began, 62));
  });

  it('does not raise its GC threshold because the cluster clock has jumped', async () => {
    bench.advance(10_000);
    await write(a, 'one');
    bench.tick();
    bench.advance(10_000);
    bench.hlc.forward(addMs(bench.hlc.read(), 365 * 86_400_000));
    await write(a, 'two');
    bench.tick();
    await bench.commit();
    expect(bench.replica.state.threshold).toBe(TS_ZERO);
    bench.advance(3_600_000);
    bench.tick();
    await bench.commit();
    expect(bench.replica.state.threshold).toBeGreaterThan(TS_ZERO);
  });

  it('RANGE-2: a split keeps prepare records on both sides and copies the schema fence', async () => {
    const table = tablePrefix(5);
    void prepare({ fenceWrites: [{ tableId: 5, version: 3, keepsReads: false }], writes: [] });
    await bench.settle();
    await bench.commit();
    const splitting = bench.ask({ kind: 'split', at: b, rightId: 9 });
    const during = read(a);
    expect(await settled(during)).toBeUndefined();
    await bench.commit();
    expect(await splitting).toEqual({ kind: 'done' });
    expect(await during).toMatchObject({ kind: 'moved' });
    expect(bench.replica.state.descriptor).toMatchObject({ end: b, generation: 1 });
    expect(bench.mvcc.newest(b)?.value).toEqual(bench.mvcc.newest(table)?.value);
    expect(await prepare({ writes: [{ key: b, value: value('x') }] })).toMatchObject({
      kind: 'refused',
      reason: 'moved',
    });
  });

  it('RANGE-2: a scan from the start of a range returns rows, but not the schema fence', async () => {
    bench = await ReplicaBench.open(b);
    await bench.lead();
    const row = keyAfter(b);
    const span = { start: b, end: KEY_MAX };
    void prepare({
      fenceWrites: [{ tableId: 5, version: 3, keepsReads: false }],
      anchor: row,
      span,
      writes: [{ key: row, value: value('row') }],
    });
    await bench.settle();
    await bench.commit();
    expect(bench.mvcc.newest(b)).toBeDefined();
    for (const reverse of [false, true]) {
      const reply = await bench.ask({
        kind: 'scan',
        span,
        ts: TS_ZERO,
        reverse,
        limitRows: 9,
        limitBytes: 999,
        fences: [{ tableId: 5, version: 3 }],
      });
      expect(reply).toMatchObject({ kind: 'rows', rows: [{ key: row }] });
    }
  });

  it('TXN-7: reads stay valid across additive schema changes only', async () => {
    const change = async (version: number, keepsReads: boolean): Promise<void> => {
      void prepare({ fenceWrites: [{ tableId: 5, version, keepsReads }], writes: [] });
      await bench.settle();
      await bench.commit();
    };
    await change(1, false);
    const readTs = bench.hlc.next();
    const write = (): Promise<RangeReply> =>
      prepare({
        readTs,
        reads: [pointSpan(a)],
        fences: [5],
        writes: [{ key: b, value: value('x') }],
      });
    const isRefused = async (): Promise<boolean> => {
      const reply = write();
      await bench.settle();
      await bench.commit();
      return (await reply).kind === 'refused';
    };
    await change(2, true);
    await change(3, true);
    expect(await isRefused()).toBe(false);
    await change(4, false);
    await change(5, true);
    expect(await isRefused()).toBe(true);
  });

  it('answers a request planned with another schema version with the current version', async () => {
    void prepare({ fenceWrites: [{ tableId: 5, version: 3, keepsReads: false }] });
    await bench.settle();
    await bench.commit();
    const ask = (version: number): Promise<RangeReply> =>
      bench.ask({ kind: 'get', keys: [a], ts: TS_ZERO, fences: [{ tableId: 5, version }] });
    expect(await ask(3)).toMatchObject({ kind: 'values' });
    expect(await ask(2)).toEqual({ kind: 'schemaMismatch', tableId: 5, foundVersion: 3 });
    // A blind write is checked against the schema fence when it is prepared.
    const blind = (version: number): Promise<RangeReply> =>
      prepare({ planned: [{ tableId: 5, version }], writes: [{ key: a, value: value('x') }] });
    expect(await blind(2)).toEqual({ kind: 'schemaMismatch', tableId: 5, foundVersion: 3 });
    const good = blind(3);
    await bench.settle();
    await bench.commit();
    expect(await good).toMatchObject({ kind: 'committed' });
  });
});

it('TXN-7: detects a write that commits and is flushed while validation reads the disk', async () => {
  const { mvcc } = bench;
  const flush = async (): Promise<void> => {
    await mvcc.checkpoint(() => []);
    await mvcc.checkpoint(() => []);
  };
  const readTs = bench.hlc.read();
  await write(b, 'elsewhere');
  await flush();
  const ask = mvcc.hasNewer.bind(mvcc);
  const { promise: slowness, resolve: answer }: PromiseWithResolvers<void> =
    Promise.withResolvers();
  mvcc.hasNewer = async (span, ts) => (await Promise.all([ask(span, ts), slowness]))[0];
  const reply = prepare({
    readTs,
    reads: [{ start: a, end: b }],
    writes: [{ key: b, value: null }],
  });
  await write(a, 'phantom');
  await flush();
  answer();
  await bench.settle();
  await bench.commit();
  expect(await reply).toMatchObject({ kind: 'refused' });
});
