/** TXN-44: which spans become hot on all nodes, and how their window of turns follows commits and failures. */
import { describe, expect, it } from 'vitest';
import { must } from '../../../../base/assert.ts';
import { indexPrefix } from '../../../../base/kv/keyspace.ts';
import type { KvPeers } from '../../../../base/kv/peer-question.ts';
import { type Key, type Span, pointSpan, prefixSpan } from '../../../../base/span.ts';
import { HotSpans } from '../../../../cluster/gateway/reservations/hot-spans.ts';
import type { Place } from '../../../../cluster/gateway/reservations/places.ts';
import { placeOfScan, placeOfTable } from '../../../../cluster/gateway/reservations/places.ts';
import type { TurnWindow } from '../../../../cluster/gateway/reservations/turn-window.ts';

const TABLE = 20_000;
const keyOf = (id: number): Key => `${indexPrefix(TABLE, 1)}${String(id).padStart(5, '0')}` as Key;
const row = (id: number): Place => ({ ...pointSpan(keyOf(id)), isContended: true });
const locked = (id: number): Place => ({ ...row(id), isContended: false });
const range = (from: number, to: number): Place => ({
  start: keyOf(from),
  end: keyOf(to),
  isContended: true,
});

/** Two nodes with one clock. They get each other's reports at once, unless `isDelaying` is set. */
class Pair {
  readonly node: HotSpans;
  readonly peer: HotSpans;
  readonly reports: object[] = [];
  nowMs = 0;
  isDelaying = false;
  readonly #answers: ((report: object) => unknown)[] = [];
  readonly #delayed: (() => unknown)[] = [];

  constructor() {
    this.node = this.#start(1);
    this.peer = this.#start(0);
  }

  #start(other: number): HotSpans {
    const peers = {
      onQuestion: (_: unknown, answer: (report: object) => unknown) => this.#answers.push(answer),
      askPeers: (_: unknown, report: object) => {
        this.reports.push(report);
        this.#delayed.push(() => must(this.#answers[other])(structuredClone(report)));
        if (!this.isDelaying) this.deliver();
        return Promise.resolve([true]);
      },
    } as unknown as KvPeers;
    return new HotSpans(peers, { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs });
  }

  deliver(): void {
    for (const answer of this.#delayed.splice(0)) answer();
  }

  /** A block fails that had the turns for its places. */
  fail(places: readonly Place[], at = this.node): void {
    const turns = places.flatMap((place) => windowAt(at, place) ?? []);
    at.noteCycle(places, [...new Set(turns)], this.nowMs++);
  }

  /** Makes rows 1 and 2 hot. */
  heat(): this {
    for (let i = 0; i < 2; i++) this.fail([row(1), row(2)]);
    return this;
  }

  commit(count: number, hasWaited = true, at = this.node): void {
    for (let i = 0; i < count; i++) at.noteTurn(must(windowAt(at, row(1))), hasWaited);
  }

  /** Returns the turns of row 1 on both nodes. */
  turns(): (number | undefined)[] {
    return [this.node, this.peer].map((each) => windowAt(each, row(1))?.turnCount);
  }

  /** Returns those of the rows that are hot on the second node. */
  hot(...ids: number[]): number[] {
    return ids.filter((id) => windowAt(this.peer, row(id)) !== undefined);
  }
}

function windowAt(node: HotSpans, place: Span): TurnWindow | undefined {
  const spans = node.of(TABLE)?.at(place) ?? [];
  return spans.find(({ window }) => window !== undefined)?.window?.current;
}

/** Cycles on 32 different rows from 1000 to 4100, in no order. */
function failScattered(pair: Pair, between = (): void => undefined): void {
  for (let i = 0; i < 16; i++) {
    between();
    pair.fail([row(1000 + 100 * ((7 * i) % 16)), row(2600 + 100 * ((5 * i) % 16))]);
  }
}

