/** Runs `quorate doctor` against one node's HTTP endpoints, which serve the statuses of a simulated cluster. */
import process from 'node:process';
import { expect, it, onTestFinished, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { serveHttp } from '../../base/env/node/net/http-server.ts';
import type { NodeStatus } from '../../src/app/admin/status.ts';
import { runCommandLine } from '../support/command-line.ts';
import { Setting } from './setting.ts';

/** Returns the exit code and the output of a command. `pages` has the JSON value of each path that exists. */
async function run(command: string, pages: Readonly<Record<string, unknown>>): Promise<string> {
  const server = await serveHttp({ host: '127.0.0.1', port: 0 }, ({ path }) =>
    path in pages
      ? { status: 200, type: 'application/json', body: JSON.stringify(pages[path]) }
      : { status: 404, type: 'text/plain', body: 'not found' },
  );
  onTestFinished(() => server.close());
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  try {
    const code = await runCommandLine(command, '--http', `127.0.0.1:${server.port}`);
    return `${code} ${write.mock.calls.join('')}`;
  } finally {
    write.mockRestore();
  }
}

it('judges all members through one node, or names those that it could not see', async () => {
  const { cluster } = await Setting.start(1);
  const status = (id: number): NodeStatus => must(cluster.at(id).node).status();
  const own = { '/status': status(1), '/catalog-check': [] };
  const withPeers = (...peers: NodeStatus[]) => ({ ...own, '/peer-status': peers });

  const warned = withPeers(status(2), { ...status(3), warnings: ['node.crt expires in 9 days'] });
  expect(await run('doctor', warned)).toMatch(/^1 degraded.*node 3: node.crt expires/s);
  // A script that restarts a node waits for the exit code, so only the named nodes count.
  expect(await run('status', warned)).toMatch(/^0 degraded.*node 3: node.crt expires/s);

  const unseen = async (pages: typeof own): Promise<string[]> =>
    (await run('doctor', pages)).match(/node \d(?= is connected, but its status)/g) ?? [];
  expect(await unseen(withPeers(status(2), status(3)))).toEqual([]);
  expect(await unseen(withPeers(status(2)))).toEqual(['node 3']);
  expect(await unseen(own)).toEqual(['node 2', 'node 3']);
});
