/** The `coord` extension in restores and copies, in an older cluster, and over the days in which outcomes expire. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { Session } from '../../../../sql/session/session-api.ts';
import { restoringHarness } from '../../../support/local-backups.ts';
import type { LocalKv } from '../../../support/local-kv.ts';
import type { Harness } from '../../../support/sql-harness.ts';
import { START_UNIX_MS, linesOf, makeHarness } from '../../../support/sql-harness.ts';

const HOUR_MS = 3_600_000;
const MEMBERS = `CREATE TABLE members (
  n bigint PRIMARY KEY DEFAULT coord.next('members'), lease bigint REFERENCES coord.leases ON DELETE CASCADE)`;
const running: Harness[] = [];

afterEach(() => {
  for (const { factory } of running.splice(0)) factory.coord.stop();
});

function started(harness: Harness): Harness {
  running.push(harness);
  harness.factory.coord.start({ warn: (message) => expect.fail(message) });
  return harness;
}

/** Advances the clock in steps, and lets the background work run after each. */
async function pass({ time }: Harness, steps: number, stepMs: number): Promise<void> {
  for (let i = 0; i < steps; i++) {
    time.advance(stepMs);
    for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate);
  }
}

/** Returns a cluster with one ephemeral and one permanent member, and with an outcome of the role `ann`. */
async function newSource(): Promise<LocalKv> {
  const harness = restoringHarness();
  await linesOf(
    await harness.open(),
    `CREATE EXTENSION coord; ${MEMBERS}; CREATE ROLE ann; GRANT USAGE ON SCHEMA coord TO ann;
     INSERT INTO members (lease) VALUES (coord.grant_lease('1 h')), (NULL);
     SET ROLE ann; SELECT coord.name_transaction('a')`,
  );
  return harness.kv;
}

async function expectWorking(harness: Harness, session: Session): Promise<void> {
  await pass(harness, 30, 100);
  expect(await linesOf(session, 'SELECT n FROM members')).toEqual(['2']);
  expect(await linesOf(session, 'SELECT * FROM quorate_check_catalog()')).toEqual([]);
  await expect(linesOf(session, 'DROP FUNCTION coord.next CASCADE')).rejects.toThrow(/requires it/);
}

describe('a restore', () => {
  it.each([
    ["RESTORE CLUSTER FROM 'file:b'", 'quorate'],
    ["RESTORE DATABASE quorate AS shop FROM 'file:b'", 'shop'],
  ])('keeps counters and outcomes, and ends leases: %s', async (restore, database) => {
    const target = started(restoringHarness({ source: await newSource() }));
    const first = await target.open();
    // The role gets another OID than it has in the backup.
    await linesOf(first, 'CREATE ROLE ann');
    await linesOf(first, restore);
    const session = await target.open(undefined, database);
    await expectWorking(target, session);
    const ask = "SET ROLE ann; SELECT coord.next('members'), coord.transaction_outcome('a')";
    expect(await linesOf(session, ask)).toEqual(['3|committed']);
    await linesOf(session, 'RESET ROLE; DROP EXTENSION coord CASCADE');
    expect(await linesOf(session, "SELECT to_regnamespace('coord') IS NULL")).toEqual(['t']);
  });

  it('of a table installs the extension, and removes the rows of ended leases', async () => {
    const target = started(restoringHarness({ source: await newSource() }));
    const session = await target.open();
    await expect(linesOf(session, "RESTORE TABLE coord.counters FROM 'file:b'")).rejects.toThrow(
      /belongs to an extension/,
    );
    await linesOf(session, "RESTORE TABLE members, coord.counters AS public.old FROM 'file:b'");
    await expectWorking(target, session);
    await linesOf(session, 'INSERT INTO coord.counters TABLE old; DROP TABLE old');
    expect(await linesOf(session, 'INSERT INTO members DEFAULT VALUES RETURNING n')).toEqual(['3']);
  });

  it("of an extension's table under another name leaves out its triggers", async () => {
    const session = await restoringHarness({ source: await newSource() }).open();
    await linesOf(session, "RESTORE TABLE coord.kv AS public.old FROM 'file:b'");
    await linesOf(session, "INSERT INTO old (key, value) VALUES ('a', '')");
    expect(await linesOf(session, 'TRUNCATE old; TABLE coord.kv_state')).toEqual([]);
  });

  it('by SQL keeps the leases until its session ends, but never as live ones', async () => {
    const target = started(makeHarness());
    const [loader, session] = [await target.open(), await target.open()];
    await linesOf(
      loader,
      'CREATE EXTENSION coord; CREATE TABLE members AS VALUES (1, 7), (2, NULL)',
    );
    await linesOf(loader, 'ALTER TABLE members RENAME column1 TO n');
    await linesOf(
      loader,
      "INSERT INTO coord.leases VALUES (7, '1 h', 10, false, 'coord.leases'::regclass::oid)",
    );
    await pass(target, 30, 100);
    await linesOf(
      loader,
      'ALTER TABLE members ADD FOREIGN KEY (column2) REFERENCES coord.leases ON DELETE CASCADE',
    );
    loader.close();
    await expectWorking(target, session);
  });
});

