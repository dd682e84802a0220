/**
 * Estimates the size of a span. It uses the local store if this node has replicas of the whole span, and otherwise asks
 * the leaders of the span's ranges.
 */
import type { NodeId } from '../../src/base/ids.ts';
import type { Span } from '../../src/base/span.ts';
import { intersectSpans } from '../../src/base/span.ts';
import type { KvClient } from '../../src/base/kv/kv-client.ts';
import { KvError } from '../../src/base/kv/kv-errors.ts';
import type { Store } from '../store/store.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { Transport } from '../transport/transport.ts';
export interface SizePorts {
  readonly transport: Transport;
  readonly store: Store;
  readonly kv: Pick<KvClient, 'listRanges'>;
  readonly signal: AbortSignal;
}

export class SpanSizes {
  readonly #ports: SizePorts;
  constructor(ports: SizePorts) {
    this.#ports = ports;
    ports.transport.register(MESSAGES.placementSize, (span) => ports.store.sizeOf(span));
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
