/**
 * The gateway's side of a change feed. It pulls from the leaders, sorts their changes into commit order, and releases
 * those at or below the frontier. All participants of a transaction use one commit timestamp, so that yields whole
 * transactions.
 *
 * The reader does no routing. It asks a node for the spans that the node last answered for, and all nodes for the rest.
 * At most one pull to each node is outstanding. Rows keep their references to large values (whole-feed.ts).
 */
import { bulkSizes } from '../../base/bulk-sizes.ts';
import { Cancellation } from '../../base/cancellation.ts';
import { SortedSpool } from '../../base/collections/sorted-spool.ts';
import type { Env } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { FeedStatus } from '../../base/kv/feed-status.ts';
import type { FeedBatch, FeedOptions, KvFeed } from '../../base/kv/kv-feed.ts';
import { LongWork } from '../../base/long-work.ts';
import type { ScratchFiles } from '../../base/scratch.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../base/span.ts';
import { run } from '../../base/steps.ts';
import {
  maxTimestamp,
  minTimestamp,
  TICKS_PER_MS,
  TS_ZERO,
  type Timestamp,
} from '../../base/timestamp.ts';
import { yieldToForeground } from '../../base/run-queue.ts';
import { readTimestamp, timestampBytes } from '../../storage/mvcc/mvcc-key.ts';
import type { FeedPull, FeedAnswer, FeedSection, PulledSpan } from '../protocol/bodies/feeds.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { Transport } from '../transport/transport.ts';
import { decodeRuns, IN_COMMIT_ORDER, SectionReader, type ChangeRun } from './change-runs.ts';
import { Frontier } from './frontier.ts';
import { threshold } from '../../base/thresholds.ts';

export interface FeedReaderPorts {
  readonly env: Pick<Env, 'clock' | 'scheduler'>;
  readonly self: NodeId;
  readonly transport: Pick<Transport, 'ask' | 'peersUp'>;
  readonly scratch: ScratchFiles | undefined;
}

interface Pull {
  readonly cancellation: Cancellation;
  /** The lowest timestamp of the spans that the node is expected to lead, or else of all pulled spans. */
  readonly lowest: Timestamp;
  readonly closeAt: Timestamp;
  /** `Frontier.orphanings` when the pull was sent. */
  readonly orphanings: number;
}

/** The state of the exchange with one node. */
interface Link {
  /** Stays set until the answer has been recorded. */
  pull: Pull | undefined;
  answer: FeedAnswer | undefined;
  /** When the last answer arrived, and how long to wait after it. */
  answeredMs: number;
  pauseMs: number;
}

/** A part of a section up to the key `end`, whose changes at or below `known` were received earlier. */
interface Overlap {
  readonly section: FeedSection;
  readonly end: Key;
  readonly known: Timestamp;
}

/** The interval at which a feed that is not prompt pulls. Closed timestamps advance at the same rate. */
const POLL_MS = 500;
/** The interval while the leader of some span is unknown, or a transaction is being recovered. */
const SEARCH_MS = 100;
/** A span that has not advanced for this long is pulled from all nodes, because its leader may have been deposed. */
const DOUBT_MS = 1500;
/** The least pause after an answer that brought nothing. */
const RETRY_MS = 5;
const STALLED_MS = 5000;
/** With this many bytes waiting, only the spans that hold the feed back are pulled. */
const READ_AHEAD_BYTES = threshold('feed-reader.READ_AHEAD_BYTES', 2 * 2 ** 30, 2000);
const NO_ANSWER: FeedAnswer = { sections: [], hasMore: false };

export class FeedReader implements KvFeed {
  readonly #ports: FeedReaderPorts;
  readonly #options: FeedOptions;
  readonly #frontier: Frontier;
  readonly #spool: SortedSpool<ChangeRun>;
  readonly #links = new Map<NodeId, Link>();
  readonly #work: LongWork;
  readonly #onClose: (() => void) | undefined;
  #spooledBytes = 0;
  #resolved: Timestamp;
  /** The timestamp to close: that of the newest change, or of `resolveSoon`. Both are published (FEED-3). */
  #newest = TS_ZERO;
  #waitingSinceMs: number | undefined;
  #wake: (() => void) | undefined;
  #error: Error | undefined;

  constructor(ports: FeedReaderPorts, options: FeedOptions, onClose?: () => void) {
    this.#onClose = onClose;
    this.#ports = ports;
    this.#options = options;
    this.#work = new LongWork(ports.env);
    this.#frontier = new Frontier(options.spans, options.after, ports.env.clock.monotonicMs());
    const memoryBytes = bulkSizes.feedSpoolBytes.value;
    this.#spool = new SortedSpool(IN_COMMIT_ORDER, { scratch: ports.scratch, memoryBytes });
    this.#resolved = options.after;
    if (options.signal.aborted) this.close();
    else options.signal.addEventListener('abort', this.close);
  }

