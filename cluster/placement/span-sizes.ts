/**
 * Finds the sizes of spans anywhere in the cluster. The stored size comes from the local store if this node has
 * replicas of the whole span, and otherwise from the leaders of the span's ranges. Live rows are always measured by the
 * leaders.
 */
import type { Env } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Key, Span } from '../../base/span.ts';
import { intersectSpans } from '../../base/span.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { LiveSize, SpanMeasure } from '../../base/span-measure.ts';
import { addSizes, NO_LIVE_ROWS } from '../../base/span-measure.ts';
import type { MeasuredPart, MeasureRequest } from '../protocol/bodies/placement.ts';
import type { Store } from '../store/store.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { Transport } from '../transport/transport.ts';
import { LiveSizes } from './live-sizes.ts';
import { threshold } from '../../base/thresholds.ts';

export interface SizePorts {
  readonly env: Env;
  readonly transport: Transport;
  readonly store: Store;
  readonly kv: Pick<KvClient, 'listRanges' | 'nodes'>;
  readonly signal: AbortSignal;
}

/** Limits the size of a message, and the time that it takes to encode one. */
const SPANS_AT_ONCE = threshold('span-sizes.SPANS_AT_ONCE', 5000, 1);
/** Retries for a span without a measurement, which bridge a split or a leadership transfer. */
const RETRIES_MAX = 2;
const RETRY_MS = 200;

interface LedPart {
  readonly part: MeasuredPart;
  readonly leader: NodeId;
}

export class SpanSizes {
  readonly #ports: SizePorts;
  constructor(ports: SizePorts) {
    this.#ports = ports;
    ports.transport.register(MESSAGES.placementSize, (span) => ports.store.sizeOf(span));
    const live = new LiveSizes(ports);
    ports.transport.register(MESSAGES.placementMeasure, (request) => live.measure(request));
  }

  async liveSizes(
    spans: readonly Span[],
    signal: AbortSignal,
  ): Promise<readonly (LiveSize | undefined)[]> {
    const { env } = this.#ports;
    const startMs = env.clock.monotonicMs();
    const sizes = new Map<Span, LiveSize | undefined>();
    let retries = RETRIES_MAX;
    let waitedMs = 0;
    for (let rest = spans; rest.length > 0; rest = rest.filter((span) => !sizes.has(span))) {
      signal.throwIfAborted();
      const measures = await this.measure(rest, waitedMs);
      const isRetried = retries > 0 && measures.some(({ size }) => size === 'unavailable');
      for (const [i, span] of rest.entries()) {
        const size = measures[i]?.size;
        if (typeof size === 'object') sizes.set(span, size);
        else if (size !== 'pending' && !isRetried) sizes.set(span, undefined);
      }
      if (isRetried) {
        retries--;
        await env.scheduler.sleep(RETRY_MS);
      }
      waitedMs = env.clock.monotonicMs() - startMs;
    }
    return spans.map((span) => sizes.get(span));
  }

  async measure(spans: readonly Span[], waitedMs?: number): Promise<readonly SpanMeasure[]> {
    const measures: SpanMeasure[] = [];
    for (let at = 0; at < spans.length; at += SPANS_AT_ONCE.value)
      measures.push(
        ...(await this.#measureSome({
          spans: spans.slice(at, at + SPANS_AT_ONCE.value),
          waitedMs,
        })),
      );
    return measures;
  }

  async #measureSome(request: MeasureRequest): Promise<readonly SpanMeasure[]> {
    const { spans } = request;
    const leaders = this.#leadersOf(spans);
    const replies = await this.#ports.transport.askAll(leaders, MESSAGES.placementMeasure, request);
    const partsByStart = spans.map(() => new Map<Key, LedPart>());
    for (const [i, leader] of leaders.entries()) {
      for (const part of replies[i] ?? [])
        partsByStart[part.spanNumber]?.set(part.start, { part, leader });
    }
    return spans.map((span, i) => measureOf(span, partsByStart[i] ?? new Map()));
  }

  /** Returns the leaders of the spans' ranges, or all nodes that are up if the local replicas do not tell. */
  #leadersOf(spans: readonly Span[]): readonly NodeId[] {
    const { store, kv } = this.#ports;
    const up = kv.nodes().flatMap(({ nodeId, isUp }) => (isUp ? nodeId : []));
    const leaders = new Set<NodeId | undefined>();
    for (const span of spans) {
      if (!this.#isHere(span)) return up;
      for (const { raft } of store.groupsIn(span)) leaders.add(raft.leader);
    }
    return leaders.has(undefined) ? up : up.filter((node) => leaders.has(node));
  }

  async sizeOf(span: Span): Promise<number> {
    const { store, kv, signal } = this.#ports;
    if (this.#isHere(span)) return store.sizeOf(span);
    let bytes = 0;
    for (const range of await kv.listRanges(span, signal)) {
      const part = intersectSpans(range, span) ?? span;
      const isWhole = part.start === range.start && part.end === range.end;
      bytes += isWhole ? range.sizeBytes : await this.#sizeAt(range.leader, part);
    }
    return bytes;
  }

  #isHere({ start, end }: Span): boolean {
    for (let at = start; at < end;) {
      const group = this.#ports.store.groupAt(at);
      if (group?.hasData !== true) return false;
      at = group.state.descriptor.end;
    }
    return true;
  }

  async #sizeAt(leader: NodeId | undefined, part: Span): Promise<number> {
    const bytes =
      leader === undefined
        ? undefined
        : await this.#ports.transport.ask(leader, MESSAGES.placementSize, part);
    if (bytes === undefined)
      throw new KvError('unavailable', 'could not get the size of a range from its leader');
    return bytes;
  }
}

/**
 * Adds up the parts from the start of the span to its end. During a split, the leaders may report overlapping parts.
 */
function measureOf(span: Span, partsByStart: ReadonlyMap<Key, LedPart>): SpanMeasure {
  const ranges = Array.from(partsByStart.values(), ({ part, leader }) => ({
    id: part.range,
    leader,
  }));
  let size: SpanMeasure['size'] = NO_LIVE_ROWS;
  for (let at = span.start; at < span.end;) {
    const { part } = partsByStart.get(at) ?? {};
    if (part === undefined) return { size: 'unavailable', ranges };
    size = addSizes(size, part.size ?? 'pending');
    at = part.end;
  }
  return { size, ranges };
}
