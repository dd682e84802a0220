/**
 * Compiles an access path to a function that returns the keys or spans to read. The function evaluates the search keys
 * and encodes them in the index's key format.
 */
import type { ScalarFrame, Compiled } from '../../compile/frame.ts';
import { must } from '../../../base/assert.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MAX, pointSpan, prefixEnd, prefixSpan } from '../../../base/span.ts';
import { ROW_END, indexPrefix } from '../../../base/kv/keyspace.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import type { TableCodec } from '../../exec/tables/table-codec.ts';
import { codecOf, keyColumnsOf, columnById } from '../../exec/tables/table-codec.ts';
import { compileKeyDecoder, pieceEncoderFor, presentEncoderFor } from '../../rowcodec/row-key.ts';
import type { KeyColumn } from '../../rowcodec/row-key.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { elementOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { isSingle } from '../../optimize/index-conditions.ts';
import type { AccessPath } from '../../optimize/access-path.ts';
import type { Bound, IntervalSearch, KeyRange } from '../../optimize/key-search.ts';
import { combinationsOf } from '../../optimize/key-search.ts';
import type { Probe } from '../../exec/indexes/skip-scan.ts';
import { skipScanSpans } from '../../exec/indexes/skip-scan.ts';
import type { Placer } from '../../types/casts/key-placement.ts';
import { Between, SAME_PLACE, placerFor } from '../../types/casts/key-placement.ts';
import type { KeyPart } from '../../optimize/index-conditions.ts';
import type { CompileEnv } from '../../compile/compile-scalar.ts';
import { compileScalar, chargeRetainedScalars } from '../../compile/compile-scalar.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { Work } from '../../../base/work.ts';
import { inParts } from '../../../base/work.ts';
import { sortStrings, mergeSort } from '../../../base/collections/merge-sort.ts';
import type { Steps } from '../../../base/steps.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { Yielder } from '../../exec/operator.ts';
import type { PendingAccess, ScanAccess } from '../../exec/operators/scan-operators.ts';
import { IntervalKeys, endOfOrderedEntries } from '../../exec/indexes/interval-keys.ts';
import { extentOf, limitsOf } from '../../types/ranges/extents.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The index entries to read, in index order. Each point matches at most one entry. */
export type Access =
  | { readonly kind: 'points'; readonly keys: readonly Key[] }
  | { readonly kind: 'spans'; readonly spans: readonly Span[] };

/** Computes the keys or spans for one execution. May throw `EvaluationWait`. */
export interface CompiledAccess<F = ScalarFrame> {
  (frame: F): Access;
  /**
   * A variant for callers that can yield, which encodes long key lists in steps. Absent if each column has a single
   * value. Without `probe`, a skip scan reads all its groups in full.
   */
  readonly yielding?: (frame: F, probe?: Probe) => Access | PendingAccess;
  /** Set if the access has at most one point. Returns its key, or undefined if no row can match. */
  readonly onlyKey?: (frame: F) => Key | undefined;
}

/** Maximum number of keys that are encoded, sorted or turned into spans without yielding. */
const KEYS_AT_ONCE = threshold('compile-access.KEYS_AT_ONCE', 1024, 1);

const NOTHING: Access = { kind: 'points', keys: [] };

/** The index columns to search. */
interface Target {
  readonly prefix: string;
  /** Set if other keys with the prefix follow the searched ones. */
  readonly end: Key | undefined;
  readonly columns: readonly SearchedColumn[];
  readonly compile: (value: Scalar) => Compiled;
  /** Set if the search values are whole row keys of this table. */
  readonly rowKeysOf: TableCodec | undefined;
}

interface SearchedColumn extends KeyColumn {
  readonly isNullable: boolean;
  readonly encode: (datum: Datum) => string;
}