describe('a span becomes hot', () => {
  it('on all nodes, at the second cycle that overlaps it', () => {
    const pair = new Pair();
    pair.fail([range(10, 20), row(50)], pair.peer);
    pair.fail([row(50), row(70)]);
    expect(pair.hot(15, 50, 70)).toEqual([]);
    pair.fail([range(15, 30), row(50), row(60), locked(80)]);
    expect(pair.hot(9, 10, 29, 30, 50, 60, 70, 80)).toEqual([10, 29, 50, 60]);
  });

  it('unless many blocks have used it between the cycles', () => {
    const pair = new Pair();
    pair.fail([row(1), row(2)]);
    for (let i = 0; i < 16; i++)
      pair.node.noteCommit(TABLE, must(pair.node.of(TABLE)).at(row(1)), false);
    pair.fail([row(1), row(2)]);
    expect(pair.hot(1, 2)).toEqual([]);
  });

  it('without other places, if it stands for a whole table', () => {
    const pair = new Pair();
    const table = { ...placeOfTable(TABLE), isContended: true };
    pair.fail([table]);
    expect(windowAt(pair.peer, table)).toBeUndefined();
    pair.fail([table]);
    expect([windowAt(pair.peer, table)?.turnCount, pair.hot(1)]).toEqual([1, []]);
  });

  it('without the rows that a scan of a whole index passes', () => {
    const pair = new Pair();
    const scan = placeOfScan(TABLE, prefixSpan(indexPrefix(TABLE, 1)), undefined);
    for (let i = 0; i < 2; i++) pair.fail([{ ...scan, isContended: true }, row(1)]);
    expect([windowAt(pair.peer, scan)?.turnCount, pair.hot(1, 2)]).toEqual([1, [1]]);
  });
});

describe('windows merge', () => {
  it('only once a cycle has joined them', () => {
    const pair = new Pair().heat();
    for (let i = 0; i < 2; i++) pair.fail([row(3), row(4)]);
    const count = (): number =>
      new Set([1, 2, 3, 4].map((id) => windowAt(pair.peer, row(id)))).size;
    expect(count()).toBe(2);
    pair.fail([row(2), row(4)]);
    expect(count()).toBe(1);
  });

  it('in the same way on two nodes that open them at once', () => {
    const pair = new Pair();
    pair.fail([row(1), row(2)]);
    pair.isDelaying = true;
    pair.fail([row(1), row(2)]);
    pair.fail([row(2), row(1)], pair.peer);
    const keys = (): Set<unknown> =>
      new Set([pair.node, pair.peer].map((each) => windowAt(each, row(1))?.state.key));
    expect(keys().size).toBe(2);
    pair.deliver();
    expect(keys().size).toBe(1);
  });
});

describe('a window', () => {
  it('widens with the commits of all nodes, and more slowly after a failure', () => {
    const pair = new Pair().heat();
    for (const at of [pair.node, pair.peer]) pair.commit(80, true, at);
    expect(pair.turns()).toEqual([10, 10]);
    pair.fail([row(1), row(2)], pair.peer);
    expect(pair.turns()).toEqual([7, 7]);
    for (const at of [pair.node, pair.peer]) pair.commit(128, true, at);
    expect(pair.turns()).toEqual([15, 15]);
  });

  it.each([1, 2, 6, 40])('keeps failures under one percent if %i turns are safe', (safe) => {
    const pair = new Pair().heat();
    let [failures, turns] = [0, 0];
    for (let i = 0; i < 10_000; i++) {
      const count = must(pair.turns()[0]);
      turns += count;
      if (count <= safe) pair.commit(1);
      else {
        failures++;
        pair.fail([row(1), row(2)]);
      }
    }
    expect(failures).toBeLessThan(100);
    expect(turns / 10_000).toBeGreaterThan(0.75 * safe);
  });

  it('does not narrow for a block that began before it opened', () => {
    const pair = new Pair().heat();
    pair.commit(64);
    pair.node.noteCycle([row(1), row(2)], [must(windowAt(pair.node, row(1)))], 0);
    expect(pair.turns()).toEqual([2, 2]);
  });

  it('closes on all nodes once no block waits', () => {
    const pair = new Pair().heat();
    pair.commit(48, false);
    pair.commit(16, true, pair.peer);
    pair.commit(48, false);
    expect(pair.hot(1, 2)).toEqual([1, 2]);
    pair.commit(16, false);
    expect(pair.turns()).toEqual([undefined, undefined]);
  });
});

