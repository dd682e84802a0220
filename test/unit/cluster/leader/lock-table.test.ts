/** Tests the row lock table: waiter order, lock strengths, release and splits (TXN-6). */
import { describe, expect, it } from 'vitest';
import { LockTable } from '../../../../cluster/leader/locks/lock-table.ts';
import type { TxnId } from '../../../../base/ids.ts';
import { makeAttemptId, nodeId } from '../../../../base/ids.ts';
import { key } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { exportAll, exportRightHalf } from '../../../../cluster/leader/locks/lock-export.ts';
import { adoptLocks, dropLocksFrom } from '../../../../cluster/leader/locks/lock-import.ts';

const a = 'a' as TxnId;
const b = 'b' as TxnId;
const c = 'c' as TxnId;
const k = key('k');
const ALL = { start: key(''), end: key('z') };

describe('lock table', () => {
  it('grants a free lock, and grants it again only to its holder', () => {
    const locks = new LockTable(1, 1);
    expect(locks.tryAcquire(k, a, 'update')).toBe(true);
    expect(locks.tryAcquire(k, a, 'update')).toBe(true);
    expect(locks.tryAcquire(k, b, 'update')).toBe(false);
    expect(locks.tryAcquire(k, b, 'share')).toBe(false);
  });

  it('transfers the locks of small transactions even after skipping an oversized one', () => {
    const locks = new LockTable(1, 1);
    for (let i = 0; i < 5; i++) locks.tryAcquire(key(String(i).repeat(1 << 20)), a, 'update');
    locks.tryAcquire(k, b, 'update');
    expect(exportAll(locks.state, new Set()).held.map(({ txnId }) => txnId)).toEqual([b]);
  });

  it.each(['nobody', 'a holder', 'a waiter'])('releases thousands of locks, with %s', (other) => {
    const locks = new LockTable(1, 1);
    for (let i = 0; i < 2000; i++) locks.tryAcquire(key(`k${i}`), a, 'update');
    if (other === 'a holder') locks.tryAcquire(key('k'), b, 'update');
    if (other === 'a waiter') locks.wait(key('k7'), b, 'update', () => undefined);
    locks.release(a);
    const left = other === 'nobody' ? 0 : 1;
    expect([locks.lockCount, locks.heldCount(b), locks.heldCount(a)]).toEqual([left, left, 0]);
  });

  it('undoes a lock upgrade, and keeps the epoch of a transaction that unlocks all its keys', () => {
    const locks = new LockTable(1, 1);
    locks.tryAcquire(k, a, 'key share');
    locks.tryAcquire(k, a, 'update');
    expect(locks.isFree(k, b, 'key share')).toBe(false);
    locks.weaken(a, k, 'key share');
    expect(locks.isFree(k, b, 'no key update')).toBe(true);
    expect(locks.isFree(k, b, 'update')).toBe(false);
    const epoch = locks.nameOf(a).epoch;
    locks.unlock(a, [k]);
    expect(locks.isFree(k, b, 'update')).toBe(true);
    locks.tryAcquire(k, a, 'share');
    expect(locks.nameOf(a).epoch).toBe(epoch);
  });

  it('releases the shared schema fence lock with the last row lock of its table', () => {
    const locks = new LockTable(1, 1);
    const fence = key('fence');
    const granted: string[] = [];
    for (const row of ['t1', 't2', 'u1']) locks.tryAcquire(key(row), a, 'update');
    locks.claimTable(fence, { start: key('t'), end: key('u') });
    locks.wait(fence, b, 'update', () => granted.push('b'));
    locks.unlock(a, [key('t1')]);
    expect(granted).toEqual([]);
    locks.unlock(a, [key('t2')]);
    expect(granted).toEqual(['b']);
    expect(locks.holdsKey(key('u1'), a)).toBe(true);
  });

  it('keeps a shared fence lock while it is either explicitly held or implied by a row lock', () => {
    const locks = new LockTable(1, 1);
    const [fence, row] = [key('fence'), key('t1')];
    locks.claimTable(fence, { start: key('t'), end: key('u') });
    locks.tryAcquire(fence, a, 'share');
    locks.noteExplicitFenceLock(a, fence);
    locks.tryAcquire(row, a, 'update');
    locks.unlock(a, [row]);
    expect(locks.holdsKey(fence, a)).toBe(true);

    locks.tryAcquire(row, a, 'update');
    locks.tryAcquire(fence, a, 'update');
    locks.unlock(a, [fence]);
    expect([locks.isFree(fence, b, 'share'), locks.isFree(fence, b, 'update')]).toEqual([
      true,
      false,
    ]);
    locks.unlock(a, [row]);
    expect(locks.lockCount).toBe(0);
  });

  it('serves waiters first come, first served', () => {
    const locks = new LockTable(1, 1);
    const granted: string[] = [];
    locks.tryAcquire(k, a, 'update');
    locks.wait(k, b, 'update', () => granted.push('b'));
    locks.wait(k, c, 'update', () => granted.push('c'));
    locks.release(a);
    expect(granted).toEqual(['b']);
    locks.release(b);
    expect(granted).toEqual(['b', 'c']);
    locks.release(c);
    expect(locks.lockCount).toBe(0);
  });

  it('grants shared locks together, but not ahead of a waiting writer', () => {
    const locks = new LockTable(1, 1);
    const granted: string[] = [];
    expect(locks.tryAcquire(k, a, 'share')).toBe(true);
    expect(locks.tryAcquire(k, b, 'share')).toBe(true);
    locks.wait(k, c, 'update', () => granted.push('c'));
    expect(locks.tryAcquire(k, 'd' as TxnId, 'share')).toBe(false);
    locks.release(a);
    expect(granted).toEqual([]);
    locks.release(b);
    expect(granted).toEqual(['c']);
  });

  it("upgrades a holder's lock ahead of the waiters", () => {
    const locks = new LockTable(1, 1);
    const granted: string[] = [];
    locks.tryAcquire(k, a, 'share');
    locks.tryAcquire(k, b, 'share');
    locks.wait(k, c, 'update', () => granted.push('c'));
    expect(locks.tryAcquire(k, a, 'update')).toBe(false);
    locks.wait(k, a, 'update', () => granted.push('a'));
    locks.release(b);
    expect(granted).toEqual(['a']);
  });

  it('grants the next waiter when a wait is canceled', () => {
    const locks = new LockTable(1, 1);
    const granted: string[] = [];
    locks.tryAcquire(k, a, 'share');
    const wait = locks.wait(k, b, 'update', () => granted.push('b'));
    locks.wait(k, c, 'share', () => granted.push('c'));
    wait.cancel();
    expect(granted).toEqual(['c']);
  });

  it('reports the transactions that block a waiter', () => {
    const locks = new LockTable(1, 1);
    locks.tryAcquire(k, a, 'update');
    locks.wait(k, b, 'update', () => undefined);
    locks.wait(k, c, 'update', () => undefined);
    // `b` is not a blocker of `c`, because it waits for the same holder.
    expect(locks.blockersOf(c)).toEqual([a]);
    expect(locks.blockersOf(b)).toEqual([a]);
    expect(locks.blockersOf(a)).toEqual([]);
  });

  it('releases the locks of a lost gateway, and gives its transaction a new epoch afterward', () => {
    const locks = new LockTable(1, 1);
    const at = (node: number, counter: number): TxnId =>
      makeAttemptId(1 as Timestamp, nodeId(node), counter) as string as TxnId;
    const [one, two] = [at(1, 7), at(2, 7)];
    const granted: string[] = [];
    locks.tryAcquire(k, one, 'update');
    locks.tryAcquire(key('other'), two, 'update');
    locks.wait(k, two, 'update', () => granted.push('two'));
    const epoch = locks.nameOf(one).epoch;
    expect(locks.releaseNode(nodeId(1))).toBe(true);
    expect(granted).toEqual(['two']);
    expect(locks.releaseNode(nodeId(1))).toBe(false);
    expect(locks.holdsKey(key('other'), two)).toBe(true);
    locks.tryAcquire(key('more'), one, 'update');
    expect(locks.nameOf(one).epoch).not.toBe(epoch);
  });

  it("on a split, wakes the right half's waiters and moves its locks to another lock table", () => {
    const locks = new LockTable(7, 1);
    const woken: string[] = [];
    locks.tryAcquire(key('a'), a, 'update');
    locks.tryAcquire(key('x'), b, 'update');
    locks.tryAcquire(key('b'), b, 'update');
    locks.tryAcquire(key('y'), c, 'share');
    locks.wait(key('x'), c, 'update', () => woken.push('c'));
    const right = new LockTable(1, 2);
    adoptLocks(right.state, exportRightHalf(locks.state, key('m'), ALL, new Set([c])), (each) =>
      each === 'x' ? { start: key('m'), end: key('z') } : undefined,
    );
    const epoch = locks.nameOf(b).epoch;
    dropLocksFrom(locks.state, key('m'));
    expect(woken).toEqual(['c']);
    expect(locks.tryAcquire(key('x'), c, 'update')).toBe(true);
    expect(locks.tryAcquire(key('b'), c, 'update')).toBe(false);
    expect(right.holdsKey(key('x'), b)).toBe(true);
    expect([right.isClaimed(key('x')), right.isClaimed(key('y'))]).toEqual([true, false]);
    expect(right.tryAcquire(key('x'), a, 'update')).toBe(false);
    // The lock of `c` was not handed over, because its transaction was ending.
    expect(right.tryAcquire(key('y'), a, 'update')).toBe(true);
    // A grant from before the split keeps its epoch and term in both halves.
    expect([locks.nameOf(b).epoch, locks.nameOf(b).term]).toEqual([epoch, 7]);
    expect([right.nameOf(b).epoch, right.nameOf(b).term]).toEqual([epoch, 7]);
    expect(right.nameOf(a).term).toBe(1);
    expect(right.nameOf(a).epoch).toBeGreaterThan(epoch);
  });

  it("keeps a transaction's epoch when a split has moved all its locks away", () => {
    const locks = new LockTable(1, 1);
    locks.tryAcquire(key('x'), a, 'update');
    const epoch = locks.nameOf(a).epoch;
    exportRightHalf(locks.state, key('m'), ALL, new Set());
    dropLocksFrom(locks.state, key('m'));
    locks.tryAcquire(k, a, 'update');
    locks.releaseKeys(a, [k]);
    expect(locks.nameOf(a).epoch).toBe(epoch);
    locks.release(a);
    expect(locks.nameOf(a).epoch).toBe(0);
  });

  it("on a split, copies a schema fence lock to the right half's fence key", () => {
    const locks = new LockTable(1, 1);
    locks.tryAcquire(key('fence'), a, 'update');
    const { held } = exportRightHalf(locks.state, key('m'), ALL, new Set(), {
      key: key('fence'),
      as: key('m'),
    });
    expect(held).toMatchObject([{ txnId: a, keys: [['m', 'update']] }]);
  });
});
