/**
 * Compiles an access path to a function that returns the keys or spans to read. The function evaluates the search keys
 * and encodes them in the index's key format.
 */
import type { ScalarFrame, Compiled } from '../../compile/frame.ts';
import { must } from '../../../base/assert.ts';
import type { Key, Span } from '../../../base/span.ts';
import { ROW_END, indexPrefix } from '../../../base/kv/keyspace.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import type { IndexBound, TableCodec } from '../../exec/tables/table-codec.ts';
import { codecOf, indexSpan, keyColumnsOf, columnById } from '../../exec/tables/table-codec.ts';
import { encodeKeyPiece, pieceEncoderFor } from '../../rowcodec/row-key.ts';
import type { KeyColumn } from '../../rowcodec/row-key.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { elementOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { isSingle } from '../../optimize/index-conditions.ts';
import type { AccessPath, Bound } from '../../optimize/access-path.ts';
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
import type { PendingAccess } from '../../exec/operators/scan-operators.ts';
import { filtered } from '../../../base/short-list.ts';

/** The index entries to read, in index order. Each point matches at most one entry. */
export type Access =
  | { readonly kind: 'points'; readonly keys: readonly Key[] }
  | { readonly kind: 'spans'; readonly spans: readonly Span[] };

/** Computes the keys or spans for one execution. May throw `EvaluationWait`. */
export interface CompiledAccess<F = ScalarFrame> {
  (frame: F): Access;
  /**
   * A variant for callers that can yield, which encodes long key lists in steps. Absent if each column has a single
   * value.
   */
  readonly yielding?: (frame: F) => Access | PendingAccess;
}

/** Maximum number of keys that are encoded, sorted or turned into spans without yielding. */
const KEYS_AT_ONCE = 1024;

const NOTHING: Access = { kind: 'points', keys: [] };

