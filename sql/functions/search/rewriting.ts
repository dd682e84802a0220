/** Transformations of tsquery values: `ts_rewrite` and `querytree`. */
import { ByteWriter } from '../../../base/bytes.ts';
import type { Query } from '../../types/search/tsquery.ts';
import { joined, negated, nodeCount, phraseOf } from '../../types/search/tsquery.ts';
import { writeQueryKey } from '../../types/search/tsquery-order.ts';
import { SearchSteps } from './search-steps.ts';

/** Rebuilds an operator node with new operands, dropping those that are undefined. */
function withOperands(query: Query, operands: readonly (Query | undefined)[]): Query | undefined {
  const left = operands.filter((each) => each !== undefined);
  const [first] = left;
  if (first === undefined || query.kind === 'operand') return undefined;
  if (query.kind === 'not') return negated(first);
  if (query.kind !== 'phrase') return joined(query.kind, left);
  const from = operands.indexOf(first);
  const distances = query.distances.filter((_, i) => i >= from && operands[i + 1] !== undefined);
  return phraseOf(left, distances);
}

/**
 * Implements `querytree`. Returns the part of the query that an index can search for, or undefined if the query
 * requires no lexeme to be present.
 */
export function positivePart(query: Query): Query | undefined {
  if (query.kind === 'operand') return query;
  if (query.kind === 'not') return undefined;
  const operands = query.operands.map(positivePart);
  if (query.kind === 'or' && operands.includes(undefined)) return undefined;
  return withOperands(query, operands);
}

function keyOf(query: Query): string {
  const writer = new ByteWriter();
  writeQueryKey(query, writer);
  return writer.view().latin1Slice();
}

function inOrder(operands: readonly Query[]): Query[] {
  return operands
    .map((query) => ({ query, key: keyOf(query) }))
    .sort((a, b) => Number(a.key < b.key) - Number(a.key > b.key))
    .map(({ query }) => query);
}

/** Sorts the operands of AND and OR into a canonical order, so that equivalent queries compare equal. */
function sorted(query: Query): Query {
  if (query.kind === 'operand') return query;
  const operands = query.operands.map(sorted);
  const isFree = query.kind === 'and' || query.kind === 'or';
  return withOperands(query, isFree ? inOrder(operands) : operands) ?? query;
}

/**
 * Replaces each occurrence of `target` in `query` with `substitute`. `target` may also match a subset of the operands
 * of an AND or OR.
 */
export function rewritten(
  query: Query,
  target: Query,
  substitute: Query | undefined,
): Query | undefined {
  const sought = sorted(target);
  const key = keyOf(sought);
  const steps = new SearchSteps('ts_rewrite');
  const size = nodeCount(substitute) * 100;
  const replaced = (part: Query): Query | undefined => {
    if (part === substitute) return part;
    steps.take(nodeCount(part) * 10);
    if (part.kind === sought.kind && keyOf(part) === key) {
      steps.take(size);
      return substitute;
    }
    if (part.kind === 'operand') return part;
    if (part.kind === 'phrase' && sought.kind === 'phrase') {
      const count = sought.operands.length;
      const start = phraseOf(part.operands.slice(0, count), part.distances.slice(0, count - 1));
      if (keyOf(start) === key) {
        const rest = part.operands.slice(count).map(replaced);
        return withOperands({ ...part, distances: part.distances.slice(count - 1) }, [
          substitute,
          ...rest,
        ]);
      }
    }
    const others = withoutOperands(part, sought);
    const operands = others && inOrder(substitute === undefined ? others : [...others, substitute]);
    return withOperands(part, (operands ?? part.operands).map(replaced));
  };
  return replaced(sorted(query));
}

/**
 * Removes the operands of `sought` from an AND or OR. Returns the remaining operands, or undefined unless all were
 * found.
 */
function withoutOperands(query: Query, sought: Query): Query[] | undefined {
  if ((query.kind !== 'and' && query.kind !== 'or') || sought.kind !== query.kind) return undefined;
  const keys = sought.operands.map(keyOf);
  const others: Query[] = [];
  let found = 0;
  for (const each of query.operands) {
    if (keyOf(each) === keys[found]) found++;
    else others.push(each);
  }
  return found === keys.length ? others : undefined;
}
