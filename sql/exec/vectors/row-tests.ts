/** Tests of single rows as ways to narrow a selection. */
import type { Datum } from '../../types/datum.ts';
import type { Predicate } from '../operator.ts';
import type { Narrow, Selection } from './selection.ts';
import type { ColumnCodes } from './vector.ts';
import { CODES_MAX } from './vector.ts';

/** A test that says the same of the same values. */
export interface RowTest {
  /** All that it looks at. */
  readonly slots: readonly number[];
  readonly passes: Predicate;
}

/** Who takes the rows of a scan has no use for those that do not pass, but tests them as if they might. It cannot fail. */
export type Sieve = RowTest;

/** The same for rows of which those that it is about are made. `picked`: by slot, the one that it is taken from. */
export function sieveBelow(
  sieve: Sieve,
  picked: readonly (number | undefined)[],
): Sieve | undefined {
  const slots = sieve.slots.flatMap((slot) => picked[slot] ?? []);
  if (slots.length < sieve.slots.length) return undefined;
  const above = picked.map((): Datum => null);
  const passes: Predicate = (row) => {
    for (let i = 0; i < slots.length; i++) above[sieve.slots[i] ?? 0] = row[slots[i] ?? 0] ?? null;
    return sieve.passes(above);
  };
  return { slots, passes };
}

const [UNASKED, FAILS, PASSES] = [0, 1, 2];

/** A test of one column is asked once for each value of a page, where that has few. */
export function narrowingBy({ slots, passes }: RowTest): Narrow {
  const [only] = slots;
  const answers = new Uint8Array(slots.length === 1 ? CODES_MAX : 0);
  let answered: ColumnCodes | undefined;
  const byCodes = (selection: Selection, coded: ColumnCodes): void => {
    if (coded !== answered) answers.fill(UNASKED);
    answered = coded;
    const { places, count } = selection;
    const { codes } = coded;
    const load = selection.loader(slots);
    let kept = 0;
    for (let i = 0; i < count; i++) {
      const place = places[i] ?? 0;
      const code = codes[place] ?? 0;
      if (answers[code] === UNASKED) answers[code] = passes(load(place)) ? PASSES : FAILS;
      if (answers[code] === PASSES) places[kept++] = place;
    }
    selection.count = kept;
  };
  const byRows = (selection: Selection): void => {
    const { places, count } = selection;
    const load = selection.loader(slots);
    let kept = 0;
    for (let i = 0; i < count; i++) {
      const place = places[i] ?? 0;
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

/** A sieve is judged by so many rows, and rests for so many if more than half of them have passed. */
const TRIAL_ROWS = 256;
const REST_ROWS = 16 * TRIAL_ROWS;

export function sifting(sieve: Sieve): Narrow {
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
    if (tried < TRIAL_ROWS) return;
    if (passed * 2 > tried) resting = REST_ROWS;
    [tried, passed] = [0, 0];
  };
}
