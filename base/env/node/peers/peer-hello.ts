/**
 * The handshake of peer connections, sent as lines of text in one frame. The dialing node sends a hello that states its
 * own id and the id it wants to reach. A node that rejects the other sends the reason before closing the connection, so
 * that both logs contain it. The hello of version 3 and older has fewer fields, and is decoded only to refuse it.
 */
import type { NodeId } from '../../../ids.ts';
import { withLength } from './frame-splitter.ts';
import { OLDEST_PEER_VERSION, RELEASE_VERSION } from '../../../version.ts';

export const HELLO_BYTES_MAX = 1024;

const MAGIC = /^quorate(\d+)$/;
const ID = /^\d{1,9}$/;
const REFUSAL = 'refused';
/** Unprintable characters in a peer's text are replaced, because that text ends up in the log. */
const UNPRINTABLE = /\p{C}/gu;

export interface Hello {
  /** The sender's `oldestPeerAt`. A node whose release is below it refuses the hello. */
  readonly protocol: number;
  readonly clusterId: string;
  /** The sender's node id as written, which may not be that of a member. */
  readonly from: string;
  /** The node id that the sender wants to reach. Undefined for the oldest releases. */
  readonly to: string | undefined;
  /** The sender's `Introduction` text, or an empty string. */
  readonly introduction: string;
  /** The sender's release. */
  readonly newest: number;
}

/**
 * Returns the oldest release that a node connects to. Below `OLDEST_PEER_VERSION`, that is only its own: the previous
 * release would link it to older members, whose leases and schema changes follow other rules.
 */
export function oldestPeerAt(clusterVersion: number): number {
  return clusterVersion < OLDEST_PEER_VERSION ? RELEASE_VERSION : clusterVersion;
}

export function encodeHello(of: {
  readonly protocol: number;
  readonly clusterId: string;
  readonly from: NodeId;
  readonly to: NodeId;
  readonly introduction: string;
}): Buffer {
  const { protocol, clusterId, from, to, introduction } = of;
  const lines = [`quorate${protocol}`, clusterId, from, to, introduction, RELEASE_VERSION];
  return withLength(Buffer.from(lines.join('\n')));
}

/** Decodes a hello. Returns undefined if the frame is not one. */
export function decodeHello(frame: Buffer): Hello | undefined {
  const [magic = '', clusterId = '', from = '', to, introduction = '', known = ''] = linesOf(frame);
  const protocol = Number(MAGIC.exec(magic)?.[1] ?? 0);
  if (protocol === 0 || !ID.test(from)) return undefined;
  const newest = ID.test(known) ? Number(known) : protocol;
  return { protocol, clusterId, from, to, introduction, newest };
}

/**
 * Validates a hello. Returns the reason for rejecting the peer, worded to make sense in both nodes' logs, or undefined
 * to accept it.
 */
export function helloProblem(
  { protocol, newest, clusterId, from, to }: Hello,
  own: {
    /** The cluster version as this node knows it. */
    readonly protocol: number;
    readonly self: NodeId;
    readonly clusterId: string;
    readonly members: readonly NodeId[];
    readonly isRemoved: (id: number) => boolean;
  },
): string | undefined {
  const self = String(own.self);
  const advice = 'check the addresses in --init-nodes';
  if (clusterId !== own.clusterId) {
    return `node ${from} belongs to cluster "${clusterId}", but node ${self} belongs to "${own.clusterId}": ${advice}`;
  }
  if (to !== undefined && to !== self) {
    return `node ${from} connected to node ${self} instead of node ${to}: ${advice}`;
  }
  if (from === self) return `two nodes claim to be node ${self}: give each node its own --id`;
  if (own.isRemoved(Number(from))) return removedNodeReason(from);
  if (!own.members.some((id) => String(id) === from)) {
    const cause = `if it joined while node ${self} was down, node ${self} will learn of it from the other members, or when started with --join; otherwise, all nodes need the same --init-nodes`;
    return `node ${from} is not a member known to node ${self}: ${cause}`;
  }
  if (newest < OLDEST_PEER_VERSION) return fullStopReason(from, newest, self, '');
  if (own.protocol < OLDEST_PEER_VERSION && newest < RELEASE_VERSION)
    return fullStopReason(from, newest, self, ` at cluster version ${own.protocol}`);
  if (protocol > RELEASE_VERSION) return outdatedNodeReason(self, RELEASE_VERSION, protocol);
  return newest < own.protocol ? outdatedNodeReason(from, newest, own.protocol) : undefined;
}

function fullStopReason(from: string, release: number, self: string, condition: string): string {
  return (
    `node ${from} runs version ${release}, which cannot run beside version ${RELEASE_VERSION} of node ${self}${condition}: ` +
    `stop all nodes, then start them all with version ${RELEASE_VERSION}; ` +
    `or run version ${OLDEST_PEER_VERSION} on all nodes, and finalize that upgrade first`
  );
}

function outdatedNodeReason(id: string, release: number, clusterVersion: number): string {
  return `node ${id} runs version ${release}, but the cluster needs version ${clusterVersion}: upgrade node ${id}`;
}

/**
 * Returns the refusal for a node that was removed from the cluster. It is the only refusal that makes the rejected node
 * shut down. That node compares the text, so the text is part of the peer protocol and must not change.
 */
export function removedNodeReason(id: NodeId | string): string {
  return `node ${id} has been struck off: it is no member of the cluster any more`;
}

export function encodeRefusal(reason: string): Buffer {
  const bytes = Buffer.from(`${REFUSAL}\n${reason}`).subarray(0, HELLO_BYTES_MAX);
  return withLength(bytes);
}

/** Returns the reason in a refusal, or undefined if the frame is not a refusal. */
export function decodeRefusal(frame: Buffer): string | undefined {
  const [magic, reason] = linesOf(frame);
  return magic === REFUSAL ? reason : undefined;
}

function linesOf(frame: Buffer): string[] {
  const lines = frame.toString('utf8').split('\n');
  return lines.map((line) => line.replace(UNPRINTABLE, '?'));
}
