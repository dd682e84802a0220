/** Tests changes to a range that happen while a request is waiting for the disk. */
import { beforeEach, describe, expect, it } from 'vitest';
import type { Unrouted } from '../../../../cluster/protocol/requests.ts';
import type { RangeReply } from '../../../../cluster/protocol/replies.ts';
import { makeAttemptId, nodeId } from '../../../../base/ids.ts';
import type { Key } from '../../../../base/span.ts';
import { KEY_MAX, KEY_MIN, key } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { ReplicaBench, txnNamed } from '../../../support/replica-bench.ts';

const row = (name: string): Key => key(`\x10\x01\x05${name}`);
const [LOCKED, LOW, MIDDLE, HIGH] = [row('a'), row('l'), row('m'), row('n')];
const READ = { start: LOW, end: row('z') };

let bench: ReplicaBench;
let attempts = 0;
/** `older` sees the first of the two versions of `LOW` and `HIGH`, and `newer` sees the second. */
let [older, newer] = [0 as Timestamp, 0 as Timestamp];

/** Writes the keys. If `onePhase` is false, the transaction stays prepared and undecided. */
async function write(keys: readonly Key[], onePhase = true): Promise<void> {
  void bench.ask({
    kind: 'prepare',
    attemptId: makeAttemptId(bench.hlc.read(), nodeId(1), ++attempts),
    txnId: txnNamed('writer'),
    onePhase,
    readTs: bench.hlc.read(),
    reads: [],
    fences: [],
    planned: [],
    writes: keys.map((each) => ({ key: each, value: Buffer.from(`${attempts}`) })),
    fenceWrites: [],
    deferred: [],
    lockedKeys: [],
    grants: [],
    stagedParts: 0,
    anchor: LOW,
    participants: undefined,
    span: { start: KEY_MIN, end: KEY_MAX },
  });
  await bench.settle();
  await bench.commit();
}

async function commitPrepared(): Promise<void> {
  for (const { attemptId, ts } of bench.replica.state.prepared.values()) {
    void bench.ask({ kind: 'resolve', attemptId, commitTs: ts, span: READ, anchor: LOW });
  }
  await bench.commit();
}

async function flush(): Promise<void> {
  for (let count = 0; count < 2; count++) await bench.mvcc.checkpoint(() => []);
}

/** Sends a request, stalls its disk access while `happen` runs, and then returns its reply. */
async function askWhile(request: Unrouted, happen: () => Promise<void>): Promise<RangeReply> {
  let answer = (): void => undefined;
  bench.diskDelay = new Promise((resolve) => (answer = resolve));
  let isAnswered = false;
  const reply = bench.ask(request).finally(() => (isAnswered = true));
  await bench.settle();
  bench.diskDelay = undefined;
  await happen();
  expect(isAnswered).toBe(false);
  answer();
  await bench.settle();
  return reply;
}

beforeEach(async () => {
  bench = await ReplicaBench.open();
  await bench.lead();
  await write([LOW, HIGH]);
  older = bench.hlc.read();
  await write([LOW, HIGH]);
  newer = bench.hlc.read();
  await write([LOCKED]);
  await flush();
  // Raise the read ceiling, so that the tests' reads do not wait for it.
  void bench.ask({ kind: 'get', keys: [LOW], ts: newer, fences: [] });
  await bench.commit();
});

describe('a read', () => {
  const scan = { kind: 'scan', span: READ, reverse: false, fences: [] } as const;
  const limits = { limitRows: 9, limitBytes: 999 };
  const reads: Record<string, () => Unrouted> = {
    get: () => ({ kind: 'get', keys: [LOW, HIGH], ts: older, fences: [] }),
    scan: () => ({ ...scan, ...limits, ts: older }),
    'packed scan': () => ({ ...scan, ...limits, ts: older, isPacked: true }),
    revalidation: () => ({ kind: 'revalidate', spans: [READ], fromTs: newer, toTs: newer }),
  };

  it.each(Object.entries(reads))(
    'is not served from a half that was split off during the disk read: %s',
    async (_, of) => {
      const reply = await askWhile(of(), async () => {
        void bench.ask({ kind: 'split', at: MIDDLE, rightId: 2 });
        await bench.settle();
        await bench.commit();
        await bench.mvcc.clear({ start: MIDDLE, end: KEY_MAX }, [], []);
      });
      expect(reply).toMatchObject({ kind: 'moved' });
    },
  );
});

describe('TXN-13: a lock that advances the snapshot', () => {
  const lock = (): Unrouted => ({
    kind: 'lock',
    txnId: txnNamed('reader'),
    keys: [LOCKED],
    strength: 'update',
    wait: 'block',
    limitRows: 0,
    timeoutMs: 0,
    readTs: newer,
    isOpening: false,
    revalidate: [READ],
    fences: [],
    fenceLocks: [],
    alsoRead: [],
  });

  it('revalidates unchanged reads during a checkpoint', async () => {
    const reply = await askWhile(lock(), () => bench.mvcc.checkpoint(() => []));
    expect(reply).toMatchObject({ kind: 'locked', isRevalidated: true });
  });

  it('waits for a write to its read set that was prepared in the meantime', async () => {
    const reply = askWhile(lock(), () => write([MIDDLE], false));
    for (let turn = 0; turn < 5; turn++) await bench.settle();
    await commitPrepared();
    expect(await reply).toMatchObject({ kind: 'locked', isRevalidated: false });
  });

  it('detects a write that was committed and flushed while it waited for another', async () => {
    const reply = askWhile(lock(), () => write([LOCKED], false));
    for (let turn = 0; turn < 5; turn++) await bench.settle();
    await write([MIDDLE]);
    await flush();
    await commitPrepared();
    expect(await reply).toMatchObject({ kind: 'locked', isRevalidated: false });
  });

  it('does not revalidate reads below the GC threshold, where tombstones may be gone', async () => {
    bench.replica.state.threshold = bench.hlc.read();
    expect(await bench.ask(lock())).toMatchObject({ kind: 'locked', isRevalidated: false });
  });
});
