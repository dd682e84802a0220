/**
 * Recognizes drawn values in the rows that a transaction has written (TXN-27). No plan shows the path of a value through
 * the client, a variable, a setting or a trigger. The tests use the text form, so they work for every type. A false
 * match costs a check of the scans, and at worst a serialization failure.
 */
import { indexPrefix } from '../../../base/kv/keyspace.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { prefixSpan, keyAfter } from '../../../base/span.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { UNIX_EPOCH_DAYS, daysFromCivil } from '../../types/datetime/calendar.ts';
import { DEFAULT_FORMAT } from '../../types/format-context.ts';
import { textEncoderFor } from '../../types/text-format.ts';
import type { SequenceDraws } from './draws.ts';
import { UnfetchedValue } from '../../types/unfetched-value.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Limit on the rows that are examined for one column. */
const EXAMINED_BYTES_MAX = threshold('copied-draws.EXAMINED_BYTES_MAX', 256 << 10, 32);
/** A time without a zone differs from UTC by less than this. */
const DAY_MS = 86_400_000;

const DATE_AND_TIME = /(\d{4})\D?(\d\d)\D?(\d\d)\D?\d\d\D?\d\d/g;
const ISO_DATE = /\d{4}-\d\d-\d\d/;
const UUID = /[\da-f]{8}-[\da-f]{4}-([\da-f])[\da-f]{3}-[\da-f]{4}-[\da-f]{12}/gi;
/** Seconds since an epoch or any finer count, the time of day, or binary data. */
const OTHER_TIME = /\d{9}|e\+\d\d|\d\d:\d\d:\d\d|[\da-f]{11}/i;

/** Returns the text of each value that the transaction has in the column, or undefined if there is too much data. */
export function* writtenTexts(
  txn: Pick<SessionTxn, 'ownWrites'>,
  tables: readonly TableDescriptor[],
  columnName: string,
): Steps<string[] | undefined> {
  const texts: string[] = [];
  let bytesLeft = EXAMINED_BYTES_MAX.value;
  for (const table of tables) {
    const ordinal = table.columns.findIndex(({ name }) => name === columnName);
    const column = table.columns[ordinal];
    if (column === undefined) continue;
    const [read, print] = [codecOf(table).readerOf([ordinal]), textEncoderFor(column.type)];
    const span = prefixSpan(indexPrefix(storageIdOf(table), table.primary.id));
    for (let { start } = span; ;) {
      const writes = yield* wait(txn.ownWrites({ start, end: span.end }, bytesLeft));
      if (writes.length === 0) break;
      for (const { key, value } of writes) {
        bytesLeft -= key.length + (value?.length ?? 0);
        if (bytesLeft <= 0) return undefined;
        const datum = value && (read({ key, value })[ordinal] ?? null);
        // An unfetched value was stored by an earlier transaction.
        if (datum !== null && !(datum instanceof UnfetchedValue))
          texts.push(print(datum, DEFAULT_FORMAT));
        if (column.type.name === 'bytea' && datum instanceof Uint8Array)
          texts.push(Buffer.from(datum).toString('latin1'));
        start = keyAfter(key);
      }
    }
  }
  return texts;
}

/** Tests for a drawn number, as in `17`, `INV-0017`, `{"id": 17}` or `\x00000011`. */
export function hasNumber(text: string, { first, last }: SequenceDraws): boolean {
  const numbers = /^\\x[\da-f]{2,16}$/.test(text)
    ? [`0${text.slice(1)}`]
    : (text.replaceAll(UUID, '').match(/[1-9]\d{0,18}/g) ?? []);
  const isDrawn = (number: bigint): boolean => (number - first) * (number - last) <= 0n;
  return numbers.map(BigInt).some((number) => isDrawn(number) || isDrawn(-number));
}

/** Tests for what may be a reading of the clock between two Unix times. */
export function hasTime(text: string, fromMs: number, toMs: number): boolean {
  if ([...text.matchAll(UUID)].some(([, version]) => version !== '4')) return true;
  const rest = text.replaceAll(UUID, '');
  for (const [, year, month, day] of rest.matchAll(DATE_AND_TIME)) {
    const dayMs =
      (daysFromCivil(Number(year), Number(month), Number(day)) + UNIX_EPOCH_DAYS) * DAY_MS;
    if (dayMs > fromMs - 2 * DAY_MS && dayMs < toMs + DAY_MS) return true;
  }
  return !ISO_DATE.test(rest) && OTHER_TIME.test(rest);
}
