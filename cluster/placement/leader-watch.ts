/**
 * What a leader notes of its range while it leads, for who decides whether another should (leader-keeper.ts): since when it
 * leads, and through which nodes the requests come; and for who splits it (own-ranges.ts), a sample of their keys. Every
 * request passes here, so that it is only counted: time is the affair of who takes the counts now and then.
 */
import type { NodeId } from '../../src/base/ids.ts';
import type { Span } from '../../src/base/span.ts';
import type { RangeRequest, Write } from '../protocol/requests.ts';
import { KeySamples } from './key-samples.ts';
import type { Traffic } from './split-choice.ts';

export interface RequestCounts {
  /** By the node through which they came. */
  readonly requests: ReadonlyMap<NodeId, number>;
  /** Those of them that a majority had to write down. */
  readonly commits: number;
  /** Those of the commits that have other participants. */
  readonly shared: number;
}

/** A commit of more rows says nothing of where to split: a second phase is little to it. */
const SAMPLED_ROWS_MAX = 100;

export class LeaderWatch {
  /** Monotonic: the first look since it leads. */
  sinceMs: number | undefined;
  /** Of the last whole period. */
  last: RequestCounts | undefined;
  /** Periods in a row in which another would have been clearly nearer. */
  fartherCount = 0;
  /** Commits that it has proposed. */
  proposed = 0;
  #requests = new Map<NodeId, number>();
  #commits = 0;
  #shared = 0;
  readonly #readKeys = new KeySamples();
  readonly #commitKeys = new KeySamples();

  /** A request for which a client waits, most often; what follows after the answer is left out. */
  note(from: NodeId, request: RangeRequest): void {
    switch (request.kind) {
      case 'prepare':
        if (!request.onePhase) this.#shared++;
        this.#commits++;
        break;
      case 'run':
        this.#commits++;
        break;
      case 'get':
      case 'lock':
        if (this.#readKeys.isDue()) this.#readKeys.note(request.keys.slice(0, SAMPLED_ROWS_MAX));
        break;
      case 'scan':
        if (this.#readKeys.isDue()) this.#readKeys.note([], [request.span]);
        break;
      case 'revalidate':
        break;
      default:
        return;
    }
    this.#requests.set(from, (this.#requests.get(from) ?? 0) + 1);
  }

  /** When it is proposed: only then are the rows of a program known. */
  noteCommit(writes: readonly Write[], reads: readonly Span[]): void {
    this.proposed++;
    const isSmall = writes.length <= SAMPLED_ROWS_MAX && reads.length <= 10 * SAMPLED_ROWS_MAX;
    if (!isSmall || !this.#commitKeys.isDue()) return;
    const keys = writes.map(({ key }) => key);
    this.#commitKeys.note(keys, reads);
  }

  /** Since the last time. */
  takeTraffic(): Traffic {
    return { reads: this.#readKeys.take(), commits: this.#commitKeys.take() };
  }

  /** A period has ended, and the next begins. */
  endPeriod(): void {
    this.last = { requests: this.#requests, commits: this.#commits, shared: this.#shared };
    this.#requests = new Map();
    this.#commits = 0;
    this.#shared = 0;
  }
}
