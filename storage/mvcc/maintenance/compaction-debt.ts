/**
 * Tracks the regions of the engine that contain deleted entries and have not been compacted since. LevelDB frees the
 * space of a deleted entry only when it rewrites the file, and without further writes it never does.
 *
 * A region is the span of the deleted keys that share a prefix. For MVCC versions, that is roughly one index. Regions
 * are tracked only in memory, so after a restart their space is left to LevelDB's own compactions.
 */
import type { Span } from '../../../base/span.ts';
import { KEY_MIN } from '../../../base/span.ts';
import type { Engine } from '../../engine/engine.ts';
import { ignoreDamagedEntry } from '../../engine/engine.ts';
import { compactInPieces } from '../../engine/compact-in-pieces.ts';
import { readEntries } from '../../engine/read-entries.ts';
import { headSpan, historySpan, isVersionKey, stagedToEngine } from '../mvcc-key.ts';
import type { CompactionEffort } from '../mvcc-types.ts';
import { threshold } from '../../../base/thresholds.ts';

const PREFIX_BYTES = 7;
/** Beyond this number of regions, new keys are grouped by their first byte. */
const REGIONS_MAX = threshold('compaction-debt.REGIONS_MAX', 256, 1);
/**
 * A region up to `CHEAP_BYTES` is always compacted. A larger one is compacted if that frees about `DEAD_SHARE_MIN` of
 * it or more.
 */
const CHEAP_BYTES = threshold('compaction-debt.CHEAP_BYTES', 16 << 20, 500);
const DEAD_SHARE_MIN = 1 / 4;
/**
 * An idle node rewrites up to this many bytes for each deleted entry, because the deleted entries may have been much
 * larger than the remaining ones.
 */
const IDLE_BYTES_PER_ENTRY = 64 << 10;
const SAMPLE_ENTRIES = threshold('compaction-debt.SAMPLE_ENTRIES', 32, 2);

interface Region {
  first: string;
  last: string;
  deletedCount: number;
}

export class CompactionDebt {
  readonly #engine: Engine;
  readonly #regions = new Map<string, Region>();

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Records that the entry at `key` was deleted or may have been overwritten. */
  note(key: string): void {
    let prefix = key.slice(0, isVersionKey(key) ? PREFIX_BYTES : 1);
    if (this.#regions.size >= REGIONS_MAX.value && !this.#regions.has(prefix))
      prefix = key.slice(0, 1);
    const region = this.#regions.get(prefix);
    if (region === undefined) {
      this.#regions.set(prefix, { first: key, last: key, deletedCount: 1 });
      return;
    }
    region.deletedCount++;
    if (key < region.first) region.first = key;
    else if (key > region.last) region.last = key;
  }

  /**
   * Compacts all regions within `thoroughIn`, and other regions where that is worth the cost. Stops early if
   * `isStopped` returns true.
   */
  async pay(
    effort: CompactionEffort,
    isStopped: () => boolean,
    thoroughIn: readonly Span[],
  ): Promise<void> {
    const spans = thoroughIn.flatMap((span) => [headSpan(span), historySpan(span)]);
    for (const [prefix, region] of [...this.#regions]) {
      if (isStopped()) return;
      // The VACUUM after a load should not wait for the load's staged parts, which belong to no table.
      if (spans.length > 0 && prefix === stagedToEngine(KEY_MIN)) continue;
      const isThorough =
        effort === 'thorough' ||
        spans.some(({ start, end }) => start <= region.first && region.last < end);
      const sizeBytes = await this.#engine.approximateSize(region.first, region.last + '\0');
      if (!isThorough && !(await this.#isWorthwhile(region, sizeBytes, effort))) continue;
      this.#regions.delete(prefix);
      const span = { start: region.first, end: region.last + '\0', sizeBytes };
      await compactInPieces(this.#engine, span, isStopped);
    }
  }

  /**
   * Estimates whether a compaction would free enough space. It assumes that the deleted entries were as large as the
   * remaining ones.
   */
  async #isWorthwhile(
    { first, last, deletedCount }: Region,
    sizeBytes: number,
    effort: CompactionEffort,
  ): Promise<boolean> {
    if (sizeBytes <= CHEAP_BYTES.value) return true;
    if (effort === 'idle' && sizeBytes <= deletedCount * IDLE_BYTES_PER_ENTRY) return true;
    const cursor = this.#engine.iterate(first, last + '\0', { limit: SAMPLE_ENTRIES.value });
    const sample = await readEntries(cursor).catch(ignoreDamagedEntry);
    if (sample === undefined) return false;
    if (sample.length < SAMPLE_ENTRIES.value) return true;
    const sampleBytes = sample.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
    return (deletedCount * sampleBytes) / SAMPLE_ENTRIES.value >= sizeBytes * DEAD_SHARE_MIN;
  }
}
