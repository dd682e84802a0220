/**
 * RANGE-5: a replica among whose versions an entry does not verify is made anew from its peers, while the node goes on.
 *
 *   found: nothing is read of it ──> a leader hands over ──> without data, and marked so ──> a snapshot
 *
 * From the third step on it is like one whose snapshot broke off: it keeps its log, term and vote. Nothing has to be durable
 * in a hurry, for the entry fails whoever reads it until the snapshot begins, whose own mark comes first.
 *
 * What is not taken on here ends the node: entries that are not one replica's, and a range's only copy.
 */
import type { NodeId } from '../../src/base/ids.ts';
import { isBroken } from '../../src/base/mutant.ts';
import { reached } from '../../src/base/probe.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { spanCovers } from '../../src/base/span.ts';
import type { Env } from '../../src/env/env.ts';
import { unlessDamaged } from '../../storage/engine/engine.ts';
import type { RangeReply } from '../protocol/requests.ts';
import type { RaftGroup } from './raft-group.ts';

export interface DamagePorts {
  readonly env: Env;
  readonly self: NodeId;
  readonly groupAt: (key: Key) => RaftGroup | undefined;
  /** False: it is not led here, or nobody can take it. */
  readonly handOver: (group: RaftGroup) => boolean;
  /** Resolves when a checkpoint is durable that has begun after the call. */
  readonly checkpoint: () => Promise<void>;
}

interface Finding {
  readonly group: RaftGroup;
  readonly atMs: number;
}

/** Within a day. With more it is the disk that fails, and the node is rebuilt. */
const FINDINGS_MAX = 20;
const DAY_MS = 24 * 3600 * 1000;
const HAND_OVER_MAX_MS = 1000;
const HAND_OVER_LOOK_MS = 5;

export class DamagedReplicas {
  readonly #ports: DamagePorts;
  #findings: readonly Finding[] = [];

  constructor(ports: DamagePorts) {
    this.#ports = ports;
  }

  /** For a day after each finding. */
  get warnings(): readonly string[] {
    const nowMs = this.#ports.env.clock.monotonicMs();
    return this.#today().map(({ group, atMs }) => {
      const minutes = Math.floor((nowMs - atMs) / 60_000);
      const outcome = group.hasData || group.isRetired ? 'has been' : 'is being';
      return `its replica of range ${group.rangeId} was found damaged ${minutes} min ago, and ${outcome} made anew from the others: look at its disk`;
    });
  }

  /** Versions of these keys do not verify. Called in the middle of a read. */
  takesOn(span: Span): boolean {
    const { env, self, groupAt } = this.#ports;
    const group = groupAt(span.start);
    if (group === undefined || !spanCovers(group.state.descriptor, span)) return false;
    if (!group.hasData || isBroken('RANGE-5')) return true;
    const today = this.#today();
    const isOnlyCopy = group.state.descriptor.replicas.every((node) => node === self);
    if (isOnlyCopy || today.length >= FINDINGS_MAX) return false;
    this.#findings = [...today, { group, atMs: env.clock.monotonicMs() }];
    env.counters.replicasDamaged++;
    env.log.warn(
      { range: group.rangeId },
      'range: its replica is damaged, and is made anew from the others',
    );
    group.data.isDamaged = true;
    env.scheduler.defer(() => void this.#giveUp(group));
    return true;
  }

  /** A leader first hands over, so that nobody waits for an election, and row locks go on (TXN-6). */
  async #giveUp(group: RaftGroup): Promise<void> {
    const { env, handOver, checkpoint } = this.#ports;
    if (handOver(group)) {
      reached('damage: a leader handed over');
      const deadlineMs = env.clock.monotonicMs() + HAND_OVER_MAX_MS;
      while (group.raft.isLeader && env.clock.monotonicMs() < deadlineMs) {
        await env.scheduler.sleep(HAND_OVER_LOOK_MS);
      }
    }
    // A snapshot may have begun meanwhile, or it has left.
    if (!group.data.isDamaged) return;
    group.giveUpData();
    await checkpoint();
  }

  #today(): readonly Finding[] {
    const nowMs = this.#ports.env.clock.monotonicMs();
    return this.#findings.filter(({ atMs }) => nowMs - atMs < DAY_MS);
  }
}

/** For a request that has met damage, which is before it proposes anything: its gateway asks again. Throws all else. */
export function askElsewhere(error: unknown): RangeReply {
  unlessDamaged(error);
  reached('damage: met by a request');
  return { kind: 'unavailable', reason: 'its replica is damaged' };
}
