/**
 * Tracks the cluster version: a release that every member runs at least, now and in future. Features that an older node
 * would misread are gated on it. Three rules keep it true:
 *
 * - A release marks its data directory before it announces itself, and older releases refuse that directory.
 * - A member admits no node that is older than itself. It may have admitted one before its upgrade, so its announcement
 *   counts only once this node has a membership record that is as new as the member's.
 * - The network refuses peers below the cluster version, such as an old program on an empty directory.
 *
 * The number starts at `OLDEST_PEER_VERSION`, even if a member is still older. This node refuses such a member, and so
 * does every peer that has heard this node's announcement.
 *
 * The number only rises, so nodes need no agreement on it. Each takes the highest value that it has computed, stored,
 * heard from a peer or found in the membership record. Nodes may therefore see a rise at different times.
 */
import type { NodeId } from '../../base/ids.ts';
import { OLDEST_PEER_VERSION, RELEASE_VERSION } from '../../base/version.ts';
import type { AnnouncedVersions } from '../protocol/bodies/members.ts';
import type { MembershipManager } from './membership-manager.ts';

export type MembershipView = Pick<MembershipManager, 'current' | 'peers'>;

export class ClusterVersion {
  readonly #membership: MembershipView;
  readonly #announced = new Map<NodeId, AnnouncedVersions>();
  #known: number;

  /** `stored` is the value of `current` that this node has last saved. */
  constructor(membership: MembershipView, stored = OLDEST_PEER_VERSION) {
    this.#membership = membership;
    this.#known = Math.max(stored, OLDEST_PEER_VERSION);
  }

  get current(): number {
    return Math.max(this.#known, this.#membership.current.clusterVersion ?? 0);
  }

  /** What this node announces. */
  get own(): AnnouncedVersions {
    return {
      release: RELEASE_VERSION,
      cluster: this.current,
      record: this.#membership.current.version,
    };
  }

  /** Returns the release that a peer runs at least. */
  of(peer: NodeId): number {
    return Math.max(this.current, this.#announced.get(peer)?.release ?? 0);
  }

  note(peer: NodeId, announced: AnnouncedVersions): void {
    this.#announced.set(peer, announced);
    this.#known = Math.max(this.#known, announced.cluster);
  }

  /** Raises the version to the lowest release of any member. A member that has not announced one holds it back. */
  advance(): void {
    this.#raiseToLowestOf(this.#membership.peers);
  }

  /** Sets the version of a new cluster. A member that has not been heard from has no data, and is ignored. */
  bootstrap(): void {
    this.#raiseToLowestOf([...this.#announced.keys()]);
  }

  #raiseToLowestOf(peers: readonly NodeId[]): void {
    const releases = peers.map((peer) => {
      const announced = this.#announced.get(peer);
      const counts =
        announced !== undefined && announced.record <= this.#membership.current.version;
      return counts ? announced.release : OLDEST_PEER_VERSION;
    });
    this.#known = Math.max(this.#known, Math.min(RELEASE_VERSION, ...releases));
  }
}
