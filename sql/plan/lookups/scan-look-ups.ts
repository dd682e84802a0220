/** The batched lookups of a table scan (batch.ts). Each frame reads some keys or one short span of an index. */
import { must } from '../../../base/assert.ts';
import type { KvRow, ScanOptions } from '../../../base/kv/kv-txn.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { internalError } from '../../errors/sql-error.ts';
import {
  deferring,
  mayHaveReferences,
  unfetchedBytes,
  wholeRows,
} from '../../../base/kv/whole-rows.ts';
import { largeValuesOf } from '../../exec/operator.ts';
import type { Completion } from '../../exec/operators/point-lookups.ts';
import { keysPerRequest, noteFetchedRows } from '../../exec/operators/key-chunks.ts';
import { fetchPoints } from '../../exec/operators/point-lookups.ts';
import type { RowSource } from '../../exec/operators/scan-operators.ts';
import { decodeRow } from '../../exec/operators/scan-operators.ts';
import { Runahead } from '../../exec/runahead.ts';
import type { Row } from '../../types/datum.ts';
import type { Frame } from '../frame.ts';
import type { CompiledScan } from '../scans/compile-scan.ts';
import { indexFilterOf, sourceOf } from '../scans/open-scan.ts';
import type { Answer, LookUpBatch, LookUps } from './batch.ts';
import { FRAME_ROWS_MAX } from './batch.ts';
import { filterLookUps } from './row-look-ups.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The remaining frames are declined once the long spans outnumber the others by this many. */
const LONG_SPANS_MAX = threshold('scan-look-ups.LONG_SPANS_MAX', 4, 1);

/** If the filter has rejected the first entries of a span, a second round reads this many times as many. */
const SECOND_ROUND_FACTOR = threshold('scan-look-ups.SECOND_ROUND_FACTOR', 8, 2);

interface Round {
  readonly scan: CompiledScan;
  readonly isPoint: boolean;
  readonly factor: number;
}

interface Reading {
  readonly scan: CompiledScan;
  readonly source: RowSource;
  readonly filter: ReadFilter | undefined;
  readonly batch: LookUpBatch;
  readonly complete: Completion;
  /** The positions of the frames whose spans were not read to the end. */
  readonly unfinished: number[];
}

type Fetched = (readonly KvRow[] | undefined)[];

export function scanLookUps(scan: CompiledScan, isPoint: boolean): LookUps | undefined {
  let lookUps: LookUps | undefined = (frames, batch, most) =>
    lookUp({ scan, isPoint, factor: 1 }, frames, batch, most);
  for (const { condition, subqueries } of scan.behind)
    lookUps = filterLookUps(lookUps, condition, subqueries);
  return lookUps;
}

function* lookUp(
  { scan, isPoint, factor }: Round,
  frames: readonly Frame[],
  batch: LookUpBatch,
  most: number,
): Steps<Answer[]> {
  const first = frames[0];
  if (first === undefined) return [];
  const { spec, predicate, describe } = scan;
  const { onScan } = first.execution;
  if (onScan !== undefined && describe !== undefined)
    for (const frame of frames) onScan(describe, frame);
  const own = scan.filters.ofLookups(first);
  const indexFilter = indexFilterOf(scan, own, first, 'ofLookups');
  const source = sourceOf(scan, first);
  const complete: Completion = (rows) => {
    batch.charge(unfetchedBytes(rows, spec.fence), 0);
    return wait(wholeRows(largeValuesOf(first.execution), rows, spec.fence));
  };
  const reading: Reading = {
    scan,
    source,
    filter: indexFilter ?? own,
    batch,
    complete,
    unfinished: [],
  };
  const fetched = yield* isPoint
    ? readPoints(reading, frames)
    : readSpans(reading, frames, most, factor);
  if (indexFilter !== undefined) indexFilter.predicateRead.isScanOpen = false;
  const decode = (stored: KvRow, frame: Frame): Row | undefined => {
    const row = decodeRow(spec, stored);
    return predicate === undefined || predicate(row, frame) === true ? batch.keep(row) : undefined;
  };
  const answers: Answer[] = yield* batch.map(frames, fetched, decode, most);
  const read = countRows(fetched);
  const { tally } = first.execution;
  if (!isPoint) tally?.add(scan.site, frames.length, read, countRows(answers));
  else if (tally !== undefined) tally.rows += read;
  scan.countReads(first, read);
  const undecided = reading.unfinished.filter((at) => must(answers[at]).length < most);
  if (undecided.length === 0) return answers;
  const second = { scan, isPoint, factor: SECOND_ROUND_FACTOR.value };
  const mayGrow = factor === 1 && entriesWanted(scan, first, most) < FRAME_ROWS_MAX.value;
  const again = mayGrow ? undecided.map((at) => must(frames[at])) : [];
  const found = yield* lookUp(second, again, batch, most);
  undecided.forEach((at, i) => (answers[at] = found[i]));
  return answers;
}

function countRows(lists: readonly (readonly unknown[] | undefined)[]): number {
  let count = 0;
  for (const list of lists) count += list?.length ?? 0;
  return count;
}

