/**
 * Tests the quorum clock over a network whose messages the test delivers by hand: rounds, shared rounds, message loss,
 * and CLOCK-1.
 */
import { describe, expect, it } from 'vitest';
import { ClockCeiling } from '../../../../cluster/clock/clock-ceiling.ts';
import { Hlc } from '../../../../cluster/clock/hlc.ts';
import type {
  RoundAnswer,
  RoundRequest,
} from '../../../../cluster/protocol/bodies/clock-rounds.ts';
import { MAJORITY_MAX_MS, QuorumClock } from '../../../../cluster/clock/quorum-clock.ts';
import { Counters } from '../../../../base/counters.ts';
import type { NodeId } from '../../../../base/ids.ts';
import { nodeId } from '../../../../base/ids.ts';
import { shortcutsWithout } from '../../../../base/shortcuts.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { EPOCH_UNIX_MS, TS_MAX, TS_ZERO } from '../../../../base/timestamp.ts';
import type { Env, Logger } from '../../../../base/env/env.ts';
import { firstAcceptors } from '../../../../cluster/clock/acceptors.ts';
import { ResponsiveClock } from '../../../../base/responsive-clock.ts';

const silent: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  child: () => silent,
};

class Bench {
  readonly deferred: (() => void)[] = [];
  timers: (() => void)[] = [];
  readonly wire: (() => void)[] = [];
  readonly syncs: (() => void)[] = [];
  readonly clocks = new Map<NodeId, QuorumClock>();
  readonly hlcs = new Map<NodeId, Hlc>();
  nowMs = 0;
  isPartitioned = false;
  leadsEverything = false;

  constructor(wallMs: readonly number[], durable: Timestamp = TS_MAX) {
    const ids = wallMs.map((_, i) => nodeId(i + 1));
    wallMs.forEach((wall, i) => {
      const self = nodeId(i + 1);
      const clock = {
        wallMs: () => EPOCH_UNIX_MS + wall,
        monotonicMs: () => this.nowMs,
        bootMs: () => 0,
      };
      const ports: Omit<Env, 'responsive'> = {
        clock,
        random: { next: () => 0, int: (min) => min, bytes: (n) => new Uint8Array(n) },
        scheduler: {
          after: (_ms, fn) => {
            this.timers.push(fn);
            return { cancel: () => void (this.timers = this.timers.filter((each) => each !== fn)) };
          },
          defer: (fn) => this.deferred.push(fn),
          deferLast: (fn) => this.deferred.push(fn),
          sleep: () => Promise.resolve(),
        },
        log: silent,
        counters: new Counters(),
      };
      const env = { ...ports, responsive: new ResponsiveClock(clock, ports.scheduler) };
      const hlc = new Hlc(clock, TS_ZERO);
      const ceiling = new ClockCeiling(
        { appendCeiling: () => new Promise((resolve) => this.syncs.push(resolve)) },
        durable,
        () => clock.wallMs(),
      );
      const peers = {
        sendRound: (to: NodeId, request: RoundRequest) =>
          this.wire.push(() => this.clocks.get(to)?.onRound(self, request)),
        sendAnswer: (to: NodeId, answer: RoundAnswer) =>
          this.wire.push(() => this.clocks.get(to)?.onAnswer(self, answer)),
        isPartitioned: () => this.isPartitioned,
        leadsEverything: () => this.leadsEverything,
        confirmOnlyRange: () => false,
        isVotingMember: () => true,
      };
      this.hlcs.set(self, hlc);
      this.clocks.set(
        self,
        new QuorumClock(
          { env, hlc, ceiling, peers, shortcuts: shortcutsWithout() },
          self,
          firstAcceptors(ids),
        ),
      );
    });
  }

  at(id: number): QuorumClock {
    return this.clocks.get(nodeId(id))!;
  }

  hlc(id: number): Hlc {
    return this.hlcs.get(nodeId(id))!;
  }

  turn(): void {
    for (const fn of this.deferred.splice(0)) fn();
  }

  deliver(): void {
    while (this.wire.length > 0) this.wire.shift()?.();
  }
}

