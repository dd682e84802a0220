/**
 * The range descriptor and its encoding. A descriptor holds the range's half-open span, its replicas, and two counters.
 * The `generation` increases with each split or merge. The `edition` is the configuration version, which increases with
 * each change of replicas.
 */
import { type ByteReader, type ByteWriter, ByteDecodeError } from '../../base/bytes.ts';
import { type NodeId, type RangeId, NODE_ID_MAX, nodeId } from '../../base/ids.ts';
import type { Span } from '../../base/span.ts';
import { writeNumbers, readNumbers } from '../../base/kv/field-codec.ts';

export interface ReplicaSet {
  readonly edition: number;
  /** The Raft voters. During a joint change, these are the new voters. */
  readonly replicas: readonly NodeId[];
  /** During a joint change, the old voters, and otherwise empty. Elections and commits need a majority of both sets. */
  readonly outgoing: readonly NodeId[];
  /** Replicas that receive the log, but do not vote or count toward a quorum. */
  readonly learners: readonly NodeId[];
}

export interface RangeDescriptor extends Span, ReplicaSet {
  readonly rangeId: RangeId;
  readonly generation: number;
}

/** Returns the replica set of a range whose replicas have never changed. */
export function firstReplicas(replicas: readonly NodeId[]): ReplicaSet {
  return { edition: 0, replicas, outgoing: [], learners: [] };
}

/** Returns all nodes that should have a replica: voters, outgoing voters and learners. */
export function replicaNodesOf({ replicas, outgoing, learners }: ReplicaSet): readonly NodeId[] {
  return [...new Set([...replicas, ...outgoing, ...learners])];
}

/** Returns true if no change of replicas is in progress. */
export function isSettled({ outgoing, learners }: ReplicaSet): boolean {
  return outgoing.length === 0 && learners.length === 0;
}

/** Returns true if `one` is more recent than `other`. The two descriptors' spans must overlap. */
export function isNewer(one: RangeDescriptor, other: RangeDescriptor): boolean {
  if (one.generation !== other.generation) return one.generation > other.generation;
  return one.edition > other.edition;
}

/**
 * Configuration version 0 is encoded as just the list of voters. Later versions start with an empty list as a marker.
 */
export function writeReplicaSet(out: ByteWriter, set: ReplicaSet): void {
  if (set.edition === 0) {
    writeNumbers(out, set.replicas);
    return;
  }
  writeNumbers(out, []);
  out.varint(set.edition);
  for (const nodes of [set.replicas, set.outgoing, set.learners]) writeNumbers(out, nodes);
}

export function readReplicaSet(reader: ByteReader): ReplicaSet {
  const first = readNodes(reader);
  if (first.length > 0) return firstReplicas(first);
  const edition = reader.varint();
  const replicas = readNodes(reader);
  const outgoing = readNodes(reader);
  return { edition, replicas, outgoing, learners: readNodes(reader) };
}

function readNodes(reader: ByteReader): NodeId[] {
  return readNumbers(reader).map((id) => {
    if (id === 0 || id > NODE_ID_MAX) throw new ByteDecodeError('node id out of range');
    return nodeId(id);
  });
}
