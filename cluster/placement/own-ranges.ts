/**
 * What a node knows of the ranges that it leads: how large and how busy they are, as of the last period. It splits those
 * that are too much of either (split-watch.ts), one at a time; all else is decided by who sees the whole cluster.
 *
 * A range in which nothing happens costs a few comparisons a period.
 */
import type { NodeId } from '../../src/base/ids.ts';
import { rangeId } from '../../src/base/ids.ts';
import type { Key } from '../../src/base/span.ts';
import type { Env } from '../../src/env/env.ts';
import type { KvClient } from '../../src/kv/kv-client.ts';
import { KvError } from '../../src/kv/kv-errors.ts';
import { newRangeId, unmark } from '../gateway/range-ids.ts';
import type { LeaderState } from '../leader/leader-state.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { Store } from '../store/store.ts';
import { contentsOf } from './range-contents.ts';
import type { RangeFacts } from './range-facts.ts';
import { isSame, unusedEnds } from './range-facts.ts';
import type { Contents } from './split-choice.ts';
import type { SplitLimits } from './split-watch.ts';
import { SplitWatch } from './split-watch.ts';

export interface OwnRangePorts {
  readonly env: Env;
  readonly self: NodeId;
  readonly store: Store;
  readonly kv: Pick<KvClient, 'begin' | 'transferLeader'>;
  readonly signal: AbortSignal;
  readonly settings: SplitLimits & { readonly autoSplit: boolean; readonly mergeAfterMs: number };
  /** As in `RangeFacts`. */
  readonly heirsOf: (group: RaftGroup) => readonly NodeId[] | undefined;
  /** Requests a second to the ranges that a node leads; undefined: not known. */
  readonly loadOf: (node: NodeId) => number | undefined;
}

/** Of a range, for as long as its span and its leader's term last. */
interface Known {
  readonly generation: number;
  readonly splits: SplitWatch;
  periodSinceMs: number;
  size: { readonly bytes: number; readonly index: number; readonly atMs: number } | undefined;
  /** The least that its rows have, as they were counted for a merge. */
  counted: { readonly bytes: number; readonly proposed: number; readonly atMs: number } | undefined;
  facts: RangeFacts | undefined;
}

interface Led {
  readonly group: RaftGroup;
  readonly leader: LeaderState;
  readonly known: Known;
}

export const PERIOD_MS = 5000;
/** The store is asked for the sizes of so many ranges in a period, those first that have waited longest. */
const SIZES_MAX = 200;
/** Without a write a range still shrinks as old versions go: one with this share of the size is looked at again. */
const SHRINKING_SHARE = 1 / 8;
/** With a half of the range the other node has to have less than this of what this one has now. */
const RELIEF = 0.8;

export class OwnRanges {
  readonly #ports: OwnRangePorts;
  readonly #known = new WeakMap<LeaderState, Known>();
  #isSplitting = false;

  constructor(ports: OwnRangePorts) {
    this.#ports = ports;
  }

  /** The same object while they are the same. Undefined: it is not led here, or not for a period yet. */
  factsOf(group: RaftGroup): RangeFacts | undefined {
    return this.#knownOf(group)?.facts;
  }

  whyWhole(group: RaftGroup): string | undefined {
    return this.#ports.settings.autoSplit ? this.#knownOf(group)?.splits.whyWhole : undefined;
  }

