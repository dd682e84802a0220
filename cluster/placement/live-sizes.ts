/**
 * Measures the live rows of spans in the ranges that this node leads. A measurement is cached until its span is
 * written.
 *
 * The work is bounded in three ways. One span is measured at a time, in short steps. A request is answered at a
 * deadline, and starts no measurement after it. Repeated measurements draw on a budget that refills slowly, and beyond
 * it the outdated numbers are returned as estimates. The oldest are renewed first.
 */
import type { Env, Timer } from '../../base/env/env.ts';
import type { LiveSize } from '../../base/span-measure.ts';
import { LongWork } from '../../base/long-work.ts';
import type { Span } from '../../base/span.ts';
import { intersectSpans, keyAfter, spanCovers, spansOverlap } from '../../base/span.ts';
import { run } from '../../base/steps.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_MAX } from '../../base/timestamp.ts';
import { ignoreDamagedEntry } from '../../storage/engine/engine.ts';
import type { MvccScanOptions, MvccScanResult, ScanRow } from '../../storage/mvcc/mvcc-types.ts';
import { liveSizeOf } from '../../storage/mvcc/scan/live-size.ts';
import type { MeasuredPart, MeasureRequest } from '../protocol/bodies/placement.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { Store } from '../store/store.ts';
import { wholeSize } from '../../base/kv/value-references.ts';
import { threshold } from '../../base/thresholds.ts';

/** The cache is cleared when it has this many measurements. */
const CACHED_MAX = threshold('live-sizes.CACHED_MAX', 200_000, 2);
/** Sorts before any time, and unlike `-Infinity` can be subtracted from itself. */
const NEVER_MS = -Number.MAX_SAFE_INTEGER;
const REQUEST_MAX_MS = 600;
/** Work is counted in rows. Every request may do `FREE_WORK`, and takes the rest from the budget. */
const FREE_WORK = 50_000;
const BUDGET_MAX = 500_000;
const BUDGET_PER_MS = 20;
const WORK_PER_SCAN = 100;
/** The size of a read that runs past the end of a span, so that one read can serve many small tables. */
const READ_AHEAD_ROWS = threshold('live-sizes.READ_AHEAD_ROWS', 600, 2);
const READ_AHEAD_BYTES = threshold('live-sizes.READ_AHEAD_BYTES', 64 << 10, 100);
/** How long a request waits for writes that may already have been acknowledged to be applied. */
const SETTLE_MAX_MS = 200;
const SETTLE_STEP_MS = 4;

/** A state of a range. Every later write has a higher log index, and a timestamp above `closedTs`. */
interface Version {
  readonly descriptor: RangeDescriptor;
  /** Undefined if a large transaction may be partly applied. */
  readonly index: number | undefined;
  readonly closedTs: Timestamp;
}

interface Measurement {
  readonly size: LiveSize;
  readonly atMs: number;
  version: Version;
}

/** The part of a requested span that lies in one range. */
interface Part extends Span {
  readonly spanNumber: number;
  readonly group: RaftGroup;
  readonly descriptor: RangeDescriptor;
  readonly name: string;
}

/** The measurements that one request needs. */
interface Renewal {
  readonly due: Set<Part>;
  /** The parts that turned out to be unreadable. */
  readonly lost: Set<Part>;
  /** True once the request's deadline has passed. */
  isLate: boolean;
}

/** All rows of a span at one version of its range. */
interface ReadAhead extends Span {
  readonly rows: readonly ScanRow[];
  readonly version: Version;
}

export class LiveSizes {
  readonly #env: Env;
  readonly #store: Store;
  readonly #longWork: LongWork;
  readonly #cache = new Map<string, Measurement>();
  /** The parts that one short read did not cover. They wait until the small ones have been measured. */
  readonly #large = new Set<string>();
  #lastRenewal: Promise<unknown> = Promise.resolve();
  #budget = BUDGET_MAX;
  #refilledMs = 0;
  #readAhead: ReadAhead | undefined;

  constructor({ env, store }: { readonly env: Env; readonly store: Store }) {
    this.#env = env;
    this.#store = store;
    this.#longWork = new LongWork(env);
  }

