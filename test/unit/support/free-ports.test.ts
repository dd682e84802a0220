import { expect, it } from 'vitest';
import { freePorts } from '../../support/free-ports.ts';

it('gives no port twice, though nobody listens on those it gave', async () => {
  const rows = await Promise.all(Array.from({ length: 30 }, () => freePorts(9)));
  for (const row of rows) expect(row).toEqual(row.map((_, i) => (row[0] ?? 0) + i));
  expect(new Set(rows.flat()).size).toBe(30 * 9);
});
