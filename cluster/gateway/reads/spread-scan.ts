/**
 * A scan program on its way through the ranges of some spans. Each leader works on the first part that is left of its own, a
 * step at a time (leader-scans.ts), and the answers are given in key order. Steps grow, so that little is done in vain for who
 * soon has enough. A node that has not done a step is asked no more.
 */
import { must } from '../../../src/base/assert.ts';
import { Cancellation } from '../../../src/base/cancellation.ts';
import type { NodeId, RangeId } from '../../../src/base/ids.ts';
import type { Span } from '../../../src/base/span.ts';
import { intersectSpans } from '../../../src/base/span.ts';
import type { Usage } from '../../../src/kv/meter.ts';
import { meterOf } from '../../../src/kv/meter.ts';
import type { ScanPiece, ScanPieces } from '../../../src/kv/scan-programs.ts';
import { meterStep } from '../metering.ts';
import type { TxnServices } from '../txn-services.ts';
import type { ScanStep, StepAnswer } from './leader-scans.ts';

const FIRST_STEP_BYTES = 64 << 10;
const STEP_BYTES_MAX = 8 << 20;
const STEP_GROWTH = 8;
/** Of answers that wait for earlier ones; beyond, only the first part goes on. */
const AHEAD_BYTES_MAX = 4 << 20;

type Services = Pick<TxnServices, 'self' | 'router' | 'leaderScans'>;

/** What one range has of a span. */
interface Part {
  readonly rangeId: RangeId;
  readonly pieces: ScanPiece[];
  /** Undefined: all is in the pieces. */
  left: Span | undefined;
}

interface Lane {
  readonly node: NodeId;
  /** That are not done, the first one last. */
  readonly parts: Part[];
  stepBytes: number;
  isBusy: boolean;
}

/** Whether more than one node leads the ranges of a span, as far as this one knows. */
export function hasSeveralLeaders({ router }: Pick<Services, 'router'>, span: Span): boolean {
  if (router.find(span.start).end >= span.end) return false;
  const leaders = router.covering(span).flatMap(({ rangeId }) => router.leaderOf(rangeId) ?? []);
  return new Set(leaders).size > 1;
}

export class SpreadScan implements ScanPieces {
  readonly #services: Services;
  readonly #asked: Omit<ScanStep, 'span' | 'limitBytes'>;
  /** Of who scans. */
  readonly #outer: Cancellation;
  /** With all steps: others are at work when most begin. */
  readonly #charged: readonly Usage[];
  readonly #cancellation = new Cancellation();
  /** The first one last. */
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
    this.#asked = asked;
    this.#outer = cancellation;
    this.#charged = meterOf(cancellation)?.charged ?? [];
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
      this.#goOn();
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
      lane = { node, parts: [], stepBytes: FIRST_STEP_BYTES, isBusy: false };
      this.#lanes.set(node, lane);
    }
    return lane;
  }

  #goOn(): void {
    const first = this.#parts.at(-1);
    for (const lane of this.#lanes.values()) {
      const part = lane.parts.at(-1);
      if (part === undefined || lane.isBusy) continue;
      const isWaitedFor = part === first && part.pieces.length === 0;
      if (this.#cancellation.isCancelled) giveUp(lane);
      else if (isWaitedFor || this.#aheadBytes < AHEAD_BYTES_MAX) void this.#step(lane, part);
    }
  }

  /** Never rejects. */
  async #step(lane: Lane, part: Part): Promise<void> {
    const { self, leaderScans } = this.#services;
    const step = { ...this.#asked, span: must(part.left), limitBytes: lane.stepBytes };
    lane.isBusy = true;
    try {
      const asked = leaderScans.ask(lane.node, step, this.#cancellation);
      const sent = { rangeId: part.rangeId, isRemote: lane.node !== self };
      const answer = await meterStep(meterOf(this.#outer), this.#charged, sent, asked);
      if (answer === null) giveUp(lane);
      else this.#take(lane, part, answer);
      lane.isBusy = false;
      this.#goOn();
    } catch (error) {
      this.#failure ??= { error };
    }
    this.#wake?.();
  }

  #take(lane: Lane, part: Part, { bytes, resume }: StepAnswer): void {
    const { end } = must(part.left);
    part.pieces.push({ kind: 'answer', bytes });
    this.#aheadBytes += bytes.length;
    part.left = resume !== null && resume < end ? { start: resume, end } : undefined;
    if (part.left === undefined) lane.parts.pop();
    lane.stepBytes = Math.min(lane.stepBytes * STEP_GROWTH, STEP_BYTES_MAX);
  }
}

function giveUp({ parts }: Lane): void {
  for (const part of parts.splice(0)) {
    part.pieces.push({ kind: 'span', span: must(part.left) });
    part.left = undefined;
  }
}
