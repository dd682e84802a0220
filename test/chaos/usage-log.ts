/** Samples of memory and disk usage over a long run, and the check that they level off. */

/** Usage has levelled off if its median in the last third is at most this much above that of an earlier third. */
const GROWTH_MAX = 1.1;
/** Files vary more, because of compactions. A steady leak would add about 60%. */
const FILE_GROWTH_MAX = 1.25;
/**
 * In a third of an hour, the clients' new rows and the metrics add about 5 MiB. LevelDB's two write buffers of 16 MiB
 * move the median further than that.
 */
const FILE_GROWTH_KIB = 32 << 10;
/** With fewer samples, a third is too short for caches and logs to fill. */
const SAMPLES_MIN = 45;

export class UsageLog {
  readonly #kib = new Map<string, number[]>();
  readonly #limitsKib = new Map<string, number>();

  /** Usage with a stated limit may take the whole run to reach it, so it is judged by that limit instead. */
  add(name: string, kib: number, limitKib?: number): void {
    this.#kib.getOrInsert(name, []).push(kib);
    if (limitKib !== undefined) this.#limitsKib.set(name, limitKib);
  }

  table(): string {
    const lines = [...this.#kib].map(([name, samples]) => {
      const mib = (kib: number): number => Math.round(kib / 1024);
      const thirds = thirdsOf(samples).map(
        (third) => `${mib(medianOf(third))} (${mib(Math.max(...third))})`,
      );
      return `  ${name}: ${thirds.join(', ')}${samples.length < SAMPLES_MIN ? ' (too short to judge)' : ''}`;
    });
    return ['median (and peak) usage in each third of the run, in MiB:', ...lines].join('\n');
  }

  /** `warmMemory` names the memory of a node that never restarts. Its earlier level is allowed for every node. */
  problems(warmMemory: string): string[] {
    const warm = thirdsOf(this.#kib.get(warmMemory) ?? [])
      .slice(0, 2)
      .map(medianOf);
    return [...this.#kib].flatMap(([name, samples]) => {
      const limitKib = this.#limitsKib.get(name);
      if (limitKib !== undefined)
        return Math.max(...samples) <= limitKib ? [] : `the ${name} exceeded its limit`;
      // Compactions and the removal of old backups make a sawtooth, whose peaks the samples meet only by chance.
      const [first = 0, second = 0, third = 0] = thirdsOf(samples).map(medianOf);
      const before = Math.max(first, second);
      const isLevel = name.startsWith('memory')
        ? third <= GROWTH_MAX * Math.max(before, ...warm)
        : third <= Math.max(FILE_GROWTH_MAX * before, before + FILE_GROWTH_KIB);
      return isLevel || samples.length < SAMPLES_MIN ? [] : `the ${name} did not level off`;
    });
  }
}

function thirdsOf(samples: readonly number[]): number[][] {
  const size = samples.length / 3;
  return [0, 1, 2].map((i) => samples.slice(Math.floor(i * size), Math.floor((i + 1) * size)));
}

function medianOf(samples: readonly number[]): number {
  return samples.toSorted((a, b) => a - b)[samples.length >> 1] ?? 0;
}
