/** Samples of memory and disk usage over a long run, and the check that they level off. */

/** Usage has levelled off if its peak in the last third is at most this much above the peak before. */
const GROWTH_MAX = 1.1;
/** With fewer samples, a third is too short for caches and logs to fill. */
const SAMPLES_MIN = 45;

export class UsageLog {
  readonly #kib = new Map<string, number[]>();

  add(name: string, kib: number): void {
    this.#kib.set(name, [...(this.#kib.get(name) ?? []), kib]);
  }

  table(): string {
    const lines = [...this.#kib].map(([name, samples]) => {
      const peaks = peaksOf(samples).map((kib) => Math.round(kib / 1024));
      return `  ${name}: ${peaks.join(', ')}${samples.length < SAMPLES_MIN ? ' (too short to judge)' : ''}`;
    });
    return ['peak usage in each third of the run, in MiB:', ...lines].join('\n');
  }

  problems(): string[] {
    return [...this.#kib].flatMap(([name, samples]) => {
      const [first, second, third] = peaksOf(samples);
      const isLevel = third <= GROWTH_MAX * Math.max(first, second);
      return isLevel || samples.length < SAMPLES_MIN ? [] : `the ${name} did not level off`;
    });
  }
}

function peaksOf(samples: readonly number[]): [number, number, number] {
  const size = samples.length / 3;
  const peak = (third: number): number =>
    Math.max(0, ...samples.slice(Math.floor(third * size), Math.floor((third + 1) * size)));
  return [peak(0), peak(1), peak(2)];
}
