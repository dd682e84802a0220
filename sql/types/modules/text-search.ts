/**
 * Type modules and binary wire formats for `tsvector` and `tsquery`. The values themselves are implemented in
 * sql/types/search.
 */
import type { ByteWriter } from '../../../base/bytes.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { BinaryInput } from '../binary-input.ts';
import type { Query } from '../search/tsquery.ts';
import {
  QUERY_DEPTH_MAX,
  checkedDistance,
  formatQuery,
  joined,
  negated,
  nodeCount,
  operandOf,
  phraseOf,
  tooDeep,
} from '../search/tsquery.ts';
import { querySortKey } from '../search/tsquery-order.ts';
import { parseQuery, queryOf } from '../search/tsquery-parser.ts';
import {
  VectorBuilder,
  checkedWord,
  formatVector,
  lexemesOf,
  parseVector,
  vectorSortKey,
} from '../search/tsvector.ts';
import type { Encode, TypeModule } from './type-module.ts';
import { moduleType } from './type-module.ts';

function malformed(type: string): SqlError {
  return new SqlError('22P03', `invalid binary representation of ${type}`);
}

function receiveWord(input: BinaryInput, type: string): string {
  const word = input.cstring();
  if (word === '') throw malformed(type);
  return checkedWord(word);
}

const VECTOR: TypeModule<Uint8Array> = {
  type: moduleType(3614),
  arrayOid: 3643,
  operatorClassOid: 10102,
  name: 'tsvector',
  category: 'U',
  representation: 'bytea',
  order: { sortKey: vectorSortKey },
  read: parseVector,
  print: formatVector,
  receive(input) {
    const builder = new VectorBuilder();
    for (let left = input.i32(); left > 0; left--) {
      const word = receiveWord(input, 'tsvector');
      const places = Array.from({ length: input.u16() }, () => input.u16());
      builder.add(word, places);
    }
    return builder.finish();
  },
  send(vector, writer, encode) {
    const lexemes = lexemesOf(vector);
    writer.u32(lexemes.length);
    for (const { word, places } of lexemes) {
      writer.raw(encode(`${word}\0`));
      writer.u16(places.length);
      for (const place of places) writer.u16(place);
    }
  },
};

const OPERAND = 1;
const OPERATOR = 2;
/** The wire code of an operator is its index in this list plus 1. */
const OPERATORS = ['not', 'and', 'or', 'phrase'] as const;

/** Writes a query in prefix order: the operator, then its right operand, then its left operand. */
function sendQuery(query: Query, writer: ByteWriter, encode: Encode): void {
  if (query.kind === 'operand') {
    writer.raw(Uint8Array.of(OPERAND, query.weights, Number(query.isPrefix)));
    writer.raw(encode(`${query.word}\0`));
    return;
  }
  for (const [i, operand] of [...query.operands.entries()].reverse()) {
    if (i > 0 || query.kind === 'not') {
      writer.raw(Uint8Array.of(OPERATOR, OPERATORS.indexOf(query.kind) + 1));
      if (query.kind === 'phrase') writer.u16(query.distances[i - 1] ?? 0);
    }
    sendQuery(operand, writer, encode);
  }
}

function receiveQuery(input: BinaryInput, depth: number): Query {
  if (depth > QUERY_DEPTH_MAX) throw tooDeep();
  const item = input.u8();
  const detail = input.u8();
  if (item === OPERAND && detail < 16) {
    const isPrefix = input.u8() !== 0;
    return operandOf(receiveWord(input, 'tsquery'), detail, isPrefix);
  }
  const kind = item === OPERATOR ? OPERATORS[detail - 1] : undefined;
  if (kind === undefined) throw malformed('tsquery');
  const distance = kind === 'phrase' ? checkedDistance(input.u16()) : 0;
  const right = receiveQuery(input, depth + 1);
  if (kind === 'not') return negated(right);
  const operands = [receiveQuery(input, depth + 1), right];
  return kind === 'phrase' ? phraseOf(operands, [distance]) : (joined(kind, operands) ?? right);
}

const QUERY: TypeModule<string> = {
  type: moduleType(3615),
  arrayOid: 3645,
  operatorClassOid: 10103,
  name: 'tsquery',
  category: 'U',
  representation: 'text',
  order: { sortKey: (text) => querySortKey(queryOf(text)) },
  read: (text) => formatQuery(parseQuery(text)),
  print: (text) => text,
  receive(input) {
    const count = input.i32();
    const query = count === 0 ? undefined : receiveQuery(input, 0);
    if (nodeCount(query) !== count) throw malformed('tsquery');
    return formatQuery(query);
  },
  send(text, writer, encode) {
    const query = queryOf(text);
    writer.u32(nodeCount(query));
    if (query !== undefined) sendQuery(query, writer, encode);
  },
};

export const TSVECTOR = VECTOR.type;
export const TSQUERY = QUERY.type;
export const TEXT_SEARCH_TYPES: readonly TypeModule[] = [VECTOR, QUERY];
