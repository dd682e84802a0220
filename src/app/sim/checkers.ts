/**
 * Checks replica invariants during a simulation and at its end. Replicas that have applied the same log entry must have
 * the same state and, at the end, the same versions. No undecided transaction or lock may be left over. Raft's own
 * safety properties are checked in `raft-checker.ts`.
 */
import { createHash } from 'node:crypto';
import type { RangeId } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import {
  KEY_MAX,
  KEY_MIN,
  keyAfter,
  formatKey,
  spanOutside,
  spansOverlap,
  spanContains,
} from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { isNewer, isSettled } from '../../../cluster/protocol/range-descriptor.ts';
import { isMerging } from '../../../cluster/replica/merge-marks.ts';
import { stagedNames } from '../../../cluster/replica/range-state.ts';
import type { RaftGroup } from '../../../cluster/store/raft-group.ts';
import type { DroppedSpan } from '../../../base/kv/space-admin.ts';
import { DamagedEntry } from '../../../storage/engine/engine.ts';
import { readEntries } from '../../../storage/engine/read-entries.ts';
import { STAGED_SPAN, stagedFromEngine, stagedToEngine } from '../../../storage/mvcc/mvcc-key.ts';
import type { VersionRecord } from '../../../storage/mvcc/mvcc-types.ts';
import type { EmbeddedCluster, Machine } from './cluster.ts';
import { Violation } from './workload.ts';
import type { SimWorld } from './world.ts';
import { rowKeyOf } from '../../../storage/mvcc/large/piece-keys.ts';
import { faultOf, faultyPieces } from '../../../storage/mvcc/large/check-values.ts';
import { NO_STEPS, run } from '../../../base/steps.ts';

/** Selects the versions of a range that are visible to some read at or above its GC threshold. */
export class ReadableVersions {
  readonly #threshold: Timestamp;
  /** The last key whose newest version at or below the threshold has been seen. Its older versions are invisible. */
  #passedKey: Key | undefined;

  constructor(threshold: Timestamp) {
    this.#threshold = threshold;
  }

  /** Returns true if the version is still readable. Versions must be passed in key order, newest first within a key. */
  takeNext({ key, ts, value }: Pick<VersionRecord, 'key' | 'ts' | 'value'>): boolean {
    if (ts > this.#threshold) return true;
    if (key === this.#passedKey) return false;
    this.#passedKey = key;
    return value !== undefined;
  }
}

interface Seen {
  readonly node: number;
  readonly hash: string;
}

export class ReplicaChecker {
  readonly #cluster: EmbeddedCluster;
  /**
   * For each range, the applied index of the last comparison and the number of replicas compared, to avoid repeating
   * it.
   */
  readonly #compared = new Map<RangeId, { readonly index: number; readonly count: number }>();

  constructor(cluster: EmbeddedCluster) {
    this.#cluster = cluster;
  }

  observe(): void {
    const even = new Map<string, [Machine, RaftGroup][]>();
    for (const [machine, group] of this.#groups()) {
      const { rangeId, state } = group;
      if (group.data.isBroken || group.data.isInstalling || group.applier.isApplying) continue;
      const key = `${rangeId}/${state.appliedIndex}`;
      even.getOrInsert(key, []).push([machine, group]);
    }
    for (const replicas of even.values()) if (replicas.length > 1) this.#compare(replicas);
  }

  /** Checks that replicas of one range, which all have the same applied index, have identical state. */
  #compare(replicas: readonly [Machine, RaftGroup][]): void {
    const [[one, first], ...others] = replicas as [[Machine, RaftGroup]];
    const { rangeId, state } = first;
    const known = this.#compared.get(rangeId);
    if (known?.index === state.appliedIndex && known.count >= replicas.length) return;
    this.#compared.set(rangeId, { index: state.appliedIndex, count: replicas.length });
    const bytes = state.encode();
    for (const [other, group] of others as readonly [Machine, RaftGroup][]) {
      if (group.state.encode().equals(bytes)) continue;
      throw new Violation(
        `the replicas of range ${rangeId} on nodes ${one.id} and ${other.id} have different state at applied index ${state.appliedIndex}`,
      );
    }
  }

  *#groups(): Generator<[Machine, RaftGroup]> {
    for (const machine of this.#cluster.alive()) {
      for (const group of machine.node?.store.groups() ?? []) yield [machine, group];
    }
  }

