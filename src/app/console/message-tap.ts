/**
 * Samples the Raft messages that a node sends for the ranges being viewed in the console. The tap listens for only a
 * few seconds after each request. It needs no timer: the first message after the deadline removes it. It keeps only a
 * sample of each kind of message to each peer, so that a busy range costs no more than an idle one.
 */
import type { NodeId, RangeId } from '../../../base/ids.ts';
import type { Clock } from '../../../base/env/env.ts';
import { decodeMessage } from '../../../cluster/raft/codec.ts';
import type { Message } from '../../../cluster/raft/messages.ts';
import type { Transport } from '../../../cluster/transport/transport.ts';
import type { NodeReport } from './cluster-snapshot.ts';

type Sent = Omit<NodeReport['messages'][number], 'ageMs'> & { readonly sentMs: number };

interface Tapped {
  untilMs: number;
  /** For each peer and message kind, the earliest time at which the next message is sampled. */
  readonly nextMs: Map<number, number>;
}

const LISTEN_MS = 3000;
const KEPT_MS = 2000;
const HEARTBEATS_APART_MS = 500;
const OTHERS_APART_MS = 100;
/** Maximum number of tapped ranges, across all viewers. */
const RANGES_MAX = 32;

export class MessageTap {
  readonly #transport: Pick<Transport, 'watchRaft'>;
  readonly #clock: Clock;
  readonly #ranges = new Map<number, Tapped>();
  #sent: Sent[] = [];
  #untilMs = 0;
  #stop: (() => void) | undefined;

  constructor(transport: Pick<Transport, 'watchRaft'>, clock: Clock) {
    this.#transport = transport;
    this.#clock = clock;
  }

  /** Returns the recently sent messages of these ranges, and starts or extends listening to them. */
  look(ranges: readonly number[]): NodeReport['messages'] {
    const now = this.#clock.monotonicMs();
    this.#untilMs = now + LISTEN_MS;
    for (const [range, { untilMs }] of this.#ranges) if (untilMs < now) this.#ranges.delete(range);
    for (const range of ranges) {
      const tapped = this.#ranges.get(range) ?? { untilMs: 0, nextMs: new Map<number, number>() };
      tapped.untilMs = this.#untilMs;
      if (this.#ranges.size < RANGES_MAX) this.#ranges.set(range, tapped);
    }
    this.#stop ??= this.#transport.watchRaft((to, range, bytes) => this.#onSent(to, range, bytes));
    this.#sent = this.#sent.filter(({ sentMs }) => now - sentMs <= KEPT_MS);
    return this.#sent
      .filter(({ range }) => ranges.includes(range))
      .map(({ sentMs, ...message }) => ({ ...message, ageMs: Math.round(now - sentMs) }));
  }

  #onSent(to: NodeId, range: RangeId, bytes: Uint8Array): void {
    const now = this.#clock.monotonicMs();
    if (now > this.#untilMs) {
      this.#end();
      return;
    }
    const nextMs = this.#ranges.get(range)?.nextMs;
    // The first byte of an encoded message is its kind.
    const stream = to * 256 + (bytes[0] ?? 0);
    if (nextMs === undefined || now < (nextMs.get(stream) ?? 0)) return;
    const message = decodeMessage(bytes);
    const { from, kind, term } = message;
    const isBeat = kind === 'heartbeat' || kind === 'heartbeatReply';
    nextMs.set(stream, now + (isBeat ? HEARTBEATS_APART_MS : OTHERS_APART_MS));
    const id = `${from}>${to} ${range} ${kind} ${Math.round(now)}`;
    this.#sent.push({
      id,
      range,
      from,
      to,
      kind,
      term,
      words: describeMessage(message),
      sentMs: now,
    });
  }

  #end(): void {
    this.#stop?.();
    this.#stop = undefined;
    this.#ranges.clear();
    this.#sent = [];
  }
}

export function describeMessage(message: Message): string {
  switch (message.kind) {
    case 'append': {
      const { prevIndex, entries } = message;
      if (entries.length === 0) return `probe at ${prevIndex}`;
      if (entries.length === 1) return `entry ${prevIndex + 1}`;
      return `entries ${prevIndex + 1} to ${prevIndex + entries.length}`;
    }
    case 'appendReply':
      return `${message.isOk ? 'ack' : 'reject'} ${message.index}`;
    case 'heartbeat':
      return `commit index ${message.commit}`;
    case 'voteReply':
    case 'prevoteReply':
      return message.isGranted ? 'yes' : 'no';
    default:
      return '';
  }
}
