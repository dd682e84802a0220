/** A view whose changes INSTEAD OF triggers make. */
import type { TriggerEvent } from '../parser/ast-routine.ts';
import type { TableDescriptor, ViewDescriptor } from './descriptors.ts';
import { TableBuilder } from './table-builder.ts';

export function hasInsteadOf(
  { triggers = [] }: Pick<ViewDescriptor, 'triggers'>,
  event: TriggerEvent,
): boolean {
  return triggers.some(({ timing, events }) => timing === 'instead of' && events.includes(event));
}

const tables = new WeakMap<ViewDescriptor, TableDescriptor>();

/** To those who change rows it is a table of its name, id and columns, in which nothing is ever stored. */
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

/** Of what `tableOfView` gives. */
export function isTableOfView({ triggers }: TableDescriptor): boolean {
  return triggers?.some(({ timing }) => timing === 'instead of') === true;
}
