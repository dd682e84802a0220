/** Gives the row programs of other nodes this node's catalog, triggers and statistics. */
import { must } from '../../base/assert.ts';
import { run } from '../../base/steps.ts';
import { newestAnywhere } from '../catalog/store/catalog-reads.ts';
import type { ProgramHost } from '../programs/program-server.ts';
import type { SharedState } from '../session/node/shared-state.ts';
import { programTriggers } from '../session/run/program-triggers.ts';

export function programHost({ databases, kv, env, usage, callRunner }: SharedState): ProgramHost {
  const { signal } = new AbortController();
  return {
    cached: (id) => databases.cachedStateWith(id)?.catalogCache.byStorageId(id),
    load: async (id) => {
      const found = await run(newestAnywhere(kv, id, signal));
      if (found) databases.stateOf(found.database).catalogCache.put(found.descriptor);
    },
    after: (delayMs, task) => env.scheduler.after(delayMs, task),
    triggersOf: (id, searchPath, clock) =>
      programTriggers(must(databases.cachedStateWith(id)), searchPath, clock),
    countScans: (table, oid, scans) => usage.addScans(table, oid, scans),
    offloads: callRunner !== undefined,
  };
}
