/**
 * Finds ranges of which this node has no replica, or one that has lost touch: it asks all its peers what they have at a key.
 * There is no directory that could fall behind, and answers are hints but for what they say is committed.
 */
import type { NodeId } from '../../src/base/ids.ts';
import type { Key, Span } from '../../src/base/span.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { isNewer } from '../protocol/range-descriptor.ts';
import type { LogPosition } from '../protocol/requests.ts';
import type { Store } from '../store/store.ts';
import type { Transport } from '../transport/transport.ts';

/** A range, as one of its replicas has applied it. */
export interface Sighting {
  readonly descriptor: RangeDescriptor;
  readonly applied: LogPosition;
  readonly leader: NodeId | undefined;
  /** As in `RangeState`. */
  readonly origin: LogPosition | undefined;
}

const METHOD = 'ranges.locate';
const WITHIN_METHOD = 'ranges.within';
const ANSWER_MAX_MS = 500;
/** In the answer of one node. */
const DESCRIPTORS_MAX = 1000;

export class RangeLocator {
  readonly #transport: Transport;
  readonly #store: Store;

  constructor(transport: Transport, store: Store) {
    this.#transport = transport;
    this.#store = store;
    transport.register(METHOD, (keys) => this.#here(keys as Key[]));
    transport.register(WITHIN_METHOD, (span) => this.#hereWithin(span as Span));
  }

  /** For each key the newest that anybody has, if anybody answers. Never rejects. */
  async locate(keys: readonly Key[]): Promise<(Sighting | undefined)[]> {
    const transport = this.#transport;
    const asked = transport
      .peersUp()
      .map((peer) => transport.call(peer, METHOD, keys, { timeoutMs: ANSWER_MAX_MS }));
    const newest = this.#here(keys);
    for (const answer of await Promise.allSettled(asked)) {
      if (answer.status === 'rejected') continue;
      (answer.value as (Sighting | undefined)[]).forEach((sighting, i) => {
        if (sighting !== undefined && isLater(sighting, newest[i])) newest[i] = sighting;
      });
    }
    return newest;
  }

  /** The first ranges in the span that each node has, new or old. Never rejects. */
  async within(span: Span): Promise<readonly RangeDescriptor[]> {
    const transport = this.#transport;
    const asked = transport
      .peersUp()
      .map((peer) => transport.call(peer, WITHIN_METHOD, span, { timeoutMs: ANSWER_MAX_MS }));
    const told = (await Promise.allSettled(asked)).flatMap((answer) =>
      answer.status === 'rejected' ? [] : (answer.value as RangeDescriptor[]),
    );
    return [...this.#hereWithin(span), ...told];
  }

  #hereWithin(span: Span): readonly RangeDescriptor[] {
    return this.#store.descriptorsIn(span, DESCRIPTORS_MAX);
  }

  #here(keys: readonly Key[]): (Sighting | undefined)[] {
    return keys.map((key) => {
      const group = this.#store.groupAt(key);
      if (group?.hasData !== true) return undefined;
      const { descriptor, appliedIndex: index, appliedTerm: term, origin } = group.state;
      const leader = group.raft.isOrphaned ? undefined : group.raft.leader;
      return { descriptor, applied: { index, term }, leader, origin };
    });
  }
}

function isLater(one: Sighting, other: Sighting | undefined): boolean {
  if (other === undefined || isNewer(one.descriptor, other.descriptor)) return true;
  if (isNewer(other.descriptor, one.descriptor)) return false;
  if (one.applied.index !== other.applied.index) return one.applied.index > other.applied.index;
  return other.leader === undefined;
}
