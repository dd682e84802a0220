/**
 * Moves a large OFFSET below the left joins that return exactly one row for each left row. The skipped rows are then not
 * joined, and an index may skip them without fetching them. The page is sorted again after the joins.
 */
import type { LimitRel, Rel, SortKeyRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import { canRepeat, mapInputs, mayBeObservedRel, relsIn, usesAny } from '../../algebra/walk.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { conjunctsOf } from '../conditions.ts';
import { mustBeRead, noteUnread } from '../prune.ts';
import { isRewriteOn } from '../rewrites.ts';
import { matchesAtMostOne } from '../unique-keys.ts';
import { skippedRows } from './place-limits.ts';
import { isRepeatable } from './sort-orders.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Joining fewer rows costs less than checking the schema fences of the joined tables. */
const SKIPPED_ROWS_MIN = threshold('offset-before-joins.SKIPPED_ROWS_MIN', 200, 1);

/** Adds the joined tables to `unread`, because an empty page depends on their unique keys without reading them. */
export function offsetBeforeJoins(given: Rel, unread: Set<TableDescriptor>): Rel {
  const rel = mapInputs(given, (input) => offsetBeforeJoins(input, unread));
  if (rel.kind !== 'limit' || rel.offset === undefined || rel.ties !== undefined) return rel;
  if (rel.limit === undefined || !isRewriteOn('offset before joins')) return rel;
  const passed: Rel[] = [];
  const moved = belowSort(rel.input, rel, passed);
  if (passed.length === 0 || !canRepeat(rel) || mayBeObservedRel(rel)) return rel;
  if (skippedRows(rel) < SKIPPED_ROWS_MIN.value) return rel;
  for (const side of passed) noteUnread(side, unread);
  return moved;
}

/** Collects the right sides of the joins that the limit passes. The result is valid only if there are any. */
function belowSort(rel: Rel, limit: LimitRel, passed: Rel[]): Rel {
  if (rel.kind === 'project') return { ...rel, input: belowSort(rel.input, limit, passed) };
  if (rel.kind !== 'sort' || !rel.keys.every(isRepeatable)) return rel;
  return { ...rel, input: belowJoins(rel.input, rel.keys, limit, passed) };
}

function belowJoins(rel: Rel, keys: readonly SortKeyRel[], limit: LimitRel, passed: Rel[]): Rel {
  const keepsRows =
    rel.kind === 'join' &&
    rel.joinKind === 'left' &&
    !keys.some(({ expr }) => usesAny(expr, outputIds(rel.right))) &&
    matchesAtMostOne(rel.right, conjunctsOf(rel.condition)) &&
    !relsIn(rel.right).some(mustBeRead);
  if (!keepsRows) return { ...limit, input: { kind: 'sort', input: rel, keys } };
  passed.push(rel.right);
  return { ...rel, left: belowJoins(rel.left, keys, limit, passed) };
}
