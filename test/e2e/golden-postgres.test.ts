/**
 * Checks the expected output of the golden SQL scripts against PostgreSQL. `npm run golden:postgres` runs this file.
 * Each script also runs on Quorate, which divides the expected output among the commands.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { whyNoPostgres } from '../../bench/peers/postgres.ts';
import { PostgresScriptServer } from '../support/postgres-script-server.ts';
import type { PostgresVersion } from '../support/real-postgres.ts';
import { wantsProgram } from '../support/real-postgres.ts';
import { FOLLOWS_15, problemsOf } from '../support/script-comparison.ts';
import { localHost } from '../support/script-host.ts';
import { marksOf } from '../support/script-marks.ts';
import type { Outcome } from '../support/script-outcomes.ts';
import { outcomesOf } from '../support/script-outcomes.ts';
import { ALL_SCRIPTS, SCRIPTS_DIR } from '../support/script-shards.ts';
import { serverOf } from '../support/sql-golden.ts';

const TITLE = 'golden scripts on PostgreSQL';
const whyMissing = whyNoPostgres('18') ?? whyNoPostgres('15');
if (whyMissing !== undefined && process.env['npm_lifecycle_event'] === 'golden:postgres')
  throw new Error(`cannot run the ${TITLE}, because ${whyMissing}`);

describe.runIf(wantsProgram(TITLE, whyMissing))(TITLE, () => {
  const servers: Partial<Record<PostgresVersion, PostgresScriptServer>> = {};

  async function runOn(version: PostgresVersion, source: string): Promise<Outcome[]> {
    const server = (servers[version] ??= await PostgresScriptServer.start(version));
    await server.reset();
    return (await outcomesOf(source, server)).outcomes;
  }

  afterAll(async () => {
    for (const server of Object.values(servers)) await server.stop();
  });

  it.each(ALL_SCRIPTS)('%s', async (name) => {
    const source = readFileSync(path.join(SCRIPTS_DIR, name), 'utf8');
    const host = localHost({ isAsync: false }, 'always');
    const { outcomes, script } = await outcomesOf(source, serverOf(host));
    expect(script, 'the expected output is out of date').toBe(source);
    const marks = outcomes.flatMap(({ command }) => marksOf(command));
    const problems = problemsOf(outcomes, {
      18: await runOn('18', source),
      15: marks.some(({ entry }) => entry === FOLLOWS_15) ? await runOn('15', source) : [],
    });
    if (problems.length > 0) throw new Error(`${name}\n\n${problems.join('\n\n')}`);
  });
});