export function compileAccess(
  table: TableDescriptor,
  path: AccessPath,
  env: CompileEnv,
): CompiledAccess {
  const { index, branches, skip, isPoint } = path;
  const codec = codecOf(table);
  const prefix = path.isPrimary ? codec.prefix : indexPrefix(storageIdOf(table), index.id);
  const target: Target = {
    prefix,
    end: index.hasIntervalKeys && endOfOrderedEntries(prefix, index),
    columns: keyColumnsOf(table, index).map((column, i) => {
      const { columnId, expression } = must(index.columns[i]);
      const { type, isDescending, isNullsFirst } = column;
      const isNullable = expression !== undefined || !columnById(table, columnId).isNotNull;
      return { type, isDescending, isNullsFirst, isNullable, encode: pieceEncoderFor(column) };
    }),
    compile: (value) => compileScalar(value, env),
    rowKeysOf: path.isByRowKey === true ? codec : undefined,
  };
  if (path.interval !== undefined) return compileIntervals(path.interval, target);
  if (branches !== undefined) return compileUnion(branches, isPoint, target);
  return skip === undefined ? compileRange(path, isPoint, target) : compileSkip(skip, target);
}

function compileUnion(
  branches: readonly KeyRange[],
  isPoint: boolean,
  target: Target,
): CompiledAccess {
  // Branches can share a value. If it is a subquery, it must be planned and run only once.
  const known = new Map<Scalar, Compiled>();
  const compile = (value: Scalar): Compiled =>
    known.getOrInsertComputed(value, () => target.compile(value));
  const shared = { ...target, compile };
  const parts = branches.map((branch) => compileRange(branch, isPoint, shared));
  const atOnce = (frame: ScalarFrame): Access => {
    const spans: Span[] = [];
    for (const part of parts) addSpans(spans, part(frame));
    return united(spans.sort(byStart), isPoint);
  };
  const count = branches.reduce(
    (sum, { equal }) => sum + equal.reduce((product, part) => product * combinationsOf(part), 1),
    0,
  );
  if (
    count <= KEYS_AT_ONCE.value &&
    !branches.some(({ equal }) => equal.some(({ isArray }) => isArray))
  )
    return atOnce;
  const yielding = (frame: ScalarFrame): PendingAccess => ({
    kind: 'pending',
    finish: (yielder) => unionInParts(parts, isPoint, frame, yielder),
  });
  return Object.assign(atOnce, { yielding });
}

function* unionInParts(
  parts: readonly CompiledAccess[],
  isPoint: boolean,
  frame: ScalarFrame,
  yielder: Yielder,
): Steps<Access> {
  const spans: Span[] = [];
  for (const part of parts) yield* collectSpans(spans, part, frame, yielder);
  yield* yielder.through(mergeSort(spans, byStart));
  return united(spans, isPoint);
}

function* collectSpans(
  spans: Span[],
  compiled: CompiledAccess,
  frame: ScalarFrame,
  yielder: Yielder,
): Steps<Span[]> {
  const before = spans.length;
  const access = yield* evaluating(() => (compiled.yielding ?? compiled)(frame));
  addSpans(spans, access.kind === 'pending' ? yield* access.finish(yielder) : access);
  yield* yielder.after(1 + spans.length - before);
  return spans;
}

function addSpans(spans: Span[], access: ScanAccess): void {
  if (access.kind === 'spans') for (const span of access.spans) spans.push(span);
  if (access.kind === 'points') for (const key of access.keys) spans.push(pointSpan(key));
}

function byStart(a: Span, b: Span): number {
  return a.start < b.start ? -1 : Number(a.start > b.start);
}

/** Merges the spans that overlap or touch, so that each entry is read once, and in index order. */
function united(sorted: readonly Span[], isPoint: boolean): Access {
  const spans: Span[] = [];
  for (const span of sorted) {
    const last = spans.at(-1);
    if (last === undefined || last.end < span.start) spans.push(span);
    else if (last.end < span.end) spans[spans.length - 1] = { start: last.start, end: span.end };
  }
  return isPoint
    ? { kind: 'points', keys: spans.map(({ start }) => start) }
    : { kind: 'spans', spans };
}

