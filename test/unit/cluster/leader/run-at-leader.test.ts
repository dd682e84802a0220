/**
 * Tests row programs at the leader: what they read, what they wait for, and when they are rejected. Uses one replica
 * and a single clock acceptor.
 */
import { beforeEach, describe, expect, it, vi } from 'vitest';
import type {
  DeferredProgram,
  PrepareRequest,
  RunRequest,
} from '../../../../cluster/protocol/requests.ts';
import type { RangeReply } from '../../../../cluster/protocol/replies.ts';
import type { AttemptId, TxnId } from '../../../../base/ids.ts';
import { makeAttemptId, nodeId } from '../../../../base/ids.ts';
import { KEY_MIN, key } from '../../../../base/span.ts';
import type { Key } from '../../../../base/span.ts';
import { TS_ZERO } from '../../../../base/timestamp.ts';
import { thenMaybe } from '../../../../base/maybe-promise.ts';
import type { RowTxn } from '../../../../base/kv/row-programs.ts';
import { ReplicaBench, txnNamed } from '../../../support/replica-bench.ts';

/** The range is not the only one, whose leader would never gather. */
const END = key('\xfe');
const a = key('\x10\x01\x05a');
const outside = key('\x10\x01\x04');
const b = key('\x10\x01\x05b');
const span = { start: KEY_MIN, end: END };
let bench: ReplicaBench;
let counter = 0;

beforeEach(async () => {
  bench = await ReplicaBench.open(KEY_MIN, END);
  await bench.lead();
  // Raise the read ceiling with a read, so that lock requests do not have to wait for it.
  void bench.ask({ kind: 'get', keys: [a], ts: bench.hlc.read(), fences: [] });
  await bench.commit();
});

function newTxn(): AttemptId {
  return makeAttemptId(bench.hlc.read(), nodeId(1), ++counter);
}

function change(run: RunRequest['program'], over: Partial<RunRequest> = {}): Promise<RangeReply> {
  const attemptId = newTxn();
  return bench.ask({
    kind: 'run',
    attemptId,
    after: undefined,
    txnId: attemptId as string as TxnId,
    anchor: a,
    readTs: bench.hlc.read(),
    timeoutMs: 0,
    program: run,
    ...over,
  });
}

/** Returns a row program like `UPDATE ... SET value = value || text`, which also creates a missing row. */
function append(k: Key, text: string): { run: (txn: RowTxn) => boolean | Promise<boolean> } {
  const options = { strength: 'update', wait: 'block', timeoutMs: 0 } as const;
  return {
    run: (txn) =>
      thenMaybe(txn.lock([k], undefined, options), ([row]) => {
        const before = row?.value === undefined ? '' : Buffer.from(row.value).toString();
        void txn.put(k, Buffer.from(before + text), undefined);
        return true;
      }),
  };
}

async function read(k: Key): Promise<string | undefined> {
  const reply = await bench.ask({ kind: 'get', keys: [k], ts: TS_ZERO, fences: [] });
  const value = reply.kind === 'values' ? reply.values[0] : undefined;
  return value === undefined ? undefined : Buffer.from(value).toString();
}

function prepare(over: Partial<PrepareRequest>): Promise<RangeReply> {
  return bench.ask({
    kind: 'prepare',
    attemptId: newTxn(),
    txnId: txnNamed('rival'),
    onePhase: false,
    span,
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
    participants: [span],
    ...over,
  });
}

