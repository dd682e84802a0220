/** Checks that a damaged file of one node does not hide the other nodes of its host. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, expect, it } from 'vitest';
import {
  clusterFileOf,
  knownNodes,
  listedNodes,
  nodeDirOf,
} from '../../../src/app/host/directory/host-nodes.ts';
import { configFileOf, readConfig, saveConfig } from '../../../src/app/host/directory/node-file.ts';
import { hostOptionsOf } from '../../../src/bin/commands/start-host.ts';
import { DEFAULT_SETTINGS } from '../../../src/app/node/config.ts';
import { runCommandLine, startFlags } from '../../support/command-line.ts';

const root = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-host-'));
afterAll(() => fs.rmSync(root, { recursive: true }));

function makeHost(): string {
  const dir = fs.mkdtempSync(path.join(root, 'data-'));
  const host = '127.0.0.1';
  const members = [1, 2, 3].map((id) => ({ id, host, peerPort: 7730 + id }));
  for (const { id, peerPort } of members) {
    fs.mkdirSync(nodeDirOf(dir, id));
    const ports = { sqlPort: 7710 + id, httpPort: 7720 + id, peerPort };
    const config = { nodeId: id, host, clusterId: 'c', members, settings: DEFAULT_SETTINGS };
    saveConfig(nodeDirOf(dir, id), { ...config, ...ports });
  }
  return dir;
}

it.each([
  ['is not valid JSON', (file: string) => fs.writeFileSync(file, '{')],
  ['cannot read', (file: string) => fs.mkdirSync(file)],
])('keeps all nodes and their ports if one node.json fails with "%s"', async (cause, damage) => {
  const dir = makeHost();
  const file = configFileOf(nodeDirOf(dir, 1));
  fs.rmSync(file);
  damage(file);
  expect(knownNodes(dir).map(({ nodeId }) => nodeId)).toEqual([2, 3]);
  const { nodes } = hostOptionsOf(startFlags(['--nodes-per-host', '3', '--data', dir]));
  expect(nodes.map(({ sqlPort }) => sqlPort)).toEqual([7711, 7712, 7713]);
  expect(() => readConfig(nodeDirOf(dir, 1))).toThrow(cause);
  await expect(runCommandLine('recover', '--data', dir)).rejects.toThrow(cause);
});

it('takes the ports of a node with a damaged node.json from cluster.json', () => {
  const dir = makeHost();
  const node = { id: 1, host: '127.0.0.1', sqlPort: 7801, httpPort: 7802, peerPort: 7731 };
  fs.writeFileSync(clusterFileOf(dir), JSON.stringify({ nodes: [node] }));
  fs.writeFileSync(configFileOf(nodeDirOf(dir, 1)), '{');
  expect(hostOptionsOf(startFlags(['--nodes-per-host', '3', '--data', dir])).nodes[0]).toEqual(
    node,
  );
});

it('does not treat a directory as new if no node.json is readable', () => {
  const dir = makeHost();
  for (const id of [2, 3]) fs.rmSync(nodeDirOf(dir, id), { recursive: true });
  fs.writeFileSync(configFileOf(nodeDirOf(dir, 1)), '{');
  expect(() => hostOptionsOf(startFlags(['--nodes-per-host', '3', '--data', dir]))).toThrow(
    'is not valid JSON',
  );
});

it.each(['', 'null', '{}'])('ignores a cluster.json that contains "%s"', (text) => {
  fs.writeFileSync(clusterFileOf(root), text);
  expect(listedNodes(root)).toEqual([]);
});

it('gives the nodes consecutive etcd ports, and keeps the saved ones until the flag changes them', () => {
  const dir = makeHost();
  const portsWith = (...flags: string[]): unknown[] => {
    const { nodes } = hostOptionsOf(startFlags(['--data', dir, '--nodes-per-host', '3', ...flags]));
    return nodes.map(({ etcdPort }) => etcdPort);
  };
  expect(portsWith('--etcd-port', '2379')).toEqual([2379, 2380, 2381]);
  saveConfig(nodeDirOf(dir, 2), { ...readConfig(nodeDirOf(dir, 2))!, etcdPort: 2380 });
  expect(portsWith()).toEqual([undefined, 2380, undefined]);
  expect(portsWith('--etcd-port', '3000')).toEqual([3000, 3001, 3002]);
  expect(portsWith('--etcd-port', 'off')).toEqual([undefined, undefined, undefined]);
  expect(() => portsWith('--etcd-port', '65534')).toThrow('--etcd-port');
});