/** More than `KEYS_AT_ONCE` groups are read in full, which limits the number of spans. */
function compileIntervals(
  { section, group, operator, value }: IntervalSearch,
  target: Target,
): CompiledAccess {
  const keys = new IntervalKeys(section, target.columns);
  const groups = compileRange(group, false, {
    ...target,
    prefix: target.prefix + keys.mark,
    end: undefined,
    columns: section.group.map((place) => must(target.columns[place])),
  });
  const compiled = target.compile(value);
  const narrowed = <T extends Access | PendingAccess>(found: T, frame: ScalarFrame): T | Access => {
    if (found.kind !== 'spans' || found.spans.length > KEYS_AT_ONCE.value) return found;
    const other = compiled(NO_ROW, frame);
    if (other === null) return NOTHING;
    const limits = limitsOf(operator, extentOf(value.type, other));
    const spans = found.spans.flatMap(({ start }) => keys.spansIn(start, limits));
    return spans.length === 0 ? NOTHING : { kind: 'spans', spans };
  };
  const yielding = (frame: ScalarFrame): Access | PendingAccess =>
    narrowed((groups.yielding ?? groups)(frame), frame);
  return Object.assign((frame: ScalarFrame) => narrowed(groups(frame), frame), { yielding });
}

interface CompiledSkip {
  readonly outer: CompiledAccess;
  readonly inner: CompiledAccess;
  readonly groupOf: (key: Key) => Key;
}

function compileSkip(skip: NonNullable<AccessPath['skip']>, target: Target): CompiledAccess {
  const { prefix, columns } = target;
  const endOfGroup = compileKeyDecoder(columns.slice(0, skip.depth), []);
  const outer = compileRange(skip.outer, false, target);
  const compiled: CompiledSkip = {
    outer,
    inner: compileRange(skip.inner, false, {
      ...target,
      prefix: '',
      end: undefined,
      columns: columns.slice(skip.depth),
    }),
    groupOf: (key) => key.slice(0, endOfGroup(key, prefix.length, [])) as Key,
  };
  const yielding = (frame: ScalarFrame, probe?: Probe): Access | PendingAccess =>
    probe === undefined
      ? (outer.yielding ?? outer)(frame)
      : { kind: 'pending', finish: (yielder) => skipping(compiled, probe, frame, yielder) };
  return Object.assign((frame: ScalarFrame) => outer(frame), { yielding });
}

function* skipping(
  skip: CompiledSkip,
  probe: Probe,
  frame: ScalarFrame,
  yielder: Yielder,
): Steps<Access> {
  const outer = yield* collectSpans([], skip.outer, frame, yielder);
  const inner = yield* collectSpans([], skip.inner, frame, yielder);
  return {
    kind: 'spans',
    spans: yield* skipScanSpans({ outer, inner, groupOf: skip.groupOf, probe }, yielder),
  };
}

// -- keys -----------------------------------------------------------------------------------------------------------

function compileRange(range: KeyRange, isPoint: boolean, target: Target): CompiledAccess {
  const { prefix, columns, rowKeysOf } = target;
  const toAccess = isPoint
    ? (texts: readonly string[]): Access => ({
        kind: 'points',
        keys: texts.map((pieces) => (prefix + pieces + ROW_END) as Key),
      })
    : spansOf(range, target);

  if (rowKeysOf === undefined && range.equal.every(isSingle)) {
    // The most common case needs no lists: each column has a single value.
    const pieces = range.equal.map(({ values }, i) => pieceOf(must(columns[i]), values[0], target));
    if (!isPoint) {
      return (frame) => {
        const text = joinedPieces(pieces, '', '', frame);
        return text === undefined ? NOTHING : toAccess([text], frame);
      };
    }
    const onlyKey = joinedPieces.bind(undefined, pieces, prefix, ROW_END) as (
      frame: ScalarFrame,
    ) => Key | undefined;
    const access = (frame: ScalarFrame): Access => {
      const key = onlyKey(frame);
      return key === undefined ? NOTHING : { kind: 'points', keys: [key] };
    };
    return Object.assign(access, { onlyKey });
  }
  const parts = range.equal.map((part, i) =>
    rowKeysOf === undefined
      ? piecesOf(must(columns[i]), part, target)
      : rowKeyPieces(rowKeysOf, part, target),
  );
  const atOnceOf = (lists: readonly PieceList[], frame: ScalarFrame): Access => {
    const texts = combinations(lists);
    return texts.length === 0 ? NOTHING : toAccess(texts, frame);
  };
  const listsOf = (frame: ScalarFrame): PieceList[] => parts.map((part) => part(frame));
  const yielding = (frame: ScalarFrame): Access | PendingAccess => {
    const lists = listsOf(frame);
    const count = lists.reduce((product, { length }) => product * Math.max(1, length), 1);
    if (count <= KEYS_AT_ONCE.value) return atOnceOf(lists, frame);
    const finish = (yielder: Yielder): Steps<Access> =>
      accessInParts(lists, (texts) => toAccess(texts, frame), yielder);
    return { kind: 'pending', finish };
  };
  return Object.assign((frame: ScalarFrame) => atOnceOf(listsOf(frame), frame), { yielding });
}

