/**
 * Builds the inverted index side of a scan: a plan node that returns the primary keys of matching rows. See
 * sql/optimize/inverted-path.ts.
 */
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter, prefixEnd, prefixSpan } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { indexPrefix } from '../../../base/kv/keyspace.ts';
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import { compileScalar } from '../../compile/compile-scalar.ts';
import type { Frame } from '../frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { columnMark } from '../../exec/indexes/inverted-keys.ts';
import { Yielder } from '../../exec/operator.ts';
import type { InvertedInputs, Search } from '../../exec/operators/inverted-scan.ts';
import { PostingsOperator } from '../../exec/operators/inverted-scan.ts';
import type { RowSource } from '../../exec/operators/scan-operators.ts';
import type { PostingPorts, Postings } from '../../exec/indexes/postings.ts';
import {
  AllPostings,
  KeyPostings,
  SomePostings,
  SpanPostings,
} from '../../exec/indexes/postings.ts';
import { IndexCodec, codecOf } from '../../exec/tables/table-codec.ts';
import type { KeyQuery } from '../../functions/inverted/key-query.ts';
import type { AccessPath } from '../../optimize/access-path.ts';
import { isBounded } from '../../optimize/access-path.ts';
import { fractionOf, hasEstimate, tableRows } from '../../optimize/estimate.ts';
import type { InvertedPath, SearchTerm } from '../../optimize/inverted-path.ts';
import { indexesIn } from '../../optimize/inverted-path.ts';
import type { Access } from '../scans/compile-access.ts';
import { compileAccess } from '../scans/compile-access.ts';
import { compileCountedAccess } from '../scans/counted-access.ts';
import type { PlanNode } from '../plan-node.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { threshold } from '../../../base/thresholds.ts';

interface InvertedParts {
  readonly scan: ScanRel;
  readonly env: RowEnv;
  readonly sourceOf: (frame: Frame) => RowSource;
}

/** Returns the posting list for a search term, or undefined if any row may match. May throw `EvaluationWait`. */
type CompiledTerm = (frame: Frame, ports: PostingPorts) => Postings | undefined;

/** Assumed selectivity of an inverted index search without statistics. */
const FOUND_FRACTION = 0.005;

/**
 * Builds the search node. `path` is the access path that would be used otherwise, and its bounds also narrow the
 * search.
 */
export function buildInverted(
  { term, served }: InvertedPath,
  path: AccessPath,
  parts: InvertedParts,
): PlanNode {
  const { scan, env, sourceOf } = parts;
  const { fence, prefix } = codecOf(scan.table);
  const whole: SearchTerm =
    isBounded(path) && !path.isPrimary && path.skip === undefined
      ? { kind: 'and', operands: [term, { kind: 'path', path, place: undefined }] }
      : term;
  const compiled = compileTerm(whole, parts);
  const within = path.isPrimary ? compileAccess(scan.table, path, env) : undefined;
  const search = (frame: Frame): Search => {
    const { execution } = frame;
    const yielder = new Yielder(execution);
    const ports = {
      source: sourceOf(frame),
      fence,
      yielder: yielder,
      exec: execution,
      room: execution.workMemBytes,
    };
    const spans = within === undefined ? [prefixSpan(prefix)] : spansOf(within(frame));
    const [start = prefix, end = prefix] = [spans[0]?.start, spans.at(-1)?.end];
    return {
      postings: start.startsWith(prefix) ? compiled(frame, ports) : undefined,
      from: start.slice(prefix.length),
      to: end.startsWith(prefix) ? end.slice(prefix.length) : undefined,
    };
  };
  const fraction = served.every((each) => hasEstimate(scan, each))
    ? fractionOf(scan, served)
    : FOUND_FRACTION;
  const rows = Math.max(1, Math.min(path.rows, tableRows(scan) * fraction));
  const names = new Set(indexesIn(whole).map(({ name }) => name));
  const shown = [...served, ...path.covered].map(formatScalar);
  return {
    columns: [],
    isOrdered: false,
    children: [],
    rows,
    cost: () => ({ startup: 0, total: rows }),
    title: `Bitmap Index Scan on ${[...names].join(', ')}`,
    details: [`Index Cond: ${[...new Set(shown)].join(' AND ')}`],
    open: (frame) => new PostingsOperator(() => search(frame)),
  };
}

function compileTerm(term: SearchTerm, parts: InvertedParts): CompiledTerm {
  if (term.kind === 'path') return compilePath(term.path, term.place, parts);
  if (term.kind === 'keys') {
    const other = compileScalar(term.other, parts.env);
    const start =
      indexPrefix(storageIdOf(parts.scan.table), term.index.id) + columnMark(term.place);
    return (frame, ports) => {
      const value = other(NO_ROW, frame);
      frame.execution.related.countScans(parts.scan.table, term.index.oid ?? 0, 1);
      if (value === null) return new SomePostings([], 1, ports);
      return postingsOf(term.query(value, frame.ctx), start, ports);
    };
  }
  const operands = term.operands.map((operand) => compileTerm(operand, parts));
  return (frame, ports) => {
    const lists = operands.map((operand) => operand(frame, ports));
    return term.kind === 'and' ? intersectPostings(lists, ports) : unionPostings(lists, 1, ports);
  };
}

