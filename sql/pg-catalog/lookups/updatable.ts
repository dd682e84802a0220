/** Determines whether a relation or column is updatable, for `information_schema` and `pg_relation_is_updatable`. */
import { outputName } from '../../binder/queries/output-name.ts';
import { analyzeUpdatability } from '../../binder/changes/view-writes.ts';
import { queryOf } from '../../binder/queries/views.ts';
import type { RelationDescriptor, ViewDescriptor } from '../../catalog/descriptors.ts';
import { columnsByName } from '../../catalog/descriptors.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { kindOf } from '../../catalog/tables/table-kinds.ts';
import { hasInsteadOf } from '../../catalog/tables/triggered-views.ts';

/** Result bits of `pg_relation_is_updatable`, with PostgreSQL's values. */
const EVENTS = { update: 4, insert: 8, delete: 16 } as const;
const ALL = EVENTS.update | EVENTS.insert | EVENTS.delete;

type Find = (id: number) => RelationDescriptor | undefined;

/**
 * Returns a bit mask of the commands that can modify the relation. With `byTriggers`, commands handled by INSTEAD OF
 * triggers count too.
 */
export function updatableEvents(
  relation: RelationDescriptor,
  find: Find,
  byTriggers: boolean,
): number {
  if (relation.kind === 'table') return kindOf(relation) === 'table' ? ALL : 0;
  if (relation.kind === 'sequence' || isSystemRelation(relation)) return 0;
  const base = baseOf(relation, find);
  const own = byTriggers ? triggeredEvents(relation) : 0;
  if (base === undefined) return own;
  const hasColumns = relation.columns.some((_column, i) =>
    isUpdatableColumn(relation, i + 1, find, byTriggers),
  );
  return own | (updatableEvents(base, find, byTriggers) & (hasColumns ? ALL : EVENTS.delete));
}

function triggeredEvents(view: ViewDescriptor): number {
  const events = (['update', 'insert', 'delete'] as const).filter((each) =>
    hasInsteadOf(view, each),
  );
  return events.reduce((bits, event) => bits | EVENTS[event], 0);
}

/** Returns true if the column can be updated. Its `number` starts at 1. */
export function isUpdatableColumn(
  relation: RelationDescriptor,
  number: number,
  find: Find,
  byTriggers: boolean,
): boolean {
  if (relation.kind !== 'view' || isSystemRelation(relation)) return kindOf(relation) === 'table';
  if (byTriggers && hasInsteadOf(relation, 'update') && hasInsteadOf(relation, 'delete'))
    return true;
  const query = analyzeUpdatability(queryOf(relation));
  const base = baseOf(relation, find);
  if (typeof query === 'string' || base === undefined) return false;
  const name = relation.columns[number - 1]?.name;
  const item = query.select.items.find(
    (each) => each.kind === 'select expr' && (each.alias ?? outputName(each.expr)) === name,
  );
  const expr = item?.kind === 'select expr' ? item.expr : undefined;
  if (expr?.kind !== 'column ref') return false;
  const then = relation.uses?.find(({ relationId }) => relationId === base.id)?.columns;
  const given = query.from.alias?.columns ?? [];
  const known = then?.find((column, i) => (given[i] ?? column.name) === expr.parts.at(-1));
  const at = columnsByName(base).findIndex(({ id }) => id === known?.id);
  return at >= 0 && isUpdatableColumn(base, at + 1, find, byTriggers);
}

/** Returns the base relation of an automatically updatable view, or undefined if the view is not one. */
function baseOf(view: ViewDescriptor, find: Find): RelationDescriptor | undefined {
  const query = analyzeUpdatability(queryOf(view));
  if (typeof query === 'string') return undefined;
  const { schema, name } = query.from.name;
  const use = view.uses?.find((each) => each.schema === schema && each.name === name);
  return use === undefined ? undefined : find(use.relationId);
}