  /**
   * Describes everything that has not settled yet: rebuilds, lagging or missing replicas, undecided transactions, and
   * leftover locks.
   */
  leftovers(): string[] {
    const left = [...this.#nonVotingNodes(), ...this.#missingReplicas(), ...this.#laggards()];
    for (const [{ id }, { rangeId, state, replica }] of this.#groups()) {
      if (state.prepared.size > 0)
        left.push(`node ${id}, range ${rangeId}: ${state.prepared.size} undecided transactions`);
      const locks = replica.leaderState?.locks.lockCount ?? 0;
      if (locks > 0) left.push(`node ${id}, range ${rangeId}: ${locks} row locks still held`);
    }
    return left;
  }

  /** Describes the live nodes that are not voting members yet. */
  #nonVotingNodes(): string[] {
    return this.#cluster
      .alive()
      .flatMap(({ id, node }) =>
        node?.waitsFor === undefined ? [] : `node ${id}: ${node.waitsFor}`,
      );
  }

  #laggards(): string[] {
    const newest = new Map<RangeId, number>();
    for (const [, { rangeId, state }] of this.#groups()) {
      newest.set(rangeId, Math.max(newest.get(rangeId) ?? 0, state.appliedIndex));
    }
    return [...this.#groups()].flatMap(([{ id }, { rangeId, state }]) => {
      const lag = (newest.get(rangeId) ?? 0) - state.appliedIndex;
      return lag > 0 ? `node ${id}, range ${rangeId}: ${lag} entries behind` : [];
    });
  }

  /**
   * Describes each live node that lacks a replica it should have or has a stale one, and each unfinished range change.
   */
  #missingReplicas(): string[] {
    const states = [...this.#groups()].map(([, { state }]) => state);
    const all = states.map(({ descriptor }) => descriptor);
    const newest = all.filter(
      (one) => !all.some((other) => spansOverlap(one, other) && isNewer(other, one)),
    );
    const ranges = new Map(newest.map((descriptor) => [descriptor.rangeId, descriptor]));
    const left = states.flatMap(({ rangeId, descriptor, merges }) =>
      isSettled(descriptor) && !isMerging(merges)
        ? []
        : `range ${rangeId} has an unfinished replica change or merge`,
    );
    for (const { id, node } of this.#cluster.alive()) {
      for (const [range, { replicas }] of ranges) {
        const group = node?.store.group(range);
        const hasData = group?.hasData === true && !group.data.needsSnapshot;
        if (replicas.includes(id) && !hasData)
          left.push(`node ${id}: the replica of range ${range} is missing or has no data`);
      }
      for (const { rangeId } of node?.store.groups() ?? []) {
        if (ranges.get(rangeId)?.replicas.includes(id) === true) continue;
        left.push(`node ${id}: a stale replica of range ${rangeId} was not removed`);
      }
    }
    return left;
  }

  /** Checks that no node still stores rows outside the ranges that it has replicas of. */
  async checkNoOrphanedRows(world: SimWorld): Promise<void> {
    for (const machine of this.#cluster.alive()) {
      const groups = [...(machine.node?.store.groups() ?? [])];
      const mvcc = groups[0]?.replica.host.mvcc;
      if (mvcc === undefined || machine.isDamaged) continue;
      let gaps: Span[] = [{ start: KEY_MIN, end: KEY_MAX }];
      for (const { state } of groups)
        gaps = gaps.flatMap((gap) => spanOutside(gap, state.descriptor));
      // Open all streams in one synchronous step, because a new replica may arrive while they are read.
      for (const stream of gaps.map((gap) => mvcc.versions(gap))) {
        const [version] = (await world.settle(stream.next())) ?? [];
        await world.settle(stream.close());
        if (
          version === undefined ||
          machine.node?.store.groupAt(rowKeyOf(version.key)) !== undefined
        )
          continue;
        throw new Violation(
          `node ${machine.id} stores key ${formatKey(version.key)}, but has no replica of a range that contains it`,
        );
      }
    }
  }

  /** Checks that every replica has exactly the large values that its rows reference. */
  async checkLargeValues(world: SimWorld): Promise<void> {
    for (const { id, node, isDamaged } of this.#cluster.alive()) {
      for (const { state, replica, hasData } of isDamaged
        ? []
        : [...(node?.store.groups() ?? [])]) {
        const { mvcc } = replica.host;
        const search = async (): Promise<Key[]> =>
          run(faultyPieces(mvcc, state.descriptor, 1, () => NO_STEPS));
        const [piece] = hasData ? await world.settle(search()) : [];
        const fault =
          piece && node?.store.groupAt(rowKeyOf(piece))?.hasData === true && faultOf(mvcc, piece);
        if (fault)
          throw new Violation(
            `a large value of key ${formatKey(rowKeyOf(piece))} is ${fault} on node ${id}`,
          );
      }
    }
  }

  /** Checks that no node stores a staged part of a large transaction that none of its replicas refers to. */
  async checkNoOrphanedParts(world: SimWorld): Promise<void> {
    for (const { id, engine, node, isDamaged } of this.#cluster.alive()) {
      if (isDamaged) continue;
      const cursor = engine.iterate(keyAfter(STAGED_SPAN.start), STAGED_SPAN.end);
      const stored = (await world.settle(readEntries(cursor))).map(([key]) => key);
      const groups = [...(node?.store.groups() ?? [])];
      const mvcc = groups[0]?.replica.host.mvcc;
      if (mvcc === undefined || groups.some(({ data }) => data.isInstalling)) continue;
      const known = new Set(groups.flatMap(({ state }) => stagedNames(state)));
      for (const name of new Set(stored.map(stagedFromEngine))) {
        // Pieces without their header would never be deleted.
        const hasHeader = stored.includes(stagedToEngine(name));
        if (hasHeader && (known.has(name) || mvcc.staged(name) === undefined)) continue;
        throw new Violation(
          `node ${id} stores the staged part ${formatKey(name)}, which belongs to no transaction`,
        );
      }
    }
  }

  /**
   * Checks that replicas with the same applied index have the same readable versions. Other versions are ignored,
   * because each replica garbage-collects them at its own pace. So are the rows of a span that was dropped below the GC
   * threshold.
   */
  async compareVersions(world: SimWorld): Promise<void> {
    const found = new Map<string, Seen>();
    const dropped = this.#cluster
      .alive()
      .flatMap(({ node }) => node?.space.dropped.requested() ?? []);
    for (const [machine, group] of [...this.#groups()]) {
      if (machine.isDamaged && !group.hasData) continue;
      const mine = await steadyHashOf(world, group, dropped).catch((error: unknown) => {
        // The read hit injected disk corruption that nothing had read before. That takes the node, or this replica, out
        // of service.
        if (machine.isLost || (machine.isDamaged && error instanceof DamagedEntry))
          return undefined;
        throw error;
      });
      if (mine === undefined) continue;
      const { id } = machine;
      const { rangeId, state } = group;
      const key = `${rangeId}/${state.appliedIndex}`;
      const seen = found.get(key);
      if (seen === undefined) found.set(key, { node: id, hash: mine });
      else if (seen.hash !== mine) {
        throw new Violation(
          `nodes ${seen.node} and ${id} store different MVCC versions for range ${rangeId} at the same applied index`,
        );
      }
    }
  }
}

