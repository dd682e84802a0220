/**
 * What a range is: a half-open span, a generation that counts its splits and merges, who holds its replicas, and an edition
 * that counts the changes of these.
 */
import type { ByteReader, ByteWriter } from '../../src/base/bytes.ts';
import { ByteDecodeError } from '../../src/base/bytes.ts';
import type { NodeId, RangeId } from '../../src/base/ids.ts';
import { NODE_ID_MAX, nodeId } from '../../src/base/ids.ts';
import type { Span } from '../../src/base/span.ts';

export interface ReplicaSet {
  readonly edition: number;
  /** The voters. */
  readonly replicas: readonly NodeId[];
  /** During a joint change: the voters before it. Decisions need a majority of both. */
  readonly outgoing: readonly NodeId[];
  /** They get the log, and neither vote nor count. */
  readonly learners: readonly NodeId[];
}

export interface RangeDescriptor extends Span, ReplicaSet {
  readonly rangeId: RangeId;
  readonly generation: number;
}

/** Of a range whose replicas have never changed. */
export function firstReplicas(replicas: readonly NodeId[]): ReplicaSet {
  return { edition: 0, replicas, outgoing: [], learners: [] };
}

/** All nodes that are to have the range. */
export function holdersOf({ replicas, outgoing, learners }: ReplicaSet): readonly NodeId[] {
  return [...new Set([...replicas, ...outgoing, ...learners])];
}

/** No change of its replicas is under way. */
export function isSettled({ outgoing, learners }: ReplicaSet): boolean {
  return outgoing.length === 0 && learners.length === 0;
}

/** Of two descriptors that have a key in common. */
export function isNewer(one: RangeDescriptor, other: RangeDescriptor): boolean {
  if (one.generation !== other.generation) return one.generation > other.generation;
  return one.edition > other.edition;
}

/** The first edition is its voters alone; later ones begin with an empty list. */
export function writeReplicaSet(out: ByteWriter, set: ReplicaSet): void {
  if (set.edition === 0) {
    writeNodes(out, set.replicas);
    return;
  }
  writeNodes(out, []);
  out.varint(set.edition);
  for (const nodes of [set.replicas, set.outgoing, set.learners]) writeNodes(out, nodes);
}

export function readReplicaSet(reader: ByteReader): ReplicaSet {
  const first = readNodes(reader);
  if (first.length > 0) return firstReplicas(first);
  const edition = reader.varint();
  const replicas = readNodes(reader);
  const outgoing = readNodes(reader);
  return { edition, replicas, outgoing, learners: readNodes(reader) };
}

function writeNodes(out: ByteWriter, nodes: readonly NodeId[]): void {
  out.varint(nodes.length);
  for (const node of nodes) out.varint(node);
}

function readNodes(reader: ByteReader): NodeId[] {
  const nodes: NodeId[] = [];
  for (let count = reader.varint(); count > 0; count--) {
    const id = reader.varint();
    if (id === 0 || id > NODE_ID_MAX) throw new ByteDecodeError('no such node');
    nodes.push(nodeId(id));
  }
  return nodes;
}
