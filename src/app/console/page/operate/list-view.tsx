/**
 * A panel that shows a list as a table. The user can sort it by any numeric column, which is then drawn with bars so
 * that large values stand out.
 */
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { DataTable } from '../parts/data-table.tsx';
import { Panel } from '../parts/panel.tsx';

interface Amount<Item> {
  readonly name: string;
  readonly amount: (item: Item) => number;
  readonly format: (value: number) => string;
}

type Field<Item> =
  Amount<Item> | { readonly name: string; readonly show: (item: Item) => ComponentChildren };

interface Props<Item> {
  readonly title: string;
  /** The text shown when the list is empty. */
  readonly none: string;
  readonly tools?: ComponentChildren;
  readonly items: readonly Item[];
  readonly keyOf?: (item: Item) => number;
  readonly fields: readonly Field<Item>[];
}

export function List<Item>({ title, none, tools, items, keyOf, fields }: Props<Item>) {
  const amounts = fields.filter((field) => 'amount' in field);
  const [order, setOrder] = useState(amounts.at(-1)?.name);
  const by = amounts.find(({ name }) => name === order);
  const sorted = by === undefined ? items : items.toSorted((a, b) => by.amount(b) - by.amount(a));
  const most = by === undefined ? 0 : Math.max(0, ...items.map(by.amount));
  const cellOf = (item: Item, field: Field<Item>): ComponentChildren => {
    if ('show' in field) return field.show(item);
    const value = field.amount(item);
    const share = field === by && most > 0 ? value / most : 0;
    return (
      <span class="amount" style={{ '--share': `${Math.round(100 * share)}%` }}>
        {field.format(value)}
      </span>
    );
  };
  const choice = amounts.length > 1 && (
    <select
      aria-label={`Sort order: ${title}`}
      value={order}
      onChange={(event) => setOrder(event.currentTarget.value)}
    >
      {amounts.map(({ name }) => (
        <option key={name} value={name}>{`sort by ${name}`}</option>
      ))}
    </select>
  );
  return (
    <Panel title={title} name="list" tools={tools ?? choice}>
      {items.length === 0 ? (
        <p class="empty">{none}</p>
      ) : (
        <DataTable
          label={title}
          columns={fields.map((field) => ({ name: field.name, isNumber: 'amount' in field }))}
          rows={sorted.map((item) => fields.map((field) => cellOf(item, field)))}
          keys={sorted.map((item, i) => keyOf?.(item) ?? i)}
        />
      )}
    </Panel>
  );
}
