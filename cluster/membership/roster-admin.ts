/**
 * Changes of the roster, each a transaction on its row, so that those made at once follow each other. All throw `RosterError`
 * for what is refused, and `KvError`.
 */
import type { NodeId } from '../../src/base/ids.ts';
import { must } from '../../src/base/assert.ts';
import type { KvClient } from '../../src/kv/kv-client.ts';
import { KvError } from '../../src/kv/kv-errors.ts';
import { RosterError } from '../../src/kv/roster-error.ts';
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
  without,
} from './roster-changes.ts';
import type { RosterKeeper } from './roster-keeper.ts';
import type { NodeAddress, Roster } from './roster.ts';
import { ROSTER_KEY, decodeRoster, encodeRoster, isFounding } from './roster.ts';

export interface RosterAdminPorts {
  readonly kv: Pick<KvClient, 'begin'>;
  readonly roster: RosterKeeper;
  readonly clock: QuorumClock;
  readonly hlc: Hlc;
  /** Members that have not said that they know of rosters: they may run the release before. */
  readonly olderPeers: () => readonly NodeId[];
  readonly isUp: (peer: NodeId) => boolean;
}

const TXN_BYTES_MAX = 1 << 20;
const LOCK = { strength: 'update', wait: 'block', timeoutMs: 5000 } as const;
const CONFLICTS_MAX = 5;

export class RosterAdmin {
  readonly #ports: RosterAdminPorts;
  #isFollowing = false;

  constructor(ports: RosterAdminPorts) {
    this.#ports = ports;
  }

  /** No node may be about that would misread what changes of replicas and merges write. */
  isUpgraded(): boolean {
    return !isFounding(this.#ports.roster.current) || this.#ports.olderPeers().length === 0;
  }

  async join(address: NodeAddress): Promise<{ readonly id: NodeId; readonly roster: Roster }> {
    const roster = await this.#change((before) => withNode(before, address));
    return { id: must(roster.nodes.at(-1)).id, roster };
  }

  async decommission(id: number, { isReplaced = false } = {}): Promise<void> {
    await this.#change((roster) => withLeaving(roster, id, isReplaced));
  }

  async recommission(id: number): Promise<void> {
    await this.#change((roster) => withStaying(roster, id));
  }

  async setCopies(copies: number): Promise<void> {
    await this.#change((roster) => withCopies(roster, copies));
  }

  /** A leaving node that no range was found to name under that version. It stays for as long as it is an acceptor. */
  async strikeOff(id: NodeId, version: number): Promise<void> {
    await this.#change((roster) => (roster.version === version ? without(roster, id) : roster));
  }

  /** Before the first move or merge: from then on the release before is refused, as a peer and on this data. */
  async leaveFounding(): Promise<void> {
    if (!isFounding(this.#ports.roster.current)) return;
    await this.#change((roster) => (isFounding(roster) ? { ...roster } : roster));
  }

  /** CLOCK-3: takes the acceptors towards the voters of the system range, as far as that goes now. For its leader, now and then. */
  async followVoters(voters: readonly NodeId[]): Promise<void> {
    if (this.#isFollowing) return;
    this.#isFollowing = true;
    try {
      const wanted = acceptorsOf(voters);
      const { roster, clock } = this.#ports;
      if (roster.current.acceptors.outgoing.length === 0 && !clock.hasAcceptors(wanted)) {
        await this.#change((before) => withJointAcceptors(before, wanted));
      }
      if (roster.current.acceptors.outgoing.length > 0) await this.#settleAcceptors();
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
    } finally {
      this.#isFollowing = false;
    }
  }

  /**
   * A majority of the old acceptors has to know of the change for good, so that no round of theirs alone ends any more. What
   * their clocks show then is all that was published, and is published to the new ones.
   */
  async #settleAcceptors(): Promise<void> {
    const { roster, clock, hlc } = this.#ports;
    const { generation, outgoing } = roster.current.acceptors;
    const answers = await Promise.all(outgoing.map((node) => roster.confirmAt(node)));
    const old = { generation, members: outgoing, outgoing: [] };
    if (!isQuorum(old, (node) => answers[outgoing.indexOf(node)] === true)) return;
    await clock.tryPublish(hlc.read());
    await this.#change((before) => withSettledAcceptors(before, generation));
  }

  async #change(change: (roster: Roster) => Roster): Promise<Roster> {
    // One that is down may be gone for good; if not, it is refused until it is upgraded.
    const older = this.isUpgraded() ? [] : this.#ports.olderPeers().filter(this.#ports.isUp);
    if (older.length > 0) {
      const nodes = older.join(', ');
      const hint = 'Start all nodes with this version first.';
      throw new RosterError('refused', `an older version runs at node ${nodes}`, hint);
    }
    for (let tries = 1; ; tries++) {
      try {
        return await this.#tryChange(change);
      } catch (error) {
        const isConflict = error instanceof KvError && error.code === 'conflict';
        if (!isConflict || tries === CONFLICTS_MAX) throw error;
      }
    }
  }

  async #tryChange(change: (roster: Roster) => Roster): Promise<Roster> {
    const { kv, roster } = this.#ports;
    const txn = kv.begin({ txnMaxBytes: TXN_BYTES_MAX, signal: new AbortController().signal });
    try {
      const [row] = await txn.lock([ROSTER_KEY], undefined, LOCK);
      if (row?.value !== undefined) await roster.adopt(decodeRoster(row.value));
      // Newer than the row where there is none, or the cluster was recovered; else the commit fails.
      const before = roster.current;
      const changed = change(before);
      if (changed === before) return before;
      const next = { ...changed, version: before.version + 1 };
      await txn.put(ROSTER_KEY, encodeRoster(next), undefined);
      await txn.commit();
      await roster.adopt(next);
      return next;
    } finally {
      txn.rollback();
    }
  }
}
