/**
 * Finds the number and size of the live rows in a span, with a bounded number of reads. A small span is counted. A
 * large one is sampled.
 *
 * The store can tell the *weight* of any span without reading it: the bytes of its newest versions, as they are stored.
 * The weight includes tombstones and reflects compression, so it is not the answer. Each sample gives the live rows per
 * unit of weight at its place, and a gap between two samples is assumed to have their mean. The next sample goes into
 * the gap whose estimate is least certain, which finds the edge of a deleted stretch by bisection.
 */
import type { LiveSize } from '../../../base/span-measure.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { MvccScanOptions, MvccScanResult } from '../mvcc-types.ts';
import type { Mvcc } from '../mvcc.ts';
import { wholeSize } from '../../../base/kv/value-references.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface LiveSizePorts extends Pick<Mvcc, 'headBytes'> {
  /** Reads one batch of the newest rows. */
  scan(span: Span, options: MvccScanOptions): Promise<MvccScanResult>;
}

const BATCH_ROWS = threshold('live-size.BATCH_ROWS', 2000, 8);
const BATCH_BYTES = threshold('live-size.BATCH_BYTES', 256 << 10, 400);
/** A span is counted if it ends within this many batches. */
const COUNTED_BATCHES = threshold('live-size.COUNTED_BATCHES', 6, 1);
/** A span with a larger weight is sampled without an attempt to count it. */
const COUNTED_WEIGHT_MAX = threshold('live-size.COUNTED_WEIGHT_MAX', 8 << 20, 500);
const SAMPLES_MIN = threshold('live-size.SAMPLES_MIN', 8, 2);
const SAMPLES_MAX = threshold('live-size.SAMPLES_MAX', 20, 3);
/** Sampling ends once the doubt about each gap is below this fraction of the estimate. */
const DOUBT_ACCEPTED = 0.02;
/** The fraction by which a gap may differ from its two samples even if these agree. */
const UNSEEN_VARIATION = 0.05;
/** Snappy's best ratio. It bounds the weight of a sample, which the engine may round down to zero. */
const COMPRESSION_MAX = 22;
const BISECTIONS_MAX = threshold('live-size.BISECTIONS_MAX', 48, 4);
const MIDPOINT_BYTES = 6;

interface Sample extends Span {
  readonly rows: number;
  readonly bytes: number;
}

/** Live rows and bytes per unit of weight. */
interface Density {
  readonly rows: number;
  readonly bytes: number;
}

interface Gap extends Span {
  readonly weight: number;
  readonly left: Density;
  readonly right: Density;
}

export async function liveSizeOf(ports: LiveSizePorts, span: Span): Promise<LiveSize> {
  const batches =
    (await ports.headBytes(span, 'rough')) > COUNTED_WEIGHT_MAX.value ? 1 : COUNTED_BATCHES.value;
  const samples: Sample[] = [];
  let { start } = span;
  while (start < span.end && samples.length < batches) {
    const sample = await sampleOf(ports, { start, end: span.end }, false);
    samples.push(sample);
    start = sample.end;
  }
  const gaps = start < span.end ? await sampleRest(ports, samples, { start, end: span.end }) : [];
  return {
    rows: Math.round(estimate(samples, gaps, 'rows')),
    bytes: Math.round(estimate(samples, gaps, 'bytes')),
    isExact: gaps.length === 0,
  };
}

