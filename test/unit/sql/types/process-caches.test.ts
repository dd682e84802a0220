/** Tests that the caches of time zones and collations are charged, and can be evicted. */
import { expect, it } from 'vitest';
import { PROCESS_CACHES } from '../../../../base/cache/process-cache.ts';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

it.each([`to_timestamp(n * 1e6) AT TIME ZONE 'Europe/Oslo'`, `chr(20000 + n) COLLATE "sv-x-icu"`])(
  'charges what it caches for %s',
  async (value) => {
    const session = await makeHarness().open();
    const query = `SELECT max(${value}) FROM generate_series(1, 1000) n`;
    const first = await linesOf(session, query);
    PROCESS_CACHES.shrinkTo(0);
    expect(await linesOf(session, query)).toEqual(first);
    expect(PROCESS_CACHES.bytes).toBeGreaterThan(50_000);
  },
);
