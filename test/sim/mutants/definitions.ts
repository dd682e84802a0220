/** The scenarios of the rule about missed cache invalidations, and the parts that stale-definitions.test.ts shares. */
import type { Scenarios, Stage } from './stage.ts';
import { onStage } from './stage.ts';

/** Runs the statements at node 1, and keeps every message from the last node. The caller must heal the network. */
export async function changeUnnoticed(stage: Stage, ...texts: string[]): Promise<void> {
  const ids = stage.cluster.machines.map(({ id }) => id);
  stage.holdLinks(ids.slice(0, -1), ids.slice(-1));
  await stage.sql(1, ...texts);
}

/** Node 3 repeats `text` after a schema change that it has missed. */
async function afterChange(
  stage: Stage,
  setUp: string,
  change: string,
  text: string,
): Promise<string> {
  await stage.leadEverything(1);
  await stage.sql(1, setUp);
  const client = await stage.connect(3, text, text);
  await changeUnnoticed(stage, change);
  return stage.finish(client.send(text));
}

export const DEFINITIONS = {
  'SCHEMA-2': {
    violation: "a write ignores a domain's new check",
    play: onStage((stage) =>
      afterChange(
        stage,
        'CREATE DOMAIN d AS int',
        'ALTER DOMAIN d ADD CHECK (VALUE <> 1)',
        'UPDATE t SET n = 1::d WHERE id = 1',
      ),
    ),
    intact: '23514',
    broken: 'UPDATE 1',
  },
  'SCHEMA-2 confirm': {
    violation: 'a query without a table lacks a new enum label',
    play: onStage((stage) =>
      afterChange(
        stage,
        "CREATE TYPE e AS ENUM ('a')",
        "ALTER TYPE e ADD VALUE 'b'",
        'SELECT enum_range(NULL::e)',
      ),
    ),
    intact: '{a,b}',
    broken: '{a}',
  },
} satisfies Scenarios;
