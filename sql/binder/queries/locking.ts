/**
 * Binds locking clauses such as FOR UPDATE and FOR SHARE: which scans have their rows locked, and with what strength.
 */
import type { LockTarget, Rel, ScanRel } from '../../algebra/rel.ts';
import type { ColumnId } from '../../algebra/scalar.ts';
import { outputIds } from '../../algebra/rel.ts';
import { mapInputs, relsIn } from '../../algebra/walk.ts';
import { includes } from '../../../base/kv/lock-strength.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { LockingClause } from '../../parser/ast/ast.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import type { BoundFrom } from './from.ts';
import type { ScopeTable } from '../scope.ts';

export function lockTargets(
  ctx: BindContext,
  clauses: readonly LockingClause[],
  from: LockableFrom,
  /** `gathers` names the query's features that rule out locking, such as GROUP BY or DISTINCT. */
  query: { readonly gathers: readonly string[] },
): LockTarget[] {
  const targets = new Map<ColumnId, LockTarget>();
  for (const clause of clauses) {
    const what = phraseOf(clause);
    const { position } = clause;
    const [beside] = query.gathers;
    if (beside !== undefined) throw notSupported(`${what} is not allowed with ${beside}`);
    for (const { scan, isNullable } of chosenScans(ctx, clause, from)) {
      if (isNullable) {
        throw ctx.refused(
          `${what} cannot be applied to the nullable side of an outer join`,
          position,
        );
      }
      if (isSystemRelation(scan.table)) {
        throw ctx.refused(`${what} is not supported on system catalogs`, position);
      }
      if (scan.asOf !== undefined) {
        const message = `cannot execute SELECT ${what} in a historical read`;
        throw ctx.error(SQLSTATE.READ_ONLY_SQL_TRANSACTION, message, position, {
          hint: 'Only current rows can be locked. Remove AS OF SYSTEM TIME or the locking clause.',
        });
      }
      const { table, tree, keyColumn } = scan;
      const isSkipping = clause.wait === 'skip locked';
      const wait = clause.wait === 'skip locked' ? 'block' : clause.wait;
      addTarget(targets, { table, tree, keyColumn, strength: clause.strength, wait, isSkipping });
    }
  }
  return [...targets.values()];
}

/** As in PostgreSQL, the stronger lock applies. NOWAIT takes precedence over SKIP LOCKED, and both over waiting. */
function addTarget(targets: Map<ColumnId, LockTarget>, added: LockTarget): void {
  const known = targets.get(added.keyColumn.id) ?? added;
  const strength = includes(known.strength, added.strength) ? known.strength : added.strength;
  const wait = known.wait === 'block' ? added.wait : known.wait;
  const isSkipping = wait === 'block' && (known.isSkipping || added.isSkipping);
  targets.set(added.keyColumn.id, { ...added, strength, wait, isSkipping });
}

/**
 * Applies a query's locks inside its subqueries and views that have LIMIT or OFFSET, as if they had the locking clause
 * too. A row that SKIP LOCKED omits then does not count toward their limit.
 */
export function lockedBelowLimits(from: Rel, targets: readonly LockTarget[]): Rel {
  const unplaced = new Set(targets);
  const visit = (given: Rel): Rel => {
    const rel = mapInputs(given, visit);
    // WITH TIES needs an unknown number of rows, so a lock below it would take a whole batch.
    if (rel.kind !== 'limit' || rel.ties !== undefined) return rel;
    const keys = outputIds(rel.input);
    const own = [...unplaced].filter(({ keyColumn }) => keys.has(keyColumn.id));
    for (const target of own) unplaced.delete(target);
    return own.length === 0 ? rel : { ...rel, input: lockedBelowSelectList(rel.input, own) };
  };
  return relsIn(from).some(({ kind }) => kind === 'limit') ? visit(from) : from;
}

