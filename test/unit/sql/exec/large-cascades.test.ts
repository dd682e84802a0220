/**
 * Tests foreign key actions on many rows: trigger events spill to disk, lookups are batched, and the statement yields
 * to other sessions.
 */
import { beforeEach, expect, it, vi } from 'vitest';
import { NodeMemory } from '../../../../sql/exec/node-memory.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { MemoryScratch } from '../../../../src/app/sim/memory-scratch.ts';
import { LocalTxn } from '../../../support/local-kv-txn.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../../support/sql-harness.ts';

const scratch = new MemoryScratch();
const memory = new NodeMemory(6 << 20);
let session: Session;
let turns = 0;

beforeEach(async () => {
  vi.restoreAllMocks();
  const env = virtualEnv(new VirtualTime());
  const defer = (fn: () => void): void => {
    turns++;
    env.scheduler.defer(fn);
  };
  session = await sessionWith(
    { ...env, scheduler: { ...env.scheduler, defer } },
    { scratch, memory },
  );
  await sql(`SET work_mem = '64kB';
    CREATE TABLE parent (id int PRIMARY KEY);
    CREATE TABLE child (id int PRIMARY KEY, note text,
      parent int REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE);
    INSERT INTO parent SELECT generate_series(1, 1500)`);
});

function sql(text: string): Promise<string[]> {
  return linesOf(session, text);
}

function addChildren(count: number, parent: string, note = "''"): string {
  return `INSERT INTO child SELECT i, ${note}, ${parent} FROM generate_series(1, ${count}) i`;
}

it('checks a bulk insert with few requests, and without spilling', async () => {
  const haveRows = vi.spyOn(LocalTxn.prototype, 'haveRows');
  const { bytes } = scratch;
  await sql(addChildren(6000, 'i % 1500 + 1'));
  expect(haveRows).toHaveBeenCalledTimes(1);
  expect(scratch.bytes).toBe(bytes);
});

it('keeps the checks of a bulk insert when its statement also deletes the parent', async () => {
  const insert = addChildren(6000, 'CASE WHEN i = 3 THEN 1 ELSE 2 END');
  const statement = `WITH gone AS (DELETE FROM parent WHERE id = 1) ${insert}`;
  await expect(sql(statement)).rejects.toMatchObject({ sqlState: '23503' });
  expect(scratch.openCount).toBe(0);
});

it('scans an unindexed table once for all referenced rows, also within a function', async () => {
  await sql(addChildren(3000, 'i % 1500 + 1'));
  const scan = vi.spyOn(LocalTxn.prototype, 'scan');
  const { bytes } = scratch;
  await sql('DO $$ BEGIN UPDATE parent SET id = id - 1; END $$');
  expect(scan.mock.calls.length).toBeLessThan(6);
  expect(scratch.bytes).toBeGreaterThan(bytes);
  expect(await sql('SELECT count(*) FROM child WHERE parent = id % 1500')).toEqual(['3000']);
});

it('searches in parts when the referencing rows do not fit in memory', async () => {
  await sql(addChildren(1200, 'i % 12 + 1', "repeat('x', 8000)"));
  await sql('DELETE FROM parent WHERE id <= 11');
  expect(await sql('SELECT parent, count(*) FROM child GROUP BY 1')).toEqual(['12|100']);
  expect(scratch.openCount).toBe(0);
});

it('yields during a deep cascade', async () => {
  await sql(`CREATE TABLE chain (id int PRIMARY KEY, up int REFERENCES chain ON DELETE CASCADE);
    CREATE INDEX ON chain (up);
    INSERT INTO chain SELECT i, nullif(i - 1, 0) FROM generate_series(1, 6000) i`);
  turns = 0;
  await sql('DELETE FROM chain WHERE id = 1');
  expect(turns).toBeGreaterThan(3);
  expect(await sql('SELECT count(*) FROM chain')).toEqual(['0']);
});

it('does not rely on an earlier look-up after a trigger has deleted the parent', async () => {
  await sql(`CREATE FUNCTION remove() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN DELETE FROM parent WHERE id = 1; RETURN NEW; END $$;
    CREATE TRIGGER remove BEFORE INSERT ON child FOR EACH ROW WHEN (NEW.id = 5200) EXECUTE FUNCTION remove()`);
  const insert = addChildren(5200, 'CASE WHEN i IN (1, 5200) THEN 1 ELSE 2 END');
  await expect(sql(insert)).rejects.toMatchObject({ sqlState: '23503' });
});

it('checks a deferred unique key once, even if many rows had that value', async () => {
  await sql(`CREATE TABLE ranked (id int PRIMARY KEY, place int UNIQUE INITIALLY DEFERRED); BEGIN;
    INSERT INTO ranked SELECT i, i % 2 FROM generate_series(1, 100) i; UPDATE ranked SET place = id`);
  const scan = vi.spyOn(LocalTxn.prototype, 'scan');
  await sql('COMMIT');
  expect(scan).toHaveBeenCalledTimes(2);
});

it('stops at the first referencing row that forbids a delete', async () => {
  await sql(`CREATE TABLE kept (parent int REFERENCES parent); CREATE INDEX ON kept (parent);
    INSERT INTO kept SELECT generate_series(1, 50)`);
  const scan = vi.spyOn(LocalTxn.prototype, 'scan');
  await expect(sql('DELETE FROM parent WHERE id <= 50')).rejects.toMatchObject({
    sqlState: '23503',
  });
  expect(scan.mock.calls.length).toBeLessThan(10);
});

it('keeps no per-row state for rows that a cascade rewrites', async () => {
  const small = await sessionWith(virtualEnv(new VirtualTime()), {
    scratch,
    memory: new NodeMemory(1 << 19),
  });
  const cascade = `CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p VALUES (1);
    CREATE TABLE c (p int REFERENCES p ON UPDATE CASCADE); INSERT INTO c SELECT 1 FROM generate_series(1, 600);
    UPDATE p SET id = 2; SELECT count(*) FROM c WHERE p = 2`;
  expect(await linesOf(small, cascade)).toEqual(['600']);
});

it('frees the memory of deleted rows before searching for referencing rows', async () => {
  const small = await sessionWith(virtualEnv(new VirtualTime()), {
    scratch,
    memory: new NodeMemory(3 << 20),
  });
  await linesOf(
    small,
    `CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE c (p int REFERENCES p ON DELETE CASCADE);
    INSERT INTO p SELECT generate_series(1, 3000)`,
  );
  const scan = vi.spyOn(LocalTxn.prototype, 'scan');
  await linesOf(small, 'DELETE FROM p');
  expect(scan.mock.calls.length).toBeLessThan(4);
});