function* accessInParts(
  lists: readonly PieceList[],
  toAccess: (texts: readonly string[]) => Access,
  yielder: Yielder,
): Steps<Access> {
  const texts = yield* yielder.through(manyCombinations(lists));
  const keys: Key[] = [];
  const spans: Span[] = [];
  for (let at = 0; at < texts.length; at += KEYS_AT_ONCE.value) {
    const part = yield* evaluating(() => toAccess(texts.slice(at, at + KEYS_AT_ONCE.value)));
    if (part.kind === 'points') keys.push(...part.keys);
    else spans.push(...part.spans);
    yield* yielder.after(KEYS_AT_ONCE.value);
  }
  return spans.length === 0 ? { kind: 'points', keys } : { kind: 'spans', spans };
}

/** The search for one value of a column. `value` is undefined for IS NULL. */
interface Piece {
  readonly value: Compiled | undefined;
  readonly place: Placer | undefined;
  readonly encode: (datum: Datum) => string;
}

/**
 * Encodes the values of the pieces between `head` and `tail`. Returns undefined if no row can match, as for NULL or a
 * number outside the column's range. It still evaluates the later pieces, because they may raise an error.
 */
function joinedPieces(
  pieces: readonly Piece[],
  head: string,
  tail: string,
  frame: ScalarFrame,
): string | undefined {
  let joined = '';
  let mayMatch = true;
  for (let i = 0; i < pieces.length; i++) {
    const { value, place, encode } = pieces[i] as Piece;
    let datum: Datum | Between = value === undefined ? null : (value(NO_ROW, frame) ?? NOWHERE);
    if (place !== undefined && !(datum instanceof Between)) datum = place(datum, frame.ctx);
    if (datum instanceof Between) mayMatch = false;
    else joined += encode(datum);
  }
  return mayMatch ? head + joined + tail : undefined;
}

/** The search values for one column. They are already evaluated, so `pieceAt`, which encodes one, never waits. */
interface PieceList {
  readonly length: number;
  pieceAt(index: number): string | undefined;
}

type Pieces = (frame: ScalarFrame) => PieceList;

function piecesOf(
  column: SearchedColumn,
  { values, isArray, isMultiple }: KeyPart,
  { compile }: Target,
): Pieces {
  // An ambiguous value has up to two keys, and takes two positions in the list.
  const width = isMultiple === true ? 2 : 1;
  const placers = new Map<number, Placer>();
  const placed = (type: SqlType, value: Datum, { ctx }: ScalarFrame): Datum | Between => {
    let place = placers.get(type.oid);
    if (place === undefined) placers.set(type.oid, (place = placerOf(column, type)));
    return value === null ? NOWHERE : place(value, ctx);
  };
  const listOf = (count: number, placeAt: (index: number) => Datum | Between): PieceList => ({
    length: count * width,
    pieceAt: (index) => {
      const place = placeAt(Math.floor(index / width));
      const datum = place instanceof Between ? place.equal[index % width] : place;
      return datum === undefined ? undefined : column.encode(datum);
    },
  });
  if (isArray) {
    const array = compile(must(values[0]));
    const type = elementOf(must(values[0]).type);
    return (frame) => {
      const elements = (array(NO_ROW, frame) as ArrayValue | null)?.elements ?? [];
      return listOf(elements.length, (index) => placed(type, elements[index] ?? null, frame));
    };
  }
  if (values.length > KEYS_AT_ONCE.value && values.every((value) => value?.kind === 'constant')) {
    chargeRetainedScalars(values);
    return (frame) =>
      listOf(values.length, (index) => {
        const { type, value } = must(values[index]);
        return placed(type, value, frame);
      });
  }
  const compiled = values.map((value) => value && { type: value.type, evaluate: compile(value) });
  return (frame) => {
    const places = compiled.map((each) =>
      each ? placed(each.type, each.evaluate(NO_ROW, frame), frame) : null,
    );
    return listOf(places.length, (index) => places[index] ?? null);
  };
}