  async next(): Promise<FeedBatch> {
    this.#waitingSinceMs = this.#ports.env.clock.monotonicMs();
    try {
      for (;;) {
        // Pulls from this node's own memtables would otherwise never let the event loop run.
        await run(this.#work.yieldNow());
        await this.#recordAnswers();
        this.#checkOpen();
        // Pull even while there is a backlog to deliver, so that new changes are fetched before they leave memory.
        const pauseMs = this.#pull();
        if (this.#frontier.lowest > this.#resolved) return await this.#release();
        await this.#wait(pauseMs);
      }
    } catch (error) {
      this.#fail(error as Error);
      throw this.#error ?? error;
    } finally {
      this.#waitingSinceMs = undefined;
    }
  }

  resolveSoon(ts: Timestamp): void {
    if (ts <= this.#newest) return;
    this.#newest = ts;
    this.#wake?.();
  }

  stalledAt(): Span | undefined {
    const now = this.#ports.env.clock.monotonicMs();
    if (now - (this.#waitingSinceMs ?? now) < STALLED_MS) return undefined;
    const { pieces, lowest } = this.#frontier;
    const piece = pieces.find(({ ts }) => ts === lowest);
    return piece && { start: piece.start, end: piece.end };
  }

  status(now: Timestamp): Omit<FeedStatus, 'purpose'> {
    return {
      lagMs: Math.max(0, Math.round((now - this.#resolved) / TICKS_PER_MS)),
      backlogBytes: this.#spooledBytes,
      isStalled: this.stalledAt() !== undefined,
    };
  }

  readonly close = (): void => this.#fail(new KvError('cancelled', 'the feed was closed'));

  #fail(error: Error): void {
    if (this.#error !== undefined) return;
    this.#error = error;
    this.#options.signal.removeEventListener('abort', this.close);
    for (const { pull } of this.#links.values()) pull?.cancellation.cancel();
    this.#links.clear();
    this.#spool.close();
    this.#onClose?.();
    this.#wake?.();
  }

  #checkOpen(): void {
    if (this.#error !== undefined) throw this.#error;
  }

  async #release(): Promise<FeedBatch> {
    const { lowest } = this.#frontier;
    const end = timestampBytes(lowest + 1) as Key;
    const { items: runs, nextKey } = await this.#spool.take(end, bulkSizes.feedBatchBytes.value);
    this.#checkOpen();
    for (const { bytes } of runs) this.#spooledBytes -= bytes.length;
    const changes = decodeRuns(runs);
    // FEED-5: a timestamp is resolved only with its last change, so a consumer never resumes inside a transaction or
    // between two that are tied.
    const firstLeft = nextKey === undefined ? lowest + 1 : readTimestamp(nextKey, 0);
    this.#resolved = (firstLeft - 1) as Timestamp;
    const last = changes.at(-1);
    if (last === undefined || last.ts <= this.#resolved)
      return { changes, resolved: this.#resolved };
    reached('feed: a transaction continued in the next batch');
    return { changes, resolved: isBroken('FEED-5') ? last.ts : this.#resolved };
  }

  /** Waits for an answer, or at most `pauseMs`. */
  async #wait(pauseMs: number): Promise<void> {
    for (const { answer } of this.#links.values()) if (answer !== undefined) return;
    await new Promise<void>((resolve) => {
      const timer = this.#ports.env.scheduler.after(pauseMs, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
    this.#wake = undefined;
  }

  /** Sends the pulls that are due, and returns the time until the next one may be. */
  #pull(): number {
    const { env, self, transport } = this.#ports;
    const now = env.clock.monotonicMs();
    const nodes = [self, ...transport.peersUp()];
    const isSearching = this.#frontier.pieces.some(({ node }) => !nodes.includes(node as NodeId));
    let pauseMs = isSearching ? SEARCH_MS : POLL_MS;
    for (const node of nodes) {
      const link = this.#linkTo(node);
      if (link.answer !== undefined || (link.pull !== undefined && !this.#isOutdated(link.pull)))
        continue;
      const leftMs =
        link.answeredMs + Math.min(link.pauseMs, isSearching ? SEARCH_MS : Infinity) - now;
      if (leftMs > 0) pauseMs = Math.min(pauseMs, leftMs);
      else this.#send(node, link, this.#spansFor(node, nodes, now));
    }
    return Math.ceil(pauseMs);
  }

  #linkTo(node: NodeId): Link {
    let link = this.#links.get(node);
    if (link === undefined) {
      link = { pull: undefined, answer: undefined, answeredMs: -Infinity, pauseMs: 0 };
      this.#links.set(node, link);
    }
    return link;
  }

  /** Whether a held pull must be replaced, because its spans now have to be closed or other spans need a leader. */
  #isOutdated({ lowest, closeAt, orphanings }: Pull): boolean {
    if (this.#options.isPrompt !== true) return false;
    return (closeAt <= lowest && this.#newest > lowest) || orphanings !== this.#frontier.orphanings;
  }

  #spansFor(to: NodeId, live: readonly NodeId[], now: number): PulledSpan[] {
    const { pieces, lowest } = this.#frontier;
    const isFull = this.#spooledBytes >= READ_AHEAD_BYTES.value;
    if (isFull && lowest > this.#resolved) return [];
    const spans: PulledSpan[] = [];
    const doubtMs = DOUBT_MS + this.#pollMs - POLL_MS;
    for (const { start, end, ts, node, sinceMs } of pieces) {
      if (isFull && ts > lowest) continue;
      const isInDoubt = node === undefined || !live.includes(node) || now - sinceMs > doubtMs;
      if (node === to || isInDoubt) spans.push({ start, end, after: ts, isExpected: node === to });
    }
    return spans;
  }

  #send(node: NodeId, link: Link, spans: readonly PulledSpan[]): void {
    link.pull?.cancellation.cancel();
    link.pull = undefined;
    if (spans.length === 0) return;
    const { wantsOld = false, wantsFences = false, isPrompt = false } = this.#options;
    const closeAt = isPrompt ? this.#newest : TS_ZERO;
    const expected = spans.filter(({ isExpected }) => isExpected);
    const lowest = (expected.length > 0 ? expected : spans)
      .map(({ after }) => after)
      .reduce(minTimestamp);
    const cancellation = new Cancellation();
    const pull = { cancellation, lowest, closeAt, orphanings: this.#frontier.orphanings };
    link.pull = pull;
    const body: FeedPull = {
      spans,
      wantsOld,
      keepsReferences: true,
      mayHold: isPrompt,
      closeAt,
      ...(wantsFences && { wantsFences }),
    };
    this.#ports.transport.ask(node, MESSAGES.feedPull, body, { cancellation }).then(
      (answer) => {
        if (link.pull !== pull) return;
        link.answer = answer ?? NO_ANSWER;
        link.answeredMs = this.#ports.env.clock.monotonicMs();
        link.pauseMs = this.#pauseAfter(answer);
        this.#wake?.();
      },
      (error: unknown) => this.#fail(error as Error),
    );
  }

  #pauseAfter(answer: FeedAnswer | undefined): number {
    if (answer === undefined) return SEARCH_MS;
    if (answer.hasMore) return 0;
    if (this.#options.isPrompt === true) return this.#options.paceMs ?? 0;
    return answer.isRecovering === true ? SEARCH_MS : this.#pollMs;
  }

  get #pollMs(): number {
    return this.#options.pollMs?.() ?? POLL_MS;
  }

  async #recordAnswers(): Promise<void> {
    for (const [node, link] of this.#links) {
      const { answer } = link;
      if (answer === undefined) continue;
      link.answer = undefined;
      link.pull = undefined;
      const overlaps = this.#advance(node, link, answer);
      if (answer.hasMore && node !== this.#ports.self) {
        // The leader reads its next page while this one is sorted.
        this.#checkOpen();
        this.#pull();
        await yieldToForeground(this.#ports.env.scheduler);
      }
      await this.#spool.add(this.#runsOf(overlaps));
    }
  }

  /** Advances the frontier, and returns the parts of the answer that have changes. */
  #advance(from: NodeId, link: Link, { sections }: FeedAnswer): Overlap[] {
    const overlaps: Overlap[] = [];
    const now = this.#ports.env.clock.monotonicMs();
    const hasRisen = this.#frontier.advance(from, sections, now, (section, end, known) => {
      if (known < (section.threshold ?? TS_ZERO)) {
        throw new KvError('too_old', 'changes that the feed needs have been garbage collected');
      }
      if (section.changes !== undefined) overlaps.push({ section, end, known });
    });
    if (!hasRisen) link.pauseMs = Math.max(link.pauseMs, RETRY_MS);
    return overlaps;
  }

  /** Returns the changes that no other answer has brought. */
  #runsOf(overlaps: readonly Overlap[]): ChangeRun[] {
    const { isByRank = false } = this.#options;
    const runs: ChangeRun[] = [];
    let reading: SectionReader | undefined;
    for (const { section, end, known } of overlaps) {
      if (reading?.section !== section) reading = new SectionReader(section, isByRank);
      reading.takeRuns(end, known, runs);
    }
    for (const { ts, bytes } of runs) {
      this.#spooledBytes += bytes.length;
      this.#newest = maxTimestamp(this.#newest, ts);
    }
    return runs;
  }
}
