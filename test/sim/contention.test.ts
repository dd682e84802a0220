/** Tests sessions whose transactions repeatedly abort with serialization conflicts, in a three-node cluster. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { DEFER_NEVER } from '../../src/app/node/config.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const ROWS = Array.from({ length: 20 }, (_, k) => `(${k}, 0)`).join();
const CREATE = ['CREATE TABLE t (k int PRIMARY KEY, v int)', `INSERT INTO t VALUES ${ROWS}`];

/**
 * Runs the statements one by one in a transaction block, which rules out an automatic retry. Returns the result of
 * COMMIT or the SQLSTATE of the failure.
 */
async function attempt(client: Client, texts: readonly string[]): Promise<string> {
  for (const text of ['BEGIN', ...texts]) {
    const output = await client.run(text);
    if (/^\d{5}$/.test(output) || output.startsWith('40')) {
      await client.run('ROLLBACK');
      return output;
    }
  }
  return client.run('COMMIT');
}

describe('a session whose transactions repeatedly abort with serialization conflicts', () => {
  const reads: readonly (readonly [string, string])[] = [
    ['a scan', 'SELECT sum(v) FROM t WHERE k < 10'],
    ['a row', 'SELECT v FROM t WHERE k = 3'],
  ];
  it.each(reads)('does not block writers of what it has read via %s', async (_, read) => {
    const at = await Setting.start(1);
    const client = await at.world.settle(at.connect(at.others[0]));
    const rival = await at.world.settle(at.connect(at.others[1]));
    await at.all(client, CREATE);
    const write = 'UPDATE t SET v = v + 1 WHERE k = 3';
    for (let i = 0; i < 10; i++) {
      await at.all(client, ['BEGIN', read]);
      expect(await at.all(rival, ["SET lock_timeout = '1s'", write])).toEqual(['SET', 'UPDATE 1']);
      const lost = await at.all(client, ['UPDATE t SET v = v + 100 WHERE k = 15', 'COMMIT']);
      expect(lost).toContain('40001');
    }
    await at.all(client, ['BEGIN', read]);
    const free = ['SELECT k FROM t WHERE k < 5 ORDER BY k LIMIT 1 FOR UPDATE SKIP LOCKED'];
    expect(await at.all(rival, free)).toEqual(['SELECT 1 0']);
    expect(await at.all(rival, ['SELECT k FROM t WHERE k = 3 FOR UPDATE NOWAIT'])).toEqual([
      'SELECT 1 3',
    ]);
  });
});

describe('sessions that conflict with each other', () => {
  const READ = 'SELECT sum(v) FROM t';

  class Rivals {
    readonly clients: Client[] = [];
    readonly #at: Setting;
    readonly #node: number;

    constructor(at: Setting) {
      this.#at = at;
      this.#node = at.others[0];
    }

    async start(count: number): Promise<Client> {
      const [calm, ...clients] = await this.#at.world.settle(
        Promise.all(Array.from({ length: count + 1 }, () => this.#at.connect(this.#node))),
      );
      this.clients.push(...clients);
      // With reservations, these transactions would queue instead of conflicting.
      for (const client of clients) await this.#at.all(client, ['SET read_reservations = off']);
      await this.#at.all(must(calm), CREATE);
      return must(calm);
    }

    /** Has every client retry its transaction until it commits. Returns the total number of tries. */
    wave(texts: (i: number) => readonly string[]): Promise<number> {
      let tries = 0;
      const getThrough = async (client: Client, i: number): Promise<void> => {
        for (let output = ''; output !== 'COMMIT'; tries++)
          output = await attempt(client, texts(i));
      };
      const wave = Promise.all(this.clients.map(getThrough)).then(() => tries);
      return this.#at.world.settle(wave);
    }

    async heldBack(work: () => Promise<unknown>): Promise<number> {
      return (await this.#at.counted(this.#node, work))['txnsHeldBack'] ?? 0;
    }

    /**
     * Returns how many transactions admission control lets in before one has to wait. Rolls them all back afterwards.
     */
    async room(whileFull: () => Promise<void> = () => Promise.resolve()): Promise<number> {
      const begun: [Client, Promise<unknown>][] = [];
      for (let isFull = false; !isFull && begun.length < this.clients.length;) {
        const client = must(this.clients[begun.length]);
        const begin = async (): Promise<void> => {
          begun.push([client, client.run('BEGIN').then(() => client.run(READ))]);
          await this.#at.world.run(3);
        };
        isFull = (await this.heldBack(begin)) > 0;
      }
      await whileFull();
      for (const [client, reading] of begun) {
        await this.#at.world.settle(reading);
        await this.#at.all(client, ['ROLLBACK']);
      }
      return begun.length - 1;
    }
  }

  it('are admitted a few at a time, without delaying read-only or unrelated transactions', async () => {
    const at = await Setting.start(2);
    const rivals = new Rivals(at);
    const calm = await rivals.start(40);
    // All clients read before any of them updates. If all were admitted at once, one would commit and the rest would
    // have to retry.
    const sumUp = [READ, 'UPDATE t SET v = v + 1 WHERE k = 7'];
    for (let i = 0; i < 3; i++) expect(await rivals.wave(() => sumUp)).toBeLessThan(150);
    expect(await at.all(calm, ['SELECT v FROM t WHERE k = 7'])).toEqual(['SELECT 1 120']);
    const last = must(rivals.clients.at(-1));
    const whileFull = async (): Promise<void> => {
      const heldBack = (client: Client, texts: readonly string[]): Promise<number> =>
        rivals.heldBack(() => at.all(client, texts));
      expect(await heldBack(calm, ['BEGIN', READ, 'END'])).toBe(0);
      expect(await heldBack(last, ['SELECT count(*) FROM t JOIN t AS s ON s.k = t.v'])).toBe(0);
      expect(await heldBack(last, ['BEGIN READ ONLY', READ, 'END'])).toBe(0);
      expect(await heldBack(last, ['BEGIN', READ, 'END'])).toBe(1);
    };
    // The limit alternates between 1 and 2, and the one session that has never aborted bypasses the gate.
    expect(await rivals.room(whileFull)).toBeLessThanOrEqual(3);
    // Transactions without conflicts raise the admission limit again.
    const apart = (i: number): readonly string[] => [`UPDATE t SET v = v + 1 WHERE k = ${i % 20}`];
    for (let i = 0; i < 4; i++) expect(await rivals.wave(apart)).toBe(40);
    expect(await rivals.room()).toBeGreaterThan(4);
  });

  it('are admitted a few at a time when they deadlock', async () => {
    // Disable deferral, because an update deferred until the commit would not cause these deadlocks.
    const at = await Setting.start(3, { deferAfterWaits: DEFER_NEVER });
    const rivals = new Rivals(at);
    await rivals.start(40);
    const change = (k: number): string => `UPDATE t SET v = v + 1 WHERE k = ${k}`;
    const across = (i: number): readonly string[] => [change(i % 3), change((i + 1) % 3)];
    for (let i = 0; i < 3; i++) await rivals.wave(across);
    expect(await rivals.room()).toBeLessThan(8);
  });
});
