/**
 * A panel that shows a list as a table, which the user can sort, search and page through. The numeric column that it is
 * sorted by is drawn with bars, so that large values stand out. On a narrow screen each row becomes a block.
 */
import type { ComponentChildren } from 'preact';
import { Fragment } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { Empty } from './empty.tsx';
import { formatNumber } from './format.ts';
import { Panel } from './panel.tsx';

const PAGE_ROWS = 25;
/** Shorter lists have no search field. */
const SEARCH_FROM_ROWS = 8;

/** A numeric column. An undefined amount is shown as a dash and sorted last. */
interface Amount<Item> {
  readonly name: string;
  readonly amount: (item: Item) => number | undefined;
  readonly format: (value: number, item: Item) => ComponentChildren;
}

/** Any other column. With `text` it can be sorted and searched, and `show` defaults to that text. */
interface Content<Item> {
  readonly name: string;
  readonly text?: (item: Item) => string;
  readonly show?: (item: Item) => ComponentChildren;
}

export type Field<Item> = Amount<Item> | Content<Item>;

interface Props<Item> {
  readonly title: string;
  /** The text shown when the list is empty. */
  readonly none: ComponentChildren;
  /** A sentence that explains the list. */
  readonly note?: ComponentChildren;
  /** A sentence that says which rows the viewer may not see, if there are any. It replaces `none`. */
  readonly hidden?: string | undefined;
  readonly tools?: ComponentChildren;
  readonly items: readonly Item[];
  /** Stable row keys. Required if rows contain a button or have details. */
  readonly keyOf?: (item: Item) => number | string;
  readonly fields: readonly Field<Item>[];
  /** The name of the column to sort by at first. By default the items keep their order. */
  readonly sortBy?: string;
  /** Renders what appears below a row when the user expands it. */
  readonly details?: (item: Item) => ComponentChildren;
}

interface Order {
  readonly name: string | undefined;
  readonly isReversed: boolean;
}

const COLLATOR = new Intl.Collator('en', { numeric: true });

export function List<Item>(props: Props<Item>) {
  const { title, none, note, hidden, tools, items, fields, sortBy } = props;
  const [order, setOrder] = useState<Order>({ name: sortBy, isReversed: false });
  const [search, setSearch] = useState('');
  const [page, setPage] = useState(0);
  const found = useMemo(
    () => sorted(matching(items, fields, search), fields, order),
    [items, search, order],
  );
  const from = Math.min(page, Math.max(0, Math.ceil(found.length / PAGE_ROWS) - 1)) * PAGE_ROWS;
  const onSort = (name: string): void => {
    setOrder({ name, isReversed: name === order.name && !order.isReversed });
    setPage(0);
  };
  const isSearchable = items.length >= SEARCH_FROM_ROWS && fields.some((field) => 'text' in field);
  const searchField = (isSearchable || search !== '') && (
    <input
      type="search"
      placeholder="Search"
      aria-label={`Search: ${title}`}
      value={search}
      onInput={({ currentTarget }) => {
        setSearch(currentTarget.value);
        setPage(0);
      }}
    />
  );
  return (
    <Panel title={title} name="list" tools={[tools, searchField]}>
      {note && <p class="note">{note}</p>}
      {hidden !== undefined && items.length > 0 && <p class="note">{hidden}</p>}
      {items.length === 0 ? (
        <Empty hidden={hidden}>{none}</Empty>
      ) : found.length === 0 ? (
        <p class="empty">Nothing matches the search.</p>
      ) : (
        <Rows {...props} items={found} from={from} order={order} onSort={onSort} />
      )}
      {found.length > PAGE_ROWS && <Pager from={from} count={found.length} onPage={setPage} />}
    </Panel>
  );
}

function matching<Item>(
  items: readonly Item[],
  fields: readonly Field<Item>[],
  search: string,
): readonly Item[] {
  const words = search.toLowerCase().split(/\s+/).filter(Boolean);
  if (words.length === 0) return items;
  return items.filter((item) => {
    const texts = fields.map((field) => ('text' in field ? field.text(item) : ''));
    const all = texts.join(' ').toLowerCase();
    return words.every((word) => all.includes(word));
  });
}

