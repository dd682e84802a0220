/**
 * The membership record lists the nodes of the cluster. It is a row in the system range and is changed by transactions.
 * Each node also stores the newest version it has seen in its data directory, because it must know its peers and the
 * clock acceptors before it can read any range. The row does not exist until the first change. Until then, the record
 * is derived from the bootstrap configuration.
 */
import type { NodeId } from '../../base/ids.ts';
import { nodeId } from '../../base/ids.ts';
import type { Key } from '../../base/span.ts';
import { SYSTEM_SPAN } from '../../base/kv/keyspace.ts';
import type { Acceptors } from '../clock/acceptors.ts';
import { acceptorsOf, firstAcceptors } from '../clock/acceptors.ts';

export interface NodeAddress {
  readonly host: string;
  readonly peerPort: number;
}

export interface MemberNode extends NodeAddress {
  readonly id: NodeId;
  /** True while the node is being decommissioned. Its replicas move away, and then it is removed from the cluster. */
  readonly isLeaving: boolean;
}

export interface MembershipRecord {
  /** Increases with every change of the record. */
  readonly version: number;
  readonly nodes: readonly MemberNode[];
  /** Id for the next node that joins. Node ids are never reused. */
  readonly nextId: number;
  /** Default replication factor. A table can override it. */
  readonly copies: number;
  readonly acceptors: Acceptors;
  /** The cluster version when the record was written. Absent in the bootstrap record and in those of version 3. */
  readonly clusterVersion?: number;
}

export const MEMBERSHIP_KEY = `${SYSTEM_SPAN.start}roster` as Key;
const COPIES_MIN = 3;

/** Returns the membership record of a new cluster. All founding members are voters of the first range. */
export function bootstrapMembership(
  founders: readonly (NodeAddress & { id: number })[],
): MembershipRecord {
  const nodes = founders.map(({ id, host, peerPort }) => {
    return { id: nodeId(id), host, peerPort, isLeaving: false };
  });
  const ids = nodes.map(({ id }) => id);
  return {
    version: 0,
    nodes,
    nextId: Math.max(...ids) + 1,
    copies: Math.max(COPIES_MIN, nodes.length),
    acceptors: firstAcceptors(acceptorsOf(ids)),
  };
}

/**
 * Returns true if the record is unchanged since bootstrap. In that state no node has joined or left, and every node has
 * a replica of every range.
 */
export function isBootstrapVersion({ version }: MembershipRecord): boolean {
  return version === 0;
}

export function nodeIn({ nodes }: MembershipRecord, id: number): MemberNode | undefined {
  return nodes.find((node) => node.id === id);
}

/** Returns true if the id belongs to a removed node, or was skipped and will never be assigned. */
export function isRemoved(membership: MembershipRecord, id: number): boolean {
  return id < membership.nextId && nodeIn(membership, id) === undefined;
}

export function encodeMembership(membership: MembershipRecord): Uint8Array {
  return Buffer.from(JSON.stringify(membership), 'utf8');
}

export function decodeMembership(bytes: Uint8Array): MembershipRecord {
  return JSON.parse(Buffer.from(bytes).toString('utf8')) as MembershipRecord;
}