function lock(txnId: string, k: Key): Promise<RangeReply> {
  return bench.ask({
    kind: 'lock',
    txnId: txnNamed(txnId),
    keys: [k],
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
}

async function settled(reply: Promise<RangeReply>): Promise<RangeReply | undefined> {
  let found: RangeReply | undefined;
  void reply.then((value) => (found = value));
  await bench.settle();
  return found;
}

describe('a row program at the leader', () => {
  it('reads, writes and commits in one entry', async () => {
    const done = change(append(a, 'x'));
    await bench.settle();
    expect(bench.log).toHaveLength(1);
    await bench.commit();
    expect(await done).toMatchObject({ kind: 'committed' });
    expect(await read(a)).toBe('x');
  });

  it('reads in-flight writes, so many changes to a row replicate in one round', async () => {
    const all = ['1', '2', '3'].map((text) => change(append(a, text)));
    await bench.settle();
    expect(bench.log).toHaveLength(3);
    await bench.commit();
    const stamps = (await Promise.all(all)).map((reply) => reply.kind === 'committed' && reply.ts);
    expect([...stamps].sort()).toEqual(stamps);
    expect(await read(a)).toBe('123');
  });

  it('reads the newest change while an older one waits to be published', async () => {
    const { clock } = bench.replica.host;
    // The range's replicas become the clock acceptors after the first change, so later changes need no publish round.
    const areAcceptors = vi.spyOn(clock, 'hasAcceptors').mockReturnValue(false);
    vi.spyOn(clock, 'whenPublished').mockReturnValue(new Promise(() => undefined));
    const first = change(append(a, '1'));
    await bench.settle();
    await bench.commit();
    areAcceptors.mockRestore();
    for (const text of ['2', '3']) {
      const changing = change(append(a, text));
      await bench.settle();
      await bench.commit();
      expect(await changing).toMatchObject({ kind: 'committed' });
    }
    expect(await settled(first)).toBeUndefined();
    expect(String(bench.replica.host.mvcc.newest(a)?.value)).toBe('123');
  });

  it('is lost together with the in-flight write that it read', async () => {
    const all = [change(append(a, '1')), change(append(a, '2'))];
    await bench.settle();
    bench.replica.onFollower();
    expect(await Promise.all(all)).toEqual([{ kind: 'lost' }, { kind: 'lost' }]);
  });

  it('TXN-15: runs only if its predecessor was proposed or has committed', async () => {
    const [first, second, third, waiting] = [newTxn(), newTxn(), newTxn(), newTxn()];
    const elsewhere = { kind: 'refused', reason: 'elsewhere' };
    expect(await change(append(a, '2'), { attemptId: second, after: first })).toMatchObject(
      elsewhere,
    );
    const one = change(append(a, '1'), { attemptId: first });
    const two = change(append(b, '2'), { attemptId: second, after: first });
    await bench.settle();
    expect(bench.log).toHaveLength(2);
    await bench.commit();
    const stamps = (await Promise.all([one, two])).map(
      (each) => each.kind === 'committed' && each.ts,
    );
    expect([...stamps].sort()).toEqual(stamps);
    const three = change(append(a, '3'), { attemptId: third, after: second });
    await bench.settle();
    await bench.commit();
    expect(await three).toMatchObject({ kind: 'committed' });
    // A program must not overtake its predecessor while that waits for a row lock.
    await lock('holder', a);
    const late = change(append(a, '4'), { attemptId: waiting });
    await bench.settle();
    expect(await change(append(b, '5'), { after: waiting })).toMatchObject(elsewhere);
    await bench.ask({ kind: 'release', txnId: txnNamed('holder') });
    await bench.settle();
    await bench.commit();
    expect(await late).toMatchObject({ kind: 'committed' });
    expect([await read(a), await read(b)]).toEqual(['134', '2']);
  });

  it('TXN-15: does not run after a predecessor that recovery has aborted', async () => {
    const attemptId = newTxn();
    const voting = bench.ask({ kind: 'vote', attemptId, anchor: a, span });
    await bench.settle();
    await bench.commit();
    await voting;
    const behind = change(append(a, 'x'), { after: attemptId });
    expect(await behind).toMatchObject({ kind: 'refused', reason: 'elsewhere' });
  });

  it('TXN-14: queues for a row lock, and later requests wait for it', async () => {
    expect(await lock('one', a)).toMatchObject({ kind: 'locked' });
    const changing = change(append(a, 'x'));
    expect(await settled(changing)).toBeUndefined();
    const second = lock('two', a);
    await bench.ask({ kind: 'release', txnId: txnNamed('one') });
    await bench.settle();
    await bench.commit();
    await bench.commit();
    expect(await changing).toMatchObject({ kind: 'committed' });
    const got = await second;
    expect(got.kind === 'locked' && String(got.rows[0]?.value)).toBe('x');
  });

  it('leaves the queue when it times out, and holds no lock', async () => {
    await lock('one', a);
    const changing = change(append(a, 'x'), { timeoutMs: 100 });
    await bench.settle();
    bench.advance(101);
    expect(await changing).toEqual({ kind: 'lockRefused', reason: 'timeout' });
    await bench.ask({ kind: 'release', txnId: txnNamed('one') });
    expect(await lock('two', a)).toMatchObject({ kind: 'locked' });
  });

  it('TXN-7: waits for a prepare record that writes or has read its row', async () => {
    const writes = [{ key: a, value: Buffer.from('w') }];
    for (const over of [{ writes }, { reads: [{ start: a, end: b }] }]) {
      const attemptId = newTxn();
      const preparing = prepare({ attemptId, ...over });
      await bench.settle();
      await bench.commit();
      const prepared = await preparing;
      const changing = change(append(a, 'x'));
      expect(await settled(changing)).toBeUndefined();
      const commitTs = prepared.kind === 'prepared' ? prepared.ts : TS_ZERO;
      const resolving = bench.ask({ kind: 'resolve', attemptId, anchor: a, span, commitTs });
      await bench.settle();
      await bench.commit();
      await bench.commit();
      expect(await changing).toMatchObject({ kind: 'committed' });
      await resolving;
    }
    expect(await read(a)).toBe('wxx');
  });

  it('TXN-5: its key is guarded while it gathers the quorum clock after a latest read', async () => {
    await read(a);
    const changing = change(append(a, 'x'));
    const reading = read(a);
    await bench.settle();
    await bench.commit();
    expect(await changing).toMatchObject({ kind: 'committed' });
    expect(await reading).toBe('x');
  });

  it('TXN-5: is rejected if it would write keys that were not guarded', async () => {
    await read(a);
    const keys = [a, b];
    const run = (txn: RowTxn): boolean | Promise<boolean> =>
      append(keys.shift() ?? b, 'x').run(txn);
    expect(await change({ run })).toMatchObject({ reason: 'elsewhere' });
    expect(keys).toEqual([]);
    expect(bench.log).toHaveLength(0);
  });

  it('returns notLeader when its leader is deposed while it waits', async () => {
    await lock('holder', a);
    const waiting = change(append(a, 'x'));
    await bench.settle();
    bench.replica.onFollower();
    expect(await waiting).toMatchObject({ kind: 'notLeader' });
  });

  it.each<[string, (txn: RowTxn) => void]>([
    ['a key of another range', (txn) => void txn.put(outside, Buffer.of(1), undefined)],
    ['another schema', (txn) => void txn.put(a, Buffer.of(1), { tableId: 1, version: 9 })],
    ['nothing to write', () => undefined],
  ])('is rejected and has no effect: %s', async (_, run) => {
    bench = await ReplicaBench.open(a);
    await bench.lead();
    const guarded = (txn: RowTxn): boolean => {
      run(txn);
      return true;
    };
    expect(await change({ run: guarded })).toMatchObject({ reason: 'elsewhere' });
    expect(bench.log).toHaveLength(0);
  });

  it('is not run again under an attempt id that recovery has aborted', async () => {
    const attemptId = newTxn();
    const voting = bench.ask({ kind: 'vote', attemptId, anchor: a, span });
    await bench.settle();
    await bench.commit();
    expect(await voting).toMatchObject({ kind: 'vote', vote: 'aborted' });
    expect(await change(append(a, 'x'), { attemptId })).toEqual({ kind: 'aborted' });
  });
});

describe('deferred row programs', () => {
  const commit = (
    deferred: readonly (readonly [Key, string])[],
    over: Partial<PrepareRequest> = {},
  ): Promise<RangeReply> => {
    const attemptId = newTxn();
    return prepare({
      attemptId,
      txnId: attemptId as string as TxnId,
      onePhase: true,
      participants: undefined,
      deferred: deferred.map(([k, text]) => ({ key: k, ...append(k, text), bytes: Buffer.of() })),
      ...over,
    });
  };
  const elsewhere = { kind: 'refused', reason: 'elsewhere' };

  it('TXN-34: read in-flight writes, and commit in one entry with the other writes', async () => {
    const written = { writes: [{ key: outside, value: Buffer.from('w') }] };
    const all = [
      commit([[a, '1']]),
      commit([
        [b, 'x'],
        [a, '2'],
        [a, '3'],
      ]),
      commit([[a, '4']], written),
      commit([[a, '5']]),
    ];
    await bench.settle();
    expect(bench.log).toHaveLength(4);
    await bench.commit();
    for (const each of all) expect(await each).toMatchObject({ kind: 'committed' });
    expect([await read(a), await read(b), await read(outside)]).toEqual(['12345', 'x', 'w']);
  });

  it('TXN-34: change exactly the rows that they declared, or have no effect', async () => {
    const both = { run: (txn: RowTxn) => append(a, 'x').run(txn) && append(b, 'x').run(txn) };
    const none = { run: () => true };
    const refused = { run: () => false };
    const received = { run: undefined };
    for (const program of [both, none, refused, received]) {
      const deferred = [{ key: a, bytes: Buffer.of(), ...program }];
      expect(await commit([], { deferred })).toMatchObject(elsewhere);
    }
    expect(bench.log).toHaveLength(0);
  });

  it("TXN-7: do not bypass validation of the transaction's reads", async () => {
    const readTs = bench.hlc.read();
    const over = { readTs, reads: [{ start: b, end: key(`${b}\0`) }] };
    const first = commit([[b, 'x']]);
    await bench.settle();
    expect(await commit([[a, 'x']], over)).toMatchObject({ reason: 'conflict' });
    await bench.commit();
    await first;
    expect(await commit([[a, 'x']], over)).toMatchObject({ reason: 'conflict' });
  });

  it('are run again when read validation had to wait for the disk', async () => {
    const asked = vi.spyOn(bench.mvcc, 'hasNewer');
    let answer: ((isNewer: boolean) => void) | undefined;
    asked.mockImplementationOnce(() => new Promise((resolve) => (answer = resolve)));
    const late = commit([[a, '2']], { reads: [{ start: b, end: key(`${b}\0`) }] });
    await bench.settle();
    const early = commit([[a, '1']]);
    await bench.settle();
    expect(bench.log).toHaveLength(1);
    answer?.(false);
    await bench.settle();
    await bench.commit();
    expect(await Promise.all([early, late])).toMatchObject(Array(2).fill({ kind: 'committed' }));
    expect(await read(a)).toBe('12');
  });

  it('TXN-14: queue for a row lock, and hold no other lock while waiting', async () => {
    await lock('holder', a);
    await lock('holder', b);
    const all = [
      commit([
        [a, '1'],
        [b, '1'],
      ]),
      commit([
        [b, '2'],
        [a, '2'],
      ]),
    ];
    await bench.settle();
    expect(bench.log).toHaveLength(0);
    await bench.ask({ kind: 'release', txnId: txnNamed('holder') });
    await bench.settle();
    expect(bench.log).toHaveLength(2);
    await bench.commit();
    for (const each of all) expect(await each).toMatchObject({ kind: 'committed' });
    for (const k of [a, b]) expect(((await read(k)) ?? '').split('').sort()).toEqual(['1', '2']);
    expect(await lock('two', a)).toMatchObject({ kind: 'locked', hasWaited: false });
  });

  it.each([
    ['in one order', [[a, b]]],
    [
      'in either order',
      [
        [a, b],
        [b, a],
      ],
    ],
  ])('TXN-14: do not livelock on rows that they change %s', async (_, orders) => {
    let runs = 0;
    const counted = (k: Key): DeferredProgram => ({
      key: k,
      // Limit the number of runs to end a livelock, because the test's clock stands still and no deadline would expire.
      run: (txn) => ++runs < 1000 && append(k, 'x').run(txn),
      bytes: Buffer.of(),
    });
    const some = (): Promise<RangeReply>[] =>
      [...orders, ...orders, ...orders].map((keys) => commit([], { deferred: keys.map(counted) }));
    await lock('holder', b);
    const all = some();
    await bench.settle();
    await lock('holder', a);
    all.push(...some());
    await bench.settle();
    runs = 0;
    await bench.ask({ kind: 'release', txnId: txnNamed('holder') });
    await bench.settle();
    expect(runs).toBe(2 * all.length);
    await bench.commit();
    for (const each of all) expect(await each).toMatchObject({ kind: 'committed' });
    for (const k of [a, b]) expect(await read(k)).toHaveLength(all.length);
  });

  it('TXN-14: wait again for a row that a transaction has locked while they waited', async () => {
    await lock('one', a);
    const waiting = commit([
      [a, 'x'],
      [b, 'x'],
    ]);
    await bench.settle();
    await lock('two', b);
    await bench.ask({ kind: 'release', txnId: txnNamed('one') });
    expect(await settled(waiting)).toBeUndefined();
    expect(bench.log).toHaveLength(0);
    await bench.ask({ kind: 'release', txnId: txnNamed('two') });
    await bench.settle();
    await bench.commit();
    expect(await waiting).toMatchObject({ kind: 'committed' });
  });

  it('leave no lock behind when the commit is rejected', async () => {
    await lock('holder', a);
    const reads = [{ start: b, end: key(`${b}\0`) }];
    const waiting = commit([[a, 'x']], { reads });
    const overwriting = commit([[b, 'x']]);
    await bench.settle();
    await bench.commit();
    await overwriting;
    await bench.ask({ kind: 'release', txnId: txnNamed('holder') });
    expect(await waiting).toMatchObject({ reason: 'conflict' });
    expect(await lock('two', a)).toMatchObject({ kind: 'locked', hasWaited: false });
  });

  it('cause a concurrent lock request on their rows to report that it waited', async () => {
    const changing = commit([[a, 'x']]);
    await bench.settle();
    const locking = lock('two', a);
    expect(await settled(locking)).toBeUndefined();
    await bench.commit();
    await changing;
    expect(await locking).toMatchObject({ kind: 'locked', hasWaited: true });
  });

  it('time out in the lock queue', async () => {
    await lock('holder', a);
    const waiting = commit([[a, 'x']]);
    await bench.settle();
    bench.advance(501);
    expect(await waiting).toMatchObject(elsewhere);
    await bench.ask({ kind: 'release', txnId: txnNamed('holder') });
    expect(await lock('two', a)).toMatchObject({ kind: 'locked', hasWaited: false });
  });

  it('TXN-5: their rows are guarded while the leader gathers the clock after a latest read', async () => {
    await read(a);
    const changing = commit([[a, 'x']]);
    const reading = read(a);
    await bench.settle();
    await bench.commit();
    expect(await changing).toMatchObject({ kind: 'committed' });
    expect(await reading).toBe('x');
  });
});

describe('a gateway of release 8', () => {
  it.each([true, false])(
    'gets no vote at a timestamp of its own (one phase: %s)',
    async (onePhase) => {
      const writes = [{ key: a, value: Buffer.from('x') }];
      const readTs = bench.hlc.read();
      const vote = prepare({ onePhase, writes, readTs, commitAt: bench.hlc.next() });
      expect(await settled(vote)).toMatchObject({ kind: 'refused', reason: 'conflict' });
      expect(bench.log).toHaveLength(0);
    },
  );
});
