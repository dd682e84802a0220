/**
 * Coordinates a distributed scan, which runs a plan fragment at the leaders of all ranges in some spans. The leaders
 * work in parallel, each on its first unfinished range and one step at a time (leader-scans.ts). Results are returned
 * in key order.
 *
 * Steps start small and grow, so little work is wasted if the consumer stops early. A node that fails or declines a
 * step gets no more steps, and its spans are returned for the caller to scan.
 */
import { must } from '../../../base/assert.ts';
import { Cancellation } from '../../../base/cancellation.ts';
import type { NodeId, RangeId } from '../../../base/ids.ts';
import type { Span } from '../../../base/span.ts';
import { intersectSpans } from '../../../base/span.ts';
import type { Usage } from '../../../base/meter.ts';
import type { ScanPiece, ScanPieces } from '../../../base/kv/scan-programs.ts';
import { meterStep } from '../routing/metering.ts';
import type { TxnServices } from '../txn-services.ts';
import type { ScanStep, StepAnswer } from '../../protocol/bodies/scans.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import { threshold } from '../../../base/thresholds.ts';

const FIRST_STEP_BYTES = threshold('distributed-scan.FIRST_STEP_BYTES', 64 << 10, 100);
const STEP_BYTES_MAX = threshold('distributed-scan.STEP_BYTES_MAX', 8 << 20, 400);
const STEP_GROWTH = threshold('distributed-scan.STEP_GROWTH', 8, 1);
/**
 * The limit on buffered results that wait for earlier ranges. Above it, only the range that the consumer is waiting for
 * makes progress.
 */
const AHEAD_BYTES_MAX = threshold('distributed-scan.AHEAD_BYTES_MAX', 4 << 20, 50);

type Services = Pick<TxnServices, 'self' | 'router' | 'leaderScans'>;

/** The part of a scanned span that lies in one range. */
interface Part {
  readonly rangeId: RangeId;
  readonly pieces: ScanPiece[];
  /** The span that remains to be scanned, or undefined once `pieces` covers the rest. */
  left: Span | undefined;
}

interface Lane {
  readonly node: NodeId;
  /** The node's unfinished parts in reverse key order, so the next one is last. */
  readonly parts: Part[];
  stepBytes: number;
  isBusy: boolean;
}

/** Returns whether the router knows of more than one leader for the ranges of the span. */
export function hasSeveralLeaders({ router }: Pick<Services, 'router'>, span: Span): boolean {
  if (router.find(span.start).end >= span.end) return false;
  const leaders = router.covering(span).flatMap(({ rangeId }) => router.leaderOf(rangeId) ?? []);
  return new Set(leaders).size > 1;
}

export class DistributedScan implements ScanPieces {
  readonly #services: Services;
  readonly #stepTemplate: Omit<ScanStep, 'span' | 'limitBytes'>;
  /** The cancellation of the statement that runs the scan. */
  readonly #outer: Cancellation;
  /**
   * The operators to charge for all steps. They are captured at the start, because most steps begin while other
   * operators are running.
   */
  readonly #charged: readonly Usage[];
  readonly #cancellation = new Cancellation();
  /** The parts not yet consumed, in reverse key order, so the next one is last. */
  readonly #parts: Part[] = [];
  readonly #lanes = new Map<NodeId, Lane>();
  #aheadBytes = 0;
  #failure: { readonly error: unknown } | undefined;
  #wake: (() => void) | undefined;

  constructor(
    services: Services,
    spans: readonly Span[],
    asked: Omit<ScanStep, 'span' | 'limitBytes'>,
    cancellation: Cancellation,
  ) {
    const { self, router } = services;
    this.#services = services;
    this.#stepTemplate = asked;
    this.#outer = cancellation;
    this.#charged = cancellation.meter?.charged ?? [];
    for (const span of spans.toReversed()) {
      for (const range of router.covering(span).reverse()) {
        const { rangeId } = range;
        const part = { rangeId, pieces: [], left: intersectSpans(span, range) };
        if (part.left === undefined) continue;
        this.#parts.push(part);
        this.#laneOf(router.leaderOf(rangeId) ?? self).parts.push(part);
      }
    }
    cancellation.onCancel(this.#cancel);
  }

  async next(): Promise<ScanPiece | undefined> {
    for (let part = this.#parts.at(-1); part !== undefined; part = this.#parts.at(-1)) {
      if (this.#failure !== undefined) throw this.#failure.error;
      const piece = part.pieces.shift();
      if (piece?.kind === 'answer') this.#aheadBytes -= piece.bytes.length;
      this.#startSteps();
      if (piece !== undefined) return piece;
      if (part.left !== undefined) await new Promise<void>((resolve) => (this.#wake = resolve));
      else if (part.pieces.length === 0) this.#parts.pop();
    }
    return undefined;
  }

  close(): void {
    this.#outer.offCancel(this.#cancel);
    this.#cancel();
  }

  readonly #cancel = (): void => this.#cancellation.cancel();

  #laneOf(node: NodeId): Lane {
    let lane = this.#lanes.get(node);
    if (lane === undefined) {
      lane = { node, parts: [], stepBytes: FIRST_STEP_BYTES.value, isBusy: false };
      this.#lanes.set(node, lane);
    }
    return lane;
  }

  #startSteps(): void {
    const first = this.#parts.at(-1);
    for (const lane of this.#lanes.values()) {
      const part = lane.parts.at(-1);
      if (part === undefined || lane.isBusy) continue;
      const isWaitedFor = part === first && part.pieces.length === 0;
      if (this.#cancellation.isCancelled) abandonLane(lane);
      else if (isWaitedFor || this.#aheadBytes < AHEAD_BYTES_MAX.value) void this.#step(lane, part);
    }
  }

  /** Runs one step of a part. Never rejects: an error is saved for `next` to throw. */
  async #step(lane: Lane, part: Part): Promise<void> {
    const { self, leaderScans } = this.#services;
    const step = { ...this.#stepTemplate, span: must(part.left), limitBytes: lane.stepBytes };
    lane.isBusy = true;
    try {
      const asked = leaderScans.requestStep(lane.node, step, this.#cancellation);
      this.#outer.meter?.trace?.noteTable(tableIdOf(step.span.start));
      this.#outer.meter?.trace?.watch(
        {
          name: 'distributed scan',
          node: lane.node,
          isRequest: true,
          rangeId: part.rangeId,
          tableId: tableIdOf(step.span.start),
        },
        asked,
      );
      const sent = { rangeId: part.rangeId, isRemote: lane.node !== self };
      const answer = await meterStep(this.#outer.meter, this.#charged, sent, asked);
      if (answer === null) abandonLane(lane);
      else this.#take(lane, part, answer);
      lane.isBusy = false;
      this.#startSteps();
    } catch (error) {
      this.#failure ??= { error };
    }
    this.#wake?.();
  }

  #take(lane: Lane, part: Part, { bytes, rows, resume }: StepAnswer): void {
    const { end } = must(part.left);
    part.pieces.push({ kind: 'answer', bytes, rows });
    this.#aheadBytes += bytes.length;
    part.left = resume !== null && resume < end ? { start: resume, end } : undefined;
    if (part.left === undefined) lane.parts.pop();
    lane.stepBytes = Math.min(lane.stepBytes * STEP_GROWTH.value, STEP_BYTES_MAX.value);
  }
}

function abandonLane({ parts }: Lane): void {
  for (const part of parts.splice(0)) {
    part.pieces.push({ kind: 'span', span: must(part.left) });
    part.left = undefined;
  }
}
