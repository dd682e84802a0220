/**
 * The numbers by which clients know the columns of a table (`pg_attribute.attnum`). As in PostgreSQL, a dropped column
 * leaves a gap. Consumers of logical replication, such as Zero, rely on that to tell a drop from a rename.
 */
import type { Descriptor } from '../descriptors.ts';

/** The drop after this many closes all gaps. PostgreSQL could not have added so many columns. */
const GAPS_MAX = 1600;

/** Returns the numbers of a table's dropped columns in ascending order. Other objects have none. */
export function droppedNumbers(holder: Descriptor): readonly number[] {
  return (holder.kind === 'table' && holder.traits?.droppedNumbers) || [];
}

/** `position` counts the visible columns from 0. */
export function attributeNumber(holder: Descriptor, position: number): number {
  return skipping(droppedNumbers(holder), position);
}

/** The inverse of `attributeNumber`. Returns -1 for a dropped column. */
export function attributePosition(holder: Descriptor, number: number): number {
  const gaps = droppedNumbers(holder);
  return gaps.includes(number) ? -1 : number - 1 - gaps.filter((gap) => gap < number).length;
}

/** Returns the gaps after the visible column at `position` has been dropped. */
export function gapsAfterDrop(position: number, gaps: readonly number[] = []): number[] {
  return gaps.length >= GAPS_MAX ? [] : [...gaps, skipping(gaps, position)].sort((a, b) => a - b);
}

function skipping(gaps: readonly number[], position: number): number {
  let number = position + 1;
  for (const gap of gaps) if (gap <= number) number++;
  return number;
}
