/**
 * RANGE-5: repairs a replica whose stored versions fail checksum verification. The replica is rebuilt from its peers
 * while the node keeps running.
 *
 *   damage found (reads stop) ──> leadership transferred ──> marked as having no data ──> snapshot installed
 *
 * From the third step on, the replica behaves like one whose snapshot was interrupted: it keeps its log, term and vote.
 * The marker need not be durable immediately. The corrupt entry keeps failing every read until a snapshot starts, and
 * the snapshot writes its own marker first.
 *
 * Damage that cannot be repaired this way terminates the node. That includes data that does not belong to a single
 * replica, and the only copy of a range.
 *
 * The replica asks the leader for the snapshot. If there is no leader, it asks the other voters in turn and reports its
 * applied index, because its log may be too far ahead for it to vote for any of them. It is not given leadership while
 * the snapshot is sent. Splits, merges and moves treat it like any replica that lags.
 */
import type { NodeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../base/span.ts';
import { spanCovers } from '../../base/span.ts';
import type { Env } from '../../base/env/env.ts';
import { ignoreDamagedEntry } from '../../storage/engine/engine.ts';
import type { RangeReply } from '../protocol/replies.ts';
import type { RaftGroup } from './raft-group.ts';

export interface DamagePorts {
  readonly env: Env;
  readonly self: NodeId;
  readonly groupAt: (key: Key) => RaftGroup | undefined;
  /** Starts a leadership transfer. Returns false if this node does not lead the range or no follower can take over. */
  readonly tryTransferLeadership: (group: RaftGroup) => boolean;
  /** Resolves when a checkpoint that started after the call is durable. */
  readonly checkpoint: () => Promise<void>;
}

interface Finding {
  readonly group: RaftGroup;
  readonly atMs: number;
}

/**
 * Maximum number of damaged replicas repaired within a day. More than that indicates a failing disk, so the whole node
 * is rebuilt instead.
 */
const FINDINGS_MAX = 20;
const DAY_MS = 24 * 3600 * 1000;
const TRANSFER_MAX_MS = 1000;
const TRANSFER_POLL_MS = 5;

export class DamagedReplicas {
  readonly #ports: DamagePorts;
  #findings: readonly Finding[] = [];

  constructor(ports: DamagePorts) {
    this.#ports = ports;
  }

  /** One warning for each damaged replica found in the last 24 hours. */
  get warnings(): readonly string[] {
    const nowMs = this.#ports.env.clock.monotonicMs();
    return this.#today().map(({ group, atMs }) => {
      const minutes = Math.floor((nowMs - atMs) / 60_000);
      const outcome = group.hasData || group.isRetired ? 'has been' : 'is being';
      return `its replica of range ${group.rangeId} was found damaged ${minutes} min ago, and ${outcome} rebuilt from the other replicas: check the disk`;
    });
  }

  /**
   * Starts the repair of the replica that has corrupt versions in `span`. Returns false if it cannot be repaired.
   * Called during the read that found the damage.
   */
  tryRepair(span: Span): boolean {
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
      'range: its replica is damaged; rebuilding it from the other replicas',
    );
    group.data.isDamaged = true;
    env.scheduler.defer(() => void this.#abandonReplica(group));
    return true;
  }

  /**
   * Gives up a damaged replica's data. A leader transfers leadership first, which avoids an election and preserves row
   * locks (TXN-6).
   */
  async #abandonReplica(group: RaftGroup): Promise<void> {
    const { env, tryTransferLeadership: handOver, checkpoint } = this.#ports;
    if (handOver(group)) {
      reached('damage: a damaged leader transferred leadership');
      const deadlineMs = env.clock.monotonicMs() + TRANSFER_MAX_MS;
      while (group.raft.isLeader && env.clock.monotonicMs() < deadlineMs) {
        await env.scheduler.sleep(TRANSFER_POLL_MS);
      }
    }
    // In the meantime, a snapshot install may have started or the replica may have been removed.
    if (!group.data.isDamaged) return;
    group.abandonData();
    await checkpoint();
  }

  #today(): readonly Finding[] {
    const nowMs = this.#ports.env.clock.monotonicMs();
    return this.#findings.filter(({ atMs }) => nowMs - atMs < DAY_MS);
  }
}

/**
 * Converts a corruption error into an `unavailable` reply, so that the gateway retries. That is safe because a request
 * meets corruption before it proposes anything. Other errors are rethrown.
 */
export function unavailableIfDamaged(error: unknown): RangeReply {
  ignoreDamagedEntry(error);
  reached('damage: detected by a request');
  return { kind: 'unavailable', reason: 'its replica is damaged' };
}
