/** Tests which latest reads a write may ignore (TXN-5). */
import { describe, expect, it } from 'vitest';
import type { TxnId } from '../../../../base/ids.ts';
import { makeAttemptId, nodeId } from '../../../../base/ids.ts';
import type { Key } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import type { GuardClock } from '../../../../cluster/leader/reads/latest-read-guard.ts';
import { LatestReadGuard } from '../../../../cluster/leader/reads/latest-read-guard.ts';
import { FrameSenders } from '../../../../cluster/transport/frame-senders.ts';

const [X, Y] = ['x', 'y'] as [Key, Key];
const GATEWAY = nodeId(2);
const txn = (node: number, at: number): TxnId =>
  makeAttemptId(at as Timestamp, nodeId(node), 0) as string as TxnId;
const rounds = (lastBegun: number, lastFinished: number): GuardClock => ({
  lastBegun,
  lastFinished,
});

const originIn = (senders: FrameSenders) => ({
  sender: senders.of(GATEWAY)!,
  stamp: 100 as Timestamp,
});

/** The gateway has read `X` at its time 100, while round 7 was in flight. */
function afterRead(): { guard: LatestReadGuard; senders: FrameSenders } {
  const [guard, senders] = [new LatestReadGuard(), new FrameSenders()];
  senders.note(GATEWAY, 1, 100 as Timestamp);
  guard.noteRead({ keys: [X] }, rounds(7, 6), originIn(senders));
  return { guard, senders };
}

describe('a latest read', () => {
  it('is covered for the later transactions of its own gateway only', () => {
    const { guard } = afterRead();
    const writers = [txn(2, 101), txn(2, 100), txn(3, 101)];
    expect(writers.map((id) => guard.areCoveredFor(id, [X]))).toEqual([true, false, false]);
    expect(guard.areCoveredFor(txn(3, 1), [Y])).toBe(true);
  });

  it('is not covered for a request of another process of that gateway', () => {
    const { guard, senders } = afterRead();
    senders.note(GATEWAY, 2, 500 as Timestamp);
    expect(guard.areCoveredFor(txn(2, 500), [X])).toBe(false);
  });

  it('is covered by a round that began after it', () => {
    const { guard } = afterRead();
    const isCovered = (clock: GuardClock): boolean =>
      guard.tryCover({ host: { clock }, canGatherAlone: () => false });
    expect([isCovered(rounds(8, 7)), isCovered(rounds(8, 8))]).toEqual([false, true]);
  });

  it('counts as a read of every key once too many are uncovered', () => {
    const { guard, senders } = afterRead();
    for (let i = 0; i < 1000; i++) guard.noteRead({ keys: [X] }, rounds(7, 6), originIn(senders));
    expect(guard.areCoveredFor(txn(2, 101), [Y])).toBe(false);
  });
});
