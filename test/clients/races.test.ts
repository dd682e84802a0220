/**
 * Checks the guide to `findRaces` with five real libraries. PostgreSQL decides which idioms have a race, and the guide's
 * table must show its verdicts and the reports of `findRaces`.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import { inspect, promisify } from 'node:util';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { whyNoPostgres } from '../../bench/peers/postgres.ts';
import type { Cluster, Scenario, TestPool } from '../../src/testing/index.ts';
import { createCluster, explore } from '../../src/testing/index.ts';
import { ROOT } from '../support/project-root.ts';
import { RealPostgres, SUPERUSER, wantsProgram } from '../support/real-postgres.ts';
import type { Idiom, Operations } from './races/idioms.ts';
import { IDIOMS, ROWS, SCHEMA } from './races/idioms.ts';
import { HeldPool, playInOrder } from './races/lockstep.ts';
import { FOLDER, installNodePackages } from './run/packages.ts';

interface Orm {
  readonly direct: Operations;
  transaction(body: (tx: Operations) => Promise<unknown>, level?: string): Promise<unknown>;
  close(): Promise<void>;
}

const INSTALL_MS = 300_000;
const LIBRARIES = ['TypeORM', 'Sequelize', 'Prisma', 'Drizzle', 'Knex'];
const GUIDE = fs.readFileSync(path.join(ROOT, 'docs/guide/finding-races.md'), 'utf8');
const ADAPTERS = path.join(FOLDER, 'races/libraries.mjs');
/** The errors after which an application is expected to retry, as the libraries report them. */
const CONFLICT = /40001|40P01|P2034|OptimisticLockVersionMismatch/;
const DUPLICATE = /23505|P2002/;

let project = '';
let open: (library: string, pool: pg.Pool) => Promise<Orm>;

beforeAll(async () => {
  await installNodePackages();
  await installNodePackages('recipes');
  project = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-races-'));
  fs.symlinkSync(path.join(FOLDER, 'recipes/node_modules'), path.join(project, 'node_modules'));
  fs.copyFileSync(path.join(FOLDER, 'races/schema.prisma'), path.join(project, 'schema.prisma'));
  // Prisma must neither report its use nor download its migration engine, which `generate` does not need.
  const env = {
    ...process.env,
    CHECKPOINT_DISABLE: '1',
    PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
  };
  const args = ['node_modules/prisma/build/index.js', 'generate'];
  await promisify(execFile)(process.execPath, args, { cwd: project, env });
  const load = createRequire(path.join(project, 'index.js'));
  const prisma: unknown = { ...load('./generated'), ...load('@prisma/adapter-pg') };
  const { OPEN } = (await import(pathToFileURL(ADAPTERS).href)) as {
    OPEN: Record<string, (pool: pg.Pool, prisma: unknown) => Promise<Orm>>;
  };
  open = (library, pool) => must(OPEN[library])(pool, prisma);
}, INSTALL_MS);

afterAll(() => fs.rmSync(project, { recursive: true, force: true }));

