/** Describes a sample of strings, documents, arrays or ranges, for which a histogram of numbers does not work. */
import { must } from '../../../base/assert.ts';
import { mergeSort } from '../../../base/collections/merge-sort.ts';
import type { Work } from '../../../base/work.ts';
import { defaultKeyRulesOf } from '../../catalog/tables/operator-classes.ts';
import type {
  BoundStatistics,
  ColumnStatistics,
  ElementStatistics,
  ValueDetails,
} from '../../catalog/tables/statistics.ts';
import { QUANTILE_CHARS_MAX } from '../../catalog/tables/statistics.ts';
import { comparatorFor, isComparable } from '../../types/compare.ts';
import { datumBytes } from '../../types/datum-size.ts';
import type { Datum } from '../../types/datum.ts';
import { DEFAULT_FORMAT } from '../../types/format-context.ts';
import { extentOf, hasExtents } from '../../types/ranges/extents.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { isScalarType } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import { categoryOf } from '../../types/type-registry.ts';
import { scramble } from '../scramble.ts';
import { boundsOf } from './sample-statistics.ts';
import { threshold } from '../../../base/thresholds.ts';

/** In a smaller table, the estimates make little difference. */
const VALUES_MIN = threshold('sample-details.VALUES_MIN', 32, 2);
const VALUES_MAX = threshold('sample-details.VALUES_MAX', 2048, 4);
const VALUE_BYTES_MAX = threshold('sample-details.VALUE_BYTES_MAX', 32 << 10, 16);
const QUANTILES = threshold('sample-details.QUANTILES', 101, 2);
const ELEMENTS_MAX = threshold('sample-details.ELEMENTS_MAX', 100, 1);
/** Further keys are counted as occurring once. */
const COUNTED_KEYS_MAX = threshold('sample-details.COUNTED_KEYS_MAX', 20_000, 1);

export function* describeDetails(
  type: SqlType,
  all: readonly Datum[],
  basic: ColumnStatistics,
): Work<ValueDetails> {
  if (all.length < VALUES_MIN.value || basic.bounds !== undefined || !isComparable(type)) return {};
  const present = all.filter((value) => value !== null);
  const step = Math.ceil(present.length / VALUES_MAX.value);
  const values = present.filter(
    (value, i) => scramble(i) % step === 0 && datumBytes(value) <= VALUE_BYTES_MAX.value,
  );
  if (values.length === 0) return {};
  // The fraction of the table's rows that each value stands for.
  const weight = (1 - basic.nullFraction) / values.length;
  if (hasExtents(type)) {
    const extents = values.flatMap((value) => extentOf(type, value) ?? []);
    const describe = (side: 'low' | 'high'): BoundStatistics => {
      const finite = extents.map((extent) => extent[side]).filter(Number.isFinite);
      const infinite = (extents.length - finite.length) * weight;
      return { bounds: boundsOf(finite), finite: finite.length * weight, infinite };
    };
    return { extents: { low: describe('low'), high: describe('high') } };
  }
  const keysOf = defaultKeyRulesOf(type)?.keysFor(type);
  if (keysOf !== undefined) return { elements: yield* elementsOf(values, keysOf, weight) };
  if (!isScalarType(type) || type.name === 'reg') return {};
  return { quantiles: yield* quantilesOf(type, values, basic) };
}

function* quantilesOf(
  type: SqlType,
  values: readonly Datum[],
  { common = [] }: ColumnStatistics,
): Work<string[] | undefined> {
  const commonTexts = new Set(common.map(({ text }) => text));
  const others: { readonly value: Datum; readonly text: string }[] = [];
  for (const value of values) {
    yield 0;
    const text = encodeText(type, value, DEFAULT_FORMAT);
    if (commonTexts.has(text)) continue;
    if (text.length <= QUANTILE_CHARS_MAX) others.push({ value, text });
    else if (categoryOf(type) !== 'S') return undefined;
    else {
      // The copy repairs a split surrogate pair, and does not keep the long string alive.
      const start = Buffer.from(text.slice(0, QUANTILE_CHARS_MAX)).toString();
      others.push({ value: start, text: start });
    }
  }
  const compare = comparatorFor(type);
  yield* mergeSort(others, (a, b) => compare(a.value, b.value));
  const length = Math.min(QUANTILES.value, others.length);
  const step = (others.length - 1) / Math.max(1, length - 1);
  return Array.from({ length }, (_, i) => must(others[Math.round(i * step)]).text);
}

function* elementsOf(
  values: readonly Datum[],
  keysOf: (value: Datum) => Iterable<string>,
  weight: number,
): Work<ElementStatistics> {
  const counts = new Map<string, number>();
  let uncounted = 0;
  for (const value of values) {
    for (const key of new Set(keysOf(value))) {
      const count = counts.get(key) ?? 0;
      if (count > 0 || counts.size < COUNTED_KEYS_MAX.value) counts.set(key, count + 1);
      else uncounted++;
      yield 0;
    }
  }
  const repeated = [...counts].filter(([, count]) => count > 1);
  const once = uncounted + counts.size - repeated.length;
  yield* mergeSort(repeated, (a, b) => b[1] - a[1]);
  const others = repeated.splice(ELEMENTS_MAX.value);
  // A key that was seen once is probably much rarer than that, so it adds no rows.
  const rows = others.reduce((sum, [, count]) => sum + count, 1);
  return {
    common: repeated.map(([key, count]) => ({ text: btoa(key), fraction: count * weight })),
    otherFraction: (rows * weight) / (others.length + once + 1),
  };
}