describe('a hull', () => {
  it('covers cycles that keep coming on new rows, and ends when they concentrate', () => {
    const pair = new Pair();
    failScattered(pair);
    expect(pair.hot(999, 1001, 4099, 4101)).toEqual([1001, 4099]);
    for (let i = 0; i < 12; i++) pair.fail([row(2010), row(3010)]);
    expect(pair.hot(1001, 2010, 2501, 3010, 4099)).toEqual([2010, 3010]);
  });

  it('shrinks to the recent cycles', () => {
    const pair = new Pair();
    failScattered(pair);
    for (let i = 0; i < 16; i++) pair.fail([row(2001 + 2 * i), row(2099 - 2 * i)]);
    expect(pair.hot(1001, 2050, 4099)).toEqual([2050]);
  });

  it('extends to the whole index if the cycles move through it', () => {
    const pair = new Pair();
    for (let i = 0; i < 16; i++) pair.fail([row(2 * i), row(2 * i + 1)]);
    expect(pair.hot(9000)).toEqual([9000]);
  });

  it('is not for a few dozen rows most of which have had cycles before', () => {
    const pair = new Pair();
    const popular = (i: number) => row(100 * ((i * 7) % 40));
    for (let i = 0; i < 32; i += 2) pair.fail([popular(i % 20), popular((i % 20) + 1)]);
    for (let i = 0; i < 32; i += 2) pair.fail([popular(i), popular(i + 1)]);
    expect(pair.hot(700, 1050, 2050)).toEqual([700]);
  });

  it('is not for rare cycles', () => {
    const pair = new Pair();
    failScattered(pair, () => {
      for (let i = 0; i < 128; i++) pair.node.noteCommit(TABLE, [], false);
    });
    expect(pair.hot(1001, 4099)).toEqual([]);
  });

  it('is not for a few dozen popular rows', () => {
    const pair = new Pair();
    for (let i = 0; i < 100; i++) pair.fail([row(100 * (i % 9)), row(1000 + 100 * (i % 13))]);
    expect(pair.hot(100, 150, 1100)).toEqual([100, 1100]);
  });
});

describe('limits', () => {
  it('a report has few places and short keys, however large its cycle and its window are', () => {
    const pair = new Pair().heat();
    const long = { ...pointSpan(keyOf(1).padEnd(100_000, 'x') as Key), isContended: true };
    for (let i = 0; i < 20; i++) {
      const others = Array.from({ length: 500 }, (_, id) => locked(1000 * i + id + 10));
      pair.fail([long, ...others, row(1), row(2)]);
    }
    expect(Math.max(...pair.reports.map((each) => JSON.stringify(each).length))).toBeLessThan(5000);
    expect(pair.hot(1, 2)).toEqual([1, 2]);
  });

  it('a node forgets the oldest places', () => {
    const pair = new Pair().heat();
    for (let i = 0; i < 128; i++) pair.fail([row(3), row(4)]);
    expect(pair.hot(1, 2, 3, 4)).toEqual([3, 4]);
  });

  it('a node forgets a table that has had no cycles for long', () => {
    const pair = new Pair();
    pair.fail([row(1), row(2)]);
    for (let i = 0; i < 4096; i++) pair.node.noteCommit(TABLE, [], false);
    expect(pair.node.isEmpty).toBe(true);
  });
});