/** Returns the rows of the guide's table whose header begins with `title`. */
function tableOf(title: string): string[][] {
  const table = must(GUIDE.split('\n\n').find((each) => each.startsWith(`| ${title} `)));
  const rows = table.trim().split('\n').toSpliced(1, 1);
  return rows.map((row) =>
    row
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
}

function clientOf({ first, second = first }: Idiom, index: number) {
  return (tx: Operations) => (index === 0 ? first : second)(tx, index);
}

/** Throws the errors that no race explains, and returns whether a client has failed with a duplicate key. */
function hasDuplicate(outcomes: readonly PromiseSettledResult<unknown>[]): boolean {
  return outcomes.some((outcome) => {
    if (outcome.status === 'fulfilled' || CONFLICT.test(inspect(outcome.reason))) return false;
    if (DUPLICATE.test(inspect(outcome.reason))) return true;
    throw outcome.reason;
  });
}

async function holds(db: pg.Client | TestPool, { invariant }: Idiom): Promise<boolean> {
  const { rows } = await (db as pg.Client).query<{ ok: boolean }>(`SELECT ${invariant} AS ok`);
  return must(rows[0]).ok;
}

describe.runIf(wantsProgram('the idioms of ORMs', whyNoPostgres('15')))('the table', () => {
  let postgres: RealPostgres;
  let postgresUrl: string;
  let observer: pg.Client;
  let cluster: Cluster;

  beforeAll(async () => {
    const configuration = "deadlock_timeout = '10ms'\n";
    postgres = await RealPostgres.start('15', 'host all all 127.0.0.1/32 trust\n', {
      configuration,
    });
    postgresUrl = `postgres://${SUPERUSER}@127.0.0.1:${postgres.port}/postgres`;
    observer = new pg.Client(postgresUrl);
    await observer.connect();
    await observer.query(SCHEMA);
    const base = await createCluster();
    await base.query(SCHEMA);
    cluster = await base.fork();
    return () => base.close();
  });
  afterAll(async () => {
    await observer.end();
    await postgres.stop();
  });

  it('has a column for each library, and a row for each idiom', () => {
    const [header, ...rows] = tableOf('two transactions');
    expect(header?.slice(1)).toEqual(LIBRARIES);
    expect(rows.map(([name]) => name)).toEqual(IDIOMS.map(({ name }) => name));
  });

  describe.each(LIBRARIES)('%s', (library) => {
    let judged: { pool: HeldPool; orm: Orm }[];
    let watched: Orm;

    beforeAll(async () => {
      const urls = [postgresUrl, postgresUrl, cluster.url];
      const all = await Promise.all(
        urls.map(async (url) => {
          const pool = new HeldPool(url);
          const orm = await open(library, pool);
          await orm.direct.raw('SELECT 1');
          return { pool, orm };
        }),
      );
      judged = all.slice(0, 2);
      watched = must(all[2]).orm;
      return async () => {
        for (const { orm } of all) await orm.close();
        for (const { pool } of all) await pool.end();
      };
    });

    /** Lets the clients take turns, and then runs each one completely after every statement of the other. */
    async function breaksOnPostgres(idiom: Idiom): Promise<boolean> {
      const clients = judged.map(({ pool, orm }, i) => ({
        pool,
        run: () => orm.transaction(clientOf(idiom, i), idiom.level),
      }));
      const play = async (choose: (count: number) => number) => {
        await observer.query(ROWS);
        const { outcomes, counts } = await playInOrder(observer, clients, choose);
        return { counts, isBroken: hasDuplicate(outcomes) || !(await holds(observer, idiom)) };
      };
      let { isBroken } = await play((count) => count % 2);
      for (const first of idiom.second === undefined ? [0] : [0, 1]) {
        const serial = await play(() => first);
        expect(serial.isBroken, 'a serial order').toBe(false);
        for (let split = 1; split < must(serial.counts[first]); split++)
          isBroken ||= (await play((count) => (count < split ? first : 1 - first))).isBroken;
      }
      return isBroken;
    }

    /** Both transactions begin before either continues, so that they overlap however busy the machine is. */
    async function reportedKinds(idiom: Idiom): Promise<string[]> {
      await cluster.query(ROWS);
      const arrivals: (() => void)[] = [];
      const run = (i: number) =>
        watched.transaction(async (tx) => {
          await new Promise<void>((resolve) => {
            if (arrivals.push(resolve) === 2) for (const proceed of arrivals) proceed();
          });
          await clientOf(idiom, i)(tx);
        }, idiom.level);
      const races = await cluster.findRaces(async () => {
        expect(hasDuplicate(await Promise.allSettled([run(0), run(1)]))).toBe(false);
      });
      expect(await holds(cluster, idiom), 'the invariant on Quorate').toBe(true);
      return [...new Set(races.map(({ kind }) => kind))];
    }

    async function cellsOf(idiom: Idiom): Promise<string[]> {
      if (idiom.needs !== undefined && !(idiom.needs in watched.direct)) return [''];
      const isBroken = await breaksOnPostgres(idiom);
      await cluster.reset();
      // The nodes learn from the first conflict, so that a transaction waits where it has failed before.
      const cells = new Set<string>();
      for (let round = 0; round < 3; round++) {
        const kinds = await reportedKinds(idiom);
        if (isBroken) cells.add(kinds.length > 0 ? 'found' : 'missed');
        else cells.add(kinds.join(', ') || 'safe');
      }
      return [...cells];
    }

    it.each(IDIOMS)('$name', async (idiom) => {
      const cells = await cellsOf(idiom);
      const row = tableOf('two transactions').find(([name]) => name === idiom.name);
      expect(cells).toEqual([row?.[1 + LIBRARIES.indexOf(library)]]);
    });
  });
});

describe.each(LIBRARIES)('%s in explore', (library) => {
  const idiom = must(IDIOMS[0]);
  const scenarioOf = (run: (orm: Orm) => Promise<unknown>): Scenario => {
    const client = async (db: TestPool): Promise<void> => {
      const orm = await open(library, db);
      try {
        await run(orm);
      } finally {
        await orm.close();
      }
    };
    return {
      setup: (db) => db.query(`${SCHEMA}; ${ROWS}`),
      clients: { a: client, b: client },
      invariant: (db) => holds(db, idiom),
    };
  };
  const options = { nodes: 1, faults: false };

  it('is connected as the guide says', () => {
    const [, code = ''] = must(tableOf('library').find(([name]) => name === library));
    expect(fs.readFileSync(ADAPTERS, 'utf8')).toContain(must(/`(.+?)`/.exec(code)?.[1]));
  });

  it('has its race outside a transaction found, with the same trace each time', async () => {
    const scenario = scenarioOf((orm) => idiom.first(orm.direct, 0));
    const failure = (seeds: number | number[]) =>
      explore(scenario, { ...options, seeds }).then(
        () => expect.unreachable(),
        (error: unknown) => error as { kind: string; seed: number; message: string },
      );
    const { kind, seed, message } = await failure(20);
    expect(kind, message).toBe('invariant');
    const steps = (text: string) => text.match(/^ +\d+\. [ab].*? {2}\w+/gm);
    expect(steps(message)?.join()).toMatch(/select.*update.*update/i);
    expect(steps((await failure([seed])).message)).toEqual(steps(message));
  });

  it('passes with a transaction, also under faults', async () => {
    const scenario = scenarioOf((orm) => orm.transaction(clientOf(idiom, 0)));
    expect(await explore(scenario, { nodes: 1, seeds: 5 })).toMatchObject({ seeds: 5 });
  });
});

it("Sequelize's own type parsers apply to the sessions of `Client`", async () => {
  const db = await createCluster({ nodes: 1 });
  const orm = await open('Sequelize', db);
  const [rows] = (await orm.direct.raw("SELECT date '2020-02-29' AS day")) as unknown[];
  await orm.close();
  await db.close();
  expect(rows).toEqual([{ day: '2020-02-29' }]);
});
