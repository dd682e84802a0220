/** Sets the wall clocks of all nodes. A time must then give the data of that moment, or an error that leads to it. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { SqlError } from '../../sql/errors/sql-error.ts';
import { diagnose } from '../../src/app/admin/diagnose.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import { PROPERTY_SEED } from '../support/property-runs.ts';

const HOUR_MS = 3_600_000;
class Site {
  readonly world: SimWorld;
  readonly cluster: EmbeddedCluster;
  #copies = 0;

  /** With `from`, the cluster sees that one's backups and has its wall time. */
  constructor(size: number, from?: Site) {
    this.world = new SimWorld(from === undefined ? PROPERTY_SEED : PROPERTY_SEED + 100);
    this.cluster = new EmbeddedCluster(this.world, {
      size,
      ...(from && { stores: from.cluster.stores }),
    });
    if (from !== undefined) this.setClocks(from.wallMs - this.wallMs);
  }

  get wallMs(): number {
    return this.cluster.at(1).clock.wallMs();
  }

  setClocks(byMs: number): void {
    for (const { clock } of this.cluster.machines) clock.skewMs += byMs;
  }

  async restart(setByMs = 0): Promise<void> {
    for (const { id } of this.cluster.machines) this.cluster.crash(id);
    this.setClocks(setByMs);
    await this.cluster.start();
  }

  /** Returns the first value of the last result. */
  async value(text: string): Promise<string> {
    const login = { user: 'u', database: 'quorate', parameters: new Map(), processId: 1 };
    const sessions = must(this.cluster.machines.at(-1)?.sessions);
    const session = await this.world.settle(sessions.open({ ...login, onFatal: () => undefined }));
    const sink = new CollectingSink(() => session.format());
    try {
      await this.world.settle(Promise.resolve(session.simpleQuery(text, sink)));
    } finally {
      session.close();
    }
    return sink.results.at(-1)?.rows[0]?.[0] ?? '';
  }

  /** Stores a number for three seconds, and returns what both clocks showed in the middle. */
  async keep(n: number): Promise<{ wall: string; cluster: string }> {
    await this.value(`UPDATE t SET n = ${n}`);
    await this.world.run(1500);
    const wall = await this.value('SELECT now()');
    const cluster = await this.value('SELECT quorate_timestamp()');
    await this.world.run(1500);
    await this.value('UPDATE t SET n = -1');
    return { wall, cluster };
  }

  read(time: string): Promise<string> {
    return followingHint(time, (each) => this.value(`SELECT n FROM t AS OF SYSTEM TIME '${each}'`));
  }

  restore(time: string, options = ''): Promise<string> {
    const copy = `copy${++this.#copies}`;
    return followingHint(time, async (each) => {
      await this.value(
        `RESTORE TABLE t AS ${copy} FROM 'file:b' AS OF SYSTEM TIME '${each}' ${options}`,
      );
      return this.value(`SELECT n FROM ${copy}`);
    });
  }

  gapFinding(): string | undefined {
    const asked = this.cluster.machines.map(({ id, node }) => ({
      address: String(id),
      status: must(node).status(),
    }));
    return diagnose(asked).findings.find(({ id }) => id === 'clock-gap')?.text;
  }
}

async function followingHint(
  time: string,
  run: (time: string) => Promise<string>,
): Promise<string> {
  try {
    return await run(time);
  } catch (error) {
    const hint = error instanceof SqlError && error.sqlState === '55000' ? error.hint : undefined;
    const hinted = /'(cluster [^']+)'/.exec(hint ?? '')?.[1];
    if (hinted === undefined) throw error;
    return `${await run(hinted)} by the hint`;
  }
}

async function start(size: number, backupOptions = ''): Promise<Site> {
  const site = new Site(size);
  await site.cluster.start();
  await site.value('CREATE TABLE t (n int); INSERT INTO t VALUES (0)');
  await site.value(`BACKUP TO 'file:b' WITH (continuous${backupOptions})`);
  return site;
}

async function runAhead(site: Site, byMs: number, forMs = 1000): Promise<void> {
  site.setClocks(byMs);
  await site.value('UPDATE t SET n = -2');
  await site.world.run(forMs);
  site.setClocks(-byMs);
}

it.each([
  [1, 0],
  [3, 1000],
])('remembers that %i clocks were ahead for %i ms', async (size, forMs) => {
  const site = await start(size);
  const before = await site.keep(1);
  await runAhead(site, 30_000, forMs);
  const first = await site.keep(2);
  expect(site.gapFinding()).toMatch(/is 2\d s ahead/);
  expect([await site.read('-1.5s'), await site.restore('-1.5s')]).toEqual(['2', '2']);
  await site.restart();
  const second = await site.keep(3);
  const times = [before.wall, first.wall, first.cluster, second.wall, second.cluster];
  const check = async (get: (time: string) => Promise<string>): Promise<void> => {
    const found: string[] = [];
    for (const time of times) found.push(await get(time));
    expect(found).toEqual(['1', '2 by the hint', '2', '3 by the hint', '3']);
  };
  await check((time) => site.read(time));

  await site.world.run(35_000);
  expect(site.gapFinding()).toBeUndefined();
  expect(await site.read((await site.keep(4)).wall)).toBe('4');
  await site.restart();
  await check((time) => site.read(time));
  await check((time) => site.restore(time));

  const other = new Site(1, site);
  await other.cluster.start();
  await check((time) => other.restore(time));
});

