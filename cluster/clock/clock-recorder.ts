/**
 * Writes the clock marks (clock-history.ts), and keeps a copy in memory so that a historical read needs no leader.
 *
 * The cluster's wall time is the median of the acceptors' wall clocks. Delayed messages distort the median, so only an
 * acceptor whose own clock agrees with it takes samples, and it takes them from its own clock.
 *
 * Every node sees the steps and gaps that cause marks, and reads the new marks then. It also reads them when it starts,
 * and when it has been out of contact. So the recorder sends no message while the clocks are right.
 */
import type { Env } from '../../base/env/env.ts';
import type { ClockMark } from '../../base/kv/clock-history.ts';
import {
  CLOCK_MARKS_SPAN,
  CLOCK_STEP_MIN_MS,
  ClockHistory,
  decodeClockMark,
} from '../../base/kv/clock-history.ts';
import { encodeId } from '../../base/kv/keyspace.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { ignoreKvError } from '../../base/kv/kv-errors.ts';
import type { KvTxn } from '../../base/kv/kv-txn.ts';
import { runTransaction } from '../../base/kv/run-transaction.ts';
import type { Key } from '../../base/span.ts';
import { type Timestamp, CLOCK_GAP_MAX_MS, unixMsOf } from '../../base/timestamp.ts';
import type { ClockGuard } from './clock-guard.ts';
import { type ClockSample, keptMarks, markOf } from './clock-marks.ts';
import type { Hlc } from './hlc.ts';

/** Exactly 125 microseconds. SQL can show a multiple of this without rounding. */
const MARK_TICKS = 512;
/** After a step, a node looks this many times for the mark that another node writes. */
const READS_AFTER_STEP = 10;
/** While the catalog is unavailable, later samples are dropped. That only makes the marks less dense. */
const UNSTORED_MAX = 100;
const TXN_MAX_BYTES = 1 << 20;

interface RecorderPorts {
  readonly env: Env;
  readonly hlc: Hlc;
  readonly guard: ClockGuard;
  readonly kv: Pick<KvClient, 'begin'>;
  readonly maxAheadMs: number;
  readonly isPartitioned: () => boolean;
  readonly onFatal: (error: unknown) => void;
}

/** `atMs` and `sinceMs` are elapsed times, which include suspensions. An offset is a wall time minus the elapsed time. */
interface Agreement {
  readonly atMs: number;
  readonly offsetMs: number;
  readonly ts: Timestamp;
  /** The time of the last step, or of the first sample. */
  readonly sinceMs: number;
}

export class ClockRecorder {
  readonly #ports: RecorderPorts;
  readonly #stopping = new AbortController();
  #stored: readonly ClockMark[] = [];
  #unstored: readonly ClockSample[] = [];
  /** The stored marks, followed by those that the unstored samples would add. */
  #marks: readonly ClockMark[] = [];
  #isLoaded = false;
  #isSyncing = false;
  #readsDue = 0;
  #median: { readonly atMs: number; readonly offsetMs: number } | undefined;
  /** The last time at which this node's wall clock agreed with the median. */
  #agreement: Agreement | undefined;

  constructor(ports: RecorderPorts) {
    this.#ports = ports;
  }

