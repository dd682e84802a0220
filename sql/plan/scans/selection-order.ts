/**
 * Compiles a sort key into a comparison of the rows of a selection, for the prefilter of a top-N sort (first-rows.ts).
 * Numbers and strings in code point order are compared in their vectors. Any other key is evaluated from the columns
 * that it needs, and its value is kept for each row unless it is NULL.
 */
import type { ScalarFrame } from '../../compile/frame.ts';
import type { SortKeyRel } from '../../algebra/rel.ts';
import { columnsIn } from '../../algebra/walk.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import type { SortKey } from '../../exec/key-order.ts';
import type { RowOrder, SelectionOrder } from '../../exec/vectors/first-rows.ts';
import { CUTOFF } from '../../exec/vectors/first-rows.ts';
import { formOf, numberOf, scaleOf } from '../../functions/math/exact-floats.ts';
import type { Selection } from '../../exec/vectors/selection.ts';
import { SELECTION_ROWS } from '../../exec/vectors/selection.ts';
import type { ColumnTexts } from '../../exec/vectors/texts.ts';
import { TEXT_BYTES_MAX, compareTextAt, compareTextRows } from '../../exec/vectors/texts.ts';
import { POWERS_OF_TEN } from '../../functions/aggregates/aggregate-steps.ts';
import type { Datum } from '../../types/datum.ts';
import { compileNumbers } from './compile-numbers.ts';
import { textSlotOf } from './compile-texts.ts';
import { activeCollation } from '../../types/text/collation.ts';

type Key = Omit<SortKey, 'selectionOrder'>;

/** The key must neither wait nor be volatile, because it may be evaluated an extra time. */
export function compileSelectionOrder(
  { expr }: SortKeyRel,
  env: RowEnv,
): (key: Key, frame: ScalarFrame) => SelectionOrder {
  const slots = [...columnsIn(expr)].flatMap((id) => env.slotOf(id) ?? []);
  const [numbersOf, form] = [compileNumbers(expr, env), formOf(expr.type)];
  const isCollated = activeCollation(expr.type) !== undefined;
  const textSlot = isCollated ? undefined : textSlotOf(expr, env);
  return (key, frame) => {
    // Vectorized expressions share their registers, so each key needs its own copy of the values.
    let own: Float64Array | undefined;
    return (selection, cutoff) => {
      const numbers = numbersOf?.(selection, frame);
      if (numbers !== undefined && form !== undefined) {
        const unit = POWERS_OF_TEN[cutoff === null ? 0 : numbers.scale - scaleOf(form, cutoff)];
        const last = unit === undefined ? undefined : numberOf(form, cutoff);
        // A product that is too large to be exact still compares correctly with the values, which are all smaller.
        if (last !== undefined) {
          (own ??= new Float64Array(SELECTION_ROWS.usual)).set(numbers.values);
          return byNumbers(key, own, last * (unit ?? 1));
        }
      }
      const texts = textSlot === undefined ? undefined : selection.vector(textSlot)?.texts;
      if (texts === undefined) return byDatums(key, selection, slots, cutoff);
      return byTexts(key, selection, texts, cutoff as string | null);
    };
  };
}

/** Orders two values of which at least one is NULL. */
function orderOfNulls({ isNullsFirst }: Key, isFirstNull: boolean, isSecondNull: boolean): number {
  return isFirstNull === isSecondNull ? 0 : isFirstNull === isNullsFirst ? -1 : 1;
}

function byNumbers(key: Key, values: Float64Array, cutoff: number): RowOrder {
  const sign = key.isDescending ? -1 : 1;
  return (a, b) => {
    const x = values[a] ?? NaN;
    const y = b === CUTOFF ? cutoff : (values[b] ?? NaN);
    if (x < y) return -sign;
    if (x > y) return sign;
    return orderOfNulls(key, Number.isNaN(x), Number.isNaN(y));
  };
}

function byTexts(
  key: Key,
  { places }: Selection,
  texts: ColumnTexts,
  cutoff: string | null,
): RowOrder {
  const sign = key.isDescending ? -1 : 1;
  const { nulls } = texts;
  // No row is as long as this prefix, so the rest of the cutoff cannot affect a comparison.
  const last = Buffer.from(cutoff?.slice(0, TEXT_BYTES_MAX.value + 2) ?? '');
  return (a, b) => {
    const x = places[a] ?? 0;
    const y = b === CUTOFF ? 0 : (places[b] ?? 0);
    const isNull = nulls?.[x] === 1;
    const isOtherNull = b === CUTOFF ? cutoff === null : nulls?.[y] === 1;
    if (isNull || isOtherNull) return orderOfNulls(key, isNull, isOtherNull);
    if (b === CUTOFF) return sign * compareTextAt(texts, x, last, 0, last.length);
    return sign * compareTextRows(texts, x, y);
  };
}

function byDatums(
  key: Key,
  selection: Selection,
  slots: readonly number[],
  cutoff: Datum,
): RowOrder {
  const sign = key.isDescending ? -1 : 1;
  const load = selection.loader(slots);
  const known = new Array<Datum | undefined>(selection.count);
  const valueOf = (row: number): Datum => {
    return (known[row] ??= key.evaluate(load(selection.places[row] ?? 0)));
  };
  return (a, b) => {
    const x = valueOf(a);
    const y = b === CUTOFF ? cutoff : valueOf(b);
    if (x === null || y === null) return orderOfNulls(key, x === null, y === null);
    return sign * key.compare(x, y);
  };
}