describe('quorum clock', () => {
  it('gathers the highest clock of a majority, and advances its own clock to it', async () => {
    const bench = new Bench([10, 5000, 20]);
    const gathered = bench.at(1).gather();
    bench.turn();
    expect(bench.wire.length).toBe(1); // Node 3 is not asked, because nodes 1 and 2 are a majority.
    bench.deliver();
    const ts = await gathered;
    expect(ts).toBe(5000 * 4096);
    expect(bench.hlc(1).read()).toBe(ts);
  });

  it('CLOCK-5: needs no round to gather while its node leads every range', async () => {
    const bench = new Bench([10, 20, 30]);
    expect(bench.at(1).gatherLocally()).toBeUndefined();
    bench.leadsEverything = true;
    expect(bench.at(1).gatherLocally()).toBe(10 * 4096);
    expect(bench.at(1).tryGather()).toBe(10 * 4096);
    // The shortcut is only correct after a new leader's `gather`, which always asks the other acceptors.
    const first = bench.at(1).gather();
    bench.turn();
    bench.deliver();
    expect(await first).toBe(20 * 4096);
    expect(bench.at(1).gatherLocally()).toBe(20 * 4096);
  });

  it('after a publish, a gather on any node returns at least that timestamp, despite clock skew', async () => {
    const bench = new Bench([10, 20, 30]);
    const ts = (9000 * 4096) as Timestamp;
    const published = bench.at(1).publish(ts);
    bench.turn();
    bench.wire.splice(0, 1); // Drop the message to node 2.
    bench.timers.shift()?.();
    bench.wire.splice(0, 1); // Drop it again in the retry to all acceptors.
    bench.deliver();
    await published;
    const gathered = bench.at(2).gather();
    bench.turn();
    bench.deliver();
    expect(await gathered).toBeGreaterThanOrEqual(ts);
  });

  it('a new gather joins the next round, never one already in flight', async () => {
    const bench = new Bench([1, 2, 3]);
    const clock = bench.at(1);
    const first = clock.gather();
    bench.turn();
    let isSecondDone = false;
    const second = clock.gather().then(() => (isSecondDone = true));
    bench.deliver();
    await first;
    expect(isSecondDone).toBe(false);
    bench.turn();
    bench.deliver();
    await second;
    expect(clock.roundsTotal).toBe(2);
  });

  it('CLOCK-6: rounds overlap on a slow network, and the reply to a later one counts for both', async () => {
    const bench = new Bench([1, 2, 3]);
    const clock = bench.at(1);
    const ts = (9000 * 4096) as Timestamp;
    clock.publishAhead(ts);
    bench.turn();
    bench.wire.splice(0);
    const published = clock.whenPublished(ts);
    expect(published).toBeDefined();
    bench.nowMs += 5;
    const gathered = clock.gather();
    bench.turn();
    bench.deliver();
    await Promise.all([published, gathered]);
    expect(bench.hlc(2).read()).toBe(ts);
    expect([clock.whenPublished(ts), clock.roundsTotal]).toEqual([undefined, 2]);
  });

  it('does not count the reply to an earlier round for a later one', async () => {
    const bench = new Bench([1, 2, 3]);
    const ts = (9000 * 4096) as Timestamp;
    const background = bench.at(1).publishInBackground(TS_ZERO);
    bench.turn();
    bench.at(1).publishAhead(ts);
    bench.turn();
    // The second round has begun at once, because no client waits for the first.
    expect(bench.wire.splice(1)).toHaveLength(1);
    bench.deliver();
    await background;
    expect(bench.at(1).whenPublished(ts)).toBeDefined();
  });

  it('first asks the acceptors that answered the last round', async () => {
    const bench = new Bench([1, 2, 9000]);
    const first = bench.at(1).gather();
    bench.turn();
    bench.wire.splice(0); // Node 2 is down.
    bench.timers.shift()?.();
    bench.wire.splice(0, 1);
    bench.deliver();
    expect(await first).toBe(9000 * 4096);
    const second = bench.at(1).gather();
    bench.turn();
    expect(bench.wire.length).toBe(1);
    bench.deliver();
    await second;
    expect(bench.hlc(2).read()).toBeLessThan(9000 * 4096);
  });

  it('sends a lost round again, and counts no acceptor twice', async () => {
    const bench = new Bench([1, 2, 3, 4, 5]);
    let isDone = false;
    const gathered = bench
      .at(1)
      .gather()
      .then(() => (isDone = true));
    bench.turn();
    bench.wire.splice(1); // Only node 2 gets it, so two of five have answered.
    bench.deliver();
    await Promise.resolve();
    expect(isDone).toBe(false);
    bench.timers.shift()?.();
    expect(bench.wire.length).toBe(3); // Resent only to those without an answer.
    bench.deliver();
    await gathered;
  });

  it('fails tryGather when no majority answers, while other callers keep waiting', async () => {
    const bench = new Bench([1, 2, 3]);
    const clock = bench.at(1);
    const waiting = clock.publish((7000 * 4096) as Timestamp);
    const knowing = Promise.resolve(clock.tryGather()).catch((error: unknown) => error);
    bench.turn();
    const next = Promise.resolve(clock.tryGather()).catch((error: unknown) => error);
    bench.nowMs += MAJORITY_MAX_MS + 1;
    bench.wire.splice(0);
    bench.timers.shift()?.();
    expect(await knowing).toMatchObject({ code: 'unavailable' });
    expect(await next).toMatchObject({ code: 'unavailable' });
    bench.deliver();
    await waiting;
    expect(bench.hlc(2).read()).toBeGreaterThanOrEqual(7000 * 4096);
  });

  it('CLOCK-1: an acceptor answers only what its durable ceiling covers', async () => {
    const bench = new Bench([10, 20, 30], TS_ZERO);
    let isDone = false;
    const gathered = bench
      .at(1)
      .gather()
      .then(() => (isDone = true));
    bench.turn();
    bench.deliver();
    await new Promise((resolve) => setImmediate(resolve));
    expect(isDone).toBe(false);
    for (const sync of bench.syncs.splice(0)) sync();
    await new Promise((resolve) => setImmediate(resolve));
    bench.deliver();
    await gathered;
  });
});
