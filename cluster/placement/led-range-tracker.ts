/**
 * Tracks the size and load of the ranges that this node leads, once per period. Ranges that are too large or too busy
 * are split here, one at a time (see `split-decider.ts`). Moves and merges are left to the controller, which sees the
 * whole cluster.
 *
 * An idle range costs only a few comparisons per period.
 */
import type { NodeId } from '../../base/ids.ts';
import { rangeId } from '../../base/ids.ts';
import { spanCovers, type Key, type Span } from '../../base/span.ts';
import type { Env } from '../../base/env/env.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { newRangeId, clearAutoSplitMarker } from '../gateway/routing/range-ids.ts';
import type { LeaderState } from '../leader/leader-state.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { Store } from '../store/store.ts';
import { contentsOf, hasSeveralTables } from './range-contents.ts';
import type { RangeFacts } from './range-facts.ts';
import { isSame, unusedEnds } from './range-facts.ts';
import type { Contents } from './split-choice.ts';
import { withScatteredRowsApart } from './split-choice.ts';
import type { SplitLimits } from './split-decider.ts';
import { OVERSIZE, SplitDecider, spreadLoadOf } from './split-decider.ts';
import { threshold } from '../../base/thresholds.ts';

export interface LedRangeTrackerPorts {
  readonly env: Env;
  readonly self: NodeId;
  readonly store: Store;
  readonly kv: Pick<KvClient, 'begin' | 'transferLeader'>;
  readonly signal: AbortSignal;
  readonly settings: SplitLimits & {
    readonly autoSplit: boolean;
    readonly keepsTablesTogether: boolean;
    readonly mergeAfterMs: number;
  };
  /** Returns the spans that no automatic split may cut. */
  readonly wholeSpans: () => readonly Span[];
  /** Returns the nodes that could lead the range equally well, or undefined if the range has little traffic. */
  readonly transferTargetsOf: (group: RaftGroup) => readonly NodeId[] | undefined;
  readonly mainGatewayOf: (group: RaftGroup) => NodeId | undefined;
  /** Whether the controller is told which ranges commit together, and which gateway uses them. */
  readonly reportsPartners: boolean;
  readonly hasSpareNodes: (group: RaftGroup) => boolean;
  readonly memberIds: () => readonly NodeId[];
  /** Returns the total requests per second to the ranges that `node` leads, or undefined if that is unknown. */
  readonly loadOf: (node: NodeId) => number | undefined;
}

/** Measurements of one range. They are discarded when the range's span or the leader's term changes. */
interface RangeMeasurements {
  readonly generation: number;
  readonly splits: SplitDecider;
  periodSinceMs: number;
  /** Until this time, no split waits for staged parts. */
  nextDrainMs: number;
  size: { readonly bytes: number; readonly index: number; readonly atMs: number } | undefined;
  /** A lower bound on the size of the range's rows, from a scan made before a merge. */
  counted: { readonly bytes: number; readonly proposed: number; readonly atMs: number } | undefined;
  facts: RangeFacts | undefined;
}

interface TrackedRange {
  readonly group: RaftGroup;
  readonly leader: LeaderState;
  readonly known: RangeMeasurements;
}

export const PERIOD_MS = 5000;
/** Maximum number of size estimates requested from the store per period. The oldest estimates are refreshed first. */
const SIZES_MAX = threshold('led-range-tracker.SIZES_MAX', 200, 2);
/**
 * Garbage collection can shrink a range that has no writes. The size of such a range is estimated again if it is at
 * least this fraction of the split size.
 */
const SHRINKING_SHARE = 1 / 8;
/**
 * A load-based split must bring relief: another node's load plus half of the range's load must be below this fraction
 * of this node's current load.
 */
const TARGET_LOAD_RATIO = 0.8;
/** A split between partition groups makes at most this many ranges per node. */
const PARTS_PER_NODE = threshold('led-range-tracker.PARTS_PER_NODE', 4, 1);
/** With this many nodes for each replica of a range, further leaders gain more than two-phase commit costs. */
const TWO_PHASE_NODES_PER_REPLICA = threshold(
  'led-range-tracker.TWO_PHASE_NODES_PER_REPLICA',
  3,
  1,
);
/** How long a split waits for large commits to end, and how long it lets new ones in after it has waited in vain. */
const DRAIN_MAX_MS = 15_000;
const DRAIN_PAUSE_MS = 30_000;
const DRAIN_POLL_MS = 20;

