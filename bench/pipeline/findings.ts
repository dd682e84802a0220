/**
 * Says in plain words when batching and pipelining pay. Every statement follows from the measurements: two settings are
 * compared at each client count that both have, and a difference counts only if it exceeds the noise.
 */
import { formatNumber } from './chart.ts';
import type { Point, Summary } from './summary.ts';
import { SETTINGS } from './sweeps.ts';

/** A smaller ratio of throughputs is treated as noise. Repetitions whose ranges overlap are too. */
export const GAIN_MIN = 1.15;

interface Pair {
  readonly clients: number;
  readonly on: Point;
  readonly off: Point;
  readonly ratio: number;
}

type Setting = keyof typeof SETTINGS;

/** Returns what each technique adds to the other, which is what a cluster loses if that one is switched off. */
export function mainFindings(summary: Summary): string[] {
  return [
    ...verdict(summary, 'Batching', 'both', 'pipelining'),
    ...verdict(summary, 'Pipelining', 'both', 'batching'),
  ];
}

/** Returns what each technique gains over using neither. */
export function aloneFindings(summary: Summary): string[] {
  return [
    ...verdict(summary, 'Batching without pipelining', 'batching', 'neither'),
    ...verdict(summary, 'Pipelining without batching', 'pipelining', 'neither'),
  ];
}

/** Returns a summary's throughput in transactions per second. A point counts statements. */
export function transactionsOf({ sweep }: Summary, statements: number): number {
  return statements / (sweep.lines[0]?.cell.pipeline ?? 1);
}

function verdict(summary: Summary, technique: string, on: Setting, off: Setting): string[] {
  const pairs = pairsOf(summary, on, off);
  if (pairs.length === 0) return [];
  const gains = pairs.filter((pair) => isAbove(pair.on, pair.off));
  const losses = pairs.filter((pair) => isAbove(pair.off, pair.on));
  const [best] = gains.toSorted((a, b) => b.ratio - a.ratio);
  const [worst] = losses.toSorted((a, b) => a.ratio - b.ratio);
  const sentences: string[] = [];
  if (best !== undefined) {
    sentences.push(`${technique} pays ${whenOf(gains, pairs)}.`, effectOf(summary, best));
  }
  if (worst !== undefined) {
    const subject = best === undefined ? technique : 'It';
    const share = Math.round((1 - worst.ratio) * 100);
    sentences.push(`${subject} lowers throughput by up to ${share} % with ${countsOf(losses)}.`);
  }
  if (sentences.length === 0)
    return [`${technique} makes no clear difference with ${countsOf(pairs)}.`];
  return [sentences.join(' ')];
}

function pairsOf({ series }: Summary, on: Setting, off: Setting): Pair[] {
  const pointsOf = (setting: Setting): readonly Point[] =>
    series.find(({ label }) => label === SETTINGS[setting].label)?.points ?? [];
  return pointsOf(on).flatMap((point) => {
    const other = pointsOf(off).find(({ value }) => value === point.value);
    if (other === undefined) return [];
    const ratio = point.throughput.median / other.throughput.median;
    return [{ clients: Number(point.value), on: point, off: other, ratio }];
  });
}

function isAbove(above: Point, below: Point): boolean {
  const [high, low] = [above.throughput, below.throughput];
  const isResolved = high.median - low.median > above.resolution + below.resolution;
  return isResolved && high.median >= low.median * GAIN_MIN && high.min > low.max;
}

/** Describes the client counts of `some`, which are among `all`. */
function whenOf(some: readonly Pair[], all: readonly Pair[]): string {
  const isSuffix = some.length > 1 && some[0] === all.at(-some.length);
  return isSuffix ? `from ${countsOf(some.slice(0, 1))} on` : `with ${countsOf(some)}`;
}

function countsOf(pairs: readonly Pair[]): string {
  const counts = pairs.map(({ clients }) => clients);
  const last = counts.pop();
  const list = counts.length === 0 ? String(last) : `${counts.join(', ')} or ${last}`;
  return `${list} ${list === '1' ? 'client' : 'clients'}`;
}

function effectOf(summary: Summary, pair: Pair): string {
  const { on, off } = pair;
  const rate = ({ throughput }: Point): string =>
    formatNumber(transactionsOf(summary, throughput.median));
  return (
    `With ${countsOf([pair])}, it raises throughput from ${rate(off)} to ${rate(on)} transactions per second, ` +
    `at a median latency of ${formatNumber(on.p50.median)} ms instead of ${formatNumber(off.p50.median)} ms.`
  );
}
