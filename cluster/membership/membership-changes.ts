/**
 * Pure state transitions of the membership record. Each function returns the next record, returns its argument if there
 * is nothing to change, or throws `MembershipError`.
 */
import type { NodeId } from '../../base/ids.ts';
import { nodeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { MembershipError } from '../../base/kv/membership-error.ts';
import { allAcceptors } from '../clock/acceptors.ts';
import type { NodeAddress, MembershipRecord, MemberNode } from './membership-record.ts';
import { isRemoved, nodeIn } from './membership-record.ts';

const NODES_MAX = 256;
/** Unique integers (`uniqueInt`) have only 12 bits for the node id. */
const ID_MAX = 4095;
const COPIES = [3, 5, 7];

export function withNode(
  membership: MembershipRecord,
  { host, peerPort }: NodeAddress,
): MembershipRecord {
  const { nodes, nextId } = membership;
  const there = nodes.find((node) => node.host === host && node.peerPort === peerPort);
  if (there !== undefined) {
    const hint = 'Give the new node another port, or decommission the existing node first.';
    throw new MembershipError(
      'refused',
      `node ${there.id} already has the address ${host}:${peerPort}`,
      hint,
    );
  }
  if (nodes.length >= NODES_MAX) {
    const hint = 'Decommission nodes that are no longer in use.';
    throw new MembershipError('refused', `a cluster can have at most ${NODES_MAX} nodes`, hint);
  }
  if (nextId > ID_MAX) {
    const hint = 'Restore a dump into a new cluster.';
    throw new MembershipError('refused', `all ${ID_MAX} node ids have been used`, hint);
  }
  const node = { id: nodeId(nextId), host, peerPort, isLeaving: false };
  return { ...membership, nodes: [...nodes, node], nextId: nextId + 1 };
}

/**
 * Marks a node as leaving. With `isReplaced`, too few nodes may remain for the replication factor, because a
 * replacement node is expected to join.
 */
export function withLeaving(
  membership: MembershipRecord,
  id: number,
  isReplaced: boolean,
): MembershipRecord {
  const node = memberOf(membership, id);
  if (node.isLeaving) return membership;
  const left = stayingCount(membership) - 1;
  if (left < membership.copies && !isReplaced) {
    throw new MembershipError(
      'refused',
      `removing node ${id} would leave ${left} node${left === 1 ? '' : 's'} for the ${membership.copies} replicas of each range`,
      left >= Math.min(...COPIES)
        ? 'Add a node first, or lower the replica count with ALTER CLUSTER SET (replicas = 3).'
        : 'Add a node first, or replace this one.',
    );
  }
  return withChanged(membership, { ...node, isLeaving: true });
}

export function withStaying(membership: MembershipRecord, id: number): MembershipRecord {
  const node = memberOf(membership, id);
  return node.isLeaving ? withChanged(membership, { ...node, isLeaving: false }) : membership;
}

/** Removes a node, but only if it is leaving and is no longer an acceptor of the quorum clock. */
export function withoutNode(membership: MembershipRecord, id: NodeId): MembershipRecord {
  if (nodeIn(membership, id)?.isLeaving !== true || allAcceptors(membership.acceptors).includes(id))
    return membership;
  return { ...membership, nodes: membership.nodes.filter((node) => node.id !== id) };
}

export function withCopies(membership: MembershipRecord, copies: number): MembershipRecord {
  if (!COPIES.includes(copies)) {
    throw new MembershipError(
      'refused',
      `a range cannot have ${copies} replicas`,
      'Use 3, 5 or 7.',
    );
  }
  return copies === membership.copies ? membership : { ...membership, copies };
}

/**
 * CLOCK-3: starts a change of acceptors by entering a joint generation. Does nothing if a change is already in
 * progress.
 */
export function withJointAcceptors(
  membership: MembershipRecord,
  members: readonly NodeId[],
): MembershipRecord {
  const { generation, members: before, outgoing } = membership.acceptors;
  if (outgoing.length > 0 || members.some((id) => nodeIn(membership, id) === undefined))
    return membership;
  const acceptors = {
    generation: generation + 1,
    members,
    outgoing: isBroken('CLOCK-3') ? [] : before,
  };
  return { ...membership, acceptors };
}

/**
 * CLOCK-3: completes a change of acceptors by dropping the outgoing ones. Does nothing unless the current generation is
 * `joint`.
 */
export function withSettledAcceptors(
  membership: MembershipRecord,
  joint: number,
): MembershipRecord {
  const { generation, members } = membership.acceptors;
  if (generation !== joint) return membership;
  return { ...membership, acceptors: { generation: generation + 1, members, outgoing: [] } };
}

function stayingCount({ nodes }: MembershipRecord): number {
  return nodes.filter(({ isLeaving }) => !isLeaving).length;
}

function memberOf(membership: MembershipRecord, id: number): MemberNode {
  const node = nodeIn(membership, id);
  if (node !== undefined) return node;
  const message = `node ${id} is ${isRemoved(membership, id) ? 'no longer' : 'not'} a member of the cluster`;
  throw new MembershipError('no_such_node', message, 'SHOW NODES lists the members.');
}

function withChanged(membership: MembershipRecord, changed: MemberNode): MembershipRecord {
  return {
    ...membership,
    nodes: membership.nodes.map((node) => (node.id === changed.id ? changed : node)),
  };
}