export function compileAccess(
  table: TableDescriptor,
  path: AccessPath,
  env: CompileEnv,
): CompiledAccess {
  const { index } = path;
  const codec = codecOf(table);
  const prefix = path.isPrimary ? codec.prefix : indexPrefix(storageIdOf(table), index.id);
  const columns = keyColumnsOf(table, index);
  const toAccess = path.isPoint
    ? (texts: readonly string[]): Access => ({
        kind: 'points',
        keys: texts.map((pieces) => (prefix + pieces + ROW_END) as Key),
      })
    : spansOf(path, { table, codec, prefix, columns }, env);

  if (path.isByRowKey !== true && path.equal.every(isSingle)) {
    // The most common case needs no lists: each column has a single value.
    const pieces = path.equal.map(({ values }, i) => pieceOf(must(columns[i]), values[0], env));
    return (frame) => {
      const text = joinedPieces(pieces, frame);
      if (text === undefined) return NOTHING;
      return path.isPoint
        ? { kind: 'points', keys: [(prefix + text + ROW_END) as Key] }
        : toAccess([text], frame);
    };
  }
  const parts = path.equal.map((part, i) => {
    if (path.isByRowKey === true) return rowKeyPieces(codec, part, env);
    const column = must(columns[i]);
    return part.isArray
      ? elementPieces(column, must(part.values[0]), env)
      : piecesOf(column, part.values, env);
  });
  const atOnceOf = (lists: readonly PieceList[], frame: ScalarFrame): Access => {
    const texts = combinations(lists);
    return texts.length === 0 ? NOTHING : toAccess(texts, frame);
  };
  const listsOf = (frame: ScalarFrame): PieceList[] => parts.map((part) => part(frame));
  const yielding = (frame: ScalarFrame): Access | PendingAccess => {
    const lists = listsOf(frame);
    const count = lists.reduce((product, { length }) => product * Math.max(1, length), 1);
    if (count <= KEYS_AT_ONCE) return atOnceOf(lists, frame);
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
  for (let at = 0; at < texts.length; at += KEYS_AT_ONCE) {
    const part = yield* evaluating(() => toAccess(texts.slice(at, at + KEYS_AT_ONCE)));
    if (part.kind === 'points') keys.push(...part.keys);
    else spans.push(...part.spans);
    yield* yielder.after(KEYS_AT_ONCE);
  }
  return spans.length === 0 ? { kind: 'points', keys } : { kind: 'spans', spans };
}

/**
 * Encodes one column of a key. Returns undefined if no row can match, as for NULL or a number outside the column's
 * range.
 */
type Piece = (frame: ScalarFrame) => string | undefined;

/** Evaluates all pieces even if one matches no row, because a later one may raise an error. */
function joinedPieces(pieces: readonly Piece[], frame: ScalarFrame): string | undefined {
  let joined: string | undefined = '';
  for (const piece of pieces) {
    const text = piece(frame);
    joined = joined === undefined || text === undefined ? undefined : joined + text;
  }
  return joined;
}

/** The search values for one column. They are already evaluated, so `pieceAt`, which encodes one, never waits. */
interface PieceList {
  readonly length: number;
  pieceAt(index: number): string | undefined;
}

type Pieces = (frame: ScalarFrame) => PieceList;

function piecesOf(
  column: KeyColumn,
  values: readonly (Scalar | undefined)[],
  env: CompileEnv,
): Pieces {
  const encode = pieceEncoderFor(column);
  if (values.length > KEYS_AT_ONCE && values.every((value) => value?.kind === 'constant')) {
    const pieceAt = (index: number): string | undefined => {
      const { type, value } = must(values[index]);
      return encodedPiece(encode, fitterFor(column.type, type), value);
    };
    chargeRetainedScalars(values);
    return () => ({ length: values.length, pieceAt });
  }
  const pieces = values.map((value) => pieceOf(column, value, env, encode));
  return (frame) => {
    const texts = pieces.map((piece) => piece(frame));
    return { length: texts.length, pieceAt: (index) => texts[index] };
  };
}

function elementPieces(column: KeyColumn, array: Scalar, env: CompileEnv): Pieces {
  const compiled = compileScalar(array, env);
  const fit = fitterFor(column.type, elementOf(array.type));
  const encode = pieceEncoderFor(column);
  return (frame) => {
    const elements = (compiled(NO_ROW, frame) as ArrayValue | null)?.elements ?? [];
    const pieceAt = (index: number): string | undefined => {
      const element = elements[index] ?? null;
      const fitted = element === null ? BELOW : fit(element);
      return typeof fitted === 'symbol' ? undefined : encode(fitted);
    };
    return { length: elements.length, pieceAt };
  };
}

/** Extracts the primary key pieces from whole row keys, and skips the keys of other tables. */
function rowKeyPieces(codec: TableCodec, { values, isArray }: KeyPart, env: CompileEnv): Pieces {
  const compiled = values.map((value) => compileScalar(must(value), env));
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

function nullPiece(column: KeyColumn): Piece {
  const text = encodeKeyPiece(column, null);
  return () => text;
}

/** `value` is undefined for IS NULL. */
function pieceOf(
  column: KeyColumn,
  value: Scalar | undefined,
  env: CompileEnv,
  encode = pieceEncoderFor(column),
): Piece {
  if (value === undefined) return nullPiece(column);
  const compiled = compileScalar(value, env);
  const fit = fitterFor(column.type, value.type);

  return (frame) => encodedPiece(encode, fit, compiled(NO_ROW, frame));
}

function encodedPiece(
  encode: (datum: Datum) => string,
  fit: Fitter,
  datum: Datum,
): string | undefined {
  if (datum === null) return undefined;
  const fitted = fit(datum);
  return typeof fitted === 'symbol' ? undefined : encode(fitted);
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
    texts = addCombinations([], texts, tails, 0, texts.length * tails.length);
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
    texts.push(must(heads[Math.floor(at / tails.length)]) + must(tails[at % tails.length]));
  return texts;
}

function withoutRepeats(sorted: readonly string[]): string[] {
  return sorted.filter((piece, i) => i === 0 || piece !== sorted[i - 1]);
}

// -- ranges ---------------------------------------------------------------------------------------------------------

interface IndexFacts {
  readonly table: TableDescriptor;
  readonly codec: TableCodec;
  readonly prefix: Key;
  readonly columns: readonly KeyColumn[];
}

type EndOf = (frame: ScalarFrame) => IndexBound | 'none' | undefined;

function spansOf(
  path: AccessPath,
  facts: IndexFacts,
  env: CompileEnv,
): (texts: readonly string[], frame: ScalarFrame) => Access {
  const { prefix, columns } = facts;
  const next = columns[path.equal.length];
  if (next === undefined) {
    return (texts) => ({
      kind: 'spans',
      spans: texts.map((text) => indexSpan((prefix + text) as Key, [], undefined, undefined)),
    });
  }
  const bounded = columns.slice(path.equal.length, path.equal.length + 2);
  const low = refinedEndOf(bounded, path.low, 'low', env);
  const high = refinedEndOf(bounded, path.high, 'high', env);
  const descriptor = must(path.index.columns[path.equal.length]);
  const { columnId, expression } = descriptor;
  const isNullable = expression !== undefined || !columnById(facts.table, columnId).isNotNull;
  const isRange = path.low !== undefined || path.high !== undefined || path.isPresent;
  const nullBound: IndexBound | undefined =
    isNullable && isRange ? { values: [null], isInclusive: false } : undefined;
  return (texts, frame) => {
    const lowEnd = low(frame);
    const highEnd = high(frame);
    if (lowEnd === 'none' || highEnd === 'none') return NOTHING;
    // Spans are in index order, so a descending column starts at its upper bound.
    let start = next.isDescending ? highEnd : lowEnd;
    let end = next.isDescending ? lowEnd : highEnd;
    if (next.isNullsFirst) start ??= nullBound;
    else end ??= nullBound;
    const spans = texts.map((text) => indexSpan((prefix + text) as Key, bounded, start, end));
    return { kind: 'spans', spans: filtered(spans, (span) => span.start < span.end) };
  };
}

/** Compiles a bound on the first of `columns`, and extends it to the second if that narrows the same end of the span. */
function refinedEndOf(
  [first, second]: readonly KeyColumn[],
  bound: Bound | undefined,
  side: 'low' | 'high',
  env: CompileEnv,
): EndOf {
  const end = endOf(must(first), bound, side, env);
  if (second === undefined || bound?.within === undefined) return end;
  const opposite = side === 'low' ? 'high' : 'low';
  const innerSide = second.isDescending === must(first).isDescending ? side : opposite;
  const innerEnd = endOf(second, bound.within[innerSide], innerSide, env);
  return (frame) => {
    const outer = end(frame);
    if (typeof outer !== 'object') return outer;
    const inner = innerEnd(frame);
    if (typeof inner !== 'object') return outer;
    return { values: [...outer.values, ...inner.values], isInclusive: inner.isInclusive };
  };
}

/**
 * Compiles one bound of a range. The result is 'none' if no value can match, and undefined if that side is unbounded.
 */
function endOf(
  column: KeyColumn,
  bound: Bound | undefined,
  side: 'low' | 'high',
  env: CompileEnv,
): EndOf {
  if (bound === undefined) return () => undefined;
  const compiled: Compiled = compileScalar(bound.expr, env);
  const fit = fitterFor(column.type, bound.expr.type);
  const { isInclusive } = bound;
  return (frame) => {
    const datum = compiled(NO_ROW, frame);
    if (datum === null) return 'none';
    const fitted = fit(datum);
    if (fitted === BELOW) return side === 'low' ? undefined : 'none';
    if (fitted === ABOVE) return side === 'low' ? 'none' : undefined;
    return typeof fitted === 'symbol' ? 'none' : { values: [fitted], isInclusive };
  };
}

const BELOW = Symbol('below all values of the column');
const ABOVE = Symbol('above all values of the column');

const INT_LIMITS = { int2: 15, int4: 31, int8: 63 } as const;

type Fitter = (datum: Datum) => Datum | typeof BELOW | typeof ABOVE;

/**
 * Returns a function that converts a value to the column's type. An integer outside the column's range becomes `BELOW`
 * or `ABOVE`.
 */
function fitterFor(column: SqlType, value: SqlType): Fitter {
  if (column.name === value.name) return (datum) => datum;
  const { name } = column;
  if (name !== 'int2' && name !== 'int4' && name !== 'int8') return (datum) => datum;
  const limit = 1n << BigInt(INT_LIMITS[name]);
  return (datum) => {
    const wide = BigInt(datum as number | bigint);
    if (wide >= limit) return ABOVE;
    if (wide < -limit) return BELOW;
    return name === 'int8' ? wide : Number(wide);
  };
}
