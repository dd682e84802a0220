/**
 * A test fixture for one replica without a cluster. It has a fake Raft handle whose entries the test commits by hand, a
 * real MVCC store on the in-memory engine, and a quorum clock with one acceptor. Tests use it to step through the
 * leader's side of a range (cluster/replica).
 */
import { RELEASE_VERSION } from '../../base/version.ts';
import { ClockCeiling } from '../../cluster/clock/clock-ceiling.ts';
import { Hlc } from '../../cluster/clock/hlc.ts';
import { QuorumClock } from '../../cluster/clock/quorum-clock.ts';
import { SuspendDetector } from '../../cluster/clock/suspend-detector.ts';
import type { RangeRequest, Unrouted } from '../../cluster/protocol/requests.ts';
import type { RangeReply } from '../../cluster/protocol/replies.ts';
import type { Command } from '../../cluster/replica/command.ts';
import { encodeCommand } from '../../cluster/replica/command.ts';
import { RangeState } from '../../cluster/replica/range-state.ts';
import { VersionAges } from '../../cluster/replica/age-marks.ts';
import { RecentReleases } from '../../cluster/leader/locks/recent-releases.ts';
import { ClaimMemory } from '../../cluster/leader/reservations/granted-claims.ts';
import { Replica } from '../../cluster/replica/replica.ts';
import { Counters } from '../../base/counters.ts';
import { nodeId, rangeId, type TxnId } from '../../base/ids.ts';
import type { Key } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { EPOCH_UNIX_MS, TS_MAX, TS_ZERO } from '../../base/timestamp.ts';
import type { Env, Logger } from '../../base/env/env.ts';
import { TimedEngine } from '../../src/app/sim/timed-engine.ts';
import { MemEngine } from '../../storage/engine/mem-engine.ts';
import { MvccStore } from '../../storage/mvcc/mvcc-store.ts';
import { firstReplicas } from '../../cluster/protocol/range-descriptor.ts';
import { firstAcceptors } from '../../cluster/clock/acceptors.ts';
import { shortcutsWithout } from '../../base/shortcuts.ts';
import { ResponsiveClock } from '../../base/responsive-clock.ts';

const silent: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  child: () => silent,
};

/** Returns the id of a transaction of node 1. The name has at most seven characters. */
export function txnNamed(name: string): TxnId {
  return `${name.padEnd(7)}\0\x01\0\0\0\0` as TxnId;
}

interface Timed {
  readonly at: number;
  readonly fn: () => void;
}

export class ReplicaBench {
  readonly self = nodeId(1);
  nowMs = 1000;
  term = 0;
  hasLease = true;
  /** If set, engine operations wait for this promise before they complete. */
  diskDelay: Promise<void> | undefined;
  /** The oldest snapshot in use in the cluster, as far as this node knows. */
  snapshotFloor: Timestamp | undefined;
  readonly recovered: string[] = [];
  readonly log: { index: number; term: number; data: Uint8Array }[] = [];
  readonly hlc: Hlc;
  readonly env: Env;
  readonly replica: Replica;
  readonly mvcc: MvccStore;
  readonly suspendWatch: SuspendDetector;
  #index = 0;
  #timers: Timed[] = [];

  static async open(start: Key = KEY_MIN, end: Key = KEY_MAX): Promise<ReplicaBench> {
    const made: { bench?: ReplicaBench } = {};
    const env = makeEnv(() => made.bench);
    const engine = new TimedEngine(new MemEngine(), () => made.bench?.diskDelay);
    await engine.open();
    const mvcc = await MvccStore.open(env.scheduler, engine);
    made.bench = new ReplicaBench(env, mvcc, start, end);
    return made.bench;
  }

