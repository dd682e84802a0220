/** Tests when `transaction_timeout` ends a session, on virtual time. */
import { describe, expect, it } from 'vitest';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

describe('transaction_timeout', () => {
  // 600 ms pass after each message.
  it.each([
    [['BEGIN', 'SELECT 1'], true],
    [['BEGIN', 'COMMIT', 'SELECT 1'], false],
    [['BEGIN', 'COMMIT; BEGIN'], false],
    [['BEGIN', 'COMMIT AND CHAIN'], false],
    [['BEGIN', 'COMMIT AND CHAIN', 'SELECT 1'], true],
    [['BEGIN', 'SET LOCAL transaction_timeout = 0'], false],
    [['BEGIN', 'SET LOCAL transaction_timeout = 1100'], true],
    [['RESET transaction_timeout', 'BEGIN; SET LOCAL transaction_timeout = 500'], true],
  ])('after %j, expires: %s', async (texts, expires) => {
    const harness = makeHarness();
    const session = await harness.open();
    await linesOf(session, "SET transaction_timeout = '1s'");
    for (const text of texts) {
      expect(harness.fatal).toEqual([]);
      await linesOf(session, text);
      harness.time.advance(600);
    }
    expect(harness.fatal.map(({ sqlState }) => sqlState)).toEqual(expires ? ['25P04'] : []);
    if (expires) expect(session.status).toBe('I');
  });
});
