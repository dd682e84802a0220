/**
 * Keeps a service that all nodes use, such as the quorum clock, from getting a request from each of them. While the
 * server has a *crowd*, the N nodes form groups of about sqrt(N). Each group sends its requests to one member, its
 * *delegate*, which combines them. The server and each delegate then have about sqrt(N) clients.
 *
 * A delegate adds a round trip, so nodes ask the server directly at other times. All of this affects only speed: nodes
 * need not agree on the groups, or on whether there is a crowd.
 */
import { bulkSizes } from './bulk-sizes.ts';
import type { NodeId } from './ids.ts';

/** A node counts once in this time, so that one fast client is no crowd. */
const SLOT_MS = 5;
const WINDOW_MS = 50;
/** How long a node uses its delegate after a server has reported a crowd. */
export const CROWD_MS = 250;

/** Measures at a server how many nodes use it at the same time. */
export class CrowdMeter {
  readonly #memberCount: () => number;
  /** The weight of each node that has asked in the current slot. */
  readonly #weights = new Map<NodeId, number>();
  #slot = 0;
  #window = 0;
  /** The sum of the weights over the slots of the current window. */
  #total = 0;
  #isCrowded = false;

  constructor(memberCount: () => number) {
    this.#memberCount = memberCount;
  }

  /**
   * Counts a request that stands for `weight` nodes: its sender, and those whose delegate it is. Returns whether there
   * is a crowd. `nowMs` is the monotonic time.
   */
  note(from: NodeId, weight: number, nowMs: number): boolean {
    const members = this.#memberCount();
    if (members < bulkSizes.crowdMembersMin.value) return false;
    const slot = Math.floor(nowMs / SLOT_MS);
    if (slot !== this.#slot) this.#beginSlot(slot, members);
    const added = weight - (this.#weights.get(from) ?? 0);
    if (added > 0) {
      this.#weights.set(from, weight);
      this.#total += added;
    }
    return (this.#isCrowded ||= this.#total > limitOf(members));
  }

  #beginSlot(slot: number, members: number): void {
    this.#slot = slot;
    this.#weights.clear();
    const window = Math.floor((slot * SLOT_MS) / WINDOW_MS);
    if (window === this.#window) return;
    // Requests through a delegate take longer, so the same clients send fewer. That must not end the crowd.
    this.#isCrowded &&= window === this.#window + 1 && 2 * this.#total > limitOf(members);
    this.#window = window;
    this.#total = 0;
  }
}

function limitOf(members: number): number {
  return (bulkSizes.crowdFactor.value * Math.sqrt(members) * WINDOW_MS) / SLOT_MS;
}

interface Member {
  readonly nodeId: NodeId;
  readonly locality: string | undefined;
}

/**
 * Returns the group of `self`, which has up to `factor * sqrt(N)` of the N members. Larger groups move work from the
 * server to the delegates. A group stays within the first tier of a locality, so that no request makes a detour through
 * another region.
 */
export function groupOf<T extends Member>(
  self: NodeId,
  members: readonly T[],
  factor: number,
): T[] {
  const tier = firstTierOf(members.find(({ nodeId }) => nodeId === self)?.locality);
  const near = members
    .filter(({ locality }) => firstTierOf(locality) === tier)
    .sort((a, b) => a.nodeId - b.nodeId);
  const groups = Math.ceil(near.length / Math.ceil(factor * Math.sqrt(members.length)));
  const index = near.findIndex(({ nodeId }) => nodeId === self) % groups;
  return near.filter((_, i) => i % groups === index);
}

function firstTierOf(locality: string | undefined): string | undefined {
  return locality?.split(',')[0];
}