export class LedRangeTracker {
  readonly #ports: LedRangeTrackerPorts;
  readonly #measurements = new WeakMap<LeaderState, RangeMeasurements>();
  #isSplitting = false;

  constructor(ports: LedRangeTrackerPorts) {
    this.#ports = ports;
  }

  /**
   * Returns the range's measurements. The object identity changes only when the values change significantly. Returns
   * undefined if this node does not lead the range, or has not led it for a full period yet.
   */
  factsOf(group: RaftGroup): RangeFacts | undefined {
    return this.#measurementsOf(group)?.facts;
  }

  #isKeptWhole({ state }: RaftGroup): boolean {
    return this.#ports.wholeSpans().some((span) => spanCovers(span, state.descriptor));
  }

  /** Tables that share a range commit in one phase. Without spare nodes, a split would add work and little capacity. */
  keepsTablesTogether(group: RaftGroup): boolean {
    return this.#ports.settings.keepsTablesTogether && !this.#ports.hasSpareNodes(group);
  }

  whyNotSplit(group: RaftGroup): string | undefined {
    return this.#ports.settings.autoSplit
      ? this.#measurementsOf(group)?.splits.whyNotSplit
      : undefined;
  }

  /**
   * Scans the range before a merge and returns the size of its rows, stopping shortly after `bytesMax`. The store's
   * estimate can be much lower because of compression, so later measurements include this result. Returns undefined if
   * this node does not lead the range.
   */
  async count(group: RaftGroup, bytesMax: number): Promise<number | undefined> {
    if (this.#measurementsOf(group) === undefined) this.#track(group);
    const led = this.#track(group);
    if (led === undefined) return undefined;
    const { known, leader } = led;
    const { proposed } = leader.watch;
    if (known.counted?.proposed === proposed) return known.counted.bytes;
    const bytes = (await this.#contentsOf(led, bytesMax))?.bytes;
    const atMs = this.#ports.env.clock.monotonicMs();
    if (bytes !== undefined) known.counted = { bytes, proposed, atMs };
    return bytes;
  }

  /** Updates the measurements and starts any splits that are due, without waiting for them. Called once per period. */
  async poll(): Promise<void> {
    const { env, store, settings } = this.#ports;
    const led = [...store.groups()].flatMap((group) => this.#track(group) ?? []);
    await this.#estimate(led);
    const now = env.clock.monotonicMs();
    const still = led.filter((each) => this.#isStillLed(each));
    for (const each of still) this.#endPeriod(each, now);
    if (settings.autoSplit && !this.#isSplitting) void this.#splitAll(still);
  }

  #measurementsOf({ replica, state }: RaftGroup): RangeMeasurements | undefined {
    const known = replica.leaderState && this.#measurements.get(replica.leaderState);
    return known?.generation === state.descriptor.generation ? known : undefined;
  }

  #isStillLed({ group, known }: TrackedRange): boolean {
    return !this.#ports.signal.aborted && this.#measurementsOf(group) === known;
  }

  /**
   * Returns the tracked state of a range. Returns undefined if this node does not lead it, or if tracking only starts
   * with this call.
   */
  #track(group: RaftGroup): TrackedRange | undefined {
    const { leaderState: leader } = group.replica;
    if (leader?.isServing !== true) return undefined;
    const known = this.#measurementsOf(group);
    if (known !== undefined) return { group, leader, known };
    const { descriptor } = group.state;
    leader.watch.takeTraffic();
    leader.watch.takeRounds();
    leader.watch.partners.take(0, 1);
    this.#measurements.set(leader, {
      generation: descriptor.generation,
      splits: new SplitDecider(descriptor, this.#ports.settings),
      periodSinceMs: this.#ports.env.clock.monotonicMs(),
      nextDrainMs: -Infinity,
      size: undefined,
      counted: undefined,
      facts: undefined,
    });
    return undefined;
  }

  async #estimate(led: readonly TrackedRange[]): Promise<void> {
    const { env, store, settings } = this.#ports;
    const atMs = env.clock.monotonicMs();
    const due = led
      .filter(({ group, known: { size, counted } }) => {
        if (size?.index !== group.state.appliedIndex) return true;
        const bytes = Math.max(size.bytes, counted?.bytes ?? 0);
        const mayShrink = bytes >= settings.rangeBytes * SHRINKING_SHARE;
        return mayShrink && atMs - size.atMs > settings.mergeAfterMs / 4;
      })
      .sort((a, b) => (a.known.size?.atMs ?? 0) - (b.known.size?.atMs ?? 0));
    for (const each of due.slice(0, SIZES_MAX.value)) {
      if (!this.#isStillLed(each)) continue;
      const { appliedIndex: index, descriptor } = each.group.state;
      const bytes = await store.sizeOf(descriptor);
      // Discard the scanned size if the estimate has halved. A dropped index is purged without a commit, so nothing
      // else would trigger a new scan.
      if (bytes < (each.known.size?.bytes ?? 0) / 2) each.known.counted = undefined;
      each.known.size = { bytes, index, atMs };
    }
  }

  #endPeriod({ group, leader, known }: TrackedRange, now: number): void {
    const traffic = leader.watch.takeTraffic();
    const count = traffic.reads.count + traffic.commits.count + leader.watch.takeRounds();
    const seconds = Math.max(1, now - known.periodSinceMs) / 1000;
    const load = Math.round(count / seconds);
    const partners = leader.watch.partners.take(traffic.commits.count, seconds);
    const isReported = this.#ports.reportsPartners;
    known.periodSinceMs = now;
    const nodesPerReplica = this.#ports.memberIds().length / group.state.descriptor.replicas.length;
    const isLarge = nodesPerReplica >= TWO_PHASE_NODES_PER_REPLICA.value;
    known.splits.noteTraffic(isLarge ? withScatteredRowsApart(traffic) : traffic, load, now);
    if (known.size === undefined) return;
    const { proposed, atMs = now } = known.counted ?? {};
    const isOld = now - atMs > this.#ports.settings.mergeAfterMs;
    if (isOld && proposed !== leader.watch.proposed) known.counted = undefined;
    const facts = {
      bytes: Math.max(known.size.bytes, known.counted?.bytes ?? 0),
      load,
      heirs: this.#ports.transferTargetsOf(group),
      partners: isReported && partners.length > 0 ? partners : undefined,
      gateway: isReported ? this.#ports.mainGatewayOf(group) : undefined,
      ...unusedEnds(group),
    };
    if (known.facts === undefined || !isSame(known.facts, facts)) known.facts = facts;
  }

  async #splitAll(led: readonly TrackedRange[]): Promise<void> {
    this.#isSplitting = true;
    try {
      for (const each of led) if (this.#isStillLed(each)) await this.#splitIfDue(each);
    } catch (error) {
      // Expected if the system range has no leader or the node is stopping. The next period retries.
      if (!(error instanceof KvError) && !this.#ports.signal.aborted) throw error;
    } finally {
      this.#isSplitting = false;
    }
  }

  async #splitIfDue(led: TrackedRange): Promise<void> {
    const { store, kv, self, signal } = this.#ports;
    const { group, known } = led;
    const { facts, splits } = known;
    if (facts === undefined || this.#isKeptWhole(group)) return;
    const between = this.#cutsByGroups(led, facts);
    if (between.length > 0) {
      await this.#split(led, between, 'load');
      return;
    }
    const halving = splits.cutByLoad(() => this.#isAnyLessLoaded(facts.heirs, facts));
    const isAnyKept = this.keepsTablesTogether(group);
    const { mvcc } = group.replica.host;
    if (halving !== undefined) {
      // A period of reads says nothing about later writes, and the halves might never be merged again.
      const isKept = isAnyKept && (await hasSeveralTables(mvcc, group.state.descriptor, 'filled'));
      if (!this.#isStillLed(led)) return;
      if (!isKept) {
        await this.#split(led, [halving], 'load');
        return;
      }
      splits.whyNotSplit =
        'the range is busy, but a split would divide tables that commit together';
    }
    // A scan does not see staged parts, so they count only once they are applied.
    const writtenBytes = led.leader.watch.writtenBytes - group.state.stagedBytes;
    if (splits.wantsContents(known.size?.bytes ?? 0, writtenBytes)) {
      const isShared = await hasSeveralTables(
        mvcc,
        group.state.descriptor,
        isAnyKept ? 'any' : 'one group',
      );
      if (isShared && !splits.mayBeOversized) {
        splits.noteShared();
      } else {
        const contents = await this.#contentsOf(led, Infinity);
        if (contents === undefined || !this.#isStillLed(led)) return;
        splits.noteContents(contents, isShared);
      }
    }
    const cuts = splits.cutsBySize();
    if (cuts.length === 0) return;
    // A node that leads every range needs the fewest messages. A split by size preserves that advantage by keeping the new
    // ranges here. Only a split by load, or spare nodes, give it up.
    const isSole = store.leadsEverything(false) && !this.#ports.hasSpareNodes(group);
    const parts = await this.#split(led, cuts, 'size');
    if (isSole) for (const part of parts) await kv.transferLeader(rangeId(part), self, signal);
  }

  #contentsOf(led: TrackedRange, bytesMax: number): Promise<Contents | undefined> {
    const { replica, state } = led.group;
    const ports = {
      mvcc: replica.host.mvcc,
      env: this.#ports.env,
      isReplicaUnchanged: () => this.#isStillLed(led),
    };
    const groupBytesMax = OVERSIZE * this.#ports.settings.rangeBytes;
    return contentsOf(ports, state.descriptor, { bytesMax, groupBytesMax });
  }

  #cutsByGroups({ group, known }: TrackedRange, facts: RangeFacts): readonly Key[] {
    const { settings, memberIds } = this.#ports;
    const members = memberIds();
    const hasSpareNodes = this.#ports.hasSpareNodes(group);
    // The planner gives a spare node a replica, so that it can take over.
    const targets = hasSpareNodes ? members : facts.heirs;
    return known.splits.cutsByGroups(
      spreadLoadOf(settings, hasSpareNodes),
      members.length * PARTS_PER_NODE.value,
      () => this.#isAnyLessLoaded(targets, facts),
    );
  }

  #isAnyLessLoaded(targets: readonly NodeId[] = [], { load }: RangeFacts): boolean {
    const { self, loadOf } = this.#ports;
    const own = Math.max(load, loadOf(self) ?? 0);
    return targets.some(
      (target) => (loadOf(target) ?? Infinity) + load / 2 < own * TARGET_LOAD_RATIO,
    );
  }

  /** A range with staged parts cannot split, and concurrent loads leave no moment without any. So new ones must wait. */
  async #split(led: TrackedRange, cuts: readonly Key[], by: string): Promise<readonly number[]> {
    const { clock, scheduler } = this.#ports.env;
    const { group, leader, known } = led;
    const deadlineMs = clock.monotonicMs() + DRAIN_MAX_MS;
    leader.isSplitDue = true;
    try {
      while (group.state.staged.size > 0 || leader.hasProposed('stage')) {
        const now = clock.monotonicMs();
        if (now > deadlineMs) known.nextDrainMs = now + DRAIN_PAUSE_MS;
        if (now < known.nextDrainMs || !this.#isStillLed(led)) return [];
        await scheduler.sleep(DRAIN_POLL_MS);
      }
      return await this.#splitAt(group, cuts, by);
    } finally {
      leader.isSplitDue = false;
    }
  }

  /**
   * Splits the range at `cuts` and returns the ids of the new ranges. The last key goes first, so that the remainder is
   * always led by this node.
   */
  async #splitAt(group: RaftGroup, cuts: readonly Key[], by: string): Promise<readonly number[]> {
    const { env, store, kv, signal } = this.#ports;
    const made: number[] = [];
    for (const at of cuts.toReversed()) {
      const rightId = await newRangeId(kv, { isAutomatic: true, signal });
      const { rangeId: id, generation } = group.state.descriptor;
      const request = { kind: 'split', rangeId: id, generation, at, rightId } as const;
      const { kind } = await store.handle(request);
      if (kind !== 'done') {
        // If leadership was lost, the split may still be applied, so its automatic-split marker must stay.
        if (kind !== 'lost') await clearAutoSplitMarker(kv, rightId, signal);
        break;
      }
      made.push(rightId);
      env.counters.rangeSplits++;
      env.log.info({ range: id, right: rightId, by }, 'placement: a range was split');
    }
    return made;
  }
}