/** The place of NULL, which no comparison matches. */
const NOWHERE = new Between(undefined, undefined);

function placerOf(column: KeyColumn, value: SqlType): Placer {
  return placerFor(column.type, value) ?? SAME_PLACE;
}

/** Extracts the primary key pieces from whole row keys, and skips the keys of other tables. */
function rowKeyPieces(
  codec: TableCodec,
  { values, isArray }: KeyPart,
  { compile }: Target,
): Pieces {
  const compiled = values.map((value) => compile(must(value)));
  return (frame) => {
    const given = compiled.map((value) => value(NO_ROW, frame));
    const keys = isArray ? ((given[0] as ArrayValue | null)?.elements ?? []) : given;
    const pieceAt = (index: number): string | undefined => {
      const key = keys[index] as Key | null;
      return key?.startsWith(codec.prefix) === true ? codec.piecesOfKey(key) : undefined;
    };
    return { length: keys.length, pieceAt };
  };
}

function pieceOf(column: SearchedColumn, value: Scalar | undefined, { compile }: Target): Piece {
  if (value === undefined) return { value, place: undefined, encode: column.encode };
  const compiled = compile(value);
  const place = placerFor(column.type, value.type);
  return { value: compiled, place, encode: place ? column.encode : presentEncoderFor(column) };
}

/** Returns every combination of the encoded values of the leading columns, in key order and without duplicates. */
function combinations(lists: readonly PieceList[]): readonly string[] {
  let texts = [''];
  for (const list of lists) {
    if (list.length === 1 && texts.length === 1) {
      const piece = list.pieceAt(0);
      if (piece === undefined) return [];
      texts[0] = (texts[0] ?? '') + piece;
      continue;
    }
    const tails = withoutRepeats(sortStrings(addPieces([], list, 0, list.length)));
    const isFirst = texts.length === 1 && texts[0] === '';
    texts = isFirst ? tails : addCombinations([], texts, tails, 0, texts.length * tails.length);
  }
  return texts;
}

/** Computes `combinations` for long lists, and yields between parts. */
function* manyCombinations(lists: readonly PieceList[]): Work<readonly string[]> {
  let texts = [''];
  for (const list of lists) {
    const tails = yield* distinctPieces(list);
    const heads = texts;
    const joined: string[] = [];
    yield* inParts(heads.length * tails.length, (from, to) => {
      addCombinations(joined, heads, tails, from, to);
    });
    texts = joined;
  }
  return texts;
}

/** Encodes the values, and returns them in key order without duplicates. */
function* distinctPieces(list: PieceList): Work<readonly string[]> {
  const pieces: string[] = [];
  yield* inParts(list.length, (from, to) => {
    addPieces(pieces, list, from, to);
  });
  yield* mergeSort(pieces, (a, b) => (a < b ? -1 : Number(a > b)));
  return withoutRepeats(pieces);
}

function addPieces(pieces: string[], list: PieceList, from: number, to: number): string[] {
  for (let at = from; at < to; at++) {
    const piece = list.pieceAt(at);
    if (piece !== undefined) pieces.push(piece);
  }
  return pieces;
}

/** No encoded value is a prefix of another, so the concatenations come out in key order. */
function addCombinations(
  texts: string[],
  heads: readonly string[],
  tails: readonly string[],
  from: number,
  to: number,
): string[] {
  for (let at = from; at < to; at++)
    texts.push(
      (heads[Math.floor(at / tails.length)] as string) + (tails[at % tails.length] as string),
    );
  return texts;
}

