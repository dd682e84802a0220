/**
 * The text in place of an empty list. It claims that there is nothing only if the list's report is complete and
 * current, and hides no rows from the viewer.
 */
import type { ComponentChildren } from 'preact';
import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import { counted } from './format.ts';

export const IsIncomplete = createContext(false);

interface Props {
  /** A sentence that says which rows the viewer may not see, if there are any. */
  readonly hidden?: string | undefined;
  readonly children: ComponentChildren;
}

export function Empty({ hidden, children }: Props) {
  const isIncomplete = useContext(IsIncomplete);
  return (
    <p class="empty">
      {isIncomplete && 'Unknown, because some data is missing. See the notes above. '}
      {hidden ?? (!isIncomplete && children)}
    </p>
  );
}

export function hiddenRows(count: number, thing: string): string | undefined {
  if (count === 0) return undefined;
  return `Hidden: ${counted(count, thing)} of other roles. Members of pg_read_all_stats see all.`;
}