function charged(rows: readonly KvRow[], batch: LookUpBatch): readonly KvRow[] {
  let bytes = 0;
  for (const { key, value } of rows) bytes += key.length + value.length;
  batch.charge(bytes, rows.length);
  return rows;
}

function* readPoints(
  { scan: { access, spec }, source, filter, batch, complete }: Reading,
  frames: readonly Frame[],
): Steps<Fetched> {
  const fetched: Fetched = [];
  for (let at = 0; at < frames.length;) {
    const keys: (readonly Key[])[] = [];
    // The keys of one frame are never split, so a request can have more.
    const most = keysPerRequest(spec.codec, frames.length);
    for (let count = 0; count < most && at < frames.length; at++) {
      const found = access(must(frames[at]));
      if (found.kind !== 'points')
        throw internalError('a point lookup has an access path that is not a list of keys');
      keys.push(found.keys);
      count += found.keys.length;
    }
    for (const rows of yield* fetchPoints(spec, source, keys, filter, complete))
      fetched.push(charged(rows, batch));
    if (at < frames.length) yield* batch.yielder.after(most);
  }
  return fetched;
}

function* readSpans(
  reading: Reading,
  frames: readonly Frame[],
  most: number,
  factor: number,
): Steps<Fetched> {
  const { scan, source, filter, batch } = reading;
  const first = must(frames[0]);
  const { spec } = scan;
  const limit = Math.min(factor * entriesWanted(scan, first, most), FRAME_ROWS_MAX.value);
  const options = { reverse: spec.isReverse, limit, filter };
  const spans: (Span | undefined)[] = [];
  yield* batch.yielder.each(frames, (frame) => spans.push(onlySpan(scan, frame)));
  const runahead = new Runahead<Span | undefined>(source, first.execution, (span, { prefetch }) =>
    entriesOf(scan, prefetch.reads, span, options),
  );
  const fetched: Fetched = frames.map(() => undefined);
  try {
    for (let at = 0, long = 0; at < spans.length && 2 * long - at < LONG_SPANS_MAX.value; at++) {
      const read = entriesOf(scan, source, spans[at], options, batch);
      const entries = yield* runahead.during(read, spans, at);
      if (entries.length === limit && limit < most) long++;
      else {
        fetched[at] = entries;
        if (entries.length === limit) reading.unfinished.push(at);
      }
      if (batch.yielder.isDue(1 + entries.length)) yield* batch.yielder.yieldNow();
    }
  } finally {
    runahead.close();
  }
  return spec.isPrimary ? fetched : yield* rowsOf(reading, fetched);
}

/** Returns how many entries to read from each span. */
function entriesWanted({ predicate, goal }: CompiledScan, frame: Frame, most: number): number {
  const expected = goal?.at(frame) ?? Infinity;
  // A span that exceeds the goal is read twice, unless the caller accepts its first rows.
  if (most === Infinity) return 2 * expected + 2;
  return predicate === undefined ? most : Math.max(most, expected);
}

/** Returns undefined if no row can match, as for a NULL key. */
function onlySpan({ access }: CompiledScan, frame: Frame): Span | undefined {
  const found = access(frame);
  if (found.kind === 'spans' && found.spans.length <= 1) return found.spans[0];
  if (found.kind === 'points' && found.keys.length === 0) return undefined;
  throw internalError('a span lookup has an access path that is not one span');
}

function* entriesOf(
  { spec }: CompiledScan,
  source: RowSource,
  span: Span | undefined,
  options: ScanOptions,
  batch?: LookUpBatch,
): Steps<readonly KvRow[]> {
  let entries: readonly KvRow[] = [];
  if (span === undefined) return entries;
  const cursor = source.scan(span, spec.fence, options);
  try {
    while (cursor.isExhausted !== true) {
      const next = cursor.next();
      const more = next instanceof Promise ? yield* wait(next) : next;
      if (more === undefined) break;
      if (batch !== undefined) charged(more, batch);
      entries = entries.length === 0 ? more : entries.concat(more);
    }
    return entries;
  } finally {
    cursor.close();
  }
}

/** Replaces the entries of a secondary index by their rows. */
function* rowsOf(
  { scan, source, filter, batch, complete }: Reading,
  entries: Fetched,
): Steps<Fetched> {
  const { codec, fence } = scan.spec;
  const keys: Key[] = [];
  for (const list of entries) list?.forEach((entry) => keys.push(codec.keyOfEntry(entry)));
  const rows: KvRow[] = [];
  while (rows.length < keys.length) {
    const some = keys.slice(rows.length, rows.length + keysPerRequest(codec, keys.length));
    const values = yield* wait(source.getMany(some, deferring(fence), filter));
    const stored = some.map((key, i) => {
      const value = values[i];
      if (value === undefined) throw internalError('an index entry has no row');
      return { key, value };
    });
    const found = mayHaveReferences(stored) ? yield* complete(stored) : stored;
    noteFetchedRows(codec, found);
    rows.push(...charged(found, batch));
    yield* batch.yielder.after(found.length);
  }
  let at = 0;
  return entries.map((list) => list && rows.slice(at, (at += list.length)));
}