describe('outcomes', () => {
  const COUNT = 'SELECT count(*) FROM coord.outcomes';
  const KEPT = "SELECT id FROM coord.outcomes WHERE id <> ''";

  it('are swept after the retention, and an empty table is not read again', async () => {
    const harness = started(makeHarness());
    const session = await harness.open();
    await linesOf(session, 'CREATE EXTENSION coord');
    await pass(harness, 2, HOUR_MS);
    await linesOf(session, "SELECT coord.name_transaction('a')");
    await linesOf(
      session,
      "INSERT INTO coord.outcomes SELECT 10, i, true, '2000-01-01' FROM generate_series(1, 1200) i",
    );
    await pass(harness, 25, HOUR_MS);
    expect(await linesOf(session, COUNT)).toEqual(['1201']);
    await linesOf(session, "SELECT coord.transaction_outcome('b')");
    await pass(harness, 6, HOUR_MS);
    expect(await linesOf(session, KEPT)).toEqual(['b']);
    await pass(harness, 26, HOUR_MS);
    expect(await linesOf(session, KEPT)).toEqual([]);
    const begin = vi.spyOn(harness.kv, 'begin');
    await pass(harness, 13, HOUR_MS);
    expect(begin).not.toHaveBeenCalled();
  });

  it('are not reported as aborted after their commit was swept', async () => {
    const harness = started(makeHarness());
    const session = await harness.open();
    const ask = (args: string) => linesOf(session, `SELECT coord.transaction_outcome(${args})`);
    await linesOf(session, 'CREATE EXTENSION coord; CREATE ROLE ann SUPERUSER');
    await linesOf(session, "SELECT coord.name_transaction('paid')");
    await linesOf(session, "SET ROLE ann; SELECT coord.transaction_outcome('never'); RESET ROLE");
    await pass(harness, 70, HOUR_MS);
    expect(await linesOf(session, KEPT)).toEqual([]);
    for (const args of ["'paid'", "'paid', NULL", "'paid', now() - interval '71 h'"])
      await expect(ask(args)).rejects.toMatchObject({ sqlState: '55000' });
    expect(await ask("'new', now()")).toEqual(['aborted']);
    expect(await ask("'new'")).toEqual(['aborted']);
    await linesOf(session, 'SET ROLE ann');
    expect(await ask("'never'")).toEqual(['aborted']);
  });

  it('outlast a jump of the clock, which also stops an open named transaction', async () => {
    let jumpMs = 0;
    const harness: Harness = started(makeHarness({ wallMs: () => START_UNIX_MS + jumpMs }));
    const [session, open] = [await harness.open(), await harness.open()];
    await linesOf(session, 'CREATE EXTENSION coord');
    await linesOf(session, "SELECT coord.name_transaction('a')");
    await linesOf(open, "BEGIN; SELECT coord.name_transaction('b')");
    jumpMs = 100 * HOUR_MS;
    await pass(harness, 13, HOUR_MS);
    expect(await linesOf(session, COUNT)).toEqual(['1']);
    await expect(linesOf(open, 'COMMIT')).rejects.toMatchObject({ sqlState: '25Q02' });
  });
});

it('expires a lease when the plan for the table of leases depends on its values', async () => {
  const harness = started(restoringHarness());
  const session = await harness.open();
  await linesOf(session, `CREATE EXTENSION coord; ${MEMBERS}`);
  await linesOf(session, "SELECT count(coord.grant_lease('1 h')) FROM generate_series(1, 1500)");
  await linesOf(session, 'ANALYZE coord.leases');
  await linesOf(session, "INSERT INTO members (lease) VALUES (coord.grant_lease('2 s')), (NULL)");
  await pass(harness, 30, 100);
  await expectWorking(harness, session);
});
