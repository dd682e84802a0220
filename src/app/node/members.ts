/** Derives the list of cluster members from a node's saved configuration, and formats their addresses. */
import type { NodeAddress } from '../../../cluster/membership/membership-record.ts';
import type { MemberConfig, NodeConfig } from './config.ts';

export type ClusterConfig = Pick<NodeConfig, 'clusterId' | 'members' | 'roster'>;

/**
 * Returns the members in the membership record, or the founding members if there is no record. A founding member's
 * configured address overrides the one in the record.
 */
export function membersOf({ members, roster: membership }: ClusterConfig): readonly MemberConfig[] {
  return (
    membership?.nodes.map((node) => members.find(({ id }) => id === node.id) ?? node) ?? members
  );
}

export function addressOf({ host, peerPort }: NodeAddress): string {
  return `${host}:${peerPort}`;
}

/** Formats members in the syntax of `--init-nodes`. */
export function formatMembers(members: readonly MemberConfig[]): string {
  return members.map((member) => `${member.id}=${addressOf(member)}`).join(',');
}
