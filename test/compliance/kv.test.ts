/**
 * Runs the `KvClient` compliance suite on a simulated cluster and on `LocalKv`, the test double that the SQL tests use.
 */
import { afterEach } from 'vitest';
import { must } from '../../base/assert.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { Setting } from '../sim/setting.ts';
import { LocalKv } from '../support/local-kv.ts';
import { kvSuite } from './kv-suite.ts';

const running = new Set<Setting>();

afterEach(() => {
  running.clear();
});

/**
 * Starts a simulated cluster and returns the client of the node that `at` picks. Virtual time runs until the test ends.
 */
async function clusterKv(at: (setting: Setting) => number): Promise<KvClient> {
  const setting = await Setting.start(1);
  running.add(setting);
  void setting.world.run(Infinity, () => !running.has(setting));
  return must(setting.cluster.kv(at(setting)));
}

kvSuite('LocalKv', () => new LocalKv({ batchRows: 2 }));
kvSuite('LocalKv, asynchronous', () => new LocalKv({ isAsync: true, batchRows: 2 }));
kvSuite('the cluster, at the leader', () => clusterKv(({ leader }) => leader));
kvSuite('the cluster, at another node', () => clusterKv(({ others }) => others[0]));
