/** Turns row-at-a-time predicates into filters on a selection, for vectorized scans. */
import type { Datum } from '../../types/datum.ts';
import type { Predicate } from '../../compile/row-env.ts';
import type { Narrow, Selection } from './selection.ts';
import type { ColumnCodes } from './vector.ts';
import { CODES_MAX } from './vector.ts';
import { BULK_STEPS, stepsDone } from '../../../base/work-budget.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A deterministic predicate: the same column values always give the same result. */
export interface RowTest {
  /** All columns that the predicate reads. */
  readonly slots: readonly number[];
  readonly passes: Predicate;
}

/**
 * A runtime filter that a consumer, such as a hash join, pushes down to a scan. Applying it is optional, because the
 * consumer rejects the failing rows anyway. It must never throw.
 */
export type RuntimeFilter = RowTest;

/**
 * Pushes a runtime filter below a projection. `picked` has the input slot that each output slot is copied from. Returns
 * undefined if the filter needs a computed column.
 */
export function pushFilterBelowProjection(
  sieve: RuntimeFilter,
  picked: readonly (number | undefined)[],
): RuntimeFilter | undefined {
  const slots = sieve.slots.flatMap((slot) => picked[slot] ?? []);
  if (slots.length < sieve.slots.length) return undefined;
  const above = picked.map((): Datum => null);
  const passes: Predicate = (row) => {
    for (let i = 0; i < slots.length; i++) above[sieve.slots[i] ?? 0] = row[slots[i] ?? 0] ?? null;
    return sieve.passes(above);
  };
  return { slots, passes };
}

const [UNTESTED, FAILS, PASSES] = [0, 1, 2];

/** After much work, ends the selection before `place`. The scan can then yield, and selects the later rows again. */
function endsAt(selection: Selection, place: number, endSteps: number): boolean {
  if (stepsDone() < endSteps) return false;
  selection.end = place;
  return true;
}

/**
 * Turns a predicate into a filter on selections. If it reads one dictionary-encoded column, it is evaluated only once
 * per distinct value of a page.
 */
export function narrowingBy({ slots, passes }: RowTest): Narrow {
  const [only] = slots;
  const answers = new Uint8Array(slots.length === 1 ? CODES_MAX.usual : 0);
  let answered: ColumnCodes | undefined;
  const byCodes = (selection: Selection, coded: ColumnCodes): void => {
    if (coded !== answered) answers.fill(UNTESTED);
    answered = coded;
    const { places, count } = selection;
    const { codes } = coded;
    const load = selection.loader(slots);
    const endSteps = stepsDone() + BULK_STEPS.value;
    let kept = 0;
    for (let i = 0; i < count; i++) {
      const place = places[i] ?? 0;
      const code = codes[place] ?? 0;
      if (answers[code] === UNTESTED) {
        if (endsAt(selection, place, endSteps)) break;
        answers[code] = passes(load(place)) ? PASSES : FAILS;
      }
      if (answers[code] === PASSES) places[kept++] = place;
    }
    selection.count = kept;
  };
  const byRows = (selection: Selection): void => {
    const { places, count } = selection;
    const load = selection.loader(slots);
    const endSteps = stepsDone() + BULK_STEPS.value;
    let kept = 0;
    for (let i = 0; i < count; i++) {
      const place = places[i] ?? 0;
      if (endsAt(selection, place, endSteps)) break;
      if (passes(load(place))) places[kept++] = place;
    }
    selection.count = kept;
  };
  return (selection) => {
    const coded =
      only !== undefined && slots.length === 1 ? selection.vector(only)?.coded : undefined;
    if (coded === undefined) byRows(selection);
    else byCodes(selection, coded);
  };
}

/**
 * A runtime filter is tried on `TRIAL_ROWS` rows. If more than half of them pass, it is skipped for the next
 * `REST_ROWS`.
 */
const TRIAL_ROWS = threshold('row-tests.TRIAL_ROWS', 256, 1);
const REST_ROWS = threshold('row-tests.REST_ROWS', 16 * TRIAL_ROWS.usual, 1);

export function adaptiveFilter(sieve: RuntimeFilter): Narrow {
  const narrow = narrowingBy(sieve);
  let [tried, passed, resting] = [0, 0, 0];
  return (selection) => {
    if (resting > 0) {
      resting -= selection.count;
      return;
    }
    tried += selection.count;
    narrow(selection);
    passed += selection.count;
    if (tried < TRIAL_ROWS.value) return;
    if (passed * 2 > tried) resting = REST_ROWS.value;
    [tried, passed] = [0, 0];
  };
}
