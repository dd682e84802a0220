/**
 * Removes unused columns, aggregates, window functions and outer joins from a statement. For example,
 * `information_schema.columns` computes 44 columns from 11 tables, and most queries need a few of them.
 *
 * The result is unchanged for these reasons:
 * - The walk goes from the root down, and keeps every column that an enclosing relation, a subquery or a lateral join
 *   names. Below a relation that may use its input's columns without naming them, it keeps all of them.
 * - Volatile expressions and locking clauses stay. So do the outer references in a statement that has them, because
 *   `LATERAL (SELECT random(), t.id)` runs once for each row only as long as it refers to `t`.
 * - A removed join returns each row of its other side exactly once, or its duplicates would be discarded.
 * - Privileges were checked before the optimizer runs. The plan checks the schema fences of the removed tables, because
 *   another node may have dropped a unique index or revoked a privilege since.
 */
import { must } from '../../base/assert.ts';
import type { JoinRel, Rel, RelColumn, SetRel } from '../algebra/rel.ts';
import { outputColumns } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import {
  canRepeat,
  columnsIn,
  freeColumns,
  hasSubquery,
  isVolatile,
  mapInputs,
  mapScalars,
  relsIn,
  rewriteScalar,
  scalarsOf,
  usesAny,
} from '../algebra/walk.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { conjunctsOf } from './conditions.ts';
import { isRewriteOn } from './rewrites.ts';
import { passedThrough } from './substitution.ts';
import { matchesAtMostOne } from './unique-keys.ts';

/** Adds the tables of the removed joins to `removed`. */
export function prune(rel: Rel, removed: Set<TableDescriptor>): Rel {
  if (isSimple(rel) || !isRewriteOn('prune columns')) return rel;
  return new Pruner(removed, !canRepeat(rel)).withAllColumns(rel);
}

/** Recognizes the common statement with one select list and one table, which has nothing to remove. */
function isSimple(rel: Rel): boolean {
  const parts = relsIn(rel).filter(({ kind }) => kind === 'project' || kind === 'join');
  return parts.length <= 1 && parts[0]?.kind !== 'join';
}

class Pruner {
  /** The columns that the relations visited so far need. */
  readonly #used = new Set<ColumnId>();
  readonly #removed: Set<TableDescriptor>;
  readonly #keepsOuterReferences: boolean;

  constructor(removed: Set<TableDescriptor>, keepsOuterReferences: boolean) {
    this.#keepsOuterReferences = keepsOuterReferences;
    this.#removed = removed;
  }

  withAllColumns(rel: Rel, ignoresDuplicates = false): Rel {
    for (const { id } of outputColumns(rel)) this.#used.add(id);
    return this.#pruned(rel, ignoresDuplicates);
  }

