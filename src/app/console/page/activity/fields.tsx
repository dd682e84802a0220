/** The columns that several lists of the Activity tab have. */
import { formatMs } from '../parts/format.ts';
import type { Field } from '../parts/list.tsx';

export const STATEMENT: Field<{ readonly query: string }> = {
  name: 'statement',
  text: ({ query }) => query,
  show: ({ query }) => <code>{query}</code>,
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
