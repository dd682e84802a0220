/**
 * How the controller learns of all ranges: it asks each node for those that it leads, and is told what has changed since
 * the answer that it names. With the question goes what only the controller knows.
 */
import type { NodeId, RangeId } from '../../src/base/ids.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { isNewer } from '../protocol/range-descriptor.ts';
import type { RangeFacts } from './range-facts.ts';

/** From the controller to all. */
export interface Bulletin {
  /** The rows of the system range, for nodes that have no replica of it. */
  readonly preferences: Uint8Array | undefined;
  readonly copies: Uint8Array | undefined;
  readonly nodes: readonly {
    readonly id: NodeId;
    readonly isDead: boolean;
    readonly roomBytes: number;
    readonly load: number;
  }[];
  /** What is being done with ranges, or has just failed. */
  readonly notes: readonly (readonly [RangeId, string])[];
}

export interface SurveyQuestion {
  /** Of the last answer that the controller has had. */
  readonly since: number | undefined;
  readonly bulletin: Bulletin;
}

export interface RangeReport {
  readonly descriptor: RangeDescriptor;
  readonly facts: RangeFacts | undefined;
}

export interface LedChanges {
  readonly token: number;
  /** False: since the answer that was named. */
  readonly isAll: boolean;
  readonly changed: readonly RangeReport[];
  readonly gone: readonly RangeId[];
}

export interface SurveyAnswer extends LedChanges {
  readonly roomBytes: number;
  readonly peersUp: readonly NodeId[];
  /** Older releases do not say it. */
  readonly rosterVersion?: number;
}

export interface SurveyedRange extends RangeReport {
  readonly leader: NodeId;
}

/** A node's side: what it has told. Descriptors and facts are other objects when they have changed. */
export class Told {
  #token: number;
  #reports = new Map<RangeId, RangeReport>();

  /** `firstToken`: none that an earlier process has given. */
  constructor(firstToken: number) {
    this.#token = firstToken;
  }

  changes(since: number | undefined, led: readonly RangeReport[]): LedChanges {
    const isAll = since !== this.#token;
    const before = isAll ? new Map<RangeId, RangeReport>() : this.#reports;
    const now = new Map(led.map((report) => [report.descriptor.rangeId, report]));
    const changed = led.filter(({ descriptor, facts }) => {
      const told = before.get(descriptor.rangeId);
      return told?.descriptor !== descriptor || told.facts !== facts;
    });
    const gone = [...before.keys()].filter((id) => !now.has(id));
    this.#reports = now;
    return { token: ++this.#token, isAll, changed, gone };
  }
}

/** The controller's side: what it has been told. */
export class Survey {
  readonly #nodes = new Map<NodeId, { token: number; reports: Map<RangeId, RangeReport> }>();
  #ranges: readonly SurveyedRange[] | undefined;

  tokenOf(node: NodeId): number | undefined {
    return this.#nodes.get(node)?.token;
  }

  /** Of all nodes; who is not among them has not answered, and leads nothing. */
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

  /** In order, and none overlaps another. The same array while nothing has changed. */
  ranges(): readonly SurveyedRange[] {
    this.#ranges ??= newestOf(
      [...this.#nodes].flatMap(([leader, { reports }]) =>
        Array.from(reports.values(), ({ descriptor, facts }) => ({ descriptor, facts, leader })),
      ),
    );
    return this.#ranges;
  }
}

/** In the order of their keys; of two that overlap the newer one, or else the first. */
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