  async measure({ spans, waitedMs }: MeasureRequest): Promise<readonly MeasuredPart[]> {
    const askedMs = this.#env.clock.monotonicMs() - (waitedMs ?? 0);
    const parts: Part[] = [];
    for (const [spanNumber, span] of spans.entries()) {
      parts.push(...this.#partsOf(span, spanNumber));
      await this.#yieldIfDue();
    }
    await this.#settle([...new Set(parts.map(({ group }) => group))]);
    const renewal: Renewal = { due: new Set(), lost: new Set(), isLate: false };
    const changed = new Set<Part>();
    for (const part of parts) {
      if (!this.#isCurrent(part)) {
        // A caller that asks again accepts what it had measured before, or it might wait forever for a busy table.
        const isAccepted = (waitedMs ?? 0) > 0 && this.#timeOf(part) >= askedMs;
        (isAccepted ? changed : renewal.due).add(part);
      }
      await this.#yieldIfDue();
    }
    if (renewal.due.size > 0) await this.#renewUntilDeadline(renewal);
    const { due, lost, isLate } = renewal;
    return parts
      .filter((part) => !lost.has(part))
      .map((part) => {
        const { spanNumber, start, end, group, descriptor } = part;
        const isPending = isLate && waitedMs !== undefined && due.has(part);
        const size = isPending ? undefined : this.#cache.get(part.name)?.size;
        const isOutdated = due.has(part) || changed.has(part) || hasStagedIn(group, part);
        const range = descriptor.rangeId;
        return {
          spanNumber,
          start,
          end,
          range,
          size: size && isOutdated ? { ...size, isExact: false } : size,
        };
      });
  }

  async #renewUntilDeadline(renewal: Renewal): Promise<void> {
    const done = this.#lastRenewal.then(() => this.#renew(renewal));
    this.#lastRenewal = done.catch(() => undefined);
    let timer: Timer | undefined;
    const late = new Promise<void>((resolve) => {
      timer = this.#env.scheduler.after(REQUEST_MAX_MS, () => {
        renewal.isLate = true;
        resolve();
      });
    });
    await Promise.race([done, late]).finally(() => timer?.cancel());
  }

  #timeOf({ name }: Part): number {
    return this.#cache.get(name)?.atMs ?? NEVER_MS;
  }

  #partsOf(span: Span, spanNumber: number): Part[] {
    return this.#store.groupsIn(span).flatMap((group) => {
      const { descriptor } = group.state;
      const part = intersectSpans(span, descriptor);
      if (part === undefined || !group.raft.isLeader || !group.hasData) return [];
      const { start, end } = part;
      return { start, end, spanNumber, group, descriptor, name: `${start.length} ${start}${end}` };
    });
  }

  /** Waits briefly until the ranges have applied their committed entries and resolved their prepared transactions. */
  async #settle(groups: readonly RaftGroup[]): Promise<void> {
    let waits = groups.map(({ raft: { commitIndex }, state }) => {
      const prepared = Array.from(state.prepared.values(), ({ attemptId }) => attemptId);
      return () =>
        state.appliedIndex < commitIndex || prepared.some((id) => state.prepared.has(id));
    });
    for (let ms = 0; ms < SETTLE_MAX_MS; ms += SETTLE_STEP_MS) {
      waits = waits.filter((isWaiting) => isWaiting());
      if (waits.length === 0) return;
      await this.#env.scheduler.sleep(SETTLE_STEP_MS);
    }
  }

  #isCurrent(part: Part): boolean {
    const known = this.#cache.get(part.name);
    const now = versionOf(part.group);
    if (known?.version.descriptor !== now.descriptor) return false;
    const { index, closedTs } = known.version;
    if (index !== undefined && index === now.index) {
      known.version = now;
      return true;
    }
    if (part.group.replica.host.mvcc.hasChangesInMemory(part, closedTs) !== false) return false;
    known.version = now;
    return true;
  }

  /** Measures as many of the due parts as the deadline and the budget allow. */
  async #renew(renewal: Renewal): Promise<void> {
    const { due, lost } = renewal;
    const atMs = this.#env.clock.monotonicMs();
    const refilled = this.#budget + (atMs - this.#refilledMs) * BUDGET_PER_MS;
    this.#budget = Math.min(BUDGET_MAX, Math.max(0, refilled)) + FREE_WORK;
    this.#refilledMs = atMs;
    if (Math.max(this.#cache.size, this.#large.size) >= CACHED_MAX.value) {
      this.#cache.clear();
      this.#large.clear();
    }
    const isLarge = ({ name }: Part): number => Number(this.#large.has(name));
    const queue = [...due].sort(
      (a, b) =>
        this.#timeOf(a) - this.#timeOf(b) ||
        isLarge(a) - isLarge(b) ||
        (a.start < b.start ? -1 : 1),
    );
    this.#readAhead = undefined;
    for (const part of queue) {
      if (renewal.isLate) break;
      const isRepeated = this.#cache.has(part.name);
      if (isRepeated && this.#budget <= 0) continue;
      // An earlier request may have measured the part in the meantime.
      if (!this.#isCurrent(part)) {
        const budget = this.#budget;
        const reading = this.#large.has(part.name)
          ? this.#readLarge(part)
          : this.#readSmall(part, part !== queue.at(-1));
        const found = await reading.catch(ignoreDamagedEntry);
        if (!isRepeated) this.#budget = budget;
        if (found === 'large') {
          this.#large.add(part.name);
          queue.push(part);
          continue;
        }
        if (found === undefined || !isReadable(part)) lost.add(part);
        else this.#cache.set(part.name, { ...found, atMs });
      }
      due.delete(part);
      await this.#yieldIfDue();
    }
    this.#readAhead = undefined;
  }

  async #readSmall(part: Part, hasNext: boolean): Promise<Omit<Measurement, 'atMs'> | 'large'> {
    const { group, descriptor, end } = part;
    const span = rowsSpanOf(part);
    let ahead = this.#readAhead;
    if (ahead?.version.descriptor !== descriptor || !spanCovers(ahead, span)) {
      const version = versionOf(group);
      const asked = { start: span.start, end: hasNext ? descriptor.end : end };
      const { rows, resume = asked.end } = await this.#scan(part, asked, {
        limitRows: READ_AHEAD_ROWS.value,
        limitBytes: READ_AHEAD_BYTES.value,
      });
      ahead = this.#readAhead = { start: span.start, end: resume, rows, version };
    }
    if (!spanCovers(ahead, span)) return 'large';
    return { size: sizeIn(ahead.rows, span), version: ahead.version };
  }

  async #readLarge(part: Part): Promise<Omit<Measurement, 'atMs'>> {
    const { mvcc } = part.group.replica.host;
    const version = versionOf(part.group);
    const size = await liveSizeOf(
      {
        scan: (asked, options) => this.#scan(part, asked, options),
        headBytes: (asked, precision) => mvcc.headBytes(asked, precision),
      },
      rowsSpanOf(part),
    );
    return { size, version };
  }

  /** Finds no rows once the replica has changed, because a snapshot may be replacing its data. */
  async #scan(part: Part, span: Span, options: MvccScanOptions): Promise<MvccScanResult> {
    await this.#yieldIfDue();
    if (!isReadable(part)) return { rows: [] };
    const found = await part.group.replica.host.mvcc.scan(span, TS_MAX, options);
    // A batch that ends early may have stepped over many deleted rows.
    const rows = found.resume === undefined ? found.rows.length : (options.limitRows ?? 0);
    this.#budget -= WORK_PER_SCAN + rows;
    return found;
  }

  async #yieldIfDue(): Promise<void> {
    await run(this.#longWork.yieldNow());
  }
}

/** Leaves out the start of the range, which is never a row key and may hold a schema fence. */
function rowsSpanOf({ start, end, descriptor }: Part): Span {
  return { start: start === descriptor.start ? keyAfter(start) : start, end };
}

function versionOf({ state }: RaftGroup): Version {
  const { descriptor, appliedIndex, staged, closed } = state;
  const index = staged.size > 0 ? undefined : appliedIndex;
  return { descriptor, index, closedTs: closed.at(appliedIndex) };
}

function isReadable({ group, descriptor }: Part): boolean {
  return group.hasData && group.raft.isLeader && group.state.descriptor === descriptor;
}

function hasStagedIn({ state }: RaftGroup, span: Span): boolean {
  return [...state.staged.values()].some(({ spans }) =>
    spans.some((each) => spansOverlap(each, span)),
  );
}

function sizeIn(rows: readonly ScanRow[], { start, end }: Span): LiveSize {
  let [count, bytes] = [0, 0];
  for (const { key, value } of rows) {
    if (key < start) continue;
    if (key >= end) break;
    count++;
    bytes += key.length + wholeSize(key, value);
  }
  return { rows: count, bytes, isExact: true };
}
