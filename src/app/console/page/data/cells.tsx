/** The columns that the lists of the Data tab share. */
import type { ComponentChildren } from 'preact';
import type { Amount, Placement } from '../../reports/data-types.ts';
import { formatNumber, nodesInWords } from '../parts/format.ts';
import type { Field } from '../parts/list.tsx';

const DATE = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'medium' });

export function formatDate(unixMs: number): string {
  return DATE.format(unixMs);
}

/** A column whose estimates are marked with ≈. */
export function amountField<Item>(
  name: string,
  amountOf: (item: Item) => Amount | undefined,
  format: (value: number) => string,
): Field<Item> {
  return {
    name,
    amount: (item) => amountOf(item)?.value,
    format: (value, item) =>
      amountOf(item)?.isEstimate === true ? (
        <span title="An estimate">≈ {format(Number(value.toPrecision(3)))}</span>
      ) : (
        format(value)
      ),
  };
}

export function placementFields<Item extends Placement>(): Field<Item>[] {
  return [
    { name: 'ranges', amount: ({ rangeCount }) => rangeCount || undefined, format: formatNumber },
    { name: 'led by', show: ({ leaders }) => (leaders.length > 0 ? nodesInWords(leaders) : '–') },
  ];
}

/** A name that a user chose. Its direction does not affect the text around it. */
export function Name({
  children,
  tags = [],
}: {
  children: ComponentChildren;
  tags?: readonly ComponentChildren[];
}) {
  return (
    <span class="object-name">
      <bdi>{children}</bdi>
      {tags.filter(Boolean).map((tag, i) => (
        <small key={i}> {tag}</small>
      ))}
    </span>
  );
}