  /**
   * Before a merge: the bytes of its rows, up to a little over `bytesMax`. The store's estimate may be far less, where they
   * are compressed; its facts say so from then on. Undefined: it is not led here.
   */
  async count(group: RaftGroup, bytesMax: number): Promise<number | undefined> {
    if (this.#knownOf(group) === undefined) this.#watched(group);
    const led = this.#watched(group);
    if (led === undefined) return undefined;
    const { known, leader } = led;
    const { proposed } = leader.watch;
    if (known.counted?.proposed === proposed) return known.counted.bytes;
    const bytes = (await this.#contentsOf(led, bytesMax))?.bytes;
    const atMs = this.#ports.env.clock.monotonicMs();
    if (bytes !== undefined) known.counted = { bytes, proposed, atMs };
    return bytes;
  }

  /** Once a period. Splits go on behind it. */
  async look(): Promise<void> {
    const { env, store, settings } = this.#ports;
    const led = [...store.groups()].flatMap((group) => this.#watched(group) ?? []);
    await this.#estimate(led);
    const now = env.clock.monotonicMs();
    const still = led.filter((each) => this.#isStill(each));
    for (const each of still) this.#endPeriod(each, now);
    if (settings.autoSplit && !this.#isSplitting) void this.#splitAll(still);
  }

  #knownOf({ replica, state }: RaftGroup): Known | undefined {
    const known = replica.leaderState && this.#known.get(replica.leaderState);
    return known?.generation === state.descriptor.generation ? known : undefined;
  }

  #isStill({ group, known }: Led): boolean {
    return !this.#ports.signal.aborted && this.#knownOf(group) === known;
  }

  /** Undefined: it is not led here, or its first period begins. */
  #watched(group: RaftGroup): Led | undefined {
    const { leaderState: leader } = group.replica;
    if (leader?.isServing !== true) return undefined;
    const known = this.#knownOf(group);
    if (known !== undefined) return { group, leader, known };
    const { descriptor } = group.state;
    leader.watch.takeTraffic();
    this.#known.set(leader, {
      generation: descriptor.generation,
      splits: new SplitWatch(descriptor, this.#ports.settings),
      periodSinceMs: this.#ports.env.clock.monotonicMs(),
      size: undefined,
      counted: undefined,
      facts: undefined,
    });
    return undefined;
  }

  async #estimate(led: readonly Led[]): Promise<void> {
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
    for (const each of due.slice(0, SIZES_MAX)) {
      if (!this.#isStill(each)) continue;
      const { appliedIndex: index, descriptor } = each.group.state;
      const bytes = await store.sizeOf(descriptor);
      // A dropped index is purged without a commit, so nothing else would trigger a new row count.
      if (bytes < (each.known.size?.bytes ?? 0) / 2) each.known.counted = undefined;
      each.known.size = { bytes, index, atMs };
    }
  }

  #endPeriod({ group, leader, known }: Led, now: number): void {
    const traffic = leader.watch.takeTraffic();
    const count = traffic.reads.count + traffic.commits.count;
    const load = Math.round((count * 1000) / Math.max(1, now - known.periodSinceMs));
    known.periodSinceMs = now;
    known.splits.noteTraffic(traffic, load, now);
    if (known.size === undefined) return;
    const { proposed, atMs = now } = known.counted ?? {};
    const isOld = now - atMs > this.#ports.settings.mergeAfterMs;
    if (isOld && proposed !== leader.watch.proposed) known.counted = undefined;
    const facts = {
      bytes: Math.max(known.size.bytes, known.counted?.bytes ?? 0),
      load,
      heirs: this.#ports.heirsOf(group),
      ...unusedEnds(group),
    };
    if (known.facts === undefined || !isSame(known.facts, facts)) known.facts = facts;
  }

  async #splitAll(led: readonly Led[]): Promise<void> {
    this.#isSplitting = true;
    try {
      for (const each of led) if (this.#isStill(each)) await this.#splitIfDue(each);
    } catch (error) {
      // The system range has no leader, or the node stops: in the next period.
      if (!(error instanceof KvError) && !this.#ports.signal.aborted) throw error;
    } finally {
      this.#isSplitting = false;
    }
  }

  async #splitIfDue(led: Led): Promise<void> {
    const { env, store, kv, self, signal } = this.#ports;
    const { group, known } = led;
    const { facts, splits } = known;
    // A range is not split while parts of a large transaction are staged, and would be counted without them.
    if (facts === undefined || group.state.staged.size > 0) return;
    const halving = splits.cutByLoad(() => this.#hasRelief(facts));
    if (halving !== undefined) {
      await this.#split(group, [halving], 'load');
      return;
    }
    if (splits.wantsContents(known.size?.bytes ?? 0)) {
      const contents = await this.#contentsOf(led, Infinity);
      if (contents === undefined || !this.#isStill(led)) return;
      splits.noteContents(contents, env.clock.monotonicMs());
    }
    const cuts = splits.cutsBySize(env.clock.monotonicMs());
    if (cuts.length === 0) return;
    // Who leads everything needs nobody for a snapshot (CLOCK-5): that is given up for load, and not for size.
    const isSole = store.leadsEverything();
    const parts = await this.#split(group, cuts, 'size');
    if (isSole) for (const part of parts) await kv.transferLeader(rangeId(part), self, signal);
  }

  #contentsOf(led: Led, bytesMax: number): Promise<Contents | undefined> {
    const { replica, state } = led.group;
    const { scheduler } = this.#ports.env;
    const ports = { mvcc: replica.host.mvcc, scheduler, isThere: () => this.#isStill(led) };
    return contentsOf(ports, state.descriptor, bytesMax);
  }

  #hasRelief({ heirs = [], load }: RangeFacts): boolean {
    const { self, loadOf } = this.#ports;
    const own = Math.max(load, loadOf(self) ?? 0);
    return heirs.some((heir) => (loadOf(heir) ?? Infinity) + load / 2 < own * RELIEF);
  }

  /** The last cut first: what is left is led here. Resolves with the ids of the new ranges. */
  async #split(group: RaftGroup, cuts: readonly Key[], by: string): Promise<readonly number[]> {
    const { env, store, kv, signal } = this.#ports;
    const made: number[] = [];
    for (const at of cuts.toReversed()) {
      const rightId = await newRangeId(kv, { isAutomatic: true, signal });
      const { rangeId: id, generation } = group.state.descriptor;
      const request = { kind: 'split', rangeId: id, generation, at, rightId } as const;
      const { kind } = await store.handle(request);
      if (kind !== 'done') {
        // What was lost with the leadership may still be applied.
        if (kind !== 'lost') await unmark(kv, rightId, signal);
        break;
      }
      made.push(rightId);
      env.counters.rangeSplits++;
      env.log.info({ range: id, right: rightId, by }, 'placement: a range was split');
    }
    return made;
  }
}