  private constructor(env: Env, mvcc: MvccStore, start: Key, end: Key) {
    this.env = env;
    this.mvcc = mvcc;
    this.hlc = new Hlc(env.clock, TS_ZERO);
    this.suspendWatch = new SuspendDetector(env.clock, 50);
    this.suspendWatch.sample();
    const ceiling = new ClockCeiling({ appendCeiling: () => Promise.resolve() }, TS_MAX, () => 0);
    const peers = {
      sendRound: () => undefined,
      sendAnswer: () => undefined,
      isPartitioned: () => false,
      leadsEverything: () => false,
      confirmOnlyRange: () => false,
      isVotingMember: () => true,
    };
    const clock = new QuorumClock(
      { env, hlc: this.hlc, ceiling, peers, shortcuts: shortcutsWithout() },
      this.self,
      firstAcceptors([this.self]),
    );
    const descriptor = {
      rangeId: rangeId(1),
      generation: 0,
      start,
      end,
      ...firstReplicas([this.self]),
    };
    this.replica = new Replica(
      {
        self: this.self,
        env,
        hlc: this.hlc,
        clock,
        relays: { whenGathered: () => clock.tryGather() },
        mvcc,
        settings: { leaseMs: 900, shortcuts: shortcutsWithout() },
        ages: new VersionAges(3_600_000, 0),
        suspendWatch: this.suspendWatch,
        snapshotFloor: () => this.snapshotFloor,
        protectedFrom: () => TS_MAX,
        isDiskNearlyFull: () => false,
        runProgram: () => false,
        claimMemory: new ClaimMemory(),
        releases: new RecentReleases(this.hlc),
        decodeFilter: () => undefined,
        recover: (attemptId) => this.recovered.push(attemptId),
        announcePrepare: () => undefined,
        neighbours: () => [],
        wake: () => undefined,
        confirm: () => false,
        version: { current: RELEASE_VERSION },
        takeCensus: () => undefined,
      },
      new RangeState(descriptor),
      {
        isLeader: () => this.term > 0,
        term: () => this.term,
        leader: () => this.self,
        propose: (data) => this.#propose(data),
        leaseQuorumSentAt: () => (this.hasLease ? this.nowMs : Number.NEGATIVE_INFINITY),
        expedite: () => false,
        isCongested: () => false,
        isQuiescent: () => false,
        isOnlyVoter: () => false,
        hasSentTimeoutNow: () => false,
        transferLeader: () => undefined,
        stepDown: () => this.replica.onFollower(),
      },
    );
  }

  #propose(data: Uint8Array): { index: number } {
    this.log.push({ index: ++this.#index, term: this.term, data });
    return { index: this.#index };
  }

  /** Makes the replica the serving leader of a new term. */
  async lead(): Promise<void> {
    this.term++;
    const ts = this.replica.floor(TS_ZERO);
    this.replica.onLeader(this.term);
    const noop: Command = { kind: 'noop', ts };
    await this.replica.apply({ index: ++this.#index, term: this.term, data: encodeCommand(noop) });
    await this.settle();
  }

  /** Commits and applies all proposed entries. */
  async commit(): Promise<void> {
    for (let entry = this.log.shift(); entry !== undefined; entry = this.log.shift()) {
      await this.replica.apply(entry);
    }
    await this.settle();
  }

  /** Lets promises and deferred work run. */
  async settle(): Promise<void> {
    for (let i = 0; i < 5; i++) await new Promise((resolve) => setImmediate(resolve));
  }

  ask(request: Unrouted): Promise<RangeReply> {
    const { descriptor } = this.replica.state;
    const routed = { rangeId: 1, generation: descriptor.generation, ...request } as RangeRequest;
    return Promise.resolve(this.replica.handle(routed, undefined));
  }

  /** Advances the clock and fires the timers that are due. */
  advance(ms: number): void {
    this.nowMs += ms;
    const due = this.#timers.filter((timer) => timer.at <= this.nowMs);
    this.#timers = this.#timers.filter((timer) => timer.at > this.nowMs);
    for (const timer of due) timer.fn();
  }

  /** Does what the store's tick does for this replica. */
  tick(): void {
    this.replica.host.ages.note(this.nowMs, this.hlc.read());
    this.replica.tick();
  }

  addTimer(delayMs: number, fn: () => void): Timed {
    const timer = { at: this.nowMs + delayMs, fn };
    this.#timers.push(timer);
    return timer;
  }

  cancelTimer(timer: Timed): void {
    this.#timers = this.#timers.filter((each) => each !== timer);
  }
}

function makeEnv(bench: () => ReplicaBench | undefined): Env {
  const now = (): number => bench()?.nowMs ?? 0;
  const ports: Omit<Env, 'responsive'> = {
    clock: { wallMs: () => EPOCH_UNIX_MS + now(), monotonicMs: now, bootMs: now },
    random: { next: () => 0.5, int: (min) => min, bytes: (n) => new Uint8Array(n) },
    scheduler: {
      after: (delayMs, fn) => {
        const timer = bench()?.addTimer(delayMs, fn);
        return { cancel: () => timer && bench()?.cancelTimer(timer) };
      },
      defer: (fn) => setImmediate(fn),
      deferLast: (fn) => setImmediate(fn),
      sleep: () => new Promise((resolve) => setImmediate(resolve)),
    },
    log: silent,
    counters: new Counters(),
  };
  return { ...ports, responsive: new ResponsiveClock(ports.clock, ports.scheduler) };
}
