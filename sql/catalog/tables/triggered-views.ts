/** Views that are modified through INSTEAD OF triggers. */
import type { TriggerEvent } from '../../parser/ast/ast-routine.ts';
import type { TableDescriptor, ViewDescriptor } from '../descriptors.ts';
import { TableBuilder } from './table-builder.ts';

export function hasInsteadOf(
  { triggers = [] }: Pick<ViewDescriptor, 'triggers'>,
  event: TriggerEvent,
): boolean {
  return triggers.some(({ timing, events }) => timing === 'instead of' && events.includes(event));
}

const tables = new WeakMap<ViewDescriptor, TableDescriptor>();

/**
 * Returns a stand-in table with the view's name, id and columns, as the target of INSERT, UPDATE and DELETE. It never
 * stores rows.
 */
export function tableOfView(view: ViewDescriptor): TableDescriptor {
  let table = tables.get(view);
  if (table === undefined) {
    const { id, schema, name, version, triggers, owner, acl } = view;
    const builder = TableBuilder.create(id, schema, name, { owner, acl });
    for (const { name: column, type, defaultSql } of view.columns) {
      builder.addColumn({ name: column, type, defaultSql });
    }
    table = { ...builder.finish(), version, triggers };
    tables.set(view, table);
  }
  return table;
}

/** Checks whether the descriptor is a stand-in table from `tableOfView`. */
export function isTableOfView({ triggers }: TableDescriptor): boolean {
  return triggers?.some(({ timing }) => timing === 'instead of') === true;
}
