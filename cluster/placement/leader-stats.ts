/**
 * Traffic statistics that a leader collects for its range. Leader placement (`leader-manager.ts`) uses the number of
 * requests per gateway and the age of the leadership. Load-based splitting (`led-range-tracker.ts`) uses a sample of
 * the accessed keys. This code runs for every request, so it only counts and never reads the clock. The consumers of
 * the counts measure time.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Span } from '../../base/span.ts';
import type { RangeRequest, Write } from '../protocol/requests.ts';
import { isOnlyParticipant } from '../protocol/requests.ts';
import { KeySamples } from './key-samples.ts';
import type { Traffic } from './split-choice.ts';
import { REQUEST_TRAITS } from '../protocol/request-traits.ts';
import { CommitPartners } from './commit-partners.ts';
import { threshold } from '../../base/thresholds.ts';

export interface RequestCounts {
  /** Number of requests per gateway node. */
  readonly requests: ReadonlyMap<NodeId, number>;
  /** Number of requests that had to be replicated to a majority. */
  readonly commits: number;
  /** Number of commits that also involve other ranges. */
  readonly shared: number;
}

/**
 * Commits that write more rows are not sampled. A second commit phase adds little to their cost, so they should not
 * influence the split key.
 */
const SAMPLED_ROWS_MAX = threshold('leader-stats.SAMPLED_ROWS_MAX', 100, 2);

const NO_COUNTS: RequestCounts = { requests: new Map(), commits: 0, shared: 0 };

/** Fewer requests allow no conclusions. */
export const REQUESTS_MIN = 10;

export function countOf({ requests }: Pick<RequestCounts, 'requests'>): number {
  let count = 0;
  for (const times of requests.values()) count += times;
  return count;
}

/** Returns the node through which two thirds of the requests arrived, if there is one. */
export function mainGatewayIn(counts: RequestCounts): NodeId | undefined {
  const total = countOf(counts);
  if (total < REQUESTS_MIN) return undefined;
  return counts.requests.entries().find(([, times]) => times * 3 >= total * 2)?.[0];
}

export class LeaderStats {
  /** Monotonic time at which leader placement first saw this leadership. */
  sinceMs: number | undefined;
  /** Counts of the last complete period. */
  last: RequestCounts | undefined;
  /** Number of consecutive periods in which another node would have been clearly closer to the clients. */
  fartherCount = 0;
  /** The main gateway of the last poll, and for how many polls it has been that (gateway-moves.ts). */
  gateway: NodeId | undefined;
  gatewayPolls = 0;
  /** Number of commits that this leader has proposed. */
  proposed = 0;
  /** Size of the keys and values that this leader has proposed or staged, before compression. */
  writtenBytes = 0;
  readonly partners = new CommitPartners();
  #requests = new Map<NodeId, number>();
  #commits = 0;
  #shared = 0;
  /** The period's counts at the last call of `takeRecent`. */
  #taken: RequestCounts = NO_COUNTS;
  #rounds = 0;
  readonly #readKeys = new KeySamples();
  readonly #commitKeys = new KeySamples();

  /** Counts a request if a client typically waits for it. Background requests, such as resolves, are ignored. */
  note(from: NodeId, request: RangeRequest): void {
    const { role } = REQUEST_TRAITS[request.kind];
    if (request.kind === 'stage') this.writtenBytes += request.chunk.length;
    if (role === 'other') return;
    if (role === 'commit') this.#commits++;
    if (request.kind === 'prepare') {
      if (!isOnlyParticipant(request)) this.#shared++;
      if (request.participants) this.partners.note(request.span, request.participants);
    } else if (request.kind === 'get' || request.kind === 'lock') {
      if (this.#readKeys.isDue())
        this.#readKeys.note(request.keys.slice(0, SAMPLED_ROWS_MAX.value));
    } else if (request.kind === 'scan' && this.#readKeys.isDue()) {
      this.#readKeys.note([], [request.span]);
    }
    // The leader reads a sequence on behalf of the node that has asked for a number.
    const gateway = request.kind === 'get' ? (request.voter?.node ?? from) : from;
    this.#requests.set(gateway, (this.#requests.get(gateway) ?? 0) + 1);
  }

  /**
   * Counts an opening round that a read of the range has waited for. The gateway's replica serves that read, so the
   * round is the only sign of it. Otherwise a range that is busy with reads would seem cold, and would be merged.
   */
  noteRound(from: NodeId): void {
    this.#rounds++;
    this.#requests.set(from, (this.#requests.get(from) ?? 0) + 1);
  }

  /** Returns the number of rounds since the last call. */
  takeRounds(): number {
    const rounds = this.#rounds;
    this.#rounds = 0;
    return rounds;
  }

  /**
   * Counts and samples a commit. Called when the commit is proposed, because a row program's keys are not known
   * earlier.
   */
  noteCommit(writes: readonly Write[], reads: readonly Span[]): void {
    this.proposed++;
    for (let i = 0; i < writes.length; i++) {
      const { key, value } = writes[i] as Write;
      this.writtenBytes += key.length + (value?.length ?? 0);
    }
    const isSmall =
      writes.length <= SAMPLED_ROWS_MAX.value && reads.length <= 10 * SAMPLED_ROWS_MAX.value;
    if (!isSmall || !this.#commitKeys.isDue()) return;
    const keys = writes.map(({ key }) => key);
    this.#commitKeys.note(keys, reads);
  }

  /** Returns the key samples collected since the last call. */
  takeTraffic(): Traffic {
    return { reads: this.#readKeys.take(), commits: this.#commitKeys.take() };
  }

  /** Returns the counts since the last call, within the current period. */
  takeRecent(): RequestCounts {
    const { requests, commits, shared } = this.#taken;
    this.#taken = {
      requests: new Map(this.#requests),
      commits: this.#commits,
      shared: this.#shared,
    };
    const recent = this.#requests
      .entries()
      .map(([node, times]) => [node, times - (requests.get(node) ?? 0)] as const);
    return {
      requests: new Map(recent),
      commits: this.#commits - commits,
      shared: this.#shared - shared,
    };
  }

  /** Saves the current counts in `last` and starts a new period. */
  endPeriod(): void {
    this.last = { requests: this.#requests, commits: this.#commits, shared: this.#shared };
    this.#requests = new Map();
    this.#taken = NO_COUNTS;
    this.#commits = 0;
    this.#shared = 0;
  }
}
