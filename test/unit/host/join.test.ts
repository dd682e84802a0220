/** Tests the checks that stop a node from joining a cluster, and how the commands find a member to contact. */
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import { lockDirectory } from '../../../src/app/host/directory/directory-lock.ts';
import { checkFreeSpace, joinCluster, parseAddresses } from '../../../src/app/host/join/join.ts';
import { saveConfig } from '../../../src/app/host/directory/node-file.ts';
import { addressesInDirectory } from '../../../src/bin/commands/status/http-source.ts';
import { DEFAULT_SETTINGS, parseMembers } from '../../../src/app/node/config.ts';
import { nearestAddressOf } from '../../../src/app/node/listen-addresses.ts';

const host = '127.0.0.1';
const settings = DEFAULT_SETTINGS;
const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-join-'));

afterAll(() => fs.rmSync(dir, { recursive: true }));

it('rejects the address of a running node, and a directory that is in use', async () => {
  const server = net.createServer().listen(0, host);
  await once(server, 'listening');
  const join = `${host}:${(server.address() as net.AddressInfo).port}`;
  const joining = { dir, join, host, peerPort: undefined, id: undefined, ports: [], settings };
  await expect(joinCluster(joining)).rejects.toThrow(/is taken: .* its own --peer-port/);
  const lock = await lockDirectory(dir);
  await expect(joinCluster(joining)).rejects.toThrow('another process is running');
  await lock?.release();
  server.close();
});

it('rejects a disk with too little free space for replicas', () => {
  const real = fs.statfsSync(dir);
  const statfs = vi.spyOn(fs, 'statfsSync');
  statfs.mockReturnValue(
    Object.assign(real, { bsize: 1 << 20, frsize: 1 << 20, bavail: 511, blocks: 1000 }),
  );
  expect(() => checkFreeSpace(dir)).toThrow(/has 511MiB free, .* needs 512MiB/);
  real.bavail = 512;
  expect(() => checkFreeSpace(dir)).not.toThrow();
  statfs.mockRestore();
});

it('parses addresses in the format of SHOW NODES', () => {
  expect(parseAddresses('[::1]:7532, db1:7533')).toEqual([
    { host: '::1', peerPort: 7532 },
    { host: 'db1', peerPort: 7533 },
  ]);
});

it('accepts an IPv6 member with and without brackets', () => {
  expect(parseMembers('1=[::1]:7532,2=::1:7533').map(({ host }) => host)).toEqual(['::1', '::1']);
});

it("finds a node's address from its data directory", () => {
  const ports = { sqlPort: 1, httpPort: 2, peerPort: 3 };
  const members = [{ id: 1, host, peerPort: 3 }];
  saveConfig(dir, { nodeId: 1, host, ...ports, clusterId: 'x', members, settings });
  expect(addressesInDirectory(dir)).toEqual([{ nodeId: 1, host, httpPort: 2, dataDir: dir }]);
});

it('prefers a loopback address for SQL, which needs no password', () => {
  const nearest = (...listen: string[]): unknown =>
    nearestAddressOf({ host: 'db1', sqlPort: 7432, settings: { ...settings, listen } });
  expect(nearest('*')).toEqual({ host, port: 7432 });
  expect(nearest('/tmp', 'db1', '[::1]:7000')).toEqual({ host: '::1', port: 7000 });
  expect(nearest('db1:7000')).toEqual({ host: 'db1', port: 7000 });
});
