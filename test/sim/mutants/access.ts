/** The scenarios of the rule about revoked rights, and the parts that revocations.test.ts shares. */
import { vi } from 'vitest';
import { SchemaInvalidations } from '../../../cluster/gateway/schema-invalidations.ts';
import { CatalogInvalidator } from '../../../sql/catalog/store/catalog-invalidator.ts';
import type { Scenarios, Stage } from './stage.ts';
import { increment, onStage, read } from './stage.ts';

export const AS_BOB = 'SET SESSION AUTHORIZATION bob';
export const MEMBERSHIP = 'CREATE ROLE hr; CREATE ROLE bob LOGIN IN ROLE hr; GRANT ALL ON t TO hr';
export const REVOKE = 'REVOKE hr FROM bob';

/** Runs `work` while every cache invalidation is lost, although the nodes stay connected. */
export async function withoutInvalidations<T>(work: () => Promise<T>): Promise<T> {
  const lost = vi.spyOn(SchemaInvalidations.prototype, 'broadcast').mockResolvedValue();
  try {
    return await work();
  } finally {
    lost.mockRestore();
  }
}

/** Runs the statements at node 1, and keeps every message from the last node. The caller must heal the network. */
export async function runUnnoticed(stage: Stage, ...texts: string[]): Promise<void> {
  const admin = await stage.connect(1);
  const ids = stage.cluster.machines.map(({ id }) => id);
  stage.holdLinks(ids.slice(0, -1), ids.slice(-1));
  const result = await withoutInvalidations(() => admin.run(...texts));
  if (/^\d\w{4}$/.test(result)) throw new Error(`${texts.join('; ')} failed with ${result}`);
}

/** Bob repeats `text` at node 3 after he has lost his membership, and row 1 has changed. */
async function afterRevoke(stage: Stage, text: string): Promise<string> {
  await stage.leadEverything(1);
  await stage.sql(1, MEMBERSHIP);
  const bob = await stage.connect(3, AS_BOB, text, text);
  await runUnnoticed(stage, REVOKE, 'UPDATE t SET n = 7 WHERE id = 1');
  return stage.finish(bob.send(text));
}

export const ACCESS = {
  'ACCESS-1': {
    violation: 'a role reads a row that was written after it lost its membership',
    play: onStage((stage) => afterRevoke(stage, read(1))),
    intact: '42501',
    broken: '7',
  },
  'ACCESS-1 commit': {
    violation: 'a row program commits for a role that has lost its membership',
    play: onStage((stage) => afterRevoke(stage, `${increment(1)} RETURNING n`)),
    intact: '42501',
    broken: 'UPDATE 1 8',
  },
  'ACCESS-1 restart': {
    violation: 'the only acceptors that know of a revocation forget it',
    play: onStage(async (stage) => {
      await stage.leadEverything(1);
      await stage.sql(1, MEMBERSHIP);
      const bob = await stage.connect(3, AS_BOB, read(1));
      // Node 3 would otherwise reload its roles when it sees its peers again.
      const reconnects = vi.spyOn(CatalogInvalidator.prototype, 'invalidate').mockResolvedValue();
      try {
        stage.at.cutOff([3]);
        await stage.sql(1, REVOKE, increment(1));
        for (const id of [1, 2]) stage.cluster.crash(id);
        for (const id of [1, 2]) await stage.at.boot(id);
        stage.heal();
        await stage.world.run(10_000);
        return await bob.run(read(1));
      } finally {
        reconnects.mockRestore();
      }
    }),
    intact: '42501',
    broken: '1',
  },
} satisfies Scenarios;
