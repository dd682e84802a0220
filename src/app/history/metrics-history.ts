/**
 * A node's metrics for the last 24 hours: a fine sample every five seconds for an hour, and a coarse one every minute.
 * All of them are in memory, with a copy on disk for the next start. A disk failure loses only that copy.
 *
 * The wall clock may jump, so samples are ordered by the boot clock and queried by age. On disk they have a time that
 * continues from one process to the next. The wall clock only estimates how long the node was down in between.
 */
import type { Disk } from '../../../base/env/disk.ts';
import type { Env } from '../../../base/env/env.ts';
import { RingFile } from './ring-file.ts';
import type { Measurements, Sample } from './sample.ts';
import { addTo, merged, noMeasurements } from './sample.ts';

export const SAMPLE_MS = 5000;
/** A longer time without a sample is a gap, such as a restart or a paused process. */
export const GAP_MS = 3 * SAMPLE_MS;
const FINE_PER_COARSE = 12;
const FINE_SAMPLES_MAX = 750;
const COARSE_SAMPLES_MAX = 1500;
/** Bounds the work for one query. */
const POINTS_MAX = 500;

/** Asks for `count` consecutive intervals, of which the last ends `endInMs` from now. */
export interface HistoryQuery {
  readonly stepMs: number;
  readonly count: number;
  readonly endInMs: number;
}

/** Null for an interval in which the node was not running. */
export type HistoryPoints = readonly (Measurements | null)[];

interface Stored extends Sample {
  /** The wall clock's time at `endMs`. */
  readonly wallMs: number;
}

interface Tier {
  readonly name: string;
  readonly samplesMax: number;
  /** Oldest first. */
  samples: Sample[];
  ring?: RingFile<Stored>;
}

export class MetricsHistory {
  readonly #env: Pick<Env, 'clock' | 'log'>;
  readonly #fine: Tier = { name: 'seconds', samplesMax: FINE_SAMPLES_MAX, samples: [] };
  readonly #coarse: Tier = { name: 'minutes', samplesMax: COARSE_SAMPLES_MAX, samples: [] };
  readonly #started: { readonly bootMs: number; readonly wallMs: number };
  /** Converts a time of the boot clock to a stored time. */
  #storedOffsetMs = 0;
  #isFailing = false;

  constructor(env: Pick<Env, 'clock' | 'log'>) {
    this.#env = env;
    this.#started = { bootMs: env.clock.bootMs(), wallMs: env.clock.wallMs() };
  }

  get fine(): readonly Sample[] {
    return this.#fine.samples;
  }

  get coarse(): readonly Sample[] {
    return this.#coarse.samples;
  }

  /** Loads the stored samples, and stores later ones. Resolves to false if that failed and can be tried again. */
  async attach(openDisk: () => Disk): Promise<boolean> {
    const opened: { tier: Tier; ring: RingFile<Stored>; items: readonly Stored[] }[] = [];
    try {
      const disk = openDisk();
      for (const tier of [this.#fine, this.#coarse]) {
        opened.push({ tier, ...(await RingFile.open<Stored>(disk, tier.name, tier.samplesMax)) });
      }
    } catch (error) {
      this.#onFailure(error);
      await Promise.allSettled(opened.map(({ ring }) => ring.close()));
      return false;
    }
    const { bootMs, wallMs } = this.#started;
    const [last] = opened
      .flatMap(({ items }) => items.at(-1) ?? [])
      .sort((a, b) => b.endMs - a.endMs);
    const startMs = last === undefined ? wallMs : last.endMs + Math.max(0, wallMs - last.wallMs);
    this.#storedOffsetMs = Math.round(startMs - bootMs);
    for (const { tier, ring, items } of opened) {
      const earlier = items.map(({ endMs, ms, sums, peaks }) => {
        return { endMs: endMs - this.#storedOffsetMs, ms, sums, peaks };
      });
      const unstored = tier.samples;
      tier.ring = ring;
      tier.samples = earlier;
      for (const sample of unstored) this.#append(tier, sample);
    }
    return true;
  }

  add(sample: Sample): void {
    this.#append(this.#fine, sample);
    let group: Sample[] = [];
    for (const each of this.#unmerged()) {
      const endMs = group.at(-1)?.endMs ?? each.endMs;
      if (group.length === FINE_PER_COARSE || each.endMs - endMs > GAP_MS) {
        this.#append(this.#coarse, { ...merged(group), endMs });
        group = [];
      }
      group.push(each);
    }
  }

  /** `current` covers the time since the last sample. A sample is divided among the intervals that it overlaps. */
  points({ stepMs, count, endInMs }: HistoryQuery, current: Sample): HistoryPoints {
    const points = new Array<Measurements | null>(Math.min(count, POINTS_MAX)).fill(null);
    const startMs = current.endMs + endInMs - points.length * stepMs;
    const isCoarse = stepMs >= FINE_PER_COARSE * SAMPLE_MS;
    for (const sample of [
      ...(isCoarse ? [...this.coarse, ...this.#unmerged()] : this.fine),
      current,
    ]) {
      const [from, to] = [sample.endMs - sample.ms - startMs, sample.endMs - startMs];
      if (sample.ms <= 0) continue;
      for (
        let i = Math.max(0, Math.floor(from / stepMs));
        i < points.length && i * stepMs < to;
        i++
      ) {
        const overlapMs = Math.min(to, (i + 1) * stepMs) - Math.max(from, i * stepMs);
        addTo((points[i] ??= noMeasurements()), sample, overlapMs / sample.ms);
      }
    }
    return points;
  }

  /** Waits for the pending writes. Never rejects. */
  async close(): Promise<void> {
    await Promise.allSettled([this.#fine, this.#coarse].map(async ({ ring }) => ring?.close()));
  }

  /** Returns the fine samples that are not part of a coarse one yet. */
  #unmerged(): readonly Sample[] {
    const mergedMs = this.coarse.at(-1)?.endMs ?? -Infinity;
    return this.fine.slice(this.fine.findLastIndex(({ endMs }) => endMs <= mergedMs) + 1);
  }

  #append({ samples, samplesMax, ring }: Tier, sample: Sample): void {
    if (samples.push(sample) > samplesMax) samples.shift();
    const { clock } = this.#env;
    const wallMs = clock.wallMs() - (clock.bootMs() - sample.endMs);
    ring?.append({ ...sample, endMs: sample.endMs + this.#storedOffsetMs, wallMs }).then(
      () => (this.#isFailing = false),
      (error: unknown) => this.#onFailure(error),
    );
  }

  #onFailure(error: unknown): void {
    if (this.#isFailing) return;
    this.#isFailing = true;
    this.#env.log.warn(
      { error: String(error) },
      'metrics: cannot store the history; keeping it in memory',
    );
  }
}