it('restores into a new cluster while the backup is hours ahead', async () => {
  const site = await start(1);
  await runAhead(site, 2 * HOUR_MS);
  const { wall } = await site.keep(1);
  await site.value("BACKUP TO 'file:b' WITH (incremental)");
  const other = new Site(1, site);
  await other.cluster.start();
  await expect(other.restore(wall)).rejects.toHaveProperty(
    'hint',
    expect.stringContaining('advance_clock'),
  );
  expect(await other.restore(wall, 'WITH (advance_clock)')).toBe('1 by the hint');
  expect(other.gapFinding()).toBeDefined();
});

it('notices a correction while the cluster was down', async () => {
  const site = await start(1);
  await site.restart(HOUR_MS);
  await site.restart(-HOUR_MS);
  expect(await site.read((await site.keep(1)).wall)).toBe('1 by the hint');
});

it('refuses the times that clocks skip when they are set forward one by one', async () => {
  const site = await start(3);
  const { wall } = await site.keep(1);
  for (const { clock } of site.cluster.machines) {
    clock.skewMs += HOUR_MS;
    await site.world.run(4000);
  }
  expect(await site.read('-13.5s')).toBe('1 by the hint');
  expect(await site.read(wall)).toBe('1');
  const byRightClock = await site.value(`SELECT timestamptz '${wall}' + interval '1 h'`);
  expect(await site.restore(byRightClock)).toBe('1 by the hint');
  expect(await site.read((await site.keep(2)).wall)).toBe('2');
});

it.each([HOUR_MS, -HOUR_MS])('ignores one clock of three that is off by %i ms', async (byMs) => {
  const site = await start(3);
  site.cluster.at(1).clock.skewMs += byMs;
  await site.world.run(3000);
  expect(site.gapFinding()).toBeUndefined();
  site.cluster.at(1).clock.skewMs -= byMs;
  await site.world.run(2000);
  expect(must(site.cluster.kv(1)).clockHistory().marks).toEqual([]);
});

it('measures the retention and the age of backups in elapsed time', async () => {
  const site = await start(1, ", keep = '1 h', full_every = '5 s'");
  const { wall } = await site.keep(1);
  await site.world.run(12_000);
  await runAhead(site, 48 * HOUR_MS, 12_000);
  expect(await site.restore(wall)).toBe('1');
  await site.value("CANCEL BACKUP 'file:b'");
  await site.value("BACKUP TO 'file:c'");
  await site.world.run(5000);
  const job = site.cluster
    .at(1)
    .node?.status()
    .backups?.find(({ location }) => location === 'file:c');
  expect(job?.restorableAgeMs).toBeGreaterThanOrEqual(5000);
  expect(job?.restorableAgeMs).toBeLessThan(7000);
});

it('keeps its backups if it starts with a date in the future', async () => {
  const site = await start(1, ", keep = '5 min', full_every = '5 s'");
  const { wall } = await site.keep(1);
  await site.world.run(12_000);
  for (const setByMs of [48 * HOUR_MS, 0]) {
    await site.restart(setByMs);
    await site.world.run(30_000);
  }
  expect(await site.restore(wall)).toBe('1');
  await site.value("BACKUP TO 'file:b' WITH (continuous, full_every = '1 h')");
  await site.world.run(300_000);
  await site.value("BACKUP TO 'file:b'");
  await site.world.run(5000);
  await expect(site.restore(wall)).rejects.toThrow('does not cover');
});

it.each([1, 3])('quick restarts of %i nodes do not add up to a gap', async (size) => {
  const site = await start(size);
  const { wall } = await site.keep(1);
  for (let i = 0; i < 8; i++) await site.restart();
  expect(site.gapFinding()).toBeUndefined();
  expect(await site.read(wall)).toBe('1');
  expect(must(site.cluster.kv(1)).clockHistory().marks).toEqual([]);
});

it('does not extend a gap over the time in which no node recorded it', async () => {
  const site = await start(1);
  await runAhead(site, 30_000);
  await site.keep(1);
  await site.value('UPDATE t SET n = 2');
  site.cluster.crash(1);
  await site.world.run(120_000);
  await site.cluster.start();
  await site.keep(3);
  expect(await site.restore(await site.value("SELECT now() - interval '1 min'"))).toBe('2');
  expect(await site.restore('-1 min')).toBe('2');
});
