import { expect, it } from 'vitest';
import { SqlError } from '../../../../sql/errors/sql-error.ts';

it("gives a stack trace to every error that a user's data has not caused", () => {
  const { stackTraceLimit } = Error;
  const states = ['21000', '22012', '23505', 'P0001', '42601', 'XX000'] as const;
  const traced = states.filter((state) => new SqlError(state, 'failed').stack?.includes('\n'));
  expect(traced).toEqual(['42601', 'XX000']);
  expect(Error.stackTraceLimit).toBe(stackTraceLimit);
});