/** Sorts amounts from the largest, and texts alphabetically. */
function sorted<Item>(
  items: readonly Item[],
  fields: readonly Field<Item>[],
  { name, isReversed }: Order,
): readonly Item[] {
  const by = fields.find((field) => field.name === name);
  if (by === undefined) return items;
  const sign = isReversed ? -1 : 1;
  return items.toSorted((a, b) => {
    if (!('amount' in by)) return sign * COLLATOR.compare(by.text?.(a) ?? '', by.text?.(b) ?? '');
    const [x, y] = [by.amount(a), by.amount(b)];
    if (x === undefined || y === undefined)
      return Number(x === undefined) - Number(y === undefined);
    return sign * (y - x);
  });
}

interface RowsProps<Item> extends Props<Item> {
  readonly from: number;
  readonly order: Order;
  readonly onSort: (name: string) => void;
}

function Rows<Item>(props: RowsProps<Item>) {
  const { title, items, keyOf, fields, details, from, order, onSort } = props;
  const [open, setOpen] = useState<readonly (number | string)[]>([]);
  const by = fields.find(({ name }) => name === order.name);
  const most =
    by !== undefined && 'amount' in by
      ? items.reduce((max, item) => Math.max(max, by.amount(item) ?? 0), 0)
      : 0;
  const rowOf = (item: Item, i: number) => {
    const key = keyOf?.(item) ?? from + i;
    const isOpen = open.includes(key);
    const toggle = (): void =>
      setOpen(isOpen ? open.filter((k) => k !== key) : [...open.slice(1 - PAGE_ROWS), key]);
    return (
      <Fragment key={key}>
        <tr role="row">
          {fields.map((field) => (
            <Cell key={field.name} field={field} item={item} most={field === by ? most : 0} />
          ))}
          {details && (
            <td role="cell">
              <button aria-expanded={isOpen} onClick={toggle}>
                Details
              </button>
            </td>
          )}
        </tr>
        {isOpen && (
          <tr role="row" class="details">
            <td role="cell" colSpan={fields.length + 1}>
              {details?.(item)}
            </td>
          </tr>
        )}
      </Fragment>
    );
  };
  // The roles are explicit because some browsers drop a table's semantics when its rows are displayed as blocks.
  return (
    <div class="rows" role="group" aria-label={title} tabIndex={0}>
      <table role="table">
        <thead>
          <tr role="row">
            {fields.map((field) => (
              <Heading key={field.name} field={field} order={order} onSort={onSort} />
            ))}
            {details && <td />}
          </tr>
        </thead>
        <tbody>{items.slice(from, from + PAGE_ROWS).map(rowOf)}</tbody>
      </table>
    </div>
  );
}

interface HeadingProps<Item> extends Pick<RowsProps<Item>, 'order' | 'onSort'> {
  readonly field: Field<Item>;
}

function Heading<Item>({ field, order, onSort }: HeadingProps<Item>) {
  const isAmount = 'amount' in field;
  const direction = isAmount === order.isReversed ? 'ascending' : 'descending';
  return (
    <th
      role="columnheader"
      scope="col"
      class={isAmount ? 'number' : undefined}
      aria-sort={field.name === order.name ? direction : undefined}
    >
      {isAmount || 'text' in field ? (
        <button onClick={() => onSort(field.name)}>{field.name}</button>
      ) : (
        <span>{field.name}</span>
      )}
    </th>
  );
}

function Cell<Item>({ field, item, most }: { field: Field<Item>; item: Item; most: number }) {
  if (!('amount' in field)) {
    return (
      <td role="cell" data-name={field.name || undefined}>
        {field.show === undefined ? field.text?.(item) : field.show(item)}
      </td>
    );
  }
  const value = field.amount(item);
  const share = most > 0 ? (value ?? 0) / most : 0;
  return (
    <td role="cell" class="number" data-name={field.name}>
      <span class="amount" style={{ '--share': `${Math.round(100 * share)}%` }}>
        {value === undefined ? '–' : field.format(value, item)}
      </span>
    </td>
  );
}

interface PagerProps {
  readonly from: number;
  readonly count: number;
  readonly onPage: (page: number) => void;
}

function Pager({ from, count, onPage }: PagerProps) {
  const to = Math.min(from + PAGE_ROWS, count);
  const page = from / PAGE_ROWS;
  return (
    <p class="tools pager">
      <span class="faint">
        {formatNumber(from + 1)} to {formatNumber(to)} of {formatNumber(count)}
      </span>
      <button disabled={from === 0} onClick={() => onPage(page - 1)}>
        Previous
      </button>
      <button disabled={to === count} onClick={() => onPage(page + 1)}>
        Next
      </button>
    </p>
  );
}