  /** Reads the marks when the node starts. Throws `KvError`. */
  async load(txn: KvTxn): Promise<void> {
    this.#adopt(await this.#read(txn));
    this.#isLoaded = true;
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** It includes a step that has only just happened. */
  history(): ClockHistory {
    const wallMs = this.#observe();
    return new ClockHistory(this.#marks, { ts: this.#ports.hlc.read(), wallMs });
  }

  poll(): void {
    if (!this.#isLoaded) return;
    const { gapMs, marks } = this.history();
    if (this.#ports.isPartitioned()) {
      this.#readsDue ||= 1;
      return;
    }
    const isAhead = gapMs > CLOCK_GAP_MAX_MS || marks.at(-1)?.isAhead === true;
    if (this.#isSyncing || !(isAhead || this.#readsDue > 0 || this.#unstored.length > 0)) return;
    this.#isSyncing = true;
    this.#sync()
      .catch(ignoreKvError)
      .then(() => (this.#isSyncing = false), this.#ports.onFatal);
  }

  /** Takes a sample if this node may, and returns the cluster's wall time. */
  #observe(): number {
    const { env, guard } = this.#ports;
    const atMs = env.clock.monotonicMs() + (env.clock.suspendedMs?.() ?? 0);
    const wallMs = env.clock.wallMs();
    const medianMs = guard.medianWallMs();
    if (medianMs === undefined || !this.#isLoaded) return medianMs ?? wallMs;
    const before = this.#median;
    this.#median = { atMs, offsetMs: medianMs - atMs };
    const hasMoved = before !== undefined && isStep(this.#median.offsetMs - before.offsetMs);
    if (hasMoved) this.#readsDue = READS_AFTER_STEP;
    else if (before !== undefined && isStep(atMs - before.atMs)) this.#readsDue ||= 1;
    if (isStep(wallMs - medianMs)) return medianMs;
    if (guard.isAcceptor) this.#add(this.#sample(atMs, Math.floor(wallMs), hasMoved));
    return wallMs;
  }

  #sample(atMs: number, wallMs: number, hasMedianMoved: boolean): ClockSample {
    const { hlc, maxAheadMs } = this.#ports;
    const ts = ((Math.floor(hlc.read() / MARK_TICKS) + 1) * MARK_TICKS) as Timestamp;
    const before = this.#agreement;
    const offsetMs = wallMs - atMs;
    const changeMs = Math.round(offsetMs - (before?.offsetMs ?? offsetMs));
    // A clock that only joins the others does not change the cluster's wall time.
    const stepMs = hasMedianMoved && isStep(changeMs) ? changeMs : 0;
    const sinceMs = before === undefined || stepMs !== 0 ? atMs : before.sinceMs;
    this.#agreement = { atMs, offsetMs, ts, sinceMs };
    const fromMs = before && Math.floor(affectedFrom(before, { atMs, wallMs, stepMs }));
    return { ts, wallMs, stepMs, fromMs, hasCaughtUp: unixMsOf(ts) - wallMs <= maxAheadMs + 1 };
  }

  #add(sample: ClockSample): void {
    const mark = markOf(this.#marks, sample);
    if (mark === undefined || this.#unstored.length >= UNSTORED_MAX) return;
    const { env, hlc } = this.#ports;
    // Later commits must lie above the mark.
    hlc.forward(sample.ts);
    this.#unstored = [...this.#unstored, sample];
    this.#marks = [...this.#marks, mark];
    if (mark.fromMs === undefined) return;
    env.log.warn(
      { stepMs: mark.stepMs, gapMs: Math.round(unixMsOf(mark.ts) - mark.wallMs) },
      "clock: the wall clocks were set, or the cluster's clock has moved ahead of them",
    );
  }

  async #sync(): Promise<void> {
    const samples = this.#unstored;
    const { signal } = this.#stopping;
    const options = { txnMaxBytes: TXN_MAX_BYTES, signal, retry: 'conflict' } as const;
    const stored = await runTransaction(this.#ports.kv, options, async (txn) => {
      const before = await this.#read(txn);
      const all = withSamples(before, samples);
      for (const mark of all.slice(before.length))
        await txn.put(keyOf(mark.number), Buffer.from(JSON.stringify(mark)), undefined);
      const kept = keptMarks(all);
      let at = 0;
      for (const mark of all) {
        if (mark === kept[at]) at++;
        else await txn.delete(keyOf(mark.number), undefined);
      }
      return kept;
    });
    this.#unstored = this.#unstored.slice(samples.length);
    this.#readsDue = Math.max(0, this.#readsDue - 1);
    this.#adopt(stored);
  }

  /** Returns all stored marks. It reads only the new ones, and thins the others as their writers did. */
  async #read(txn: KvTxn): Promise<readonly ClockMark[]> {
    const marks = [...this.#stored];
    const start = keyOf((marks.at(-1)?.number ?? 0) + 1);
    const cursor = txn.scan({ start, end: CLOCK_MARKS_SPAN.end }, undefined);
    try {
      for (let rows = await cursor.next(); rows !== undefined; rows = await cursor.next())
        for (const { value } of rows) marks.push(decodeClockMark(value));
    } finally {
      cursor.close();
    }
    return keptMarks(marks);
  }

  #adopt(stored: readonly ClockMark[]): void {
    this.#stored = stored;
    this.#marks = withSamples(stored, this.#unstored);
  }
}

function affectedFrom(
  before: Agreement,
  { atMs, wallMs, stepMs }: Readonly<Record<'atMs' | 'wallMs' | 'stepMs', number>>,
): number {
  if (stepMs === 0) return wallMs - (atMs - before.atMs);
  // The cluster's clock has skipped these times.
  if (stepMs > 0) return unixMsOf(before.ts);
  // A correct clock showed these times while the wall clocks may have been ahead.
  return wallMs - Math.min(-stepMs, atMs - before.sinceMs);
}

function withSamples(stored: readonly ClockMark[], samples: readonly ClockSample[]): ClockMark[] {
  const marks = [...stored];
  for (const sample of samples) {
    const mark = markOf(marks, sample);
    if (mark !== undefined) marks.push(mark);
  }
  return marks;
}

function isStep(differenceMs: number): boolean {
  return Math.abs(differenceMs) >= CLOCK_STEP_MIN_MS;
}

function keyOf(number: number): Key {
  return (CLOCK_MARKS_SPAN.start + encodeId(number)) as Key;
}
