/**
 * Tracks the cluster version: a release that every member runs at least, now and in future. Features that an older node
 * would misread are gated on it. Three rules keep it true:
 *
 * - The version rises to this release only when the upgrade is finalized (`upgrade-finalizer.ts`). Every
 *   member has marked its directory by then, and older releases refuse the directory.
 * - A member admits no node that is older than itself. It may have admitted one before its upgrade, so its announcement
 *   counts only once this node has a membership record that is as new as the member's.
 * - The network refuses peers below the cluster version, such as an old program on an empty directory.
 *
 * An empty directory starts at `OLDEST_PEER_VERSION`. An old one keeps its lower number, because members of that release
 * may still run. The network then admits only this release (`peer-hello.ts`), so this node cannot raise their version.
 *
 * The number only rises, so nodes need no agreement on it. Each takes the highest value that it has computed, stored,
 * heard from a peer or found in the membership record. Nodes may therefore see a rise at different times.
 */
import type { NodeId } from '../../base/ids.ts';
import { OLDEST_PEER_VERSION, PREVIOUS_VERSION, RELEASE_VERSION } from '../../base/version.ts';
import type { AnnouncedVersions } from '../protocol/bodies/members.ts';
import type { MembershipManager } from './membership-manager.ts';

export type MembershipView = Pick<MembershipManager, 'current' | 'peers'>;

interface Announcement extends AnnouncedVersions {
  readonly epoch: number | undefined;
}

export class ClusterVersion {
  readonly #membership: MembershipView;
  readonly #epochOf: (peer: NodeId) => number | undefined;
  readonly #announced = new Map<NodeId, Announcement>();
  #known: number;

  /**
   * `epochOf` identifies the process that has sent a peer's latest frame. `stored` is the value of `current` that this
   * node has last saved.
   */
  constructor(
    membership: MembershipView,
    epochOf: (peer: NodeId) => number | undefined,
    stored = OLDEST_PEER_VERSION,
  ) {
    this.#membership = membership;
    this.#epochOf = epochOf;
    this.#known = stored;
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

  /** Returns the release that a peer runs at least. It can fall, because a restarted peer may run an older release. */
  of(peer: NodeId): number {
    const release =
      this.releaseOf(peer) ?? Math.min(this.#announced.get(peer)?.release ?? 0, PREVIOUS_VERSION);
    return Math.max(this.current, release);
  }

  /** Returns the release of the peer's latest known process, or undefined until that process has announced it. */
  releaseOf(peer: NodeId): number | undefined {
    const announced = this.#announced.get(peer);
    return announced?.epoch === this.#epochOf(peer) ? announced?.release : undefined;
  }

  note(peer: NodeId, announced: AnnouncedVersions): void {
    this.#announced.set(peer, { ...announced, epoch: this.#epochOf(peer) });
    this.raise(announced.cluster);
  }

  raise(version: number): void {
    this.#known = Math.max(this.#known, version);
  }

  /** Sets the version of a new cluster. Every founding member has announced its release by then. */
  bootstrap(): void {
    const releases = Array.from(this.#announced.values(), ({ record, release }) =>
      record <= this.#membership.current.version ? release : OLDEST_PEER_VERSION,
    );
    this.raise(Math.min(RELEASE_VERSION, ...releases));
  }
}
