/** The text in place of an empty list. It claims that there is nothing only if the list's report is complete. */
import type { ComponentChildren } from 'preact';
import { createContext } from 'preact';
import { useContext } from 'preact/hooks';

export const IsIncomplete = createContext(false);

export function Empty({ children }: { readonly children: ComponentChildren }) {
  const isIncomplete = useContext(IsIncomplete);
  return (
    <p class="empty">
      {isIncomplete ? 'Unknown, because some data is missing. See the notes above.' : children}
    </p>
  );
}
