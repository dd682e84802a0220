/**
 * Finds the columns whose values a row trigger may use, so that the other large values of its rows need not be fetched.
 * It looks only at the text: `NEW.title` uses one column, `RETURN NEW` uses none, and any other mention of a row, even
 * in a comment, uses all.
 */
import type { RoutineDescriptor, TriggerDescriptor } from '../../catalog/routines/routines.ts';
import type { Row } from '../../types/datum.ts';
import type { LargeSlot } from '../tables/unfetched-values.ts';
import { slotsOf } from '../tables/unfetched-values.ts';
import type { Firing } from './trigger-host.ts';
import { UnfetchedValue, hasUnfetched, requireFetched } from '../../types/unfetched-value.ts';

const RETURNED = /\breturn\s+(?:new|old|coalesce\s*\(\s*(?:new|old)\s*,\s*(?:new|old)\s*\))\s*;/gi;
const FIELD = /\b(?:new|old)\s*\.\s*(?:"([^"]+)"|(\w+))(?![\w$"\u0080-\uffff])/gi;
/** `$0` and names with Unicode escapes can also denote a row. */
const WHOLE = /\b(?:new|old)\b|\$\d|u&"/i;

type Text = RoutineDescriptor | NonNullable<TriggerDescriptor['when']>;

const fields = new WeakMap<Text, readonly string[] | 'all'>();

function fieldsIn(text: string): readonly string[] | 'all' {
  const names: string[] = [];
  const rest = text.replace(RETURNED, ' ').replace(FIELD, (_, quoted?: string, plain?: string) => {
    names.push(quoted ?? plain?.toLowerCase() ?? '');
    return ' ';
  });
  return WHOLE.test(rest) ? 'all' : names;
}

export function rowsOfFiring(firing: Firing): Row[] {
  return [firing.old, firing.new].filter((row) => row !== undefined);
}

/**
 * Returns the large values that must be fetched before a trigger's function or WHEN condition runs, or undefined if
 * there are none. A built-in function has no text, and gets all.
 */
export function slotsUsedBy(text: Text | undefined, firing: Firing): LargeSlot[] | undefined {
  if (!hasUnfetched(firing.old) && !hasUnfetched(firing.new)) return undefined;
  const { columns } = firing.table;
  let names = text === undefined ? 'all' : fields.get(text);
  if (text !== undefined && names === undefined)
    fields.set(text, (names = fieldsIn('sql' in text ? text.sql : text.body)));
  const ordinals =
    typeof names === 'object'
      ? names.map((name) => columns.findIndex((column) => column.name === name))
      : [-1];
  // A virtual column is computed from others.
  const isWhole = ordinals.some(
    (ordinal) => columns[ordinal]?.isVirtual !== undefined || ordinal < 0,
  );
  const rows = rowsOfFiring(firing);
  const slots = slotsOf(columns, isWhole ? undefined : ordinals).filter(({ slot }) =>
    rows.some((row) => row[slot] instanceof UnfetchedValue),
  );
  return slots.length === 0 ? undefined : slots;
}

/** Throws `NeedsLargeValues` for the values of `slotsUsedBy`, in a row program, which then reads its row again. */
export function requireFetchedFor(text: Text | undefined, firing: Firing): void {
  const slots = slotsUsedBy(text, firing);
  if (slots !== undefined)
    requireFetched(rowsOfFiring(firing).flatMap((row) => slots.map(({ slot }) => row[slot])));
}
