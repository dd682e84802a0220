/**
 * The syntax tree of a `tsquery`, and its canonical PostgreSQL text. The datum is that text. The empty query has no
 * tree.
 */
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { quotedWord } from './word-reader.ts';

export type Query = Operand | Negation | Junction | Phrase;

export interface Operand {
  readonly kind: 'operand';
  readonly word: string;
  readonly bytes: Uint8Array;
  /** Bit mask of the weights that match, with D as the lowest bit. Zero matches all weights. */
  readonly weights: number;
  readonly isPrefix: boolean;
}

interface Negation {
  readonly kind: 'not';
  readonly operands: readonly [Query];
}

interface Junction {
  readonly kind: 'and' | 'or';
  /** Two or more operands. None has the same kind as this node, because nested junctions are flattened. */
  readonly operands: readonly Query[];
}

/** A phrase query, whose operands must match in order from left to right. */
interface Phrase {
  readonly kind: 'phrase';
  readonly operands: readonly Query[];
  /** `distances[i]` is the distance between operands `i` and `i + 1`. */
  readonly distances: readonly number[];
}

const DISTANCE_MAX = 16_384;
export const QUERY_DEPTH_MAX = 500;

export function tooDeep(): SqlError {
  return new SqlError('54001', 'stack depth limit exceeded', {
    hint: `A tsquery can be nested at most ${QUERY_DEPTH_MAX} levels deep.`,
  });
}

export function operandOf(word: string, weights = 0, isPrefix = false): Operand {
  return { kind: 'operand', word, bytes: Buffer.from(word), weights, isPrefix };
}

export function negated(query: Query): Query {
  return { kind: 'not', operands: [query] };
}

/** Combines queries with AND or OR. It skips undefined queries and flattens nested junctions of the same kind. */
export function joined(
  kind: Junction['kind'],
  queries: readonly (Query | undefined)[],
): Query | undefined {
  const operands = queries.flatMap((each) => (each?.kind === kind ? each.operands : (each ?? [])));
  return operands.length > 1 ? { kind, operands } : operands[0];
}

export function phraseOf(operands: readonly Query[], distances: readonly number[]): Query {
  const first = must(operands[0]);
  if (operands.length === 1) return first;
  if (first.kind !== 'phrase') return { kind: 'phrase', operands, distances };
  return {
    kind: 'phrase',
    operands: [...first.operands, ...operands.slice(1)],
    distances: [...first.distances, ...distances],
  };
}

export function checkedDistance(distance: number): number {
  if (distance >= 0 && distance <= DISTANCE_MAX) return distance;
  throw new SqlError(
    '22023',
    `distance in phrase operator must be an integer value between zero and ${DISTANCE_MAX} inclusive`,
  );
}

/** Returns the leaf operands of a query, from left to right. */
export function operandsIn(query: Query | undefined): Operand[] {
  if (query === undefined) return [];
  return query.kind === 'operand' ? [query] : query.operands.flatMap(operandsIn);
}

/** Returns the number of operands and operators in the equivalent binary tree. */
export function nodeCount(query: Query | undefined): number {
  if (query === undefined) return 0;
  if (query.kind === 'operand') return 1;
  const operators = Math.max(1, query.operands.length - 1);
  return query.operands.reduce((sum, each) => sum + nodeCount(each), operators);
}

const PRIORITY = { or: 1, and: 2, phrase: 3, not: 4, operand: 5 } as const;

export function formatQuery(query: Query | undefined, depth = 0): string {
  if (query === undefined) return '';
  if (depth > QUERY_DEPTH_MAX) throw tooDeep();
  if (query.kind === 'operand') {
    const letters = Array.from('ABCD').filter((_, i) => (query.weights & (8 >> i)) !== 0);
    const marks = (query.isPrefix ? '*' : '') + letters.join('');
    return quotedWord(query.word) + (marks === '' ? '' : `:${marks}`);
  }
  const parts = query.operands.map((each) => {
    const text = formatQuery(each, depth + 1);
    const isApart = each.kind === query.kind && query.kind === 'phrase';
    return isApart || PRIORITY[each.kind] < PRIORITY[query.kind] ? `( ${text} )` : text;
  });
  if (query.kind === 'not') return `!${parts.join()}`;
  if (query.kind !== 'phrase') return parts.join(query.kind === 'and' ? ' & ' : ' | ');
  const arrows = query.distances.map((distance) => ` <${distance === 1 ? '-' : distance}> `);
  return parts.map((part, i) => part + (arrows[i] ?? '')).join('');
}