  #pruned(rel: Rel, ignoresDuplicates: boolean): Rel {
    const isPure = !scalarsOf(rel).some(isVolatile);
    const isUsed = ({ column }: { readonly column: RelColumn }): boolean =>
      this.#used.has(column.id);
    switch (rel.kind) {
      case 'project': {
        const items = rel.items.filter(
          (item) =>
            isUsed(item) ||
            (!isPure && isVolatile(item.expr)) ||
            (this.#keepsOuterReferences && usesAny(item.expr, freeColumns(rel))),
        );
        return this.#below({ ...rel, items }, isPure && ignoresDuplicates);
      }
      case 'aggregate': {
        const keepsColumn = rel.groupBy.length > 0 || rel.calls.some(isUsed);
        const calls = isPure && keepsColumn ? rel.calls.filter(isUsed) : rel.calls;
        return this.#below({ ...rel, calls }, isPure && calls.every((call) => call.isDistinct));
      }
      case 'window':
        return isPure && !rel.calls.some(isUsed)
          ? this.#pruned(rel.input, ignoresDuplicates)
          : this.#below(rel, false);
      case 'join':
        return this.#join(rel, isPure && ignoresDuplicates);
      case 'filter':
      case 'sort':
        return this.#below(rel, isPure && ignoresDuplicates);
      case 'limit':
      case 'project set':
        return this.#below(rel, false);
      case 'distinct':
        if (rel.on !== undefined) return this.#below(rel, isPure);
        return { ...rel, input: this.withAllColumns(rel.input, true) };
      case 'with':
        return mapInputs(rel, (input) =>
          input === rel.input ? this.#pruned(input, ignoresDuplicates) : this.withAllColumns(input),
        );
      case 'set operation':
        return mapInputs(this.#narrowed(rel), (input) => this.withAllColumns(input, !rel.isAll));
      default:
        return mapInputs(this.#noteReads(rel), (input) => this.withAllColumns(input));
    }
  }

  #below(rel: Rel, ignoresDuplicates: boolean): Rel {
    return mapInputs(this.#noteReads(rel), (input) => this.#pruned(input, ignoresDuplicates));
  }

  /** Prunes the subqueries in a relation's expressions, and notes the columns that the expressions read. */
  #noteReads(given: Rel): Rel {
    const rel = scalarsOf(given).some(hasSubquery) ? mapScalars(given, this.#inSubqueries) : given;
    for (const scalar of scalarsOf(rel)) columnsIn(scalar, this.#used);
    return rel;
  }

  readonly #inSubqueries = (scalar: Scalar): Scalar =>
    rewriteScalar(scalar, (part) => {
      if (part.kind !== 'subquery') return undefined;
      const query =
        part.mode === 'exists'
          ? this.#pruned(part.query, true)
          : this.withAllColumns(part.query, part.mode === 'any');
      return { ...part, query };
    });

  #narrowed(rel: SetRel): SetRel {
    const kept = rel.columns.flatMap(({ id }, i) => (this.#used.has(id) ? i : []));
    if (rel.operator !== 'union' || !rel.isAll || kept.length === rel.columns.length) return rel;
    const pick = <T>(all: readonly T[]): T[] => kept.map((i) => must(all[i]));
    const inputs = rel.inputs.map((input): Rel => ({
      kind: 'project',
      input,
      items: pick(passedThrough(input)),
    }));
    return { ...rel, inputs, columns: pick(rel.columns) };
  }

  #join(join: JoinRel, ignoresDuplicates: boolean): Rel {
    const [kept, optional] =
      join.joinKind === 'right' ? [join.right, join.left] : [join.left, join.right];
    if (this.#isRemovable(join, optional, ignoresDuplicates)) {
      noteUnread(optional, this.#removed);
      return this.#pruned(kept, ignoresDuplicates);
    }
    const rel = this.#noteReads(join) as JoinRel;
    // A lateral right side reads left columns, and runs once for each left row.
    const right = this.#pruned(rel.right, ignoresDuplicates);
    return { ...rel, right, left: this.#pruned(rel.left, ignoresDuplicates && canRepeat(right)) };
  }

  #isRemovable({ joinKind, condition }: JoinRel, side: Rel, ignoresDuplicates: boolean): boolean {
    if ((joinKind !== 'left' && joinKind !== 'right') || !isRewriteOn('remove joins')) return false;
    if (outputColumns(side).some(({ id }) => this.#used.has(id))) return false;
    const whole: Rel = condition === undefined ? side : { kind: 'filter', input: side, condition };
    if (!canRepeat(whole) || relsIn(whole).some(mustBeRead)) return false;
    return ignoresDuplicates || matchesAtMostOne(side, conjunctsOf(condition));
  }
}

/** The fence of a partitioned table suffices, because every partition must have its unique indexes. */
export function noteUnread(rel: Rel, unread: Set<TableDescriptor>): void {
  for (const part of relsIn(rel))
    if (part.kind === 'scan' && !isSystemRelation(part.table)) unread.add(part.table);
}

/** A CTE may have side effects. A table can go only if one probe at the statement's snapshot checks its schema. */
export function mustBeRead(rel: Rel): boolean {
  if (rel.kind !== 'scan') return rel.kind === 'shared';
  return (rel.asOf ?? rel.routedFrom) !== undefined || rel.isInPolicy === true;
}