function lockedBelowSelectList(rel: Rel, added: readonly LockTarget[]): Rel {
  if (rel.kind === 'project') return { ...rel, input: lockedBelowSelectList(rel.input, added) };
  if (rel.kind !== 'lock') return { kind: 'lock', input: rel, targets: added };
  const targets = new Map<ColumnId, LockTarget>();
  for (const target of [...rel.targets, ...added]) addTarget(targets, target);
  return { ...rel, targets: [...targets.values()] };
}

/**
 * A scan whose rows can be locked. `shownBy` has the columns through which FROM exposes it, which may belong to an
 * enclosing view or subquery.
 */
interface FoundScan {
  readonly scan: ScanRel;
  readonly isNullable: boolean;
  readonly shownBy: ReadonlySet<ColumnId>;
}

/** A FROM clause whose rows also carry the key of every lockable scan. */
export interface LockableFrom extends BoundFrom {
  readonly found: readonly FoundScan[];
}

export function withRowKeys(from: BoundFrom): LockableFrom {
  return { ...from, ...lockable(from.rel, false) };
}

function lockable(rel: Rel, isNullable: boolean): Pick<LockableFrom, 'rel' | 'found'> {
  switch (rel.kind) {
    case 'scan':
      return { rel, found: [{ scan: rel, isNullable, shownBy: outputIds(rel) }] };
    case 'filter':
    case 'sort':
    case 'limit':
    case 'lock':
    case 'with': {
      const input = lockable(rel.input, isNullable);
      return { ...input, rel: { ...rel, input: input.rel } };
    }
    case 'project': {
      if (rel.isFunctionResult === true) return { rel, found: [] };
      const { rel: input, found } = lockable(rel.input, isNullable);
      const shownBy = new Set(rel.items.map(({ column }) => column.id));
      const isHidden = ({ scan }: FoundScan): boolean => !shownBy.has(scan.keyColumn.id);
      const keys = found.filter(isHidden).map(({ scan: { keyColumn: column } }) => {
        return { column, expr: columnScalar(column) };
      });
      return {
        rel: { ...rel, input, items: [...rel.items, ...keys] },
        // A projection that already outputs the key, such as that of JOIN USING, does not hide the scan's columns.
        found: found.map((each) => (isHidden(each) ? { ...each, shownBy } : each)),
      };
    }
    case 'join': {
      const { joinKind } = rel;
      const isFull = joinKind === 'full';
      const left = lockable(rel.left, isNullable || isFull || joinKind === 'right');
      const right = lockable(rel.right, isNullable || isFull || joinKind === 'left');
      const found = [...left.found, ...right.found];
      return { rel: { ...rel, left: left.rel, right: right.rel }, found };
    }
    default:
      return { rel, found: [] };
  }
}

function chosenScans(
  ctx: BindContext,
  clause: LockingClause,
  { tables, found }: LockableFrom,
): readonly FoundScan[] {
  const what = phraseOf(clause);
  const scansOf = ({ columns }: ScopeTable): readonly FoundScan[] =>
    found.filter(({ shownBy }) => columns.some(({ column }) => shownBy.has(column.id)));
  if (clause.of.length === 0) {
    const other = tables.find((each) => each.unlocked === undefined && scansOf(each).length === 0);
    if (other === undefined) return found;
    throw ctx.refused(
      `${what} is not supported on a subquery that groups or combines rows`,
      clause.position,
      'Use OF to list the tables to lock.',
    );
  }
  return clause.of.flatMap(({ name, position }) => {
    const table = tables.find(({ alias }) => alias === name);
    if (table === undefined) {
      throw ctx.error(
        SQLSTATE.UNDEFINED_TABLE,
        `relation "${name}" in ${what} clause not found in FROM clause`,
        position,
      );
    }
    const { unlocked } = table;
    if (unlocked === 'VALUES') return [];
    const scans = scansOf(table);
    if (unlocked === undefined && scans.length > 0) return scans;
    const message =
      unlocked === undefined
        ? `${what} is not supported on a subquery that groups or combines rows`
        : `${what} cannot be applied to ${unlocked}`;
    throw ctx.refused(message, position);
  });
}

function phraseOf(clause: LockingClause): string {
  return `FOR ${clause.strength.toUpperCase()}`;
}
