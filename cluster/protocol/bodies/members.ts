/** The messages with which members report their status, and with which a member that has lost data is rebuilt. */
import type { LogPosition } from '../replies.ts';

/**
 * The state of a member:
 * - `blank`: has no data, and does not know whether it ever had any.
 * - `founder`: has no data, and has heard the same from all other members. It starts voting once all are founders.
 * - `rebuilding`: has lost some or all of its data. It follows the other members but does not vote yet.
 * - `member`: is a voting member.
 */
export type MemberState = 'blank' | 'founder' | 'rebuilding' | 'member';

export interface Incarnation {
  readonly number: number;
  readonly name: string;
}

/** The `member.state` message, in which a node reports its member record to a peer. */
export interface MemberAnnouncement {
  readonly state: MemberState;
  readonly founders: Readonly<Record<string, string>>;
  readonly directory: string;
  readonly life: Incarnation;
  /** The latest incarnation in which the sender has seen the receiver as a voting member. */
  readonly seen: Incarnation | undefined;
  /** The sender's locality. Absent if none is configured. */
  readonly locality?: string | undefined;
  readonly versions: AnnouncedVersions;
  /** True if the sender wants the receiver's announcement in reply. */
  readonly isAsking: boolean;
}

export interface MarkRequest {
  readonly rangeId: number;
  /** The mark to check, or undefined to request a new one. */
  readonly mark: LogPosition | undefined;
}

export interface MarkAnswer {
  /** Undefined if the responding node does not lead the range, or leads it in a different term than the mark's. */
  readonly mark: LogPosition | undefined;
  readonly isTaken: boolean;
}

export interface AnnouncedVersions {
  readonly release: number;
  /** The cluster version, as far as the sender knows. */
  readonly cluster: number;
  /** The version of the sender's membership record. */
  readonly record: number;
}

export interface UpgradeRequest {
  /** If true, the receiver first raises its format number durably. */
  readonly shouldPrepare: boolean;
}

export interface UpgradeState {
  /** The release of the process that answers. */
  readonly release: number;
  readonly isVotingMember: boolean;
  /** True if the node holds back automatic finalization. */
  readonly isHeld: boolean;
  /** True if the node is coordinating a finalization, or knows that one has committed. */
  readonly mayCommit: boolean;
  /** The version of the node's membership record. */
  readonly record: number;
}