/** Adds samples of `rest`, which follows the given ones. Returns the gaps that remain unread. */
async function sampleRest(ports: LiveSizePorts, samples: Sample[], rest: Span): Promise<Gap[]> {
  const gaps: Gap[] = [];
  const addGap = async (start: Key, end: Key, left: Density, right: Density): Promise<void> => {
    if (start >= end) return;
    gaps.push({
      start,
      end,
      left,
      right,
      weight: await ports.headBytes({ start, end }, 'precise'),
    });
  };
  const first = samples.at(-1);
  const last = await sampleOf(ports, rest, true);
  samples.push(last);
  if (last.start <= rest.start) return gaps;
  await addGap(
    rest.start,
    last.start,
    await densityOf(ports, first ?? last),
    await densityOf(ports, last),
  );
  for (let count = 2; count < SAMPLES_MAX.value; count++) {
    const total = estimate(samples, gaps, 'rows');
    // The first samples are spread evenly, because a stretch without any sample cannot raise doubt.
    const isSpreading = count < SAMPLES_MIN.value || total === 0;
    gaps.sort((a, b) => (isSpreading ? a.weight - b.weight : doubtOf(a) - doubtOf(b)));
    const gap = gaps.at(-1);
    if (gap === undefined || (!isSpreading && doubtOf(gap) < total * DOUBT_ACCEPTED)) break;
    gaps.pop();
    const sample = await sampleOf(
      ports,
      { start: await middleOf(ports, gap), end: gap.end },
      false,
    );
    const density = await densityOf(ports, sample);
    samples.push(sample);
    await addGap(gap.start, sample.start, gap.left, density);
    await addGap(sample.end, gap.end, density, gap.right);
  }
  return gaps;
}

function estimate(samples: readonly Sample[], gaps: readonly Gap[], what: keyof Density): number {
  let sum = 0;
  for (const sample of samples) sum += sample[what];
  for (const { weight, left, right } of gaps) sum += (weight * (left[what] + right[what])) / 2;
  return sum;
}

/** Returns how many rows the estimate of a gap may be off by. */
function doubtOf({ weight, left, right }: Gap): number {
  const difference = Math.abs(left.rows - right.rows) / 2;
  return weight * (difference + UNSEEN_VARIATION * Math.max(left.rows, right.rows));
}

async function sampleOf(ports: LiveSizePorts, span: Span, reverse: boolean): Promise<Sample> {
  const options = { reverse, limitRows: BATCH_ROWS.value, limitBytes: BATCH_BYTES.value };
  const { rows, resume } = await ports.scan(span, options);
  let bytes = 0;
  for (const { key, value } of rows) bytes += key.length + wholeSize(key, value);
  const start = reverse ? (resume ?? span.start) : span.start;
  const end = reverse ? span.end : (resume ?? span.end);
  return { start, end, rows: rows.length, bytes };
}

async function densityOf(ports: LiveSizePorts, sample: Sample): Promise<Density> {
  const stored = await ports.headBytes(sample, 'precise');
  const weight = Math.max(1, stored, sample.bytes / COMPRESSION_MAX);
  return { rows: sample.rows / weight, bytes: sample.bytes / weight };
}

/** Returns a key that roughly halves the gap's weight, or the gap's start if one sample may cover it. */
async function middleOf(ports: LiveSizePorts, gap: Gap): Promise<Key> {
  const { start, weight, left, right } = gap;
  const rows = weight * Math.max(left.rows, right.rows);
  if (rows < BATCH_ROWS.value && Math.min(left.rows, right.rows) > 0) {
    if (weight * Math.max(left.bytes, right.bytes) < BATCH_BYTES.value) return start;
  }
  let [low, high] = [start, gap.end];
  for (let i = 0; i < BISECTIONS_MAX.value; i++) {
    const end = midpoint(low, high);
    if (end <= low) break;
    const share = (await ports.headBytes({ start, end }, 'precise')) / Math.max(1, weight);
    if (share < 0.35) low = end;
    else if (share > 0.65) high = end;
    else return end;
  }
  return low;
}

/** Returns a key halfway between two keys, taking the bytes after their common prefix as a number. */
function midpoint(low: Key, high: Key): Key {
  let common = 0;
  while (common < low.length && low[common] === high[common]) common++;
  const numberOf = (key: Key): number => {
    const digits = key.slice(common, common + MIDPOINT_BYTES).padEnd(MIDPOINT_BYTES, '\0');
    return Buffer.from(digits, 'latin1').readUIntBE(0, MIDPOINT_BYTES);
  };
  const middle = Buffer.alloc(MIDPOINT_BYTES);
  middle.writeUIntBE(Math.floor((numberOf(low) + numberOf(high)) / 2), 0, MIDPOINT_BYTES);
  return (low.slice(0, common) + middle.toString('latin1')) as Key;
}
