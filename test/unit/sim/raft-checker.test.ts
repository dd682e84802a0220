/** Checks that the simulator's Raft checker reports violations of Raft's safety properties. */
import { beforeEach, describe, expect, it } from 'vitest';
import type { EmbeddedCluster } from '../../../src/app/sim/cluster.ts';
import { RaftChecker } from '../../../src/app/sim/raft-checker.ts';

/** The Raft state of one fake node. `terms` has the term of each entry, starting at index 1. */
interface Log {
  terms: number[];
  term: number;
  isLeader: boolean;
  commitIndex: number;
  /** Overrides the data of entries, by index. By default, the data is derived from the index and term. */
  data?: Record<number, string>;
}

let nodes: Log[];
let checker: RaftChecker;

function raftOf(log: Log): object {
  return {
    isLeader: log.isLeader,
    term: log.term,
    commitIndex: log.commitIndex,
    firstIndex: 1,
    lastIndex: log.terms.length,
    termAt: (index: number) => (index === 0 ? 0 : log.terms[index - 1]),
    entriesAfter: (from: number) =>
      log.terms.slice(from).map((term, i) => {
        const index = from + i + 1;
        return { index, term, data: Buffer.from(log.data?.[index] ?? `${index}/${term}`) };
      }),
  };
}

beforeEach(() => {
  const fresh = (): Log => ({ terms: [1, 1, 1], term: 1, isLeader: false, commitIndex: 2 });
  nodes = [{ ...fresh(), isLeader: true }, fresh(), fresh()];
  const alive = (): object[] =>
    nodes.map((log, i) => {
      const group = { rangeId: 7, raft: raftOf(log), data: { isInstalling: false } };
      return { id: i + 1, node: { store: { groups: () => [group] } } };
    });
  checker = new RaftChecker({ alive } as unknown as EmbeddedCluster);
  checker.observe();
});

const node = (id: number): Log => nodes[id - 1]!;

describe('the checker accepts', () => {
  it('a log that grows, and a new leader that has it', () => {
    node(1).terms.push(1, 1);
    node(1).commitIndex = 4;
    node(2).terms.push(1);
    checker.observe();
    Object.assign(node(1), { isLeader: false });
    Object.assign(node(2), { isLeader: true, term: 2, terms: [1, 1, 1, 1, 2] });
    checker.observe();
    // The old leader's uncommitted entry is replaced.
    Object.assign(node(1), { term: 2, terms: [1, 1, 1, 1, 2], commitIndex: 5 });
    checker.observe();
  });

  it('a deposed leader that has not noticed yet, and lacks later commits', () => {
    Object.assign(node(2), { isLeader: true, term: 2, terms: [1, 1, 1, 2], commitIndex: 4 });
    Object.assign(node(3), { term: 2, terms: [1, 1, 1, 2], commitIndex: 4 });
    checker.observe();
    expect(node(1).isLeader).toBe(true);
  });
});

describe('the checker detects', () => {
  it('two leaders in one term', () => {
    node(2).isLeader = true;
    expect(() => checker.observe()).toThrow('both lead range 7 in term 1');
  });

  it('a leader that truncates its own log', () => {
    node(1).terms.pop();
    expect(() => checker.observe()).toThrow('removed entries from its log');
  });

  it('two different entries with the same index and term', () => {
    node(1).terms.push(1);
    Object.assign(node(2), { terms: [1, 1, 1, 1], data: { 4: 'other' } });
    expect(() => checker.observe()).toThrow(
      'log matching is violated in range 7: entry 4 of term 1',
    );
  });

  it('the same entry after two different predecessors', () => {
    Object.assign(node(2), { term: 3, terms: [1, 1, 2, 3] });
    Object.assign(node(3), { term: 3, terms: [1, 1, 1, 3] });
    expect(() => checker.observe()).toThrow(
      'log matching is violated in range 7: entry 4 of term 3',
    );
  });

  it('a leader that lacks a committed entry', () => {
    Object.assign(node(1), { isLeader: false, commitIndex: 3 });
    checker.observe();
    Object.assign(node(2), { isLeader: true, term: 2, terms: [1, 1, 2] });
    expect(() => checker.observe()).toThrow('is not in the log of node 2');
  });

  it('an index at which two entries are committed', () => {
    Object.assign(node(1), { commitIndex: 3 });
    checker.observe();
    Object.assign(node(3), { term: 2, terms: [1, 1, 2], commitIndex: 3 });
    expect(() => checker.observe()).toThrow('committed with term 1 and with term 2');
  });
});
