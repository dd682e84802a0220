/**
 * Upserts without conflicts: each client writes its own keys, and visits the table's ranges in a fixed order. Two runs
 * therefore do the same work, and the table needs no rows at the start.
 */
import type { Client, Session, Statement, Workload } from '../workload.ts';
import { FIRST, LastWrites } from './last-writes.ts';
import { Violations, allRows, padded } from './support.ts';

const BYTES = 256;
const KEYS_PER_RANGE = 1_000_000;
const KEYS_PER_CLIENT = 256;

const UPSERT: Statement = {
  name: 'upsert',
  text: 'INSERT INTO bench_kv VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET value = excluded.value',
};

export class DisjointUpserts implements Workload {
  readonly name = 'upserts';
  /** The number of statements before each Sync. They form one transaction, and write to consecutive ranges. */
  statements = 1;
  readonly #ranges: number;
  readonly #writes = new LastWrites();
  readonly #keys = new Set<string>();
  #version = 0;

  constructor(ranges: number) {
    this.#ranges = ranges;
  }

  async load(session: Session): Promise<void> {
    await session.query('CREATE TABLE bench_kv (id bigint PRIMARY KEY, value text NOT NULL)');
    // In the automatic mode, one collision would add a round trip to most later transactions, but only in that run.
    await session.query("ALTER TABLE bench_kv SET (concurrency_mode = 'optimistic')");
    for (let i = 1; i < this.#ranges; i++)
      await session.query(`ALTER TABLE bench_kv SPLIT AT VALUES (${i * KEYS_PER_RANGE})`);
  }

  client(index: number): Client {
    let count = 0;
    const run = async (session: Session): Promise<string> => {
      const writes = Array.from({ length: this.statements }, () => {
        const range = (Math.floor(index / 2) + count) % this.#ranges;
        const key = range * KEYS_PER_RANGE + index * KEYS_PER_CLIENT + (count++ % KEYS_PER_CLIENT);
        this.#keys.add(String(key));
        return this.#writes.begin(String(key), padded(`${++this.#version}:`, BYTES));
      });
      await session.pipeline(writes.map(({ key, value }) => [UPSERT, [key, value]]));
      for (const write of writes) this.#writes.acknowledged(write);
      return this.name;
    };
    return { run };
  }

  async check(session: Session): Promise<readonly string[]> {
    const values = new Map([...this.#keys].map((key) => [key, FIRST]));
    for await (const [id, value] of allRows(session, 'bench_kv', ['id', 'value']))
      values.set(id ?? '', value ?? '');
    const found = new Violations();
    for (const [key, value] of values)
      if (!this.#writes.isPossibleValue(key, value)) found.add(`row ${key} lacks its last write`);
    return found.list;
  }
}