/** Hashes a replica's versions, and starts over if it applied an entry during the read. */
async function steadyHashOf(
  world: SimWorld,
  group: RaftGroup,
  dropped: readonly DroppedSpan[],
): Promise<string> {
  for (;;) {
    const { appliedIndex } = group.state;
    const hash = await hashOf(world, group, dropped);
    if (group.state.appliedIndex === appliedIndex) return hash;
  }
}

/** Hashes the versions of a replica that are still readable. */
async function hashOf(
  world: SimWorld,
  { state, replica }: RaftGroup,
  dropped: readonly DroppedSpan[],
): Promise<string> {
  const removable = dropped.filter(({ ts }) => ts <= state.threshold);
  const stream = replica.host.mvcc.versions(state.descriptor);
  const hash = createHash('sha256');
  const readable = new ReadableVersions(state.threshold);
  for (;;) {
    const batch = await world.settle(stream.next());
    if (batch === undefined) break;
    for (const version of batch) {
      const { key, ts, attemptId, value } = version;
      if (!readable.takeNext(version)) continue;
      // A range's start key has its schema fence, which stays.
      if (key !== state.descriptor.start && removable.some((span) => spanContains(span, key)))
        continue;
      hash.update(`${key.length}/${key}/${ts}/${attemptId}/${value?.length ?? -1}/`, 'latin1');
      if (value !== undefined) hash.update(value);
    }
  }
  await world.settle(stream.close());
  return hash.digest('hex');
}
