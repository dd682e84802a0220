/** Checks that the range bounds in `/status` contain no user data. */
import { expect, it } from 'vitest';
import type { Key } from '../../../base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import {
  ADVISORY_LOCKS_SPAN,
  indexPrefix,
  tablePrefix,
  withoutValues,
} from '../../../base/kv/keyspace.ts';

it('strips column values and advisory lock names from keys', () => {
  const index = indexPrefix(70_000, 2);
  expect(withoutValues(`${index}ann@example.org` as Key)).toBe(index);
  expect(withoutValues(`${ADVISORY_LOCKS_SPAN.start}payroll` as Key)).toBe(
    ADVISORY_LOCKS_SPAN.start,
  );
});

it('leaves bounds without values as they are', () => {
  const bounds = [KEY_MIN, KEY_MAX, tablePrefix(70_000), indexPrefix(70_000, 2)];
  expect(bounds.map(withoutValues)).toEqual(bounds);
});
