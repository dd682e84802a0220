/**
 * The survey protocol, by which the controller learns about all ranges. It asks each node for the ranges that the node
 * leads. The reply contains only the changes since the previous reply, which the request identifies by a token. Each
 * request also carries a bulletin of information that only the controller has.
 */
import type { NodeId, RangeId } from '../../base/ids.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { isNewer } from '../protocol/range-descriptor.ts';
import type { RangeFacts } from './range-facts.ts';

/** Information that the controller sends to all nodes. */
export interface Bulletin {
  /** The encoded placement rules from the system range, for nodes that have no replica of that range. */
  readonly preferences: Uint8Array | undefined;
  readonly copies: Uint8Array | undefined;
  /** Only the nodes that are not up. The others gossip their load themselves. */
  readonly nodes: readonly {
    readonly id: NodeId;
    readonly isDead: boolean;
    readonly roomBytes: number;
    readonly load: number;
  }[];
  /** For some ranges, a description of the step that is running or has just failed. */
  readonly notes: readonly (readonly [RangeId, string])[];
}

export interface SurveyRequest {
  /** Token of the last reply that the controller received from this node. */
  readonly since: number | undefined;
  readonly bulletin: Bulletin;
}

export interface RangeReport {
  readonly descriptor: RangeDescriptor;
  readonly facts: RangeFacts | undefined;
}

export interface LedChanges {
  readonly token: number;
  /** True if `changed` lists all ranges. False if it lists only the changes since the reply named in the request. */
  readonly isAll: boolean;
  readonly changed: readonly RangeReport[];
  readonly gone: readonly RangeId[];
}

export interface SurveyResponse extends LedChanges {
  readonly roomBytes: number;
  readonly peersUp: readonly NodeId[];
  /** Version of the node's membership record. */
  readonly rosterVersion: number;
}

export interface SurveyedRange extends RangeReport {
  readonly leader: NodeId;
}

/**
 * A node's side of the survey. It remembers its last reply in order to send only changes. Descriptors and measurements
 * are compared by object identity.
 */
export class SurveyResponder {
  #token: number;
  #reports = new Map<RangeId, RangeReport>();

  /** `firstToken` must differ from every token that an earlier process of this node has returned. */
  constructor(firstToken: number) {
    this.#token = firstToken;
  }

  changes(since: number | undefined, led: readonly RangeReport[]): LedChanges {
    const isAll = since !== this.#token;
    const before = isAll ? new Map<RangeId, RangeReport>() : this.#reports;
    const now = new Map(led.map((report) => [report.descriptor.rangeId, report]));
    const changed = led.filter(({ descriptor, facts }) => {
      const previous = before.get(descriptor.rangeId);
      return previous?.descriptor !== descriptor || previous.facts !== facts;
    });
    const gone = [...before.keys()].filter((id) => !now.has(id));
    this.#reports = now;
    return { token: ++this.#token, isAll, changed, gone };
  }
}

/** The controller's side of the survey. It accumulates the nodes' replies. */
export class Survey {
  readonly #nodes = new Map<NodeId, { token: number; reports: Map<RangeId, RangeReport> }>();
  #ranges: readonly SurveyedRange[] | undefined;

  tokenOf(node: NodeId): number | undefined {
    return this.#nodes.get(node)?.token;
  }

  /** Applies one round of replies. A node that did not reply is treated as leading no ranges. */
  note(answers: ReadonlyMap<NodeId, LedChanges>): void {
    for (const node of this.#nodes.keys()) {
      if (answers.has(node)) continue;
      this.#nodes.delete(node);
      this.#ranges = undefined;
    }
    for (const [node, { token, isAll, changed, gone }] of answers) {
      const known = isAll ? undefined : this.#nodes.get(node)?.reports;
      const reports = known ?? new Map<RangeId, RangeReport>();
      for (const id of gone) reports.delete(id);
      for (const report of changed) reports.set(report.descriptor.rangeId, report);
      this.#nodes.set(node, { token, reports });
      if (isAll || changed.length + gone.length > 0) this.#ranges = undefined;
    }
  }

  /**
   * Returns the surveyed ranges in key order, without overlaps. Returns the same array as long as nothing has changed.
   */
  ranges(): readonly SurveyedRange[] {
    this.#ranges ??= newestOf(
      [...this.#nodes].flatMap(([leader, { reports }]) =>
        Array.from(reports.values(), ({ descriptor, facts }) => ({ descriptor, facts, leader })),
      ),
    );
    return this.#ranges;
  }
}

/**
 * Sorts ranges by key and removes overlaps. If two ranges overlap, the one with the newer descriptor is kept, or the
 * first on a tie.
 */
export function newestOf<R extends { readonly descriptor: RangeDescriptor }>(all: R[]): R[] {
  const found: R[] = [];
  const order = ({ descriptor: a }: R, { descriptor: b }: R): number =>
    Number(a.start > b.start) - Number(a.start < b.start);
  for (const range of all.sort(order)) {
    const last = found.at(-1)?.descriptor;
    if (last === undefined || last.end <= range.descriptor.start) found.push(range);
    else if (isNewer(range.descriptor, last)) found[found.length - 1] = range;
  }
  return found;
}