/** Removes the duplicates in place. */
function withoutRepeats(sorted: string[]): string[] {
  let count = Math.min(1, sorted.length);
  for (let i = 1; i < sorted.length; i++)
    if (sorted[i] !== sorted[count - 1]) sorted[count++] = sorted[i] as string;
  if (count < sorted.length) sorted.length = count;
  return sorted;
}

// -- ranges ---------------------------------------------------------------------------------------------------------

function spansOf(
  range: KeyRange,
  target: Target,
): (texts: readonly string[], frame: ScalarFrame) => Access {
  const { prefix, columns } = target;
  const { equal, low, high, isPresent } = range;
  const column = columns[equal.length];
  const lastEnd = equal.length === 0 ? target.end : undefined;
  if (column === undefined || ((low ?? high) === undefined && !isPresent))
    return (texts) => ({
      kind: 'spans',
      spans: texts.map((text) => {
        const start = (prefix + text) as Key;
        return { start, end: lastEnd ?? prefixEnd(start) };
      }),
    });
  const startOf = edgeOf(range, equal.length, 'start', target);
  const endOf = edgeOf(range, equal.length, 'end', target);
  const nulls = prefixSpan(column.encode(null) as Key);
  const first = column.isNullable && column.isNullsFirst ? nulls.end : OPEN.start;
  const last = column.isNullable && !column.isNullsFirst ? nulls.start : OPEN.end;
  return (texts, frame) => {
    const from = startOf(frame);
    const to = endOf(frame);
    const start = from > first ? from : first;
    const end = to < last ? to : last;
    if (start >= end) return NOTHING;
    const spans = texts.map((text) => {
      const head = (prefix + text) as Key;
      return {
        start: (head + start) as Key,
        end: end === OPEN.end ? (lastEnd ?? prefixEnd(head)) : ((head + end) as Key),
      };
    });
    return { kind: 'spans', spans };
  };
}

/** Computes the start or end key of a span, without the prefix that precedes the bounded column. */
type Edge = (frame: ScalarFrame) => string;

/** The edges that exclude nothing, and those that exclude everything. Every encoded value lies between them. */
const OPEN = { start: '', end: KEY_MAX } as const;
const CLOSED = { start: KEY_MAX, end: '' } as const;

function edgeOf(
  bounds: Pick<KeyRange, 'low' | 'high'>,
  position: number,
  edge: keyof Span,
  target: Target,
): Edge {
  const column = must(target.columns[position]);
  // Spans are in index order, so a descending column starts at its upper bound.
  const side = column.isDescending === (edge === 'start') ? 'high' : 'low';
  const keyOf = (datum: Datum, isInclusive: boolean): string => {
    const piece = column.encode(datum) as Key;
    return isInclusive === (edge === 'start') ? piece : prefixEnd(piece);
  };
  const compileBound = ({ expr, isInclusive, within, also }: Bound): Edge => {
    const compiled = target.compile(expr);
    const place = placerOf(column, expr.type);
    const inner = within && edgeOf(within, position + 1, edge, target);
    const own: Edge = (frame) => {
      const value = compiled(NO_ROW, frame);
      const placed = value === null ? NOWHERE : place(value, frame.ctx);
      if (placed instanceof Between) {
        const nearest = placed[side];
        if (nearest === undefined) return CLOSED[edge];
        return nearest === null ? OPEN[edge] : keyOf(nearest, true);
      }
      const rest = inner?.(frame) ?? OPEN[edge];
      return rest === OPEN[edge] ? keyOf(placed, isInclusive) : column.encode(placed) + rest;
    };
    if (also === undefined) return own;
    const other = compileBound(also);
    return (frame) => {
      const [a, b] = [own(frame), other(frame)];
      return a > b === (edge === 'start') ? a : b;
    };
  };
  const bound = bounds[side];
  return bound === undefined ? () => OPEN[edge] : compileBound(bound);
}
