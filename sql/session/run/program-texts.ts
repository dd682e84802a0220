/**
 * Caches the plans that have row programs by their text without literals. A Query message that differs from an
 * earlier one only in its literals can then run without being parsed. The cache is shared by the sessions of a node,
 * and is bounded by count and by bytes.
 */
import type { LiftedStatement } from '../../parser/literals.ts';
import { type ReadyPlan, isReady } from './plan-cache.ts';
import type { Settings } from '../settings/settings.ts';
import type { CachePool } from '../../../base/cache/cache-pool.ts';
import { SizedCache } from '../../../base/cache/sized-cache.ts';
import { threshold } from '../../../base/thresholds.ts';

const TEXTS_MAX = threshold('program-texts.TEXTS_MAX', 1024, 1);
const TEXT_LENGTH_MAX = threshold('program-texts.TEXT_LENGTH_MAX', 2048, 16);
/** Larger plans are not cached here, because an entry keeps its plan alive after the plan cache has evicted it. */
const PLAN_BYTES_MAX = threshold('program-texts.PLAN_BYTES_MAX', 128 << 10, 4096);

export class ProgramTexts {
  readonly #plans: SizedCache<ReadyPlan>;

  constructor(pool: CachePool, textsMax = TEXTS_MAX.value) {
    this.#plans = new SizedCache(textsMax, pool, ({ known }) => !known.isValid);
  }

  find(lifted: LiftedStatement, settings: Settings): ReadyPlan | undefined {
    const ready = this.#plans.get(keyOf(lifted));
    return ready !== undefined && isReady(ready, settings) ? ready : undefined;
  }

  note(lifted: LiftedStatement, ready: ReadyPlan): void {
    const { program, choosePartition } = ready.known.plan;
    if (program === undefined && choosePartition === undefined) return;
    if (ready.known.bytes > PLAN_BYTES_MAX.value) return;
    if (lifted.text.length <= TEXT_LENGTH_MAX.value)
      this.#plans.set(keyOf(lifted), ready, ready.known.bytes);
  }

  clear(): void {
    this.#plans.clear();
  }
}

function keyOf({ kinds, text }: LiftedStatement): string {
  return `${kinds}\0${text}`;
}
