/**
 * Locates ranges of which this node has no replica, or only a stale one, by asking all peers which replica they have at
 * a key. So there is no central directory that could become outdated. A reply is only a hint about the present, but the
 * state that it reports was committed.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Key, Span } from '../../base/span.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { isNewer, replicaNodesOf } from '../protocol/range-descriptor.ts';
import type { Store } from '../store/store.ts';
import type { Transport } from '../transport/transport.ts';
import type { LocatedReplica } from '../protocol/bodies/placement.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import { threshold } from '../../base/thresholds.ts';

/** The maximum number of descriptors in one node's reply. */
const DESCRIPTORS_MAX = threshold('range-locator.DESCRIPTORS_MAX', 1000, 1);

export class RangeLocator {
  readonly #transport: Transport;
  readonly #store: Store;

  constructor(transport: Transport, store: Store) {
    this.#transport = transport;
    this.#store = store;
    transport.register(MESSAGES.rangesLocate, (keys) => this.#localReports(keys));
    transport.register(MESSAGES.rangesWithin, (span) => this.#localDescriptors(span));
  }

  /**
   * Returns the newest report of the range at each key, from this node and `peers`, by default all reachable ones. An
   * element is undefined if no node reports a replica there. Never rejects.
   */
  async locate(
    keys: readonly Key[],
    peers: readonly NodeId[] = this.#transport.peersUp(),
  ): Promise<(LocatedReplica | undefined)[]> {
    const asked = this.#transport.askAll(peers, MESSAGES.rangesLocate, keys);
    const newest = this.#localReports(keys);
    for (const answer of await asked) {
      answer?.forEach((sighting, i) => {
        if (sighting !== undefined && isLater(sighting, newest[i])) newest[i] = sighting;
      });
    }
    return newest;
  }

  /**
   * Asks only the replicas of a cached descriptor for the range at `key`. Asks all peers if none of them has that
   * descriptor or a newer one. Never rejects.
   */
  async locateFrom(key: Key, cached: RangeDescriptor): Promise<LocatedReplica | undefined> {
    const [near] = await this.locate([key], replicaNodesOf(cached));
    if (near !== undefined && !isNewer(cached, near.descriptor)) return near;
    return (await this.locate([key]))[0];
  }

  /**
   * Returns each reachable node's descriptors in the span, up to `DESCRIPTORS_MAX` per node. They may be stale and may
   * overlap. Never rejects.
   */
  async within(span: Span): Promise<readonly RangeDescriptor[]> {
    const transport = this.#transport;
    const answers = await transport.askAll(transport.peersUp(), MESSAGES.rangesWithin, span);
    return [...this.#localDescriptors(span), ...answers.flatMap((answer) => answer ?? [])];
  }

  #localDescriptors(span: Span): readonly RangeDescriptor[] {
    return this.#store.descriptorsIn(span, DESCRIPTORS_MAX.value);
  }

  #localReports(keys: readonly Key[]): (LocatedReplica | undefined)[] {
    return keys.map((key) => {
      const group = this.#store.groupAt(key);
      if (group?.hasData !== true) return undefined;
      const { descriptor, appliedIndex: index, appliedTerm: term, origin } = group.state;
      const leader = group.raft.isLeaderless ? undefined : group.raft.leader;
      return { descriptor, applied: { index, term }, leader, origin };
    });
  }
}

function isLater(one: LocatedReplica, other: LocatedReplica | undefined): boolean {
  if (other === undefined || isNewer(one.descriptor, other.descriptor)) return true;
  if (isNewer(other.descriptor, one.descriptor)) return false;
  if (one.applied.index !== other.applied.index) return one.applied.index > other.applied.index;
  return other.leader === undefined;
}