/** Returns the posting list for `query`. `start` is the common prefix of the column's index keys. */
function postingsOf(query: KeyQuery, start: string, ports: PostingPorts): Postings | undefined {
  switch (query.kind) {
    case 'any':
      return undefined;
    case 'key':
      return new KeyPostings((start + query.key) as Key, ports);
    case 'prefix':
      return new SpanPostings([prefixSpan((start + query.key) as Key)], rowOfEntry, ports);
    default: {
      const lists = query.operands.map((operand) => postingsOf(operand, start, ports));
      return query.kind === 'all'
        ? intersectPostings(lists, ports)
        : unionPostings(lists, query.least, ports);
    }
  }
}

function intersectPostings(
  lists: readonly (Postings | undefined)[],
  ports: PostingPorts,
): Postings | undefined {
  const restrictive = lists.filter((list) => list !== undefined);
  return restrictive.length > 1 ? new AllPostings(restrictive, ports) : restrictive[0];
}

function unionPostings(
  lists: readonly (Postings | undefined)[],
  least: number,
  ports: PostingPorts,
): Postings | undefined {
  return lists.every((list) => list !== undefined)
    ? new SomePostings(lists, least, ports)
    : undefined;
}

function rowOfEntry(entry: KvRow): string {
  return IndexCodec.primaryPieces(entry);
}

/**
 * Maximum number of values whose posting lists are merged as streams. With more values, the entries are collected in
 * one list.
 */
const VALUES_MAX = threshold('build-inverted.VALUES_MAX', 100, 1);

function compilePath(
  path: AccessPath,
  place: number | undefined,
  { scan: { table }, env }: InvertedParts,
): CompiledTerm {
  const { index, isPrimary, equal } = path;
  const codec = codecOf(table);
  const access = compileCountedAccess(table, path, env);
  const prefix = indexPrefix(storageIdOf(table), index.id);
  const start = (prefix + (place === undefined ? '' : columnMark(place))) as Key;
  const marked = (key: Key): Key =>
    key.startsWith(prefix) ? ((start + key.slice(prefix.length)) as Key) : prefixEnd(start);
  const areRowsInOrder =
    !index.isUnique &&
    equal.length === index.columns.length &&
    (path.branches ?? path.interval) === undefined;
  const rowOf = isPrimary ? (entry: KvRow) => codec.piecesOfKey(entry.key) : rowOfEntry;
  return (frame, ports) => {
    const spans = spansOf(access(frame)).map((span) => {
      return { start: marked(span.start), end: marked(span.end) };
    });
    if (!areRowsInOrder || spans.length > VALUES_MAX.value)
      return new SpanPostings(spans, rowOf, ports);
    const lists = spans.map((span) => new KeyPostings(span.start, ports));
    return lists.length === 1 ? lists[0] : new SomePostings(lists, 1, ports);
  };
}

function spansOf(access: Access): readonly Span[] {
  if (access.kind === 'spans') return access.spans;
  return access.keys.map((key) => ({ start: key, end: keyAfter(key) }));
}

/**
 * Returns a function that sorts primary keys into the order of `path`, or undefined if they are already in that order.
 */
export function sorterFor(
  path: AccessPath,
  { scan, sourceOf }: InvertedParts,
): ((frame: Frame) => InvertedInputs['sorted']) | undefined {
  if (path.isPrimary && !path.isReverse) return undefined;
  const codec = codecOf(scan.table);
  const index = codec.indexes.find((each) => each.index.id === path.index.id);
  return (frame) => (pieces) => inOrder(pieces, path, index, sourceOf(frame));
}

function* inOrder(
  pieces: readonly string[],
  { isReverse }: AccessPath,
  index: IndexCodec | undefined,
  source: RowSource,
): Steps<string[]> {
  if (index === undefined || pieces.length === 0) return pieces.toReversed();
  const codec = codecOf(index.table);
  const read = codec.readerOf(index.ordinals);
  const keys = pieces.map((each) => codec.keyOfPieces(each));
  const values = yield* wait(source.getMany(keys, codec.fenceFor(index.ordinals)));
  const entries = keys.flatMap((key, i) => {
    const value = values[i];
    return (value && index.entry(read({ key, value }), codec.piecesOfKey(key))) ?? [];
  });
  const sorted = entries.sort((a, b) => (a.key < b.key ? -1 : 1)).map(rowOfEntry);
  return isReverse ? sorted.reverse() : sorted;
}
