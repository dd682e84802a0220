/**
 * Changes the membership record. Each change is a transaction on the record's row, so concurrent changes are
 * serialized. The methods throw `MembershipError` if a change is rejected, and `KvError` if the transaction fails.
 */
import type { NodeId } from '../../base/ids.ts';
import { must } from '../../base/assert.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { acceptorsOf, isQuorum } from '../clock/acceptors.ts';
import type { Hlc } from '../clock/hlc.ts';
import type { QuorumClock } from '../clock/quorum-clock.ts';
import {
  withCopies,
  withJointAcceptors,
  withLeaving,
  withNode,
  withSettledAcceptors,
  withStaying,
  withoutNode,
} from './membership-changes.ts';
import type { MembershipManager } from './membership-manager.ts';
import type { NodeAddress, MembershipRecord } from './membership-record.ts';
import {
  MEMBERSHIP_KEY,
  decodeMembership,
  encodeMembership,
  isBootstrapVersion,
} from './membership-record.ts';
import type { ClusterVersion } from './cluster-version.ts';
import type { UpgradeFinalizer } from './upgrade-finalizer.ts';

export interface MembershipAdminPorts {
  readonly kv: Pick<KvClient, 'begin'>;
  readonly membership: MembershipManager;
  readonly clock: QuorumClock;
  readonly hlc: Hlc;
  readonly version: ClusterVersion;
  readonly upgrade: UpgradeFinalizer;
}

const TXN_BYTES_MAX = 1 << 20;
const LOCK = { strength: 'update', wait: 'block', timeoutMs: 5000 } as const;
const CONFLICTS_MAX = 5;

export class MembershipAdmin {
  readonly #ports: MembershipAdminPorts;
  #isFollowing = false;

  constructor(ports: MembershipAdminPorts) {
    this.#ports = ports;
  }

  async join(
    address: NodeAddress,
  ): Promise<{ readonly id: NodeId; readonly roster: MembershipRecord }> {
    const membership = await this.#change((before) => withNode(before, address));
    return { id: must(membership.nodes.at(-1)).id, roster: membership };
  }

  async decommission(id: number, { isReplaced = false } = {}): Promise<void> {
    await this.#change((membership) => withLeaving(membership, id, isReplaced));
  }

  async recommission(id: number): Promise<void> {
    await this.#change((membership) => withStaying(membership, id));
  }

  async setCopies(copies: number): Promise<void> {
    await this.#change((membership) => withCopies(membership, copies));
  }

  finalizeUpgrade(): Promise<void> {
    return this.#ports.upgrade.finalize();
  }

  /**
   * Removes a leaving node that has no replicas left. Does nothing if the membership record has changed since
   * `version`, the version at which the replicas were checked, or if the node is still an acceptor.
   */
  async removeNode(id: NodeId, version: number): Promise<void> {
    await this.#change((membership) =>
      membership.version === version ? withoutNode(membership, id) : membership,
    );
  }

  /**
   * Advances the membership record past its bootstrap version. Must be called before the first move or merge,
   * because the bootstrap version implies that every node has a replica of every range.
   */
  async leaveBootstrapVersion(): Promise<void> {
    if (!isBootstrapVersion(this.#ports.membership.current)) return;
    await this.#change((membership) =>
      isBootstrapVersion(membership) ? { ...membership } : membership,
    );
  }

  /**
   * CLOCK-3: moves the quorum clock's acceptors toward the voters of the system range, as far as is currently possible.
   * The leader of the system range calls this periodically.
   */
  async followVoters(voters: readonly NodeId[]): Promise<void> {
    if (this.#isFollowing) return;
    this.#isFollowing = true;
    try {
      const wanted = acceptorsOf(voters);
      const { membership, clock } = this.#ports;
      if (membership.current.acceptors.outgoing.length === 0 && !clock.hasAcceptors(wanted)) {
        await this.#change((before) => withJointAcceptors(before, wanted));
      }
      if (membership.current.acceptors.outgoing.length > 0) await this.#settleAcceptors();
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
    } finally {
      this.#isFollowing = false;
    }
  }

  /**
   * Completes a joint change of acceptors. First, a majority of the old acceptors must durably store the joint
   * generation, so that no clock round can complete with the old acceptors alone. Their replies advance this node's
   * clock past everything published so far. That timestamp is then published to the new acceptors.
   */
  async #settleAcceptors(): Promise<void> {
    const { membership, clock, hlc } = this.#ports;
    const { generation, outgoing } = membership.current.acceptors;
    const answers = await Promise.all(outgoing.map((node) => membership.confirmAt(node)));
    const old = { generation, members: outgoing, outgoing: [] };
    if (!isQuorum(old, (node) => answers[outgoing.indexOf(node)] === true)) return;
    await clock.tryPublish(hlc.read());
    await this.#change((before) => withSettledAcceptors(before, generation));
  }

  async #change(
    change: (membership: MembershipRecord) => MembershipRecord,
  ): Promise<MembershipRecord> {
    for (let tries = 1; ; tries++) {
      try {
        return await this.#tryChange(change);
      } catch (error) {
        const isConflict = error instanceof KvError && error.code === 'conflict';
        if (!isConflict || tries === CONFLICTS_MAX) throw error;
      }
    }
  }

  async #tryChange(
    change: (membership: MembershipRecord) => MembershipRecord,
  ): Promise<MembershipRecord> {
    const { kv, membership, version } = this.#ports;
    const txn = kv.begin({ txnMaxBytes: TXN_BYTES_MAX, signal: new AbortController().signal });
    try {
      const [row] = await txn.lock([MEMBERSHIP_KEY], undefined, LOCK);
      if (row?.value !== undefined) await membership.adopt(decodeMembership(row.value));
      // The local record can be newer than the row if the row does not exist yet, or after disaster recovery. If it is
      // newer for any other reason, the row has changed concurrently and the commit will fail.
      const before = membership.current;
      const changed = change(before);
      if (changed === before) return before;
      const next = { ...changed, version: before.version + 1, clusterVersion: version.current };
      await txn.put(MEMBERSHIP_KEY, encodeMembership(next), undefined);
      await txn.commit();
      await membership.adopt(next);
      return next;
    } finally {
      txn.rollback();
    }
  }
}
