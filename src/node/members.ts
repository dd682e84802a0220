/** Who the members are by what a node has written down, and how their addresses are spelled. */
import type { NodeAddress } from '../../cluster/membership/roster.ts';
import type { MemberConfig, NodeConfig } from './config.ts';

export type ClusterConfig = Pick<NodeConfig, 'clusterId' | 'members' | 'roster'>;

/** Those of the roster. Where a node has been told that a founder is goes before it. */
export function membersOf({ members, roster }: ClusterConfig): readonly MemberConfig[] {
  return roster?.nodes.map((node) => members.find(({ id }) => id === node.id) ?? node) ?? members;
}

export function addressOf({ host, peerPort }: NodeAddress): string {
  return `${host}:${peerPort}`;
}

/** As `--init-nodes` takes them. */
export function formatMembers(members: readonly MemberConfig[]): string {
  return members.map((member) => `${member.id}=${addressOf(member)}`).join(',');
}
