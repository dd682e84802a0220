/** The columns and details that several lists of the Activity tab have. */
import type { ComponentChildren } from 'preact';
import { formatMs } from '../parts/format.ts';
import type { Field } from '../parts/list.tsx';
import { Statement } from '../parts/statement.tsx';

export const STATEMENT: Field<{ readonly query: string }> = {
  name: 'statement',
  text: ({ query }) => query,
  show: ({ query }) => <Statement query={query} />,
};

export const USER: Field<{ readonly user: string }> = { name: 'user', text: ({ user }) => user };

export const DATABASE: Field<{ readonly database: string }> = {
  name: 'database',
  text: ({ database }) => database,
};

/** The amount is negative, so that the most recent comes first. */
export const LAST: Field<{ readonly lastMs: number }> = {
  name: 'last',
  amount: ({ lastMs }) => -lastMs,
  format: (ms) => `${formatMs(-ms)} ago`,
};

export function Details({ query, children }: { query: string; children?: ComponentChildren }) {
  return (
    <div class="statement-details">
      <pre>{query}</pre>
      {children && <p class="faint">{children}</p>}
    </div>
  );
}
